// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"go4.org/netipx"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// migratedFrom is the label of the pools that a conversion makes. Its advertisements select it.
const migratedFrom = api.GroupHerald + "/migrated-from"

// pool is an IPAddressPool that is to be created.
type pool struct {
	name      string
	addresses *netipx.IPSetBuilder
	spec      v1beta1.IPAddressPoolSpec
}

// ranges reads CIDRs and ranges, which may overlap.
func ranges(entries []string) (*netipx.IPSetBuilder, error) {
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

// withoutEnds removes the first and the last address of a network that has more than two.
func withoutEnds(b *netipx.IPSetBuilder, p netip.Prefix) {
	if p.Bits() < p.Addr().BitLen()-1 {
		b.Remove(p.Masked().Addr())
		b.Remove(netipx.PrefixLastIP(p))
	}
}

func set(b *netipx.IPSetBuilder) *netipx.IPSet {
	s, _ := b.IPSet() // the error lists invalid addresses, which are left out
	return s
}

// texts returns addresses as a pool lists them.
func texts(b *netipx.IPSetBuilder) (out []string) {
	for _, r := range set(b).Ranges() {
		if prefix, ok := r.Prefix(); ok {
			out = append(out, prefix.String())
		} else {
			out = append(out, r.String())
		}
	}
	return out
}

// addPool adds a pool with the addresses that no other one has. Herald's pools may not overlap.
func (c *converter) addPool(name string, addresses *netipx.IPSetBuilder, spec v1beta1.IPAddressPoolSpec) {
	name, spec.Sharing = c.Name+"-"+name, c.sharing
	for _, p := range c.pools {
		if set(p.addresses).Overlaps(set(addresses)) {
			c.note("Pool %s does not get the addresses that pool %s has, too.", name, p.name)
			addresses.RemoveSet(set(p.addresses))
		}
	}
	addresses.RemoveSet(set(&c.taken))
	addresses.RemoveSet(c.existing())
	c.pools = append(c.pools, &pool{name, addresses, spec})
}

// existing returns the addresses of the pools that the cluster has already. A conversion takes nothing from these.
func (c *converter) existing() *netipx.IPSet {
	var all netipx.IPSetBuilder
	for _, p := range c.cluster.Pools {
		b, _ := ranges(p.Spec.Addresses) // the pool says itself what is wrong with it
		all.AddSet(set(b))
	}
	return set(&all)
}

// keep makes a pool of the addresses that Services have, and that the other pools would take away from them.
func (c *converter) keep() {
	s, kept := c.snapshot(), &netipx.IPSetBuilder{}
	namespaces := map[string]model.Namespace{}
	for _, ns := range s.Namespaces {
		namespaces[ns.Name] = ns
	}
	for i := range s.Services {
		svc := &s.Services[i]
		for _, ip := range c.has(svc) {
			buggy := ip.Is4() && (ip.As4()[3] == 0 || ip.As4()[3] == 255)
			if !slices.ContainsFunc(s.Pools, func(p model.Pool) bool {
				return p.Contains(ip) && (!p.AvoidBuggyIPs || !buggy) && (p.Pin == nil || p.Pin.Allows(namespaces[svc.Key.Namespace], svc.Labels))
			}) {
				kept.Add(ip)
			}
		}
	}
	for _, p := range c.pools {
		p.addresses.RemoveSet(set(kept))
	}
	c.addPool("kept", kept, v1beta1.IPAddressPoolSpec{AutoAssign: new(false)})
}

// advertise adds an advertisement for the pools of the conversion.
func (c *converter) advertise(name string, spec v1beta1.L2AdvertisementSpec) {
	spec.IPAddressPoolSelectors = []v1beta1.LabelSelector{{MatchLabels: map[string]string{migratedFrom: c.Name}}}
	c.ads = append(c.ads, &v1beta1.L2Advertisement{ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: c.HeraldNamespace}, Spec: spec})
}

