// SPDX-License-Identifier: Apache-2.0

// Package check implements heraldctl check, which tests the path from this host to each VIP: the route, ARP or NDP,
// and the TCP ports.
package check

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bond"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// Network probes the network from the host that heraldctl runs on. internal/driver/netcheck implements it. It must be
// safe for concurrent use.
type Network interface {
	// Route returns the source IP that this host uses for a destination and, if that is on-link, the interface.
	Route(to netip.Addr) (from netip.Addr, iface string, err error)
	// Resolve returns for each IP all MAC addresses that answer ARP or NDP. The IPs are of one family.
	Resolve(iface string, ips []netip.Addr) (map[netip.Addr][]string, error)
	// Connect opens a TCP connection, and closes it. It returns tcpip.ErrStalled if only the SYN gets through.
	Connect(ctx context.Context, to netip.AddrPort) error
}

// Result is the outcome of a Step.
type Result string

// The outcomes of a Step.
const (
	Passed  Result = "ok"
	Failed  Result = "failed"
	Skipped Result = "skipped"
)

// Step is one test on the path from this host to a VIP.
type Step struct {
	// Name is "Herald", "route", "ARP", "NDP", or a port such as "TCP/80".
	Name   string `json:"name"`
	Result Result `json:"result"`
	Text   string `json:"text"`
	Fix    string `json:"fix,omitempty"`
}

// Check is the result of testing one VIP of a Service. A Service without an IP has one Check, with no Address.
type Check struct {
	Service string     `json:"service"`
	Address netip.Addr `json:"address,omitzero"`
	// Failed is true if any step has failed.
	Failed bool   `json:"failed"`
	Steps  []Step `json:"steps"`
}

const (
	// maxParallelChecks limits the VIPs that are checked at the same time.
	maxParallelChecks = 32
	// connectionsPerPort is more than one because only one of several Pods may be broken.
	connectionsPerPort = 3
)

// Run tests whether this host reaches a Service. With the zero key, it tests all Services that Herald serves in the
// namespace or, if that is empty, in any. It returns an error if Herald does not serve the named Service, or ctx ends.
func Run(ctx context.Context, v *ctl.View, net Network, namespace string, key model.ServiceKey) ([]Check, error) {
	services, err := servicesToCheck(v, namespace, key)
	if err != nil {
		return nil, err
	}
	var checkers []*checker
	for _, svc := range services {
		for _, p := range v.Parts(svc.Key) {
			vips := p.Assigned
			if len(vips) == 0 {
				vips = []netip.Addr{{}}
			}
			for _, vip := range vips {
				c := &checker{Check: Check{Service: svc.Key.String(), Address: vip}, view: v, net: net, svc: p}
				c.checkStatus()
				checkers = append(checkers, c)
			}
		}
	}
	var g errgroup.Group
	g.SetLimit(maxParallelChecks)
	out := make([]Check, len(checkers))
	for i, c := range checkers {
		g.Go(func() error {
			c.checkNetwork(ctx)
			out[i] = c.Check
			return ctx.Err()
		})
	}
	return out, g.Wait()
}

// servicesToCheck returns the Services that the arguments of Run select, sorted by namespace and name.
func servicesToCheck(v *ctl.View, namespace string, key model.ServiceKey) ([]*model.Service, error) {
	if svc, served := v.Service(key); served {
		return []*model.Service{svc}, nil
	}
	if v.Objects[key] != nil {
		return nil, fmt.Errorf("the Service %s is not managed by Herald: see heraldctl explain service %[1]s", key)
	}
	if key.Name != "" {
		return nil, v.NotFoundError(key)
	}
	var out []*model.Service
	for _, obj := range v.Cluster.Services {
		if svc, served := v.Service(cluster.KeyOf(obj)); served && ctl.Matches(namespace, obj.Namespace) {
			out = append(out, svc)
		}
	}
	return out, nil
}

// checker runs the steps of one Check.
type checker struct {
	Check
	view *ctl.View
	net  Network
	svc  ctl.Part // the Service, restricted to the IPs that are announced together with Address

	// Set by checkStatus.
	owner      model.NodeName // the node that reports that it answers for the VIP; empty if there is none
	knownFault bool           // Herald itself reports that the Service is unreachable

	// Set by checkRoute.
	source netip.Addr // this host's source IP for the VIP
	iface  string     // the interface on which the VIP is on-link; empty if it is behind a router
}

