# Herald's targets. `make` alone lists them. Everything built lands in bin/, which git ignores.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
MAKEFLAGS += --no-print-directory

# Static programs, and one build cache for programs and tests: a different CGO_ENABLED or -trimpath would compile all of
# client-go twice. Images are built with -trimpath.
export CGO_ENABLED := 0

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
# Image names must be in lower case, unlike the names of GitHub accounts.
override REGISTRY := $(patsubst %/,%,$(shell echo '$(REGISTRY)' | tr '[:upper:]' '[:lower:]'))
MODULES := . e2etest e2etest/third_party/kine e2etest/third_party/kube e2etest/third_party/kubetests e2etest/third_party/metallb tools tools/golangci-lint tools/govulncheck tools/images
# What make deps installs; the programs the lab and the tests call.
DEBIAN_PACKAGES := ca-certificates conntrack curl git iproute2 iptables iputils-arping iputils-ping ndisc6 nftables procps tcpdump
# The race detector needs a C compiler. (A variable of a target holds for its prerequisites, here deps.)
test-race test-all: DEBIAN_PACKAGES += gcc libc6-dev
# Chromium looks at the page of heraldctl ui.
test-all bench: DEBIAN_PACKAGES += chromium
# ufw and firewalld are written in Python.
test-all test-everyday bench: DEBIAN_PACKAGES += python3
# The floating-ip scenario runs an example that needs jq, against an API in Python. The gitops scenarios need jq, too.
test-all $(if $(ALL),test-e2e): DEBIAN_PACKAGES += jq python3
# It makes the images of a kind cluster, and that of FRR for the migrations.
test-all test-real example-alone $(if $(ALL),test-e2e): DEBIAN_PACKAGES += mmdebstrap
# It decompresses the kernel for QEMU.
test-all test-kernels test-arm64: DEBIAN_PACKAGES += xz-utils

# Which Kubernetes the lab and the tests use: a directory with its programs, a version such as 1.31.4 (needs micromamba), or "source".
# Empty: ready-made programs if micromamba is installed, and "source" otherwise.
KUBERNETES ?=
test-all: KUBERNETES = source

# Why this machine cannot run a lab; empty if it can. The other tests then use what is installed.
LINUX := $(filter Linux,$(shell uname -s))
NO_LAB := $(if $(LINUX),$(if $(filter 0,$(shell id -u)),$(if $(shell command -v apt-get),,the packages of Debian),root),Linux)

KUBE_VERSION := $(shell awk '$$1 == "k8s.io/kubernetes" {print $$2; exit}' e2etest/third_party/kube/go.mod 2>/dev/null)
KUBE_MINOR := $(word 2,$(subst ., ,$(KUBE_VERSION)))
KUBE_LDFLAGS := -s -w \
	-X k8s.io/component-base/version.gitVersion=$(KUBE_VERSION) \
	-X k8s.io/component-base/version.gitMajor=1 \
	-X k8s.io/component-base/version.gitMinor=$(KUBE_MINOR) \
	-X k8s.io/component-base/version.gitTreeState=clean \
	-X k8s.io/client-go/pkg/version.gitVersion=$(KUBE_VERSION)

##@ Start here

.PHONY: help
help: ## | | this list
	@awk -f tools/help.awk $(MAKEFILE_LIST)

# First among the prerequisites: nobody should wait for a build to learn this.
.PHONY: root
root:
	@((EUID == 0)) || { echo "make $(MAKECMDGOALS): it makes network namespaces: run it as root" >&2; exit 1; }

# $(call quietly,TARGETS) builds the targets without echoing commands or listing module downloads. Errors still appear.
quietly = { $(MAKE) --silent $(1) 2>&1 >&3 | sed -u '/^go: downloading /d' >&2; } 3>&1

