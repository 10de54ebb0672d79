// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// The defaults and limits of the CRD. That of another load balancer may be installed.
const (
	globalUnicast            = "2000::/3"
	defaultKeepOld           = 2 * time.Hour
	defaultLeases, maxLeases = 32, 250
)

// follow reads a pool that follows a prefix. It is frozen until it has one.
func (s *subject) follow(obj *v1beta1.IPAddressPool, taken *[]claim) (*model.PrefixSource, []model.Range) {
	spec, have := obj.Spec.IPv6Prefix, either(obj.Status.IPv6Prefix, v1beta1.IPv6PrefixStatus{})
	p := &model.PrefixSource{Within: prefix(cmp.Or(spec.Within, globalUnicast)), KeepOld: either(spec.KeepOldFor, metav1.Duration{Duration: defaultKeepOld}).Duration}
	p.Prefixes = model.Prefixes{Current: prefix(have.Current), Old: prefix(have.Old), OldUntil: timeOf(have.OldUntil), Unused: prefixes(have.Unused)}
	if !p.Within.Addr().Is6() || p.Within.Bits() > model.PrefixBits {
		s.fail(reason.BadAddress, "spec.ipv6Prefix.within", spec.Within, "write an IPv6 prefix of at most 64 bits, such as 2001:db8::/32")
	}
	r, err := ParseRange(spec.Suffixes)
	if err != nil || !prefix("::/64").Contains(r.To) || r.From.IsUnspecified() {
		s.fail(reason.BadAddress, "spec.ipv6Prefix.suffixes", spec.Suffixes, "write a range of the last 64 bits of addresses, such as ::1:1-::1:ff")
		return p, nil
	}
	p.Suffixes = r
	if !p.Current.IsValid() {
		s.fail(reason.NoPrefix, "spec.ipv6Prefix", "", "most nodes must have an address with /64 in the same prefix within %s, and they do not yet", p.Within)
		return p, nil
	}
	in := func(x netip.Prefix) model.Range {
		return model.Range{From: model.InPrefix(x, r.From), To: model.InPrefix(x, r.To)}
	}
	out := []model.Range{in(p.Current)}
	if other := s.claim(out[0], taken); other != "" {
		s.fail(reason.PoolOverlap, "spec.ipv6Prefix.suffixes", spec.Suffixes, "pool %q has some of %s: use other suffixes", other, out[0])
	}
	if p.Old.IsValid() && s.claim(in(p.Old), taken) == "" {
		out = append(out, in(p.Old))
	}
	return p, out
}

// lease reads a pool that leases its addresses. It leaves out those that older pools have leased.
func (s *subject) lease(obj *v1beta1.IPAddressPool, taken *[]claim) (*model.DHCPSource, []model.Range) {
	spec, have := obj.Spec.DHCP, either(obj.Status.DHCP, v1beta1.DHCPStatus{})
	p := &model.DHCPSource{Subnet: prefix(spec.Subnet), MaxLeases: min(int(cmp.Or(spec.MaxLeases, defaultLeases)), maxLeases), Client: model.NodeName(have.Client)}
	if spec.Subnet != "" && !p.Subnet.Addr().Is4() {
		s.fail(reason.BadAddress, "spec.dhcp.subnet", spec.Subnet, "write an IPv4 network such as 192.168.2.0/24")
	}
	var out []model.Range
	for _, l := range have.Leases {
		one := leaseOf(l)
		if r := (model.Range{From: one.Address, To: one.Address}); one.Address.Is4() && s.claim(r, taken) == "" {
			out = append(out, r)
		}
		p.Leases = append(p.Leases, one)
	}
	return p, out
}

// cut takes the addresses that other pools have leased out of a pool. The lease was there first, because no pool accepts one in the
// range of another. So its Service keeps the address.
func (s *subject) cut(p *model.Pool, leased []claim) {
	var rest []model.Range
	for _, r := range p.Ranges {
		var holes []model.Range
		for _, l := range leased {
			if r.Contains(l.From) {
				holes = append(holes, l.Range)
				s.note(reason.AddressLeased, "spec.addresses", l.From.String(), "pool %q has leased this address, so this pool leaves it out", l.pool)
			}
		}
		if rest = append(rest, r.Without(holes)...); holes != nil {
			p.LeasedElsewhere = append(p.LeasedElsewhere, r)
		}
	}
	p.Ranges = rest
}

// clusterID returns the UID of the namespace kube-system, which lasts as long as the cluster.
func clusterID(all []*corev1.Namespace) string {
	if i := slices.IndexFunc(all, func(n *corev1.Namespace) bool { return n.Name == metav1.NamespaceSystem }); i >= 0 {
		return string(all[i].UID)
	}
	return ""
}

// claim takes a range for the pool, or returns the pool that has a part of it.
func (s *subject) claim(r model.Range, taken *[]claim) string {
	at, found := slices.BinarySearchFunc(*taken, r, claim.compare)
	if found {
		return (*taken)[at].pool
	}
	*taken = slices.Insert(*taken, at, claim{r, s.name})
	return ""
}

// SpeakerObservations reads what the speakers say of the network, sorted by node. A speaker says nothing if Kubernetes has
// lost its node, or if only others report it. It is listed, so that the other one of two does not decide alone.
func SpeakerObservations(o Objects) (out []dynamic.NodeReport) {
	reports := Reports(Objects{ConfigurationStates: o.ConfigurationStates, Nodes: o.Nodes})
	dead := reports.Dead()
	for _, n := range o.Nodes {
		node := model.NodeName(n.Name)
		if speaker := reports.Speakers[node]; speaker == nil && dead[node] || speaker != nil && speaker.KubeletLost {
			out = append(out, dynamic.NodeReport{Node: node, Dead: true})
		}
	}
	for _, s := range o.ConfigurationStates {
		node := model.NodeName(s.Labels[api.LabelNodeName])
		if speaker := reports.Speakers[node]; speaker == nil || speaker.KubeletLost {
			continue
		}
		w := dynamic.NodeReport{
			Node: node, Dead: dead[node], Subnets: prefixes(s.Status.Subnets), Preferred: prefixes(s.Status.PreferredPrefixes), Leases: map[string][]model.Lease{},
		}
		for pool, leases := range s.Status.Leases { // into another map
			for _, l := range leases {
				w.Leases[pool] = append(w.Leases[pool], leaseOf(l))
			}
		}
		out = append(out, w)
	}
	slices.SortFunc(out, func(a, b dynamic.NodeReport) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

func leaseOf(l v1beta1.Lease) model.Lease {
	namespace, name, _ := strings.Cut(l.Service, "/")
	address, _ := netip.ParseAddr(l.Address) // it may be empty
	server, _ := netip.ParseAddr(l.Server)
	return model.Lease{
		Service: model.ServiceKey{Namespace: namespace, Name: name}, MAC: l.MAC, Address: address, Server: server,
		Since: timeOf(l.Since), Until: timeOf(l.Until), Problem: l.Problem,
	}
}

func timeOf(t *metav1.Time) time.Time { return either(t, metav1.Time{}).Time }

// prefix returns the zero value for a text that is no prefix.
func prefix(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text)
	return p.Masked()
}

func prefixes(texts []string) (out []netip.Prefix) {
	for _, text := range texts {
		out = append(out, prefix(text))
	}
	return out
}
