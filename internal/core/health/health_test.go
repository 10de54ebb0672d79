// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

const step = 100 * time.Millisecond

var (
	web    = netip.MustParseAddrPort("192.0.2.1:80")
	client = netip.MustParseAddrPort("198.51.100.1:1234")
)

// directory has one Service, which is on all VIPs. The zero value has none.
type directory struct{ service *model.Service }

func (d directory) HasService(model.ServiceKey) bool       { return d.service != nil }
func (d directory) ServicesAt(netip.Addr) []*model.Service { return []*model.Service{d.service} }

// fixture runs a Monitor, and plays the clients.
type fixture struct {
	monitor *health.Monitor
	service *model.Service
	now     time.Time
	// pending has the SYNs that arrive in the future.
	pending  map[time.Time][]health.SYN
	sequence uint32
	// changes counts the changes of the report.
	changes int
	// maxSYNs is how many SYNs are read in one step, or 0 for all. Random ones are skipped.
	maxSYNs int
	rng     *rand.Rand
}

func newFixture() *fixture {
	f := &fixture{
		monitor: health.NewMonitor(),
		service: &model.Service{Key: model.ServiceKey{Name: "web"}, Ports: []model.Port{{Protocol: "TCP", Number: 80}}},
		now:     time.Unix(1_000_000, 0),
		pending: map[time.Time][]health.SYN{},
		rng:     rand.New(rand.NewPCG(1, 1)),
	}
	f.monitor.SetDirectory(directory{f.service})
	return f
}

// linuxRetries returns when Linux sends a SYN again that gets no answer, counted from the first one.
func linuxRetries() []time.Duration {
	const s = time.Second
	return []time.Duration{s, 3 * s, 7 * s, 15 * s, 31 * s, 63 * s}
}

// connect sends a SYN in the next step, and again after each of retries. Each is seen on two stacked interfaces.
func (f *fixture) connect(target netip.AddrPort, retries []time.Duration) {
	f.sequence++
	segment := tcpip.Segment{Source: client, Destination: target, Seq: f.sequence}
	for _, delay := range append([]time.Duration{0}, retries...) {
		at := f.now.Add(step + delay)
		f.pending[at] = append(f.pending[at], health.SYN{Segment: segment, NIC: 1, At: at}, health.SYN{Segment: segment, NIC: 2, At: at})
	}
}

func (f *fixture) run(d time.Duration) {
	for range d / step {
		f.now = f.now.Add(step)
		if f.monitor.Step(f.now, f.takeTraffic()) {
			f.changes++
		}
	}
}

// takeTraffic returns the SYNs of the current step.
func (f *fixture) takeTraffic() health.Traffic {
	syns := f.pending[f.now]
	delete(f.pending, f.now)
	if f.maxSYNs == 0 || len(syns) <= f.maxSYNs {
		return health.Traffic{SYNs: syns}
	}
	f.rng.Shuffle(len(syns), func(a, b int) { syns[a], syns[b] = syns[b], syns[a] })
	return health.Traffic{SYNs: syns[:f.maxSYNs], Skipped: uint64(len(syns) - f.maxSYNs)}
}

// load makes five attempts a second.
func (f *fixture) load(d time.Duration, retries []time.Duration) {
	for range d / (2 * step) {
		f.connect(web, retries)
		f.run(2 * step)
	}
}

func TestFaultIsReportedUntilItEnds(t *testing.T) {
	t.Parallel()
	f := newFixture()
	f.load(time.Minute, nil)
	f.load(5*time.Second, linuxRetries())
	want := []health.Port{{Service: f.service.Key, Target: web}}
	if got := f.monitor.Unanswered(); !slices.Equal(got, want) {
		t.Fatalf("5 s after the fault: got %v, want %v", got, want)
	}
	f.load(5*time.Minute, linuxRetries())
	f.load(35*time.Second, nil)
	if got := f.monitor.Unanswered(); len(got) > 0 || f.changes != 2 {
		t.Errorf("35 s after the fault has ended: %v, after %d changes", got, f.changes)
	}
}

