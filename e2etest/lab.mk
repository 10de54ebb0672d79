# Targets that start a lab: a Kubernetes cluster in network namespaces. Run them from the repository root.

##@ Run in a lab, as root

# List this prerequisite first, so that an unsuitable host fails before anything is built.
.PHONY: check-lab
check-lab:
	@tools/check/lab.sh $(MAKECMDGOALS)

# Demos

.PHONY: demo vip-demo kind-demo clab-demo
demo: demo-programs ## Watch a Service fail over; see also vip-demo, kind-demo and clab-demo
	@bin/demo $(DEMO_ARGS)

vip-demo: demo-programs
	+@$(call quietly,kubeadm-programs)
	@bin/demo -vip $(DEMO_ARGS)

# These two run an example with the host's Docker daemon, or start a private one if there is none.
RUN_EXAMPLE = $(if $(shell docker info >/dev/null 2>&1 && echo yes),example-with-docker,example-without-docker)
kind-demo:
	@$(MAKE) $(RUN_EXAMPLE) EXAMPLE=kind

clab-demo:
	@$(MAKE) $(RUN_EXAMPLE) EXAMPLE=$(or $(EXAMPLE),containerlab)

EXAMPLE_PROGRAMS := bin/kind $(if $(filter containerlab%,$(EXAMPLE)),bin/containerlab)
.PHONY: example-with-docker example-without-docker
example-with-docker: $(EXAMPLE_PROGRAMS) host-images
	examples/$(EXAMPLE)/demo.sh

example-without-docker: check-lab deps $(EXAMPLE_PROGRAMS) kind-programs
	bin/lab isolate e2etest/third_party/kind/docker.sh e2etest/third_party/kind/images.sh examples/$(EXAMPLE)/demo.sh

# An interactive lab. LAB_ARGS passes options to bin/lab.

.PHONY: lab-up lab-shell lab-status lab-down
lab-up: lab-programs ## Start a lab with Herald; then use lab-shell, lab-status and lab-down
	bin/lab up $(LAB_ARGS)

lab-shell lab-status lab-down: lab-%: check-lab bin/lab
	bin/lab $* $(LAB_ARGS)

# Tests. docs/development/testing.md describes them and their options.

.PHONY: test-e2e test-lab test-scenarios test-k3s test-everyday test-conformance test-release test-kernels
test-e2e: scenario-programs ## Run test-lab and test-scenarios, or only the scenarios that match RUN
	@tools/test/run.sh $(if $(RUN),,lab) scenarios

test-lab: lab-programs bin/gotestsum
	@tools/test/run.sh lab

test-scenarios: scenario-programs
	@tools/test/run.sh scenarios

CORE_SCENARIOS := quickstart|cable-cut|switchover|partition|api-down-restart|dual-stack|bgp-md5|bgp-restart
test-k3s: lab-programs bin/gotestsum bin/kine
	@RUN='$(or $(RUN),$(CORE_SCENARIOS)|vip-k3s)' tools/test/run.sh k3s

test-everyday: lab-programs bin/gotestsum bin/firewalls
	@tools/test/run.sh everyday

test-conformance: lab-programs bin/gotestsum bin/kubetests bin/agnhost.tar
	@tools/test/run.sh conformance

.PHONY: test-compat
test-compat: lab-programs bin/gotestsum
	@tools/test/run.sh compat

test-release: release-programs bin/gotestsum
	@tools/test/run.sh release

test-kernels: kernel-programs bin/gotestsum
	@tools/test/run.sh kernels

# This needs root only to drop privileges. It also checks that make demo names the fix before it builds anything.
.PHONY: test-unprivileged
test-unprivileged: check-lab deps bin/gotestsum
	(! tools/test/unprivileged.sh user make demo 2>&1) | grep '^Fix: run sudo'
	(! tools/test/unprivileged.sh container make demo 2>&1) | grep '^Fix: .* --privileged'
	@tools/test/run.sh as-user+as-container

