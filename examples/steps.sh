# shellcheck shell=bash
# What the demos of all examples do in the same way. Each demo.sh reads this file.

PATH=$(realpath ../../bin):$PATH # for kind and containerlab

say() { printf '\n\033[1m%s\033[0m\n' "$*"; }
run() { printf '\033[2m$ %s\033[0m\n' "$*" && "$@"; }
# The first node has kubectl and its configuration.
kubectl() { docker exec -i herald-control-plane kubectl "$@"; }

# again [NUMBER WORD] COMMAND... repeats a command until it works, and until WORD is in NUMBER lines of its output. It shows
# only what the command says then.
again() {
	local number="" word="" output
	if [[ $1 == [0-9]* ]]; then
		number=$1 word=$2
		shift 2
	fi
	printf '\033[2m$ %s\033[0m\n' "$*"
	for ((i = 0; i < 120; i++)); do
		if output=$("$@" 2>&1) && [[ ! $number || $(grep -c "$word" <<<"$output") == "$number" ]]; then
			echo "$output"
			return
		fi
		sleep 0.5
	done
	echo "$output" >&2
	return 1
}

# install_herald [DIRECTORY] loads the images into the nodes of the kind cluster "herald", and installs from the files of this
# clone: config/default, or the kustomization in a directory of the example.
install_herald() {
	local kustomization=${1:-config/default} archive tag
	say "Herald"
	archive=../../bin/images-$(docker version --format '{{.Server.Arch}}').tar
	run kind load image-archive "$archive" --name herald
	run docker cp ../../charts herald-control-plane:/
	run docker cp ../../config herald-control-plane:/
	[[ ! ${1-} ]] || run docker cp "$1" herald-control-plane:/
	# The manifests refer to the released images. Those built from a clone have a different tag.
	tag=$(tar -xOf "$archive" manifest.json | grep -o '/speaker:[^"]*' | cut -d: -f2)
	docker exec -i herald-control-plane sh -c 'mkdir -p /overlay && cat >/overlay/kustomization.yaml' <<-EOF
		resources: [../$kustomization]
		images:
		- {name: ghcr.io/heraldlb/controller, newTag: "$tag"}
		- {name: ghcr.io/heraldlb/speaker, newTag: "$tag"}
	EOF
	run kubectl apply --server-side --kustomize /overlay
	run kubectl rollout status --namespace metallb-system --timeout 3m daemonset/herald-speaker deployment/herald-controller
}

containerlab() { # needs root
	if ((EUID == 0)); then command containerlab "$@"; else sudo "$(type -P containerlab)" "$@"; fi
}

# deploy_lab starts the lab of this directory with containerlab. The lab ends with the script, unless KEEP=1.
deploy_lab() {
	[[ ${KEEP-} ]] || trap 'containerlab destroy --topo herald.clab.yml --cleanup' EXIT
	# A worker for each node: some nodes wait for others. By default, there are only as many workers as processors.
	run containerlab deploy --topo herald.clab.yml --max-workers 10
	# If a cluster has workers, kubeadm tells load balancers not to use the control plane.
	run kubectl label node herald-control-plane node.kubernetes.io/exclude-from-external-load-balancers-
	run kubectl taint node herald-control-plane node-role.kubernetes.io/control-plane- # it runs a Pod, too
}
