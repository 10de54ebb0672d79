// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import "time"

// Event is something that happens in production without any fault of the load balancer.
type Event struct {
	// Name identifies the event on the command line and in reports.
	Name string
	// run prepares the lab, starts the observers, and causes the event. The observation continues for reactionTime.
	run func(*trial)
	// inherent is the most that the event may cost. The limit of an outage is at most MetalLB's, rounded up to the next
	// second.
	inherent Cost
	// exception marks an event that is documented to cost more than with MetalLB.
	exception bool
}

// Events returns the events for the default dead interval, in the order in which they run.
func Events() []Event {
	// MetalLB needs a little over 5 s to notice a silent node.
	silentOwner := Cost{outage: 6}
	// Outages are rounded, so this allows 2.4 s.
	deadOwner := Cost{outage: 2}
	return []Event{
		{Name: "quiet", run: quiet},
		{Name: "pod-rate-limit", run: podRateLimit},
		{Name: "network-policy", run: networkPolicy},
		{Name: "full-server", run: fullServer},
		{Name: "pod-pause", run: podPause},
		{Name: "ftp-passive-ports", run: ftpPassivePorts},
		{Name: "pod-rollout", run: podRollout},
		// MetalLB stays on the old Pod in one of the two directions.
		{Name: "ingress-rollout", run: ingressRollout, inherent: Cost{outage: lingerSeconds + 1}},
		{Name: "slow-termination", run: slowTermination},
		{Name: "stuck-rollout", run: stuckRollout},

		{Name: "forged-syns", run: forgedSYNs},
		{Name: "forged-syns-ttl", run: expiringSYNs},
		{Name: "forged-syns-closed-port", run: closedPortSYNs},
		{Name: "port-scan", run: portScan},
		{Name: "syn-flood", run: synFlood},

		{Name: "ruleset-reload", run: rulesetReload}, // before ufw, which leaves iptables rules behind
		{Name: "firewall", run: clientsOnlyFirewall},
		{Name: "ufw", run: ufwEnableAndReload},
		{Name: "ufw-limit", run: ufwLimit},
		{Name: "firewalld", run: firewalldStartAndReload},
		{Name: "ipv6-forwarding-blocked", run: ipv6ForwardingBlocked},
		{Name: "conntrack-flush", run: conntrackFlush},
		{Name: "conntrack-flush-moved", run: conntrackFlushAfterMove},

		{Name: "pool-edit", run: poolEdit},
		{Name: "service-edit", run: serviceEdit},
		{Name: "restore", run: restore},
		{Name: "cordon", run: cordon},
		{Name: "taint", run: taint},
		{Name: "pod-cidr-overlap", run: podCIDROverlap},
		{Name: "kubelet-restart", run: kubeletRestart},
		{Name: "proxy-restart", run: proxyRestart},
		{Name: "proxy-stall", run: proxyStall},
		{Name: "proxy-ipv6-failure", run: proxyIPv6Failure},
		{Name: "cni-restart", run: cniRestart},
		{Name: "controller-restart", run: controllerRestart},
		{Name: "api-outage", run: apiOutage},

		{Name: "switch-pause", run: switchPause},
		{Name: "node-pause", run: nodePause},
		{Name: "node-pause-4s", run: longNodePause},
		{Name: "router-stall", run: routerStall},
		{Name: "backups-isolated", run: backupsIsolated},
		{Name: "bystander-cable", run: bystanderCable},
		{Name: "gateway-down", run: gatewayDown},
		{Name: "gateway-and-bystander", run: gatewayAndBystanderDown},
		{Name: "proxy-arp", run: proxyARP},
		{Name: "subnet-ip", run: subnetIP},
		{Name: "subnet-ip-failover", run: subnetIPFailover, inherent: silentOwner},
		{Name: "owner-cable", run: ownerCable},
		{Name: "cable-cut", run: cableCut, inherent: deadOwner},
		{Name: "owner-pause-300ms", run: ownerPause(300 * time.Millisecond)},
		{Name: "owner-pause-1s", run: ownerPause(time.Second)},
		{Name: "owner-pause-1500ms", run: ownerPause(pauseTime)},
		{
			Name:      "owner-pause-3s",
			run:       pauseWithFailover(3*time.Second, l2Local),
			inherent:  Cost{brokenL2: heldPerVIP},
			exception: true,
		},

		{Name: "speaker-stall", run: speakerStall},
		{Name: "speaker-kill", run: speakerKill},
		{Name: "speaker-rollout", run: speakerRollout},
		{Name: "cordoned-rollout", run: cordonedRollout},
		{Name: "all-pods-deleted", run: allPodsDeleted},
		{Name: "arp-inspection", run: arpInspection},
		{Name: "late-speaker", run: lateSpeaker},
		{Name: "proxy-gone", run: proxyGone},
		{Name: "reboot", run: reboot},

		{Name: "hung-node-firewalled", run: hungNodeFirewalled, inherent: silentOwner},
		// MetalLB fails for nearly as long as the IP is missing, so the limit is that of other silent owners.
		{Name: "lease-expiry", run: leaseExpiry, inherent: silentOwner},
		{Name: "node-shutdown", run: nodeShutdown, inherent: Cost{outage: 1}},
		{Name: "runtime-stop", run: runtimeStop, inherent: Cost{outage: 1}},
		{Name: "power-cut", run: powerCut, inherent: Cost{outage: 14}},

		{Name: "port-check", run: portCheck},
	}
}

// FastFailoverEvents returns the events for a lab with the lab.FastFailover values.
func FastFailoverEvents() []Event {
	return []Event{
		{Name: "local-pause-300ms", run: pauseWithFailover(300*time.Millisecond, l2Local)},
		{Name: "local-pause-1s", run: pauseWithFailover(time.Second, l2Local)},
		{Name: "local-pause-4s", run: pauseWithFailover(4*time.Second, l2Local)},
		{Name: "cluster-pause-300ms", run: pauseWithFailover(300*time.Millisecond, l2Cluster, l2Cluster6)},
		{Name: "cluster-pause-1s", run: pauseWithFailover(time.Second, l2Cluster, l2Cluster6)},
		{Name: "cluster-pause-4s", run: pauseWithFailover(4*time.Second, l2Cluster, l2Cluster6)},
		// Outages are rounded, so this allows 0.4 s.
		{Name: "cable-cut", run: cableCut},
	}
}
