// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus/testutil"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// fakeAPI answers each request after a while.
type fakeAPI struct {
	client.Client // nil: the Writer needs only the methods below

	takes time.Duration
	live  string // version of every object

	mu      sync.Mutex // guards everything below
	fail    map[string]error
	calls   []string
	current int
	most    int
}

func (f *fakeAPI) Get(_ context.Context, name client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	if err := f.request("get"); err != nil {
		return err
	}
	if f.live == "" {
		return apierrors.NewNotFound(schema.GroupResource{}, name.Name)
	}
	obj.SetUID(types.UID("uid-" + name.Name))
	obj.SetResourceVersion(f.live)
	return nil
}

func (f *fakeAPI) Create(_ context.Context, obj client.Object, _ ...client.CreateOption) error {
	return f.request("create " + obj.GetName())
}

func (f *fakeAPI) Status() client.SubResourceWriter { return statusPatcher{patch: f.patchStatus} }

// statusPatcher is a status subresource that can only be patched.
type statusPatcher struct {
	client.SubResourceWriter
	patch func(context.Context, client.Object) error
}

func (s statusPatcher) Patch(
	ctx context.Context,
	obj client.Object,
	_ client.Patch,
	_ ...client.SubResourcePatchOption,
) error {
	return s.patch(ctx, obj)
}

func (f *fakeAPI) patchStatus(ctx context.Context, obj client.Object) error {
	if err := f.request(obj.GetName()); err != nil {
		return err
	}
	obj.SetResourceVersion("9")
	return ctx.Err()
}

func (f *fakeAPI) Delete(_ context.Context, _ client.Object, opts ...client.DeleteOption) error {
	only := (&client.DeleteOptions{}).ApplyOptions(opts).Preconditions
	return f.request("delete " + string(*only.UID))
}

func (f *fakeAPI) request(name string) error {
	f.mu.Lock()
	f.current++
	f.most = max(f.most, f.current)
	f.mu.Unlock()
	time.Sleep(f.takes)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.current--
	f.calls = append(f.calls, name)
	return f.fail[name]
}

func (f *fakeAPI) setFail(name string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fail = map[string]error{name: err}
}

func (f *fakeAPI) take() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := f.calls
	f.calls = nil
	return out
}

type writerFixture struct {
	*Writer
	api     *fakeAPI
	events  *record.FakeRecorder
	written []string
}

func testWriter(api *fakeAPI) *writerFixture {
	f := &writerFixture{api: api, events: record.NewFakeRecorder(1000)}
	var mu sync.Mutex // guards written
	f.Writer = New(api, &kube.Cache{}, Options{
		Events:  f.events,
		Metrics: telemetry.NewControllerMetrics(nil).Client,
		Log:     slog.New(slog.DiscardHandler),
	})
	f.concurrency = leaderConcurrency
	f.wrote = func(obj client.Object) {
		mu.Lock()
		defer mu.Unlock()
		f.written = append(f.written, obj.GetName()+"@"+obj.GetResourceVersion())
	}
	return f
}

func write(name string) status.Write {
	return status.Write{
		Object: &v1beta1.IPAddressPool{
			Namespace:       "herald",
			Name:            name,
			ResourceVersion: "1",
		},
		Patch:     []byte("{}"),
		PatchType: types.MergePatchType,
		Events:    []status.Event{{Type: "Normal", Reason: "Done", Message: name}},
	}
}

var conflict = apierrors.NewConflict(schema.GroupResource{Resource: "pools"}, "x", errors.New("changed"))

func TestWriterConcurrencyIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{takes: 10 * time.Millisecond})
		var all []status.Write
		for i := range 1000 {
			all = append(all, write(fmt.Sprintf("p%04d", i)))
		}
		started := time.Now()
		out := f.Apply(t.Context(), all)
		if out.Written != maxBatch || out.RequeueAfter == 0 || out.Err != nil {
			t.Errorf("outcome %+v, want %d written and more to do", out, maxBatch)
		}
		if f.api.most != leaderConcurrency {
			t.Errorf("%d requests at once, want %d", f.api.most, leaderConcurrency)
		}
		want := maxBatch / leaderConcurrency * 10 * time.Millisecond
		if got := time.Since(started); got != want {
			t.Errorf("took %v, want %v", got, want)
		}
		if n := len(f.events.Events); n != maxBatch {
			t.Errorf("%d events, want %d", n, maxBatch)
		}
	})
}

func TestWriterConflictIsNotAFailure(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{})
		f.api.setFail("a", conflict)
		out := f.Apply(t.Context(), []status.Write{write("a"), write("b")})
		want := Outcome{Written: 1, Conflicts: 1, RequeueAfter: kube.RetrySoon}
		if diff := cmp.Diff(want, out); diff != "" {
			t.Errorf("outcome (-want +got):\n%s", diff)
		}
		if n := len(f.events.Events); n != 1 {
			t.Errorf("%d events, want 1: none about a write that did not happen", n)
		}
		if diff := cmp.Diff([]string{"b@9"}, f.written); diff != "" {
			t.Errorf("written (-want +got):\n%s", diff)
		}
		if n := testutil.ToFloat64(f.metrics.Writes.WithLabelValues("IPAddressPool", "conflict")); n != 1 {
			t.Errorf("conflicts counted: %v, want 1", n)
		}

		f.api.setFail("", nil)
		time.Sleep(out.RequeueAfter)
		if out := f.Apply(t.Context(), []status.Write{write("a")}); out.Written != 1 || out.RequeueAfter != 0 {
			t.Errorf("next Apply: %+v, want one written and nothing left", out)
		}
	})
}

