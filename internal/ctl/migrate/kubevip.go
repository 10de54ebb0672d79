// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// convertKubeVIP converts kube-vip, which announces IPs, and its cloud provider, which assigns them. Either may be
// missing.
func (c *converter) convertKubeVIP() error {
	var provider *container
	var hasKubeVIP, announcesWithARP bool
	for _, o := range read[object](c, "deployments,statefulsets,daemonsets,pods", "-n", c.Namespace) {
		for _, x := range o.definedContainers() {
			switch x.imageName() {
			case "kube-vip-cloud-provider":
				provider = &x
				c.stopCommands = append(c.stopCommands, kubectlIn(c.Namespace, "scale %s --replicas=0", o.ref()))
				c.addSwitchOff("Remove the cloud provider of kube-vip:", kubectlIn(c.Namespace, "delete %s", o.ref()))
			case "kube-vip", "kube-vip-iptables":
				hasKubeVIP = true
				c.convertKubeVIPInstance(&o, &x)
				announcesWithARP = announcesWithARP || (x.servesServices() && x.enables("vip_arp", "--arp"))
			}
		}
	}
	if !hasKubeVIP && provider == nil {
		return fmt.Errorf("nothing in namespace %s has an image of kube-vip or of its cloud provider: "+
			"name their namespace with --namespace", c.Namespace)
	}
	if provider != nil {
		c.convertKubeVIPPools(provider)
	}
	if announcesWithARP {
		c.addAdvertisement(c.Name, v1beta1.L2AdvertisementSpec{})
		c.note("The advertisement names no nodes and no interfaces. " +
			"Herald answers on the interface that is in the subnet of an address.")
	} else {
		c.note("No kube-vip announces Services with ARP, so no advertisement is made. BGP is not converted: " +
			"create a BGPPeer and a BGPAdvertisement before you switch kube-vip off.")
	}
	for _, s := range c.services {
		c.convertKubeVIPService(s)
	}
	return nil
}

// definedContainers returns the containers of a workload's Pod template, or those of a static Pod. For any other Pod it
// returns none, because the Pod's workload is listed too.
func (o *object) definedContainers() []container {
	if o.Metadata.Annotations["kubernetes.io/config.mirror"] != "" {
		return o.Spec.Containers
	}
	return o.Spec.Template.Spec.Containers
}

// imageName returns the name of the container's image without registry, path, tag and digest.
func (x *container) imageName() string {
	name, _, _ := strings.Cut(path.Base(x.Image), "@")
	name, _, _ = strings.Cut(name, ":")
	return name
}

// enables reports whether a feature of kube-vip is on: by its environment variable or, if that is not set, by its flag.
func (x *container) enables(env, flag string) bool {
	if on, err := strconv.ParseBool(x.env(env)); err == nil {
		return on
	}
	return slices.Contains(x.Args, flag)
}

// servesServices reports whether a container of kube-vip announces the IPs of Services.
func (x *container) servesServices() bool {
	return x.enables("svc_enable", "--services")
}

// convertKubeVIPInstance keeps the control-plane VIP of one kube-vip container out of the pools, and tells the user how
// to stop the container from announcing Services.
func (c *converter) convertKubeVIPInstance(o *object, x *container) {
	controlPlane := x.enables("cp_enable", "--controlplane")
	if ip, err := netip.ParseAddr(cmp.Or(x.env("address"), x.env("vip_address"))); err == nil && controlPlane {
		c.lost[ip] = "it is the address of the control plane"
		c.excluded.Add(ip)
	}
	if !x.servesServices() {
		return
	}
	switch {
	case o.Kind == "Pod" && controlPlane:
		c.addSwitchOff(fmt.Sprintf(`Set svc_enable to "false" in the file of the static Pod %s, on its node. `+
			"It goes on serving the control plane.", o.Metadata.Name))
	case o.Kind == "Pod":
		c.addSwitchOff(fmt.Sprintf("Delete the file of the static Pod %s, on its node.", o.Metadata.Name))
	case controlPlane:
		c.addSwitchOff("Let kube-vip serve only the control plane:",
			kubectlIn(c.Namespace, "set env %s svc_enable=false", o.ref()))
	default:
		c.addSwitchOff("Remove kube-vip:", kubectlIn(c.Namespace, "delete %s", o.ref()))
	}
}

// convertKubeVIPPools converts the ConfigMap of the cloud provider. The keys of pools are cidr-NAMESPACE and
// range-NAMESPACE, where the namespace "global" stands for all.
func (c *converter) convertKubeVIPPools(provider *container) {
	var data map[string]string
	namespace := cmp.Or(provider.env("KUBEVIP_NAMESPACE"), "kube-system")
	for _, o := range read[object](c, "configmaps", "-n", namespace) {
		if o.Metadata.Name == cmp.Or(provider.env("KUBEVIP_CONFIG_MAP"), "kubevip") {
			data = o.Data
		}
	}
	var globalKeys []string
	for _, key := range slices.Sorted(maps.Keys(data)) {
		kind, scope, _ := strings.Cut(key, "-")
		switch {
		case strings.HasPrefix(key, "allow-share-") && data[key] == "true":
			c.note("%s is not converted. A new Service shares an address only with the annotation %s.",
				key, api.AnnotationAllowSharedIP)
		case kind != "cidr" && kind != "range":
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
	requested := strings.Split(cmp.Or(s.Annotations[api.AnnotationKubeVIPIPs], s.Spec.LoadBalancerIP), ",")
	for _, ip := range snapshot.Assigned(s) {
		switch {
		case s.Annotations["kube-vip.io/ignore"] == "true":
			c.lost[ip] = "kube-vip ignores this Service, and Herald does not: give it a loadBalancerClass"
		case ip.Is4() && slices.Contains(requested, "0.0.0.0"), ip.Is6() && slices.Contains(requested, "::"):
			c.lost[ip] = "it is a DHCP lease of kube-vip. " +
				"To keep it, take it out of the range of the DHCP server, and name it with --addresses"
		}
	}
	if s.Spec.LoadBalancerIP == "0.0.0.0" && s.Annotations[api.AnnotationKubeVIPIPs] == "" {
		// Herald reads 0.0.0.0 as "any IP" only in this annotation.
		c.annotate(s, api.AnnotationKubeVIPIPs, "0.0.0.0")
	}
	for _, name := range []string{"kube-vip.io/egress", "kube-vip.io/forwardUPNP"} {
		if s.Annotations[name] == "true" {
			c.note("%s/%s: Herald does not read the annotation %s.", s.Namespace, s.Name, name)
		}
	}
}
