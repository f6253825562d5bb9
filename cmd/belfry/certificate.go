package main

import (
	"github.com/spf13/cobra"

	"github.com/belfry-mq/belfry/broker/keystore"
)

func certificateCommand(c *client) *cobra.Command {
	return apiNoun(c, "certificate", "List the nodes' certificates, and download that of their authority", certificateList, certificateAuthority)
}

func certificateList(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the certificates of all nodes, the next to expire first", Example: "  belfry certificate list"}
	return newQuery(cmd, to.ask).lists(to.c, instancePath+"certificates", apiTable{rows: "certificates", warnings: "missing", columns: []apiColumn{
		{"NODE", "node", nil}, {"USE", "use", nil}, {"STATE", "state", nil}, {"EXPIRES", "expires", asTime}, {"DAYS LEFT", "days_left", nil},
		{"NAMES", "names", nil}, {"+LISTENERS", "listeners", nil}, {"+SUBJECT", "subject", nil}, {"+ISSUER", "issuer", nil}, {"+FILE", "file", nil},
	}})
}

func certificateAuthority(to *apiTarget) *cobra.Command {
	cmd := &cobra.Command{
		Use: "authority", Short: "Download the certificate that clients of a cluster with security=on trust", Args: noArgs,
		Long: "Download the certificate that clients of a cluster with security=on trust: as PEM, or as a JKS trust store for Java\n" +
			"with the password " + keystore.ClientPassword + ".",
		Example: "  belfry certificate authority --file ca.pem\n  belfry certificate authority --file truststore.jks",
	}
	cmd.RunE = newQuery(cmd, to.ask).download(to.c, instancePath+"certificates/authority", 0o644, "pem", "jks")
	return cmd
}
