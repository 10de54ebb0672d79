#!/usr/bin/env bash
# Checks that generated files and go.mod files are up to date, that the code is formatted, and that the chart renders.
# shellcheck disable=SC2317,SC2329 # check calls the functions indirectly
set -euo pipefail
cd "$(dirname "$0")/../.."

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
failed=0
check() {
	local what=$1
	shift
	if "$@"; then
		echo "ok    $what"
	else
		echo "FAIL  $what" >&2
		failed=1
	fi
}

sources() { git ls-files -co --exclude-standard; }

# This works on a copy, so it allows uncommitted changes and modifies nothing.
generated() {
	mkdir "$tmp/before"
	sources | while read -r f; do [[ ! -e $f ]] || echo "$f"; done | tar -cf - -T - | tar -xf - -C "$tmp/before"
	cp -r "$tmp/before" "$tmp/after"
	ln -s "$PWD/bin" "$tmp/after/bin"
	(cd "$tmp/after" && make generate >/dev/null) || return 1
	diff -r --exclude=bin "$tmp/before" "$tmp/after" || {
		echo "run make generate and commit the result" >&2
		return 1
	}
}

formatted() {
	local bad
	bad=$(sources | grep '\.go$' | xargs gofmt -l)
	[[ -z $bad ]] || { echo "not gofmt-ed: $bad" >&2; return 1; }
}

# If one dependency of client-go differs, Go compiles most of client-go twice: for Herald, and for the lab.
same_versions() {
	awk '$2 !~ /^v[0-9]/ { next }
		FILENAME == "go.mod" { version[$1] = $2; next }
		$1 in version && version[$1] != $2 {
			print $1 " is " version[$1] " in go.mod, but " $2 " in " FILENAME ": go get the newer one in both"
			bad = 1
		}
		END { exit bad }' go.mod e2etest/go.mod >&2
}

rendered() { bin/helm template herald charts/herald --namespace metallb-system >/dev/null; }

check "generated files" generated
check "gofmt" formatted
for m in $(sources | grep -E "(^|/)go\.mod$" | xargs -n 1 dirname); do
	check "go mod tidy: $m" go -C "$m" mod tidy -diff
done
check "same dependency versions in Herald and the lab" same_versions
check "helm lint" bin/helm lint --strict --quiet charts/herald
check "helm template" rendered
exit $failed
