// SPDX-License-Identifier: Apache-2.0

package status

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
)

// withSources returns the status of a pool with the IPv6 prefixes or the DHCP leases of p.
func withSources(status v1beta1.IPAddressPoolStatus, p *model.Pool) v1beta1.IPAddressPoolStatus {
	status.IPv6Prefix = nil
	if p.Prefix != nil && p.Prefix.Current.IsValid() {
		status.IPv6Prefix = &v1beta1.IPv6PrefixStatus{
			Current:  stringOrEmpty(p.Prefix.Current),
			Old:      stringOrEmpty(p.Prefix.Old),
			OldUntil: timeOrNil(p.Prefix.OldUntil),
			Unused:   prose.Strings(p.Prefix.Unused),
		}
	}
	status.DHCP = nil
	if p.DHCP != nil {
		status.DHCP = &v1beta1.DHCPStatus{Leases: Leases(p.DHCP.Leases), Clients: prose.Strings(p.DHCP.Clients)}
	}
	return status
}

// Leases converts DHCP leases to their API type.
func Leases(leases []model.Lease) []v1beta1.Lease {
	var out []v1beta1.Lease
	for _, l := range leases {
		out = append(out, v1beta1.Lease{
			Service:     l.Service.String(),
			MAC:         l.MAC,
			Address:     stringOrEmpty(l.Address),
			Server:      stringOrEmpty(l.Server),
			Since:       timeOrNil(l.Since),
			Until:       timeOrNil(l.Until),
			Unconfirmed: stringOrEmpty(l.Unconfirmed),
			Problem:     l.Problem,
		})
	}
	return out
}

// stringOrEmpty formats a netip.Addr or a netip.Prefix. The zero value gives the empty string.
func stringOrEmpty(v interface{ AppendTo([]byte) []byte }) string { return string(v.AppendTo(nil)) }

func timeOrNil(t time.Time) *metav1.Time {
	if t.IsZero() {
		return nil
	}
	return &metav1.Time{Time: t}
}
