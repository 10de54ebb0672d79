#!/usr/bin/env bash
# Herald and two racks in containerlab, one command after the other. "make clab-demo" builds what this needs, and runs it.
# In the end it removes the lab. With KEEP=1 the lab stays.
set -euo pipefail
cd "$(dirname "$0")"
source ../steps.sh

say "A kind cluster with three nodes in two racks, two FRR routers in each rack, a spine, and a client behind it"
deploy_lab

install_herald net-admin

say "One BGPPeer: each node has a session with both of its default gateways"
run kubectl apply --filename - <herald.yaml
again 6 'Established.*Up' kubectl get --namespace metallb-system bgpsessions.heraldlb.io --output wide
run kubectl rollout status --timeout 3m daemonset/web

say "ECMP: the spine spreads connections over the four routers"
again 4 nexthop docker exec clab-herald-racks-spine ip route show 198.51.100.0
again 2 nexthop docker exec clab-herald-racks-tor1a ip route show 198.51.100.0
again 2 nexthop docker exec clab-herald-racks-tor1b ip route show 198.51.100.0
again docker exec clab-herald-racks-client curl --silent --show-error --max-time 1 http://198.51.100.0/

say "The client opens connections to both racks, and keeps them busy"
run docker cp connections.sh clab-herald-racks-client:/
run docker exec --detach clab-herald-racks-client sh -c 'bash /connections.sh >/connections.log'
again 1 '^40 connections are open' docker exec clab-herald-racks-client cat /connections.log

say "A node is drained and restored: its routers rehash each time"
run kubectl annotate node herald-worker heraldlb.io/drain=true
again 1 via docker exec clab-herald-racks-tor1a ip route show 198.51.100.0
run kubectl annotate node herald-worker heraldlb.io/drain-
again 2 via docker exec clab-herald-racks-tor1a ip route show 198.51.100.0

say "All speakers are replaced, as in an upgrade. Then one is killed"
run kubectl rollout restart --namespace metallb-system daemonset/herald-speaker
run kubectl rollout status --namespace metallb-system --timeout 3m daemonset/herald-speaker
again 6 'Established.*Up' kubectl get --namespace metallb-system bgpsessions.heraldlb.io --output wide
# shellcheck disable=SC2016 # the node's shell expands it
run docker exec herald-worker sh -c 'kill -9 $(grep -lsx speaker /proc/[0-9]*/comm | cut -d/ -f3)'
again 1 'speaker.* 1/1 .*Running  *1 ' kubectl get --namespace metallb-system pods
again 2 via docker exec clab-herald-racks-tor1a ip route show 198.51.100.0

say "Rack 2 becomes a standby: its AS path is longer, so the spine uses only rack 1"
run kubectl label node herald-control-plane example.com/site=standby
again 2 nexthop docker exec clab-herald-racks-spine ip route show 198.51.100.0

say "No connection was dropped. Rack 1 now forwards rack 2's connections"
run docker exec clab-herald-racks-client touch /stop
again 1 '^40 connections have survived' docker exec clab-herald-racks-client cat /connections.log

say "Rack 1 dies: the spine uses rack 2"
run docker kill herald-worker herald-worker2
again 2 'via 10.0.[34].2' docker exec clab-herald-racks-spine ip route show 198.51.100.0
run docker exec clab-herald-racks-client curl --silent --show-error --fail-early --max-time 1 --output /dev/null \
	--header 'Connection: close' --write-out '%{http_code} ' 'http://198.51.100.0/?[1-20]'
