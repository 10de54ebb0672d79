// SPDX-License-Identifier: Apache-2.0

// Package members finds dead speakers in a fraction of a second.
//
// It is a machine: packets, what gossip says and the time are arguments, one
// batch of work (Ready) comes out. It reads no clock, blocks on nothing and
// keeps no goroutine. One goroutine owns a Machine.
//
//	gossip -----Join, Leave-->  +---------+
//	packets ---------Receive->  |         | --Ready.Send-----> packets
//	                            | Machine | --Ready.Up, Down-> core/ownership
//	core/ownership-SetTable-->  |         | --Ready.Differ---> core/ownership
//	clock --------------Tick->  +---------+ --Ready.Rejoin---> gossip
//
// # Watching
//
// The living nodes form a ring, ordered by the hash of their names. Each node
// sends a heartbeat every Interval to the two nodes before it and the two after
// it, and they answer with heartbeats of their own. So four others watch a node,
// and the cost does not depend on the number of nodes.
//
// # Suspecting
//
//	watcher                       node           other watchers
//	   |  (no heartbeat for Silence) |                 |
//	   |------- Suspect ------------>|                 |
//	   |------- Suspect ------------------------------>|
//	   |<------ Alive ---------------|   the node lives: the suspicion ends
//	   |                             |--- Alive ------>|   the node asks its watchers to vouch for it
//	   |<------ Vouch ---------------------------------|   they hear it: the suspicion ends as well
//	   |------- Verdict ----> all nodes                    else, after Refute, the node is dead
//
// A verdict needs a second watcher that does not hear the node either. Without
// one the watcher waits for Lone more: probably it is the one that is cut off. In
// a cluster of two nodes there is no second watcher, and none is needed. A watcher
// whose cable is back starts its suspicions again.
//
// A watcher asks a node whose heartbeat is late (Ask). If the speaker there has died and
// the node lives, its kernel answers with an ICMP error (Refused). Then the watcher does
// not wait for Silence, and Refute counts from when the heartbeat was due.
//
// # Returning
//
// A verdict is about one incarnation of a node. A living node that learns of it
// raises its incarnation and tells all nodes. They believe that it is alive again.
// Nodes that believe it dead repeat that to it now and then, so that a lost packet
// cannot keep it dead.
//
// # What gossip says
//
// A node is watched from when gossip knows it (Join). A goodbye counts at once.
// When gossip declares a node dead, this node first asks whether others hear it,
// because the probes of gossip fail more easily on a busy machine.
//
// # Busy machines
//
// A node whose own timers are late has not been listening either, so it waits for
// that much longer. It also waits longer for a node whose heartbeats were late in
// the last seconds, or whose packets say that its timers were late in the last
// minute. Config.Patience makes each of these times longer.
//
// # Losses in one direction
//
// A node that hears nobody cannot receive the traffic of an address either. Its
// packets say so, and count as silence. When only one link is broken, or one
// direction of it, other watchers vouch for the node and nothing happens. The
// suspicion may not reach them, so the node asks them to. In a cluster of two nodes
// nobody can tell which of them is cut off: there such packets count as silence only
// if the node can answer for no address.
//
// # Digests
//
// Each packet carries a digest of the table that its sender shares with the
// others (core/claims), and what has changed in it just now. A node that has another
// table repairs the difference.
package members

import (
	"cmp"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
)

// DefaultSilence is Config.Silence by default.
const DefaultSilence = 250 * time.Millisecond

// Config is what a Machine is made with. Only Self and Life are required.
type Config struct {
	// Self is the name of this node.
	Self lb.NodeName
	// Life tells this process from former ones: later lives have higher
	// numbers. The time of start in nanoseconds will do.
	Life uint64

	// Interval between heartbeats. Default 100 ms.
	Interval time.Duration
	// Repeat is when to say again what must not be lost. Default 30 ms.
	Repeat time.Duration
	// Silence is how long a node may be silent before it is suspected, if its
	// heartbeats have been on time. Default 250 ms.
	Silence time.Duration
	// SilenceMax bounds the timeout with a node whose heartbeats were late.
	// Default 450 ms.
	SilenceMax time.Duration
	// StrainMax bounds the timeout with a node that says that its timers were
	// late. Default 600 ms. A node that was not running for longer says nothing
	// of it: no timeout would have covered that.
	StrainMax time.Duration
	// Refute is how long a suspect has to refute the suspicion. Default 75 ms.
	// After a refusal it may be as short as Repeat.
	Refute time.Duration
	// Lone is how much longer a suspicion must last that nobody shares or
	// contradicts, where others could. Default 400 ms.
	Lone time.Duration
	// Patience is added to the time that a node may be silent. It does not delay the verdict after a refusal or
	// a goodbye. Default 0.
	Patience time.Duration
}

