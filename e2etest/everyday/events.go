// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

// Event is something that happens in production without any fault of the load balancer.
type Event struct {
	// Name identifies the event on the command line and in reports.
	Name string
	// run prepares the lab, starts the observers, and causes the event. The observation continues for reactionTime.
	run func(*trial)
	// inherent is the most that the event may cost with any load balancer. The limit of an outage is MetalLB's, rounded
	// up to the next second.
	inherent Cost
	// exception marks the one case in which Herald may be worse than MetalLB: the price of its fast failover.
	exception bool
}

// Events returns all events, in the order in which they run.
func Events() []Event {
	// Without graceful restart, the router drops a speaker's paths with its session, and rehashes the connections.
	sessionsEnd := func(speakers int) Cost {
		return Cost{lostPaths: speakers * len(bgpVIPs()), brokenBGP: unbounded, failedBGP: unbounded}
	}
	vipsMove := Cost{brokenL2: unbounded, failedL2: unbounded}
	// MetalLB needs a little over 5 s to notice a silent node.
	silentOwner := Cost{outage: 6}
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
		{Name: "bystander-cable", run: bystanderCable},
		{Name: "gateway-down", run: gatewayDown},
		{Name: "gateway-and-bystander", run: gatewayAndBystanderDown},
		{Name: "proxy-arp", run: proxyARP},
		{Name: "subnet-ip", run: subnetIP},
		{Name: "subnet-ip-failover", run: subnetIPFailover, inherent: silentOwner},
		{Name: "owner-cable", run: ownerCable},
		{Name: "owner-pause", run: ownerPause, inherent: vipsMove, exception: true},

		{Name: "speaker-stall", run: speakerStall},
		{Name: "speaker-kill", run: speakerKill, inherent: sessionsEnd(1)},
		{Name: "speaker-rollout", run: speakerRollout, inherent: sessionsEnd(len(nodes()))},
		{Name: "all-pods-deleted", run: allPodsDeleted, inherent: sessionsEnd(len(nodes()))},
		{Name: "arp-inspection", run: arpInspection, inherent: sessionsEnd(1)},
		{Name: "late-speaker", run: lateSpeaker},
		{Name: "proxy-gone", run: proxyGone, inherent: sessionsEnd(1)},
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
