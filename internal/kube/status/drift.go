// SPDX-License-Identifier: Apache-2.0

package status

import (
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// useClass is the advice for a Service that two load balancers write to.
const useClass = "set a loadBalancerClass for one of them"

// Overwritten returns a message that describes how another controller has changed what Herald wrote to a Service, or ""
// if nothing was changed.
func Overwritten(svc *corev1.Service) string {
	if drift := ingressDrift(svc); drift != "" {
		return drift
	}
	hasIP := len(snapshot.Assigned(svc)) > 0
	if allocatedByHerald(svc) && hasIP && svc.Annotations[api.AnnotationAllocatedFromPool] == "" {
		return "another controller removes the annotation " + api.AnnotationAllocatedFromPool +
			": configure that controller to preserve unknown annotations"
	}
	return ""
}

// ingressDrift is Overwritten for status.loadBalancer.ingress alone.
func ingressDrift(svc *corev1.Service) string {
	if !allocatedByHerald(svc) {
		return ""
	}
	assigned := snapshot.Assigned(svc)
	ingress := svc.Status.LoadBalancer.Ingress
	onlyHostnames := len(assigned) == 0 && len(ingress) > 0
	if onlyHostnames || slices.ContainsFunc(ingress, hasProxyMode) {
		return "another load balancer writes to its status: " + useClass
	}
	record := snapshot.RecordOf(svc)
	if len(record.IPs) == 0 {
		return "" // without a Record, there is nothing to compare with
	}
	for _, ip := range assigned {
		if !record.Covers(ip) {
			return fmt.Sprintf("another load balancer writes the address %s to its status: %s", ip, useClass)
		}
	}
	return ""
}

// allocatedByHerald reports whether the heraldlb.io/Allocated condition says that the Service has IPs from a pool.
func allocatedByHerald(svc *corev1.Service) bool {
	c := meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAllocated)
	return c != nil && (c.Reason == string(reason.AddressAssigned) || c.Reason == string(reason.LeaseNotRenewed))
}

// Emptied returns a message for Write.Drift if a Service has lost its ingress list or its Allocated condition, and d
// assigns it an IP that it had before, according to its assigned-at annotation. Otherwise it returns "". A single
// occurrence may just be a restore from a backup, so the Writer shows the message only if this happens repeatedly.
func Emptied(svc *corev1.Service, d *ipam.Decision) string {
	assignedAt := snapshot.AssignedAt(svc)
	hadBefore := slices.ContainsFunc(d.Addresses, func(ip netip.Addr) bool {
		_, had := assignedAt[ip]
		return had
	})
	lostStatus := len(svc.Status.LoadBalancer.Ingress) == 0 ||
		meta.FindStatusCondition(svc.Status.Conditions, api.ConditionAllocated) == nil
	if hadBefore && lostStatus {
		return "another controller clears its status: if that is a load balancer, " + useClass
	}
	return ""
}

// needsVIPMode reports whether another load balancer has left ipMode Proxy on an IP from one of Herald's pools.
// kube-proxy creates no rules for such an IP.
func needsVIPMode(svc *corev1.Service, d *ipam.Decision) bool {
	return len(d.Pools) > 0 && slices.ContainsFunc(svc.Status.LoadBalancer.Ingress, hasProxyMode)
}

func hasProxyMode(in corev1.LoadBalancerIngress) bool {
	return in.IPMode != nil && *in.IPMode == corev1.LoadBalancerIPModeProxy
}
