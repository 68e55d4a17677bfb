# Targets of this repository; `make` alone lists them.
SHELL := /bin/bash
GO ?= go
BIN := $(CURDIR)/bin
# The release of Go for make newest-go, as a value of GOTOOLCHAIN. "local" selects the installed one.
NEWEST_GO := go1.27.5
GOLANGCI_LINT_VERSION := v2.15.0
LINT := $(BIN)/golangci-lint-$(GOLANGCI_LINT_VERSION)
APIDIFF_VERSION := v0.0.0-20261211212107-2c960c75c82f
APIDIFF := $(BIN)/apidiff-$(APIDIFF_VERSION)
NFPM_VERSION := v2.48.0
NFPM := $(BIN)/nfpm-$(NFPM_VERSION)
GOVULNCHECK_VERSION := v1.11.0
GOVULNCHECK := $(BIN)/govulncheck-$(GOVULNCHECK_VERSION)
# The packages that must build on other systems: all outside daemons/ and bench/, and those that driver authors import.
# The example gpu-cleanup-agent is a complete daemon, so it is left out like the others.
LIBRARIES = $(shell $(GO) list ./... | grep -vE '/(daemons|bench|gpu-cleanup-agent)(/|$$)') ./daemons/agent ./daemons/agent/nvmedriver ./daemons/agent/pcidriver
# A separate module, which ./... does not include.
DRA_DRIVER := examples/dra-driver
# The build tags of test code, which vet and lint must see. .golangci.yml has the same list.
TAGS := integration,packages,vmguest
# The packages of make system: the tests on simulated clouds, and those of their rig. make test has all other packages.
SYSTEM_TESTS := ./daemons/internal/test/system/... ./daemons/internal/test/testcloud
OTHER_TESTS = $(filter-out $(shell $(GO) list $(SYSTEM_TESTS)),$(shell $(GO) list -e ./...))
# The daemons compile faster without inlining and debug information. The libraries stay optimized, because their tests count allocations.
TEST_BUILD_FLAGS := '-gcflags=github.com/go-cyborg/cyborg/daemons/...=-l -dwarf=false'
# GOFLAGS also reaches the go commands that tests run, which would otherwise compile the daemons again.
SHORT_TEST = GOFLAGS="$$($(GO) env GOFLAGS) $(TEST_BUILD_FLAGS)" $(GO) test -short -vet=off -timeout 30m
# The targets that make release-check runs. .ci/run and the scheduled workflow read the list with make release-parts.
RELEASE_PARTS := test system demo format vet cross lint python-lint workflow-lint site compat seeded invariants race vectors consumers \
	newest-go integration mysql interop cluster vm chain kubernetes packages reproducible vulncheck

.DEFAULT_GOAL := help
.PHONY: help demo sample site test quick system newest-go test-build-flags seeded invariants release-check release-parts reproducible build check format vet cross lint python-lint workflow-lint compat consumers baseline race vectors fuzz bench integration mysql interop cluster vm chain kubernetes clean

help: ## List the targets.
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: ## Run the demonstration on a recorded PCI tree, in one process.
	@echo "Building the demonstration. The first build takes a few minutes." >&2
	@$(GO) run ./daemons/cyborg-standalone demo

sample: ## Regenerate the sample configuration, the reference pages and the man pages.
	$(GO) run ./daemons/cyborg-agent sample-config >daemons/cyborg.conf.sample.new
	mv daemons/cyborg.conf.sample.new daemons/cyborg.conf.sample
	$(GO) test -count=1 -run TestReference ./daemons/internal/test/compat -args -update

site: ## Build the manual into a site with search in bin/site, and check its links (micromamba).
	@.ci/site $(BIN)/site

# -count=1 saves the go command from recording the files that each test reads.
test: ## Run the tests that need no simulated cloud, service, network or root, and a tour of the product.
	@$(SHORT_TEST) -count=1 $(OTHER_TESTS)
	@echo "The other tests on simulated clouds run with: make system"

quick: ## Like make test, but use Go's test cache to omit unchanged packages.
	@$(SHORT_TEST) $(OTHER_TESTS)

system: ## Run the tests on simulated clouds, with short seeded runs.
	@$(SHORT_TEST) -count=1 $(SYSTEM_TESTS)

newest-go: ## Run make demo and make test with the newest Go. SHORT=1 only builds pci/specschema.
	GOTOOLCHAIN=$(NEWEST_GO) $(GO) version
ifeq ($(SHORT),1)
	GOTOOLCHAIN=$(NEWEST_GO) $(GO) build ./pci/specschema
else
	$(MAKE) GOTOOLCHAIN=$(NEWEST_GO) demo test
endif

# .ci/run compiles its other steps with the same flags.
test-build-flags:
	@echo "$(TEST_BUILD_FLAGS)"

seeded: ## Run the packages that -short abridges at full length.
	$(GO) test -timeout 25m $$(grep -rl --include='*_test.go' 'testing.Short()' . | xargs -n 1 dirname | sort -u)

invariants: ## Run the NVMe crash tests and the capacity model with 1000 seeds each, or 20 with SHORT=1.
	@set -o pipefail; $(GO) test -count=1 -timeout 4h -v -run '^(TestInvariants|TestRandomEvents)$$' ./daemons/internal/test/system/cleanup \
		./daemons/internal/test/system/capacity -args -runs $(if $(filter 1,$(SHORT)),20,1000) 2>&1 | .ci/summarize

build: ## Build every package.
	$(GO) build ./...

check: format vet cross lint compat seeded race vectors ## Run the linters, compatibility checks, long seeded runs, race tests and recordings.

