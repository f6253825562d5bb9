# `make help` lists the targets. Everything the tests need beside Go is installed by `make deps`.
SHELL := /bin/bash
LDFLAGS := -s -w
CACHE ?= $(HOME)/.cache/belfry
FUZZTIME ?= 10s
TESTFLAGS ?=
BENCHFLAGS ?= --markdown cmd/belfry/bench/RESULTS.md --curves cmd/belfry/bench/curves.svg

# The flags of the release for everything but the race detector: each library is compiled once, whoever needs it.
export CGO_ENABLED := 0
export GOFLAGS := $(filter-out -trimpath,$(shell go env GOFLAGS)) -trimpath

.DEFAULT_GOAL := help

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  make %-10s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## build bin/belfry
	go build -ldflags '$(LDFLAGS)' -o bin/belfry ./cmd/belfry

.PHONY: package
package: ## write tar.gz, .deb and .rpm for Linux, amd64 and arm64, to dist/
	rm -rf dist
	./cmd/belfry/package/build.sh dist

.PHONY: run
run: build ## build, start a node with its agent, print where everything is
	./bin/belfry server

.PHONY: demo
demo: build ## a node with load that fills its disk: alarms and the guard at work, in about a minute
	./bin/belfry demo

.PHONY: deps
deps: ## install what the tests need beside Go: kcat, Prometheus, Java, Maven, Python (Debian), Kafka's tools, confluent-kafka
	./cmd/belfry/compat/deps.sh '$(CACHE)'

.PHONY: lint
lint: ## gofmt, vet and staticcheck
	@out=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$out" ]; then echo "not formatted: $$out"; exit 1; fi
	go vet ./...
	go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...

.PHONY: vuln
vuln: ## known vulnerabilities in what the program calls; asks vuln.go.dev, or the copy that GOVULNDB names
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 $(if $(GOVULNDB),-db '$(GOVULNDB)') ./...

.PHONY: compiled
compiled: lint build
	CGO_ENABLED=1 go build -race $(LONG) $(REST)