// newPools returns the pools that have addresses. One that an earlier run has made only grows.
func (c *converter) newPools() (out []*v1beta1.IPAddressPool) {
	for _, p := range c.pools {
		obj := &v1beta1.IPAddressPool{Spec: p.spec}
		obj.Name, obj.Namespace, obj.Labels = p.name, c.HeraldNamespace, map[string]string{migratedFrom: c.Name}
		if i := slices.IndexFunc(c.cluster.Pools, sameName(obj)); i >= 0 {
			obj.Spec = *c.cluster.Pools[i].Spec.DeepCopy()
		}
		if added := texts(p.addresses); added != nil {
			obj.Spec.Addresses = append(obj.Spec.Addresses, added...)
			out = append(out, obj)
		}
	}
	return out
}

// newAds returns the advertisements that the cluster does not have yet. The user may have changed those of an earlier run.
func (c *converter) newAds() []*v1beta1.L2Advertisement {
	return slices.DeleteFunc(slices.Clone(c.ads), func(ad *v1beta1.L2Advertisement) bool {
		return slices.ContainsFunc(c.cluster.L2Advertisements, sameName(ad))
	})
}

func sameName[T metav1.Object](a T) func(T) bool {
	return func(b T) bool { return a.GetName() == b.GetName() && a.GetNamespace() == b.GetNamespace() }
}

// snapshot returns the cluster with what is converted so far.
func (c *converter) snapshot() model.Snapshot {
	o := c.cluster
	o.Pools, o.L2Advertisements = slices.Clone(o.Pools), slices.Concat(o.L2Advertisements, c.newAds())
	for _, p := range c.newPools() {
		o.Pools = append(slices.DeleteFunc(o.Pools, sameName(p)), p)
	}
	s, _ := snapshot.Build(o, c.options)
	return s
}

// holder returns the pool that has all addresses of Services while the others are created.
func (c *converter) holder() *v1beta1.IPAddressPool {
	return &v1beta1.IPAddressPool{
		ObjectMeta: metav1.ObjectMeta{Name: c.Name + "-migration", Namespace: c.HeraldNamespace},
		Spec:       v1beta1.IPAddressPoolSpec{AutoAssign: new(false)},
	}
}

// apply returns the commands that create the objects.
//
// The controller sees one pool after the other, and takes an address away that is in none of them. So the holder comes first, and
// goes last. Meanwhile pools overlap, and are invalid; but Services keep the addresses of an invalid pool.
func (c *converter) apply() ([]string, error) {
	var commands []string
	var errs []error
	create := func(kind string, m *metav1.ObjectMeta, spec any) {
		text, err := yaml.Marshal(map[string]any{"apiVersion": api.GroupMetalLB + "/v1beta1", "kind": kind, "metadata": m, "spec": spec})
		commands, errs = append(commands, "kubectl apply -f - <<'EOF'\n"+string(text)+"EOF"), append(errs, err)
	}
	pools, holder, used := c.newPools(), c.holder(), &netipx.IPSetBuilder{}
	for _, d := range dynamic.Plan(c.snapshot()).Services {
		for _, ip := range d.Addresses {
			if len(d.Pools) > 0 && !slices.Contains(d.Added, ip) {
				used.Add(ip)
			}
		}
	}
	used.RemoveSet(c.existing())
	if holder.Spec.Addresses = texts(used); len(pools) > 1 && holder.Spec.Addresses != nil {
		pools, c.holds = slices.Insert(pools, 0, holder), true
	}
	for _, p := range pools {
		create(snapshot.KindPool, &p.ObjectMeta, p.Spec)
	}
	if c.holds {
		commands = append(commands, fmt.Sprintf("kubectl -n %s delete ipaddresspools.metallb.io %s", holder.Namespace, holder.Name))
	}
	for _, ad := range c.newAds() {
		create(snapshot.KindL2Advertisement, &ad.ObjectMeta, ad.Spec)
	}
	return commands, errors.Join(errs...)
}
