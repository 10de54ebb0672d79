#!/usr/bin/env bash
# Herald and a router behind another one in containerlab, one command after the other. "make clab-demo" builds what this
# needs, and runs it. In the end it removes the lab. With KEEP=1 the lab stays.
set -euo pipefail
cd "$(dirname "$0")"
source ../steps.sh

say "A kind cluster with three nodes, an FRR router behind another one, and a client behind both"
deploy_lab

# shellcheck disable=SC2119 # the argument is optional
install_herald

say "BGP over two hops, and BFD multihop"
run kubectl apply --filename - <herald.yaml
again 3 'Established.*Up' kubectl get --namespace metallb-system bgpsessions.heraldlb.io
run kubectl rollout status --timeout 3m daemonset/web

say "ECMP: far passes all routes on, and tor spreads connections over the three nodes"
again 3 nexthop docker exec clab-herald-multihop-tor ip route show 198.51.100.0
again docker exec clab-herald-multihop-client curl --silent --show-error --max-time 1 http://198.51.100.0/

say "A node dies: BFD tells far, and tor uses the other two"
run docker kill herald-worker2
again 2 nexthop docker exec clab-herald-multihop-tor ip route show 198.51.100.0
run docker exec clab-herald-multihop-client curl --silent --show-error --fail-early --max-time 1 --output /dev/null \
	--header 'Connection: close' --write-out '%{http_code} ' 'http://198.51.100.0/?[1-20]'