format: ## Fail when gofmt would change a file.
	@out=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$out" || { echo "gofmt would change:"; echo "$$out"; exit 1; }

vet: ## go vet for this system.
	$(GO) vet -tags $(TAGS) ./...
	$(GO) -C $(DRA_DRIVER) vet ./...

cross: ## go vet of libraries and examples for Windows and macOS, and of all packages for arm64.
	GOOS=windows $(GO) vet $(LIBRARIES)
	GOOS=darwin $(GO) vet $(LIBRARIES)
	GOARCH=arm64 $(GO) vet ./...

lint: $(LINT) ## Run golangci-lint.
	$(LINT) run ./...
	cd $(DRA_DRIVER) && $(LINT) run ./...

$(LINT):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install -trimpath github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT_VERSION)
	@mv $(BIN)/golangci-lint $(LINT)

python-lint: ## Run ruff and mypy on the add-on for Nova (micromamba).
	@.ci/python-lint

workflow-lint: ## Run actionlint on the GitHub workflows (micromamba).
	@prefix=$$(.ci/conda-prefix workflow-lint 'actionlint=1.7.*' shellcheck) && PATH="$$prefix/bin:$$PATH" actionlint

compat: $(APIDIFF) ## Check compatibility with the interfaces and stored data of earlier releases.
	$(GO) test -count=1 ./daemons/internal/test/compat -args -apidiff $(APIDIFF)

consumers: ## Build the examples as an external module, fetched through git and as a zip.
	$(GO) test -count=1 -run TestConsumers -v ./examples -args -consumers 2>&1 | .ci/summarize

baseline: $(APIDIFF) ## Record the interfaces and stored data of a release: make baseline COMMIT=...
	@APIDIFF=$(APIDIFF) .ci/baseline "$(COMMIT)"

$(APIDIFF):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install -trimpath golang.org/x/exp/cmd/apidiff@$(APIDIFF_VERSION)
	@mv $(BIN)/apidiff $(APIDIFF)

race: ## Run all tests under the race detector. SHORT=1 selects the concurrent packages.
	@.ci/race

vectors: ## Replay the recordings of the Python services ($$VECTORS_DIR replaces testdata).
	@out=$$(mktemp); trap 'rm -f "$$out"' EXIT; \
	if $(GO) test -count=1 -run Vectors -v $$(.ci/test-packages Vectors) >"$$out" 2>&1; then grep -E '^[a-z]+ vectors: .*passed' "$$out"; \
	else grep -vE '^(=== |ok |\?|--- (PASS|SKIP)| +--- (PASS|SKIP))' "$$out"; exit 1; fi

fuzz: ## Every fuzz target for FUZZTIME (default 30s) each.
	@.ci/fuzz $(or $(FUZZTIME),30s)

bench: ## Regenerate docs/benchmarks.md. PARTS="NAME..." measures only some parts, PARTS=page none.
	@bench/run $(PARTS)

integration: ## Tests against real RabbitMQ, MariaDB and PostgreSQL.
	@.ci/integration

mysql: ## Run the store suite on MySQL 8.4 (micromamba).
	@.ci/mysql

interop: ## Tests against the real Python services (debootstrap, root).
	@.ci/interop

cluster: ## Test on Galera and RabbitMQ clusters while nodes fail (root, micromamba). SEED=n orders the faults.
	@.ci/cluster

vm: ## Test VFIO binding, managed mode and NVMe cleanup on real Linux kernels in QEMU. RUN=regexp selects tests.
	@.ci/vm

chain: ## Test servers through real Nova, libvirt and Linux on a compute host in QEMU (debootstrap, root).
	@.ci/chain

kubernetes: ## Test the example DRA driver against a real Kubernetes control plane (micromamba).
	@.ci/kubernetes

release-check: ## Run everything at full length. PARTS="NAME..." runs only some parts.
	$(MAKE) --keep-going --jobs=1 SHORT= RUN= NOVA= ADDON= $(or $(PARTS),$(RELEASE_PARTS))

release-parts: ## List the parts of release-check.
	@echo $(RELEASE_PARTS)

.PHONY: dist packages vulncheck
dist: $(NFPM) ## Build static programs, .deb and .rpm packages and checksums in dist/. ARCHES selects architectures.
	@NFPM=$(NFPM) packaging/build dist

$(NFPM):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install -trimpath github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)
	@mv $(BIN)/nfpm $(NFPM)

packages: $(NFPM) ## Install and upgrade the packages on Debian, run the installation and migration pages, lintian and the container image.
	@NFPM=$(NFPM) ARCHES=$$($(GO) env GOHOSTARCH) packaging/build $(BIN)/packages
	@NFPM=$(NFPM) .ci/packages $(BIN)/packages

reproducible: dist ## Repeat make dist in another clone with an empty build cache, and compare the checksums.
	@set -e; out=$$(mktemp -d); trap 'rm -rf "$$out"' EXIT; umask 077; git clone -q . "$$out/clone"; \
	GOCACHE=$$out/cache NFPM=$(NFPM) "$$out/clone/packaging/build" "$$out/dist" >/dev/null; \
	diff dist/SHA256SUMS "$$out/dist/SHA256SUMS"; echo "reproducible: the checksums match"

vulncheck: $(GOVULNCHECK) ## Look for known vulnerabilities in the shipped programs and the DRA example.
	@GOVULNCHECK=$(GOVULNCHECK) .ci/vulncheck

$(GOVULNCHECK):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install -trimpath golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK_VERSION)
	@mv $(BIN)/govulncheck $(GOVULNCHECK)

clean: ## Remove build output.
	rm -rf $(BIN) dist coverage.out
