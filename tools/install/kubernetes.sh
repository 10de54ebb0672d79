#!/usr/bin/env bash
# Fills bin/kubernetes with links to etcd and the Kubernetes binaries, and makes bin/helm a link if helm is among them.
# usage: tools/install/kubernetes.sh [WHICH]
#   DIRECTORY   the programs in that directory
#   1.31.4      that version, from conda-forge (needs micromamba), with etcd built from source
#   source      the version in e2etest/third_party/kube/go.mod, built from source
#   nothing     the default version from conda-forge if micromamba is installed, and "source" otherwise
set -euo pipefail

source "$(dirname "$0")/../versions.env"
default=$KUBERNETES_VERSION
programs="kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl"

which=${1:-}
[[ ! -d $which ]] || which=$(cd "$which" && pwd)
cd "$(dirname "$0")/../.."
mkdir -p bin/kubernetes

# fetch VERSION gets the packages, once.
fetch() {
	from=$PWD/bin/kubernetes-$1/bin
	[[ ! -e $from/.complete ]] || return 0
	echo "getting Kubernetes $1 and Helm from conda-forge"
	rm -rf "${from%/bin}"
	micromamba create --yes --quiet --prefix "${from%/bin}" --channel conda-forge --override-channels \
		"kubernetes-server=$1" "kubernetes-node=$1" "kubernetes-client=$1" 'kubernetes-helm=4.*' &&
		touch "$from/.complete"
}

case $which in
"")
	if ! command -v micromamba >/dev/null || ! fetch "$default"; then
		which=source
		[[ -e bin/kube ]] || echo "Building Kubernetes from source, because there are no prebuilt binaries. To save 10 minutes," \
			"install micromamba, or name a directory that has them: make KUBERNETES=DIRECTORY ..."
	fi
	;;
source) ;;
/*) from=$which ;;
[0-9]*.[0-9]*.[0-9]*)
	command -v micromamba >/dev/null || { echo "KUBERNETES=$which needs micromamba, which is not installed" >&2 && exit 1; }
	fetch "$which"
	;;
*) echo "KUBERNETES=$which: want a directory, a version such as $default, or source" >&2 && exit 1 ;;
esac

if [[ $which == source ]]; then
	"${MAKE:-make}" --silent bin/kube
	for p in etcd $programs; do ln -sf ../kube "bin/kubernetes/$p"; done # a multi-call binary
	ln -sf ../kubeadm bin/kubernetes/ # few targets build it
	exit
fi
for p in $programs; do
	[[ -x $from/$p ]] || { echo "KUBERNETES=$which: the directory has no $p; it needs $programs" >&2 && exit 1; }
done
for p in $programs kubeadm; do ln -sf "$from/$p" bin/kubernetes/; done # only lab up --kubeadm needs the last one
# kube-apiserver serves streaming lists only with etcd 3.4.31, 3.5.13 or newer. conda-forge and Debian 12 have older ones.
if [[ $which == /* && -x $from/etcd ]]; then
	ln -sf "$from/etcd" bin/kubernetes/
else
	"${MAKE:-make}" --silent bin/etcd
	ln -sf ../etcd bin/kubernetes/
fi
# The lab needs Helm 4. Without it here, make builds it.
if [[ ! -e bin/helm && $("$from/helm" version --short 2>/dev/null) == v4.* ]]; then
	ln -sf "$from/helm" bin/helm
fi
