#!/usr/bin/env bash
# Runs levels of tests one after the other, all of them even if one fails, and ends with one summary of all.
# usage: tools/test.sh LEVEL...    levels: unit drivers race api lab scenarios k3s everyday conformance ui images release kernels
#                                          arm64-unit arm64-drivers arm64-failover (docs/development/testing.md)
#   A+B           two levels at the same time: one of them mostly waits
#   ALL=1         also the scenarios of make test-all
#   RUN=REGEXP    only the scenarios or everyday events with these names, or the conformance specs that match
#   VALUES=NAME   only one setup of the everyday events: default, netAdmin or fast
#   MODE=NAME     only one mode of the conformance tests: l2 or bgp
#   ROLLING_UPDATES=1   also the two long conformance specs
#   GUESTS=N      how many guests the level kernels runs at the same time
set -euo pipefail
cd "$(dirname "$0")/.."

logs=$PWD/bin/test
gotestsum=$PWD/bin/gotestsum
mkdir -p "$logs"

# Compiler, linker, Helm and the simulations have small heaps, and would spend much of their time collecting garbage.
export GOGC=${GOGC:-400}

# run LEVEL DIR go-test-arguments...
# Never from the cache: it knows nothing of the programs in bin/, and would hide a test that fails now and then.
# go vet is left to make lint: on a new machine it first reads all dependencies, which takes a third as long as compiling them.
run() {
	local name=$1 dir=$2 format=pkgname
	shift 2
	case $name in scenarios | k3s | everyday | conformance | release | kernels) format=testname ;; esac
	(cd "$dir" && "$gotestsum" --format "$format" --format-hide-empty-pkg --hide-summary skipped --jsonfile "$logs/$name.json" -- \
		-count 1 -vet off -timeout 60m "$@")
}

# run_arm64 user|system LEVEL DIR go-test-arguments... is run for arm64, in that mode of QEMU.
# With -trimpath, it shares the build cache with the images.
run_arm64() {
	GOARCH=arm64 run "$2" "$3" -trimpath -short -exec "'$PWD/tools/arm64/exec.sh' $1" "${@:4}"
}

# leave LEVEL WHY notes a level that cannot run here. In CI that is a failure.
leave() {
	echo "LEFT OUT: level $1: it needs $2" | tee -a "$logs/left-out"
	[[ ${CI-} != true ]]
}

# has_scenario DIRECTORY fails unless RUN names one of its scenarios.
has_scenario() {
	ls "$1" | grep -Ex "(${RUN:-.*}).txtar" >/dev/null || { echo "RUN=$RUN: there is no such scenario in $1" >&2; return 2; }
}

# coarse_timers lets the timers of all programs that this shell starts be 2 ms late (proc_pid_timerslack_ns(5)). Each Go program has a
# thread that wakes up every 20 microseconds while the program is busy. With hundreds of them, that took a sixth of the processor time.
coarse_timers() {
	{ echo 2000000 >/proc/self/timerslack_ns; } 2>/dev/null || true
}

# These need network namespaces. So do the tests of the speaker with real routers and rules.
drivers='/internal/driver/\|/internal/testing/netns\|/speaker/routes\|/speaker/vip'
# These simulate whole clusters in one goroutine, where no race can be. The tests of speaker/... run the same state machines with real goroutines.
simulations='/internal/testing/sim$\|/internal/core/controlplane$'
# The simulations are too slow in QEMU. The other two check the source tree, not the binaries.
not_on_arm64="$simulations"'\|/internal$\|/internal/docgen$'

