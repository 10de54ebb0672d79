// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/api/v1beta2"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Other is a load balancer that does not have MetalLB's objects.
type Other struct {
	// Name is kube-vip, cilium or servicelb.
	Name string
	// Namespace is the other one's. Nothing is believed of workloads elsewhere: any tenant may have made them.
	Namespace       string
	HeraldNamespace string
	// Addresses are ranges for one more pool. Optional.
	Addresses []string
}

// Conversion is the way from another load balancer to Herald.
type Conversion struct {
	// Report says what becomes of the Services, and what is not converted.
	Report string
	// Steps can run twice. They leave the other load balancer announcing.
	Steps []Step
	// SwitchOff says what the user does then.
	SwitchOff string
	// Installed says that Herald is there. The steps need it.
	Installed bool
}

// converter makes a Conversion. It changes its copy of the cluster as the steps will, and then asks Herald's own planners.
type converter struct {
	Other
	ask Kubectl
	err error // after the first one, nothing more is read

	options   snapshot.Options
	installed bool
	cluster   snapshot.Objects
	services  []*corev1.Service // those that Herald serves

	ads     []*v1beta1.L2Advertisement
	pools   []*pool
	sharing v1beta1.Sharing       // of all these pools
	holds   bool                  // the pool of holder has to be deleted
	taken   netipx.IPSetBuilder   // addresses that no further pool may have
	lost    map[netip.Addr]string // addresses that must not be kept, and why

	marks, stop []string // commands that change Services, and that stop the other one from giving out addresses
	notes, off  []string
}

// From looks at a cluster, and says how Herald takes over. It changes nothing.
func From(ask Kubectl, o Other) (Conversion, error) {
	c := &converter{Other: o, ask: ask, lost: map[netip.Addr]string{}}
	convert := map[string]func() error{"kube-vip": c.kubeVIP, "cilium": c.cilium, "servicelb": c.serviceLB}[o.Name]
	if convert == nil {
		return Conversion{}, fmt.Errorf("%q is not known: write kube-vip, cilium or servicelb", o.Name)
	}
	c.read()
	if err := convert(); c.err != nil || err != nil {
		return Conversion{}, cmp.Or(c.err, err)
	}
	more, err := ranges(o.Addresses)
	if err != nil {
		return Conversion{}, fmt.Errorf("--addresses: %w", err)
	}
	c.addPool("added", more, v1beta1.IPAddressPoolSpec{})
	c.keep()
	c.share()
	c.finalizers()
	apply, err := c.apply()
	steps := []Step{
		{Title: "Mark Services for Herald", Do: c.marks},
		{Title: "Stop " + o.Name + " from giving out addresses. It goes on announcing them", Do: c.stop},
		{Title: "Create pools and advertisements", Do: apply},
	}
	return Conversion{Report: c.report(), Steps: Remaining(steps, false), SwitchOff: strings.Join(c.off, "\n"), Installed: c.installed}, err
}

func read[T any](c *converter, args ...string) (out []T) {
	if c.err == nil {
		out, c.err = get[T](c.ask, args...)
	}
	return out
}

// read reads what the planners need.
func (c *converter) read() {
	var herald Found
	for _, o := range read[object](c, "daemonsets", "-n", c.HeraldNamespace) {
		if component(o) == "speaker" && o.Metadata.Labels["app.kubernetes.io/name"] == "herald" {
			c.installed = true
			herald.flags(o.Spec.Template.Spec.Containers)
		}
	}
	c.options = snapshot.Options{Namespace: c.HeraldNamespace, LBClass: herald.LBClass, IgnoreExcludeLB: herald.IgnoreExcludeLB}
	o := &c.cluster
	o.Services, o.EndpointSlices = read[*corev1.Service](c, "services", "-A"), read[*discoveryv1.EndpointSlice](c, "endpointslices", "-A")
	o.Nodes, o.Namespaces = read[*corev1.Node](c, "nodes"), read[*corev1.Namespace](c, "namespaces")
	o.APIServers = slices.DeleteFunc(slices.Clone(o.EndpointSlices), func(s *discoveryv1.EndpointSlice) bool {
		return s.Namespace != "default" || s.Labels[discoveryv1.LabelServiceName] != "kubernetes"
	})
	if c.installed {
		o.Pools = read[*v1beta1.IPAddressPool](c, "ipaddresspools.metallb.io", "-A")
		c.holds = slices.ContainsFunc(o.Pools, sameName(c.holder())) // a run was interrupted
		o.Pools = slices.DeleteFunc(o.Pools, sameName(c.holder()))
		o.L2Advertisements = read[*v1beta1.L2Advertisement](c, "l2advertisements.metallb.io", "-A")
		o.BGPAdvertisements = read[*v1beta1.BGPAdvertisement](c, "bgpadvertisements.metallb.io", "-A")
		o.Peers = read[*v1beta2.BGPPeer](c, "bgppeers.metallb.io", "-A")
	} else {
		c.note("Herald is not installed in namespace %s. Install it first, without pools.", c.HeraldNamespace)
	}
	for _, s := range o.Services {
		if c.options.Serves(s) {
			c.services = append(c.services, s)
		} else if s.Spec.Type == corev1.ServiceTypeLoadBalancer {
			c.note("%s/%s has another loadBalancerClass than Herald, so Herald does not serve it, and no pool gets its addresses. "+
				"If %s serves it, create it again with Herald's class, or install Herald for its class.", s.Namespace, s.Name, c.Name)
			for _, ip := range snapshot.Assigned(s) {
				c.taken.Add(ip)
			}
		}
	}
}

