#!/usr/bin/env bash
# Runs test suites in order, continues after a failure, and ends with one summary. Use it through make, which first
# builds what the suites need. docs/development/testing.md describes the suites and their environment variables.
# usage: tools/test/run.sh SUITE...    SUITE+SUITE runs two suites in parallel
set -euo pipefail
cd "$(dirname "$0")/../.."

logs=$PWD/bin/test
gotestsum=$PWD/bin/gotestsum
mkdir -p "$logs"

# The compiler, the linker, Helm and the simulations have small heaps, so they would collect garbage too often.
export GOGC=${GOGC:-400}

# run SUITE DIRECTORY GO-TEST-ARGUMENT...
# It bypasses the test cache, which does not track the programs in bin/ and would hide flaky tests.
# It leaves go vet to make lint, because vet slows down a cold build by a third.
run() {
	local name=$1 dir=$2 format=pkgname
	shift 2
	case $name in scenarios | k3s | everyday | conformance | compat | release | kernels) format=testname ;; esac
	(cd "$dir" && "$gotestsum" --format "$format" --format-hide-empty-pkg --hide-summary skipped \
		--jsonfile "$logs/$name.json" -- -count 1 -vet off -timeout 2h "$@")
}

# run_arm64 user|system SUITE DIRECTORY GO-TEST-ARGUMENT... runs the tests for arm64, in that QEMU mode.
# -trimpath lets it share the build cache with the images.
run_arm64() {
	GOARCH=arm64 run "$2" "$3" -trimpath -short -exec "'$PWD/tools/test/arm64/exec.sh' $1" "${@:4}"
}

# skip_suite SUITE REQUIREMENT records a suite that cannot run on this host. In CI, that is a failure.
skip_suite() {
	echo "Skipped the $1 suite: it needs $2" | tee -a "$logs/skipped-suites"
	[[ ${CI-} != true ]]
}

# has_scenario DIRECTORY fails unless RUN matches one of its scenarios.
has_scenario() {
	local file
	for file in "$1"/*.txtar; do
		[[ ! ${file##*/} =~ ^(${RUN:-.*})\.txtar$ ]] || return 0
	done
	echo "RUN=$RUN matches no scenario in $1" >&2
	return 2
}

# coarse_timers gives all child processes 2 ms of timer slack. A busy Go program has a thread that wakes up every
# 20 microseconds, and with hundreds of programs, those wakeups took a sixth of the CPU time.
coarse_timers() {
	{ echo 2000000 >/proc/self/timerslack_ns; } 2>/dev/null || true
}

# The packages whose tests use network namespaces.
drivers='/internal/driver/|/internal/rtlink|/internal/testing/netns|/speaker/(datapath|routes|vip)'
# These simulate whole clusters in one goroutine. The race detector has nothing to find, and QEMU is too slow.
simulations='/internal/testing/sim$|/internal/core/controlplane$'
source_checks='/internal$|/internal/docgen$'

packages() { go list ./... | grep -E "$1"; }
packages_except() { go list ./... | grep -Ev "$1"; }

# shellcheck disable=SC2046 # one word per package
suite() {
	case $1 in
	api | lab | scenarios | k3s | conformance | compat) coarse_timers ;;
	esac
	case $1 in
	unit) run unit . $(packages_except "$drivers") ;;
	drivers) run drivers . -p 4 -parallel 8 $(packages "$drivers") ;; # they mostly wait
	as-user | as-container)
		run "$1" . -short -p 4 -parallel 8 -exec "'$PWD/tools/test/unprivileged.sh' ${1#as-}" $(packages "$drivers")
		;;
	race) # speaker/routes takes longest, so it starts early
		command -v "$(go env CC)" >/dev/null || { skip_suite "$1" "a C compiler"; return; }
		CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 run race . -race -short -p 4 -parallel 8 \
			$(packages "$drivers" | sort -r) $(packages_except "$drivers|$simulations")
		;;
	api | chart | ui) run "$1" e2etest "./suites/$1" ;;
	# Tests start a lab only if -run selects them.
	lab) run lab e2etest -run . -skip '^Test(Scenarios|Events)$' \
		$(cd e2etest && packages_except '/suites/(api|chart|compat|conformance|kernels|ui|release|soak)$') ;;
	release) run release e2etest -run "${RUN:-.}" ./suites/release ;;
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
	compat) run compat e2etest -run . ./suites/compat ${SEEDS:+-seeds "$SEEDS"} ${FIRST_SEED:+-first-seed "$FIRST_SEED"} ;;
	kernels)
		[[ $(uname -m) == x86_64 ]] || { skip_suite "$1" "an x86-64 host"; return; }
		has_scenario e2etest/suites/kernels/scenarios || return
		run kernels e2etest -run "^TestScenarios\$/^(${RUN:-.*})\$" ./suites/kernels -kernel "$PWD/bin/kernel" ${GUESTS:+-guests "$GUESTS"}
		;;
	arm64-unit) run_arm64 user "$1" . $(packages_except "$drivers|$simulations|$source_checks") ;;
	arm64-drivers) run_arm64 system "$1" . $(packages "$drivers") ;;
	arm64-failover) run_arm64 system "$1" e2etest -run '^TestARM64$' ./suites/kernels -arm64 ;;
	images) run images tools/release ./... ;;
	*)
		echo "unknown suite \"$1\"" >&2
		return 2
		;;
	esac
}

trap 'kill 0' INT # background jobs ignore Ctrl-C
rm -f "$logs/skipped-suites"
results=()
failed=
times=
for step in "$@"; do
	echo "== $step"
	began=$SECONDS
	running=
	for name in ${step//+/ }; do
		results+=("$logs/$name.json")
		: >"$logs/$name.json"
		suite "$name" &
		running="$running $name:$!"
	done
	for job in $running; do
		wait "${job#*:}" || failed="$failed ${job%:*}"
	done
	times="$times, $step $((SECONDS - began)) s"
done

# summarize SECTIONS prints gotestsum's summary of all suites, without those sections.
summarize() {
	"$gotestsum" --format none --no-color --hide-summary "$1" --raw-command -- cat "${results[@]}" || true
}

echo "== summary"
summarize failed,errors | awk -f tools/test/skipped.awk
cat "$logs/skipped-suites" 2>/dev/null || true
summarize skipped
for name in scenarios k3s; do
	[[ $* == *$name* ]] || continue
	grep -o '\(VOID RUN\|REPLACED LAB\): [^\]*' "$logs/$name.json" | sort || true
	echo "scenarios whose full plans were checked: $(grep -c 'checked the full plans of [1-9]' "$logs/$name.json" || true)"
	echo "void runs: $(grep -c 'VOID RUN: ' "$logs/$name.json" || true)"
done
echo "time: $((SECONDS / 60)) min $((SECONDS % 60)) s: ${times#, }"
if [[ $failed ]]; then
	echo "failed suites:$failed" >&2
	exit 1
fi
