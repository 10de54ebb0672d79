// SPDX-License-Identifier: Apache-2.0

package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
)

// reservationWrites returns the writes that record the reserved IPs in the status of each IPReservation. The allocator
// reads them back, so a reservation for a number of IPs keeps the same ones.
func reservationWrites(objs []*v1alpha1.IPReservation, plan []ipam.Holding, limits *quotas, now time.Time) []Write {
	byKey := make(map[model.ReservationKey]*v1alpha1.IPReservation, len(objs))
	for _, o := range objs {
		byKey[model.ReservationKey{Namespace: o.Namespace, Name: o.Name}] = o
	}
	var out []Write
	for i := range plan {
		obj := byKey[plan[i].Key]
		if obj == nil || obj.DeletionTimestamp != nil {
			continue
		}
		if w, needed := reservationWrite(obj, limits.limitHolding(obj, &plan[i]), now); needed {
			out = append(out, w)
		}
	}
	return out
}

func reservationWrite(obj *v1alpha1.IPReservation, h *ipam.Holding, now time.Time) (Write, bool) {
	desired := v1alpha1.IPReservationStatus{
		Held:        fmt.Sprintf("%d/%d", len(h.Addresses), h.Desired),
		AddressList: addressList(h.Addresses),
	}
	for i := range h.Addresses {
		a := reservedAddress(&h.Addresses[i])
		if a.State == v1alpha1.ReservedInUse {
			desired.InUse++
		}
		desired.Addresses = append(desired.Addresses, a)
	}
	desired.Conditions = slices.Clone(obj.Status.Conditions)
	setReason(&desired.Conditions, api.ConditionValid, h.Reason, obj, now)
	w, needed := statusPatch(obj, obj.Status, desired)
	w.Events = invalidEvents(obj.Status.Conditions, desired.Conditions)
	return w, needed
}

func reservedAddress(h *ipam.Held) v1alpha1.ReservedAddress {
	return v1alpha1.ReservedAddress{
		Address:    h.Address.String(),
		Pool:       h.Pool,
		State:      v1alpha1.ReservedState(cmp.Or(string(h.State), string(v1alpha1.ReservedFree))),
		LastUsedBy: h.Last,
		UsedBy:     prose.Strings(h.UsedBy),
	}
}

// addressList returns the first few IPs, for a column of kubectl get.
func addressList(held []ipam.Held) string {
	const maxListed = 4
	var parts []string
	for i := range held[:min(maxListed, len(held))] {
		parts = append(parts, held[i].Address.String())
	}
	return prose.Join(parts, " ", len(held))
}
