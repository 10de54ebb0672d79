// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// pauseTime is how long a VM stands still in a snapshot or a live migration.
	pauseTime = 1500 * time.Millisecond
	// replugTime is short enough for TCP to recover within dialTimeout.
	replugTime = 2 * time.Second
)

// switchPause: the switch forwards nothing for 1.2 s, as when a stack elects a new master.
func switchPause(t *trial) {
	t.serve()
	t.interrupt(lab.Block, lab.Switch, 1200*time.Millisecond)
}

// nodePause: a node that owns no L2 VIP pauses for a moment. It has Pods, and is a next hop of the router.
func nodePause(t *trial) {
	t.serve()
	t.pause(t.bystander(), pauseTime)
}

// longNodePause: the same node pauses for nearly half of the BGP hold time. New connections to its Pods can time out
// with any load balancer, so only established ones count.
func longNodePause(t *trial) {
	t.watch()
	t.hold(requestEvery, allVIPs()...)
	t.pause(t.bystander(), 4*time.Second)
}

// routerStall: the router's BGP daemon gets no CPU time for longer than the hold time. Its kernel keeps forwarding.
func routerStall(t *trial) {
	t.serve()
	t.stall(router, "bgpd", 15*time.Second)
}

// ownerPause: the owner pauses for less than the dead interval.
func ownerPause(d time.Duration) func(*trial) {
	return func(t *trial) {
		t.serve()
		t.pause(t.owner(), d)
	}
}

// pauseWithFailover: the owner of a Service's VIPs pauses for longer than the dead interval. New connections to the
// node's Pod can time out with any load balancer, so only established ones count.
func pauseWithFailover(d time.Duration, vips ...vip) func(*trial) {
	return func(t *trial) {
		t.watch()
		t.hold(requestEvery, vips...)
		t.pause(t.owners[vips[0]], d)
	}
}

// backupsIsolated: both backups are VMs on a host that loses its uplink for a second. They still reach each other, and
// the owner still reaches its clients.
func backupsIsolated(t *trial) {
	backups := slices.DeleteFunc(nodes(), func(node string) bool { return node == t.owner() })
	t.serve()
	t.change("lan", fmt.Sprintf(`nft 'table bridge event {
		set isolated { type ifname; timeout 1s; elements = { %s }; }
		chain forward {
			type filter hook forward priority 0
			iifname @isolated oifname != @isolated drop
			iifname != @isolated oifname @isolated drop
		}
	}'`, strings.Join(backups, ", ")), "nft delete table bridge event")
}

// cableCut: the owner loses its cable while clients keep connecting.
func cableCut(t *trial) {
	owner := t.owners[l2Local]
	t.watchOutage(l2Local)
	t.act(lab.Cut, owner)
	t.cleanup(func() { t.act(lab.Plug, owner) })
}

// bystanderCable: somebody replugs the cable of a node that owns no L2 VIP.
func bystanderCable(t *trial) {
	t.serve()
	t.interrupt(lab.Cut, t.bystander(), replugTime)
}

// ownerCable: the owner loses its cable, and gets it back. That is a real fault for its clients, so none connects.
// The other nodes must keep their paths, and not send so many ARP packets that the switch disables their ports.
func ownerCable(t *trial) {
	t.watch(t.owner())
	t.interrupt(lab.Cut, t.owner(), reactionTime)
}

// gatewayDown: the nodes' default gateway is down. No client depends on it.
func gatewayDown(t *trial) {
	t.serve()
	t.change("lan", "ip link set gateway down", "ip link set gateway up")
}

// gatewayAndBystanderDown: the gateway and a node that owns no L2 VIP lose their cables together.
func gatewayAndBystanderDown(t *trial) {
	gatewayDown(t)
	t.interrupt(lab.Cut, t.bystander(), replugTime)
}

// proxyARP: a Service gets an IP for which the gateway does proxy ARP. Unlike Linux, some routers also answer ARP
// probes, so a local route imitates them. The switch lets the node win the race for the client's ARP cache.
func proxyARP(t *trial) {
	const added vip = "192.168.2.145"
	const route = "local 192.168.2.145 dev lo"
	t.change("gateway", "ip route add "+route, "ip route delete "+route)
	t.filterSwitch("iifname gateway oifname client1 ether type arp drop; ")
	t.serve()
	t.addService("added", port80, added)
	t.expectResponse(added)
}

