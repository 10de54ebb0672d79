// SPDX-License-Identifier: Apache-2.0

package connreset

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/model"
)

var (
	server = netip.MustParseAddrPort("192.0.2.1:80")
	client = netip.MustParseAddr("198.51.100.7")
	start  = time.Unix(1, 0)
)

func fromPort(port int) model.Connection {
	return model.Connection{Client: netip.AddrPortFrom(client, uint16(port)), Server: server}
}

func always(action Action) Policy {
	return func(model.NodeName, netip.Addr) Action { return action }
}

// sendRound gives an owner these connections, and delivers one round of its reports.
func sendRound(backup *Tracker, connections ...model.Connection) {
	owner := NewTracker("owner", time.Hour)
	owner.SetLocal(connections)
	for _, page := range owner.NextPages(1000) {
		backup.Receive(start, "owner", page)
	}
}

// tickleTimes runs a Tracker for a minute, and returns after how many milliseconds it tickles.
func tickleTimes(tracker *Tracker, from time.Time, policy Policy) (ms []int64) {
	for d := time.Duration(0); d < time.Minute; d += 50 * time.Millisecond {
		if len(tracker.Step(from.Add(d), policy)) > 0 {
			ms = append(ms, d.Milliseconds())
		}
	}
	return ms
}

// TestPages: one round of pages makes the list of the receiver right, whatever it had.
func TestPages(t *testing.T) {
	t.Parallel()
	backup := NewTracker("backup", time.Hour)
	for round, n := range []int{100, 7, 1000, 0} {
		var all []model.Connection
		for i := range n {
			all = append(all, fromPort(round*10+2*i))
		}
		sendRound(backup, all...)
		backup.RestartSeries()
		backup.Step(start, always(Action{Tickle: true}))
		if got := backup.Step(start.Add(firstDelay), always(Action{Tickle: true})); !slices.Equal(got, all) {
			t.Errorf("of %d connections: got %v", n, got)
		}
	}
}

// TestPagesCoverAllConnections: ports are random, so some pages get more than their share.
func TestPagesCoverAllConnections(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for n := 0; n <= 8192; n += 1 + n/50 {
		all := make([]model.Connection, n)
		for i := range all {
			all[i] = fromPort(2 * random.IntN(1<<15))
		}
		listed := 0
		for _, p := range paginate(all) {
			listed += len(p.Connections)
		}
		if listed != n {
			t.Errorf("of %d connections, the pages have %d", n, listed)
		}
	}
}

func TestPageSizeLimit(t *testing.T) {
	t.Parallel()
	for _, p := range paginate(make([]model.Connection, 100)) {
		if len(p.Connections) > MaxPageSize {
			t.Errorf("page %d has %d connections", p.Index, len(p.Connections))
		}
	}
}

func TestActions(t *testing.T) {
	t.Parallel()
	series := []int64{100, 700, 1900, 4300, 9100, 18700}
	for name, tc := range map[string]struct {
		action Action
		times  []int64
		kept   int
	}{
		"none":              {kept: 1},
		"tickle":            {action: Action{Tickle: true}, times: series, kept: 1},
		"tickle and forget": {action: Action{Tickle: true, Forget: true}, times: series},
		"forget":            {action: Action{Forget: true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			backup := NewTracker("backup", time.Hour)
			sendRound(backup, fromPort(40000))
			if got := tickleTimes(backup, start, always(tc.action)); !slices.Equal(got, tc.times) {
				t.Errorf("tickles after %v ms, want %v", got, tc.times)
			}
			if got := backup.Standby(); got != tc.kept {
				t.Errorf("%d connections are kept, want %d", got, tc.kept)
			}
		})
	}
}

// TestLocalConnections: they get one series, however often they are set, and another one after RestartSeries.
func TestLocalConnections(t *testing.T) {
	t.Parallel()
	tracker := NewTracker("owner", time.Hour)
	policy := always(Action{Tickle: true})
	tracker.SetLocal([]model.Connection{fromPort(40000)})
	first := tickleTimes(tracker, start, policy)
	tracker.SetLocal([]model.Connection{fromPort(40002)})
	if again := tickleTimes(tracker, start.Add(time.Minute), policy); len(first) == 0 || len(again) > 0 {
		t.Errorf("tickles after %v ms, and after %v ms of the next minute", first, again)
	}
	tracker.RestartSeries()
	if got := tickleTimes(tracker, start.Add(2*time.Minute), policy); !slices.Equal(got, first) {
		t.Errorf("after the restart: tickles after %v ms, want %v", got, first)
	}
}
