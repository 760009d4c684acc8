# Granary. `make help` lists the tasks.
SHELL := /bin/bash
GO ?= go
BUF := $(GO) tool -modfile=tools/buf/go.mod buf
# The linter refuses to run if it was built with an older Go than go.mod's toolchain, which goenv.sh selects.
LINT := . "$(CURDIR)/deploy/goenv.sh" && $(GO) tool -modfile="$(CURDIR)/tools/lint/go.mod" golangci-lint
GOTEST := GO="$(GO)" $(CURDIR)/deploy/gotest.sh
PROVIDE := . deploy/provide.sh && provide

.DEFAULT_GOAL := help

.PHONY: help
help: ## List the tasks
	@grep -hE '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  %-17s %s\n", $$1, $$2}'

.PHONY: build
build: ## Build bin/granary
	@deploy/build.sh . -o bin/granary ./cmd/granary

.PHONY: build-kms
build-kms: ## Build bin/granary-kms, the helper for key management services
	@deploy/build.sh cmd/granary-kms -o ../../bin/granary-kms .

.PHONY: build-autoscaler
build-autoscaler: ## Build bin/granary-autoscaler, which scales a cluster on Kubernetes
	@deploy/build.sh cmd/granary-autoscaler -o ../../bin/granary-autoscaler .

PORT ?= 8080

.PHONY: run
run: build ## Build and run a development server on http://127.0.0.1:8080 (PORT), data in ./data
	./bin/granary serve --dev --pull-model --listen 127.0.0.1:$(PORT)

.PHONY: cluster
cluster: build ## Run three nodes, a worker and a private PostgreSQL on this machine, data in ./data/cluster; Ctrl-C stops them
	@deploy/cluster.sh $(CLUSTERFLAGS)

.PHONY: install
install: ## Install granary into GOBIN
	@bin=$$($(GO) env GOBIN) && deploy/build.sh . -o "$${bin:-$$($(GO) env GOPATH | cut -d: -f1)/bin}/" ./cmd/granary

.PHONY: test
test: build ## Run the scenarios and the core packages' tests; needs only Go (PACKAGES, TESTFLAGS)
	@deploy/test.sh short

.PHONY: test-integration
test-integration: build ## Install their tools and run the other tests: PostgreSQL, clusters, browser, SDKs, race detector
	@deploy/test.sh integration

.PHONY: test-long
test-long: build ## Run all tests with more seeds, full sizes, every store and protocol, and the race detector; resumes (PARTS)
	@deploy/test-long.sh

.PHONY: test-collector
test-collector: build ## Send traces to the receiver of OpenTelemetry's own Collector
	cd deploy/collector && $(GOTEST) -count 1 ./...

.PHONY: test-models
test-models: ## Compare four published models with their reference outputs (downloads 1 GB)
	GRANARY_TEST_MODELS="$${GRANARY_TEST_MODELS:-$(CURDIR)/build/models}" $(GOTEST) -count 1 -v -run TestPublishedModels ./internal/pipeline/transformer

.PHONY: test-mcp
test-mcp: ## Test the server with each MCP client library, including those for Python
	export GRANARY_TEST_MCP=1 && $(PROVIDE) sdks && \
		GRANARY_TEST_LONG=1 GRANARY_TEST_REQUIRE_TOOLS=1 $(GOTEST) -count 1 -run TestAssistants ./deploy/e2e

.PHONY: test-console
test-console: ## Run the browser tests at both widths in both colour schemes, with screenshots
	$(PROVIDE) postgres browser sdks && \
		GRANARY_TEST_LONG=1 CONSOLE_TEST_QUICK=0 $(GOTEST) -count 1 -vet=off -timeout 30m -v -run TestTheConsole ./deploy/e2e

.PHONY: screenshots
screenshots: build ## Take the screenshots in docs/images from the browser tests
	@deploy/console.sh tools
	cd gateway/console/web && CONSOLE_TEST_BINARY=$(CURDIR)/bin/granary CONSOLE_TEST_MANUAL=1 CONSOLE_TEST_QUICK=1 \
		node node_modules/@playwright/test/cli.js test --grep @manual