func (c *checker) pass(name, text string) {
	c.Steps = append(c.Steps, Step{Name: name, Result: Passed, Text: text})
}

func (c *checker) skip(name, text string) {
	c.Steps = append(c.Steps, Step{Name: name, Result: Skipped, Text: text})
}

func (c *checker) fail(name, text, fix string) {
	c.Steps = append(c.Steps, Step{Name: name, Result: Failed, Text: text, Fix: fix})
	c.Failed = true
}

// checkStatus adds the first step: what Herald reports about the Service.
func (c *checker) checkStatus() {
	const name = "Herald"
	key := c.svc.Key
	owners := c.view.Owners(c.svc.ID)
	if g, ok := c.view.Announce.Group(c.svc.ID); ok && g.Has(c.Address) && len(owners) > 0 {
		c.owner = model.NodeName(owners[0].Node)
	}
	why, unreachable := c.view.WhyUnreachable(c.svc)
	c.knownFault = unreachable
	switch {
	case unreachable:
		c.fail(name, why.Text, "heraldctl explain service "+key.String())
	case c.view.Cluster.NoSpeakers:
		c.skip(name, "the speakers are disabled, so the CNI must advertise the address")
	case c.owner != "":
		c.pass(name, fmt.Sprintf("reports that %s answers", c.owner))
	case c.view.Announced(c.svc.ID):
		c.pass(name, "reports that it has sent a route to the routers")
	default:
		c.skip(name, "another load balancer assigned the address")
	}
}

// checkNetwork adds the steps that use the network: the route, ARP or NDP, and the ports.
func (c *checker) checkNetwork(ctx context.Context) {
	if !c.Address.IsValid() || ctx.Err() != nil {
		return
	}
	if proceed := c.checkRoute(); !proceed {
		return
	}
	for _, p := range c.svc.Ports {
		name := fmt.Sprintf("%s/%d", p.Protocol, p.Number)
		if p.Protocol == "TCP" {
			c.checkPort(ctx, name, netip.AddrPortFrom(c.Address, p.Number))
		} else {
			c.skip(name, "only TCP can be tested")
		}
	}
}

// checkRoute looks up the route to the VIP, and resolves the VIP if it is on-link. It returns false if no connection
// can succeed.
func (c *checker) checkRoute() (proceed bool) {
	const name = "route"
	var err error
	c.source, c.iface, err = c.net.Route(c.Address)
	switch {
	case err != nil:
		c.fail(name, "no route from this host",
			"Add a route to the address on this host, or run the check on a client that has one.")
		return false
	case c.runsOnNode():
		c.skip(name, "this host is a node, so it forwards the connections itself: run the check on a client, too")
	case c.iface == "":
		c.pass(name, fmt.Sprintf("from %s through a router", c.source))
	default:
		c.pass(name, fmt.Sprintf("from %s on %s, in the same subnet", c.source, c.iface))
		return c.checkNeighbor()
	}
	return true
}

// runsOnNode reports whether this host is a node of the cluster, judging by its source IP.
func (c *checker) runsOnNode() bool {
	hasSource := func(n model.Node) bool { return slices.Contains(n.Addresses, c.source) }
	return c.source == c.Address || slices.ContainsFunc(c.view.Snapshot.Nodes, hasSource)
}

// ownerIPsOnLink returns the IPs of the VIP's owner for which this host uses the same interface and source IP as for
// the VIP.
func (c *checker) ownerIPsOnLink() (ips []netip.Addr) {
	if n := c.view.Snapshot.Node(c.owner); n != nil {
		for _, ip := range n.Addresses {
			if source, iface, _ := c.net.Route(ip); iface == c.iface && source == c.source {
				ips = append(ips, ip)
			}
		}
	}
	return ips
}