.PHONY: demo-programs
demo-programs: root
	@echo "Building the demo. The times are for a first run on two cores, plus downloads; later runs take seconds."
	@echo "[1/3] Debian packages, Kubernetes, etcd and Helm: 2 minutes with micromamba, 12 without"
	+@$(call quietly,deps bin/kubernetes bin/helm bin/containerd bin/routers)
	@echo "[2/3] The lab that runs the cluster: 2 minutes"
	+@$(call quietly,bin/lab bin/demo)
	@echo "[3/3] Herald's controller, speaker and heraldctl: 5 minutes"
	+@$(call quietly,build)

.PHONY: demo
demo: demo-programs ## 9m | 1m | a cluster, a Service, a client, a cut cable: watch Herald work (root)
	@bin/demo $(DEMO_ARGS)

.PHONY: vip-demo
vip-demo: demo-programs ## 6m | 2m | kubeadm makes a control plane of three nodes through Herald's VIP; its owner loses power (root)
	+@$(call quietly,kubeadm-programs)
	@bin/demo -vip $(DEMO_ARGS)

.PHONY: kind-demo
kind-demo: bin/kind ## 4m | 2m | the same on kind, with Docker: runs examples/kind/demo.sh (without Docker: 17m, root)
	@$(MAKE) example EXAMPLE=kind

.PHONY: clab-demo
clab-demo: bin/kind bin/containerlab ## 8m | 2m | BGP with two routers in containerlab, with Docker or as root; EXAMPLE=containerlab-multihop or containerlab-racks for others
	@$(MAKE) example EXAMPLE=$(or $(EXAMPLE),containerlab)

.PHONY: example example-alone
example:
	@if docker info >/dev/null 2>&1; then \
		$(MAKE) images IMAGES_ARGS="--arch $(shell go env GOARCH)" && examples/$(EXAMPLE)/demo.sh; \
	else $(MAKE) example-alone; fi
example-alone: root deps kind-programs
	bin/lab isolate e2etest/third_party/kind/docker.sh e2etest/third_party/kind/images.sh examples/$(EXAMPLE)/demo.sh

.PHONY: test
test: driver-programs api-programs ## 15m | 5m | levels 1 to 5: unit, driver, API and chart tests; needs no lab
	@tools/test.sh unit+drivers api

.PHONY: test-e2e
test-e2e: root deps bin/gotestsum lab-programs $(if $(ALL),bin/previous bin/helm3 bin/argocd bin/flux kubeadm-programs) ## 25m | 20m | level 6: the lab's own tests and the scenarios (root); RUN=NAME picks scenarios, ALL=1 adds those of test-all
	@tools/test.sh $(if $(RUN),,lab) scenarios

.PHONY: test-everyday
test-everyday: root deps bin/gotestsum lab-programs bin/firewalls ## 38m | 34m | level 6: everyday events must cost clients nothing, in three setups (root); RUN=NAME picks events, VALUES=default, netAdmin or fast a setup
	@tools/test.sh everyday

.PHONY: test-all
test-all: root deps lab-programs bin/firewalls api-programs conformance-programs real-programs kernel-programs arm64-programs ## 185m | 140m | all levels and the race detector, on Kubernetes from source; adds everyday events, conformance, kind, containerlab, migrations, upgrade, release, browser, QEMU, arm64, kine (root)
	@ALL=1 tools/test.sh unit+drivers race api+lab scenarios everyday conformance page images real kernels $(ARM64_LEVELS)
	@$(MAKE) test-k3s KUBERNETES=$(KUBERNETES)
	@$(MAKE) test-noalpha KUBERNETES=$(KUBERNETES)

##@ Build

.PHONY: build
build: ## 2m | 5s | the binaries of cmd/ into bin/
	@mkdir -p bin
	go build $(if $(TAGS),-tags $(TAGS) )-ldflags "-s -w -X main.version=$(VERSION)$(if $(REGISTRY), -X main.registry=$(REGISTRY))" -o bin/ ./cmd/...
	@# kubectl finds its plugins by these names: kubectl herald.
	@ln -sf heraldctl bin/kubectl-herald && ln -sf heraldctl bin/kubectl_complete-herald

