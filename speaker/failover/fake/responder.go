// SPDX-License-Identifier: Apache-2.0

package fake

import (
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/l2"
)

// Responder is a failover.Responder that announces at once what it is told to. No other machine answers it.
type Responder struct {
	mu     sync.Mutex // guards wanted
	wanted l2.Desired
}

// Set implements failover.Responder.
func (r *Responder) Set(w l2.Desired) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wanted = w
}

// State implements failover.Responder.
func (r *Responder) State() (s l2.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, a := range r.wanted.VIPs {
		if len(s.Addresses) == 0 || s.Addresses[len(s.Addresses)-1].IP != a.IP {
			s.Addresses = append(s.Addresses, l2.VIPState{IP: a.IP})
		}
		last := &s.Addresses[len(s.Addresses)-1]
		last.Interfaces = append(last.Interfaces, a.Interface.Name)
	}
	return s
}

// Interfaces returns where the node answers for an address.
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