// filterSwitch adds rules for the frames that the switch forwards, for the duration of the event.
func (t *trial) filterSwitch(rules string) {
	t.change("lan", "nft 'table bridge event { chain forward { type filter hook forward priority 0; "+rules+"}; }'",
		"nft delete table bridge event")
}

// arpInspection: the switch drops ARP packets whose sender MAC address differs from the source of the frame. The
// owner's speaker is replaced, and meanwhile the client's ARP cache expires.
func arpInspection(t *trial) {
	rules := ""
	for _, node := range t.cluster.Topology.Nodes {
		rules += fmt.Sprintf("ether saddr %[1]s arp saddr ether != %[1]s drop; ", node.MAC)
	}
	t.filterSwitch(rules)
	t.serve()
	t.deletePod(t.speakers()[t.owner()])
	t.sleep(time.Second)
	t.sh("client1", "ip -4 neighbour flush dev eth0")
}

// cniRestart: the CNI restarts on the owner, which cannot reach the Pods of other nodes for 10 s. The Service's only
// Pod is on another node.
func cniRestart(t *trial) {
	const remote vip = "192.168.2.148"
	t.addService("remote", port80, remote)
	owner := t.ownerOf(remote)
	others := slices.DeleteFunc(nodes(), func(node string) bool { return node == owner })
	label := "kubectl label pod " + t.daemonPods(metav1.NamespaceDefault)[others[0]].Name
	t.change("cp", label+" event=remote", label+" event-")
	t.kubectl(`patch service remote -p '{"spec": {"selector": {"event": "remote"}}}'`)
	t.sleep(warmUpTime)
	t.awaitResponse(remote)

	t.watch()
	t.watchAlarm("remote")
	t.holdThroughStall(remote)
	t.dialUncounted(remote)
	t.sh(owner, dropForwarded("iifname eth0 oifname eth0"))
	t.sleep(10 * time.Second)
	t.sh(owner, deleteEventTable)
}

// portCheck: a user without privileges checks on each node that the router's BGP port is open.
func portCheck(t *trial) {
	t.serve()
	for _, node := range nodes() {
		// curl fails, because the router does not speak HTTP.
		t.sh(node, "setpriv --reuid 65534 --clear-groups sh -c 'curl --max-time 2 192.168.2.200:179 || true'")
	}
}

// subnetIP: a pool is outside the nodes' subnet, and somebody gives one node an IP in the pool's subnet.
func subnetIP(t *trial) {
	const offSubnet vip = "198.51.100.10"
	t.addOffSubnetService(offSubnet)
	t.serveOnly(offSubnet)
	t.addSubnetIP(offSubnet)
}

// subnetIPFailover: after the same change, the owner loses its cable.
func subnetIPFailover(t *trial) {
	const offSubnet vip = "198.51.100.11"
	t.addOffSubnetService(offSubnet)
	t.addSubnetIP(offSubnet)
	t.sleep(warmUpTime)
	owner := t.ownerOf(offSubnet)
	t.watchOutage(offSubnet)
	t.act(lab.Cut, owner)
	t.cleanup(func() { t.act(lab.Plug, owner) })
	t.sleep(warmUpTime)
}

// addOffSubnetService creates a Service with an IP in 198.51.100.0/24, which the client resolves with ARP.
func (t *trial) addOffSubnetService(v vip) {
	t.change(v.client(), "ip route add "+string(v)+" dev eth0", "ip route delete "+string(v))
	t.apply(pool("off-subnet", string(v)+"/32"), `
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: off-subnet, namespace: metallb-system}
spec: {ipAddressPools: [off-subnet]}
`)
	t.cleanup(func() {
		t.kubectl("delete -n " + namespace + " l2advertisements.metallb.io,ipaddresspools.metallb.io off-subnet")
	})
	t.addService("off-subnet", localOnly+port80, v)
	t.awaitResponse(v)
}

// addSubnetIP gives an IP in 198.51.100.0/24 to a node that does not own the VIP.
func (t *trial) addSubnetIP(v vip) {
	const address = "198.51.100.2/24 dev eth0"
	owner := t.ownerOf(v)
	others := slices.DeleteFunc(nodes(), func(node string) bool { return node == owner })
	t.change(others[0], "ip address add "+address, "ip address delete "+address)
}
