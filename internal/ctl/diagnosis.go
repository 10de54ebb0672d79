// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// RouterPolicyHint says where to look for a route that was sent. BGP does not acknowledge routes.
const RouterPolicyHint = "Herald cannot see whether a router accepts a route. If one is missing, check the router's " +
	"inbound policy: FRR rejects all eBGP routes without one (bgp ebgp-requires-policy)."

// FixOf returns the standard advice for a reason, or "" if there is none.
func FixOf(code reason.Code) string {
	info, _ := reason.Lookup(code)
	return info.Fix
}

// ReturnPathProblem says why asymmetric routing on a VIP's owner may keep clients behind a router from reaching the
// VIP, and how to fix that. The problem is "" if none is known.
func (v *View) ReturnPathProblem(key model.ServiceKey, vip netip.Addr, node model.NodeName) (problem, fix string) {
	n := v.Snapshot.Node(node)
	if n == nil {
		return "", ""
	}
	state := v.SpeakerState(string(node))
	ad := v.Announce.ReturnPath(key, vip, n) // the L2Advertisement that names a gateway, if any
	switch {
	case AnyContains(state.StrictRPFSubnets, vip):
		problem = fmt.Sprintf("%s drops requests for %s that come through a router: "+
			"the interface has rp_filter=1, and lacks the default route", node, vip)
		fix = "Set net.ipv4.conf.INTERFACE.rp_filter=2 on the nodes."
	case ad != nil && state.Rules == nil: // only a speaker with NET_ADMIN reports Rules
		problem = fmt.Sprintf("%s does not use the gateway of L2Advertisement %s", node, ad.Name)
		fix = "Set speaker.netAdmin: true in the chart values."
	case ad != nil && v.unsupported(node, model.PolicyRouting) != "":
		problem = fmt.Sprintf("%s: %s", node, v.unsupported(node, model.PolicyRouting))
	case ad != nil && state.Rules.Problem != "":
		problem = fmt.Sprintf("%s: %s", node, state.Rules.Problem)
	case ad == nil && AnyContains(state.SecondarySubnets, vip):
		problem = fmt.Sprintf("replies from %s to clients behind a router leave %s by its default route, "+
			"which is on another interface; a firewall may drop them", vip, node)
		fix = fmt.Sprintf("Unless the nodes already route these replies, "+
			"set the L2Advertisement's spec.%s to the router. This requires speaker.netAdmin.", gatewayField(vip))
	}
	return problem, fix
}

// gatewayField names the field of an L2Advertisement that holds the gateway for the family of an IP.
func gatewayField(ip netip.Addr) string {
	if model.FamilyOf(ip) == model.IPv6 {
		return "gatewayV6"
	}
	return "gateway"
}

// NeedsAttention reports whether a reason comes with a fix. Besides failures, that includes warnings, which leave their
// condition True.
func NeedsAttention(why reason.Reason) bool { return FixOf(why.Code) != "" }

// Announced reports whether some node announces a part, with either protocol, according to the speakers. A part is the
// IPs of a Service that are announced together, usually all of them. Routes that routers keep during a graceful restart
// count too.
func (v *View) Announced(id model.Part) bool {
	advertises := func(p announce.Path) bool { return p.Announces() }
	return len(v.Owners(id)) > 0 || slices.ContainsFunc(v.BGPPaths[id], advertises) || v.RestartingNode(id) != ""
}

// RestartingNode returns the node whose routes to a part routers keep while its speaker restarts, or the empty name.
// It relies on the controller, which removes the restart time from the Service when that is over. A speaker that is
// ready has finished restarting, so an upgrade does not succeed on routes that are about to expire.
func (v *View) RestartingNode(id model.Part) model.NodeName {
	last := v.recordedAnnouncer(id)
	if last.RestartTime == 0 || v.Down(api.ComponentController, "") {
		return ""
	}
	isReadySpeaker := func(p cluster.ComponentPod) bool {
		return p.Component == api.ComponentSpeaker && p.Node == string(last.Node) && p.Ready
	}
	if announce.PathOf(v.BGPPaths[id], last.Node) == nil || slices.ContainsFunc(v.Cluster.Pods, isReadySpeaker) {
		return ""
	}
	return last.Node
}

