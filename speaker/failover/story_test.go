// SPDX-License-Identifier: Apache-2.0

package failover

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/heraldlb/herald/internal/core/claims"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/speaker/failover/fake"
)

// story is what the nodes of a cluster do with the address, in order:
//
//	NODE answers   the responder has the address, and a lease
//	NODE stops     it has lost one of the two
//	NODE claims    a heartbeat or a message says for the first time that the node is the owner
type story struct {
	mu    sync.Mutex // guards lines, and the state of each witness
	lines []string
}

// expect compares the lines since the last call.
func (s *story) expect(t *testing.T, when string, want ...string) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if diff := cmp.Diff(want, s.lines, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("%s (-want +got):\n%s", when, diff)
	}
	s.lines = nil
}

// witness is the Responder and the Gossip of one engine. It writes the lines of its node.
type witness struct {
	*fake.Responder
	*fake.Member
	story *story
	node  lb.NodeName

	lease   time.Time   // zero: no limit
	wanted  bool        // the responder has the address
	answers bool        // as the story says
	owner   lb.NodeName // in the newest claim that the node has sent
	epoch   uint64      // of that claim
}

func (w *witness) Set(wanted l2.Wanted) {
	w.Responder.Set(wanted)
	w.look(func() {
		w.wanted = slices.ContainsFunc(wanted.Addresses, func(a l2.Address) bool { return a.IP == vip })
	})
}

func (w *witness) Lease(until time.Time) {
	w.look(func() { w.lease = until })
	time.AfterFunc(time.Until(until), func() { w.look(func() {}) })
}

// look makes a change, and notes whether the node answers now.
func (w *witness) look(change func()) {
	w.story.mu.Lock()
	defer w.story.mu.Unlock()
	change()
	answers := w.wanted && (w.lease.IsZero() || time.Now().Before(w.lease))
	switch {
	case answers && !w.answers:
		w.write("answers")
	case !answers && w.answers:
		w.write("stops")
	}
	w.answers = answers
}

func (w *witness) SetTable(digest uint64, news []byte, able bool) {
	w.read(news)
	w.Member.SetTable(digest, news, able)
}

func (w *witness) Send(to lb.NodeName, data []byte) {
	w.read(data)
	w.Member.Send(to, data)
}

// read notes the claims in a message of the node.
func (w *witness) read(data []byte) {
	w.story.mu.Lock()
	defer w.story.mu.Unlock()
	msg, _ := claims.Decode(data) // most heartbeats have no news
	for _, c := range msg.Claims {
		if c.Address != vip || c.Epoch < w.epoch { // a message may be older than the last heartbeat
			continue
		}
		if c.Node == w.node && w.owner != w.node {
			w.write("claims")
		}
		w.owner, w.epoch = c.Node, c.Epoch
	}
}

func (w *witness) write(what string) { w.story.lines = append(w.story.lines, string(w.node)+" "+what) }
