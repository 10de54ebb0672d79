#!/usr/bin/env bash
# Herald on kind, one command after the other. "make kind-demo" builds what this needs, and runs it.
# In the end it removes the cluster. With KEEP=1 the cluster stays.
set -euo pipefail
cd "$(dirname "$0")"
source ../steps.sh

clean_up() {
	docker rm --force --volumes herald-client herald-router &>/dev/null || true
	kind delete cluster --name herald --kubeconfig "$kubeconfig"
	rm -f "$kubeconfig"
}
kubeconfig=$(mktemp)
[[ ${KEEP-} ]] || trap clean_up EXIT

say "A cluster with three nodes, and a client on the same Docker network"
run kind create cluster --config cluster.yaml --kubeconfig "$kubeconfig" --wait 5m ${KIND_IMAGE:+--image "$KIND_IMAGE"}
run docker run --detach --name herald-client --network kind --cap-add NET_ADMIN nicolaka/netshoot:v0.13 sleep infinity

# shellcheck disable=SC2119 # the argument is optional
install_herald

say "Layer 2: a Service gets an IP from the Docker network, and a node announces it"
# Docker uses another network if 172.18.0.0/16 is taken.
subnets=$(docker network inspect kind --format '{{range .IPAM.Config}}{{.Subnet}} {{end}}')
network=$(grep -o '[0-9]*\.[0-9]*\.[0-9]*\.' <<<"$subnets" | cut -d. -f1,2)
sed "s/172\.18\./$network./" l2.yaml | run kubectl apply --filename -
run kubectl rollout status --timeout 3m deployment/web
run kubectl wait --timeout 1m --for 'jsonpath={.status.loadBalancer.ingress[0].ip}' service/web
address=$(kubectl get service web --output 'jsonpath={.status.loadBalancer.ingress[0].ip}')
again docker exec herald-client arping -c 1 -I eth0 "$address"
again docker exec herald-client curl --silent --show-error --max-time 1 "http://$address/"

say "BGP: a router next to the nodes, and the client behind it"
run docker create --name herald-router --network kind --privileged --sysctl net.ipv4.ip_forward=1 frrouting/frr:v8.4.1
run docker cp frr/. herald-router:/etc/frr
run docker start herald-router
router=$(docker inspect herald-router --format '{{.NetworkSettings.Networks.kind.IPAddress}}')
sed "s/peerAddress: [0-9.]*/peerAddress: $router/" bgp.yaml | run kubectl apply --filename -
run docker exec herald-client ip route add 198.51.100.0/24 via "$router"
again docker exec herald-client curl --silent --show-error --max-time 1 http://198.51.100.0/
run kubectl get --namespace metallb-system bgpsessions.heraldlb.io
run docker exec herald-router vtysh -c 'show bgp ipv4 unicast'

node=$(kubectl get --namespace metallb-system servicel2statuses.metallb.io --output 'jsonpath={.items[0].status.node}')
say "$node announces $address. When it stops, another node takes over"
mac=$(docker inspect "$node" --format '{{.NetworkSettings.Networks.kind.MacAddress}}')
run docker kill "$node"
# The network of a container outlives its processes for a moment. The IP stays there until it is gone.
again 0 "$(tr a-f A-F <<<"$mac")" docker exec herald-client arping -c 1 -I eth0 "$address"
again docker exec herald-client curl --silent --show-error --max-time 1 "http://$address/"

if [[ ${KEEP-} ]]; then
	say "The cluster is still running. To remove it: docker rm -fv herald-client herald-router; kind delete cluster --name herald"
fi