// WhyUnreachable reports whether a part is unreachable, and why. It may run for thousands of Services, so unlike
// heraldctl explain, it relies on the heraldlb.io/Announced condition instead of examining each node.
func (v *View) WhyUnreachable(svc Part) (why reason.Reason, unreachable bool) {
	d := v.IPAM.DecisionOf(svc.Key)
	if d.Reason.Code == reason.OtherLoadBalancer {
		return reason.Reason{}, false
	}
	if svc.Contested { // another controller keeps writing its own IPs to the status
		return d.Reason, true
	}
	if len(svc.Assigned) == 0 {
		return v.whyNoIP(d), true
	}
	if v.Cluster.NoSpeakers {
		return reason.Reason{}, false
	}
	if failure := v.AnnouncementFailure(svc.ID); failure.Code != "" {
		return failure, true
	}
	if v.Announced(svc.ID) {
		return reason.Reason{}, false
	}
	return v.whyNotAnnounced(svc.ID), true
}

// whyNoIP says why a Service has no IP in its status. d is the allocator's decision for the Service.
func (v *View) whyNoIP(d *ipam.Decision) reason.Reason {
	if cause := status.Emptied(v.Objects[d.Key], d); cause != "" {
		return reason.New(reason.NoAddress, "it was just restored, or %s", cause)
	}
	if len(d.Addresses) > 0 {
		return reason.New(reason.NoAddress, "the controller has not assigned %s yet", render.Enumerate(d.Addresses, 2))
	}
	return d.Reason
}

// Verdict says why the plan lets no node announce a part. The code is empty if some node may.
func (v *View) Verdict(id model.Part) reason.Reason {
	if v.Announce.PartCoveredByBGP(id) {
		return v.Announce.Verdict(announce.ProtocolBGP, id)
	}
	return v.Announce.Verdict(announce.ProtocolL2, id)
}

// whyNotAnnounced says why no node announces a part that has an IP. The code is empty if the reason is unknown.
func (v *View) whyNotAnnounced(id model.Part) reason.Reason {
	if why := v.Verdict(id); why.Code != "" {
		return why
	}
	if v.NoSpeakerReady(id) {
		return reason.New(reason.NoSpeaker, "no eligible node has a working speaker")
	}
	return reason.Reason{Text: "no node reports announcing the Service"}
}

// BGPOnlyInSubnet warns about an IP of a part that is in a node's subnet, but is advertised only with BGP. It returns
// the zero Reason if there is none, or if the IP's pool already has that warning.
func (v *View) BGPOnlyInSubnet(p Part) reason.Reason {
	if len(v.BGPPaths[p.ID]) == 0 {
		return reason.Reason{}
	}
	g, hasGroup := v.Announce.Group(p.ID)
	whole, _ := v.Service(p.Key)
	for _, ip := range p.Assigned {
		answered := (hasGroup && g.Has(ip)) || v.Announce.IsNodeIP(ip)
		subnet := v.outcomes.NarrowestSubnet(ip)
		if answered || !subnet.IsValid() || v.poolWarnsOfBGPOnly(v.PoolOf(whole, slices.Index(whole.Assigned, ip))) {
			continue
		}
		return reason.New(reason.BGPOnlyInSubnet,
			"it is advertised only with BGP, so it is unreachable from its own subnet, %s: "+
				"select it in an L2Advertisement, or use an IP outside the subnet", subnet)
	}
	return reason.Reason{}
}

func (v *View) poolWarnsOfBGPOnly(pool string) bool {
	return slices.ContainsFunc(v.Problems, func(p snapshot.Problem) bool {
		return p.Name == pool && p.Reason.Code == reason.BGPOnlyInSubnet
	})
}

// AnyContains reports whether one of the CIDRs contains an IP. Invalid CIDRs contain nothing.
func AnyContains(cidrs []string, ip netip.Addr) bool {
	return slices.ContainsFunc(cidrs, func(cidr string) bool {
		prefix, err := netip.ParsePrefix(cidr)
		return err == nil && prefix.Contains(ip)
	})
}
