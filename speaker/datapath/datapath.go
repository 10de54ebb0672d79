// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package datapath keeps the rules of a speaker that has NET_ADMIN. core/ruleset decides.
//
//	plan loop --Ask-->  +--------+ --> nftables, policy routing
//	engine ---Parts-->  | Keeper | <-- conntrack
//	engine <--Applied-- +--------+ <-> other speakers: connections; tickle: their clients
package datapath

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/driver/tickle"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// lookInterval is the time between two looks at the tables, and at least between two looks at the connections. After each
	// of these, it rests countRest times as long as that took.
	lookInterval = time.Second
	countRest    = 20
	// renewInterval is the time between two writes of the same rules.
	renewInterval = nft.SpeakerLease / 6
	// tellInterval is the shortest time between two numbers of connections in the status, unless one of them is 0.
	tellInterval = 10 * time.Second
	// inbox is how many pages may wait.
	inbox = 256
)

// Config is what a Keeper is made with. All fields are required, and no function may block.
type Config struct {
	Node model.NodeName
	// Links returns the links of the node, and LinksChanged says when to ask again.
	Links        func() []netlink.Interface
	LinksChanged <-chan struct{}
	// Send sends a datagram to another speaker.
	Send func(to model.NodeName, data []byte)
	// Changed is called when Status has changed.
	Changed func()
	Logger  *slog.Logger
}

// Reconciler keeps the rules. Its methods are safe for concurrent use, and only Run blocks.
type Reconciler struct {
	cfg     Config
	asked   latest.Value[*ruleset.Inputs]
	parts   latest.Value[ruleset.Roles]
	applied latest.Value[uint64]
	pages   chan []byte

	mu     sync.Mutex // guards the rest
	status v1beta1.RulesStatus
	view   View
}

// View is what /debug/plan shows. Standby counts the connections of other nodes that this one could wake.
type View struct {
	Wanted  ruleset.Desired
	Standby int
}

// New returns a Keeper that leaves the kernel alone until it has got both Ask and SetParts.
func New(cfg Config) *Reconciler {
	return &Reconciler{
		cfg: cfg, asked: latest.New[*ruleset.Inputs](), parts: latest.New[ruleset.Roles](), applied: latest.New[uint64](), pages: make(chan []byte, inbox),
	}
}

// SetInputs gives what the newest plan asks for.
func (k *Reconciler) SetInputs(a *ruleset.Inputs) { k.asked.Put(a) }

// SetParts implements failover.Rules.
func (k *Reconciler) SetParts(p ruleset.Roles) { k.parts.Put(p) }

// Applied implements failover.Rules.
func (k *Reconciler) Applied() <-chan uint64 { return k.applied }

// Hear implements failover.Rules.
func (k *Reconciler) Hear(page []byte) {
	select {
	case k.pages <- page:
	default: // it comes again
	}
}