# PLATFORMS=linux/amd64,darwin/arm64 builds only these. PLAIN_HTTP=1 allows a registry without TLS.
IMAGES_TOOL = bin/images-tool --version "$(VERSION)" --registry "$(REGISTRY)"$(if $(PLATFORMS), --arch "$(PLATFORMS)")$(if $(filter 1,$(PLAIN_HTTP)), --plain-http)

# The images are tagged with VERSION, so bin/heraldctl installs the images that were built from the same clone.
.PHONY: images
images: bin/images-tool ## 6m | 30s | controller and speaker images: pushed to REGISTRY, or saved as bin/images-ARCH.tar; PLATFORMS=linux/amd64 builds just one
	$(IMAGES_TOOL) $(IMAGES_ARGS)

RELEASE_DIR ?= bin/release
.PHONY: release release-docs
release: $(if $(filter 1,$(ALLOW_VULNERABLE_GO)),,vuln-go) bin/images-tool bin/helm ## 12m | 1m | VERSION=v1.2.3 REGISTRY=...: pushes the images and the chart, writes the other files to bin/release, then runs release-docs unless UPDATE_DOCS=0
	$(IMAGES_TOOL) --out "$(RELEASE_DIR)" release
	$(if $(filter 0,$(UPDATE_DOCS)),,$(IMAGES_TOOL) docs)
release-docs: bin/images-tool ## 1m | 2s | VERSION=v1.2.3: updates the version in the documentation, the chart, the manifests and the changelog
	$(IMAGES_TOOL) docs

##@ Single levels of tests, fast to slow (docs/development/testing.md says what each level is)

.PHONY: test-unit
test-unit: bin/gotestsum ## 4m | 1m | levels 1 to 3: planners, state machines, reconcilers
	@tools/test.sh unit

.PHONY: test-drivers
test-drivers: driver-programs ## 2m | 30s | level 4: ARP, NDP, netlink, gossip, BGP, BFD in network namespaces
	@tools/test.sh drivers

.PHONY: test-race
test-race: driver-programs ## 10m | 2m | levels 1 to 4 with the race detector
	@tools/test.sh race

.PHONY: test-api
test-api: api-programs ## 5m | 1m | level 5: the controller and the CRDs against a real kube-apiserver, and the chart
	@tools/test.sh api

CORE_SCENARIOS := quickstart|cable-cut|handover|partition|api-down-restart|dual-stack|bgp-md5|bgp-restart
.PHONY: test-noalpha
test-noalpha: ## 8m | 4m | level 6: the core scenarios, with a speaker that is built without the alpha features (root)
	@trap '$(MAKE) build' EXIT; $(MAKE) test-e2e TAGS=noalpha RUN='$(CORE_SCENARIOS)'

.PHONY: test-k3s
test-k3s: root deps bin/gotestsum lab-programs bin/kine ## 10m | 5m | level 6: the core scenarios on a cluster configured like k3s: kine, iptables, no anonymous requests (root); RUN=NAME picks scenarios
	@RUN='$(or $(RUN),$(CORE_SCENARIOS)|vip-k3s)' tools/test.sh k3s

.PHONY: test-conformance
test-conformance: root deps bin/gotestsum lab-programs conformance-programs ## 15m | 4m | level 6: the upstream Kubernetes load balancer tests (root); MODE=l2 or bgp, RUN=REGEXP, ROLLING_UPDATES=1
	@tools/test.sh conformance

.PHONY: test-images
test-images: bin/gotestsum ## 5m | 30s | level 7: images are built, pushed to a registry on loopback, pulled and run (root)
	@tools/test.sh images

.PHONY: test-real
test-real: root deps bin/gotestsum lab-programs real-programs ## 25m | 9m | level 8: Herald's images and a release in the lab, on kind and in containerlab (root)
	@tools/test.sh real