func TestWriterFailureDelaysOnlyThatObject(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{})
		f.api.setFail("a", errors.New("refused"))
		all := []status.Write{write("a"), write("b")}
		out := f.Apply(t.Context(), all)
		oneFailed := out.Failed == 1 && out.Err != nil
		if !oneFailed || out.Written != 1 || out.RequeueAfter != kube.RetryFirst {
			t.Errorf("first Apply: %+v", out)
		}
		f.api.take()
		time.Sleep(kube.RetryFirst / 2)
		out = f.Apply(t.Context(), all)
		if diff := cmp.Diff([]string{"b"}, f.api.take()); diff != "" {
			t.Errorf("requests while a waits (-want +got):\n%s", diff)
		}
		if out.RequeueAfter != kube.RetryFirst/2 {
			t.Errorf("again in %v, want %v", out.RequeueAfter, kube.RetryFirst/2)
		}
		time.Sleep(out.RequeueAfter)
		out = f.Apply(t.Context(), []status.Write{write("a")})
		if out.Failed != 1 || out.RequeueAfter != 2*kube.RetryFirst {
			t.Errorf("second failure: %+v, want a wait twice as long", out)
		}
	})
}

// TestRetryOfRefusedWrites checks that a few objects are tried again soon, however often they were refused. Many wait
// longer.
func TestRetryOfRefusedWrites(t *testing.T) {
	t.Parallel()
	delays := map[int]time.Duration{1: 20 * time.Second, 500: 100 * time.Second, 9000: kube.ResyncPeriod}
	for objects, want := range delays {
		if got := retryDelay(errors.New("refused"), 100, objects); got != want {
			t.Errorf("%d objects wait for %v, want %v", objects, got, want)
		}
	}
}

// TestWriterRecoversQuicklyAfterOutage checks that writes resume promptly after an API server outage of an hour.
func TestWriterRecoversQuicklyAfterOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{})
		f.api.setFail("a", fmt.Errorf("dial: %w", syscall.ECONNREFUSED))
		var out Outcome
		for begun := time.Now(); time.Since(begun) < time.Hour; time.Sleep(out.RequeueAfter) {
			out = f.Apply(t.Context(), []status.Write{write("a")})
		}
		if out.RequeueAfter != 20*time.Second {
			t.Errorf("after an hour, the next try is in %v, want 20s", out.RequeueAfter)
		}
	})
}

func TestWriterCountersWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{})
		minor := write("a")
		minor.Minor = true
		f.Apply(t.Context(), []status.Write{minor})
		out := f.Apply(t.Context(), []status.Write{minor})
		if out.Written != 0 || out.RequeueAfter != minorInterval {
			t.Errorf("second time at once: %+v, want nothing written and again in %v", out, minorInterval)
		}
		if out := f.Apply(t.Context(), []status.Write{write("a")}); out.Written != 1 {
			t.Errorf("an important write of the same object waited: %+v", out)
		}
		time.Sleep(minorInterval)
		if out := f.Apply(t.Context(), []status.Write{minor}); out.Written != 1 {
			t.Errorf("after the wait: %+v, want one written", out)
		}
	})
}

func TestWriterCompletesRequestsAtShutdown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{takes: time.Second})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second/2, cancel)
		var all []status.Write
		for i := range 100 {
			all = append(all, write(fmt.Sprint(i)))
		}
		out := f.Apply(ctx, all)
		if out.Failed != 0 || out.Written < leaderConcurrency || out.Written > leaderConcurrency+1 {
			t.Errorf("outcome %+v, want the requests in flight completed and no others begun", out)
		}
	})
}

func TestWriterCreates(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{})
		w := write("state")
		w.Create = true
		f.Apply(t.Context(), []status.Write{w})
		if diff := cmp.Diff([]string{"create state", "state"}, f.api.take()); diff != "" {
			t.Errorf("requests (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff([]string{"state@1", "state@9"}, f.written); diff != "" {
			t.Errorf("written (-want +got):\n%s", diff)
		}
	})
}

// TestWriterCreatesWithStatus checks that an object that shows its status when it is created needs no second request.
func TestWriterCreatesWithStatus(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		complete func(snapshot.Object) bool
		want     []string
		failed   int
	}{
		{"no status subresource", func(snapshot.Object) bool { return true }, []string{"create state"}, 0},
		{
			"with a status subresource",
			func(o snapshot.Object) bool { return o.GetResourceVersion() == "9" },
			[]string{"create state", "state"},
			0,
		},
		{"fields are dropped", func(snapshot.Object) bool { return false }, []string{"create state", "state"}, 1},
	} {
		f := testWriter(&fakeAPI{})
		w := write("state")
		w.Create = true
		w.Complete = tt.complete
		out := f.Apply(t.Context(), []status.Write{w})
		if diff := cmp.Diff(tt.want, f.api.take()); diff != "" || out.Failed != tt.failed {
			t.Errorf("%s: %d failed, requests (-want +got):\n%s", tt.name, out.Failed, diff)
		}
	}
}