.PHONY: test-short
test-short: test ## The same as make test

.PHONY: test-kubernetes
test-kubernetes: ## Run the tests against a real Kubernetes API server, and build it if it is missing
	@deploy/kubernetes.sh

.PHONY: test-deploy
test-deploy: build ## Follow the guides with the last commit's image, Compose file and chart, on a real engine and kubelet; needs root
	@deploy/containers/run.sh

.PHONY: demo
demo: build ## Ingest the Go documentation on this machine, search it, and print the throughput
	$(GO) run ./cmd/dev/demo -granary ./bin/granary

.PHONY: relevance
relevance: build ## Compare search with BM25 on the public data sets in the folder SETS
	$(GO) run ./cmd/dev/relevance -granary ./bin/granary -data build/relevance $(RELEVANCEFLAGS) "$(SETS)"

.PHONY: parsing
parsing: ## Score reading order, tables, headings, figures and main text on the public data sets in the folder SETS
	$(GO) run ./cmd/dev/parsing $(PARSINGFLAGS) "$(SETS)"

.PHONY: compare
compare: $(if $(NEW),,build) ## Fail for the words, lines, rows, sums and hits that only the binary OLD has for the folder SETS, and compare CPU time
	@[ -x "$(OLD)" ] && [ -d "$(SETS)" ] || { echo "usage: make compare OLD=BINARY SETS=FOLDER [NEW=BINARY]" >&2; exit 2; }
	@. deploy/goenv.sh && $(GO) run ./cmd/dev/relevance -old "$(OLD)" -granary "$(or $(NEW),bin/granary)" $(COMPAREFLAGS) "$(SETS)"

.PHONY: record
record: ## Record the results of the binary OLD, which is the release RELEASE, for make test to compare with
	@[ -x "$(OLD)" ] && [ -n "$(RELEASE)" ] || { echo "usage: make record OLD=BINARY RELEASE=0.8.0" >&2; exit 2; }
	@. deploy/goenv.sh && GRANARY_TEST_BINARY="$$(realpath "$(OLD)")" \
		$(GO) test ./deploy/acceptance -count 1 -vet=off -run TestScenarios/^recorded- -record "$(RELEASE)" $(TESTFLAGS)

.PHONY: bench
bench: ## Run the benchmarks, each compared with a peer or a goal (BENCH_ONLY, BENCH_LARGE)
	@deploy/bench.sh

.PHONY: plots
plots: ## Draw the charts of docs/benchmarks.md from its tables
	$(GO) run ./cmd/dev/plots docs/benchmarks.md

.PHONY: fuzz
fuzz: ## Fuzz every parser of untrusted input for FUZZTIME (default 20s)
	@deploy/fuzz.sh

.PHONY: sim
sim: ## Simulate a million schedules of the ownership protocol (SCHEDULES)
	@deploy/sim.sh

.PHONY: chaos
chaos: ## Kill, freeze and partition nodes 1,000 times under load, and check all invariants (CHAOS_FAULTS)
	@deploy/chaos.sh

.PHONY: soak
soak: ## Run a cluster under light load and faults for DURATION (default 1h); report availability and growth (SOAKFLAGS)
	. deploy/goenv.sh && $(PROVIDE) postgres && \
		$(GO) test -C deploy/e2e -count=1 -vet=off -v -timeout 0 -run '^TestSoak' -soak.duration=$(or $(DURATION),1h) $(SOAKFLAGS)

.PHONY: test-failover
test-failover: ## Fail PostgreSQL over to a lagging standby under load (FAILOVERS, default 100)
	$(PROVIDE) postgres && \
		$(GOTEST) ./deploy/e2e -count=1 -vet=off -v -timeout 2h -run '^TestFailoverToALaggingStandby' -rewind.failovers=$(or $(FAILOVERS),100)

.PHONY: test-upgrade
test-upgrade: ## Upgrade a cluster of the last release (FROM) under load, and roll it back
	@deploy/upgrade.sh

