#!/usr/bin/env bash
# Unpacks FRR, BIRD, GoBGP, OpenBGPD, radvd, dnsmasq and Kea with their libraries into a new directory, without installing them.
# DIRECTORY/bin has the commands zebra, bgpd, bfdd, vtysh, bird, birdc, gobgpd, gobgp, openbgpd, bgpctl, radvd, dnsmasq
# and kea-dhcp4. They take the usual arguments.
# usage: tools/install/routers.sh DIRECTORY
set -euo pipefail

target=$(realpath -m "$1")
unpack=$(dirname "$0")/unpack.sh
new=$target.new

"$unpack" --libraries "$new" frr bird2 gobgpd openbgpd radvd dnsmasq-base kea-dhcp4-server kea-common

# FRR and OpenBGPD see this directory as /etc. They insist on their users and groups: here they are other names of root.
printf '%s\n' root:x:0:0::/:/bin/sh frr:x:0:0::/:/bin/sh _openbgpd:x:0:0::/:/bin/sh >"$new/etc/passwd"
printf '%s\n' root:x:0: frr:x:0: frrvty:x:0:frr >"$new/etc/group"
printf '%s sufficient pam_permit.so\n' auth account >"$new/etc/pam.d/frr"

rm -rf "${new:?}/bin"
mkdir "$new/bin"
cat >"$new/run" <<'END'
#!/bin/sh
# Runs the program that has the name of the link to this file. The program keeps this process: a signal reaches it.
set -eu
PATH=$PATH:/usr/bin:/bin
name=${0##*/}
tree=$(readlink -f "$0")
tree=${tree%/*}

# hide gives the program an empty directory in place of the machine's.
hide() { case $tree in "$1"/*) ;; *) mount -n -t tmpfs none "$1" ;; esac }

case $name in
gobgpd | gobgp) program=usr/bin/$name ;;
bird | birdc | bgpctl | radvd | dnsmasq | kea-dhcp4) program=usr/sbin/$name ;;
*)
	[ "${HERALD_ROUTER_PID-}" = $$ ] || HERALD_ROUTER_PID=$$ exec unshare --mount "$0" "$@"
	if [ "$name" = vtysh ]; then
		program=usr/bin/vtysh
		export VTYSH_HISTFILE=/dev/null
	elif [ "$name" = openbgpd ]; then
		program=usr/sbin/bgpd
	else
		program=usr/lib/frr/$name
		hide /var/tmp # a daemon that is killed leaves its log buffers there
		# Without this option, daemons and vtysh meet in /run/frr.
		case " $* " in *" --vty_socket "*) hide /run ;; *) mkdir -p /run/frr ;; esac
	fi
	mount -n --bind "$tree/etc" /etc
	;;
esac

libraries=
for dir in "$tree"/usr/lib/*-linux-*/frr "$tree"/usr/lib/*-linux-* "$tree"/lib/*-linux-*; do
	libraries=${libraries:+$libraries:}$dir
done
case $program in usr/lib/frr/*) set -- --moduledir "${libraries%%:*}/modules" "$@" ;; esac
LD_LIBRARY_PATH=$libraries exec "$tree/$program" "$@"
END
chmod 755 "$new/run"
for name in zebra bgpd bfdd vtysh bird birdc gobgpd gobgp openbgpd bgpctl radvd dnsmasq kea-dhcp4; do
	ln -s ../run "$new/bin/$name"
done
rm -rf "$target"
mv "$new" "$target"
