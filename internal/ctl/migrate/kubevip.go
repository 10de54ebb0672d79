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

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// kubeVIP converts kube-vip, which announces addresses, and its cloud provider, which gives them out. Either may be missing.
func (c *converter) kubeVIP() error {
	var provider *container
	found, arp := false, false
	for _, o := range read[object](c, "deployments,statefulsets,daemonsets,pods", "-n", c.Namespace) {
		containers := o.Spec.Template.Spec.Containers
		if o.Metadata.Annotations["kubernetes.io/config.mirror"] != "" { // a static Pod
			containers = o.Spec.Containers
		}
		for _, x := range containers {
			switch image, _, _ := strings.Cut(strings.ReplaceAll(path.Base(x.Image), "@", ":"), ":"); image {
			case "kube-vip-cloud-provider":
				provider = &x
				name := strings.ToLower(o.Kind) + "/" + o.Metadata.Name
				c.stop = append(c.stop, fmt.Sprintf("kubectl -n %s scale %s --replicas=0", c.Namespace, name))
				c.tell("Remove the cloud provider of kube-vip:", fmt.Sprintf("kubectl -n %s delete %s", c.Namespace, name))
			case "kube-vip", "kube-vip-iptables":
				found, arp = true, c.announcer(&o, &x) || arp
			}
		}
	}
	if !found && provider == nil {
		return fmt.Errorf("nothing in namespace %s has an image of kube-vip or of its cloud provider: name their namespace with --namespace", c.Namespace)
	}
	if provider != nil {
		c.kubeVIPPools(provider)
	}
	if arp {
		c.advertise(c.Name, v1beta1.L2AdvertisementSpec{})
		c.note("The advertisement names no nodes and no interfaces. Herald answers on the interface that is in the network of an address.")
	} else {
		c.note("No kube-vip announces Services with ARP, so no advertisement is made. BGP is not converted: " +
			"create a BGPPeer and a BGPAdvertisement before you switch kube-vip off.")
	}
	c.kubeVIPServices()
	return nil
}

func (x *container) env(name string) string {
	for _, e := range x.Env {
		if e.Name == name {
			return e.Value
		}
	}
	return ""
}

// enables reports whether kube-vip is told to do something, by its environment or by a flag.
func (x *container) enables(env, flag string) bool {
	on, err := strconv.ParseBool(x.env(env))
	return on || err != nil && slices.Contains(x.Args, flag)
}

// announcer says how to switch off one kube-vip, and reports whether it announces Services with ARP.
func (c *converter) announcer(o *object, x *container) bool {
	controlPlane := x.enables("cp_enable", "--controlplane")
	if ip, err := netip.ParseAddr(cmp.Or(x.env("address"), x.env("vip_address"))); err == nil && controlPlane {
		c.lost[ip] = "it is the address of the control plane"
		c.taken.Add(ip)
	}
	name := strings.ToLower(o.Kind) + "/" + o.Metadata.Name
	switch {
	case !x.enables("svc_enable", "--services"):
		return false
	case o.Kind == "Pod" && controlPlane:
		c.tell(fmt.Sprintf(`Set svc_enable to "false" in the file of the static Pod %s, on its node. It goes on serving the control plane.`, o.Metadata.Name))
	case o.Kind == "Pod":
		c.tell(fmt.Sprintf("Delete the file of the static Pod %s, on its node.", o.Metadata.Name))
	case controlPlane:
		c.tell("Let kube-vip serve only the control plane:", fmt.Sprintf("kubectl -n %s set env %s svc_enable=false", c.Namespace, name))
	default:
		c.tell("Remove kube-vip:", fmt.Sprintf("kubectl -n %s delete %s", c.Namespace, name))
	}
	return x.enables("vip_arp", "--arp")
}

// kubeVIPPools converts the ConfigMap of the cloud provider. Its keys are cidr-NAMESPACE and range-NAMESPACE, or end in global.
func (c *converter) kubeVIPPools(provider *container) {
	var data map[string]string
	for _, o := range read[object](c, "configmaps", "-n", cmp.Or(provider.env("KUBEVIP_NAMESPACE"), "kube-system")) {
		if o.Metadata.Name == cmp.Or(provider.env("KUBEVIP_CONFIG_MAP"), "kubevip") {
			data = o.Data
		}
	}
	var global []string
	for _, key := range slices.Sorted(maps.Keys(data)) {
		switch kind, namespace, _ := strings.Cut(key, "-"); {
		case strings.HasPrefix(key, "allow-share-") && data[key] == "true":
			c.note("%s is not converted. A new Service shares an address only with the annotation %s.", key, api.AnnotationAllowSharedIP)
		case kind != "cidr" && kind != "range":
		case kind == "range" && cmp.Or(data["cidr-"+namespace], data["cidr-global"]) != "":
			c.note("%s is left out: the cloud provider does not use it either, because a key that begins with cidr- comes first.", key)
		case namespace == "global":
			global = append(global, key)
		default:
			c.kubeVIPPool(data, key, &v1beta1.ServiceAllocation{Namespaces: []string{namespace}})
		}
	}
	for _, key := range global { // last, so that it has what is left
		c.kubeVIPPool(data, key, nil)
	}
}

func (c *converter) kubeVIPPool(data map[string]string, key string, to *v1beta1.ServiceAllocation) {
	entries := strings.Split(data[key], ",")
	addresses, err := ranges(entries)
	switch {
	case err != nil:
		c.note("%s is left out: %v.", key, err)
		return
	case set(addresses).Contains(netip.IPv4Unspecified()):
		c.note("%s is left out: it stands for DHCP. A pool with spec.dhcp does the same in Herald, with leases of its own.", key)
		return
	}
	for _, p := range set(addresses).Prefixes() {
		if data["skip-end-ips-in-cidr"] == "true" && strings.HasPrefix(key, "cidr-") && p.Addr().Is4() {
			withoutEnds(addresses, p)
		}
	}
	_, name, _ := strings.Cut(key, "-")
	if to != nil {
		name = "for-" + name // no namespace can then take the name of another pool
	}
	c.addPool(name, addresses, v1beta1.IPAddressPoolSpec{AllocateTo: to, AvoidBuggyIPs: true})
}

// kubeVIPServices finds what Services ask of kube-vip, besides addresses.
func (c *converter) kubeVIPServices() {
	for _, s := range c.services {
		asked := strings.Split(cmp.Or(s.Annotations[api.AnnotationKubeVIPIPs], s.Spec.LoadBalancerIP), ",")
		for _, ip := range snapshot.Assigned(s) {
			switch {
			case s.Annotations["kube-vip.io/ignore"] == "true":
				c.lost[ip] = "kube-vip ignores this Service, and Herald does not: give it a loadBalancerClass"
			case slices.Contains(asked, "0.0.0.0") && ip.Is4(), slices.Contains(asked, "::") && ip.Is6():
				c.lost[ip] = "it is a DHCP lease of kube-vip. To keep it, take it out of the range of the DHCP server, and name it with --addresses"
			}
		}
		if s.Spec.LoadBalancerIP == "0.0.0.0" && s.Annotations[api.AnnotationKubeVIPIPs] == "" {
			c.mark(s, "annotate", api.AnnotationKubeVIPIPs, "0.0.0.0") // only there, Herald takes it for "any address"
		}
		for _, name := range []string{"kube-vip.io/egress", "kube-vip.io/forwardUPNP"} {
			if s.Annotations[name] == "true" {
				c.note("%s/%s: Herald does not read the annotation %s.", s.Namespace, s.Name, name)
			}
		}
	}
}
