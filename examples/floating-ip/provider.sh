#!/usr/bin/env bash
# The calls to the provider's API. Adapt this file to your provider.
#
#   provider.sh locate IP       prints "here" if the IP is routed to this server, and otherwise "elsewhere"
#   provider.sh route-here IP   routes the IP to this server
#
# Both must time out, and fail if the API does. This version is modeled on the IPv4 failover IPs of Hetzner's dedicated
# servers. It has only run against an imitation of that API.
set -euo pipefail

action=$1
ip=$2

# call CURL-ARGUMENT... keeps the password off the command line, which every user of the node can read.
call() {
	printf 'Authorization: Basic %s\n' "$(printf %s "$API_USER:$API_PASSWORD" | base64 | tr -d '\n')" |
		curl --silent --show-error --fail --connect-timeout 5 --header @- "$@" "$API_URL/failover/$ip"
}

# The API identifies a server by its main IP, which is the source address of the default route.
server=$(ip -json route get 192.0.2.1 | jq --exit-status --raw-output '.[0].prefsrc')

case $action in
locate)
	call --max-time 10 |
		jq --raw-output --arg server "$server" 'if .failover.active_server_ip == $server then "here" else "elsewhere" end'
	;;
route-here)
	call --max-time 180 --data "active_server_ip=$server" --output /dev/null
	;;
esac
