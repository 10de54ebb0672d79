// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Defaults and limits of dynamic pools. The CRD has them too, but MetalLB's CRD may be installed instead.
const (
	globalUnicast    = "2000::/3"
	defaultKeepOld   = 2 * time.Hour
	defaultMaxLeases = 32
	highestMaxLeases = 250
)

// prefixSource converts a pool that follows an IPv6 prefix, and returns and claims its ranges in the current and the
// old prefix. The old prefix is the one from before the network was renumbered. The pool assigns no IPs until the
// controller has written a prefix to its status.
func (v *validator) prefixSource(
	spec *v1beta1.IPv6Prefix, observed *v1beta1.IPv6PrefixStatus, claimed *rangeClaims,
) (*model.PrefixSource, []model.Range) {
	status := ptr.Deref(observed, v1beta1.IPv6PrefixStatus{})
	source := &model.PrefixSource{
		Within:  prefixOrZero(cmp.Or(spec.Within, globalUnicast)),
		KeepOld: durationOr(spec.KeepOldFor, defaultKeepOld),
		Prefixes: model.Prefixes{
			Current:  prefixOrZero(status.Current),
			Old:      prefixOrZero(status.Old),
			OldUntil: timeOrZero(status.OldUntil),
			Unused:   parsePrefixes(status.Unused),
		},
	}
	if !source.Within.Addr().Is6() || source.Within.Bits() > model.PrefixBits {
		v.fail(reason.BadAddress, "spec.ipv6Prefix.within", spec.Within,
			"must be an IPv6 prefix of at most 64 bits, such as 2001:db8::/32")
	}
	suffixes, err := ParseRange(spec.Suffixes)
	if err != nil || !netip.MustParsePrefix("::/64").Contains(suffixes.To) || suffixes.From.IsUnspecified() {
		v.fail(reason.BadAddress, "spec.ipv6Prefix.suffixes", spec.Suffixes,
			"must be a range of 64-bit suffixes, such as ::1:1-::1:ff")
		return source, nil
	}
	source.Suffixes = suffixes
	if !source.Current.IsValid() {
		// The controller looks for a prefix only once it has accepted the spec.
		v.report(reason.NoPrefix, "spec.ipv6Prefix", "",
			"waiting for most nodes to have an address in the same /64 prefix within %s", source.Within)
		return source, nil
	}

	current := rangeInPrefix(source.Current, suffixes)
	ranges := []model.Range{current}
	if other, overlaps := claimed.claim(current, v.name); overlaps {
		v.fail(reason.PoolOverlap, "spec.ipv6Prefix.suffixes", spec.Suffixes,
			"pool %q overlaps %s: use different suffixes", other.pool, current)
	}
	if source.Old.IsValid() {
		old := rangeInPrefix(source.Old, suffixes)
		if _, overlaps := claimed.claim(old, v.name); !overlaps {
			ranges = append(ranges, old)
		}
	}
	return source, ranges
}

// rangeInPrefix returns the IPs that consist of a /64 prefix and one of the suffixes.
func rangeInPrefix(prefix netip.Prefix, suffixes model.Range) model.Range {
	return model.Range{From: model.InPrefix(prefix, suffixes.From), To: model.InPrefix(prefix, suffixes.To)}
}

// dhcpSource converts a pool that leases its IPs by DHCP, and returns and claims one range for each lease. It omits the
// IPs that older pools have leased.
func (v *validator) dhcpSource(
	spec *v1beta1.DHCP, observed *v1beta1.DHCPStatus, leased *rangeClaims,
) (*model.DHCPSource, []model.Range) {
	status := ptr.Deref(observed, v1beta1.DHCPStatus{})
	source := &model.DHCPSource{
		Subnet:    prefixOrZero(spec.Subnet),
		MaxLeases: min(int(cmp.Or(spec.MaxLeases, defaultMaxLeases)), highestMaxLeases),
		Clients:   nodeNames(status.Clients),
	}
	if spec.Subnet != "" && !source.Subnet.Addr().Is4() {
		v.fail(reason.BadAddress, "spec.dhcp.subnet", spec.Subnet, "must be an IPv4 subnet such as 192.168.2.0/24")
	}
	var ranges []model.Range
	for _, l := range status.Leases {
		lease := parseLease(l)
		source.Leases = append(source.Leases, lease)
		if !lease.Address.Is4() {
			continue
		}
		r := model.Range{From: lease.Address, To: lease.Address}
		if _, overlaps := leased.claim(r, v.name); !overlaps {
			ranges = append(ranges, r)
		}
	}
	return source, ranges
}

