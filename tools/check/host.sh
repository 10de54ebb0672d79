#!/usr/bin/env bash
# Checks that the host's kernel has what the tests need, and prints how to fix what is missing.
# Run it on the host, not in a container. See "Host requirements" in docs/development/testing.md.
# usage: tools/check/host.sh [--fix]
#   --fix   apply the fixes, and check again. This needs root, and the changes last until the next reboot.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

# The tests of this script point it at a fake /proc, /sys and /boot.
root=${CHECK_HOST_ROOT-}

# Kernel options without the CONFIG_ prefix. A colon is followed by the module, if the option can build one.
options=(
	# Namespaces, containers and QEMU.
	NET_NS PID_NS USER_NS INOTIFY_USER OVERLAY_FS:overlay TUN:tun
	# Links and sockets.
	IPV6:ipv6 PACKET:af_packet VETH:veth BRIDGE:bridge MACVLAN:macvlan NET_SCH_TBF:sch_tbf TCP_MD5SIG
	# ECMP, for the lab's routers.
	IP_ROUTE_MULTIPATH
	# nftables, for the speaker, kube-proxy and the lab's switch.
	NF_TABLES:nf_tables NF_TABLES_INET NF_TABLES_ARP NF_TABLES_BRIDGE NF_TABLES_NETDEV BRIDGE_NETFILTER:br_netfilter
	NF_CONNTRACK:nf_conntrack NF_CT_NETLINK:nf_conntrack_netlink NF_NAT:nf_nat NF_LOG_SYSLOG:nf_log_syslog
	NFT_CT:nft_ct NFT_NAT:nft_nat NFT_MASQ:nft_masq NFT_LIMIT:nft_limit NFT_NUMGEN:nft_numgen
	NFT_REJECT_INET:nft_reject_inet NFT_FIB_INET:nft_fib_inet NFT_DUP_IPV4:nft_dup_ipv4 NFT_DUP_IPV6:nft_dup_ipv6
	# iptables, for kube-proxy, Docker and ufw.
	NFT_COMPAT:nft_compat NETFILTER_XT_NAT:xt_nat NETFILTER_XT_TARGET_MASQUERADE:xt_MASQUERADE
	NETFILTER_XT_MARK:xt_mark NETFILTER_XT_MATCH_ADDRTYPE:xt_addrtype NETFILTER_XT_MATCH_COMMENT:xt_comment
	NETFILTER_XT_MATCH_CONNTRACK:xt_conntrack NETFILTER_XT_MATCH_RECENT:xt_recent
	NETFILTER_XT_MATCH_STATISTIC:xt_statistic IP_NF_TARGET_REJECT:ipt_REJECT IP6_NF_TARGET_REJECT:ip6t_REJECT
	# The lab's imitation of Cilium.
	BPF_SYSCALL CGROUP_BPF NFT_FWD_NETDEV:nft_fwd_netdev
)

problems=0
fixes=()

# missing PROBLEM ADVICE reports a problem that this script cannot fix.
missing() {
	printf 'MISSING  %s\n         fix: %s\n' "$1" "$2"
	problems=$((problems + 1))
}

# fixable PROBLEM COMMAND reports a problem that --fix fixes with the command.
fixable() {
	missing "$1" "$2"
	fixes+=("$2")
}

