// SPDX-License-Identifier: Apache-2.0

package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// reservations returns the writes that make reservations show what they hold.
// A number of addresses stays the same addresses because they are recorded
// there.
func reservations(objs []*v1alpha1.IPReservation, plan []ipam.Holding, now time.Time) []Write {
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
		if w, ok := reservation(obj, &plan[i], now); ok {
			out = append(out, w)
		}
	}
	return out
}

func reservation(obj *v1alpha1.IPReservation, h *ipam.Holding, now time.Time) (Write, bool) {
	have, want := obj.Status, v1alpha1.IPReservationStatus{
		Held:        fmt.Sprintf("%d/%d", len(h.Addresses), h.Desired),
		AddressList: addressList(h.Addresses),
	}
	for i := range h.Addresses {
		a := reservedAddress(&h.Addresses[i])
		if a.State == v1alpha1.ReservedInUse {
			want.InUse++
		}
		want.Addresses = append(want.Addresses, a)
	}
	want.Conditions = slices.Clone(have.Conditions)
	setReason(&want.Conditions, api.ConditionValid, h.Reason, obj, now)
	w, ok := statusPatch(obj, have, want)
	w.Events = invalid(have.Conditions, want.Conditions)
	return w, ok
}

func reservedAddress(h *ipam.Held) v1alpha1.ReservedAddress {
	out := v1alpha1.ReservedAddress{
		Address:    h.Address.String(),
		Pool:       h.Pool,
		State:      v1alpha1.ReservedState(cmp.Or(string(h.State), string(v1alpha1.ReservedFree))),
		LastUsedBy: h.Last,
	}
	for _, k := range h.UsedBy {
		out.UsedBy = append(out.UsedBy, k.String())
	}
	return out
}

// addressList is a column of kubectl get.
func addressList(held []ipam.Held) string {
	const most = 4
	var parts []string
	for i := range held[:min(most, len(held))] {
		parts = append(parts, held[i].Address.String())
	}
	if len(held) > most {
		parts = append(parts, fmt.Sprintf("and %d more", len(held)-most))
	}
	return strings.Join(parts, " ")
}