// checkNeighbor compares the MAC addresses that answer ARP or NDP for the VIP with that of the reported owner. It
// returns false if no connection can succeed.
func (c *checker) checkNeighbor() (proceed bool) {
	name := "ARP"
	if c.Address.Is6() {
		name = "NDP"
	}
	ownerIPs := c.ownerIPsOnLink()
	answers, err := c.net.Resolve(c.iface, append([]netip.Addr{c.Address}, ownerIPs...))
	macs := answers[c.Address]
	var ownerMACs []string
	if len(ownerIPs) > 0 {
		ownerMACs = answers[ownerIPs[len(ownerIPs)-1]]
	}
	switch {
	case err != nil:
		c.skip(name, fmt.Sprintf("needs root on Linux (%v)", err))
	case len(macs) == 0 && c.owner != "":
		c.fail(name, fmt.Sprintf("no reply from %s", c.owner),
			"Check that the node is on this L2 segment. If it is a virtual machine, its virtual switch must not "+
				`filter by IP: see "IP filter" in Proxmox, or "allowed address pairs" in OpenStack.`)
		return false
	case len(macs) == 0 && c.knownFault:
		c.skip(name, "no host answers, which matches Herald's status")
	case len(macs) == 0:
		c.skip(name, "no host answers: without a route to the address, clients in its subnet need an L2Advertisement")
	case len(macs) > 1:
		c.fail(name, "several hosts answer: "+render.Enumerate(macs, 5),
			"Find the other host. If all of them are nodes, and kube-proxy runs in IPVS mode, set strictARP: true.")
	case len(ownerMACs) == 0:
		c.pass(name, macs[0]+" answers; the owner of this MAC address is unknown")
	case !slices.Contains(ownerMACs, macs[0]) && hasBalanceALB(c.view, c.owner):
		c.skip(name, fmt.Sprintf("%s answers; it is not known whether the balance-alb bond of %s has that MAC address",
			macs[0], c.owner))
	case !slices.Contains(ownerMACs, macs[0]):
		text := fmt.Sprintf("%s answers, but with a different MAC address: %s, and the node has %s",
			c.owner, macs[0], ownerMACs[0])
		c.fail(name, text, "Find the host with this MAC address. "+
			"It may be another NIC of the node on the same L2 segment, or an ARP proxy.")
	default:
		c.pass(name, fmt.Sprintf("%s answers with %s", c.owner, macs[0]))
	}
	return true
}

// checkPort opens several TCP connections to one port at the same time.
func (c *checker) checkPort(ctx context.Context, name string, to netip.AddrPort) {
	errs := make([]error, connectionsPerPort)
	var g errgroup.Group
	for i := range errs {
		g.Go(func() error {
			errs[i] = c.net.Connect(ctx, to)
			return errs[i]
		})
	}
	err := g.Wait()
	switch {
	case err == nil:
		c.pass(name, "connected")
	case slices.ContainsFunc(errs, func(err error) bool { return errors.Is(err, tcpip.ErrStalled) }):
		text, fix := c.whyStalled()
		c.fail(name, "connects, but then hangs: "+text, fix)
	case slices.Contains(errs, nil):
		c.fail(name, "some connections fail", c.podsFix())
	case c.knownFault:
		c.fail(name, "cannot connect, which matches Herald's status", "")
	case errors.Is(err, syscall.ECONNREFUSED): // not loadBalancerSourceRanges: kube-proxy drops those packets
		c.fail(name, "refused", "Check that the Pods listen on targetPort. "+c.podsFix())
	default:
		text, fix := c.whyNoAnswer()
		c.fail(name, text, fix)
	}
}

// whyNoAnswer returns the most likely reason why all connections to a port have gone unanswered, and the advice.
func (c *checker) whyNoAnswer() (text, fix string) {
	if c.blockedBySourceRanges() {
		return fmt.Sprintf("refused by loadBalancerSourceRanges, which does not include %s", c.source),
			"If this host is a client, add its address there. Behind NAT, use the translated address."
	}
	if c.iface != "" {
		return "no answer", "Check that no firewall or NetworkPolicy blocks the traffic, that " +
			c.view.ServiceProxy() + " is running on the node, and that targetPort matches a Pod port. " + c.podsFix()
	}
	if problem, fix := c.view.ReturnPathProblem(c.svc.Key, c.Address, c.owner); problem != "" {
		return "no answer: " + problem, fix
	}
	if c.view.Announce.CoveredByBGP(c.svc.Key) {
		return "no answer", ctl.RouterPolicyHint + " Also check that no firewall blocks the traffic."
	}
	return "no answer", "Check that the routers on the path have a route to the subnet of the address, " +
		"and that no firewall blocks the traffic."
}

