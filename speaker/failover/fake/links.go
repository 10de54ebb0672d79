// SPDX-License-Identifier: Apache-2.0

package fake

import (
	"net/netip"
	"sync"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/driver/netlink"
)

// Links is a failover.Links with the interfaces that a test sets.
type Links struct {
	mu      sync.Mutex // guards links
	links   []netlink.Interface
	changed chan struct{}
}

// NewLinks returns Links with these interfaces.
func NewLinks(ls ...netlink.Interface) *Links {
	l := &Links{changed: make(chan struct{}, 1)}
	l.Set(ls...)
	return l
}

// Ethernet returns an interface with one IP, which is given with the length of its prefix.
func Ethernet(name string, up bool, addr string) netlink.Interface {
	return netlink.Interface{
		Name:  name,
		Index: 2,
		MAC:   l2.MAC{2, 0, 0, 0, 0, 1},
		Up:    up,
		Addrs: []netip.Prefix{netip.MustParsePrefix(addr)},
	}
}

// Set replaces all interfaces.
func (l *Links) Set(ls ...netlink.Interface) {
	l.mu.Lock()
	l.links = ls
	l.mu.Unlock()
	select {
	case l.changed <- struct{}{}:
	default:
	}
}

// Snapshot implements failover.Links.
func (l *Links) Snapshot() []netlink.Interface {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.links
}

// Changed implements failover.Links.
func (l *Links) Changed() <-chan struct{} { return l.changed }