// excludeLeased removes the IPs that DHCP pools have leased from the ranges of p. A DHCP pool never accepts a lease
// inside another pool, so in an overlap the lease must predate the range, and its Service keeps the IP.
func (v *validator) excludeLeased(p *model.Pool, leased rangeClaims) {
	var remaining []model.Range
	for _, r := range p.Ranges {
		var holes []model.Range
		for _, l := range leased {
			if r.Contains(l.From) {
				holes = append(holes, l.Range)
				v.report(reason.AddressLeased, "spec.addresses", l.From.String(),
					"pool %q has leased this address, so this pool excludes it", l.pool)
			}
		}
		remaining = append(remaining, r.Without(holes)...)
		if len(holes) > 0 {
			p.LeasedElsewhere = append(p.LeasedElsewhere, r)
		}
	}
	p.Ranges = remaining
}

// clusterID returns the UID of the kube-system namespace, which lasts as long as the cluster.
func clusterID(namespaces []*corev1.Namespace) string {
	for _, n := range namespaces {
		if n.Name == metav1.NamespaceSystem {
			return string(n.UID)
		}
	}
	return ""
}

// SpeakerObservations returns the subnets, IPv6 prefixes and DHCP leases that each speaker reports, sorted by node.
//
// A node is listed as dead, without observations, if its kubelet is unreachable or if its speaker is known only from
// other speakers' reports. It still counts towards the cluster's size, so that the survivor in a two-node cluster is
// not mistaken for a single-node cluster.
func SpeakerObservations(o Objects) []dynamic.NodeReport {
	reports := Reports(Objects{ConfigurationStates: o.ConfigurationStates, Nodes: o.Nodes})
	dead := reports.Dead()
	var out []dynamic.NodeReport
	for _, n := range o.Nodes {
		node := model.NodeName(n.Name)
		speaker := reports.Speakers[node]
		reportedByOthers := speaker == nil && dead[node]
		kubeletLost := speaker != nil && speaker.KubeletLost
		if reportedByOthers || kubeletLost {
			out = append(out, dynamic.NodeReport{Node: node, Dead: true})
		}
	}
	for _, s := range o.ConfigurationStates {
		node := model.NodeName(s.Labels[api.LabelNodeName])
		if speaker := reports.Speakers[node]; speaker == nil || speaker.KubeletLost {
			continue
		}
		out = append(out, dynamic.NodeReport{
			Node:      node,
			Dead:      dead[node],
			Subnets:   parsePrefixes(s.Status.Subnets),
			Preferred: parsePrefixes(s.Status.PreferredPrefixes),
			Leases:    parseLeasesByPool(s.Status.Leases),
		})
	}
	slices.SortFunc(out, func(a, b dynamic.NodeReport) int { return cmp.Compare(a.Node, b.Node) })
	return out
}

func parseLeasesByPool(byPool map[string][]v1beta1.Lease) map[string][]model.Lease {
	out := map[string][]model.Lease{}
	for pool, leases := range byPool {
		for _, l := range leases {
			out[pool] = append(out[pool], parseLease(l))
		}
	}
	return out
}

func parseLease(l v1beta1.Lease) model.Lease {
	address, _ := netip.ParseAddr(l.Address) // it may be empty
	server, _ := netip.ParseAddr(l.Server)
	unconfirmed, _ := netip.ParseAddr(l.Unconfirmed)
	return model.Lease{
		Service:     parseServiceKey(l.Service),
		MAC:         l.MAC,
		Address:     address,
		Server:      server,
		Since:       timeOrZero(l.Since),
		Until:       timeOrZero(l.Until),
		Unconfirmed: unconfirmed,
		Problem:     l.Problem,
	}
}

func timeOrZero(t *metav1.Time) time.Time { return ptr.Deref(t, metav1.Time{}).Time }

// prefixOrZero parses a CIDR, and clears its host bits. It returns the zero value for an empty or malformed text.
func prefixOrZero(text string) netip.Prefix {
	p, _ := netip.ParsePrefix(text)
	return p.Masked()
}

// parsePrefixes applies prefixOrZero to each text.
func parsePrefixes(texts []string) []netip.Prefix {
	var out []netip.Prefix
	for _, text := range texts {
		out = append(out, prefixOrZero(text))
	}
	return out
}