.PHONY: report
report: ## Check vulnerabilities, models, licences, dependencies, duplication and the work of requests
	@deploy/report.sh

.PHONY: report-refresh
report-refresh: ## Pin the newest vulnerability database and SDKs for make report
	$(GO) list -m -f '{{.Version}}' golang.org/x/vulndb@latest >tools/report/vulndb.new && mv tools/report/vulndb.new tools/report/vulndb.version
	$(GO) list -m -f '{{.Path}}@{{.Version}}' $$(sed 's/@.*/@latest/' tools/report/sdks.txt) >tools/report/sdks.new && mv tools/report/sdks.new tools/report/sdks.txt

.PHONY: report-baseline
report-baseline: ## Accept the current work of requests as the baseline of make report
	@deploy/report.sh baseline

.PHONY: vulnerabilities
vulnerabilities: ## Find known vulnerabilities that the code actually calls; takes minutes
	@deploy/report.sh calls

.PHONY: vet
vet: ## Run go vet
	$(GO) vet ./...
	cd cmd/granary-kms && $(GO) vet ./...
	cd cmd/granary-autoscaler && $(GO) vet ./...
	cd tools/peers && $(GO) vet ./...

.PHONY: lint
lint: ## Run golangci-lint with the import rules, and the linters of the clients and the console
	$(LINT) run ./...
	cd cmd/granary-kms && $(LINT) run ./...
	cd cmd/granary-autoscaler && $(LINT) run ./...
	cd tools/peers && $(LINT) run ./...
	@deploy/clients.sh lint
	@deploy/console.sh lint

.PHONY: console
console: ## Build the console's files in gateway/console/dist, which the server embeds
	@deploy/console.sh build

.PHONY: clients
clients: ## Check the clients for Python and TypeScript, and build their packages in build/clients
	@deploy/clients.sh lint
	@deploy/clients.sh pack

.PHONY: fmt
fmt: ## Format the Go code: wrap long lines, and sort imports into three groups
	$(LINT) fmt ./...

.PHONY: generate
generate: ## Generate code, permissions and the API reference from the protos
	$(GO) run ./cmd/dev/protodeps proto
	$(BUF) lint
	rm -rf proto/gen
	$(BUF) generate
	@GO="$(GO)" deploy/clients.sh generate
	$(GO) run ./cmd/dev/permissions gateway/caller/permissions_gen.go
	$(GO) run ./cmd/dev/reference .
	$(GO) test ./cmd/internal/metrics -vet=off -run ReferenceTables -update
	$(GO) test ./cmd/granary -count 1 -vet=off -run TestCLIReferenceIsUpToDate -update

.PHONY: dashboards
dashboards: ## Write the Grafana dashboards in deploy/grafana
	$(GO) run ./cmd/dev/dashboards .

.PHONY: checkgenerate
checkgenerate: ## Check that the committed generated code is up to date
	@deploy/checkgenerate.sh

.PHONY: breaking
breaking: ## Check the protos for breaking changes against every release
	@deploy/breaking.sh

.PHONY: weights
weights: ## Rebuild the weight files of the built-in models from the published models
	@deploy/weights.sh

.PHONY: release
release: ## Build the packages of this commit in build/release (RELEASEFLAGS="-only debs -platforms linux/amd64")
	GOTOOLCHAIN=$$(sed -n 's/^toolchain //p' go.mod) $(GO) run -C tools/release . $(RELEASEFLAGS)

.PHONY: test-release
test-release: ## Install each package of make release in a clean location, and smoke-test it
	cd tools/release && $(GO) vet ./... && $(GOTEST) -vet=off ./...
	@$(PROVIDE) nginx && deploy/packages.sh

.PHONY: licences
licences: ## List the third-party components and their licences (LICENCEFLAGS=-json)
	@$(GO) run -C tools/release ./licences $(LICENCEFLAGS)

.PHONY: clean
clean: ## Remove the build output (not ./data)
	rm -rf bin build
