package main

import "testing"

func TestInitWritesAValidFileAndOverwritesNone(t *testing.T) {
	t.Chdir(t.TempDir())
	says(t, "init --set log.retention.hour=24", exitFailed, "log.retention.hours")
	says(t, "init --secure --set log.retention.hours=24", exitOK, "belfry server --config node.yaml")
	says(t, "init", exitFailed, "exists already")
	v, err := loadConfig(initFile)
	if err != nil {
		t.Fatal(err)
	}
	if !v.Secured() || v.String("log.retention.hours") != "24" {
		t.Errorf("the file has:\n%s", v.YAML())
	}
}
