#!/usr/bin/env bash
# Asks the provider to route floating IPs to this node while it is their owner. It runs on every node.
#
# A node only ever asks for itself, so a dead node gets no IP. The script stores nothing and reads no events: you can
# restart it at any time.
#
# usage: follow.sh service|control-plane IP...
set -u

provider=$(dirname "$0")/provider.sh
metrics=http://127.0.0.1:9120/metrics

# The owner checks the provider's route again after first_interval seconds. The interval doubles up to max_interval,
# whether or not calls fail, which keeps them within the provider's rate limit.
first_interval=5
max_interval=300
# A node that was cut off or paused can still consider itself the owner when it returns. It has this many seconds to
# find out, before it takes an IP back from another node.
settle_time=10

# owns IP succeeds if Herald on this node reports that the node owns the IP.
owns() {
	case $kind in
	service)
		curl --silent --max-time 5 "$metrics" |
			grep '^metallb_speaker_announced{.*protocol="layer2"' | grep -F "ip=\"$1\"" >/dev/null
		;;
	control-plane)
		heraldctl vip status --output json 2>/dev/null |
			jq --arg ip "$1" 'select(.nodes[0].serves) | .addresses[] | select(. == $ip)' | grep -q .
		;;
	esac
}

# peers prints how many other nodes Herald on this node can reach.
peers() {
	case $kind in
	service)
		curl --silent --max-time 5 "$metrics" | grep '^herald_speakers_alive'
		;;
	control-plane)
		heraldctl vip status --output json 2>/dev/null | jq '.nodes[1:] | map(select(.unreachable | not)) | length'
		;;
	esac
}

# keeps IP SECONDS waits for that long. It fails as soon as this node does not own the IP.
keeps() {
	for _ in $(seq "$2"); do
		sleep 1
		owns "$1" || return 1
	done
}

# route_here IP calls the provider, and logs the result.
route_here() {
	if "$provider" route-here "$1"; then
		echo "$1: routed to this node"
	else
		echo "$1: the provider's API failed; will check again"
	fi
}

# hold IP keeps the IP routed to this node. It returns when the node no longer owns the IP.
hold() {
	local ip=$1 interval=$first_interval waited=0 last_peers="" current_peers

	# A failed lookup must not delay a failover. A slow one may outlast the ownership.
	if [[ $("$provider" locate "$ip") != here ]]; then
		owns "$ip" || return
		route_here "$ip"
	fi

	# Repair what a failed call, a late call by the previous owner, or a person has left behind.
	while keeps "$ip" 1; do
		# A node that was out of reach may have taken the IP in the meantime, so check soon.
		current_peers=$(peers)
		if [[ $current_peers != "$last_peers" ]]; then
			last_peers=$current_peers
			interval=$first_interval
		fi

		waited=$((waited + 1))
		((waited >= interval)) || continue
		waited=0

		if [[ $("$provider" locate "$ip") == elsewhere ]]; then
			keeps "$ip" "$settle_time" || return
			route_here "$ip"
		fi
		interval=$((interval * 2 < max_interval ? interval * 2 : max_interval))
	done
}

# follow IP never returns.
follow() {
	while true; do
		if owns "$1"; then
			echo "$1: this node is the owner"
			hold "$1"
			echo "$1: this node is no longer the owner, or Herald is not responding"
		fi
		sleep 1
	done
}

if [[ $# -lt 2 || ! $1 =~ ^(service|control-plane)$ ]]; then
	echo "usage: $0 service|control-plane IP..." >&2
	exit 2
fi
kind=$1
shift

# Each IP has its own process, so that a slow call delays no other IP. If one of them dies, exit and be restarted.
trap 'kill $(jobs -p)' EXIT
trap exit TERM
for ip in "$@"; do
	follow "$ip" &
done
wait -n
exit 1