// Status returns what the speaker reports; nil for a nil Keeper.
func (k *Reconciler) Status() *v1beta1.RulesStatus {
	if k == nil {
		return nil
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return new(k.status)
}

// View returns what the Keeper does now.
func (k *Reconciler) View() View {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.view
}

// loop is the state of Run.
type loop struct {
	*Reconciler
	want  *ruleset.Inputs
	have  ruleset.Roles
	waker ruleset.Waker

	wanted  ruleset.Desired
	tables  int
	written time.Time
	// unmet is what core/ruleset cannot do. The errors are those of the last write and the last count.
	unmet             string
	writeErr, listErr error

	// egress are the addresses that had a rule for egress since the last count.
	egress   []netip.Addr
	counting bool
	countAt  time.Time // not before then
	told     time.Time // the number of connections
	left     int32
	idle     bool
}

// count is a Census that is complete.
type count struct {
	*ruleset.Census
	version uint64
	took    time.Duration
	err     error
}

// Run works until ctx ends. The rules then stay, so that a restart breaks no connection, and end with their lease.
func (k *Reconciler) Run(ctx context.Context) error {
	l := &loop{Reconciler: k, waker: ruleset.Waker{Self: k.cfg.Node}}
	look, step, counted := time.NewTicker(lookInterval), time.NewTicker(ruleset.WakeInterval), make(chan count, 1)
	defer look.Stop()
	defer step.Stop()
	for {
		steps := step.C
		if l.waker.Idle() {
			steps = nil
		}
		select {
		case <-ctx.Done():
			return l.end(counted)
		case l.want = <-k.asked:
			l.apply(false)
		case l.have = <-k.parts:
			l.idle = l.idle && !slices.ContainsFunc(l.have.List, func(p ruleset.Role) bool { return p.Owner })
			l.apply(false)
		case <-k.cfg.LinksChanged: // a link that was down has lost its routes
			l.apply(len(l.wanted.Gateways) > 0)
		case <-look.C:
			if l.writeErr != nil || l.tables > 0 && (time.Since(l.written) >= renewInterval || nft.Tables() != l.tables) {
				l.apply(true)
			}
			l.begin(counted)
		case c := <-counted:
			l.finish(c)
		case page := <-k.pages:
			l.waker.Hear(time.Now(), page)
		case <-steps:
			l.step()
		}
		l.publish()
	}
}

// end follows the last hand-over.
func (l *loop) end(counted <-chan count) error {
	select {
	case l.have = <-l.parts:
		l.apply(false)
	default:
	}
	if l.counting {
		<-counted
	}
	return nil
}

// apply writes the rules if they have changed, or in any case.
func (l *loop) apply(anyway bool) {
	if l.want == nil || l.have.Version == 0 {
		return
	}
	var up []ruleset.Interface
	for _, one := range l.cfg.Links() {
		if one.Up {
			up = append(up, ruleset.Interface{Name: one.Name, Index: one.Index, Addrs: one.Addrs})
		}
	}
	before := l.wanted
	l.wanted, l.unmet = ruleset.Plan(l.want, l.have.List, up)
	if anyway || l.written.IsZero() || !reflect.DeepEqual(before, l.wanted) {
		routing := netlink.SetPolicyRoutes(l.wanted.Gateways)
		l.tables, l.writeErr = nft.Write(&l.wanted)
		l.writeErr, l.written = cmp.Or(l.writeErr, routing), time.Now()
	}
	for _, e := range l.wanted.Egress {
		if !slices.Contains(l.egress, e.Address) {
			l.egress = append(l.egress, e.Address)
		}
	}
	l.waker.SetParts(l.have.List, l.want.ResetConnections)
	l.applied.Put(l.have.Version)
}

// begin begins to count the connections. That takes long on a busy node, and a hand-over must not wait for it.
func (l *loop) begin(counted chan<- count) {
	if l.written.IsZero() || l.counting || time.Now().Before(l.countAt) {
		return
	}
	c := count{Census: ruleset.NewCensus(l.cfg.Node, l.want, l.have.List), version: l.have.Version}
	ended := l.egress
	l.egress = nil
	for _, e := range l.wanted.Egress {
		l.egress, ended = append(l.egress, e.Address), slices.DeleteFunc(ended, func(a netip.Addr) bool { return a == e.Address })
	}
	if !c.Needed() && len(ended) == 0 {
		l.finish(c)
		return
	}
	l.counting = true
	go func() {
		began := time.Now()
		if len(ended) > 0 {
			c.err = netlink.DeleteEgressFlows(ended)
		}
		c.err = cmp.Or(netlink.VisitConnections(c.Add, c.HasLeft), c.err)
		c.took = time.Since(began)
		counted <- c
	}()
}

func (l *loop) finish(c count) {
	l.counting, l.listErr, l.countAt = false, c.err, time.Now().Add(countRest*c.took)
	if c.Wakes() {
		l.waker.SetOwn(c.Woken)
	}
	if (c.Left == 0) != (l.left == 0) || time.Since(l.told) >= tellInterval {
		l.left, l.told = int32(c.Left), time.Now()
	}
	l.idle = (l.idle || c.version == l.have.Version) && c.err == nil && c.Left == 0 && !c.Owner
}

func (l *loop) step() {
	send, woken := l.waker.Step(time.Now())
	for _, d := range send {
		l.cfg.Send(d.To, d.Data)
	}
	if err := tickle.Send(woken); err != nil {
		l.cfg.Logger.Warn("clients may wait for a node that is gone", telemetry.KeyError, err)
	}
}

func (l *loop) publish() {
	next := v1beta1.RulesStatus{Problem: l.unmet, Connections: l.left, Idle: l.idle}
	if err := errors.Join(l.writeErr, l.listErr); err != nil {
		next.Problem = err.Error()
	}
	l.mu.Lock()
	before := l.status
	l.status, l.view = next, View{l.wanted, l.waker.Standby()}
	l.mu.Unlock()
	if next.Problem != "" && next.Problem != before.Problem {
		l.cfg.Logger.Error("not all rules work", telemetry.KeyError, next.Problem)
	}
	if next != before {
		l.cfg.Changed()
	}
}
