// SPDX-License-Identifier: Apache-2.0

package ctl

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

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
)

// Network is the way of a client from this machine (internal/driver/netcheck). It is used concurrently.
type Network interface {
	// Route returns the address from which this machine sends to another one, and the interface if the other one is in its network.
	Route(to netip.Addr) (from netip.Addr, link string, err error)
	// Resolve returns all MAC addresses that answer ARP or NDP for each of some addresses of one family.
	Resolve(link string, addresses []netip.Addr) (map[netip.Addr][]string, error)
	// Connect opens a TCP connection, and closes it.
	Connect(ctx context.Context, to netip.AddrPort) error
}

// Result is how a Step has ended.
type Result string

// The results.
const (
	Passed  Result = "ok"
	Failed  Result = "failed"
	Skipped Result = "skipped"
)

// Step is one part of the way to an address.
type Step struct {
	// Name is "Herald", "route", "ARP", "NDP", or a port such as "TCP/80".
	Name   string `json:"name"`
	Result Result `json:"result"`
	Text   string `json:"text"`
	Fix    string `json:"fix,omitempty"`
}

// Check is the way to one address of a Service. A Service without an address has one Check, without Address.
type Check struct {
	Service string     `json:"service"`
	Address netip.Addr `json:"address,omitzero"`
	Failed  bool       `json:"failed"`
	Steps   []Step     `json:"steps"`
}

const (
	// checksAtOnce bounds the addresses that are checked at the same time.
	checksAtOnce = 32
	// connections is how many are made to each port: one Pod of several may fail.
	connections = 3
)

// Check tests a Service, or with the zero key all that Herald serves in a namespace (empty: in any).
func (v *View) Check(ctx context.Context, net Network, namespace string, key model.ServiceKey) ([]Check, error) {
	if _, ours := v.service(key); !ours && v.objects[key] != nil {
		return nil, fmt.Errorf("the Service %s is not Herald's: heraldctl explain service %[1]s says why", key)
	} else if !ours && key.Name != "" {
		return nil, v.notFound(key)
	}
	var walks []*walk
	reached := v.reached()
	for _, obj := range v.cluster.Services {
		svc, ours := v.service(model.ServiceKey{Namespace: obj.Namespace, Name: obj.Name})
		if !ours || key.Name != "" && svc.Key != key || key.Name == "" && namespace != "" && obj.Namespace != namespace {
			continue
		}
		for i := range max(1, len(svc.Assigned)) {
			w := &walk{view: v, net: net, svc: svc, Check: Check{Service: svc.Key.String()}}
			if walks = append(walks, w); len(svc.Assigned) > 0 {
				w.Address = svc.Assigned[i]
			}
			w.listen(reached[svc.Key])
		}
	}
	var g errgroup.Group
	g.SetLimit(checksAtOnce)
	out := make([]Check, len(walks))
	for i, w := range walks {
		g.Go(func() error {
			w.run(ctx)
			out[i] = w.Check
			return ctx.Err()
		})
	}
	return out, g.Wait()
}

// walk makes one Check.
type walk struct {
	Check
	view  *View
	net   Network
	svc   *model.Service
	owner model.NodeName // answers for the address, says Herald; empty: no node does
	from  netip.Addr
	link  string
}

func (w *walk) step(name string, r Result, fix, format string, args ...any) {
	w.Steps, w.Failed = append(w.Steps, Step{name, r, fmt.Sprintf(format, args...), fix}), w.Failed || r == Failed
}

// listen notes what Herald says.
func (w *walk) listen(reached bool) {
	v, key := w.view, w.svc.Key
	if g, ok := v.announce.Group(key); ok && g.Has(w.Address) && len(v.owners(key)) > 0 {
		w.owner = model.NodeName(v.owners(key)[0].node)
	}
	switch why, bad := v.whyUnreachable(w.svc, reached, condition(v.objects[key], api.ConditionAnnounced)); {
	case bad:
		w.step("Herald", Failed, "heraldctl explain service "+key.String(), "%s", why.Text)
	case w.owner != "":
		w.step("Herald", Passed, "", "says that %s answers", w.owner)
	case reached:
		w.step("Herald", Passed, "", "says that routers have a route")
	default:
		w.step("Herald", Skipped, "", "another load balancer has given the address")
	}
}

func (w *walk) run(ctx context.Context) {
	if !w.Address.IsValid() || ctx.Err() != nil || !w.route() {
		return
	}
	for _, p := range w.svc.Ports {
		if name := fmt.Sprintf("%s/%d", p.Protocol, p.Number); p.Protocol == "TCP" {
			w.connect(ctx, name, netip.AddrPortFrom(w.Address, p.Number))
		} else {
			w.step(name, Skipped, "", "only TCP can be tested without knowing the protocol of the Pods")
		}
	}
}

// route looks for the way to the address, and reports whether connections may work.
func (w *walk) route() bool {
	var err error
	w.from, w.link, err = w.net.Route(w.Address)
	switch {
	case err != nil:
		w.step("route", Failed, "Give this machine a route to the address, or run the check on a client that has one.", "no route from here")
		return false
	case w.from == w.Address || slices.ContainsFunc(w.view.snap.Nodes, func(n model.Node) bool { return slices.Contains(n.Addresses, w.from) }):
		w.step("route", Skipped, "", "this machine is a node, so its own kube-proxy takes the connections: run the check on a client, too")
	case w.link == "":
		w.step("route", Passed, "", "from %s through a router", w.from)
	default:
		w.step("route", Passed, "", "from %s on %s, in the same network", w.from, w.link)
		return w.resolve()
	}
	return true
}

