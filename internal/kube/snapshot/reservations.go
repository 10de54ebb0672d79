// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/core/sorted"
)

// quotas converts the quotas of a pool. A malformed selector makes the pool invalid.
func (v *validator) quotas(in []v1beta1.NamespaceQuota) []model.Quota {
	var out []model.Quota
	for i := range in {
		field := fmt.Sprintf("spec.quotas[%d]", i)
		v.checkNames(field+".namespaces", in[i].Namespaces, dnsLabelSyntax("namespace"))
		out = append(out, model.Quota{
			Namespaces:         sorted.Set(in[i].Namespaces),
			NamespaceSelectors: v.selectors(field+".namespaceSelectors", in[i].NamespaceSelectors),
			IPv4:               int64(ptr.Deref(in[i].IPv4, model.NoLimit)),
			IPv6:               int64(ptr.Deref(in[i].IPv6, model.NoLimit)),
		})
	}
	return out
}

// reservations converts the IPReservations of all namespaces, oldest first. That is the order in which they get free
// IPs; an older one cannot take an IP that a newer one holds. It reports no Problems, because they depend on the plan:
// see ReservationProblems.
func reservations(objs []*v1alpha1.IPReservation) []model.Reservation {
	var out []model.Reservation
	for _, obj := range objs {
		if obj.DeletionTimestamp == nil {
			out = append(out, reservation(obj))
		}
	}
	slices.SortFunc(out, func(a, b model.Reservation) int {
		return cmp.Or(a.Created.Compare(b.Created), a.Key.Compare(b.Key))
	})
	return out
}

// ReservationProblems returns a Problem for each invalid IPReservation of a plan, named NAMESPACE/NAME. They are
// separate from those of Build, because a tenant's mistake must not mark Herald's configuration as invalid.
func ReservationProblems(plan *ipam.Result) (problems []Problem) {
	for i := range plan.Reservations {
		if h := &plan.Reservations[i]; !h.Reason.Good() {
			problems = append(problems, Problem{Kind: KindReservation, Name: h.Key.String(), Reason: h.Reason})
		}
	}
	return problems
}

func reservation(obj *v1alpha1.IPReservation) model.Reservation {
	r := model.Reservation{
		Key:      model.ReservationKey{Namespace: obj.Namespace, Name: obj.Name},
		Created:  obj.CreationTimestamp.Time,
		Pool:     obj.Spec.Pool,
		IPv4:     int(ptr.Deref(obj.Spec.IPv4, 0)),
		IPv6:     int(ptr.Deref(obj.Spec.IPv6, 0)),
		Services: sorted.Set(obj.Spec.Services),
	}
	for _, text := range obj.Spec.Addresses { // the CRD has validated them
		if a := addrOrZero(text); a.IsValid() && !slices.Contains(r.Addresses, a) {
			r.Addresses = append(r.Addresses, a)
		}
	}
	// Collect the problems in a separate builder. Only their text is used, so the kind can be empty.
	var scratch builder
	v := scratch.newValidator("", obj)
	r.ServiceSelectors = v.selectors("spec.serviceSelectors", obj.Spec.ServiceSelectors)
	v.checkNames("spec.services", obj.Spec.Services, dnsLabelSyntax("Service"))
	var errs, invalidNames []string
	for _, p := range scratch.problems {
		if p.Reason.Code == reason.InvalidName {
			invalidNames = append(invalidNames, p.Reason.Text)
		} else {
			errs = append(errs, p.Reason.Text)
		}
	}
	r.Invalid = strings.Join(errs, "; ")
	r.InvalidNames = strings.Join(invalidNames, "; ")
	r.Held = heldAddresses(obj)
	return r
}

// heldAddresses returns the IPs that the controller has reserved and recorded in the status, sorted, each with the
// Services that last used it. It skips malformed entries.
func heldAddresses(obj *v1alpha1.IPReservation) []model.HeldAddress {
	var out []model.HeldAddress
	for _, h := range obj.Status.Addresses {
		if a, err := netip.ParseAddr(h.Address); err == nil && a.Zone() == "" {
			out = append(out, model.HeldAddress{Address: a.Unmap(), Last: sorted.Set(h.LastUsedBy)})
		}
	}
	slices.SortFunc(out, func(a, b model.HeldAddress) int { return a.Address.Compare(b.Address) })
	return slices.CompactFunc(out, func(a, b model.HeldAddress) bool { return a.Address == b.Address })
}