func (c *converter) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// tell adds a sentence, and perhaps commands, to what the user does after the steps.
func (c *converter) tell(text string, commands ...string) {
	c.off = append(c.off, strings.Join(append([]string{text}, commands...), "\n    "))
}

// mark gives a Service an annotation or a label. verb is that of kubectl.
func (c *converter) mark(s *corev1.Service, verb, key, value string) {
	m := &s.Annotations
	if verb == "label" {
		m = &s.Labels
	}
	if *m == nil {
		*m = map[string]string{}
	}
	if (*m)[key] != value {
		(*m)[key] = value
		c.marks = append(c.marks, fmt.Sprintf("kubectl -n %s %s --overwrite service/%s %s", s.Namespace, verb, s.Name, quote(key+"="+value)))
	}
}

// has returns the addresses that a Service could keep: the first one of each family. kube-vip writes no status while a Service
// with the policy Local has no Pod, so there the request counts.
func (c *converter) has(s *model.Service) (out []netip.Addr) {
	all := s.Assigned
	if len(all) == 0 && c.Name == "kube-vip" {
		all = s.Request.Addresses
	}
	for _, ip := range all {
		if c.lost[ip] == "" && !ip.IsUnspecified() && !slices.ContainsFunc(out, func(o netip.Addr) bool { return o.Is4() == ip.Is4() }) {
			out = append(out, ip)
		}
	}
	return out
}

// share gives a sharing key to Services that have the same address. kube-vip and ServiceLB need none.
func (c *converter) share() {
	users, keys := map[netip.Addr]int{}, map[netip.Addr]string{}
	all := c.snapshot().Services
	for i := range all {
		for _, ip := range c.has(&all[i]) {
			users[ip]++
			keys[ip] = cmp.Or(keys[ip], all[i].SharingKey)
		}
	}
	for i := range all {
		shared := slices.DeleteFunc(c.has(&all[i]), func(ip netip.Addr) bool { return users[ip] == 1 })
		if len(shared) > 0 && all[i].SharingKey == "" {
			ip := slices.MinFunc(shared, netip.Addr.Compare)
			c.mark(c.object(all[i].Key), "annotate", api.AnnotationAllowSharedIP, cmp.Or(keys[ip], ip.String()))
		}
	}
}

func (c *converter) object(key model.ServiceKey) *corev1.Service {
	return c.services[slices.IndexFunc(c.services, func(s *corev1.Service) bool { return s.Namespace == key.Namespace && s.Name == key.Name })]
}

// finalizers says how to remove the finalizer of a cloud provider. Only a cloud provider that runs would do that.
func (c *converter) finalizers() {
	const finalizer = "service.kubernetes.io/load-balancer-cleanup"
	var commands []string
	for _, s := range c.services {
		if slices.Contains(s.Finalizers, finalizer) {
			commands = append(commands, fmt.Sprintf(`kubectl -n %s patch service/%s -p '{"metadata":{"$deleteFromPrimitiveList/finalizers":["%s"]}}'`,
				s.Namespace, s.Name, finalizer))
		}
	}
	if commands != nil && c.Name != "cilium" {
		c.tell("Then remove the finalizers of "+c.Name+". Otherwise you cannot delete these Services:", commands...)
	}
}

// report says what the planners make of the cluster after the steps.
func (c *converter) report() string {
	s := c.snapshot()
	plan, kept := dynamic.Plan(s), 0
	var lines []string
	decisions := map[model.ServiceKey]*ipam.Decision{}
	for i := range plan.Services {
		decisions[plan.Services[i].Key] = &plan.Services[i]
	}
	for i := range s.Services {
		s.Services[i].Assigned, s.Services[i].AssignedPools = decisions[s.Services[i].Key].Addresses, decisions[s.Services[i].Key].Pools
	}
	nodes := announce.Plan(&s, "")
	for i := range plan.Services {
		d := &plan.Services[i]
		for _, x := range d.Cleared {
			lines = append(lines, fmt.Sprintf("%s LOSES %s: %s.", d.Key, x.Address, cmp.Or(c.lost[x.Address], x.Why)))
		}
		foreign := d.Reason.Code == reason.OtherLoadBalancer
		if len(d.Cleared)+len(d.Added) == 0 && len(d.Addresses) > 0 && !foreign {
			kept++
		}
		if len(d.Cleared)+len(d.Added) > 0 || !d.Reason.Good() || foreign {
			lines = append(lines, fmt.Sprintf("%s then has the reason %s: %s.", d.Key, d.Reason.Code, d.Reason.Text))
		}
		why := nodes.Verdict(announce.ProtocolL2, d.Key)
		if len(d.Addresses) > 0 && why.Code != "" && nodes.Verdict(announce.ProtocolBGP, d.Key).Code != "" {
			lines = append(lines, fmt.Sprintf("%s IS NOT ANNOUNCED by Herald: %s.", d.Key, why.Text))
		}
	}
	head := fmt.Sprintf("Services that keep their addresses: %d of %d.", kept, len(plan.Services))
	return strings.Join(slices.Concat([]string{head}, lines, c.notes), "\n")
}