.PHONY: test-kernels
test-kernels: root deps bin/gotestsum kernel-programs ## 16m | 10m | level 9: bonds, VLANs, VRFs and IPVS on Debian's kernel in QEMU (root); RUN=NAME picks scenarios, KERNEL=PACKAGE or FILE.deb another kernel
	@tools/test.sh kernels

ARM64_LEVELS := arm64-unit arm64-drivers arm64-failover
.PHONY: test-arm64
test-arm64: deps bin/gotestsum arm64-programs ## 15m | 7m | levels 1 to 4 and one failover for arm64, in QEMU
	@tools/test.sh $(ARM64_LEVELS)

# make test goes through the first 700.
SEEDS ?= 600000
FIRST_SEED ?= 1001
.PHONY: sim
sim: ## 190m | 185m | simulate histories of clusters: SEEDS short ones, as many beside MetalLB, and a tenth as many long ones, from FIRST_SEED on; a failure names its seed
	go test ./internal/testing/sim -run '^Test(Histories|LongHistories|ComparisonWithMetalLB)$$' -v -count 1 -timeout 0 -seeds $(SEEDS) -first-seed $(FIRST_SEED)

FUZZTIME ?= 1m
.PHONY: fuzz
fuzz: ## 15m | 10m | run each fuzz test for FUZZTIME
	@tools/fuzz.sh $(FUZZTIME)

.PHONY: bench
bench: root deps bin/bench kubeadm-programs bin/keepalived bin/firewalls ## 155m | 145m | measure; JSON lines to BENCH_OUT, options in BENCH_ARGS (root)
	BENCH_OUT=$(or $(BENCH_OUT),bin/bench.jsonl) bin/bench $(BENCH_ARGS)

##@ The lab by hand (root)

LAB_ARGS ?=
.PHONY: lab-up lab-status lab-shell lab-down
lab-up: root deps lab-programs ## 4m | 20s | start a lab with Herald in it; options in LAB_ARGS
	bin/lab up $(LAB_ARGS)
lab-status: bin/lab ## | 1s | what is running
	bin/lab status $(LAB_ARGS)
lab-shell: bin/lab ## | 1s | a shell inside, with kubectl and heraldctl
	bin/lab shell $(LAB_ARGS)
lab-down: bin/lab ## | 2s | stop it; nothing is left behind
	bin/lab down $(LAB_ARGS)

##@ Generated files, linters, housekeeping

.PHONY: generate
generate: bin/helm ## 4m | 20s | deep copies, CRDs, the generated pages of docs/reference, config/manifests
	go generate ./...
	tools/render-manifests.sh

.PHONY: verify
verify: bin/helm ## 5m | 1m | generated files and go.mod up to date, gofmt, chart
	@tools/verify.sh $(MODULES)

.PHONY: lint
# Not e2etest/third_party/kube or e2etest/third_party/kubetests: their few lines would make the linter load all of Kubernetes.
lint: bin/golangci-lint ## 6m | 1m | golangci-lint and go vet over the modules with code of our own
	@rc=0; for m in . e2etest; do \
		echo "lint $$m"; (cd $$m && $(CURDIR)/bin/golangci-lint run -c $(CURDIR)/.golangci.yaml ./...) || rc=1; \
	done; \
	exit $$rc

.PHONY: lint-workflows
lint-workflows: bin/actionlint ## 1m | 1s | actionlint over .github/workflows
	bin/actionlint

# Where govulncheck gets the known vulnerabilities: a URL, or "module" for the Go module golang.org/x/vulndb, which needs
# only a module proxy and may be some days older.
VULNDB ?= https://vuln.go.dev
.PHONY: vuln
vuln: bin/govulncheck ## 3m | 1m | govulncheck: known vulnerabilities that the binaries can reach; VULNDB=module needs only a Go module proxy
	@tools/vuln.sh $(VULNDB)

.PHONY: vuln-go
vuln-go: bin/govulncheck
	@tools/vuln.sh $(VULNDB) go

