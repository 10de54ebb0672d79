// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// renumbering moves IPs into the current prefix of their pool, preserving the suffix (the last 64 bits). For example,
// 2001:db8:a::1:7 becomes 2001:db8:b::1:7 when the prefix changes to 2001:db8:b::/64.
type renumbering struct {
	// pools are all pools of the original snapshot. Their ranges include those in old prefixes.
	pools []model.Pool
}

// apply makes s look as if the current prefixes had always been the only ones. It modifies the
// elements of s.Pools, s.Services and s.Reservations, but no slice within them.
func (n renumbering) apply(s *model.Snapshot) {
	for i := range s.Pools {
		if p := &s.Pools[i]; p.Prefix != nil {
			p.Ranges = filter(p.Ranges, func(r model.Range) bool { return p.Prefix.Current.Contains(r.From) })
		}
	}
	for i := range s.Services {
		n.applyToService(&s.Services[i])
	}
	s.Remembered = slices.Clone(s.Remembered)
	for i := range s.Remembered {
		s.Remembered[i].Addresses = n.currentAll(s.Remembered[i].Addresses, nil)
	}
	for i := range s.Reservations {
		r := &s.Reservations[i]
		r.Addresses = n.currentAll(r.Addresses, nil)
		r.Held = slices.Clone(r.Held)
		for j := range r.Held {
			r.Held[j].Address = n.current(r.Held[j].Address, nil)
		}
	}
}

func (n renumbering) applyToService(svc *model.Service) {
	svc.RestoredIPs = n.currentAll(svc.RestoredIPs, svc)
	svc.Request.Addresses = n.currentAll(svc.Request.Addresses, svc)
	svc.Assigned = n.currentAll(svc.Assigned, svc) // last, because current reads it
}

// currentAll applies current to a list of IPs, and removes duplicates.
func (n renumbering) currentAll(ips []netip.Addr, svc *model.Service) []netip.Addr {
	var out []netip.Addr
	for _, ip := range ips {
		if renumbered := n.current(ip, svc); !slices.Contains(out, renumbered) {
			out = append(out, renumbered)
		}
	}
	return out
}

// current returns ip in the current prefix of the pool that has its suffix. It returns any other IP
// unchanged. ip may be a bare suffix such as ::1:7. svc is the Service that has or requests ip, or nil.
func (n renumbering) current(ip netip.Addr, svc *model.Service) netip.Addr {
	if ip.Is4() {
		return ip
	}
	out := ip
	for i := range n.pools {
		p := &n.pools[i]
		hasSuffix := p.Prefix != nil && hasSuffixOf(p.Prefix, ip)
		switch {
		case p.Contains(ip) && hasSuffix:
			return model.InPrefix(p.Prefix.Current, ip)
		case p.Contains(ip):
			return ip
		case hasSuffix && out == ip && mayBeFromPool(svc, ip, p.Name):
			out = model.InPrefix(p.Prefix.Current, ip) // unless a later pool contains ip
		}
	}
	return out
}

// hasSuffixOf reports whether the source has a current prefix, and ip is one of its suffixes:
// either bare, or in a prefix that the pool may follow.
func hasSuffixOf(source *model.PrefixSource, ip netip.Addr) bool {
	suffix := model.InPrefix(netip.PrefixFrom(netip.IPv6Unspecified(), 0), ip)
	prefixMatches := ip == suffix || source.Within.Contains(ip)
	return source.Current.IsValid() && prefixMatches && source.Suffixes.Contains(suffix)
}

// mayBeFromPool reports whether an IP that lies outside all pools may be renumbered into the named pool. An assigned IP
// must have come from that pool. Any other IP qualifies unless svc requests a different pool. If svc is nil, the result
// is true.
func mayBeFromPool(svc *model.Service, ip netip.Addr, pool string) bool {
	switch {
	case svc == nil:
		return true
	case slices.Contains(svc.Assigned, ip):
		return slices.Contains(svc.AssignedPools, pool)
	}
	return svc.Request.Pool == "" || svc.Request.Pool == pool
}

// keepOldIPs lets a Service keep its IP in the old prefix, as long as it has the same suffix in the current one.
func (n renumbering) keepOldIPs(d *ipam.Decision, svc *model.Service) {
	for _, ip := range svc.Assigned {
		if !n.inOldPrefix(ip) || slices.Contains(d.Addresses, ip) {
			continue
		}
		if slices.Contains(d.Addresses, n.current(ip, svc)) {
			d.Addresses = append(d.Addresses, ip)
			d.Reason.Text += fmt.Sprintf("; %s is kept until the old prefix expires", ip)
		}
	}
}

// inOldPrefix reports whether a pool contains ip in its old prefix.
func (n renumbering) inOldPrefix(ip netip.Addr) bool {
	return slices.ContainsFunc(n.pools, func(p model.Pool) bool {
		return p.Prefix != nil && p.Prefix.Old.Contains(ip) && p.Contains(ip)
	})
}