// whyStalled returns the most likely reason why the packets that follow the SYN of a connection do not arrive, and the
// advice. A stateful firewall drops them as invalid if the SYN-ACK has bypassed it.
func (c *checker) whyStalled() (text, fix string) {
	if c.iface != "" || c.runsOnNode() {
		return "nothing after the handshake is acknowledged",
			"Check that no firewall blocks the traffic, and that the Pods still accept connections. " + c.podsFix()
	}
	if c.inSubnetOfNode() {
		return "this host is in the nodes' subnet, so replies bypass the router, " +
				"whose stateful firewall then drops the connection",
			"Exempt the pool from connection tracking on the router, or let it masquerade these clients. " +
				"Or put clients and nodes into different subnets, or announce an IP of their subnet with an " +
				"L2Advertisement."
	}
	if problem, fix := c.view.ReturnPathProblem(c.svc.Key, c.Address, c.owner); problem != "" {
		return problem, fix
	}
	return "replies probably bypass a stateful firewall, which then drops the connection",
		"Route the nodes' replies through that firewall, or exempt the pool from its connection tracking. " +
			"If there is none, check that the Pods still accept connections."
}

// inSubnetOfNode reports whether a node is on-link for this host's source IP, and so replies to it directly.
func (c *checker) inSubnetOfNode() bool {
	onLink := func(ip netip.Addr) bool {
		source, iface, _ := c.net.Route(ip)
		return iface != "" && source == c.source
	}
	return slices.ContainsFunc(c.view.Snapshot.Nodes, func(n model.Node) bool {
		return slices.ContainsFunc(n.Addresses, onLink)
	})
}

// blockedBySourceRanges reports whether the Service's loadBalancerSourceRanges exclude this host.
func (c *checker) blockedBySourceRanges() bool {
	var ranges []string
	for _, cidr := range c.view.Objects[c.svc.Key].Spec.LoadBalancerSourceRanges {
		// kube-proxy applies only the ranges of the VIP's family.
		if isV6 := strings.Contains(cidr, ":"); isV6 == c.Address.Is6() {
			ranges = append(ranges, strings.TrimSpace(cidr))
		}
	}
	return len(ranges) > 0 && !ctl.AnyContains(ranges, c.source)
}

// podsFix returns the advice to test the Service's Pods directly.
func (c *checker) podsFix() string {
	return fmt.Sprintf("Try each Pod from a node: kubectl get endpointslices -n %s -l kubernetes.io/service-name=%s",
		c.svc.Key.Namespace, c.svc.Key.Name)
}

// Print writes checks in the given format.
func Print(w io.Writer, checks []Check, format render.Format) error {
	if format.Encode != nil {
		return format.Encode(w, map[string]any{"checks": checks})
	}
	var blocks []string
	for _, c := range checks {
		title := c.Service
		if c.Address.IsValid() {
			title += " " + c.Address.String()
		}
		var lines []string
		for _, s := range c.Steps {
			lines = append(lines, fmt.Sprintf("%s\t%s\t%s", s.Name, s.Result, s.Text))
			if s.Fix != "" {
				lines = append(lines, " \t \t"+s.Fix)
			}
		}
		blocks = append(blocks, title+"\n"+render.Aligned(lines))
	}
	if blocks == nil {
		blocks = []string{"There is no Service of type LoadBalancer to check.\n"}
	}
	_, err := io.WriteString(w, strings.Join(blocks, "\n"))
	return err
}

// hasBalanceALB reports whether a node has a bond that answers for its own IP with the MAC address of any member.
func hasBalanceALB(v *ctl.View, node model.NodeName) bool {
	reported := v.SpeakerState(string(node)).Failover
	isALB := func(b v1beta1.BondStatus) bool { return b.Mode == string(bond.BalanceALB) }
	return reported != nil && slices.ContainsFunc(reported.Bonds, isALB)
}
