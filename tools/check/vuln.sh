#!/usr/bin/env bash
# Runs govulncheck on cmd/, as the Go on the PATH builds it. Fails on every reachable vulnerability that the VEX document
# does not rule out.
# usage: tools/check/vuln.sh DATABASE [go]
#   DATABASE   a URL, or "module" for the newest version of the golang.org/x/vulndb module
#   go         only look up the Go version, and fail on any vulnerability in its standard library. This analyses no code.
set -euo pipefail
cd "$(dirname "$0")/../.."

db=$1
if [[ $db == module ]]; then
	dir=$(go -C tools/govulncheck mod download -json golang.org/x/vulndb@latest | awk -F'"' '$2 == "Dir" {print $4}')
	db=file://$dir/data/osv
fi

if [[ ${2-} == go ]]; then
	# "go1.26.8 X:experiment" becomes 1.26.8, and go1.27rc1 becomes 1.27.0-rc.1.
	version=$(go env GOVERSION | sed -E 's/^go([0-9.]+(rc[0-9]+)?).*/\1/; s/rc/.0-rc./')
	if ! answer=$(bin/govulncheck -db "$db" -mode query -format json "stdlib@v$version"); then
		echo "Cannot look up Go $version. Set VULNDB=module to use the Go module proxy, or ALLOW_VULNERABLE_GO=1 to skip this check." >&2
		exit 1
	fi
	# The entries are not printed: if any one applies, govulncheck also returns some that are already fixed.
	grep -q '"osv":' <<<"$answer" || exit 0
	echo "The standard library of Go $version has known vulnerabilities; make vuln shows which ones Herald can reach." >&2
	echo "Install the latest patch release from https://go.dev/dl/, or set ALLOW_VULNERABLE_GO=1 to release anyway." >&2
	exit 1
fi

status=0
report=$(GOOS=linux bin/govulncheck -db "$db" ./cmd/...) || status=$?
echo "$report"
# 3 means that it has found something.
((status == 3)) || exit $status

found=$(awk '$1 == "Vulnerability" {print $3}' <<<"$report")
[[ -n $found ]] || exit $status
in_modules=$(awk '$1 == "Vulnerability" {id = $3} $1 == "Module:" {print id}' <<<"$report")
status=0
echo
for id in $found; do
	if grep -q "\"name\": \"$id\"" .vex/herald.openvex.json; then
		echo "ok    $id: does not affect Herald; see .vex/herald.openvex.json"
	elif ! grep -qx "$id" <<<"$in_modules"; then
		echo "FAIL  $id: in the standard library of $(go env GOVERSION); update Go" >&2
		status=1
	else
		echo "FAIL  $id: in a dependency; update it" >&2
		status=1
	fi
done
exit $status
