// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"fmt"
	"net/netip"
	"slices"

	"go4.org/netipx"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// labelMigratedFrom marks the pools that a conversion creates. Its advertisements select them by this label.
const labelMigratedFrom = api.GroupHerald + "/migrated-from"

// pool is an IPAddressPool that is to be created.
type pool struct {
	name      string
	addresses *netipx.IPSetBuilder
	spec      v1beta1.IPAddressPoolSpec // without the addresses
}

// parseRanges parses CIDRs and ranges, which may overlap. With an error, it returns the entries before the invalid one.
func parseRanges(entries []string) (*netipx.IPSetBuilder, error) {
	b := &netipx.IPSetBuilder{}
	for _, text := range entries {
		r, err := snapshot.ParseRange(text)
		if err != nil {
			return b, fmt.Errorf("%q: %w", text, err)
		}
		b.AddRange(netipx.IPRangeFrom(r.From, r.To))
	}
	return b, nil
}

// formatRanges returns IPs as spec.addresses of a pool lists them: as CIDRs where possible, and otherwise as ranges.
func formatRanges(b *netipx.IPSetBuilder) (out []string) {
	for _, r := range setOf(b).Ranges() {
		if prefix, ok := r.Prefix(); ok {
			out = append(out, prefix.String())
		} else {
			out = append(out, r.String())
		}
	}
	return out
}

// removeFirstAndLast removes the first and the last IP of a subnet, if it has more than two.
func removeFirstAndLast(b *netipx.IPSetBuilder, subnet netip.Prefix) {
	if subnet.Bits() < subnet.Addr().BitLen()-1 {
		b.Remove(subnet.Masked().Addr())
		b.Remove(netipx.PrefixLastIP(subnet))
	}
}

func setOf(b *netipx.IPSetBuilder) *netipx.IPSet {
	s, _ := b.IPSet() // the error lists invalid IPs, which are left out
	return s
}

// addPool adds a pool with those of the IPs that no other pool has, since Herald's pools must not overlap. The pool's
// name is that of the other load balancer, followed by the suffix.
func (c *converter) addPool(suffix string, addresses *netipx.IPSetBuilder, spec v1beta1.IPAddressPoolSpec) {
	name := c.Name + "-" + suffix
	spec.Sharing = c.sharing
	for _, p := range c.pools {
		if setOf(p.addresses).Overlaps(setOf(addresses)) {
			c.note("Pool %s does not get the IPs that pool %s has, too.", name, p.name)
			addresses.RemoveSet(setOf(p.addresses))
		}
	}
	addresses.RemoveSet(setOf(&c.excluded))
	addresses.RemoveSet(c.ipsOfExistingPools())
	c.pools = append(c.pools, &pool{name: name, addresses: addresses, spec: spec})
}

// ipsOfExistingPools returns the IPs of the pools that the cluster has already. A conversion takes none of these.
func (c *converter) ipsOfExistingPools() *netipx.IPSet {
	var all netipx.IPSetBuilder
	for _, p := range c.cluster.Pools {
		b, _ := parseRanges(p.Spec.Addresses) // an invalid pool reports that in its own status
		all.AddSet(setOf(b))
	}
	return setOf(&all)
}

// addPoolOfKeptIPs adds a pool with those IPs of Services that no other pool would let them keep.
func (c *converter) addPoolOfKeptIPs() {
	s := c.snapshot()
	namespaces := map[string]model.Namespace{}
	for _, ns := range s.Namespaces {
		namespaces[ns.Name] = ns
	}
	kept := &netipx.IPSetBuilder{}
	for i := range s.Services {
		svc := &s.Services[i]
		for _, ip := range c.keepableIPs(svc) {
			allows := func(p model.Pool) bool { return poolAllows(&p, ip, namespaces[svc.Key.Namespace], svc) }
			if !slices.ContainsFunc(s.Pools, allows) {
				kept.Add(ip)
			}
		}
	}
	for _, p := range c.pools {
		p.addresses.RemoveSet(setOf(kept))
	}
	c.addPool("kept", kept, v1beta1.IPAddressPoolSpec{AutoAssign: new(false)})
}

// poolAllows reports whether a pool may assign an IP to a Service in a namespace.
func poolAllows(p *model.Pool, ip netip.Addr, namespace model.Namespace, svc *model.Service) bool {
	buggy := ip.Is4() && (ip.As4()[3] == 0 || ip.As4()[3] == 255)
	if !p.Contains(ip) || (p.AvoidBuggyIPs && buggy) {
		return false
	}
	return p.Pin == nil || p.Pin.Allows(namespace, svc.Labels)
}

