// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Annotations of Services.
const (
	kubeVIPHost   = "kube-vip.io/vipHost" // the node that announces
	kubeVIPIgnore = "kube-vip.io/ignore"
)

// kubeVIPContainer is a container of kube-vip or of its cloud provider.
type kubeVIPContainer struct {
	settings
	workload object // or the static Pod
}

func (x *kubeVIPContainer) servesServices() bool     { return x.enables("svc_enable", "services") }
func (x *kubeVIPContainer) servesControlPlane() bool { return x.enables("cp_enable", "controlplane") }

// convertKubeVIP converts kube-vip, which announces IPs, and its cloud provider, which assigns them. Either may be
// missing.
func (c *converter) convertKubeVIP(ctx context.Context) error {
	instances, providers := c.findKubeVIP(ctx)
	if len(instances)+len(providers) == 0 {
		return fmt.Errorf("nothing in namespace %s has an image of kube-vip or of its cloud provider: "+
			"name their namespace with --namespace", c.Namespace)
	}
	announcesWithARP := false
	for _, x := range instances {
		c.excludeControlPlaneVIPs(x)
		c.noteKubeVIPSettings(x)
		announcesWithARP = announcesWithARP || (x.servesServices() && x.enables("vip_arp", "arp"))
	}
	for _, x := range providers {
		if x.workload.Kind == "DaemonSet" || x.workload.Kind == "Pod" {
			return fmt.Errorf("cannot scale down the cloud provider, %s: run it as a Deployment", x.workload.ref())
		}
		c.stopActions = append(c.stopActions, scale(x.workload.ref(), 0))
		c.addSwitchOff("Remove the cloud provider of kube-vip:",
			c.suggestKubectl(x.workload.Metadata.Namespace, "delete "+x.workload.kubectlName()))
		c.noteUnreadSettings(x)
		c.convertKubeVIPPools(ctx, x)
	}
	if announcesWithARP {
		c.addAdvertisement(c.Name, v1beta1.L2AdvertisementSpec{})
		c.note("The advertisement names no nodes and no interfaces. " +
			"Herald answers on the interface that is in the subnet of a VIP.")
	} else {
		c.note("No kube-vip announces Services with ARP, so no advertisement is made. BGP is not converted: " +
			"create a BGPPeer and a BGPAdvertisement before you switch kube-vip off.")
	}
	for _, s := range c.services {
		c.convertKubeVIPService(s)
	}
	c.switchKubeVIPOff(instances)
	return nil
}

// findKubeVIP returns the containers of kube-vip and of its cloud provider, which may be in different namespaces.
func (c *converter) findKubeVIP(ctx context.Context) (instances, providers []*kubeVIPContainer) {
	for _, namespace := range c.namespaces(ctx, "kube-vip(-binding|-cloud-[a-z-]+)?$") {
		configMaps := read[object](ctx, c, namespace, kindConfigMap)
		for _, o := range read[object](ctx, c, namespace, kindDeployment, kindStatefulSet, kindDaemonSet, kindPod) {
			for _, spec := range o.definedContainers() {
				x := &kubeVIPContainer{settings: settingsOf(&spec, namespace, configMaps), workload: o}
				// Mirrors put the original path in front of the name, as in mirrored-kube-vip-kube-vip-iptables.
				switch name, _ := splitImage(spec.Image); {
				case strings.HasSuffix(name, "kube-vip-cloud-provider"):
					providers = append(providers, x)
				case strings.HasSuffix(strings.TrimSuffix(name, "-iptables"), "kube-vip"):
					instances = append(instances, x)
				}
			}
		}
	}
	return instances, providers
}

// definedContainers returns the containers of a workload's Pod template, or those of a static Pod. For any other Pod it
// returns none, because the Pod's workload is listed too.
func (o *object) definedContainers() []corev1.Container {
	if o.Metadata.Annotations[corev1.MirrorPodAnnotationKey] != "" {
		return o.Spec.Containers
	}
	return o.Spec.Template.Spec.Containers
}

// excludeControlPlaneVIPs keeps the control-plane VIPs of one kube-vip container out of the pools.
func (c *converter) excludeControlPlaneVIPs(x *kubeVIPContainer) {
	if !x.servesControlPlane() {
		return
	}
	for text := range strings.SplitSeq(cmp.Or(x.value("address", "address"), x.value("vip_address", "vip")), ",") {
		ip, err := netip.ParseAddr(strings.TrimSpace(text))
		if err != nil {
			c.note("The control-plane VIP of kube-vip, %q, is no IP. Check that no new pool contains its IP.", text)
			continue
		}
		c.lost[ip] = "it is the control-plane VIP, which a Service cannot share. " +
			"Give the Service a second IP from a pool, and point its clients there"
		c.excluded.Add(ip)
	}
}

