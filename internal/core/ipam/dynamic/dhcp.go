// SPDX-License-Identifier: Apache-2.0

package dynamic

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/reason"
)

// turn is how long each node may ask while requests fail.
const turn = time.Minute

// grace is how long a Service keeps an address whose lease the pool has forgotten, unless the server confirms it.
const grace = 5 * time.Minute

// lender is what lend has done to a snapshot.
//
// ipam.Plan decides who may have a lease, with all its rules. For that, a pool gets placeholders in 0.0.0.0/8, where no network is.
// The middle bytes are the index of the pool. A Service that is given a placeholder waits for a lease.
type lender struct {
	pools    []model.Pool
	occupied []model.Occupied
	given    map[netip.Addr]model.ServiceKey // the first Service that got each placeholder; the lease has its name
}

// lend gives each lease that nobody uses to its Service, and fills the pools up with placeholders.
func lend(s *model.Snapshot) *lender {
	x := &lender{s.Pools, s.Occupied, map[netip.Addr]model.ServiceKey{}}
	used, services := map[netip.Addr]bool{}, map[model.ServiceKey]*model.Service{}
	for i := range s.Services {
		services[s.Services[i].Key] = &s.Services[i]
		for _, a := range s.Services[i].Assigned {
			used[a] = true
		}
	}
	for i := range s.Pools {
		p := &s.Pools[i]
		if p.DHCP == nil {
			continue
		}
		p.Frozen = p.Frozen || len(forgotten(s, p, time.Time{})) > 0 // until its status lists them
		for _, l := range p.DHCP.Leases {
			if svc := services[l.Service]; svc != nil && !svc.Deleting && p.Contains(l.Address) && !used[l.Address] && x.occupant(l.Address) == "" {
				svc.Assigned, used[l.Address] = append(slices.Clone(svc.Assigned), l.Address), true
			}
		}
		p.Ranges = slices.DeleteFunc(slices.Clone(p.Ranges), func(r model.Range) bool { return !used[r.From] })
		if room := p.DHCP.MaxLeases - len(p.Ranges); room > 0 {
			placeholder := func(n int) netip.Addr { return netip.AddrFrom4([4]byte{0, byte(i >> 8), byte(i), byte(n)}) }
			p.Ranges = slices.Insert(p.Ranges, 0, model.Range{From: placeholder(1), To: placeholder(room)})
		}
		for j := range s.Reservations {
			if r := &s.Reservations[j]; r.Pool == p.Name {
				r.Invalid = fmt.Sprintf("pool %q gets its addresses by DHCP: reserve them at the server", p.Name)
			}
		}
	}
	return x
}

// occupant says who has an address, other than a Service; empty: nobody.
func (x *lender) occupant(a netip.Addr) string {
	return find(x.occupied, func(o model.Occupied) bool { return o.Contains(a) }).By
}

// settle takes the placeholder out of a decision, and says what the server has answered.
func (x *lender) settle(r *Result, d *ipam.Decision, svc *model.Service) {
	at := slices.IndexFunc(d.Addresses, netip.Addr.Is4)
	i := slices.IndexFunc(x.pools, func(p model.Pool) bool { return at >= 0 && p.DHCP != nil && p.Contains(d.Addresses[at]) })
	if i < 0 {
		return
	}
	a, p := d.Addresses[at], &x.pools[i]
	if l := find(p.DHCP.Leases, func(l model.Lease) bool { return l.Address == a }); l.Address == a {
		if l.Problem != "" {
			d.Reason.Text += fmt.Sprintf("; its lease ends at %s, and is not renewed: %s", l.Until.UTC().Format(time.RFC3339), l.Problem)
			if d.Reason.Good() { // otherwise the condition would turn True
				d.Reason.Code = reason.LeaseNotRenewed
			}
		}
		return
	}
	if _, shared := x.given[a]; !shared {
		x.given[a], r.Waiting[p.Name] = d.Key, append(r.Waiting[p.Name], d.Key)
		r.Pools[i].IPv4.Assigned--
	}
	r.Pools[i].Services--
	d.Addresses, d.Pools = slices.Delete(d.Addresses, at, at+1), slices.DeleteFunc(d.Pools, func(name string) bool { return name == p.Name })
	if len(d.Addresses) == 0 || svc.FamilyPolicy == model.RequireDualStack && slices.Contains(d.Added, d.Addresses[0]) {
		d.Addresses, d.Pools, d.SharingTerms = nil, nil, model.SharingTerms{}
	}
	switch l := find(p.DHCP.Leases, func(l model.Lease) bool { return l.Service == x.given[a] }); {
	case p.DHCP.Client == "" && l.MAC != "":
		d.Reason = reason.New(reason.LeaseFailed, "no speaker can ask for pool %q: none runs, or no node is in spec.dhcp.subnet", p.Name)
	case l.Problem != "":
		d.Reason = reason.New(reason.LeaseFailed, "pool %q gets no lease: %s", p.Name, l.Problem)
	case x.occupant(l.Address) != "":
		d.Reason = reason.New(reason.LeaseFailed, "the leased address %s belongs to %s: take it out of the range of the server", l.Address, x.occupant(l.Address))
	case l.Address.IsValid():
		d.Reason = reason.New(reason.LeaseFailed, "other Services use %s, the lease of this name: share it with them, or use another name", l.Address)
	default:
		d.Reason = reason.New(reason.LeasePending, "pool %q asks the DHCP server for an address", p.Name)
	}
	for _, other := range d.Addresses {
		d.Reason.Text += "; has " + other.String()
	}
}

