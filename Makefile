# Run "make help" for the main targets. All output goes to bin/.
# e2etest/lab.mk has the targets that start a lab, and tools/tools.mk gets third-party programs.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory
# Prerequisites run in order, so that the host check comes first. Go already builds in parallel.
.NOTPARALLEL:

# Binaries and tests use the same setting, so that they share the build cache.
export CGO_ENABLED := 0

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
# Image names must be in lower case, unlike the names of GitHub accounts.
override REGISTRY := $(patsubst %/,%,$(shell echo '$(REGISTRY)' | tr '[:upper:]' '[:lower:]'))

##@ Develop

.PHONY: help build generate verify lint lint-go lint-shell lint-workflows site site-preview clean
help:
	@awk -F ':.*## ' '/^##@/ {print substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-18s%s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@echo "More targets and options: docs/development/testing.md"

LDFLAGS_HERALD = -s -w -X main.version=$(VERSION)$(if $(REGISTRY), -X main.registry=$(REGISTRY))
build: ## Build the controller, the speaker and heraldctl into bin/
	go build -ldflags "$(LDFLAGS_HERALD)" -o bin/ ./cmd/...
	@# kubectl finds its plugins by these names.
	@ln -sf heraldctl bin/kubectl-herald
	@ln -sf heraldctl bin/kubectl_complete-herald

generate: bin/helm ## Regenerate deep copies, CRDs, manifests and reference pages
	go generate ./...
	tools/generate/manifests.sh

verify: bin/helm ## Check generated files, go.mod files, formatting and the chart
	@tools/check/verify.sh

lint: lint-shell lint-go ## Run shellcheck and golangci-lint

# The modules in e2etest/third_party are left out, because linting them would load all of Kubernetes.
lint-go: bin/golangci-lint
	@status=0; for module in . e2etest; do \
		echo "golangci-lint $$module"; \
		(cd $$module && $(CURDIR)/$< run -c $(CURDIR)/.golangci.yaml ./...) || status=1; \
	done; exit $$status

lint-shell:
	@command -v shellcheck >/dev/null || tools/install/deps.sh shellcheck
	git ls-files --cached --others --exclude-standard '*.sh' .ci/run | xargs shellcheck -x -P SCRIPTDIR

lint-workflows: bin/actionlint
	bin/actionlint

site: tools/site/node_modules ## Build the website into bin/site, and check its links
	npm --prefix tools/site run build

site-preview: tools/site/node_modules
	npm --prefix tools/site run dev

clean: ## Remove bin/
	rm -rf bin

##@ Test, as any user

.PHONY: test test-unit test-drivers test-api test-chart test-race test-ui test-arm64 test-images sim fuzz
test: driver-programs api-programs ## Run test-unit, test-drivers, test-api and test-chart; list skipped tests
	@tools/test/run.sh unit+drivers api+chart

test-unit: bin/gotestsum ## Test the planners, state machines, reconcilers and heraldctl
	@tools/test/run.sh unit

test-drivers: driver-programs
	@tools/test/run.sh drivers

test-api test-chart: test-%: api-programs
	@tools/test/run.sh $*

test-race: driver-programs c-compiler ## Run the unit and driver tests with the race detector
	@tools/test/run.sh race

test-ui: bin/gotestsum chromium build
	@tools/test/run.sh ui

test-arm64: deps deb-xz-utils bin/gotestsum bin/arm64
	GOARCH=arm64 go build -trimpath -ldflags "-s -w" -o bin/arm64/bin/ ./cmd/speaker
	@tools/test/run.sh arm64-unit arm64-drivers arm64-failover

test-images: bin/gotestsum bin/ko
	@tools/test/run.sh images

# The unit tests already cover the first 5,000 seeds.
SEEDS ?= 60000
FIRST_SEED ?= 10001
sim:
	go test ./internal/testing/sim -run '^Test(Histories|LongHistories|ComparisonWithMetalLB)$$' \
		-v -count 1 -timeout 0 -seeds $(SEEDS) -first-seed $(FIRST_SEED)

FUZZTIME ?= 1m
fuzz:
	@tools/test/fuzz.sh $(FUZZTIME)

# Only root on Debian can install packages, and kube-apiserver only runs on Linux. Elsewhere, some tests are skipped.
LINUX := $(filter Linux,$(shell uname -s))
CAN_INSTALL := $(and $(filter 0,$(shell id -u)),$(shell command -v apt-get))
.PHONY: c-compiler driver-programs api-programs
c-compiler: $(if $(CAN_INSTALL),deb-gcc deb-libc6-dev)
driver-programs: $(if $(CAN_INSTALL),deps bin/routers) bin/gotestsum
api-programs: $(if $(CAN_INSTALL),deps bin/prometheus) $(if $(LINUX),bin/kubernetes bin/helm3)
api-programs: bin/helm bin/gotestsum build

##@ Release

# docs/development/releasing.md describes these variables.
RELEASE_DIR ?= bin/release
RELEASE_TOOL = bin/release-tool --version "$(VERSION)" --registry "$(REGISTRY)" --platforms "$(PLATFORMS)" \
	--ko-flags "$(KO_FLAGS)" $(if $(filter 1,$(PLAIN_HTTP)),--plain-http)

.PHONY: images release release-docs move
images: bin/release-tool bin/ko ## Build the images, and push them if REGISTRY is set
	@$(RELEASE_TOOL) images

release: $(if $(filter 1,$(ALLOW_VULNERABLE_GO)),,vuln-go) release-tools ## Publish VERSION to REGISTRY
	@$(if $(filter bin/release,$(RELEASE_DIR)),rm -rf bin/release)
	@$(RELEASE_TOOL) --out "$(RELEASE_DIR)" publish
	@$(if $(filter 0,$(UPDATE_DOCS)),,$(RELEASE_TOOL) docs)

release-docs: bin/release-tool
	@$(RELEASE_TOOL) docs

move: bin/release-tool
	@$(RELEASE_TOOL) --repository "$(REPOSITORY)" move

# A URL, or "module" to read golang.org/x/vulndb through the Go module proxy, which can be a few days behind.
VULNDB ?= https://vuln.go.dev
.PHONY: vuln vuln-go
vuln: bin/govulncheck
	@tools/check/vuln.sh $(VULNDB)

vuln-go: bin/govulncheck
	@tools/check/vuln.sh $(VULNDB) go

include tools/tools.mk
include e2etest/lab.mk
