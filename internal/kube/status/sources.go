// SPDX-License-Identifier: Apache-2.0

package status

import (
	"net/netip"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
)

// withSources puts the prefixes or the leases of a pool into its status.
func withSources(status v1beta1.IPAddressPoolStatus, p *model.Pool) v1beta1.IPAddressPoolStatus {
	status.IPv6Prefix, status.DHCP = nil, nil
	if x := p.Prefix; x != nil && x.Current.IsValid() {
		status.IPv6Prefix = &v1beta1.IPv6PrefixStatus{Current: textOf(x.Current), Old: textOf(x.Old), OldUntil: timeOf(x.OldUntil), Unused: Prefixes(x.Unused)}
	}
	if x := p.DHCP; x != nil {
		status.DHCP = &v1beta1.DHCPStatus{Client: string(x.Client), Leases: Leases(x.Leases)}
	}
	return status
}

// Leases returns leases as the API has them.
func Leases(in []model.Lease) (out []v1beta1.Lease) {
	for _, l := range in {
		out = append(out, v1beta1.Lease{
			Service: l.Service.String(), MAC: l.MAC, Address: textOf(l.Address), Server: textOf(l.Server),
			Since: timeOf(l.Since), Until: timeOf(l.Until), Problem: l.Problem,
		})
	}
	return out
}

// Prefixes returns prefixes as the API has them.
func Prefixes(in []netip.Prefix) (out []string) {
	for _, p := range in {
		out = append(out, p.String())
	}
	return out
}

// textOf returns the empty string for a zero address or prefix.
func textOf(v interface{ AppendTo([]byte) []byte }) string { return string(v.AppendTo(nil)) }

func timeOf(t time.Time) *metav1.Time {
	if t.IsZero() {
		return nil
	}
	return &metav1.Time{Time: t}
}
