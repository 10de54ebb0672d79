// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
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

// These annotations list the other namespaces with which a Service may share its IP.
const (
	ciliumSharesWith      = "lbipam.cilium.io/sharing-cross-namespace"
	ciliumSharesWithAlias = "io.cilium/lb-ipam-sharing-cross-namespace"
)

// ciliumObject is a CiliumLoadBalancerIPPool or a CiliumL2AnnouncementPolicy.
type ciliumObject struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		ServiceSelector v1beta1.LabelSelector

		// Fields of a pool.
		Blocks            []struct{ CIDR, Start, Stop string }
		AllowFirstLastIPs string
		Disabled          bool

		// Fields of a policy.
		NodeSelector                 v1beta1.LabelSelector
		Interfaces                   []string
		LoadBalancerIPs, ExternalIPs bool
	}
}

// convertCilium converts Cilium's LB-IPAM, which assigns IPs, and its L2 announcements.
func (c *converter) convertCilium(ctx context.Context) error {
	var config map[string]string
	for _, namespace := range c.namespaces(ctx, " cilium-operator$") {
		config = dataOf(read[object](ctx, c, namespace, kindConfigMap), "cilium-config")
		if config != nil {
			c.Namespace = namespace
			break
		}
	}
	switch {
	case config == nil:
		return fmt.Errorf("namespace %s has no ConfigMap cilium-config: name Cilium's namespace with --namespace",
			c.Namespace)
	case config["enable-lb-ipam"] == "":
		return fmt.Errorf("the ConfigMap %s/cilium-config has no key enable-lb-ipam, "+
			"so LB-IPAM cannot be switched off: upgrade Cilium first", c.Namespace)
	}
	configMap := ref{kindConfigMap, c.Namespace, "cilium-config"}
	operator := ref{kindDeployment, c.Namespace, "cilium-operator"}
	c.stopActions = []action{
		setField("set enable-lb-ipam to false in "+configMap.String(), configMap, "false", "data", "enable-lb-ipam"),
		restart(operator),
		awaitRollout(operator, defaultTimeout),
	}
	c.addSwitchOff("Set enableLBIPAM: false and defaultLBServiceIPAM: none in the Helm values of Cilium. " +
		"Otherwise the next upgrade starts LB-IPAM again. " +
		"Only then delete the CiliumLoadBalancerIPPools: LB-IPAM would take their IPs from the Services.")

	c.convertCiliumServices()
	pools := read[ciliumObject](ctx, c, allNamespaces, kindCiliumPool)
	slices.SortStableFunc(pools, func(a, b ciliumObject) int { // of two pools that overlap, Cilium uses the older one
		return a.Metadata.CreationTimestamp.Compare(b.Metadata.CreationTimestamp.Time)
	})
	for i := range pools {
		c.convertCiliumPool(&pools[i])
	}
	if config["enable-l2-announcements"] != "true" {
		c.note("Cilium's L2 announcements are off, so no advertisement is made. Its BGP is not converted, and goes on.")
		return nil
	}
	for _, o := range read[ciliumObject](ctx, c, allNamespaces, kindCiliumPolicy) {
		c.convertCiliumPolicy(&o)
	}
	c.readCiliumAnnouncers(ctx)
	return nil
}

// readCiliumAnnouncers finds the node that announces each Service: it holds the Service's Lease.
func (c *converter) readCiliumAnnouncers(ctx context.Context) {
	holders := map[string]string{}
	for _, o := range read[object](ctx, c, c.Namespace, kindLease) {
		holders[o.Metadata.Name] = o.Spec.HolderIdentity
	}
	for _, s := range c.services {
		c.setAnnouncer(s, holders["cilium-l2announce-"+s.Namespace+"-"+s.Name])
	}
}

// ciliumAnnotations describes the annotations of LB-IPAM, and those that limit the nodes of a Service. Cilium goes on
// forwarding, so its other annotations keep their effect.
func ciliumAnnotations() otherAnnotations {
	const limitNodes = "Cilium forwards this Service only on some nodes: give it an L2Advertisement for those."
	return otherAnnotations{
		prefixes: []string{"lbipam.cilium.io/", "io.cilium/lb-ipam-", "service.cilium.io/node"},
		harmless: []string{
			api.AnnotationCiliumIPs, api.AnnotationCiliumSharingKey, ciliumSharesWith,
			api.AnnotationCiliumIPsAlias, api.AnnotationCiliumSharingKeyAlias, ciliumSharesWithAlias,
		},
		advice: map[string]string{"service.cilium.io/node": limitNodes, "service.cilium.io/node-selector": limitNodes},
	}
}

// convertCiliumServices annotates the Services of Gateways and Ingresses, which have no endpoints on nodes. It also
// decides whether the new pools allow sharing an IP across namespaces.
func (c *converter) convertCiliumServices() {
	c.sharing = v1beta1.SharingNamespace
	for _, s := range c.services {
		if s.Labels["io.cilium.gateway/owning-gateway"] != "" || s.Labels["cilium.io/ingress"] == "true" {
			c.annotate(s, api.AnnotationWithoutEndpoints, "true")
		}
		c.noteIgnoredAnnotations(s, ciliumAnnotations())
		if cmp.Or(s.Annotations[ciliumSharesWith], s.Annotations[ciliumSharesWithAlias]) != "" {
			c.note("%s/%s may share its IP with other namespaces, so the pools allow that for all Services with "+
				"the same key. To forbid it, set sharing: Namespace. Services that share an IP then keep it.",
				s.Namespace, s.Name)
			c.sharing = ""
		}
	}
}

