// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// Half of ecmpConnections are idle, and the others are used each heldEvery.
	ecmpConnections = 1000
	// ecmpPause is the time after each change of the ECMP group. A busy connection is used five times in it.
	ecmpPause = 5 * heldEvery
)

// ecmpRouter accepts a session from any node, without graceful restart. The lab's routers hash by ports.
const ecmpRouter = `router bgp 64600
 bgp router-id 192.168.2.200
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 bgp listen range 192.168.2.0/25 peer-group nodes
 bgp listen range ` + chainSubnet + ` peer-group nodes
`

// ecmpManifests: the nodes with the label edge announce everything.
const ecmpManifests = `
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: tor, namespace: $namespace}
spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: load, namespace: $namespace}
spec: {nodeSelectors: [{matchLabels: {edge: "true"}}]}
`

// ecmpLab returns the options of a lab whose client is behind ecmpRouter.
func ecmpLab(nodes int) *lab.Options {
	return &lab.Options{
		Nodes:        nodes,
		Routers:      []lab.Router{{Name: bgpRouter, Daemon: "frr", Config: ecmpRouter}},
		Behind:       map[string]string{"client1": bgpRouter},
		ChartValues:  []string{"speaker.netAdmin=true"},
		MonitorGrace: "3h", // for the nodes without a kubelet
	}
}

// newECMP creates one Service in an ecmpLab. Its Pods are on node1, and no node announces it yet.
func (c *cluster) newECMP(ctx context.Context) (*routed, error) {
	routes, err := c.watchRoutes(ctx)
	if err != nil {
		return nil, err
	}
	// The API server reaches a webhook through kube-proxy of a node, and the webhook may be late.
	if _, err := c.Exec(ctx, "cp", "ip", "route", "replace", lab.ServiceRange4, "via", "192.168.2.11"); err != nil {
		return nil, err
	}
	err = await(ctx, func(ctx context.Context) error { return c.apply(ctx, pool(bgpRoutes), ecmpManifests) })
	if err := errors.Join(err, c.serve(ctx, servers("node1", 2))); err != nil {
		return nil, err
	}
	address, err := c.web(ctx)
	return &routed{cluster: c, routes: routes, address: address}, err
}

// announceFrom makes a node of an ecmpLab announce.
func (r *routed) announceFrom(ctx context.Context, node string) error {
	return r.kubectl(ctx, "label --overwrite node "+node+" edge=true")
}

// withdrawFrom undoes announceFrom.
func (r *routed) withdrawFrom(ctx context.Context, node string) error {
	return r.kubectl(ctx, "label node "+node+" edge-")
}

// awaitNextHops waits until the Service's route in the router's kernel has exactly these next hops.
func (r *routed) awaitNextHops(ctx context.Context, ips []string) error {
	want := slices.Sorted(slices.Values(ips))
	_, err := r.routes.Await(ctx, readyLimit, r.address, func(route string) bool {
		return slices.Equal(nextHops(route), want)
	})
	if err != nil {
		return fmt.Errorf("wait for the next hops %s: %w", want, err)
	}
	return nil
}

var nextHopField = regexp.MustCompile(`\bvia (\S+)`)

// nextHops returns the sorted next hops of a route that the command ip has printed.
func nextHops(route string) (ips []string) {
	for _, match := range nextHopField.FindAllStringSubmatch(route, -1) {
		ips = append(ips, match[1])
	}
	slices.Sort(ips)
	return ips
}

// hold opens n connections from the client to the Service. See probe.Connect.
func (r *routed) hold(ctx context.Context, n int, every time.Duration) (*probe.Connections, error) {
	onClient := func(fn func() error) error { return r.Do("client1", fn) }
	return probe.Connect(ctx, netip.AddrPortFrom(r.address, 80), n, every, onClient)
}

// ecmpChange adds a node to the router's ECMP group, or removes it if it is there.
type ecmpChange struct {
	node string
	// cause is nil if the change comes by itself: a speaker is back.
	cause func(ctx context.Context, node string) error
}

// ecmpChanges returns 20 changes of a group that begins with node1 to node3, and ends with node3 to node5. If it ended
// as it began, the idle connections would never meet another node.
func (r *routed) ecmpChanges() []ecmpChange {
	return []ecmpChange{
		{"node4", r.announceFrom},
		{"node2", r.withdrawFrom},
		{"node5", r.announceFrom},
		{"node3", r.replaceSpeaker},
		{"node3", nil},
		{"node1", r.withdrawFrom},
		{"node2", r.announceFrom},
		{"node4", r.withdrawFrom},
		{"node2", r.killSpeaker},
		{"node2", nil},
		{"node4", r.announceFrom},
		{"node3", r.withdrawFrom},
		{"node5", r.replaceSpeaker},
		{"node5", nil},
		{"node3", r.announceFrom},
		{"node2", r.withdrawFrom},
		{"node5", r.withdrawFrom},
		{"node5", r.announceFrom},
		{"node4", r.killSpeaker},
		{"node4", nil},
	}
}

