// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"fmt"

	"github.com/heraldlb/herald/internal/core/model"
)

// A ResourceQuota limits the number of LoadBalancer Services, on the assumption that each takes one IP per family. To
// keep that meaning, a Service gets a further IP of a family only if the IPs that its namespace then uses or reserves
// are within the quota. The first IP needs no check, because the API server has admitted the Service.

// trackResourceQuota starts counting the IPs of the namespace, if it has a ResourceQuota. That is needed only if one of
// its Services may get several IPs of one family.
func (ns *namespace) trackResourceQuota() {
	if ns.LoadBalancers == nil || ns.resourceQuota[model.IPv4] != nil {
		return
	}
	for f := range ns.resourceQuota {
		ns.resourceQuota[f] = newAllowance(*ns.LoadBalancers)
	}
}

// resourceQuotaAllows reports whether the ResourceQuota of its namespace lets svc get r.
//
// Above the limit, even an IP that counts already is denied. Otherwise a tenant could collect IPs one by one: get one
// as the first IP of a temporary Service, share it, and delete that Service.
func (svc *service) resourceQuotaAllows(r resource) bool {
	a := svc.ns.resourceQuota[r.family()]
	isFurther := svc.isSubrequest && svc.served[r.family()]
	if a == nil || !isFurther {
		return true
	}
	return a.allows(r) && int64(len(a.charged)) <= a.limit
}

// whyOverResourceQuota returns the message for a Service that gets no further IP of a family. It names no IP, so that a
// Service reports it only once.
func (ns *namespace) whyOverResourceQuota(f model.Family) string {
	a := ns.resourceQuota[f]
	return fmt.Sprintf("further %s addresses count against the ResourceQuota of namespace %s, "+
		"which allows %d (services.loadbalancers), and the namespace holds %d", f, ns.Name, a.limit, len(a.charged))
}
