// SPDX-License-Identifier: Apache-2.0

package fake

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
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
	for c := range w.VIPs.Since(r.desired.VIPs) {
		r.status.VIPs = r.status.VIPs.With(c.Key, announced(l2.Listed(c.After), r.status.VIPs.Get(c.Key)))
	}
	r.desired = w
}

// announced returns the status of an IP that is announced on all its interfaces. That is old if nothing has changed.
func announced(vips []l2.VIP, old *l2.VIPStatus) *l2.VIPStatus {
	if len(vips) == 0 {
		return nil
	}
	status := &l2.VIPStatus{IP: vips[0].IP}
	for _, vip := range vips {
		status.Interfaces = append(status.Interfaces, vip.Interface.Name)
	}
	if old != nil && slices.Equal(old.Interfaces, status.Interfaces) {
		return old
	}
	return status
}

// Status implements failover.Responder.
func (r *Responder) Status() l2.Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

// State implements failover.Responder.
func (r *Responder) State() (s l2.State) {
	for ip, vip := range r.Status().VIPs.All() {
		s.Addresses = append(s.Addresses, l2.VIPState{IP: ip, Interfaces: vip.Interfaces})
	}
	return s
}

// Interfaces returns the names of the interfaces on which the node answers for a VIP.
func (r *Responder) Interfaces(ip netip.Addr) []string {
	if vip := r.Status().VIPs.Get(ip); vip != nil {
		return vip.Interfaces
	}
	return nil
}

// Lease implements failover.Responder.
func (*Responder) Lease(time.Time) {}

// SendProbe implements failover.Responder.
func (*Responder) SendProbe(l2.Packet) {}

// Received implements failover.Responder.
func (*Responder) Received() <-chan l2.Packet { return nil }