// find returns the zero value if there is no such element.
func find[T any](list []T, is func(T) bool) (out T) {
	if i := slices.IndexFunc(list, is); i >= 0 {
		return list[i]
	}
	return out
}

// nextLeases lists the leases that Services use or wait for, with the newest that is known of each. It also returns when
// the turn of the client ends, or a renewal is overdue; zero: never.
func nextLeases(s *model.Snapshot, p *model.Pool, r *Result, witnesses []NodeReport, now time.Time) (*model.DHCPSource, time.Time) {
	next, used := *p.DHCP, map[netip.Addr]bool{}
	for i := range r.Services {
		for _, a := range r.Services[i].Addresses {
			used[a] = true
		}
	}
	waiting := r.Waiting[p.Name]
	next.Leases = slices.DeleteFunc(slices.Clone(next.Leases), func(l model.Lease) bool {
		return !slices.Contains(waiting, l.Service) && (!used[l.Address] || !p.Contains(l.Address))
	})
	next.Leases = append(next.Leases, forgotten(s, p, now.Add(grace))...)
	for _, key := range waiting {
		if !slices.ContainsFunc(next.Leases, func(l model.Lease) bool { return l.Service == key }) {
			next.Leases = append(next.Leases, model.Lease{Service: key, MAC: mac(s.Cluster, p.Name, key)})
		}
	}
	slices.SortFunc(next.Leases, func(a, b model.Lease) int { return a.Service.Compare(b.Service) })
	client, until := choose(&next, witnesses, now)
	next.Client = client.Node
	for i := range next.Leases {
		l := &next.Leases[i]
		said := find(client.Leases[p.Name], func(o model.Lease) bool { return o.MAC == l.MAC })
		if said.MAC != "" {
			l.Problem = said.Problem
		}
		if said.Valid(now) && (said.Since.After(l.Since) || l.Since.After(now)) { // a time in the future proves nothing
			if why := RefusalReason(s, &model.Pool{Name: p.Name, DHCP: &next}, l, said.Address); why != "" {
				l.Problem = fmt.Sprintf("a speaker reports %s, but %s", said.Address, why)
			} else {
				l.Address, l.Server, l.Since, l.Until = said.Address, said.Server, said.Since, said.Until
			}
		}
		// A client with a slow clock reports leases that look old. They are not taken over above, but they show that it is late.
		if last := cmp.Or(said, *l); l.Problem == "" && !last.Since.IsZero() {
			if at := overdue(last); now.Before(at) {
				until = pace.Earlier(until, at)
			} else {
				l.Problem = "no speaker has got an answer in time: see that the DHCP server and a speaker run in its network, and that the clocks of the nodes are right"
			}
		}
		if !l.Valid(now) {
			*l = model.Lease{Service: l.Service, MAC: l.MAC, Problem: l.Problem}
		}
	}
	return &next, until
}

// overdue returns the time at which a renewal is late: T2 of RFC 2131 section 4.4.5.
func overdue(l model.Lease) time.Time { return l.Until.Add(-l.Until.Sub(l.Since) / 8) }

// forgotten returns leases for the addresses that Services have from a pool without a status: the pool was created again.
func forgotten(s *model.Snapshot, p *model.Pool, until time.Time) (out []model.Lease) {
	if p.DHCP.Client != "" || len(p.DHCP.Leases) > 0 {
		return nil
	}
	for i := range s.Services {
		svc := &s.Services[i]
		l := model.Lease{Service: svc.Key, MAC: mac(s.Cluster, p.Name, svc.Key), Address: find(svc.Assigned, netip.Addr.Is4), Until: until}
		shared := slices.ContainsFunc(out, func(o model.Lease) bool { return o.Address == l.Address })
		if slices.Contains(svc.AssignedPools, p.Name) && !shared && RefusalReason(s, p, &l, l.Address) == "" {
			out = append(out, l)
		}
	}
	return out
}