// addAdvertisement adds an L2Advertisement for the pools of the conversion.
func (c *converter) addAdvertisement(name string, spec v1beta1.L2AdvertisementSpec) {
	spec.IPAddressPoolSelectors = []v1beta1.LabelSelector{{MatchLabels: map[string]string{labelMigratedFrom: c.Name}}}
	c.ads = append(c.ads, &v1beta1.L2Advertisement{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: c.HeraldNamespace},
		Spec:       spec,
	})
}

// newPools returns the pools to apply: those that add IPs. A pool from an earlier run keeps its spec, and only grows.
func (c *converter) newPools() (out []*v1beta1.IPAddressPool) {
	for _, p := range c.pools {
		obj := &v1beta1.IPAddressPool{
			ObjectMeta: metav1.ObjectMeta{
				Name:      p.name,
				Namespace: c.HeraldNamespace,
				Labels:    map[string]string{labelMigratedFrom: c.Name},
			},
			Spec: p.spec,
		}
		if i := slices.IndexFunc(c.cluster.Pools, sameName(obj)); i >= 0 {
			obj.Spec = *c.cluster.Pools[i].Spec.DeepCopy()
		}
		if added := formatRanges(p.addresses); added != nil {
			obj.Spec.Addresses = append(obj.Spec.Addresses, added...)
			out = append(out, obj)
		}
	}
	return out
}

// newAds returns the advertisements that the cluster does not have yet. Those from an earlier run are left alone,
// because the user may have changed them.
func (c *converter) newAds() []*v1beta1.L2Advertisement {
	return slices.DeleteFunc(slices.Clone(c.ads), func(ad *v1beta1.L2Advertisement) bool {
		return slices.ContainsFunc(c.cluster.L2Advertisements, sameName(ad))
	})
}

// sameName returns a predicate for objects with the name and namespace of a.
func sameName[T metav1.Object](a T) func(T) bool {
	return func(b T) bool { return a.GetName() == b.GetName() && a.GetNamespace() == b.GetNamespace() }
}

// snapshot returns the planners' input for the cluster with everything that has been converted so far.
func (c *converter) snapshot() model.Snapshot {
	o := c.cluster
	o.L2Advertisements = slices.Concat(o.L2Advertisements, c.newAds())
	o.Pools = slices.Clone(o.Pools)
	for _, p := range c.newPools() {
		o.Pools = append(slices.DeleteFunc(o.Pools, sameName(p)), p)
	}
	s, _ := snapshot.Build(o, c.options)
	return s
}

// guardPool returns the temporary pool that covers the IPs in use while the other pools are created. Its addresses are
// not filled in.
//
// The controller sees one new pool after the other, and revokes an IP that is in none of them. So the guard pool is
// created first and deleted last. Meanwhile the pools overlap and are invalid, but Services keep the IPs of an invalid
// pool.
func (c *converter) guardPool() *v1beta1.IPAddressPool {
	return &v1beta1.IPAddressPool{
		ObjectMeta: metav1.ObjectMeta{Name: c.Name + "-migration", Namespace: c.HeraldNamespace},
		Spec:       v1beta1.IPAddressPoolSpec{AutoAssign: new(false)},
	}
}

// ipsToGuard returns the IPs that Services will keep, and that are in no existing pool.
func (c *converter) ipsToGuard() *netipx.IPSetBuilder {
	ips := &netipx.IPSetBuilder{}
	for _, d := range dynamic.Plan(c.snapshot()).Services {
		for _, ip := range d.Addresses {
			if len(d.Pools) > 0 && !slices.Contains(d.Added, ip) {
				ips.Add(ip)
			}
		}
	}
	ips.RemoveSet(c.ipsOfExistingPools())
	return ips
}

// createActions returns the actions that create the pools and advertisements.
func (c *converter) createActions() ([]action, error) {
	pools := c.newPools()
	guard := c.guardPool()
	guard.Spec.Addresses = formatRanges(c.ipsToGuard())
	if len(pools) > 1 && guard.Spec.Addresses != nil {
		pools = slices.Insert(pools, 0, guard)
		c.hasGuardPool = true
	}
	var actions []action
	for _, p := range pools {
		a, err := apply(kindPool, &p.ObjectMeta, p.Spec)
		if err != nil {
			return nil, err
		}
		actions = append(actions, a)
	}
	if c.hasGuardPool {
		actions = append(actions, remove(ref{kindPool, guard.Namespace, guard.Name}))
	}
	for _, ad := range c.newAds() {
		a, err := apply(kindL2Advertisement, &ad.ObjectMeta, ad.Spec)
		if err != nil {
			return nil, err
		}
		actions = append(actions, a)
	}
	return actions, nil
}
