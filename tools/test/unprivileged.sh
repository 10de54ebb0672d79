#!/usr/bin/env bash
# Runs a program with reduced privileges, in a copy of the source tree without bin/. Run it as root.
# usage: tools/test/unprivileged.sh user|container PROGRAM [ARGUMENT...]
#   user        as nobody
#   container   as root in an unprivileged container
set -euo pipefail

# Docker's default capabilities, except SETFCAP. Without it, root cannot map itself into a user namespace, which has
# the same effect as Docker's seccomp profile.
capabilities=-all,+audit_write,+chown,+dac_override,+fowner,+fsetid,+kill,+mknod,+net_bind_service,+net_raw
capabilities+=,+setgid,+setpcap,+setuid,+sys_chroot

case ${1-} in
user) id=65534 capabilities=-all ;;
container) id=0 ;;
*) echo "usage: $0 user|container PROGRAM [ARGUMENT...]" >&2 && exit 2 ;;
esac

# Other users may not be able to read the checkout or Go's build directory, so copy both the source and the program.
root=$(realpath "$(dirname "$0")/../..")
work=$(mktemp -d /tmp/herald.XXXXXX)
trap 'rm -rf "$work"' EXIT
mkdir "$work/src"
tar -C "$root" --exclude=./bin --exclude=./.git --exclude=node_modules -c . | tar -C "$work/src" -x
cp "$(type -P "$2")" "$work"
chown -R "$id:$id" "$work"
cd "$work/src/$(realpath --relative-to="$root" .)"

# Without CI=true, the tests are allowed to skip. The new network namespace keeps them off the host's network.
env -i PATH="$PATH" HOME="$work" \
	unshare --net sh -c 'ip link set lo up && exec "$@"' sh \
	setpriv --reuid "$id" --regid "$id" --clear-groups --inh-caps -all --bounding-set "$capabilities" \
	"$work/${2##*/}" "${@:3}"
