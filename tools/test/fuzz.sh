#!/usr/bin/env bash
# Runs every fuzz test in turn, because go test can fuzz only one at a time.
# usage: tools/test/fuzz.sh DURATION [DIRECTORY]
set -euo pipefail
cd "$(dirname "$0")/../.."

tests=$(git grep -Eo '^func Fuzz[A-Za-z0-9_]*' -- "${2-}*_test.go" | sed 's/:func /:/')
status=0
for test in $tests; do
	echo "== $test"
	go test -C "$(dirname "${test%:*}")" -vet off -run '^$' -fuzz "^${test#*:}\$" -fuzztime "$1" || status=1
done
# Print the failing inputs, so that a CI log is enough to reproduce a failure.
for input in $(git ls-files --others -- '*/testdata/fuzz/*'); do
	echo "== $input"
	cat "$input"
done
exit $status