.PHONY: site site-preview
site: tools/site/node_modules ## 2m | 1m | the documentation as a website with search, in bin/site; a dead link fails it
	npm --prefix tools/site run build
site-preview: tools/site/node_modules ## 1m | 3s | serve the website on localhost, and reload it when a page changes
	npm --prefix tools/site run dev

.PHONY: pictures picture-demo picture-ui
pictures: picture-demo picture-ui ## 11m | 2m | regenerate docs/demo.svg and docs/ui.png (root); DEMO_LOG=FILE uses the saved output of make demo

picture-demo:
	@mkdir -p bin
	$(if $(DEMO_LOG),,$(MAKE) demo 2>&1 | tee bin/demo.log)
	awk -f tools/demo-svg.awk $(or $(DEMO_LOG),bin/demo.log) >bin/demo.svg
	mv bin/demo.svg docs/demo.svg

picture-ui: build
	@command -v chromium >/dev/null || tools/deps.sh chromium
	go test -C e2etest ./suites/ui -count 1 -run '^TestPage$$/^docs$$' -shots $(CURDIR)/bin
	mv bin/docs.png docs/ui.png

.PHONY: deps
deps: ## 1m | 0s | install the Debian packages the lab and the tests call
	@tools/deps.sh $(DEBIAN_PACKAGES)

.PHONY: clean
clean: ## | 1s | remove bin/
	rm -rf bin

# --- what the targets above are made of ---

# All that a lab runs. The programs of the product are rebuilt every time: go build knows what is current.
.PHONY: lab-programs
lab-programs: bin/kubernetes bin/helm bin/containerd bin/routers bin/lab build

.PHONY: kubeadm-programs
kubeadm-programs: lab-programs
	@[[ $$(readlink bin/kubernetes/kubeadm) != ../kubeadm ]] || $(MAKE) bin/kubeadm

# The driver tests call ip and nft, and peer with real routers. Where make cannot install these, such tests are skipped.
.PHONY: driver-programs
driver-programs: $(if $(NO_LAB),,deps bin/routers) bin/gotestsum

# Other systems have no kube-apiserver. The tests that need it are skipped there.
.PHONY: api-programs
api-programs: $(if $(NO_LAB),,deps bin/prometheus) $(if $(LINUX),bin/kubernetes bin/helm3) bin/helm bin/gotestsum build

.PHONY: conformance-programs
conformance-programs: bin/kubetests bin/agnhost.tar

.PHONY: real-programs
real-programs: kind-programs bin/containerlab bin/previous bin/talosctl bin/traefik bin/argocd bin/flux

# The guests of QEMU run the programs of this machine, so it must be one of their kind.
.PHONY: kernel-programs
kernel-programs: $(if $(filter x86_64,$(shell uname -m)),bin/kernel) bin/kubernetes bin/routers build

bin/qemu: tools/qemu.sh tools/unpack.sh
	@mkdir -p bin
	tools/qemu.sh $@
	@touch $@

bin/kernel: bin/qemu FORCE
	@tools/kernel.sh $(KERNEL)

.PHONY: arm64-programs
arm64-programs: bin/arm64
	GOARCH=arm64 go build -trimpath -ldflags "-s -w" -o bin/arm64/bin/ ./cmd/speaker

bin/arm64: tools/arm64/unpack.sh tools/unpack.sh
	tools/arm64/unpack.sh $@
	@touch $@

bin/kubernetes: FORCE
	@MAKE='$(MAKE)' tools/kubernetes.sh $(KUBERNETES)

# Not installed: the scripts of these packages would start daemons on this machine.
bin/containerd: tools/unpack.sh
	@mkdir -p bin
	tools/unpack.sh $@ containerd crun libyajl2 containernetworking-plugins
	@touch $@

bin/routers: tools/routers.sh tools/unpack.sh
	@mkdir -p bin
	tools/routers.sh $@
	@touch $@

