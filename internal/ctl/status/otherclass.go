// SPDX-License-Identifier: Apache-2.0

package status

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// checkOtherClasses finds LoadBalancer Services of another class that show an IP from Herald's pools, which Herald does
// not announce. Unless Herald assigned the IP, that is only a warning: heraldctl cannot see what others announce.
func (s *Status) checkOtherClasses(v *ctl.View) {
	unannounced := unannouncedIPsOfServices(v)
	for _, svc := range v.Cluster.Services {
		class := ptr.Deref(svc.Spec.LoadBalancerClass, "")
		otherClass := svc.Spec.Type == corev1.ServiceTypeLoadBalancer && class != v.Cluster.LBClass
		if !otherClass || svc.DeletionTimestamp != nil {
			continue
		}
		ips := slices.DeleteFunc(shownIPs(svc), func(ip netip.Addr) bool { return !unannounced[ip] })
		if len(ips) == 0 {
			continue
		}
		service := named(kindService, cluster.KeyOf(svc).String())
		if wasAbandoned(v, svc) {
			s.problem(service, "",
				"Herald no longer announces %s, because it now serves another class; the Service's conditions are "+
					"out of date. Set the loadBalancerClass chart value back to %q, or recreate the Service %s",
				render.Enumerate(ips, 3), class, render.WithClass(v.Cluster.LBClass))
			continue
		}
		s.warning(service, "",
			"it shows %s from Herald's pools, but has %s, so Herald does not announce it. "+
				"Recreate the Service %s or, if another load balancer announces it, keep its IPs out of Herald's pools",
			render.Enumerate(ips, 3), render.DescribeClass(class), render.WithClass(v.Cluster.LBClass))
	}
}

// unannouncedIPsOfServices returns the IPs in pools that Services use although Herald has assigned them to none. It
// leaves out those that are reachable anyway, such as a node's IP or the control-plane VIP.
func unannouncedIPsOfServices(v *ctl.View) map[netip.Addr]bool {
	ips := map[netip.Addr]bool{}
	for _, occupied := range v.Snapshot.Occupied {
		if occupied.Kind == model.ServiceAddress {
			ips[occupied.IP] = true
		}
	}
	for _, listing := range v.Snapshot.Listings { // IPs that are only in a Service's spec.externalIPs
		ips[listing.IP] = true
	}
	for i := range v.Snapshot.Services {
		for _, ip := range v.Snapshot.Services[i].Assigned {
			delete(ips, ip)
		}
	}
	return ips
}

// shownIPs returns the IPs that kubectl shows as the EXTERNAL-IP of a Service, without duplicates.
func shownIPs(svc *corev1.Service) []netip.Addr {
	ips := snapshot.Assigned(svc)
	seen := sets.New(ips...)
	for _, text := range svc.Spec.ExternalIPs {
		if ip, err := netip.ParseAddr(text); err == nil && !seen.Has(ip.Unmap()) {
			seen.Insert(ip.Unmap())
			ips = append(ips, ip.Unmap())
		}
	}
	return ips
}

// wasAbandoned reports whether this installation announced a Service until its loadBalancerClass value was changed.
// Nothing updates the Service's conditions after that.
func wasAbandoned(v *ctl.View, svc *corev1.Service) bool {
	assignedIt := func(pool *v1beta1.IPAddressPool) bool {
		return pool.Name == svc.Annotations[api.AnnotationAllocatedFromPool]
	}
	return meta.IsStatusConditionTrue(svc.Status.Conditions, api.ConditionAnnounced) &&
		slices.ContainsFunc(v.Cluster.Pools, assignedIt)
}
