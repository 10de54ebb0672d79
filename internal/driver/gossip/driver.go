// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/members"
	"github.com/heraldlb/herald/internal/latest"
)

// backlog bounds the events that wait for the consumer, and the messages that wait to be sent.
const backlog = 8192

// Driver is one member. All methods may be called from any goroutine, and none but Run blocks.
type Driver struct {
	cfg    Config
	events chan Event
	due    latest.Signal                         // to beat: the machine has something to do
	lost   latest.Signal                         // to join: a peer may be no member
	list   atomic.Pointer[memberlist.Memberlist] // nil before Run
	work   sync.WaitGroup                        // messages and exchanges that are under way
	sends  chan struct{}                         // one for each message under way

	// mu guards the fields below. memberlist calls the delegate with its own
	// locks held, so it must not be called with this one held.
	mu      sync.Mutex
	machine *members.Machine
	seal    *sealer
	peers   []netip.AddrPort
	nodes   map[lb.NodeName]node
	silent  []lb.NodeName // nodes that somebody does not hear: see probe
}

// node is another speaker. It is remembered when it is gone, because it may come back.
type node struct {
	addr netip.AddrPort
	// refused is another address under this name. memberlist refuses it until it has found the first one dead.
	refused netip.AddrPort
	member  bool // memberlist believes it alive
	left    bool // it said goodbye
}

// addrOf returns where the speaker of a node is. Of two addresses, the one of its Pod counts. The caller holds mu.
func (d *Driver) addrOf(name lb.NodeName) netip.AddrPort {
	n := d.nodes[name]
	if n.refused.IsValid() && slices.Contains(d.peers, n.refused) && !slices.Contains(d.peers, n.addr) {
		return n.refused
	}
	return n.addr
}

// New refuses to do without a secret. It starts nothing.
func New(cfg Config) (*Driver, error) {
	if len(cfg.Secret) == 0 {
		return nil, errors.New("gossip: refuse to run without a secret: anybody on the network could take over addresses")
	}
	return &Driver{
		cfg:     cfg,
		events:  make(chan Event, backlog),
		due:     latest.NewSignal(),
		lost:    latest.NewSignal(),
		sends:   make(chan struct{}, backlog),
		machine: members.New(members.Config{Self: cfg.NodeName, Life: uint64(time.Now().UnixNano()), Patience: cfg.Patience}),
		seal:    newSealer(cfg.Secret),
		nodes:   map[lb.NodeName]node{},
	}, nil
}

// secretKey makes the AES-128 key of the group out of the shared secret, as
// MetalLB does: the first half of its SHA-256.
func secretKey(secret []byte) []byte {
	sum := sha256.Sum256(secret)
	return sum[:16]
}

// Run takes part in gossip until ctx ends, then says goodbye. It returns an
// error if it could not start. It may be called once.
func (d *Driver) Run(ctx context.Context) error {
	d.mu.Lock()
	d.machine.Tick(time.Now())
	d.mu.Unlock()
	bind := netip.AddrPortFrom(d.cfg.BindAddr, d.cfg.BindPort)
	t, err := newTransport(ctx, bind, d.cfg.Secret, d.hear)
	if err != nil {
		return fmt.Errorf("start gossip on %s: %w", bind, err)
	}
	list, err := memberlist.Create(d.config(t))
	if err != nil {
		return fmt.Errorf("start gossip on %s: %w", t.addr, err)
	}
	d.list.Store(list)

	var loops sync.WaitGroup
	loops.Go(func() { d.join(ctx) })
	loops.Go(func() { d.beat(ctx, t.polled) })
	loops.Wait()

	d.deliver("", append([]byte{kindGoodbye}, d.cfg.NodeName...))
	d.work.Wait()
	if err := list.Leave(leaveTimeout); err != nil {
		d.cfg.Logger.Debug("leave gossip", "error", err)
	}
	if err := list.Shutdown(); err != nil {
		d.cfg.Logger.Warn("close gossip sockets", "error", err)
	}
	return nil
}

// SetPeers gives the addresses of the other speakers. One that is not a member is
// tried again and again, and one that has died is forgotten when it is not among them.
func (d *Driver) SetPeers(peers []netip.AddrPort) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.peers = slices.Clone(peers)
	for name, n := range d.nodes { // in any order
		if !slices.Contains(peers, n.addr) {
			d.machine.Forget(name)
		}
	}
	d.lost.Poke()
}

// join exchanges tables with the peers that are no members, again and again, until ctx ends.
func (d *Driver) join(ctx context.Context) {
	for {
		strangers := d.strangers()
		var g errgroup.Group
		g.SetLimit(joinParallel) // one that is off costs a timeout
		for _, peer := range strangers {
			g.Go(func() error {
				if ctx.Err() == nil {
					d.exchange(peer)
				}
				return nil
			})
		}
		_ = g.Wait()
		var again <-chan time.Time
		if len(strangers) > 0 {
			again = time.After(joinTick)
		}
		select {
		case <-ctx.Done():
			return
		case <-d.lost:
		case <-again:
		}
	}
}

// strangers lists the peers that are no members.
func (d *Driver) strangers() []netip.AddrPort {
	members := slices.Collect(maps.Values(d.members()))
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(d.peers), func(peer netip.AddrPort) bool { return slices.Contains(members, peer) })
}

// exchange exchanges tables with the speaker at an address. They join if they are no members of each other.
func (d *Driver) exchange(peer netip.AddrPort) {
	_, _ = d.list.Load().Join([]string{peer.String()}) // memberlist logs the error
}

// Sync exchanges tables with these members soon.
func (d *Driver) Sync(nodes ...lb.NodeName) {
	for name, addr := range d.members() {
		if slices.Contains(nodes, name) {
			d.work.Go(func() { d.exchange(addr) })
		}
	}
}

// Send gives msg to one member, or to all if the name is empty, once to each. If it
// gets lost, as when too many are under way, the digests in the heartbeats tell.
func (d *Driver) Send(to lb.NodeName, msg []byte) {
	select {
	case d.sends <- struct{}{}:
		d.work.Go(func() {
			d.deliver(to, append([]byte{kindMessage}, msg...))
			<-d.sends
		})
	default:
	}
}

func (d *Driver) deliver(to lb.NodeName, msg []byte) {
	for name, addr := range d.members() {
		if to != "" && to != name {
			continue
		}
		var err error
		if len(msg) > packetLimit {
			err = d.list.Load().SendReliable(&memberlist.Node{Name: string(name), Addr: addr.Addr().AsSlice(), Port: addr.Port()}, msg)
		} else {
			err = d.list.Load().SendToAddress(memberlist.Address{Addr: addr.String(), Name: string(name)}, msg)
		}
		if err != nil {
			d.cfg.Logger.Debug("send to a member", "node", name, "error", err)
		}
	}
}

// members returns the addresses of the members without this one; none before Run.
func (d *Driver) members() map[lb.NodeName]netip.AddrPort {
	out := map[lb.NodeName]netip.AddrPort{}
	if d.list.Load() == nil {
		return out
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, n := range d.nodes {
		if n.member {
			out[name] = d.addrOf(name)
		}
	}
	return out
}

// Events is where news arrive.
func (d *Driver) Events() <-chan Event { return d.events }

// tell hands an event to the consumer, and does not wait. Half of the room is
// for what is said of nodes, which is little.
func (d *Driver) tell(e Event) {
	if e.Kind == Message && len(d.events) > backlog/2 {
		return
	}
	select {
	case d.events <- e:
	default:
	}
}
