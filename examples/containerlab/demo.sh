#!/usr/bin/env bash
# Herald and two routers in containerlab, one command after the other. "make clab-demo" builds what this needs, and runs it.
# In the end it removes the lab. With KEEP=1 the lab stays.
set -euo pipefail
cd "$(dirname "$0")"
source ../steps.sh

say "A kind cluster with three nodes, two FRR routers, and a client behind both"
deploy_lab

# shellcheck disable=SC2119 # the argument is optional
install_herald

say "BGP: each node has a session with each router, and BFD monitors it"
run kubectl apply --filename - <herald.yaml
again 6 'Established.*Up' kubectl get --namespace metallb-system bgpsessions.heraldlb.io
run kubectl rollout status --timeout 3m daemonset/web

say "ECMP: the routers spread connections over the three nodes"
again 3 nexthop docker exec clab-herald-tor1 ip route show 198.51.100.0
again 3 nexthop docker exec clab-herald-tor2 ip route show 198.51.100.0
run docker exec clab-herald-client curl --silent --show-error --max-time 1 http://198.51.100.0/

say "A node dies: the routers use the other two"
run docker kill herald-worker2
again 2 nexthop docker exec clab-herald-tor1 ip route show 198.51.100.0
again 2 nexthop docker exec clab-herald-tor2 ip route show 198.51.100.0
run docker exec clab-herald-client curl --silent --show-error --fail-early --max-time 1 --output /dev/null \
	--header 'Connection: close' --write-out '%{http_code} ' 'http://198.51.100.0/?[1-20]'