# What `make check` compares with: the branch that this one is for.
BASE ?= $(shell git merge-base HEAD '@{upstream}' 2>/dev/null || git rev-parse HEAD)
# The folders of what has changed since, also of files that are not committed.
CHANGED = $(shell { git diff --name-only $(BASE); git ls-files --others --exclude-standard; } | grep -E '\.go$$|/testdata/' | sed -E 's,/(testdata/.*|[^/]*)$$,,' | sort -u)
QUICK = $(strip $(foreach d,$(filter-out $(patsubst ./%,%,$(BUSY) $(PATIENT)),$(CHANGED)),$(if $(wildcard $(d)/*.go),$(if $(wildcard $(d)/go.mod),,./$(d)))))

.PHONY: check
check: lint ## in two minutes: lint, layers, and the tests of changed packages but for those that start the program
	go test -short -vet=off ./cmd/belfry -run 'TestPackages|TestHalves|TestLibraries|TestOnePackage|TestFilesStay|TestFunctionsStay'
	$(if $(QUICK),go test -short -vet=off $(QUICK))

# Packages whose tests run the real program, clients and servers: BUSY ones want the machine for themselves, PATIENT ones
# wait for sampling periods to pass and for programs to end.
# None of them is under the race detector, which would take the time of all the rest. It watches nodes and agents in the tests of
# broker and agent, which run them in their own process.
BUSY := ./cmd/belfry/bench ./cmd/belfry/chaos ./cmd/belfry/crash
PATIENT := ./cmd/belfry/compat ./cmd/belfry ./cmd/belfry/upgrade ./cmd/belfry/truth ./cmd/belfry/package ./cmd/belfry/demo ./cmd/belfry/watch ./dashboards/promtest
# Those that take minutes go first, so that at the end no processor waits for one of them.
MODULE := github.com/belfry-mq/belfry
LONG := $(MODULE)/broker/storage $(MODULE)/broker/api $(MODULE)/broker/quorum
# Alertmanager and Prometheus bring as many libraries as all the rest has, which would be compiled once more for the race detector. It watches
# these packages in `make chaos`.
LARGE := ./agent/notify ./agent/history
REST = $(filter-out $(LONG) $(patsubst ./%,$(MODULE)/%,$(BUSY) $(PATIENT) $(LARGE)),$(shell go list ./...))
export BELFRY_CACHE := $(CACHE)
# A program under the race detector sleeps a second before it ends, which hundreds of commands in the tests need not.
export GORACE ?= atexit_sleep_ms=50

# -count 1: go test does not see that the program which a test starts has changed.
# -vet=off: lint has done it.
TEST := go test -vet=off -count 1 -timeout 20m $(TESTFLAGS)

# Installing and compiling go side by side: one waits for the network, the other for the processors. So do tests under the
# race detector, which take all the processors that are left, and those that wait.
.PHONY: test
test: ## everything CI runs
	@$(MAKE) --no-print-directory -j 2 deps compiled
	@$(MAKE) --no-print-directory -j 2 patient raced
	@$(MAKE) --no-print-directory pages
	BELFRY_PROGRAM='$(CURDIR)/bin/belfry' $(TEST) -p 1 $(BUSY)

WEB := npm --prefix agent/console/web --no-fund --no-audit --no-update-notifier

.PHONY: pages
pages: build ## the console's pages: format, types, tests, their tasks in Chromium on a real cluster, and that dist is built from this source
	$(WEB) ci --silent
	$(WEB) run --silent check
	$(WEB) run --silent same || { echo 'agent/console/web/dist is not built from this source: npm run build, and commit it'; exit 1; }
	$(WEB) test --silent
	BELFRY_PROGRAM='$(CURDIR)/bin/belfry' $(WEB) run --silent walk

.PHONY: patient
patient:
	BELFRY_PROGRAM='$(CURDIR)/bin/belfry' $(TEST) -p 3 $(PATIENT) $(LARGE)

# -short: tests that try every place one after the other take a part of them; `make chaos` takes all. -p 3: they wait for a third of their time.
.PHONY: raced
raced:
	CGO_ENABLED=1 nice -n 10 $(TEST) -p 3 -race -short $(LONG) $(REST)

.PHONY: compat
compat: deps ## every client and tool against a node and against three, long form
	BELFRY_LONG=1 go test -count 1 -timeout 120m -v ./cmd/belfry/compat

.PHONY: chaos
chaos: deps ## kill -9 under load, full disks, 2000 alarms at once, a cluster through BELFRY_CHAOS_TIME (1h) of faults: the long form
	CGO_ENABLED=1 go test -race -short -count 1 -timeout 60m $(LARGE)
	go test -count 1 -timeout 60m ./broker/... ./cmd/belfry/local
	go test -count 1 -timeout 60m ./broker/storage -args -encrypted
	BELFRY_LONG=1 go test -count 1 -timeout 60m -run 'TestADay|TestWhatComesAndGoes|TestAStorm' ./agent/notify
	BELFRY_LONG=1 BELFRY_CHAOS_REPORT='$(CURDIR)/cmd/belfry/chaos/REPORT.md' go test -count 1 -timeout 240m -p 1 -v ./cmd/belfry/crash ./cmd/belfry/chaos

.PHONY: fuzz
fuzz: ## every fuzzer for FUZZTIME
	@set -e; for pkg in $$(go list ./...); do \
	  for f in $$(go test -list '^Fuzz' $$pkg 2>/dev/null | grep '^Fuzz' || true); do \
	    echo "$$pkg $$f"; go test -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) $$pkg; \
	  done; done

.PHONY: bench
bench: build ## a node, and three, side by side with Apache Kafka, klite, NATS JetStream and the machine's limits; BENCHFLAGS='--only produce --rounds 3'
	./cmd/belfry/bench/peers.sh '$(CACHE)'
	./bin/belfry bench --cache '$(CACHE)' $(BENCHFLAGS)

.PHONY: generate
generate: ## write the manual's tables, METRICS.md and the dashboards anew from the source
	go test -count 1 ./agent/metric ./rules ./dashboards -update
	go test -count 1 ./cmd/belfry -run TestTablesOfTheManual -update
