// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/latest"
)

// backlog bounds the events that wait for the consumer. Messages may use half of it.
const backlog = 8192

// Driver is one member. All methods may be called from any goroutine, and none but Run blocks.
type Driver struct {
	cfg       Config
	transport *transport
	events    chan Event
	renewed   latest.Signal // there are other peers

	// mu guards the rest. memberlist calls the driver with its own locks held, so it must not be called with this one held.
	mu      sync.Mutex
	peers   map[model.NodeName]netip.AddrPort
	members map[model.NodeName]netip.AddrPort
}

// New opens the sockets, which Run closes. It refuses to do without a secret.
func New(cfg Config) (*Driver, error) {
	if len(cfg.Secret) == 0 {
		return nil, errors.New("gossip: refuse to run without a secret: anybody on the network could take over addresses")
	}
	t, err := newTransport(cfg.Bind, cfg.Secret)
	if err != nil {
		return nil, fmt.Errorf("start gossip on %s: %w", cfg.Bind, err)
	}
	return &Driver{cfg: cfg, transport: t, events: make(chan Event, backlog), renewed: latest.NewSignal(), members: map[model.NodeName]netip.AddrPort{}}, nil
}

// Addr returns where the driver listens.
func (d *Driver) Addr() netip.AddrPort { return d.transport.addr }

// Run takes part in gossip from the first SetPeers until ctx ends, then says goodbye. It may be called once.
func (d *Driver) Run(ctx context.Context) error {
	d.transport.start(func(data []byte) {
		if len(d.events) < backlog/2 { // the next heartbeat repairs what is dropped
			d.tell(Event{Data: data})
		}
	})
	select {
	case <-ctx.Done():
		return d.transport.Shutdown()
	case <-d.renewed:
	}
	d.mu.Lock()
	peers := len(d.peers)
	d.mu.Unlock()
	list, err := memberlist.Create(d.config(peers))
	if err != nil {
		return fmt.Errorf("start gossip on %s: %w", d.Addr(), err)
	}
	d.join(ctx, list)
	if err := list.Leave(leaveTimeout); err != nil {
		d.cfg.Logger.Debug("leave gossip", "error", err)
	}
	return list.Shutdown()
}

// SetPeers gives the other speakers and their addresses. The caller must not change the map afterwards.
func (d *Driver) SetPeers(peers map[model.NodeName]netip.AddrPort) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.peers == nil || !maps.Equal(d.peers, peers) {
		d.peers = peers
		d.renewed.Notify()
	}
}

// Send sends a message to the speaker of a node at once, or not at all. The address of its Pod counts before that in memberlist,
// which refuses a new address until it has found the old one dead.
func (d *Driver) Send(to model.NodeName, message []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	addr := d.peers[to]
	if !addr.IsValid() {
		addr = d.members[to]
	}
	if addr.IsValid() {
		d.transport.send(message, addr)
	}
}

// Events is where news arrive.
func (d *Driver) Events() <-chan Event { return d.events }

func (d *Driver) tell(e Event) {
	select {
	case d.events <- e:
	default: // the consumer has ended
	}
}

// join tries to join a few of the peers that are no members, again and again, until ctx ends.
func (d *Driver) join(ctx context.Context, list *memberlist.Memberlist) {
	for pause := joinFirst; ctx.Err() == nil; pause = min(2*pause, joinMax) {
		var g errgroup.Group
		strangers := slices.Collect(maps.Values(d.strangers())) // in random order; the first member tells of the others
		for _, addr := range strangers[:min(len(strangers), joinParallel)] {
			g.Go(func() error {
				_, _ = list.Join([]string{addr.String()}) // memberlist logs the error
				return nil
			})
		}
		_ = g.Wait()
		select {
		case <-ctx.Done():
		case <-d.renewed:
			pause = joinFirst / 2
		case <-time.After(pause/2 + rand.N(pause)):
		}
	}
}

// strangers returns the peers that are no members at their addresses. If they are few among many, it mostly returns none: all
// speakers have the same strangers, and a few tries are enough for each.
func (d *Driver) strangers() map[model.NodeName]netip.AddrPort {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := maps.Clone(d.peers)
	maps.DeleteFunc(out, func(name model.NodeName, addr netip.AddrPort) bool { return !addr.IsValid() || d.members[name] == addr })
	if rand.N(1+len(d.peers)) > joinSeekers*len(out) {
		return nil
	}
	return out
}

// delegate is a memberlist.EventDelegate. It must not block, nor call memberlist.
type delegate struct{ *Driver }

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(m *memberlist.Node) { d.note(m, true) }

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(m *memberlist.Node) { d.note(m, false) }

// NotifyUpdate implements memberlist.EventDelegate.
func (delegate) NotifyUpdate(*memberlist.Node) {}

func (d *Driver) note(m *memberlist.Node, alive bool) {
	name := model.NodeName(m.Name)
	if name == d.cfg.NodeName {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if ip, _ := netip.AddrFromSlice(m.Addr); alive {
		d.members[name] = netip.AddrPortFrom(ip.Unmap(), m.Port)
	} else {
		delete(d.members, name)
	}
	d.tell(Event{Node: name, Alive: alive})
}
