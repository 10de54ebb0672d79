// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/ownership"
	"github.com/heraldlb/herald/internal/core/warmup"
	"github.com/heraldlb/herald/internal/driver/gossip"
	"github.com/heraldlb/herald/internal/driver/links"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

// Engine owns the ownership machine: only the goroutine of Run touches it.
type Engine struct {
	Config
	machine *ownership.Machine

	plans   latest.Value[Plan]
	queries chan func()
	ended   chan struct{} // closed when Run returns

	// The rest belongs to the goroutine of Run.
	speakers  []netip.AddrPort
	groups    []announce.Group // of the newest plan
	confined  map[netip.Addr]bool
	links     map[string]links.Link // that can answer
	warming   warmup.Machine
	warm      time.Time // when it wants to look at groups again; zero: not before the next plan
	answering map[netip.Addr]answer
	settled   bool                // of the machine, when it was last asked
	unchecked int                 // of answering; see Answer.Probe
	looked    time.Time           // for checked ones, last
	checked   map[netip.Addr]bool // see Plan; only as long as the others do not know it
	wanted    l2.Wanted
	refused   string // why a message was not understood, last: a speaker of another version sends many
}

// answer is an address that this node answers for.
type answer struct {
	ownership.Answer
	round uint64 // raised to announce it again
}

// New makes an Engine that does nothing until Run.
func New(cfg Config) *Engine {
	return &Engine{
		Config:    cfg,
		machine:   ownership.New(cfg.Ownership),
		plans:     latest.New[Plan](),
		queries:   make(chan func()),
		ended:     make(chan struct{}),
		answering: map[netip.Addr]answer{},
		checked:   map[netip.Addr]bool{},
	}
}

// SetPlan hands over the newest plan.
func (e *Engine) SetPlan(p Plan) { e.plans.Put(p) }

// Query runs fn in the engine's goroutine and waits for it. It reports false
// if the engine has ended.
func (e *Engine) Query(fn func(*ownership.Machine)) bool {
	done := make(chan struct{})
	select {
	case e.queries <- func() { fn(e.machine); close(done) }:
		<-done
		return true
	case <-e.ended:
		return false
	}
}

// Table is everything that this node knows, for another speaker.
func (e *Engine) Table() []byte {
	var table []byte
	e.Query(func(m *ownership.Machine) { table = m.Table() })
	return table
}

// Run works until ctx ends; then it goes on until it has given everything away,
// which the machine gives a limit to.
func (e *Engine) Run(ctx context.Context) error {
	defer close(e.ended)
	timer := time.NewTimer(0)
	defer timer.Stop()
	e.machine.Tick(time.Now())
	e.readLinks()
	events, done := e.Gossip.Events(), ctx.Done()
	for !e.machine.Left() {
		select {
		case <-done:
			done = nil
			e.Logger.Info("handing over", "addresses", len(e.answering))
			e.machine.Tick(time.Now())
			e.machine.Leave()
		case p := <-e.plans:
			e.machine.Tick(time.Now())
			e.takePlan(p)
		case ev := <-events:
			e.machine.Tick(time.Now())
			e.hear(ev)
			for range min(len(events), 1000) { // so that a node that died with a thousand addresses is one batch of work
				e.hear(<-events)
			}
		case <-e.Links.Changed():
			e.machine.Tick(time.Now())
			e.readLinks()
		case now := <-timer.C:
			e.machine.Tick(now)
			e.lookForChecked(now)
		case fn := <-e.queries:
			fn()
			continue
		case <-e.Responder.Changed():
			e.Changed()
			continue
		}
		e.giveGroups(time.Now(), false)
		e.apply()
		// From the last Tick on: since then the process may have stood still, and the machine does not know.
		e.Responder.Lease(e.machine.Lease())
		timer.Reset(e.pause())
	}
	clear(e.answering) // nobody was there to take these
	e.answer()
	return nil
}

// pause is the time until the machine wants to be told the time.
func (e *Engine) pause() time.Duration {
	pause := untilBeat(time.Until(e.Gossip.Beat()))
	for _, next := range []time.Time{e.machine.Next(), e.warm} {
		if !next.IsZero() {
			pause = min(max(0, time.Until(next)), pause)
		}
	}
	return pause
}

// untilBeat is the time until the process wakes up anyway, if that is soon
// enough for the machine: then one wake-up does for both.
func untilBeat(beat time.Duration) time.Duration {
	if beat <= 0 {
		beat += ownership.TickInterval // it is doing its work just now
	}
	if beat <= 0 || beat > ownership.TickInterval {
		return ownership.TickInterval
	}
	return beat
}

func (e *Engine) takePlan(p Plan) {
	e.groups = p.Groups
	maps.DeleteFunc(e.checked, func(ip netip.Addr, _ bool) bool { return e.answering[ip].IP != ip })
	for _, ip := range p.Checked {
		e.checked[ip] = true
	}
	if c := confined(p.Groups, e.Ownership.Self); !maps.Equal(c, e.confined) {
		e.confined = c
		e.answer()
	}
	e.giveGroups(time.Now(), true)
	e.machine.SetPeers(p.Nodes)
	if !slices.Equal(e.speakers, p.Speakers) {
		e.speakers = p.Speakers
		e.Gossip.SetPeers(p.Speakers)
	}
}

// giveGroups tells the machine who may own what: after a new plan, and when
// time makes a difference.
func (e *Engine) giveGroups(now time.Time, fresh bool) {
	if !fresh && (e.warm.IsZero() || now.Before(e.warm)) {
		return
	}
	groups, next := e.warming.Apply(now, e.groups)
	e.warm = next
	e.machine.SetGroups(groups)
}