# shellcheck disable=SC2046 # one word per package
level() {
	case $1 in
	race) command -v "$(go env CC)" >/dev/null || { leave "$1" "a C compiler"; return; } ;;
	esac
	case $1 in
	api | lab | scenarios | k3s | conformance) coarse_timers ;;
	esac
	case $1 in
	unit) run unit . $(go list ./... | grep -v "$drivers") ;;
	drivers) run drivers . -p 4 -parallel 8 $(go list ./... | grep "$drivers") ;; # they mostly wait
	race)
		CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 run race . -race -short -p 4 -parallel 8 \
			$(go list ./... | grep "$drivers" | sort -r) $(go list ./... | grep -v "$drivers\|$simulations") # speaker/routes takes longest
		;;
	api | chart) run "$1" e2etest "./suites/$1" ;;
	lab) run lab e2etest -skip '^Test(Scenarios|Events)$' $(go -C e2etest list ./... | grep -v '/suites/\(api\|chart\|conformance\|kernels\|ui\|release\)$') ;;
	scenarios)
		has_scenario e2etest/suites/scenarios || return
		run scenarios e2etest -run "^TestScenarios\$/^(${RUN:-.*})\$" ./suites/scenarios ${ALL:+-all}
		;;
	k3s)
		has_scenario e2etest/suites/scenarios || return
		run k3s e2etest -run "^TestScenarios\$/^(${RUN:-.*})\$" ./suites/scenarios -k3s
		;;
	everyday)
		[[ ${VALUES:-} =~ ^(default|netAdmin|fast)?$ ]] || { echo "VALUES must be default, netAdmin or fast" >&2; return 1; }
		run everyday e2etest -run "^TestEvents\$/^${VALUES:-.*}\$/^(${RUN:-.*})\$" ./suites/everyday -lab
		;;
	conformance) # all specs of a mode run in parallel
		run conformance e2etest -parallel 20 -run "^TestLoadBalancers\$/^${MODE:-.*}\$/(${RUN:-.*})" ./suites/conformance -lab \
			-rolling-updates="${ROLLING_UPDATES:-0}"
		;;
	kernels)
		[[ $(uname -m) == x86_64 ]] || { leave "$1" "an x86-64 host"; return; }
		has_scenario e2etest/suites/kernels/scenarios || return
		run kernels e2etest -run "^TestScenarios\$/^(${RUN:-.*})\$" ./suites/kernels -kernel "$PWD/bin/kernel" ${GUESTS:+-guests "$GUESTS"}
		;;
	arm64-unit) run_arm64 user "$1" . $(go list ./... | grep -v "$drivers\|/speaker/datapath$\|$not_on_arm64") ;;
	arm64-drivers) run_arm64 system "$1" . $(go list ./... | grep "$drivers\|/speaker/datapath$" | grep -v "$not_on_arm64") ;;
	arm64-failover) run_arm64 system "$1" e2etest -run '^TestARM64$' ./suites/kernels -arm64 ;;
	ui) run "$1" e2etest ./suites/ui ;;
	release) run "$1" e2etest ./suites/release ;;
	images) run images tools/images ./... ;;
	*)
		echo "unknown level \"$1\"" >&2
		return 2
		;;
	esac
}

trap 'kill 0' INT # jobs in the background ignore Ctrl-C
# The results of other levels stay: CI calls this script several times.
results=()
for l in ${*//+/ }; do
	results+=("$logs/$l.json")
	: >"$logs/$l.json"
done
rm -f "$logs/left-out"
failed=
times=
for step in "$@"; do
	echo "== level: $step"
	began=$SECONDS
	running=
	for l in ${step//+/ }; do
		level "$l" &
		running="$running $l:$!"
	done
	for r in $running; do
		wait "${r#*:}" || failed="$failed ${r%:*}"
	done
	times="$times, $step $((SECONDS - began)) s"
done

echo "== summary"
# The JSON of all levels once more through gotestsum: what was skipped, what has failed, and the totals, in one place.
"$gotestsum" --format none --raw-command -- cat "${results[@]}" || true
cat "$logs/left-out" 2>/dev/null || true
for l in scenarios k3s; do
	[[ $* == *$l* ]] || continue
	grep -o '\(VOID RUN\|REPLACED LAB\): [^\]*' "$logs/$l.json" | sort || true
	echo "void runs: $(grep -c 'VOID RUN: ' "$logs/$l.json" || true)"
done
echo "time: $((SECONDS / 60)) min $((SECONDS % 60)) s: ${times#, }"
if [[ $failed ]]; then
	echo "failed levels:$failed" >&2
	exit 1
fi
