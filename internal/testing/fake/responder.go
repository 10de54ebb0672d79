// SPDX-License-Identifier: Apache-2.0

package fake

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/table"
)

// Responder is a failover.Responder that announces its VIPs at once. No other host answers its probes.
type Responder struct {
	mu      sync.Mutex // guards all below
	desired l2.Desired
	status  l2.Status
}

// Set implements failover.Responder.
func (r *Responder) Set(w l2.Desired) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.desired = w
}

// State implements failover.Responder.
func (r *Responder) State() (s l2.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.desired.VIPs {
		if len(s.Addresses) == 0 || s.Addresses[len(s.Addresses)-1].IP != a.IP {
			s.Addresses = append(s.Addresses, l2.VIPState{IP: a.IP})
		}
		last := &s.Addresses[len(s.Addresses)-1]
		last.Interfaces = append(last.Interfaces, a.Interface.Name)
	}
	return s
}

// Status implements failover.Responder.
func (r *Responder) Status() l2.Status {
	vips := map[netip.Addr]*l2.VIPStatus{}
	for _, vip := range r.State().Addresses {
		vips[vip.IP] = &l2.VIPStatus{IP: vip.IP, Interfaces: vip.Interfaces}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	equal := func(a, b *l2.VIPStatus) bool { return slices.Equal(a.Interfaces, b.Interfaces) }
	r.status.VIPs = r.status.VIPs.Like(table.Of(vips), equal)
	return r.status
}

// Interfaces returns the names of the interfaces on which the node answers for a VIP.
func (r *Responder) Interfaces(ip netip.Addr) []string {
	for _, a := range r.State().Addresses {
		if a.IP == ip {
			return a.Interfaces
		}
	}
	return nil
}

// Lease implements failover.Responder.
func (*Responder) Lease(time.Time) {}

// SendProbe implements failover.Responder.
func (*Responder) SendProbe(l2.Packet) {}

// Received implements failover.Responder.
func (*Responder) Received() <-chan l2.Packet { return nil }
