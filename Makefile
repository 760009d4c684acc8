# Granary. `make help` lists the tasks.
SHELL := /bin/bash
GO ?= go
BUF := $(GO) tool -modfile=tools/buf/go.mod buf
LINT := $(GO) tool -modfile=tools/lint/go.mod golangci-lint

# The installed Go builds the programs if it is new enough, so that `make run` downloads no toolchain.
# Tests and releases use the version that go.mod names, see deploy/goenv.sh.
BUILD_TOOLCHAIN = $(or $(GOTOOLCHAIN),$(shell GOTOOLCHAIN=local $(GO) list -m >/dev/null 2>&1 && echo local || echo auto))
BUILD_GO = GOTOOLCHAIN=$(BUILD_TOOLCHAIN) $(GO)

.DEFAULT_GOAL := help

.PHONY: help
help: ## List the tasks
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  %-16s %s\n", $$1, $$2}'

.PHONY: build
build: ## Build bin/granary
	$(BUILD_GO) build -o bin/granary ./cmd/granary

.PHONY: build-kms
build-kms: ## Build bin/granary-kms, which speaks to key services
	cd cmd/granary-kms && $(BUILD_GO) build -o ../../bin/granary-kms .

.PHONY: build-autoscaler
build-autoscaler: ## Build bin/granary-autoscaler, which scales a cluster on Kubernetes
	cd cmd/granary-autoscaler && $(BUILD_GO) build -o ../../bin/granary-autoscaler .

PORT ?= 8080

.PHONY: run
run: build ## Build and run a development server on http://127.0.0.1:8080 (PORT), data in ./data
	./bin/granary serve --dev --pull-model --listen 127.0.0.1:$(PORT)

.PHONY: cluster
cluster: build ## Run three nodes and a private PostgreSQL on this machine, data in ./data/cluster; ^C stops all
	@deploy/cluster.sh $(CLUSTERFLAGS)

.PHONY: install
install: ## Install granary into GOBIN
	$(BUILD_GO) install ./cmd/granary

.PHONY: test
test: ## Run every kind of test once, and concurrent code with the race detector
	@deploy/test.sh

.PHONY: test-long
test-long: ## Run all tests with more seeds, full sizes, every store and protocol, and the race detector
	@deploy/test.sh long

.PHONY: test-collector
test-collector: build ## Send traces to the receiver of OpenTelemetry's own Collector
	cd deploy/collector && $(GO) test -count 1 ./...

.PHONY: test-models
test-models: ## Compare four published models with their reference outputs (downloads 1 GB)
	GRANARY_TEST_MODELS="$${GRANARY_TEST_MODELS:-$(CURDIR)/build/models}" $(GO) test -count 1 -v -run TestPublishedModels ./internal/pipeline/transformer

.PHONY: test-mcp
test-mcp: ## Ask a server with each package for assistants, those for Python included
	GRANARY_TEST_LONG=1 GRANARY_TEST_MCP=1 GRANARY_TEST_REQUIRE_TOOLS=1 $(GO) test -count 1 -run TestAssistants ./deploy/e2e

.PHONY: test-console
test-console: ## Run the browser tests at both widths in both colour schemes, with screenshots
	GRANARY_TEST_LONG=1 CONSOLE_TEST_QUICK=0 $(GO) test -count 1 -vet=off -timeout 30m -v -run TestTheConsole ./deploy/e2e

.PHONY: test-short
test-short: ## Run the quick tests: no cluster, database or second program, no race detector
	@deploy/test.sh short

.PHONY: test-kubernetes
test-kubernetes: ## Run the tests over a real Kubernetes API server, which it builds if there is none
	@deploy/kubernetes.sh

.PHONY: demo
demo: build ## Ingest the documentation on this machine, ask about it, print documents/s
	$(GO) run ./cmd/dev/demo -granary ./bin/granary

.PHONY: relevance
relevance: build ## Ask the questions of public sets in the folder SETS, print how well they are answered
	$(GO) run ./cmd/dev/relevance -granary ./bin/granary $(RELEVANCEFLAGS) "$(SETS)"

.PHONY: bench
bench: ## Run the benchmarks, each compared with a peer or a goal (BENCH_ONLY, BENCH_LARGE)
	@deploy/bench.sh

.PHONY: plots
plots: ## Draw the charts of docs/benchmarks.md from its tables
	$(GO) run ./cmd/dev/plots docs/benchmarks.md

.PHONY: fuzz
fuzz: ## Fuzz everything that reads bytes from outside, FUZZTIME each (default 20s)
	@deploy/fuzz.sh

