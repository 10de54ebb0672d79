// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"net/netip"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
)

// maxFormerIPs bounds the memo of one Service.
const maxFormerIPs = 2 * model.MaxRequestedIPs

// history is the memo of one Service while it is edited. It decides which former IPs the Service prefers.
type history struct {
	key model.ServiceKey
	// lost are the IPs that the Service has lost to edits or by being deleted, the earliest first. So it prefers its
	// original IP even after two mistyped ranges in a row.
	lost []netip.Addr
	// released are the IPs that it has given up at its own request, the latest first. So it returns to the IP that it
	// had before a mistyped request, and not to the one that it had before it was renumbered.
	released  []netip.Addr
	displaced bool
}

// displace adds an IP that an edit takes from the Service.
func (h *history) displace(ip netip.Addr) {
	h.lose(ip)
	h.displaced = true
}

// delete adds the IPs of a deleted Service. Users recreate a Service to get back what an edit took, so those IPs stay
// in front.
func (h *history) delete(ips []netip.Addr) {
	for _, ip := range ips {
		h.lose(ip)
	}
	h.displaced = false
}

func (h *history) lose(ip netip.Addr) {
	h.released = without(h.released, ip)
	if !slices.Contains(h.lost, ip) {
		h.lost = append(h.lost, ip)
	}
}

// release adds an IP that the Service gives up at its own request. If it withdraws the request, it wants this IP back,
// and not one that it has lost earlier.
func (h *history) release(ip netip.Addr) {
	h.settle(sameFamily(ip))
	h.released = slices.Insert(without(h.released, ip), 0, ip)
}

// gain notes that the Service has been assigned an IP.
func (h *history) gain(ip netip.Addr) {
	switch {
	case !h.displaced: // it has been recreated
		h.settle(func(netip.Addr) bool { return true })
	case slices.Contains(h.lost, ip):
		h.settle(sameFamily(ip))
	}
	h.released = without(h.released, ip)
}

// settle turns lost IPs that the Service has no more use for into released ones, which still rest.
func (h *history) settle(matches func(netip.Addr) bool) {
	settled := slices.DeleteFunc(slices.Clone(h.lost), func(ip netip.Addr) bool { return !matches(ip) })
	h.lost = slices.DeleteFunc(h.lost, matches)
	h.released = append(settled, h.released...)
}

func sameFamily(ip netip.Addr) func(netip.Addr) bool {
	return func(other netip.Addr) bool { return model.FamilyOf(other) == model.FamilyOf(ip) }
}

// remembered returns the memo, without the time at which its IPs were freed.
func (h *history) remembered() model.Remembered {
	ips := slices.Concat(h.lost, h.released)
	ips = ips[:min(len(ips), maxFormerIPs)]
	return model.Remembered{
		Key:       h.key,
		Addresses: ips,
		Released:  max(len(ips)-len(h.lost), 0),
		Displaced: h.displaced && len(h.lost) > 0,
	}
}

func without(ips []netip.Addr, ip netip.Addr) []netip.Addr {
	return slices.DeleteFunc(ips, func(other netip.Addr) bool { return other == ip })
}