func TestWriterDeletes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{})
		w := write("l2-abc")
		w.Object.SetUID("u1")
		w.Delete = true
		f.Apply(t.Context(), []status.Write{w})
		if diff := cmp.Diff([]string{"delete u1"}, f.api.take()); diff != "" {
			t.Errorf("requests (-want +got):\n%s", diff)
		}
	})
}

// Revoking an IP does not wait because another write to the object has failed.
func TestWriterRevokesWithoutWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{fail: map[string]error{"a": errors.New("it is full")}})
		f.Apply(t.Context(), []status.Write{write("a")})
		f.api.take()
		f.api.setFail("a", nil)
		revoke := write("a")
		revoke.Revokes = true
		f.Apply(t.Context(), []status.Write{write("a")})
		if calls := f.api.take(); len(calls) > 0 {
			t.Fatalf("%v: it does not wait, so this test proves nothing", calls)
		}
		if out := f.Apply(t.Context(), []status.Write{revoke}); out.Written != 1 {
			t.Errorf("outcome %+v, want one written", out)
		}
	})
}

// A Service's owner cannot keep an IP by making the write that replaces it fail.
func TestWriterTriesFallback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{fail: map[string]error{"a": errors.New("it is full")}})
		replaces := write("a")
		revoke := write("b")
		replaces.Fallback = &revoke
		revoke.Revokes = true
		out := f.Apply(t.Context(), []status.Write{replaces})
		time.Sleep(out.RequeueAfter)
		next := f.Apply(t.Context(), []status.Write{replaces})
		if out.Written != 0 || out.RequeueAfter > kube.RetrySoon || next.Written != 1 {
			t.Errorf("outcomes %+v and %+v", out, next)
		}
	})
}

// Somebody else writes the object now and then, or all the time.
func TestWriterRetriesBeforeFallback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(
			&fakeAPI{
				fail: map[string]error{
					"a": apierrors.NewConflict(schema.GroupResource{}, "a", errors.New("it has changed")),
				},
			},
		)
		replaces := write("a")
		revoke := write("b")
		replaces.Fallback = &revoke
		revoke.Revokes = true
		start := time.Now()
		conflicts := 0
		for out := (Outcome{}); out.Written == 0 && time.Since(start) < time.Minute; conflicts += out.Conflicts {
			time.Sleep(out.RequeueAfter)
			out = f.Apply(t.Context(), []status.Write{replaces})
		}
		if took := time.Since(start); conflicts != 3 || took > time.Second {
			t.Errorf("the IP was revoked after %d conflicts and %v, want 3, and a second at most", conflicts, took)
		}
	})
}

// Another controller reverts each write immediately.
func TestWriterBacksOffFromCompetingController(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := testWriter(&fakeAPI{})
		revert := write("a")
		revert.Drift = "it is undone"
		revert.Events = nil
		written := 0
		for range 3000 { // five minutes
			written += f.Apply(t.Context(), []status.Write{revert}).Written
			time.Sleep(100 * time.Millisecond)
		}
		warnedOnce := len(f.events.Events) == 1 &&
			<-f.events.Events == "Warning Overwritten Repeated conflict: it is undone"
		if written != 25 || !warnedOnce { // 7 in the first 15 s, and then one in driftMax
			t.Errorf("%d writes, %d events", written, len(f.events.Events))
		}
		if out := f.Apply(t.Context(), []status.Write{write("a")}); out.Written != 1 {
			t.Errorf("another write to the object waits: %+v", out)
		}
		revert.Object.SetUID("restored")
		if out := f.Apply(t.Context(), []status.Write{revert}); out.Written != 1 {
			t.Errorf("a new object of the same name waits: %+v", out)
		}
	})
}

// electing loses the patches that arrive before a time, as etcd does while it has no leader.
type electing struct {
	fakeAPI
	until time.Time
}

func (e *electing) Status() client.SubResourceWriter { return statusPatcher{patch: e.patchStatus} }

func (e *electing) patchStatus(ctx context.Context, _ client.Object) error {
	if time.Now().Before(e.until) {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestUrgentWrite(t *testing.T) {
	t.Parallel()
	for urgent, want := range map[bool]time.Duration{true: 2 * urgentTimeout, false: kube.RequestTimeout} {
		synctest.Test(t, func(t *testing.T) {
			w := testWriter(nil)
			began := time.Now()
			w.client = &electing{until: began.Add(1200 * time.Millisecond)}
			out := w.Apply(t.Context(), []status.Write{{Object: &v1beta1.ConfigurationState{}, Urgent: urgent}})
			if took := time.Since(began); took != want || (out.Written == 1) != urgent {
				t.Errorf("urgent: %t: %+v after %v, want %v", urgent, out, took, want)
			}
		})
	}
}
