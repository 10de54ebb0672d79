// SPDX-License-Identifier: Apache-2.0

package kube_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/latest"
)

// recorder is a reconciler that records the time of each call, relative to the start of the test.
type recorder struct {
	start time.Time
	calls []time.Duration
	takes time.Duration
	again time.Duration
	err   error
	// debounce is the delay between an event and its reconcile.
	debounce time.Duration
}

// Reconcile implements reconcile.Reconciler.
func (r *recorder) Reconcile(context.Context, reconcile.Request) (reconcile.Result, error) {
	r.calls = append(r.calls, time.Since(r.start))
	time.Sleep(r.takes)
	return kube.Result(r.again, r.err)
}

// startController runs a controller without a Manager, until stop is called. It must be called in a bubble.
func startController(
	t *testing.T,
	r reconcile.Reconciler,
	pace kube.Pace,
	debounce time.Duration,
) (events latest.Signal, stop func()) {
	t.Helper()
	options := pace.Options()
	options.Reconciler = r
	options.SkipNameValidation = new(true)
	c, err := controller.NewUnmanaged("test", options)
	if err != nil {
		t.Fatal(err)
	}
	events = latest.NewSignal()
	if err := c.Watch(kube.Notifications(events, debounce)); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- c.Start(ctx) }()
	return events, func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Start: %v", err)
		}
	}
}

// run runs a controller during the given time, and returns the times of its reconciles.
func run(t *testing.T, r *recorder, pace kube.Pace, d time.Duration, script func(latest.Signal)) []time.Duration {
	t.Helper()
	r.start = time.Now()
	events, stop := startController(t, r, pace, r.debounce)
	go script(events)
	time.Sleep(d)
	stop()
	return r.calls
}

const ms = time.Millisecond

func TestQueueDebounces(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got := run(
			t,
			&recorder{debounce: 500 * ms},
			kube.Pace{Interval: 40 * ms},
			3*time.Second,
			func(l latest.Signal) {
				// at 1000, 1100, 1499 and 2000
				for _, after := range []time.Duration{1000 * ms, 100 * ms, 399 * ms, 501 * ms} {
					time.Sleep(after)
					l.Notify()
				}
			},
		)
		want := []time.Duration{0, 1500 * ms, 2500 * ms}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("calls (-want +got):\n%s", diff)
		}
	})
}

func TestQueueThrottlesAfterFirstEvent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got := run(t, &recorder{}, kube.Pace{Interval: 40 * ms}, 1500*ms, func(l latest.Signal) {
			time.Sleep(time.Second)
			for range 100 { // one event every ms
				l.Notify()
				time.Sleep(ms)
			}
		})
		want := []time.Duration{0, 1000 * ms, 1040 * ms, 1080 * ms, 1120 * ms}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("calls (-want +got):\n%s", diff)
		}
	})
}

// TestQueuePausesAfterSlowReconcile checks that a slow reconcile is followed by a pause, and that the first event after
// an idle period is not delayed.
func TestQueuePausesAfterSlowReconcile(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		takes time.Duration
		want  []time.Duration
	}{
		// the interval is longer
		{5 * ms, []time.Duration{0, 1000 * ms, 1040 * ms, 1080 * ms, 1120 * ms, 1160 * ms, 1200 * ms, 1400 * ms}},
		{20 * ms, []time.Duration{0, 1000 * ms, 1080 * ms, 1160 * ms, 1240 * ms, 1400 * ms}},
		{300 * ms, []time.Duration{0, 1000 * ms, 1900 * ms}}, // MaxRest
	} {
		synctest.Test(t, func(t *testing.T) {
			o := kube.Pace{Interval: 40 * ms, Rest: 3, MaxRest: 600 * ms}
			got := run(t, &recorder{takes: tt.takes}, o, 2*time.Second, func(l latest.Signal) {
				time.Sleep(time.Second)
				for range 170 { // one event every ms
					l.Notify()
					time.Sleep(ms)
				}
				time.Sleep(230 * ms)
				l.Notify()
			})
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("a call takes %v (-want +got):\n%s", tt.takes, diff)
			}
		})
	}
}

func TestQueueEventDuringReconcileRequeues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got := run(t, &recorder{takes: 200 * ms}, kube.Pace{Interval: 40 * ms}, time.Second, func(l latest.Signal) {
			time.Sleep(50 * ms)
			l.Notify()
			l.Notify()
		})
		if diff := cmp.Diff([]time.Duration{0, 200 * ms}, got); diff != "" {
			t.Errorf("calls (-want +got):\n%s", diff)
		}
	})
}