.PHONY: test-all
test-all: check-lab ## Run every test suite
	+@KUBERNETES=$(or $(KUBERNETES),source) tools/test/make-each.sh test test-unprivileged test-race test-lab \
		'test-scenarios ALL=1' test-everyday test-conformance test-compat test-ui test-images test-release \
		test-kernels test-arm64 test-k3s

.PHONY: soak
soak: lab-programs ## Inject random faults for DURATION (10m), and check that Herald recovers
	go test -C e2etest ./suites/soak -v -count 1 -vet off -timeout 0 -parallel 2 \
		-duration $(or $(DURATION),10m) -seed $(or $(SEED),0) -setup '$(SETUP)'

.PHONY: bench
bench: lab-programs deb-mmdebstrap bin/bench ## Run the benchmarks, and update the published figures
	bin/bench $(BENCH_ARGS)

# Pictures for the documentation. DEMO_LOG=FILE reuses the saved output of make demo.

.PHONY: pictures picture-demo picture-ui
pictures: picture-demo picture-ui

picture-demo:
	@mkdir -p bin
	$(if $(DEMO_LOG),,$(MAKE) demo 2>&1 | tee bin/demo.log)
	awk -f tools/generate/demo-svg.awk $(or $(DEMO_LOG),bin/demo.log) >bin/demo.svg
	mv bin/demo.svg docs/demo.svg

picture-ui: chromium build
	go test -C e2etest ./suites/ui -count 1 -run '^TestPage$$/^docs$$' -shots $(CURDIR)/bin
	mv bin/docs.png docs/ui.png

# The programs that the targets above need.

.PHONY: lab-programs demo-programs scenario-programs kubeadm-programs kind-programs release-programs kernel-programs
lab-programs: check-lab deps bin/kubernetes bin/helm bin/containerd bin/routers bin/lab build

# $(call quietly,TARGETS) builds the targets without echoing commands or listing module downloads. Errors still appear.
quietly = { $(MAKE) --silent $(1) 2>&1 >&3 | sed -u '/^go: downloading /d' >&2; } 3>&1
demo-programs: check-lab
	@echo "Building the demo. The times are for a first run on two cores, plus downloads; later runs take seconds."
	@echo "[1/3] Debian packages, Kubernetes, etcd and Helm: 2 minutes with micromamba, 12 without"
	+@$(call quietly,deps bin/kubernetes bin/helm bin/containerd bin/routers)
	@echo "[2/3] The lab that runs the cluster: 2 minutes"
	+@$(call quietly,bin/lab bin/demo)
	@echo "[3/3] Herald's controller, speaker and heraldctl: 5 minutes"
	+@$(call quietly,build)

scenario-programs: lab-programs bin/gotestsum
ifdef ALL
# The floating-ip and gitops scenarios need jq and Python. The migrations build an FRR image with mmdebstrap.
scenario-programs: deb-jq deb-mmdebstrap deb-python3
scenario-programs: kubeadm-programs bin/previous bin/helm3 bin/argocd bin/flux bin/prometheus chromium
endif

# A prebuilt Kubernetes already includes kubeadm.
kubeadm-programs: lab-programs
	@[[ $$(readlink bin/kubernetes/kubeadm) != ../kubeadm ]] || $(MAKE) bin/kubeadm

kind-programs: bin/kube bin/kubeadm bin/kind bin/lab bin/docker bin/debian.tar host-images

release-programs: lab-programs kind-programs release-tools bin/containerlab bin/previous bin/talosctl bin/traefik

# The x86-64 guests run the host's binaries, so other architectures skip these tests.
kernel-programs: check-lab deps $(if $(filter x86_64,$(shell uname -m)),deb-xz-utils bin/kernel)
kernel-programs: bin/kubernetes bin/routers build

.PHONY: host-images
host-images:
	@$(MAKE) images PLATFORMS=linux/$(shell go env GOARCH)

bin/lab: bin/podhelper
bin/lab bin/demo bin/bench bin/podhelper: FORCE
	go build -C e2etest -ldflags "-s -w" -o ../$@ ./cmd/$(@F)