// replaceSpeaker deletes the speaker Pod of a node, as a rollout does.
func (c *cluster) replaceSpeaker(ctx context.Context, node string) error {
	speaker := metav1.ListOptions{LabelSelector: "pod-template-generation", FieldSelector: "spec.nodeName=" + node}
	return c.kube.CoreV1().Pods(c.Namespace).DeleteCollection(ctx, metav1.DeleteOptions{}, speaker)
}

func (c *cluster) killSpeaker(_ context.Context, node string) error {
	_, err := c.signal(node, "speaker", unix.SIGKILL)
	return err
}

// ecmpBroken returns the measurement of the connections that do not survive the ecmpChanges.
func ecmpBroken(name string) func(context.Context, *cluster) ([]Result, error) {
	return func(ctx context.Context, c *cluster) ([]Result, error) {
		r, err := c.newECMP(ctx)
		if err != nil {
			return nil, err
		}
		broken, err := r.brokenByChanges(ctx)
		if err != nil {
			return nil, err
		}
		return []Result{{name, float64(broken), "connections"}}, nil
	}
}

// brokenByChanges counts each connection at most once: none is opened again.
func (r *routed) brokenByChanges(ctx context.Context) (int, error) {
	group := []string{"node1", "node2", "node3"}
	for _, node := range group {
		if err := r.announceFrom(ctx, node); err != nil {
			return 0, err
		}
	}
	if err := r.awaitNextHops(ctx, r.nodeIPs(group)); err != nil {
		return 0, err
	}
	if err := await(ctx, r.checkKubeProxies); err != nil {
		return 0, err
	}
	idle, err := r.hold(ctx, ecmpConnections/2, 0)
	if err != nil {
		return 0, err
	}
	defer idle.Close()
	busy, err := r.hold(ctx, ecmpConnections/2, heldEvery)
	if err != nil {
		return 0, err
	}
	defer busy.Close()
	if err := r.checkSpread(ctx, group); err != nil {
		return 0, err
	}
	if err := r.changeGroup(ctx, group); err != nil {
		return 0, err
	}
	if err := wait.Sleep(ctx, heldAfter); err != nil {
		return 0, err
	}
	idleHealth := idle.Check()
	busyHealth := busy.Check()
	r.say("idle connections: %+v; busy connections: %+v", idleHealth, busyHealth)
	return ecmpConnections - idleHealth.Alive - busyHealth.Alive, nil
}

// checkKubeProxies fails unless kube-proxy has the Service's IP on each node. A route can be up to a second earlier. A
// SYN that meets no rule gets a conntrack entry without DNAT, and so do its retransmissions.
func (r *routed) checkKubeProxies(ctx context.Context) error {
	for _, node := range r.status.Nodes {
		services, err := r.Exec(ctx, node.Name, "nft", "list", "map", "ip", "kube-proxy", "service-ips")
		if err != nil {
			return err
		}
		if !bytes.Contains(services, []byte(r.address.String()+" ")) {
			return fmt.Errorf("kube-proxy on %s has no rule for %s", node.Name, r.address)
		}
	}
	return nil
}

// checkSpread fails unless each of the nodes has some of the connections. So the router hashes by ports.
func (r *routed) checkSpread(ctx context.Context, nodes []string) error {
	for _, node := range nodes {
		entries, err := r.Exec(ctx, node, "conntrack", "-L", "--orig-dst", r.address.String())
		if err != nil {
			return err
		}
		n := bytes.Count(entries, []byte("ESTABLISHED"))
		r.say("%s has %d connections", node, n)
		if n == 0 {
			return fmt.Errorf("the router has sent no connection to %s", node)
		}
	}
	return nil
}

// changeGroup makes the ecmpChanges, and waits until the router's kernel has each of them.
func (r *routed) changeGroup(ctx context.Context, group []string) error {
	for i, change := range r.ecmpChanges() {
		if change.cause != nil {
			if err := change.cause(ctx, change.node); err != nil {
				return fmt.Errorf("change %d: %w", i+1, err)
			}
		}
		group = toggled(group, change.node)
		if err := r.awaitNextHops(ctx, r.nodeIPs(group)); err != nil {
			return fmt.Errorf("change %d: %w", i+1, err)
		}
		r.say("change %d: the router uses %s", i+1, group)
		if err := wait.Sleep(ctx, ecmpPause); err != nil {
			return err
		}
	}
	return nil
}

// toggled returns a copy of the group without the node if it is a member, and otherwise with it.
func toggled(group []string, node string) []string {
	if i := slices.Index(group, node); i >= 0 {
		return slices.Concat(group[:i], group[i+1:])
	}
	return slices.Concat(group, []string{node})
}

func (c *cluster) nodeIPs(names []string) (ips []string) {
	for _, node := range c.status.Nodes {
		if slices.Contains(names, node.Name) {
			ips = append(ips, node.IPs[0].String())
		}
	}
	return ips
}
