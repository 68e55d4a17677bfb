# Targets of this repository; `make` alone lists them.
SHELL := /bin/bash
GO ?= go
BIN := $(CURDIR)/bin
GOLANGCI_LINT_VERSION := v2.15.0
LINT := $(BIN)/golangci-lint-$(GOLANGCI_LINT_VERSION)
APIDIFF_VERSION := v0.0.0-20261211212107-2c960c75c82f
APIDIFF := $(BIN)/apidiff-$(APIDIFF_VERSION)
NFPM_VERSION := v2.48.0
NFPM := $(BIN)/nfpm-$(NFPM_VERSION)
# The packages that must build on other systems: all outside daemons/ and bench/, and those that driver authors import.
# The example gpu-cleanup-agent is a complete daemon, so it is left out like the others.
LIBRARIES = $(shell $(GO) list ./... | grep -vE '/(daemons|bench|gpu-cleanup-agent)(/|$$)') ./daemons/agent ./daemons/agent/nvmedriver ./daemons/agent/pcidriver
# A separate module, which ./... does not include.
DRA_DRIVER := examples/dra-driver

.DEFAULT_GOAL := help
.PHONY: help demo sample test seeded release-check reproducible build check format vet cross lint compat consumers baseline race vectors fuzz bench integration mysql interop cluster vm kubernetes clean

help: ## List the targets.
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: ## Run the demonstration on a recorded PCI tree, in one process.
	$(GO) run ./daemons/cyborg-standalone demo

sample: ## Write the sample configuration from the table of options.
	$(GO) run ./daemons/cyborg-agent sample-config >daemons/cyborg.conf.sample.new
	mv daemons/cyborg.conf.sample.new daemons/cyborg.conf.sample

test: ## Run the tests that need no service, network or root, with short seeded runs.
	$(GO) test -short ./...

seeded: ## Run the packages that -short abridges at full length.
	$(GO) test -timeout 25m $$(grep -rl --include='*_test.go' 'testing.Short()' . | xargs -n 1 dirname | sort -u)

build: ## Build every package.
	$(GO) build ./...

check: format vet cross lint compat seeded race vectors ## Run the linters, compatibility checks, long seeded runs, race tests and recordings.

format: ## Fail when gofmt would change a file.
	@out=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$out" || { echo "gofmt would change:"; echo "$$out"; exit 1; }

vet: ## go vet for this system.
	$(GO) vet ./...
	$(GO) -C $(DRA_DRIVER) vet ./...

cross: ## go vet of libraries and examples for Windows and macOS.
	GOOS=windows $(GO) vet $(LIBRARIES)
	GOOS=darwin $(GO) vet $(LIBRARIES)

lint: $(LINT) ## Run golangci-lint.
	$(LINT) run ./...
	cd $(DRA_DRIVER) && $(LINT) run ./...

$(LINT):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install -trimpath github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT_VERSION)
	@mv $(BIN)/golangci-lint $(LINT)

compat: $(APIDIFF) ## Check compatibility with the interfaces and stored data of earlier releases.
	$(GO) test -count=1 ./daemons/internal/test/compat -args -apidiff $(APIDIFF)

consumers: ## Build the examples as an external module, fetched through git and as a zip.
	$(GO) test -count=1 -run TestConsumers -v ./examples -args -consumers

baseline: $(APIDIFF) ## Record the interfaces and stored data of a release: make baseline COMMIT=...
	@APIDIFF=$(APIDIFF) .ci/baseline "$(COMMIT)"

$(APIDIFF):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install -trimpath golang.org/x/exp/cmd/apidiff@$(APIDIFF_VERSION)
	@mv $(BIN)/apidiff $(APIDIFF)

race: ## All tests under the race detector. SHORT=1 omits the slowest packages.
ifeq ($(SHORT),1)
	@echo "race: conductor, store, demo, nvmecleanup and docs are omitted; make test runs them without the detector, and make release-check with it"
	$(GO) test -race -vet=off -short -timeout 25m $$($(GO) list ./... | grep -vE '/(internal/conductor|store|demo|nvmecleanup|docs)$$')
else
	$(GO) test -race -timeout 25m ./...
endif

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

kubernetes: ## Test the example DRA driver against a real Kubernetes control plane (micromamba).
	@prefix=$$(.ci/conda-prefix kubernetes kubernetes-server=1.34 kubernetes-client=1.34 etcd) && \
	CYBORG_KUBERNETES_BIN=$$prefix/bin $(GO) -C $(DRA_DRIVER) test -count=1 -vet=off -v .

release-check: ## Run everything at full length, vet for arm64 and check that builds are reproducible.
	SHORT= INTEROP=required $(MAKE) check consumers integration mysql interop cluster vm kubernetes packages reproducible
	$(GO) test -count=1 -timeout 60m -run 'TestInvariants$$' ./daemons/internal/test/nvmecleanup -args -runs 1000
	GOARCH=arm64 $(GO) vet ./...

.PHONY: dist packages
dist: $(NFPM) ## Build static programs, .deb and .rpm packages and checksums in dist/. ARCHES selects architectures.
	@NFPM=$(NFPM) packaging/build dist

$(NFPM):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install -trimpath github.com/goreleaser/nfpm/v2/cmd/nfpm@$(NFPM_VERSION)
	@mv $(BIN)/nfpm $(NFPM)

packages: $(NFPM) ## Install the packages on Debian, run the installation and migration pages, and check the alert rules.
	@NFPM=$(NFPM) ARCHES=$$($(GO) env GOHOSTARCH) packaging/build $(BIN)/packages
	@.ci/packages $(BIN)/packages

reproducible: dist ## Repeat make dist in another clone with an empty build cache, and compare the checksums.
	@set -e; out=$$(mktemp -d); trap 'rm -rf "$$out"' EXIT; umask 077; git clone -q . "$$out/clone"; \
	GOCACHE=$$out/cache NFPM=$(NFPM) "$$out/clone/packaging/build" "$$out/dist" >/dev/null; \
	diff dist/SHA256SUMS "$$out/dist/SHA256SUMS"; echo "reproducible: the checksums match"

clean: ## Remove build output.
	rm -rf $(BIN) dist coverage.out