// choose finds the node that talks to the server: a living one in the network of the pool, or of its leases. It stays the same
// while it can. Two clients at a time do no harm, because the server cannot tell them apart.
//
// While requests fail, the nodes take turns. The clock says whose turn it is, so a server that is down costs one change in each turn.
func choose(p *model.DHCPSource, witnesses []NodeReport, now time.Time) (_ NodeReport, until time.Time) {
	reaches := func(w NodeReport, l model.Lease) bool {
		return !w.Dead && slices.ContainsFunc(w.Subnets, func(n netip.Prefix) bool { return ServerMayBeIn(p, l.Address, n) })
	}
	outside := func(w NodeReport) bool { return !reaches(w, model.Lease{}) }
	if inside := slices.DeleteFunc(slices.Clone(witnesses), outside); len(inside) > 0 { // else the network of the pool is wrong
		witnesses = inside
	}
	// The leases that a node can renew decide. Without any, a lease that has no address yet decides.
	leases := slices.DeleteFunc(slices.Clone(p.Leases), func(l model.Lease) bool {
		return !l.Address.IsValid() || !slices.ContainsFunc(witnesses, func(w NodeReport) bool { return reaches(w, l) })
	})
	if len(leases) == 0 {
		leases = append(leases, find(p.Leases, func(l model.Lease) bool { return !l.Address.IsValid() }))
	}
	able := slices.DeleteFunc(slices.Clone(witnesses), func(w NodeReport) bool {
		return !slices.ContainsFunc(leases, func(l model.Lease) bool { return reaches(w, l) })
	})
	if len(able) == 0 {
		return NodeReport{}, time.Time{}
	}
	if slices.ContainsFunc(leases, func(l model.Lease) bool { return l.Problem != "" }) {
		return able[int(now.Unix()/int64(turn.Seconds()))%len(able)], now.Truncate(turn).Add(turn)
	}
	return able[max(0, slices.IndexFunc(able, func(w NodeReport) bool { return w.Node == p.Client }))], time.Time{}
}

// ServerMayBeIn reports whether the server may be in a network of a node. leased is an address that the server has given, if there is one.
// A lease is renewed in its own network, so a mistake in the network of the pool ends none.
func ServerMayBeIn(p *model.DHCPSource, leased netip.Addr, network netip.Prefix) bool {
	if leased.IsValid() {
		return network.Contains(leased)
	}
	return network.Addr().Is4() && (!p.Subnet.IsValid() || p.Subnet.Overlaps(network))
}

// mac makes up the MAC address by which a server knows a Service. It is never that of a node: some servers then mix up their leases,
// whatever the client identifier is, and the node loses its address.
func mac(cluster, pool string, key model.ServiceKey) string {
	sum := sha256.Sum256([]byte(cluster + "/" + pool + "/" + key.String()))
	return fmt.Sprintf("02:%02x:%02x:%02x:%02x:%02x", sum[0], sum[1], sum[2], sum[3], sum[4]) // locally administered (IEEE 802c)
}

// Hostname is what a Service calls itself at the server: one label of DNS (RFC 1123 section 2.1). With the namespace in it, a
// tenant cannot take a name such as "wpad".
func Hostname(key model.ServiceKey) string {
	const longest = 63
	name := key.Name + "-" + key.Namespace
	return strings.TrimLeft(name[max(0, len(name)-longest):], "-")
}

// RefusalReason says why a pool cannot use an address that a server offers for a lease; empty: it can.
func RefusalReason(s *model.Snapshot, pool *model.Pool, l *model.Lease, a netip.Addr) string {
	node := find(s.Nodes, func(n model.Node) bool { return slices.Contains(n.Addresses, a) })
	other := find(s.Pools, func(p model.Pool) bool { return p.Name != pool.Name && p.Contains(a) })
	twin := find(pool.DHCP.Leases, func(o model.Lease) bool { return o.Address == a && o.MAC != l.MAC })
	switch {
	case !a.Is4() || !a.IsGlobalUnicast() || a.As4()[0] == 0:
		return "no host of an IPv4 network can have it"
	case node.Name != "":
		return fmt.Sprintf("it is the address of node %s: take it out of the range of the server", node.Name)
	case other.Name != "":
		return fmt.Sprintf("it is in pool %q: take it out of the range of the server", other.Name)
	case twin.MAC != "":
		return fmt.Sprintf("Service %s has it: the server must tell clients apart by their identifier", twin.Service)
	case pool.DHCP.Subnet.IsValid() && !pool.DHCP.Subnet.Contains(a) && a != l.Address:
		return "it is not in spec.dhcp.subnet"
	}
	return ""
}

// WithoutExpiredLeases returns the snapshot without the addresses whose leases have ended, and when the next one ends; zero: never. A speaker
// stops announcing them also while the controller or the API server is away.
func WithoutExpiredLeases(s *model.Snapshot, now time.Time) (_ *model.Snapshot, next time.Time) {
	ended := map[netip.Addr]bool{}
	for i := range s.Pools {
		for _, l := range cmp.Or(s.Pools[i].DHCP, &model.DHCPSource{}).Leases {
			if l.Valid(now) {
				next = pace.Earlier(next, l.Until)
			} else if s.Pools[i].Contains(l.Address) {
				ended[l.Address] = true
			}
		}
	}
	if len(ended) == 0 {
		return s, next
	}
	out := *s
	out.Services = slices.Clone(s.Services)
	for i := range out.Services {
		out.Services[i].Assigned = slices.DeleteFunc(slices.Clone(s.Services[i].Assigned), func(a netip.Addr) bool { return ended[a] })
	}
	return &out, next
}