bin/firewalls: tools/firewalls.sh tools/unpack.sh
	@mkdir -p bin
	tools/firewalls.sh $@
	@touch $@

# make bench compares the control-plane VIP with it. It gets the libraries that a small Debian lacks.
bin/keepalived: tools/unpack.sh
	@mkdir -p bin
	tools/unpack.sh $@ keepalived libnl-3-200 libnl-genl-3-200 libsnmp40 libsensors5 libwrap0 libpci3 libnsl2 libnftnl11 libmnl0 libglib2.0-0
	@touch $@

# Its promtool tests the alerts of the chart.
bin/prometheus: tools/unpack.sh
	@mkdir -p bin
	tools/unpack.sh $@ prometheus
	@touch $@

# What kind needs where there is neither Docker nor a registry.
.PHONY: kind-programs
kind-programs: IMAGES_ARGS = --arch $(shell go env GOARCH)
kind-programs: bin/kube bin/kubeadm bin/kind bin/lab bin/docker bin/debian.tar images

bin/docker: tools/unpack.sh
	@mkdir -p bin
	tools/unpack.sh $@ docker.io containerd runc libdevmapper1.02.1
	@touch $@

# After a change of this list: rm bin/debian.tar
bin/debian.tar:
	@mkdir -p bin
	mmdebstrap --quiet --format=tar --variant=essential \
		--include=containerd,containernetworking-plugins,curl,frr,iproute2,iputils-arping,mount,runc bookworm $@.new
	@mv $@.new $@

# In a clone without its commit, the directory stays away, and is tried again.
bin/previous: tools/previous.sh
	tools/previous.sh $@
	@[[ ! -d $@ ]] || touch $@

.PHONY: FORCE
FORCE:

bin/lab: bin/podhelper
bin/lab bin/demo bin/bench bin/podhelper: FORCE
	@mkdir -p bin
	cd e2etest && go build -ldflags "-s -w" -o ../$@ ./cmd/$(@F)

