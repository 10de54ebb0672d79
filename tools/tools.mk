# Rules that download or build third-party programs into bin/.

include tools/versions.env

.PHONY: FORCE
FORCE:

bin:
	@mkdir -p $@

# Debian packages that are installed on the host. A target that needs another one depends on deb-PACKAGE.

DEBIAN_PACKAGES := ca-certificates conntrack curl git iproute2 iptables iputils-arping iputils-ping ndisc6 nftables \
	procps tcpdump
.PHONY: deps chromium
deps:
	@tools/install/deps.sh $(DEBIAN_PACKAGES)

deb-%: FORCE
	@tools/install/deps.sh $*

chromium:
	@command -v chromium >/dev/null || tools/install/deps.sh chromium

# Debian packages that are only unpacked, because installing them would start daemons on the host.

bin/containerd: PACKAGES = containerd crun libyajl2 containernetworking-plugins
bin/docker: PACKAGES = docker.io containerd runc libdevmapper1.02.1
bin/prometheus: PACKAGES = prometheus
bin/containerd bin/docker bin/prometheus: tools/install/unpack.sh | bin
	tools/install/unpack.sh $@ $(PACKAGES)
	@touch $@

bin/firewalls: | deb-python3
bin/routers bin/firewalls bin/qemu bin/arm64: bin/%: tools/install/%.sh tools/install/unpack.sh | bin
	$< $@
	@touch $@

bin/kernel: bin/qemu FORCE
	@tools/install/kernel.sh $(KERNEL)

# The root filesystem of the kind and containerlab images. Delete it after changing the package list.
bin/debian.tar: | bin
	@tools/install/deps.sh mmdebstrap
	mmdebstrap --quiet --format=tar --variant=essential \
		--include=containerd,containernetworking-plugins,curl,frr,iproute2,iputils-arping,mount,runc bookworm $@.new
	@mv $@.new $@

# Kubernetes. KUBERNETES is a directory of binaries, a version such as 1.31.4, or "source".
# See tools/install/kubernetes.sh.

bin/kubernetes: FORCE
	@MAKE='$(MAKE)' tools/install/kubernetes.sh $(KUBERNETES)

KUBE_VERSION := $(shell awk '$$1 == "k8s.io/kubernetes" {print $$2; exit}' e2etest/third_party/kube/go.mod)
KUBE_MINOR := $(word 2,$(subst ., ,$(KUBE_VERSION)))
KUBE_LDFLAGS := -s -w \
	-X k8s.io/component-base/version.gitVersion=$(KUBE_VERSION) \
	-X k8s.io/component-base/version.gitMajor=1 \
	-X k8s.io/component-base/version.gitMinor=$(KUBE_MINOR) \
	-X k8s.io/component-base/version.gitTreeState=clean \
	-X k8s.io/client-go/pkg/version.gitVersion=$(KUBE_VERSION)

