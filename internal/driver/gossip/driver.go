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

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/latest"
)

// eventBacklog bounds the events that wait for the consumer. Messages may use half of it, so that there is always
// room for changes of membership.
const eventBacklog = 8192

// decodeWarningInterval is the shortest time between two warnings about messages that cannot be decoded.
const decodeWarningInterval = time.Minute

// Driver is one member of the group of speakers. Its methods are safe for concurrent use, and only Run blocks.
type Driver struct {
	cfg          Config
	transport    *transport
	decoder      *Decoder
	events       chan Event
	peersChanged latest.Signal

	// These belong to the goroutine that reads datagrams. A speaker of another version sends the same kind of message
	// many times a second, so they keep the log from repeating itself.
	lastDecodeWarning time.Time
	loggedUnknownType bool

	// mu guards the fields below, and serializes transport.send. Never call memberlist while holding mu: memberlist
	// calls the driver with its own locks held, so that could deadlock.
	mu      sync.Mutex
	peers   map[model.NodeName]netip.AddrPort // from SetPeers
	members map[model.NodeName]netip.AddrPort // the speakers that memberlist takes to be alive
}

// New opens the sockets, which Run closes. It returns an error if there is no secret.
func New(cfg Config) (*Driver, error) {
	if len(cfg.Secret) == 0 {
		return nil, errors.New(
			"gossip: refusing to run without a secret: anyone on the network could take over addresses")
	}
	t, err := newTransport(cfg.Bind, cfg.Secret)
	if err != nil {
		return nil, fmt.Errorf("start gossip on %s: %w", cfg.Bind, err)
	}
	return &Driver{
		cfg:          cfg,
		transport:    t,
		events:       make(chan Event, eventBacklog),
		peersChanged: latest.NewSignal(),
		decoder:      NewDecoder(),
		members:      map[model.NodeName]netip.AddrPort{},
	}, nil
}

// Addr returns where the driver listens.
func (d *Driver) Addr() netip.AddrPort { return d.transport.addr }

// Run receives messages until ctx ends. It starts memberlist at the first SetPeers, and leaves the group at the end.
// It may be called once.
func (d *Driver) Run(ctx context.Context) error {
	d.transport.start(d.receive)
	select {
	case <-ctx.Done():
		return d.transport.Shutdown()
	case <-d.peersChanged:
	}
	d.mu.Lock()
	peers := len(d.peers)
	d.mu.Unlock()
	list, err := memberlist.Create(d.memberlistConfig(peers))
	if err != nil {
		return fmt.Errorf("start gossip on %s: %w", d.Addr(), err)
	}
	d.keepJoining(ctx, list)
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
		d.peersChanged.Notify()
	}
}

// Send sends a message to the speakers of some nodes at once, or drops it. It encodes and signs the message once,
// however many they are, and keeps no reference to it.
func (d *Driver) Send(to []model.NodeName, msg *replication.Message) {
	for _, payload := range EncodeMessage(msg) {
		d.send(payload, to...)
	}
}

// send sends one datagram to each node whose address is known. The address from SetPeers takes precedence, because
// memberlist refuses a new address of a member until it has found the old one dead.
func (d *Driver) send(payload []byte, to ...model.NodeName) {
	d.mu.Lock()
	defer d.mu.Unlock()
	datagram := d.transport.signer.sign(payload)
	for _, node := range to {
		addr := d.peers[node]
		if !addr.IsValid() {
			addr = d.members[node]
		}
		if addr.IsValid() {
			d.transport.send(datagram, addr)
		}
	}
}

// Events is where messages and changes of membership arrive. It has one reader.
func (d *Driver) Events() <-chan Event { return d.events }