// resolve compares who answers for the address with what Herald says. It reports whether connections may work.
func (w *walk) resolve() bool {
	name, asked := "ARP", []netip.Addr{w.Address}
	if w.Address.Is6() {
		name = "NDP"
	}
	for _, n := range w.view.snap.Nodes {
		for _, a := range n.Addresses {
			if from, link, _ := w.net.Route(a); n.Name == w.owner && link == w.link && from == w.from {
				asked = append(asked, a)
			}
		}
	}
	answers, err := w.net.Resolve(w.link, asked)
	macs, own := answers[w.Address], answers[asked[len(asked)-1]]
	switch {
	case err != nil:
		w.step(name, Skipped, "", "needs root on Linux (%v)", err)
	case len(macs) == 0 && w.owner == "" && w.Steps[0].Result == Failed:
		w.step(name, Skipped, "", "no machine answers, as Herald says")
	case len(macs) == 0 && w.owner == "":
		w.step(name, Skipped, "", "no machine answers: without a route to the address, clients in its network need an L2Advertisement")
	case len(macs) == 0:
		w.step(name, Failed, `See whether the node is in this network. If it is a virtual machine, let it answer for other addresses: "MAC spoofing", `+
			`"promiscuous mode", or "allowed address pairs" in OpenStack.`, "the answers of %s do not arrive", w.owner)
		return false
	case len(macs) > 1:
		w.step(name, Failed, "Find the other machine. If all of them are nodes, and kube-proxy runs in IPVS mode, set strictARP: true.",
			"several machines answer: %s", enumerate(macs, 5))
	case len(asked) == 1 || len(own) == 0:
		w.step(name, Passed, "", "%s answers; it is not known whose MAC address that is", macs[0])
	case !slices.Contains(own, macs[0]):
		w.step(name, Failed, "Find the machine with this MAC address. It may be another card of the node in the same network, or a proxy for ARP.",
			"%s answers, but with another MAC address: %s, and the node has %s", w.owner, macs[0], own[0])
	default:
		w.step(name, Passed, "", "%s answers with %s", w.owner, macs[0])
	}
	return true
}

func (w *walk) connect(ctx context.Context, name string, to netip.AddrPort) {
	errs := make([]error, connections)
	var g errgroup.Group
	for i := range errs {
		g.Go(func() error { errs[i] = w.net.Connect(ctx, to); return errs[i] })
	}
	err := g.Wait()
	ranges := slices.DeleteFunc(slices.Clone(w.view.objects[w.svc.Key].Spec.LoadBalancerSourceRanges), func(text string) bool {
		return strings.Contains(text, ":") != to.Addr().Is6() // kube-proxy only looks at those of the address's family
	})
	allows := func(text string) bool { p, _ := netip.ParsePrefix(strings.TrimSpace(text)); return p.Contains(w.from) }
	pods := fmt.Sprintf("Try each Pod from a node: kubectl get endpointslices -n %s -l kubernetes.io/service-name=%s", w.svc.Key.Namespace, w.svc.Key.Name)
	astray, advice := w.view.returnPath(w.svc.Key, w.Address, w.owner)
	switch {
	case err == nil:
		w.step(name, Passed, "", "connected")
	case slices.Contains(errs, nil):
		w.step(name, Failed, pods, "some connections fail")
	case w.Steps[0].Result == Failed:
		w.step(name, Failed, "", "no connection, as Herald says")
	case errors.Is(err, syscall.ECONNREFUSED): // kube-proxy drops what the ranges do not allow
		w.step(name, Failed, "See whether the Pods listen on targetPort. "+pods, "refused")
	case len(ranges) > 0 && !slices.ContainsFunc(ranges, allows):
		w.step(name, Failed, "If this machine is a client, add its address there. Behind NAT, the translated address counts.",
			"refused by loadBalancerSourceRanges, which do not have %s", w.from)
	case w.link == "" && astray != "":
		w.step(name, Failed, advice, "no answer: %s", astray)
	case w.link == "" && !w.view.announce.CoveredByBGP(w.svc.Key):
		w.step(name, Failed, "See whether the routers on the way have a route to the network of the address, and whether a firewall is in the way.", "no answer")
	case w.link == "":
		w.step(name, Failed, "See whether the routers on the way have a route to the address (heraldctl bgp explain), and whether a firewall is in the way.", "no answer")
	default:
		w.step(name, Failed, "See whether a firewall or a NetworkPolicy is in the way, whether kube-proxy runs on the node, and whether targetPort names a port of the Pods. "+pods, "no answer")
	}
}

// PrintChecks writes checks as table (text for people), json or yaml.
func PrintChecks(w io.Writer, checks []Check, format string) error {
	if format != "table" && format != "wide" {
		return encode(w, format, map[string]any{"checks": checks})
	}
	var blocks []string
	for _, c := range checks {
		title, lines := c.Service, []string(nil)
		if c.Address.IsValid() {
			title += " " + c.Address.String()
		}
		for _, s := range c.Steps {
			if lines = append(lines, fmt.Sprintf("%s\t%s\t%s", s.Name, s.Result, s.Text)); s.Fix != "" {
				lines = append(lines, " \t \t"+s.Fix)
			}
		}
		blocks = append(blocks, title+"\n"+aligned(lines))
	}
	if blocks == nil {
		blocks = []string{"There is no Service of type LoadBalancer to check.\n"}
	}
	_, err := io.WriteString(w, strings.Join(blocks, "\n"))
	return err
}
