// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
)

// Cilium's selectors see the namespace and the name of a Service as these labels.
const (
	ciliumNamespace = "io.kubernetes.service.namespace"
	ciliumName      = "io.kubernetes.service.name"
)

// ciliumObject is a CiliumLoadBalancerIPPool or a CiliumL2AnnouncementPolicy.
type ciliumObject struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		ServiceSelector v1beta1.LabelSelector

		Blocks            []struct{ CIDR, Start, Stop string }
		AllowFirstLastIPs string
		Disabled          bool

		NodeSelector                 v1beta1.LabelSelector
		Interfaces                   []string
		LoadBalancerIPs, ExternalIPs bool
	}
}

// cilium converts LB-IPAM, which gives out addresses, and L2 announcements.
func (c *converter) cilium() error {
	var config map[string]string
	for _, o := range read[object](c, "configmaps", "-n", c.Namespace) {
		if o.Metadata.Name == "cilium-config" {
			config = o.Data
		}
	}
	switch {
	case config == nil:
		return fmt.Errorf("namespace %s has no ConfigMap cilium-config: name Cilium's namespace with --namespace", c.Namespace)
	case config["enable-lb-ipam"] == "":
		return fmt.Errorf("the ConfigMap %s/cilium-config has no key enable-lb-ipam, so LB-IPAM cannot be switched off: upgrade Cilium first", c.Namespace)
	}
	kubectl := "kubectl -n " + c.Namespace
	c.stop = []string{
		kubectl + ` patch configmap/cilium-config --type=merge -p '{"data":{"enable-lb-ipam":"false"}}'`,
		kubectl + " rollout restart deployment/cilium-operator",
		kubectl + " rollout status deployment/cilium-operator --timeout=5m",
	}
	c.tell("Set enableLBIPAM: false in the Helm values of Cilium. Otherwise the next upgrade starts LB-IPAM again. " +
		"Only then delete the CiliumLoadBalancerIPPools: LB-IPAM would take their addresses from the Services.")

	c.ciliumServices()
	pools := read[ciliumObject](c, "ciliumloadbalancerippool.cilium.io")
	slices.SortStableFunc(pools, func(a, b ciliumObject) int { // of two pools that overlap, Cilium uses the older one
		return a.Metadata.CreationTimestamp.Compare(b.Metadata.CreationTimestamp.Time)
	})
	for i := range pools {
		c.ciliumPool(&pools[i])
	}
	if config["enable-l2-announcements"] != "true" {
		c.note("Cilium's L2 announcements are off, so no advertisement is made. Its BGP is not converted, and goes on.")
		return nil
	}
	for _, o := range read[ciliumObject](c, "ciliuml2announcementpolicy.cilium.io") {
		c.ciliumPolicy(&o)
	}
	return nil
}

// ciliumServices marks the Services of Gateways and Ingresses, and finds out who may share addresses.
func (c *converter) ciliumServices() {
	c.sharing = v1beta1.SharingNamespace
	for _, s := range c.services {
		if s.Labels["io.cilium.gateway/owning-gateway"] != "" || s.Labels["cilium.io/ingress"] == "true" {
			c.mark(s, "annotate", api.AnnotationWithoutEndpoints, "true")
		}
		if s.Annotations["lbipam.cilium.io/sharing-cross-namespace"]+s.Annotations["io.cilium/lb-ipam-sharing-cross-namespace"] != "" {
			c.note("%s/%s may share its address with other namespaces, so the pools allow that for all Services with the same key. "+
				"To forbid it, set sharing: Namespace. Services that share an address then keep it.", s.Namespace, s.Name)
			c.sharing = ""
		}
	}
}