// The retransmissions of an outage overload the tap or the Monitor, so that most attempts seem to be answered.
func TestBusyOutageStaysReported(t *testing.T) {
	t.Parallel()
	for name, maxSYNs := range map[string]int{"too many attempts": 0, "too many SYNs": 200} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture()
			f.maxSYNs = maxSYNs
			busyLoad := func(d time.Duration, retries []time.Duration) {
				for range d / step {
					for range 50 {
						f.connect(web, retries)
					}
					f.run(step)
				}
			}
			busyLoad(3*time.Minute, linuxRetries())
			if f.changes != 1 || f.monitor.Skipped() == 0 {
				t.Fatalf("the report has changed %d times with %d skipped SYNs, want once with some",
					f.changes, f.monitor.Skipped())
			}
			clear(f.pending) // the waiting clients get an answer
			busyLoad(35*time.Second, nil)
			if got := f.monitor.Unanswered(); len(got) > 0 {
				t.Errorf("35 s after the outage has ended: %v", got)
			}
		})
	}
}

func TestReportingCriteria(t *testing.T) {
	t.Parallel()
	failing := func(f *fixture) { f.load(time.Second, linuxRetries()) }
	for _, tt := range []struct {
		name string
		// play is repeated for a minute.
		play func(*fixture)
		want bool
	}{
		{"all attempts fail", failing, true},
		{"rare attempts fail", func(f *fixture) {
			f.connect(web, linuxRetries())
			f.run(10 * time.Second)
		}, true},
		{"a fifth of the SYNs is lost", func(f *fixture) {
			f.connect(web, []time.Duration{time.Second})
			f.load(8*step, nil)
		}, false},
		{"one client keeps retransmitting", func(f *fixture) {
			f.connect(web, linuxRetries())
			f.run(time.Minute)
		}, false},
		{"the network duplicates SYNs", func(f *fixture) { f.load(time.Second, []time.Duration{0}) }, false},
		{"Windows is refused", func(f *fixture) { f.load(time.Second, []time.Duration{5 * step, 10 * step}) }, false},
		{"no Service has the port", func(f *fixture) {
			f.service.Ports[0].Number = 81
			failing(f)
		}, false},
		{"the Service has opted out", func(f *fixture) {
			f.service.NoHealthChecks = true
			failing(f)
		}, false},
		{"the client is not admitted", func(f *fixture) {
			f.service.SourceRanges = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
			failing(f)
		}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			f := newFixture()
			for end := f.now.Add(time.Minute); f.now.Before(end); {
				tt.play(f)
			}
			if reported := f.changes > 0; reported != tt.want {
				t.Errorf("reported: %t, want %t", reported, tt.want)
			}
		})
	}
}

// An attacker makes another VIP fail every second.
func TestChangesAreRateLimited(t *testing.T) {
	t.Parallel()
	f := newFixture()
	for i := range byte(200) {
		target := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, i}), 80)
		for range 3 {
			f.connect(target, []time.Duration{time.Second})
		}
		f.run(time.Second)
	}
	if f.changes < 20 || f.changes > 23 {
		t.Errorf("%d changes in 200 s, want a burst of 3 and then one in 10 s", f.changes)
	}
}

func TestCounts(t *testing.T) {
	t.Parallel()
	f := newFixture()
	f.load(10*time.Second, nil)
	want := []health.Counts{{Service: f.service.Key, Answered: 50, Unanswered: 20, LastAnswered: f.now.Add(-step)}}
	f.load(4*time.Second, linuxRetries())
	f.run(2 * time.Minute)
	if got := f.monitor.Counts(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	f.monitor.SetDirectory(directory{}, f.service.Key)
	if got := f.monitor.Counts(); got != nil {
		t.Errorf("a deleted Service has %+v", got)
	}
}

func TestFloodIsSkipped(t *testing.T) {
	t.Parallel()
	f := newFixture()
	flood := health.Traffic{Skipped: 7}
	for i := range uint32(30_000) {
		flood.SYNs = append(flood.SYNs, health.SYN{Segment: tcpip.Segment{Source: client, Destination: web, Seq: i}, At: f.now})
	}
	f.monitor.Step(f.now, flood)
	f.run(3 * time.Second)
	if counted, skipped := f.monitor.Counts()[0].Answered, f.monitor.Skipped(); counted != 10_000 || skipped != 20_007 {
		t.Errorf("%d attempts counted and %d SYNs skipped, want 10,000 and 20,007", counted, skipped)
	}
}