// noteUnreadSettings adds a note for each source of a container's settings that is not read.
func (c *converter) noteUnreadSettings(x *kubeVIPContainer) {
	sources := x.unread
	if file := x.value("config_file", "config-file"); file != "" {
		sources = append(slices.Clone(sources), "file "+file)
	}
	for _, source := range sources {
		c.note("%s has settings in the %s, which is not read. If they switch ARP, Services or the control plane on, "+
			"or name a VIP or a ConfigMap, this plan is wrong: set them as environment variables first.",
			x.workload.kubectlName(), source)
	}
}

// noteKubeVIPSettings adds a note for each setting of a kube-vip container whose effect on Services will end.
func (c *converter) noteKubeVIPSettings(x *kubeVIPContainer) {
	c.noteUnreadSettings(x)
	if !x.servesServices() {
		return
	}
	for _, feature := range []struct{ env, flag string }{
		{"bgp_enable", "bgp"},
		{"vip_routingtable", "table"},
		{"vip_wireguard", "wireguard"},
	} {
		if x.enables(feature.env, feature.flag) {
			c.note("The setting %s of kube-vip is not converted.", feature.env)
		}
	}
	if namespace := x.env["svc_namespace"]; namespace != "" {
		c.note("The setting svc_namespace=%s of kube-vip is not converted. Herald serves all namespaces.", namespace)
	}
	for _, setting := range []struct{ env, flag, instead string }{
		{"vip_servicesinterface", "serviceInterface", "An L2Advertisement can name interfaces."},
		{"mirror_dest_interface", "mirrorDestInterface", "Herald mirrors no traffic."},
	} {
		if value := x.value(setting.env, setting.flag); value != "" {
			c.note("The setting %s=%s of kube-vip is not converted. %s", setting.env, value, setting.instead)
		}
	}
}

// switchKubeVIPOff tells the user how to stop kube-vip from announcing Services. The static Pods of the nodes that
// announce come last, because kube-vip would move their VIPs to a node on which it still runs.
func (c *converter) switchKubeVIPOff(instances []*kubeVIPContainer) {
	announcing := slices.Compact(slices.Sorted(maps.Values(c.announcers)))
	var last []*kubeVIPContainer
	for _, x := range instances {
		switch {
		case !x.servesServices():
		case slices.Contains(announcing, model.NodeName(x.workload.Spec.NodeName)):
			last = append(last, x)
		default:
			c.switchInstanceOff(x)
		}
	}
	for _, x := range last {
		c.switchInstanceOff(x)
	}
}

// switchInstanceOff tells the user how to stop one workload or static Pod from announcing Services.
func (c *converter) switchInstanceOff(x *kubeVIPContainer) {
	o := &x.workload
	switch {
	case o.Kind == "Pod" && x.servesControlPlane():
		c.addSwitchOff(fmt.Sprintf(`Set svc_enable to "false" in the file of the static Pod %s, on its node. `+
			"It goes on serving the control plane.", o.Metadata.Name))
	case o.Kind == "Pod":
		c.addSwitchOff(fmt.Sprintf("Delete the file of the static Pod %s, on its node.", o.Metadata.Name))
	case x.servesControlPlane():
		// The workload's own update strategy decides the order, so that the control-plane VIP always has a Pod.
		c.addSwitchOff("Let kube-vip serve only the control plane. While its Pods restart, it may move VIPs, which "+
			"breaks their connections. With the update strategy OnDelete, then delete its Pods one at a time:",
			c.suggestKubectl(o.Metadata.Namespace, "set env "+o.kubectlName()+" svc_enable=false"))
	default:
		c.addSwitchOff("Remove kube-vip:", c.suggestKubectl(o.Metadata.Namespace, "delete "+o.kubectlName()))
	}
}

// convertKubeVIPPools converts the ConfigMap of the cloud provider. The keys of pools are cidr-NAMESPACE and
// range-NAMESPACE, where the namespace "global" stands for all.
func (c *converter) convertKubeVIPPools(ctx context.Context, provider *kubeVIPContainer) {
	namespace := cmp.Or(provider.env["KUBEVIP_NAMESPACE"], "kube-system")
	name := cmp.Or(provider.env["KUBEVIP_CONFIG_MAP"], "kubevip")
	data := dataOf(read[object](ctx, c, namespace, kindConfigMap), name)
	if len(data) == 0 {
		c.note("The cloud provider's ConfigMap %s/%s is missing or empty. "+
			"Name IPs for new Services with --addresses.", namespace, name)
	}
	var globalKeys []string
	for _, key := range slices.Sorted(maps.Keys(data)) {
		kind, scope, _ := strings.Cut(key, "-")
		switch {
		case kind != "cidr" && kind != "range":
			c.noteKubeVIPOption(key, data[key])
		case kind == "range" && cmp.Or(data["cidr-"+scope], data["cidr-global"]) != "":
			c.note("%s is left out: the cloud provider does not use it either, "+
				"because a key that begins with cidr- comes first.", key)
		case scope == "global":
			globalKeys = append(globalKeys, key)
		default:
			c.convertKubeVIPPool(data, key, &v1beta1.ServiceAllocation{Namespaces: []string{scope}})
		}
	}
	for _, key := range globalKeys { // last, so that it gets only the IPs that no namespace has
		c.convertKubeVIPPool(data, key, nil)
	}
}