func (c Config) withDefaults() Config {
	c.Interval = cmp.Or(c.Interval, 100*time.Millisecond)
	c.Repeat = cmp.Or(c.Repeat, 30*time.Millisecond)
	c.Silence = cmp.Or(c.Silence, DefaultSilence)
	c.SilenceMax = cmp.Or(c.SilenceMax, 450*time.Millisecond)
	c.StrainMax = cmp.Or(c.StrainMax, 600*time.Millisecond)
	c.Refute = cmp.Or(c.Refute, 75*time.Millisecond)
	c.Lone = cmp.Or(c.Lone, 400*time.Millisecond)
	return c
}

// reach is how many nodes are watched on each side of the ring.
const reach = 2

// Kind tells packets apart.
type Kind uint8

// The kinds of packets. Each of them, whatever else it says, shows that its
// sender is alive.
const (
	// Heartbeat says nothing else.
	Heartbeat Kind = iota + 1
	// Suspect: the sender watches Subject and has not heard it for Age. A node that hears Subject answers with
	// Vouch. Subject itself may answer with any packet.
	Suspect
	// Ask: does the receiver hear Subject? If so, it answers with Vouch. Subject itself answers with Alive.
	Ask
	// Vouch: the sender heard Subject Age ago.
	Vouch
	// Verdict: Subject is dead, in the incarnation SubjectIncarnation.
	Verdict
	// Alive: the sender is alive. Subject, if set, is a node that suspects the sender. A receiver that hears
	// the sender sends Vouch to Subject.
	Alive
)

// Packet is what nodes send each other.
type Packet struct {
	Kind     Kind
	From, To lb.NodeName
	// Life of the sender, and of the receiver as far as the sender knows. A
	// packet that does not know the receiver's present life proves nothing: it
	// may be a recorded one.
	Life, Echo uint64
	// Count numbers the packets of the sender's life from 1, across all receivers.
	Count uint64
	// Incarnation of the sender; see Verdict.
	Incarnation uint64
	// Watching: the sender watches the receiver and wants to be answered.
	Watching bool
	// Alone: the sender hears nobody.
	Alone bool
	// Unable: the sender can answer for no address.
	Unable bool
	// Digest of the table that the sender shares with the others; 0: it has none yet.
	Digest uint64
	// News is what has changed in this table just now.
	News []byte
	// Late is the longest that a timer of the sender was late in the last minute,
	// decaying.
	Late time.Duration

	Subject            lb.NodeName
	SubjectIncarnation uint64
	Age                time.Duration

	// Routine: nobody waits for it. Lost: the receiver is not up, and its MAC
	// address may have to be asked for. Neither is on the wire.
	Routine, Lost bool
}

// Ready is one batch of work.
type Ready struct {
	// Up and Down: nodes that came or went, sorted. A node that is new, or whose
	// death was a mistake or is over, comes.
	Up, Down []lb.NodeName
	// Rejoin lists nodes that gossip has lost and that were heard just now.
	Rejoin []lb.NodeName
	// Differ lists nodes whose table is not the same as that of this node.
	Differ []Table
	// Send these, in this order.
	Send []Packet
}

// Table is what a packet says of the table of its sender.
type Table struct {
	Node   lb.NodeName
	Digest uint64
	News   []byte
}

// State is what a Machine knows, for people.
type State struct {
	// CutOff: there should be others, and nobody was heard for Silence. Either
	// all are dead, or this node is cut off.
	CutOff bool `json:"cutOff"`
	// Heard is when a packet of anybody came last; zero: never.
	Heard time.Time `json:"heard,omitzero"`
	// Late is the longest that the timer of this node was late in the last
	// seconds.
	Late time.Duration `json:"late"`
	// Nodes by name, without this one.
	Nodes []NodeState `json:"nodes,omitempty"`
}

// NodeState is what a Machine knows of another node.
type NodeState struct {
	Node lb.NodeName `json:"node"`
	Up   bool        `json:"up"`
	// Watched by this node.
	Watched bool `json:"watched,omitempty"`
	// Suspected by this node, since.
	Suspected time.Time `json:"suspected,omitzero"`
	// Heard last; zero: never.
	Heard time.Time `json:"heard,omitzero"`
	// Timeout with this node, if it is watched.
	Timeout time.Duration `json:"timeout,omitempty"`
	// Gossip believes it alive.
	Gossip bool `json:"gossip"`
}
