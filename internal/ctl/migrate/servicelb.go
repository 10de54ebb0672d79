// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"errors"
	"net/netip"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
)

// convertServiceLB converts ServiceLB of k3s. It has no pools: each Service has the IPs of the nodes.
func (c *converter) convertServiceLB(context.Context) error {
	// If any node has this label, ServiceLB uses only the nodes on which it is true.
	const labelEnable = "svccontroller.k3s.cattle.io/enablelb"
	var spec v1beta1.L2AdvertisementSpec
	for _, n := range c.cluster.Nodes {
		if _, ok := n.Labels[labelEnable]; ok {
			spec.NodeSelectors = []v1beta1.LabelSelector{{MatchLabels: map[string]string{labelEnable: "true"}}}
		}
		for _, a := range n.Status.Addresses {
			if ip, err := netip.ParseAddr(a.Address); err == nil && len(c.cluster.Nodes) > 1 {
				c.lost[ip] = "it is the IP of node " + n.Name + ", and cannot move to another node"
				c.excluded.Add(ip)
			}
		}
	}
	switch {
	case len(c.cluster.Nodes) == 1:
		c.note("A new Service gets the IP of the node only if it asks for it (%s), "+
			"and has the same sharing key as the others (%s).",
			api.AnnotationLoadBalancerIPs, api.AnnotationAllowSharedIP)
	case len(c.Addresses)+len(c.cluster.Pools) == 0:
		return errors.New("the Services have the IPs of the nodes, which cannot move to another node: " +
			"name free IPs with --addresses")
	}
	for _, s := range c.services {
		c.noteIgnoredAnnotations(s, otherAnnotations{prefixes: []string{"svccontroller.k3s.cattle.io/"}})
		if s.Labels["svccontroller.k3s.cattle.io/lbpool"] != "" {
			c.note("%s/%s: its label lbpool is not converted. "+
				"To limit its nodes, give it an L2Advertisement of its own.", s.Namespace, s.Name)
		}
	}
	c.addAdvertisement(c.Name, spec)
	c.addSwitchOff("Add servicelb to the list disable in /etc/rancher/k3s/config.yaml on every server, " +
		"and restart k3s there. Do that soon: " +
		"until then, k3s writes the IPs of the nodes again whenever a Service or its Pods change.")
	return nil
}