func (c *converter) ciliumPool(o *ciliumObject) {
	var entries []string
	for _, b := range o.Spec.Blocks {
		entries = append(entries, cmp.Or(b.CIDR, b.Start+"-"+cmp.Or(b.Stop, b.Start)))
	}
	addresses, err := ranges(entries)
	if err != nil {
		c.note("Pool %s of Cilium is left out: %v.", o.Metadata.Name, err)
		return
	}
	for _, b := range o.Spec.Blocks {
		if p, err := netip.ParsePrefix(b.CIDR); err == nil && o.Spec.AllowFirstLastIPs == "No" {
			withoutEnds(addresses, p)
		}
	}
	var spec v1beta1.IPAddressPoolSpec
	services, namespaces, names := split(o.Spec.ServiceSelector)
	if services != nil || namespaces != nil {
		spec.AllocateTo = &v1beta1.ServiceAllocation{NamespaceSelectors: namespaces, ServiceSelectors: services}
	}
	if names {
		c.note("Pool %s of Cilium selects Services by name. Herald's pool gives addresses only to Services that ask for them, whatever their name. "+
			"An IPReservation keeps an address for a name.", o.Metadata.Name)
	}
	if names || o.Spec.Disabled {
		spec.AutoAssign = new(false)
	}
	c.addPool("pool-"+o.Metadata.Name, addresses, spec)
}

// split divides a selector of Cilium into one for the labels of Services and one for namespaces; nil selects all. It reports
// whether the selector also is about names, which Herald cannot select.
func split(s v1beta1.LabelSelector) (services, namespaces []v1beta1.LabelSelector, names bool) {
	var service, namespace v1beta1.LabelSelector
	all := slices.Clone(s.MatchExpressions)
	for _, key := range slices.Sorted(maps.Keys(s.MatchLabels)) {
		all = append(all, v1beta1.LabelSelectorRequirement{Key: key, Operator: metav1.LabelSelectorOpIn, Values: []string{s.MatchLabels[key]}})
	}
	for _, r := range all {
		switch r.Key {
		case ciliumName:
			names = true
		case ciliumNamespace:
			r.Key = corev1.LabelMetadataName
			namespace.MatchExpressions = append(namespace.MatchExpressions, r)
		default:
			service.MatchExpressions = append(service.MatchExpressions, r)
		}
	}
	return unlessEmpty(service), unlessEmpty(namespace), names
}

func unlessEmpty(s v1beta1.LabelSelector) []v1beta1.LabelSelector {
	if len(s.MatchLabels)+len(s.MatchExpressions) == 0 {
		return nil
	}
	return []v1beta1.LabelSelector{s}
}

func (c *converter) ciliumPolicy(o *ciliumObject) {
	name := o.Metadata.Name
	if o.Spec.ExternalIPs {
		c.note("Policy %s announces spec.externalIPs, which Herald does not do. Keep the policy if you use them.", name)
	}
	selector, err := o.Spec.ServiceSelector.Selector()
	if !o.Spec.LoadBalancerIPs || err != nil { // Cilium announces no address of a pool because of it
		return
	}
	spec := v1beta1.L2AdvertisementSpec{NodeSelectors: unlessEmpty(o.Spec.NodeSelector), ServiceSelectors: unlessEmpty(o.Spec.ServiceSelector)}
	if _, namespaces, names := split(o.Spec.ServiceSelector); namespaces != nil || names {
		label := "cilium." + api.GroupHerald + "/" + name
		c.note("Policy %s selects Services by namespace or name, and an advertisement only by labels. Give new Services the label %s=true.", name, label)
		spec.ServiceSelectors = unlessEmpty(v1beta1.LabelSelector{MatchLabels: map[string]string{label: "true"}})
		for _, s := range c.services {
			if selector.Matches(labels.Merge(s.Labels, labels.Set{ciliumNamespace: s.Namespace, ciliumName: s.Name})) {
				c.mark(s, "label", label, "true")
			}
		}
	}
	exact := regexp.MustCompile(`^\^([\w-]+)\$$`)
	for _, pattern := range o.Spec.Interfaces {
		m := exact.FindStringSubmatch(pattern)
		if m == nil {
			c.note("Policy %s has the pattern %q, and an advertisement needs names, so it names no interfaces. Herald answers on the interface "+
				"that is in the network of an address, or else on all.", name, pattern)
			spec.Interfaces = nil
			break
		}
		spec.Interfaces = append(spec.Interfaces, m[1])
	}
	c.advertise(c.Name+"-"+name, spec)
	c.tell("Stop the announcements of policy "+name+":",
		"kubectl patch ciliuml2announcementpolicy/"+name+` --type=merge -p '{"spec":{"loadBalancerIPs":false}}'`)
}
