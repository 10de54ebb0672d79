// SPDX-License-Identifier: Apache-2.0

package fake

import (
	"net/netip"
	"sync"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// Interfaces is a failover.Interfaces with the interfaces that a test sets.
type Interfaces struct {
	mu         sync.Mutex // guards interfaces
	interfaces []netlink.Device
	changed    chan struct{}
}

// NewInterfaces returns Interfaces with these interfaces.
func NewInterfaces(ls ...netlink.Device) *Interfaces {
	l := &Interfaces{changed: make(chan struct{}, 1)}
	l.Set(ls...)
	return l
}

// Ethernet returns an interface with one IP, which is given with the length of its prefix.
func Ethernet(name string, up bool, addr string) netlink.Device {
	return netlink.Device{
		Name:  name,
		Index: 2,
		MAC:   l2.MAC{2, 0, 0, 0, 0, 1},
		Up:    up,
		Addrs: []netip.Prefix{netip.MustParsePrefix(addr)},
	}
}

// Set replaces all interfaces.
func (l *Interfaces) Set(ls ...netlink.Device) {
	l.mu.Lock()
	l.interfaces = ls
	l.mu.Unlock()
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// Snapshot implements failover.Interfaces.
func (l *Interfaces) Snapshot() []netlink.Device {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.interfaces
}

// Changed implements failover.Interfaces.
func (l *Interfaces) Changed() <-chan struct{} { return l.changed }