bin/kube: $(wildcard e2etest/third_party/kube/*.go e2etest/third_party/kube/go.*)
	@echo "building Kubernetes $(KUBE_VERSION) into $@; the first build takes about 8 minutes on two cores"
	@# Report progress every minute. This waits with read, because a sleep process would outlive the build.
	@exec 3<> <(:); (n=0; while ! read -rt 60 -u 3 && kill -0 $$$$ 2>/dev/null; do \
		n=$$((n + 1)); echo "still building Kubernetes, $$n min"; done) & trap "kill $$!" EXIT; \
	cd e2etest/third_party/kube && go build -trimpath -ldflags "$(KUBE_LDFLAGS)" -o $(CURDIR)/$@ .
	@touch $@

bin/kubeadm: e2etest/third_party/kube/kubeadm/main.go bin/kube
	@echo "building $@"
	go build -C e2etest/third_party/kube -trimpath -ldflags "$(KUBE_LDFLAGS)" -o $(CURDIR)/$@ ./kubeadm
	@touch $@

# Only a prebuilt Kubernetes needs this, because bin/kube includes etcd.
bin/etcd: e2etest/third_party/kube/go.mod e2etest/third_party/kube/go.sum
	@echo "building $@"
	go build -C e2etest/third_party/kube -ldflags "-s -w" -o $(CURDIR)/$@ go.etcd.io/etcd/server/v3
	@touch $@

# The tests mostly wait, so optimizing them would only slow down the build.
bin/kubetests: $(wildcard e2etest/third_party/kubetests/*.go e2etest/third_party/kubetests/go.*)
	GOGC=400 go build -C e2etest/third_party/kubetests -gcflags 'k8s.io/kubernetes/...=-N -l -dwarf=false' -ldflags "-s -w" -o $(CURDIR)/$@ .
	@touch $@

bin/agnhost.tar: $(wildcard e2etest/third_party/kubetests/agnhost/* e2etest/third_party/kubetests/go.*) \
		tools/install/unpack.sh | bin
	e2etest/third_party/kubetests/agnhost/image.sh $@

bin/kine: $(wildcard e2etest/third_party/kine/*)
	go build -C e2etest/third_party/kine -trimpath -ldflags "-s -w" -o $(CURDIR)/$@ .
	@touch $@

# Programs from conda-forge. Without micromamba, the tests that need them are skipped.

MICROMAMBA_CREATE := micromamba create --yes --quiet --channel conda-forge --override-channels

bin/flux: PACKAGES = flux=$(FLUX_VERSION)
bin/talosctl: PACKAGES = talosctl=$(TALOSCTL_VERSION)
bin/traefik: PACKAGES = traefik=$(TRAEFIK_VERSION)
bin/flux bin/talosctl bin/traefik:
	@if command -v micromamba >/dev/null; then \
		$(MICROMAMBA_CREATE) --prefix $(CURDIR)/$@-env $(PACKAGES); \
		ln -sf $(@F)-env/bin/$(@F) $@; \
	fi

# The argocd binary also contains the application controller and the repo server.
bin/argocd:
	@if command -v micromamba >/dev/null; then \
		$(MICROMAMBA_CREATE) --prefix $(CURDIR)/$@ argocd-cli=$(ARGOCD_VERSION) redis-server=$(REDIS_VERSION); \
	fi

# Release tools. They come from conda-forge if micromamba can get them, and are compiled otherwise.

.PHONY: release-tools
release-tools: bin/release-tool bin/goreleaser bin/ko bin/syft bin/helm

bin/release-tool: FORCE
	go build -C tools/release -o ../../$@ .

bin/goreleaser: PINNED = github.com/goreleaser/goreleaser/v2@v$(GORELEASER_VERSION)
bin/ko: PINNED = github.com/google/ko@v$(KO_VERSION)
bin/syft: PINNED = github.com/anchore/syft/cmd/syft@v$(SYFT_VERSION)
PINNED_VERSION = $(lastword $(subst @v, ,$(PINNED)))
bin/goreleaser bin/ko bin/syft: FORCE
	@prefix=$(CURDIR)/$@-$(PINNED_VERSION); \
	if [[ ! -x $$prefix/$@ ]]; then \
		echo "installing $(@F) $(PINNED_VERSION)"; \
		command -v micromamba >/dev/null && $(MICROMAMBA_CREATE) --prefix $$prefix $(@F)=$(PINNED_VERSION) || \
			GOBIN=$$prefix/bin go install $(PINNED); \
	fi
	@ln -sf $(@F)-$(PINNED_VERSION)/$@ $@

# Go programs, built from pinned versions.

TOOL_helm := helm.sh/helm/v4/cmd/helm
TOOL_gotestsum := gotest.tools/gotestsum
TOOL_kind := sigs.k8s.io/kind
# A symlink points to a prebuilt program from tools/install/kubernetes.sh, and is kept.
bin/helm bin/gotestsum bin/kind: tools/go.mod tools/go.sum
	@if [[ ! -L $@ || ! -e $@ ]]; then \
		echo "building $@"; \
		rm -f $@; \
		go build -C tools -trimpath -ldflags "-s -w" -o ../$@ $(TOOL_$(@F)); \
	fi

TOOL_golangci-lint := github.com/golangci/golangci-lint/v2/cmd/golangci-lint
TOOL_govulncheck := golang.org/x/vuln/cmd/govulncheck
# govulncheck cannot load the standard library of a newer Go than the one that built it, so go build always checks it.
bin/govulncheck: FORCE
bin/golangci-lint bin/govulncheck: bin/%: tools/%/go.mod tools/%/go.sum
	go build -C tools/$(@F) -trimpath -ldflags "-s -w" -o ../../$@ $(TOOL_$(@F))
	@touch $@

bin/actionlint:
	GOBIN=$(CURDIR)/bin go install github.com/rhysd/actionlint/cmd/actionlint@v$(ACTIONLINT_VERSION)

bin/helm3 bin/containerlab: bin/%: tools/install/%.sh tools/versions.env | bin
	$< $@
	@touch $@

# Herald's previous release. In a shallow clone, the script creates nothing.
bin/previous: tools/install/previous.sh
	$< $@
	@touch -c $@

# The website's dependencies. package.json names the version of Node.js that it needs.
tools/site/node_modules: tools/site/package.json tools/site/package-lock.json
	npm --prefix tools/site ci --engine-strict --ignore-scripts --no-audit --no-fund
	@touch $@