// noteKubeVIPOption adds a note for a key of the cloud provider's ConfigMap that is no pool, unless it is converted.
func (c *converter) noteKubeVIPOption(key, value string) {
	switch {
	case key == "skip-end-ips-in-cidr" || value == "false":
	case strings.HasPrefix(key, "allow-share-"):
		c.note("%s is not converted. A new Service shares an IP only with the annotation %s.",
			key, api.AnnotationAllowSharedIP)
	default:
		c.note("%s is not converted.", key)
	}
}

// convertKubeVIPPool converts one key of the cloud provider's ConfigMap. For a global pool, allocateTo is nil.
func (c *converter) convertKubeVIPPool(data map[string]string, key string, allocateTo *v1beta1.ServiceAllocation) {
	addresses, err := parseRanges(strings.Split(data[key], ","))
	switch {
	case err != nil:
		c.note("%s is left out: %v.", key, err)
		return
	case setOf(addresses).Contains(netip.IPv4Unspecified()):
		c.note("%s is left out: it stands for DHCP. "+
			"A pool with spec.dhcp does the same in Herald, with leases of its own.", key)
		return
	}
	kind, name, _ := strings.Cut(key, "-")
	if kind == "cidr" && data["skip-end-ips-in-cidr"] == "true" {
		for _, subnet := range setOf(addresses).Prefixes() {
			if subnet.Addr().Is4() {
				removeFirstAndLast(addresses, subnet)
			}
		}
	}
	if allocateTo != nil {
		name = "for-" + name // so that the name of a namespace cannot collide with that of another pool
	}
	c.addPool(name, addresses, v1beta1.IPAddressPoolSpec{AllocateTo: allocateTo, AvoidBuggyIPs: true})
}

// convertKubeVIPService handles the features of kube-vip that a Service requests with annotations.
func (c *converter) convertKubeVIPService(s *corev1.Service) {
	c.setAnnouncer(s, s.Annotations[kubeVIPHost])
	c.convertKubeVIPLeases(s)
	if s.Annotations[kubeVIPIgnore] == "true" {
		for _, ip := range snapshot.Assigned(s) {
			c.lost[ip] = "kube-vip ignores this Service, and Herald does not: give it a loadBalancerClass"
		}
	}
	c.noteIgnoredAnnotations(s, kubeVIPAnnotations())
}

// convertKubeVIPLeases handles a Service that asks for DHCP, by requesting 0.0.0.0 or ::.
func (c *converter) convertKubeVIPLeases(s *corev1.Service) {
	for text := range strings.SplitSeq(cmp.Or(s.Annotations[api.AnnotationKubeVIPIPs], s.Spec.LoadBalancerIP), ",") {
		requested, err := netip.ParseAddr(strings.TrimSpace(text))
		if err != nil || !requested.IsUnspecified() {
			continue
		}
		c.note("%s: Herald does not take %s as a request for DHCP, and allocates from any pool. "+
			"For DHCP, name a pool that has spec.dhcp with the annotation %s.",
			keyOf(s), requested, api.AnnotationAddressPool)
		for _, ip := range snapshot.Assigned(s) {
			if ip.Is4() == requested.Is4() {
				c.lost[ip] = "it is a DHCP lease of kube-vip. " +
					"To keep it, take it out of the range of the DHCP server, and name it with --addresses"
			}
		}
		if s.Annotations[api.AnnotationKubeVIPIPs] == "" {
			// Herald reads the unspecified IP as "any IP" only in this annotation.
			c.annotate(s, api.AnnotationKubeVIPIPs, requested.String())
		}
	}
}

// kubeVIPAnnotations describes the annotations of kube-vip.
func kubeVIPAnnotations() otherAnnotations {
	return otherAnnotations{
		prefixes: []string{"kube-vip.io/"},
		harmless: []string{
			api.AnnotationKubeVIPIPs, kubeVIPHost, "kube-vip.io/active-endpoint", "kube-vip.io/active-endpoint-ipv6",
		},
		advice: map[string]string{
			kubeVIPIgnore: "Give the Service a loadBalancerClass.",
			"kube-vip.io/hwaddr": "Clients get the MAC address of a node, and a DHCP pool makes up its own: " +
				"a reservation for this one in the DHCP server no longer applies.",
			"kube-vip.io/loadbalancerHostname": "A DHCP pool sends the host name NAME-NAMESPACE.",
			"kube-vip.io/serviceInterface":     "An L2Advertisement can name interfaces.",
			"kube-vip.io/egress":               "Set up an egress IP, or its Pods use the IP of their node.",
		},
	}
}
