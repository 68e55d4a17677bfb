# Targets of this repository; `make` alone lists them.
SHELL := /bin/bash
GO ?= go
BIN := $(CURDIR)/bin
GOLANGCI_LINT_VERSION := v2.15.0
LINT := $(BIN)/golangci-lint-$(GOLANGCI_LINT_VERSION)
APIDIFF_VERSION := v0.0.0-20261211212107-2c960c75c82f
APIDIFF := $(BIN)/apidiff-$(APIDIFF_VERSION)
# What importers build on other systems: everything outside daemons/ and bench/, and what authors of drivers import.
LIBRARIES = $(shell $(GO) list ./... | grep -vE '/(daemons|bench)(/|$$)') ./daemons/agent ./daemons/agent/nvmedriver ./daemons/agent/pcidriver

.DEFAULT_GOAL := help
.PHONY: help demo sample test build check format vet cross lint compat consumers baseline race vectors fuzz bench integration interop vm clean

help: ## List the targets.
	@awk -F':.*## ' '/^[a-z]+:.*## /{printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: ## Play the whole story on a real PCI tree: one process, embedded defaults.
	$(GO) run ./daemons/cyborg-standalone demo

sample: ## Write the sample configuration from the table of options.
	$(GO) run ./daemons/cyborg-agent sample-config >daemons/cyborg.conf.sample.new
	mv daemons/cyborg.conf.sample.new daemons/cyborg.conf.sample

test: ## Hermetic tests: no service, no network, no root.
	$(GO) test ./...

build: ## Build every package.
	$(GO) build ./...

check: format vet cross lint compat race vectors ## Format, vet, lint, promises to users, race tests, conformance lines.

format: ## Fail when gofmt would change a file.
	@out=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$out" || { echo "gofmt would change:"; echo "$$out"; exit 1; }

vet: ## go vet for this system.
	$(GO) vet ./...

cross: ## go vet of libraries and examples for Windows and macOS.
	GOOS=windows $(GO) vet $(LIBRARIES)
	GOOS=darwin $(GO) vet $(LIBRARIES)

lint: $(LINT) ## golangci-lint with the house rules.
	$(LINT) run ./...

$(LINT):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI_LINT_VERSION)
	@mv $(BIN)/golangci-lint $(LINT)

compat: $(APIDIFF) ## What was released still works, and what it stored still opens.
	$(GO) test -count=1 ./daemons/internal/test/compat -args -apidiff $(APIDIFF)

consumers: ## The examples as somebody else's module, fetched through git and as a zip.
	$(GO) test -count=1 -run TestConsumers -v ./examples -args -consumers

baseline: $(APIDIFF) ## Record what a released commit offers and stores: make baseline COMMIT=...
	@APIDIFF=$(APIDIFF) .ci/baseline "$(COMMIT)"

$(APIDIFF):
	@mkdir -p $(BIN)
	GOBIN=$(BIN) GOFLAGS= $(GO) install golang.org/x/exp/cmd/apidiff@$(APIDIFF_VERSION)
	@mv $(BIN)/apidiff $(APIDIFF)

race: ## All tests under the race detector.
	$(GO) test -race $(if $(filter 1,$(SHORT)),-short) -timeout 25m ./...

vectors: ## Conformance lines: recorded cases of the real peers ($$VECTORS_DIR replaces testdata).
	@out=$$(mktemp); trap 'rm -f "$$out"' EXIT; \
	if $(GO) test -count=1 -run Vectors -v ./... >"$$out" 2>&1; then grep -E '^[a-z]+ vectors: .*passed' "$$out"; \
	else grep -vE '^(=== |ok |\?|--- (PASS|SKIP)| +--- (PASS|SKIP))' "$$out"; exit 1; fi

fuzz: ## Every fuzz target for FUZZTIME (default 30s) each.
	@.ci/fuzz $(or $(FUZZTIME),30s)

bench: ## Regenerate docs/benchmarks.md: ours, Python, bare limit, ratio.
	@bench/run docs/benchmarks.md

integration: ## Tests against real RabbitMQ, MariaDB and PostgreSQL.
	@.ci/integration

interop: ## Tests against the real Python peers (debootstrap, root).
	@.ci/interop

vm: ## Managed mode and the erase of drives on a real Linux kernel, emulated by QEMU.
	@.ci/vm

clean: ## Remove what the targets made.
	rm -rf $(BIN) coverage.out