.PHONY: sim
sim: ## Play a million schedules of the ownership protocol (SCHEDULES)
	@deploy/sim.sh

.PHONY: chaos
chaos: ## Kill, freeze and cut off nodes a thousand times under load, check everything (CHAOS_FAULTS)
	@deploy/chaos.sh

.PHONY: test-failover
test-failover: ## Fail PostgreSQL over to a lagging standby under load (FAILOVERS, default 100)
	$(GO) test ./deploy/e2e -count=1 -vet=off -v -timeout 2h -run '^TestFailoverToALaggingStandby' -rewind.failovers=$(or $(FAILOVERS),100)

.PHONY: test-upgrade
test-upgrade: ## Upgrade a cluster of the last release (FROM) under load, and go back
	@deploy/upgrade.sh

.PHONY: report
report: ## Check vulnerabilities, licences, dependencies, duplication and allocations
	@deploy/report.sh

.PHONY: report-refresh
report-refresh: ## Pin the newest vulnerability database for make report
	$(GO) list -m -f '{{.Version}}' golang.org/x/vulndb@latest >tools/report/vulndb.new && mv tools/report/vulndb.new tools/report/vulndb.version

.PHONY: report-baseline
report-baseline: ## Accept today's allocations and speed as the baseline of make report
	@deploy/report.sh baseline

.PHONY: vulnerabilities
vulnerabilities: ## Find known vulnerabilities that the code really calls; takes minutes
	@deploy/report.sh calls

.PHONY: vet
vet: ## go vet
	$(GO) vet ./...
	cd cmd/granary-kms && $(GO) vet ./...
	cd cmd/granary-autoscaler && $(GO) vet ./...
	cd tools/peers && $(GO) vet ./...

.PHONY: lint
lint: ## golangci-lint, the import direction included; the linters of the other clients and the console
	$(LINT) run ./...
	cd cmd/granary-kms && $(GO) tool -modfile=../../tools/lint/go.mod golangci-lint run ./...
	cd cmd/granary-autoscaler && $(GO) tool -modfile=../../tools/lint/go.mod golangci-lint run ./...
	cd tools/peers && $(GO) tool -modfile=../lint/go.mod golangci-lint run ./...
	@deploy/clients.sh lint
	@deploy/console.sh lint

.PHONY: console
console: ## Build the console's files in gateway/console/dist, which the server embeds
	@deploy/console.sh build

.PHONY: clients
clients: ## Check the clients for Python and TypeScript, and make their packages in build/clients
	@deploy/clients.sh lint
	@deploy/clients.sh pack

.PHONY: fmt
fmt: ## Format the Go code: wrap long lines, and sort imports into three groups
	$(LINT) fmt ./...

.PHONY: generate
generate: ## Generate code, permissions and the reference of the API from the protos
	$(GO) run ./cmd/dev/protodeps proto
	$(BUF) lint
	rm -rf proto/gen
	$(BUF) generate
	@GO="$(GO)" deploy/clients.sh generate
	$(GO) run ./cmd/dev/permissions gateway/caller/permissions_gen.go
	$(GO) run ./cmd/dev/reference .
	$(GO) test ./cmd/internal/metrics -run ReferenceTables -update
	$(GO) test ./cmd/granary -count 1 -vet=off -run TestCLIReferenceIsUpToDate -update

.PHONY: dashboards
dashboards: ## Write the Grafana dashboards in deploy/grafana
	$(GO) run ./cmd/dev/dashboards .

.PHONY: checkgenerate
checkgenerate: ## Prove that the committed generated code is fresh
	@deploy/checkgenerate.sh

.PHONY: breaking
breaking: ## Compare the protos with those of every release
	@deploy/breaking.sh

.PHONY: weights
weights: ## Make the built-in models' weights from what is published
	@deploy/weights.sh

.PHONY: release
release: ## Make the packages of this commit in build/release (RELEASEFLAGS="-only debs -platforms linux/amd64")
	GOTOOLCHAIN=$$(sed -n 's/^toolchain //p' go.mod) $(GO) run -C tools/release . $(RELEASEFLAGS)

.PHONY: test-release
test-release: ## Install each package of make release into a fresh place, and use it there
	cd tools/release && $(GO) vet ./... && $(GO) test -vet=off ./...
	@deploy/packages.sh

.PHONY: licences
licences: ## List what the programs are made of, and its licences (LICENCEFLAGS=-json)
	@$(GO) run -C tools/release ./licences $(LICENCEFLAGS)

.PHONY: clean
clean: ## Remove what the build made (not ./data)
	rm -rf bin build