bin/kube: $(wildcard e2etest/third_party/kube/*.go) e2etest/third_party/kube/go.mod e2etest/third_party/kube/go.sum
	@mkdir -p bin
	@echo "building Kubernetes $(KUBE_VERSION) into $@: 8 minutes the first time on 2 cores, then only when its version changes"
	@# The waiting is a read that nothing ever answers: a sleep would outlive the build.
	@exec 3<> <(:); (n=0; while ! read -rt 60 -u 3 && kill -0 $$$$ 2>/dev/null; do \
		n=$$((n + 1)); echo "still building Kubernetes, $$n min"; done) & trap "kill $$!" EXIT; \
	cd e2etest/third_party/kube && go build -trimpath -ldflags "$(KUBE_LDFLAGS)" -o $(CURDIR)/$@ .
	@touch $@

# For a ready-made Kubernetes. bin/kube has the same etcd in it.
bin/etcd: e2etest/third_party/kube/go.mod e2etest/third_party/kube/go.sum
	@mkdir -p bin
	@echo "building $@"
	go build -C e2etest/third_party/kube -ldflags "-s -w" -o $(CURDIR)/$@ go.etcd.io/etcd/server/v3
	@touch $@

# The tests mostly wait, so optimizing them would only slow down the build.
bin/kubetests: $(wildcard e2etest/third_party/kubetests/*.go e2etest/third_party/kubetests/go.*)
	GOGC=400 go build -C e2etest/third_party/kubetests -gcflags 'k8s.io/kubernetes/...=-N -l -dwarf=false' -ldflags "-s -w" -o $(CURDIR)/$@ .
	@touch $@

bin/agnhost.tar: $(wildcard e2etest/third_party/kubetests/agnhost/* e2etest/third_party/kubetests/go.*) tools/unpack.sh
	@mkdir -p bin
	e2etest/third_party/kubetests/agnhost/image.sh $@

bin/kine: $(wildcard e2etest/third_party/kine/*)
	go build -C e2etest/third_party/kine -trimpath -ldflags "-s -w" -o $(CURDIR)/$@ .
	@touch $@

# It validates the patches in docs/how-to/talos.md. Without micromamba, that test is skipped.
bin/talosctl:
	@if command -v micromamba >/dev/null; then \
		micromamba create --yes --quiet --prefix $(CURDIR)/bin/talos --channel conda-forge --override-channels talosctl=1.12.6; \
		ln -sf talos/bin/talosctl $@; \
	fi

# TestTraefik runs it with the settings in docs/how-to/ingress.md. Without micromamba, that test is skipped.
bin/traefik:
	@if command -v micromamba >/dev/null; then \
		micromamba create --yes --quiet --prefix $(CURDIR)/bin/traefik-env --channel conda-forge --override-channels traefik=3.7.1; \
		ln -sf traefik-env/bin/traefik $@; \
	fi

# Two gitops scenarios run it. Its one binary is also the controller and the repo server. Without micromamba, they are skipped.
bin/argocd:
	@if command -v micromamba >/dev/null; then \
		micromamba create --yes --quiet --prefix $(CURDIR)/$@ --channel conda-forge --override-channels argocd-cli=3.4.3 redis-server=8.8.0; \
	fi

# The gitops-flux scenario validates the manifests in docs/how-to/gitops.md against its CRDs. Without micromamba, it is skipped.
bin/flux:
	@if command -v micromamba >/dev/null; then \
		micromamba create --yes --quiet --prefix $(CURDIR)/bin/flux-env --channel conda-forge --override-channels flux=2.8.8; \
		ln -sf flux-env/bin/flux $@; \
	fi

# After bin/kube, with which it shares most packages.
bin/kubeadm: e2etest/third_party/kube/kubeadm/main.go bin/kube
	@echo "building $@"
	go build -C e2etest/third_party/kube -trimpath -ldflags "$(KUBE_LDFLAGS)" -o $(CURDIR)/$@ ./kubeadm
	@touch $@

TOOL_helm := helm.sh/helm/v4/cmd/helm
TOOL_gotestsum := gotest.tools/gotestsum
TOOL_controller-gen := sigs.k8s.io/controller-tools/cmd/controller-gen
TOOL_kind := sigs.k8s.io/kind
# A link is a ready-made program: tools/kubernetes.sh has found it.
bin/helm bin/gotestsum bin/controller-gen bin/kind: tools/go.mod tools/go.sum
	@mkdir -p bin
	@[[ -L $@ && -e $@ ]] || { echo "building $@"; rm -f $@; go build -C tools -trimpath -ldflags "-s -w" -o ../$@ $(TOOL_$(@F)) && touch $@; }

# Level 5 installs the chart with Helm 3, too.
bin/helm3: tools/helm3.sh
	tools/helm3.sh $@

TOOL_golangci-lint := github.com/golangci/golangci-lint/v2/cmd/golangci-lint
TOOL_govulncheck := golang.org/x/vuln/cmd/govulncheck
bin/golangci-lint bin/govulncheck: bin/%: tools/%/go.mod tools/%/go.sum
	@mkdir -p bin
	go build -C tools/$(@F) -trimpath -ldflags "-s -w" -o ../../$@ $(TOOL_$(@F))
	@touch $@

bin/actionlint:
	GOBIN=$(CURDIR)/bin go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12

# Node.js 18, as in Debian 12, is enough.
tools/site/node_modules: tools/site/package.json tools/site/package-lock.json
	@command -v npm >/dev/null || tools/deps.sh ca-certificates nodejs npm
	npm --prefix tools/site ci --ignore-scripts --no-audit --no-fund
	@touch $@

bin/containerlab: tools/containerlab.sh
	@mkdir -p bin
	tools/containerlab.sh $@
	@touch $@

bin/images-tool: FORCE
	@mkdir -p bin
	go build -C tools/images -o ../../$@ .
