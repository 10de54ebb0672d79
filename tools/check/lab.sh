#!/usr/bin/env bash
# Checks that this process is allowed to start a lab, and explains the fix if not. It prints nothing on success.
# tools/check/host.sh checks the kernel features and limits that the full test suite needs.
# usage: tools/check/lab.sh [TARGET...]    the make targets to name in the fix
set -euo pipefail

# fail PROBLEM FIX
fail() {
	printf 'Cannot start a lab: %s.\nFix: %s\n' "$1" "$2" >&2
	exit 1
}

# has_capability NUMBER takes a number from linux/capability.h.
has_capability() {
	local effective
	effective=$(awk '$1 == "CapEff:" {print $2}' /proc/self/status)
	(((16#$effective >> $1) & 1))
}

use_sudo="sudo env \"PATH=\$PATH\" make ${*:-TARGET}"
use_privileged="use a VM, or start the container with: docker run --privileged --cgroupns=host --init"

[[ $(uname -s) == Linux ]] || fail "it needs Linux" "use a Debian VM"
((EUID == 0)) || fail "creating network namespaces requires root" "run $use_sudo"
has_capability 21 || fail "this process lacks CAP_SYS_ADMIN" "$use_privileged"
has_capability 12 || fail "this process lacks CAP_NET_ADMIN" "$use_privileged"
# seccomp and AppArmor can deny these calls even with the capabilities.
error=$(unshare --net --mount --pid --fork --mount-proc true 2>&1) || fail "$error" "$use_privileged"
grep -q ' cgroup2 ' /proc/mounts || fail "cgroup v2 is not mounted" "boot with systemd.unified_cgroup_hierarchy=1"
grep -q ' cgroup2 rw' /proc/mounts || fail "cgroup v2 is mounted read-only" "$use_privileged"
command -v go >/dev/null || fail "go is not in PATH" "install Go. If sudo hides it, run $use_sudo"