# setting NAME prints the value of a sysctl, or nothing if the kernel does not have it.
setting() {
	local file=$root/proc/sys/${1//.//}
	[[ ! -r $file ]] || echo "$(<"$file")"
}

# at_least NAME MINIMUM WHY checks a sysctl, if the kernel has it.
at_least() {
	local value
	value=$(setting "$1")
	((${value:-$2} >= $2)) || fixable "$1 is $value: $3" "sysctl -w $1=$2"
}

check_options() {
	local file config entry option module absent=() unloaded=()
	file=/boot/config-$(setting kernel.osrelease)
	if ! config=$(gzip -dc "$root/proc/config.gz" 2>/dev/null || cat "$root$file" 2>/dev/null); then
		fixable "the kernel's configuration is in neither /proc/config.gz nor $file" "modprobe configs"
		return
	fi
	for entry in "${options[@]}"; do
		IFS=: read -r option module <<<"$entry"
		case $config in
		*"CONFIG_$option=y"*) ;;
		*"CONFIG_$option=m"*) [[ -z $module || -d $root/sys/module/$module ]] || unloaded+=("$module") ;;
		*) absent+=("CONFIG_$option") ;;
		esac
	done
	((${#absent[@]} == 0)) || missing "the kernel was built without ${absent[*]}" "boot a kernel with these options"
	((${#unloaded[@]} == 0)) || fixable "kernel modules are not loaded" "modprobe --all ${unloaded[*]}"
}

check_version() {
	local release oldest=5.14
	release=$(setting kernel.osrelease)
	sort --version-sort --check=quiet <<<"$oldest"$'\n'"$release" ||
		missing "Linux $release is too old: the lab's routers need fib_multipath_hash_fields" \
			"boot Linux $oldest or newer"
}

check_cgroups() {
	grep -q '^[^ ]* [^ ]* cgroup2 rw' "$root/proc/mounts" ||
		missing "cgroup v2 is not mounted read-write: each lab node needs a cgroup" \
			"boot with systemd.unified_cgroup_hierarchy=1"
}

check_user_namespaces() {
	local why="TestWithoutRoot needs an unprivileged user namespace"
	local restriction=kernel.apparmor_restrict_unprivileged_userns
	at_least user.max_user_namespaces 1024 "$why"
	at_least kernel.unprivileged_userns_clone 1 "$why"
	[[ $(setting $restriction) != 1 ]] || fixable "$restriction is 1: $why" "sysctl -w $restriction=0"
}

# AppArmor attaches a profile by path, even in a privileged container. Only root can list the profiles.
check_tcpdump() {
	local apparmor=$root/sys/kernel/security/apparmor
	if grep -qsx 'tcpdump (enforce)' "$apparmor/profiles"; then
		fixable "AppArmor confines tcpdump, which captures the packets of each scenario" \
			"printf tcpdump >$apparmor/.remove"
	fi
}

# Unless devconf_inherit_init_net is 2, a new network namespace copies its IPv4 settings from an existing one.
check_inherited_settings() {
	local inherit=net.core.devconf_inherit_init_net name changed=()
	[[ $(setting $inherit) != 2 ]] || return 0
	for name in net.ipv4.conf.{all,default}.{forwarding,rp_filter,arp_ignore,arp_announce,arp_filter,proxy_arp}; do
		[[ $(setting "$name") != [1-9]* ]] || changed+=("$name")
	done
	((${#changed[@]} == 0)) ||
		fixable "new network namespaces inherit ${changed[*]}: the tests expect the kernel's defaults" \
			"sysctl -w $inherit=2"
}

check_limits() {
	at_least fs.inotify.max_user_instances 1024 "up to six labs run kubelets at the same time"
	at_least fs.inotify.max_user_watches 65536 "up to six labs run kubelets at the same time"
	local family
	for family in ipv4 ipv6; do
		at_least net.$family.neigh.default.gc_thresh2 4096 "all network namespaces share one neighbour table"
		at_least net.$family.neigh.default.gc_thresh3 8192 "all network namespaces share one neighbour table"
	done
	at_least net.core.rmem_max 4194304 "it caps the socket buffers for bursts of ARP, BFD and gossip"
}

case $* in
"" | --fix) ;;
*) echo "usage: $0 [--fix]" >&2 && exit 2 ;;
esac

check_version
check_options
check_cgroups
check_user_namespaces
check_tcpdump
check_inherited_settings
check_limits

if ((problems == 0)); then
	echo "ok: Linux $(setting kernel.osrelease) has what the tests need"
	exit
fi
((${#fixes[@]} > 0)) || exit 1
if [[ $* != --fix ]]; then
	echo "To apply the modprobe, sysctl and AppArmor fixes until the next reboot, run: sudo $0 --fix"
	exit 1
fi
for fix in "${fixes[@]}"; do
	echo "+ $fix"
	bash -c "$fix" || true # the second check reports what is still missing
done
exec "$0"