// hear takes what the other speakers say, and what is said of them.
func (e *Engine) hear(ev gossip.Event) {
	var err error
	switch ev.Kind {
	case gossip.Up:
		e.Logger.Info("speaker joined", telemetry.KeyNode, ev.Node, telemetry.KeyAddress, ev.Addr)
		e.machine.Up(ev.Node)
		e.Changed()
		e.Members()
	case gossip.Down:
		e.Logger.Info("speaker gone", telemetry.KeyNode, ev.Node, "saidGoodbye", ev.Left)
		e.machine.Down(ev.Node)
		e.Changed()
		if !ev.Left { // a speaker that stops says goodbye: its node lives
			e.Members()
		}
	case gossip.Differ:
		err = e.machine.Differ(ev.Node, ev.Digest, ev.Data)
	case gossip.Message:
		err = e.machine.Receive(ev.Data)
	}
	if err != nil && err.Error() != e.refused {
		e.refused = err.Error()
		e.Logger.Warn("message from another speaker not understood", telemetry.KeyError, err)
	}
}

// readLinks tells the machine which interfaces may answer, and the responder
// what all links look like now.
func (e *Engine) readLinks() {
	var up []string
	var macs []ownership.MAC
	e.wanted.Own, e.links = nil, map[string]links.Link{}
	for _, l := range e.Links.Snapshot() {
		e.wanted.Own = append(e.wanted.Own, l.MAC)
		if e.Usable(l) { // others neither answer nor ask, so nobody meets their MAC addresses
			up = append(up, l.Name)
			macs = append(macs, l.MAC)
			e.links[l.Name] = l
		}
	}
	e.machine.SetHardware(macs)
	e.machine.SetInterfaces(up)
	e.answer()
	e.Changed()
}

// Usable reports whether an interface can answer at all: it is up, speaks
// Ethernet, has an address of its own, and is not excluded. A bare bridge port
// or bond slave has no address; its master answers.
func (e *Engine) Usable(l links.Link) bool {
	return l.Up && l.MAC.IsUnicast() && len(l.Addrs) > 0 && !e.Excluded.match(l.Name)
}

// apply does the work that became due, in the order that Ready documents.
func (e *Engine) apply() {
	r := e.machine.Ready()
	if !r.Empty() {
		e.change(&r)
	}
	// After that: heartbeats carry new claims, too, and a claim tells the previous owner that it may stop.
	e.Gossip.SetTable(e.machine.Digest(), e.machine.News(), e.machine.Able())
	if r.Empty() {
		return
	}
	for _, m := range r.Send {
		e.Gossip.Send(m.To, m.Data)
	}
	e.Gossip.Sync(r.Sync...)
	if was := e.settled; was != e.machine.Settled() {
		e.settled = !was
		e.Changed()
		if was {
			e.Logger.Warn("this speaker was paused or disconnected; it stops answering until it knows which addresses the other speakers own")
		}
	}
	if len(r.Start)+len(r.Stop) > 0 {
		e.Logger.Info("answering for other addresses", "started", len(r.Start), "stopped", len(r.Stop), "now", len(e.answering))
		e.Changed()
	}
}

// change changes what this node answers for.
func (e *Engine) change(r *ownership.Ready) {
	took := false
	for _, ip := range r.Stop {
		delete(e.answering, ip)
	}
	for _, a := range r.Start {
		before, mine := e.answering[a.IP]
		took = took || !mine && !a.Probe // another node answered for it until now
		e.answering[a.IP] = answer{a, before.round}
	}
	for _, ip := range r.Announce {
		if a, ok := e.answering[ip]; ok {
			a.round++
			e.answering[ip] = a
		}
	}
	if took && e.TookOver != nil {
		e.TookOver()
	}
	if macs := e.machine.PeerHardware(); len(r.Stop)+len(r.Start)+len(r.Announce) > 0 || !slices.Equal(macs, e.wanted.Peers) {
		e.wanted.Peers = macs
		e.answer()
	}
}

// answer tells the responder what this node answers for.
func (e *Engine) answer() {
	e.unchecked = 0
	e.wanted.Addresses = make([]l2.Address, 0, len(e.answering))
	for _, ip := range slices.SortedFunc(maps.Keys(e.answering), netip.Addr.Compare) {
		a := e.answering[ip]
		for _, l := range e.linksFor(ip, a.Interfaces) {
			e.wanted.Addresses = append(e.wanted.Addresses, l2.Address{
				IP: ip, Link: l2.Link{Name: l.Name, Index: l.Index, MAC: l.MAC},
				Probe: a.Probe && !e.checked[ip], Silent: a.Silent, Round: a.round,
			})
		}
		if a.Probe {
			e.unchecked++
		}
	}
	e.Responder.Set(e.wanted)
}

// checkedInterval is how often the responder is asked whether addresses that it
// was to probe are announced by now.
const checkedInterval = 500 * time.Millisecond

// lookForChecked tells the machine which probed addresses are announced: nobody
// need probe them again. An address that somebody else has on one of several
// links is announced on the others, but that proves nothing about this one.
func (e *Engine) lookForChecked(now time.Time) {
	if e.unchecked == 0 || now.Sub(e.looked) < checkedInterval {
		return
	}
	e.looked = now
	var checked []netip.Addr
	for _, s := range e.Responder.State().Addresses {
		if a, ok := e.answering[s.IP]; ok && a.Probe && len(s.Interfaces) > 0 && !s.Contested {
			checked = append(checked, s.IP)
			a.Probe = false
			e.answering[s.IP] = a
			delete(e.checked, s.IP)
		}
	}
	if len(checked) > 0 {
		e.machine.Checked(checked...)
		e.answer()
	}
}
