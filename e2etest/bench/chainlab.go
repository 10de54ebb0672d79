// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/vishvananda/netlink"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// chainSubnet is the subnet of the nodes of a chainLab.
	chainSubnet = "10.61.0.0/24"
	// traceSize is the size of an upload that shows the path of a connection. It is much more than a node receives
	// otherwise in that time.
	traceSize = 512 << 10
)

// chainLab is an ecmpLab in which the nodes of a fleet announce the Service. The real node only runs the Pods.
type chainLab struct {
	*routed
	fleet *fleet
	// chain has the nodes that announce, in the order in which they forward to each other.
	chain []fleetNode
}

// newChainLab starts longChain speakers, of which none announces yet.
func (c *cluster) newChainLab(ctx context.Context) (*chainLab, error) {
	if err := c.allowSpeakers(ctx, false); err != nil {
		return nil, err
	}
	r, err := c.newECMP(ctx)
	if err != nil {
		return nil, err
	}
	l := &chainLab{routed: r, fleet: &fleet{cluster: c}}
	for i := range longChain {
		l.fleet.nodes = append(l.fleet.nodes, newFleetNode(i, fmt.Sprintf("10.61.0.%d", 10+i), 24))
	}
	if err := l.fleet.addNodes(ctx, "--net-admin", "--failover-after=250ms"); err != nil {
		return nil, err
	}
	if err := l.configureHosts(ctx); err != nil {
		return nil, err
	}
	for _, n := range l.fleet.nodes {
		if err := n.start(); err != nil {
			return nil, err
		}
	}
	return l, nil
}

// chainNodeScript configures a node of a chainLab. $1 is the VIP, and $2 the IP of a Pod. The NAT rules are
// what kube-proxy does with externalTrafficPolicy Cluster. Conntrack forgets a closed connection before the client may
// use its port again: the entry would stop the packets of a later measurement on their way through the chain.
const chainNodeScript = `
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=2 net.ipv4.conf.all.send_redirects=0 \
	net.ipv4.conf.eth0.send_redirects=0 net.netfilter.nf_conntrack_tcp_timeout_time_wait=30
ip route add default via 10.61.0.1
ip route add ` + lab.PodRange4 + ` via 192.168.2.11 dev eth0 onlink
nft -f - <<END
table ip service {
	chain pre { type nat hook prerouting priority dstnat; ip daddr $1 tcp dport 80 dnat to $2; }
	chain post { type nat hook postrouting priority srcnat; ct status dnat masquerade; }
}
END`

// chainRouterScript makes the router the gateway of the nodes. See also chainLab.steer.
const chainRouterScript = `
sysctl -qw net.ipv4.conf.all.send_redirects=0 net.ipv4.conf.eth0.send_redirects=0
ip address replace 10.61.0.1/24 dev eth0
ip rule add to ` + bgpRoutes + ` lookup 100`

// configureHosts connects the nodes with the router, the API server and a Pod.
func (l *chainLab) configureHosts(ctx context.Context) error {
	pods, err := l.kube.CoreV1().Pods("default").List(ctx, metav1.ListOptions{LabelSelector: "app=server"})
	if err != nil {
		return err
	}
	var errs []error
	run := func(host, script string, args ...string) {
		_, err := l.Exec(ctx, host, append([]string{"sh", "-ec", script, "sh"}, args...)...)
		errs = append(errs, err)
	}
	run(bgpRouter, chainRouterScript)
	run("cp", "ip route add "+chainSubnet+" via 192.168.2.200")
	run("node1", "ip route add "+chainSubnet+" dev eth0")
	// Otherwise a veth pair carries 64 KB as one packet, which would hide the cost per packet.
	run("client1", "ip link set eth0 gso_max_segs 1")
	// The host's default may be BBR, whose pacing would be part of what is measured.
	run("client1", "sysctl -qw net.ipv4.tcp_congestion_control=reno")
	for _, n := range l.fleet.nodes {
		run(n.name, chainNodeScript, l.address.String(), pods.Items[0].Status.PodIP)
	}
	return errors.Join(errs...)
}