func TestQueueResyncs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got := run(t, &recorder{}, kube.Pace{}, 35*time.Minute, func(latest.Signal) {})
		if len(got) != 4 {
			t.Fatalf("%d calls in 35 minutes, want 4: %v", len(got), got)
		}
		for i := 1; i < len(got); i++ {
			if d := got[i] - got[i-1]; d < 9*time.Minute || d > 10*time.Minute {
				t.Errorf("call %d came after %v, want 9 to 10 minutes", i, d)
			}
		}
	})
}

func TestQueueRequeues(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got := run(t, &recorder{again: time.Second}, kube.Pace{}, 2500*ms, func(latest.Signal) {})
		if diff := cmp.Diff([]time.Duration{0, time.Second, 2 * time.Second}, got); diff != "" {
			t.Errorf("calls (-want +got):\n%s", diff)
		}
	})
}

func TestQueueBacksOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got := run(t, &recorder{err: errors.New("no")}, kube.Pace{}, 100*time.Second, func(latest.Signal) {})
		want := []time.Duration{
			40 * ms, // not 20 ms, because of Pace.Interval
			40 * ms, 80 * ms, 160 * ms, 320 * ms, 640 * ms, 1280 * ms, 2560 * ms, 5120 * ms, 10240 * ms,
			20 * time.Second,
			20 * time.Second,
			20 * time.Second,
		}
		if len(got) != len(want)+1 {
			t.Fatalf("%d calls, want %d: %v", len(got), len(want)+1, got)
		}
		for i, w := range want {
			d := got[i+1] - got[i]
			if d != w {
				t.Errorf("retry %d after %v, want %v", i+1, d, w)
			}
		}
	})
}

func TestQueueEventDoesNotWaitForBackOff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		got := run(t, &recorder{err: errors.New("no")}, kube.Pace{}, 9*time.Second, func(l latest.Signal) {
			time.Sleep(8 * time.Second) // the next retry comes after 10 seconds
			l.Notify()
		})
		if last := got[len(got)-1]; last != 8*time.Second {
			t.Errorf("the last call came after %v, want 8s: %v", last, got)
		}
	})
}

func TestQueuePollsUntilCachesSync(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{err: &kube.NotSyncedError{Missing: []string{"IPAddressPool.metallb.io"}}}
		got := run(t, r, kube.Pace{}, time.Minute, func(latest.Signal) {})
		if len(got) < 50 {
			t.Errorf("%d calls in a minute, want about one a second", len(got))
		}
	})
}

// TestQueueServesSingleEvents checks that events arriving at 20 per second wait only for a reconcile in progress, even
// if some reconciles request a requeue.
func TestQueueServesSingleEvents(t *testing.T) {
	t.Parallel()
	waits := func(interval time.Duration) (longest time.Duration) {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex // guards asked
			var asked []time.Time
			calls := 0
			r := reconcile.Func(func(context.Context, reconcile.Request) (reconcile.Result, error) {
				mu.Lock()
				for _, at := range asked {
					longest = max(longest, time.Since(at))
				}
				asked = nil
				mu.Unlock()
				time.Sleep(15 * ms)
				calls++
				if calls%20 == 0 {
					return reconcile.Result{RequeueAfter: 30 * ms}, nil
				}
				return reconcile.Result{}, nil
			})
			l, stop := startController(t, r, kube.Pace{Interval: interval}, 0)
			for range 600 {
				time.Sleep(50 * ms)
				mu.Lock()
				asked = append(asked, time.Now())
				mu.Unlock()
				l.Notify()
			}
			synctest.Wait()
			stop()
		})
		return longest
	}
	short := waits(20 * ms)
	long := waits(40 * ms)
	if short > 15*ms || long <= 15*ms {
		t.Errorf("the longest wait is %v, with an interval of 40ms %v; want at most 15ms, and more", short, long)
	}
}

// TestQueueStopsDuringItsPause checks that a long interval does not delay the shutdown.
func TestQueueStopsDuringItsPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		run(t, &recorder{}, kube.Pace{Interval: time.Minute}, time.Second, func(latest.Signal) {})
		if took := time.Since(began); took != time.Second {
			t.Errorf("stopped after %v, want 1s", took)
		}
	})
}
