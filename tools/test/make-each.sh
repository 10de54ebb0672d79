#!/usr/bin/env bash
# Runs make once per argument, continues after a failure, and prints the result and duration of each run.
# usage: tools/test/make-each.sh 'TARGET [VARIABLE=VALUE...]'...
set -euo pipefail
cd "$(dirname "$0")/../.."

status=0
summary=
for step in "$@"; do
	echo "==== make $step"
	read -ra arguments <<<"$step"
	began=$SECONDS
	result=ok
	if ! make "${arguments[@]}"; then
		result=FAIL
		status=1
	fi
	summary+=$(printf '\n%-4s %5d s  make %s' "$result" $((SECONDS - began)) "$step")
done

echo "==== summary$summary"
exit $status