func ipsOf(nodes []fleetNode) (ips []string) {
	for _, n := range nodes {
		ips = append(ips, n.ip)
	}
	return ips
}

// grow makes so many nodes announce, and finds their order in the chain.
func (l *chainLab) grow(ctx context.Context, length int) error {
	if len(l.chain) == length {
		return nil
	}
	nodes := l.fleet.nodes[:length]
	for _, n := range nodes[len(l.chain):] {
		if err := l.announceFrom(ctx, n.name); err != nil {
			return err
		}
	}
	if err := l.awaitNextHops(ctx, ipsOf(nodes)); err != nil {
		return err
	}
	return await(ctx, func(ctx context.Context) error { return l.findOrder(ctx, nodes) })
}

// findOrder sets l.chain. It fails unless the nodes form one chain.
func (l *chainLab) findOrder(ctx context.Context, nodes []fleetNode) error {
	chain := make([]fleetNode, len(nodes))
	for i, n := range nodes {
		others := slices.Concat(nodes[:i], nodes[i+1:])
		position, err := l.position(ctx, n, others[0], others[1])
		if err != nil {
			return err
		}
		if position < 0 || position >= len(chain) || chain[position].name != "" {
			return fmt.Errorf("the nodes form no chain: %s seems to have position %d", n.name, position)
		}
		chain[position] = n
	}
	l.chain = chain
	l.say("the chain is %s", ipsOf(chain))
	return nil
}

// position returns the index of a node in the chain. A packet for one of its connections passes the node by which it
// enters, and the chain up to that index. So that part of the chain is what the paths from two entries have in common.
func (l *chainLab) position(ctx context.Context, node fleetNode, entries ...fleetNode) (int, error) {
	conn, err := l.holdAt(ctx, node)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	common := slices.Clone(l.fleet.nodes)
	for _, entry := range entries {
		if err := l.steer(ctx, entry); err != nil {
			return 0, err
		}
		sent, err := l.upload(conn, traceSize)
		if err != nil {
			return 0, fmt.Errorf("a connection of %s enters by %s: %w", node.name, entry.name, err)
		}
		common = slices.DeleteFunc(common, func(n fleetNode) bool { return sent.visits[n.name] == 0 })
	}
	return len(common) - 1, nil
}

// steer makes the router send all packets for the Service to one node, whatever BGP says.
func (l *chainLab) steer(ctx context.Context, to fleetNode) error {
	_, err := l.Exec(ctx, bgpRouter, "ip", "route", "replace", bgpRoutes, "via", to.ip, "table", "100")
	return err
}

// holdAt steers the traffic to a node, and opens an idle connection.
func (l *chainLab) holdAt(ctx context.Context, node fleetNode) (*probe.Connections, error) {
	if err := l.steer(ctx, node); err != nil {
		return nil, err
	}
	return l.hold(ctx, 1, 0)
}

// transfer is the speed and the path of an upload.
type transfer struct {
	bytesPerSecond float64
	// visits says how many times each node has received the data. Nodes that have not are missing.
	visits map[string]int
}

// upload sends so many bytes on a connection. The counters of the switch show the path, so it costs nothing to know it.
func (l *chainLab) upload(conn *probe.Connections, size int) (transfer, error) {
	before, err := l.switchCounters()
	if err != nil {
		return transfer{}, err
	}
	rate, err := conn.Upload(size)
	if err != nil {
		return transfer{}, err
	}
	after, err := l.switchCounters()
	if err != nil {
		return transfer{}, err
	}
	visits := map[string]int{}
	for _, n := range l.fleet.nodes {
		// Headers add a tenth at most.
		if times := int(math.Round(float64(after[n.name]-before[n.name]) / float64(size))); times > 0 {
			visits[n.name] = times
		}
	}
	return transfer{rate, visits}, nil
}

// switchCounters returns how many bytes the switch has sent to each host.
func (l *chainLab) switchCounters() (map[string]uint64, error) {
	sent := map[string]uint64{}
	err := l.Do("lan", func() error {
		ports, err := netlink.LinkList()
		for _, port := range ports {
			sent[port.Attrs().Name] = port.Attrs().Statistics.TxBytes
		}
		return err
	})
	return sent, err
}
