#!/usr/bin/env bash
# Runs on the client. It opens 40 connections to the Service, and sends requests on them until the file /stop exists.
# Then it sends a last one on each, and says how many have never failed.
trap '' PIPE

# request FD sends a request on a connection, and reads the response.
request() {
	local line
	printf 'HEAD / HTTP/1.1\r\nHost: web\r\n\r\n' >&"$1" || return
	while read -r -t 10 -u "$1" line; do
		[[ $line != $'\r' ]] || return 0
	done
	return 1
}

# use_connections forgets those that fail.
use_connections() {
	for i in "${!connections[@]}"; do
		request "${connections[i]}" 2>/dev/null || unset "connections[i]"
	done
}

connections=()
for _ in {1..40}; do
	exec {fd}<>/dev/tcp/198.51.100.0/80 && connections+=("$fd")
done
use_connections
echo "${#connections[@]} connections are open"
until [[ -e /stop ]]; do
	use_connections
	sleep 0.5
done
use_connections
echo "${#connections[@]} connections have survived"