// RoutineHeartbeats returns the heartbeats that their senders marked as not urgent (Routine), and that have arrived
// since the last call. They wait in a socket of their own and cause no Event, which saves a wakeup for each. It must
// not be called concurrently.
func (d *Driver) RoutineHeartbeats() (heartbeats []*replication.Message) {
	for range eventBacklog { // a flood must not hold up the caller
		datagram, arrival, ok := d.transport.routine.receive()
		if !ok {
			break
		}
		payload, authentic := d.transport.routineVerifier.verify(datagram)
		if !authentic {
			continue
		}
		if event, err := d.decoder.Decode(payload); err == nil && event.Message != nil {
			event.Message.Queued = time.Since(arrival)
			heartbeats = append(heartbeats, event.Message)
		}
	}
	return heartbeats
}

// receive turns the payload of an authentic datagram into an Event.
func (d *Driver) receive(payload []byte) {
	if len(d.events) >= eventBacklog/2 {
		return // anti-entropy makes up for what is dropped
	}
	event, err := d.decoder.Decode(payload)
	switch {
	case err == nil:
		d.emit(event)
	case errors.Is(err, ErrUnknownType):
		if !d.loggedUnknownType {
			d.loggedUnknownType = true
			d.cfg.Logger.Info("ignoring messages of an unknown type: " +
				"another speaker runs a different version of Herald")
		}
	case time.Since(d.lastDecodeWarning) >= decodeWarningInterval:
		d.lastDecodeWarning = time.Now()
		d.cfg.Logger.Warn("cannot decode a message: another speaker may run an incompatible version of Herald",
			"error", err)
	}
}

// emit queues an event without blocking.
func (d *Driver) emit(e Event) {
	select {
	case d.events <- e:
	default: // the consumer has ended
	}
}

// keepJoining tries to join a few of the peers that are not members, with exponential backoff, until ctx ends.
func (d *Driver) keepJoining(ctx context.Context, list *memberlist.Memberlist) {
	for pause := firstJoinPause; ctx.Err() == nil; pause = min(2*pause, maxJoinPause) {
		// They are in random order. One success is enough: that member knows the others.
		targets := slices.Collect(maps.Values(d.joinTargets()))
		var joins sync.WaitGroup
		for _, addr := range targets[:min(len(targets), parallelJoins)] {
			joins.Go(func() {
				_, _ = list.Join([]string{addr.String()}) // memberlist logs the error
			})
		}
		joins.Wait()
		select {
		case <-ctx.Done():
		case <-d.peersChanged:
			pause = firstJoinPause / 2 // the loop doubles it
		case <-time.After(pause/2 + rand.N(pause)):
		}
	}
}

// joinTargets returns the peers that memberlist does not list at their current addresses. All speakers miss the same
// peers, so it randomly returns nil to leave about joinersPerPeer speakers trying for each. For example, if 1 of 100
// peers is missing, about 9 in 10 calls return nil.
func (d *Driver) joinTargets() map[model.NodeName]netip.AddrPort {
	d.mu.Lock()
	defer d.mu.Unlock()
	missing := maps.Clone(d.peers)
	maps.DeleteFunc(missing, func(name model.NodeName, addr netip.AddrPort) bool {
		return !addr.IsValid() || d.members[name] == addr
	})
	if rand.N(1+len(d.peers)) > joinersPerPeer*len(missing) {
		return nil
	}
	return missing
}

// delegate is a memberlist.EventDelegate. It must not block, nor call memberlist.
type delegate struct{ driver *Driver }

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(m *memberlist.Node) { d.driver.setMember(m, true) }

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(m *memberlist.Node) { d.driver.setMember(m, false) }

// NotifyUpdate implements memberlist.EventDelegate.
func (delegate) NotifyUpdate(*memberlist.Node) {}

// setMember records that another speaker has joined or left, and emits the Event for it.
func (d *Driver) setMember(m *memberlist.Node, alive bool) {
	name := model.NodeName(m.Name)
	if name == d.cfg.NodeName {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if alive {
		ip, _ := netip.AddrFromSlice(m.Addr)
		d.members[name] = netip.AddrPortFrom(ip.Unmap(), m.Port)
	} else {
		delete(d.members, name)
	}
	d.emit(Event{Node: name, Alive: alive})
}
