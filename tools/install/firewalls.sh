#!/usr/bin/env bash
# Unpacks Debian's ufw and firewalld, for the everyday events. A node of the lab lays the directories usr and etc over
# its own, so neither program ever runs on this machine. Both need Debian's python3.
# usage: tools/install/firewalls.sh DIRECTORY
set -euo pipefail

target=$1
"$(dirname "$0")/unpack.sh" --libraries "$target" ufw firewalld python3-firewall python3-nftables python3-dbus python3-gi \
	gir1.2-glib-2.0 dbus-daemon dbus-session-bus-common
cd "$target"

# On a Debian system, /lib is a link to /usr/lib.
if [[ -d lib ]]; then
	cp -a lib usr
	rm -r lib
fi
# The installation scripts of the packages would do this.
cp usr/share/ufw/{*.rules,ufw.conf} etc/ufw
/usr/bin/python3 -m compileall -q usr/lib/python3