func (c *converter) convertCiliumPool(o *ciliumObject) {
	var entries []string
	for _, b := range o.Spec.Blocks {
		entries = append(entries, cmp.Or(b.CIDR, b.Start+"-"+cmp.Or(b.Stop, b.Start)))
	}
	addresses, err := parseRanges(entries)
	if err != nil {
		c.note("Pool %s of Cilium is left out: %v.", o.Metadata.Name, err)
		return
	}
	for _, b := range o.Spec.Blocks {
		if subnet, err := netip.ParsePrefix(b.CIDR); err == nil && o.Spec.AllowFirstLastIPs == "No" {
			removeFirstAndLast(addresses, subnet)
		}
	}
	var spec v1beta1.IPAddressPoolSpec
	services, namespaces, byName := splitSelector(o.Spec.ServiceSelector)
	if services != nil || namespaces != nil {
		spec.AllocateTo = &v1beta1.ServiceAllocation{NamespaceSelectors: namespaces, ServiceSelectors: services}
	}
	if byName {
		c.note("Pool %s of Cilium selects Services by name. Herald's pool gives IPs only to Services that ask "+
			"for them, whatever their name. An IPReservation keeps an IP for a name.", o.Metadata.Name)
	}
	if byName || o.Spec.Disabled {
		spec.AutoAssign = new(false)
	}
	c.addPool("pool-"+o.Metadata.Name, addresses, spec)
}

// splitSelector splits a Service selector of Cilium into selectors for the labels of Services and for namespaces; nil
// selects all. It also reports whether the selector matches on the names of Services, which Herald's cannot do.
func splitSelector(s v1beta1.LabelSelector) (services, namespaces []v1beta1.LabelSelector, byName bool) {
	requirements := slices.Clone(s.MatchExpressions)
	for _, key := range slices.Sorted(maps.Keys(s.MatchLabels)) {
		requirements = append(requirements, v1beta1.LabelSelectorRequirement{
			Key:      key,
			Operator: metav1.LabelSelectorOpIn,
			Values:   []string{s.MatchLabels[key]},
		})
	}
	var service, namespace v1beta1.LabelSelector
	for _, r := range requirements {
		switch r.Key {
		case ciliumName:
			byName = true
		case ciliumNamespace:
			r.Key = corev1.LabelMetadataName
			namespace.MatchExpressions = append(namespace.MatchExpressions, r)
		default:
			service.MatchExpressions = append(service.MatchExpressions, r)
		}
	}
	return selectorList(service), selectorList(namespace), byName
}

// selectorList returns a list with one selector, or nil if the selector is empty.
func selectorList(s v1beta1.LabelSelector) []v1beta1.LabelSelector {
	if len(s.MatchLabels)+len(s.MatchExpressions) == 0 {
		return nil
	}
	return []v1beta1.LabelSelector{s}
}

func (c *converter) convertCiliumPolicy(o *ciliumObject) {
	name := o.Metadata.Name
	if o.Spec.ExternalIPs {
		c.note("Policy %s announces spec.externalIPs. Herald does that only for Services of type LoadBalancer, "+
			"and for IPs in its pools. Keep the policy if you use others.", name)
	}
	selector, err := o.Spec.ServiceSelector.Selector()
	if !o.Spec.LoadBalancerIPs || err != nil { // the policy makes Cilium announce no LoadBalancer IP
		return
	}
	spec := v1beta1.L2AdvertisementSpec{
		NodeSelectors:    selectorList(o.Spec.NodeSelector),
		ServiceSelectors: selectorList(o.Spec.ServiceSelector),
	}
	if _, namespaces, byName := splitSelector(o.Spec.ServiceSelector); namespaces != nil || byName {
		spec.ServiceSelectors = c.labelSelectedServices(name, selector)
	}
	spec.Interfaces = c.interfaceNames(name, o.Spec.Interfaces)
	c.addAdvertisement(c.Name+"-"+name, spec)
	patch := "patch ciliuml2announcementpolicy/" + name + ` --type=merge -p '{"spec":{"loadBalancerIPs":false}}'`
	c.addSwitchOff("Stop the announcements of policy "+name+":", c.suggestKubectl("", patch))
}

// labelSelectedServices labels the Services that a policy selects, and returns the selectors for that label. An
// advertisement cannot select by namespace or name, as a policy can.
func (c *converter) labelSelectedServices(policy string, selector labels.Selector) []v1beta1.LabelSelector {
	key := "cilium." + api.GroupHerald + "/" + policy
	c.note("Policy %s selects Services by namespace or name, and an advertisement only by labels. "+
		"Give new Services the label %s=true.", policy, key)
	for _, s := range c.services {
		if selector.Matches(labels.Merge(s.Labels, labels.Set{ciliumNamespace: s.Namespace, ciliumName: s.Name})) {
			c.label(s, key, "true")
		}
	}
	return []v1beta1.LabelSelector{{MatchLabels: map[string]string{key: "true"}}}
}

// interfaceNames converts a policy's regular expressions for interfaces into names. Unless each of them matches exactly
// one name, it adds a note and returns nil.
func (c *converter) interfaceNames(policy string, patterns []string) []string {
	exact := regexp.MustCompile(`^\^([\w-]+)\$$`)
	var names []string
	for _, pattern := range patterns {
		m := exact.FindStringSubmatch(pattern)
		if m == nil {
			c.note("Policy %s has the pattern %q, and an advertisement needs names, so it names no interfaces. "+
				"Herald answers on the interface that is in the subnet of a VIP, or else on all.", policy, pattern)
			return nil
		}
		names = append(names, m[1])
	}
	return names
}
