// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"slices"
	"time"

	"github.com/heraldlb/herald/e2etest/lab"
)

// In these events a node stops serving, so its established connections are lost anyway. What counts is how long new
// connections fail.

// nodeShutdown: somebody reboots the owner without a drain. systemd ends all programs, and the network stays up for a
// while.
func nodeShutdown(t *trial) { t.stopContainers("kubelet containerd kube-proxy") }

// runtimeStop: the owner's container runtime stops with its containers, as Docker does. The kubelet keeps running.
func runtimeStop(t *trial) { t.stopContainers("containerd kube-proxy") }

// stopContainers stops some daemons on the owner of the l2Local VIP, and sends SIGTERM to its speaker and its web Pod.
func (t *trial) stopContainers(daemons string) {
	owner := t.owners[l2Local]
	t.watchOutage(l2Local)
	t.cleanup(func() { t.rebootNode(owner) })
	// The lab restarts a daemon that exits, so the daemon's file is hidden until the node reboots.
	t.sh(owner, `pids=$(pidof `+daemons+`)
		for pid in $pids; do mount --bind /bin/false $(readlink /proc/$pid/exe); done
		kill $pids $(pidof speaker podhelper)`)
}

func (t *trial) rebootNode(node string) {
	t.act(lab.Reboot, node)
	t.awaitBoot(node)
}

// hungNodeFirewalled: all processes of the owner hang, and a firewall keeps the other nodes from its kubelet and its
// kube-proxy.
func hungNodeFirewalled(t *trial) {
	owner := t.owners[l2Local]
	t.change(owner, `nft 'table inet event { chain input {
		type filter hook input priority 0; iifname != lo tcp dport { 10250, 10256 } drop; }; }'`, deleteEventTable)
	t.sleep(warmUpTime)
	t.watchOutage(l2Local)
	t.act(lab.Freeze, owner)
	t.cleanup(func() { t.act(lab.Thaw, owner) })
	t.sleep(warmUpTime)
}

// leaseExpiry: the owner's DHCP lease expires. Its link stays up.
func leaseExpiry(t *trial) {
	t.watchOutage(l2Local)
	t.change(t.owners[l2Local],
		"ip route save >/run/routes; ip -4 address save dev eth0 >/run/addresses; ip -4 address flush dev eth0",
		"ip address restore </run/addresses; ip route restore </run/routes")
	t.sleep(warmUpTime)
}

// powerCut: all nodes lose power and boot again, but on the former owner only the kernel comes up, as when a mount
// hangs. The outage counts from the boot until the first response.
func powerCut(t *trial) {
	slow := t.owner()
	others := slices.DeleteFunc(nodes(), func(node string) bool { return node == slow })
	for _, node := range nodes() {
		t.act(lab.Kill, node)
	}
	for _, node := range others {
		t.act(lab.Reboot, node)
		t.cleanup(func() { t.awaitBoot(node) })
	}
	t.act(lab.Reboot, slow)
	t.act(lab.Freeze, slow)
	t.cleanup(func() { t.rebootNode(slow) })
	t.sh(slow, "nft flush ruleset")
	booted := time.Now()
	t.await(func() error { return t.attempt(l2Cluster) })
	t.chargeOutage(time.Since(booted))
}
