// SPDX-License-Identifier: Apache-2.0

package writer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

// fakeMap is a fake API server that stores the journal's ConfigMap.
type fakeMap struct {
	client.Client // nil: a Journal needs only the methods below

	mu       sync.Mutex // guards the rest
	have     *corev1.ConfigMap
	err      error // of the next updates
	requests int
}

func (f *fakeMap) Get(_ context.Context, _ client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.have == nil {
		return apierrors.NewNotFound(schema.GroupResource{}, "")
	}
	f.have.DeepCopyInto(obj.(*corev1.ConfigMap))
	return nil
}

func (f *fakeMap) Create(ctx context.Context, obj client.Object, _ ...client.CreateOption) error {
	return f.Update(ctx, obj)
}

func (f *fakeMap) Update(_ context.Context, obj client.Object, _ ...client.UpdateOption) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests++
	if f.err != nil {
		return f.err
	}
	if f.have != nil && f.have.ResourceVersion != obj.GetResourceVersion() {
		return conflict
	}
	obj.SetResourceVersion(fmt.Sprint(f.requests))
	f.have = obj.(*corev1.ConfigMap).DeepCopy()
	return nil
}

func (f *fakeMap) Delete(context.Context, client.Object, ...client.DeleteOption) error {
	return errors.ErrUnsupported
}

// leader is a Writer that has taken the journal over.
func leader(t *testing.T, api *fakeAPI, m *fakeMap) *writerFixture {
	t.Helper()
	f := testWriter(api)
	f.journal = journal.New(m, "herald", "me", slog.New(slog.DiscardHandler))
	if err := f.TakeOver(t.Context()); err != nil {
		t.Fatal(err)
	}
	m.requests = 0
	return f
}

// assignment returns a write that gives an IP to a Service.
func assignment(name string) status.Write {
	return status.Write{
		Object: &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{
				Namespace:       "shop",
				Name:            name,
				UID:             types.UID("uid-" + name),
				ResourceVersion: "1",
			},
		},
		Patch:      []byte("{}"),
		PatchType:  types.StrategicMergePatchType,
		ChangesIPs: true,
		Addresses:  []netip.Addr{netip.MustParseAddr("192.0.2.1")},
	}
}

func inFlight(w *Writer) []string {
	var out []string
	for _, u := range w.InFlight() {
		out = append(out, fmt.Sprintf("%s@%s %v", u.UID, u.Version, u.Addresses))
	}
	return out
}

func TestWriterRecordsIPChanges(t *testing.T) {
	t.Parallel()
	m := &fakeMap{}
	f := leader(t, &fakeAPI{}, m)
	out := f.Apply(t.Context(), []status.Write{assignment("a"), write("pool"), assignment("b")})
	if out.Err != nil || out.Written != 3 || m.requests != 1 {
		t.Errorf("%+v, and %d writes of the journal, want 3 writes after one of the journal", out, m.requests)
	}
	if !strings.Contains(m.have.Data["writes"], `"name":"b"`) || strings.Contains(m.have.Data["writes"], "pool") {
		t.Errorf("the journal has %q", m.have.Data["writes"])
	}
	f.Apply(t.Context(), []status.Write{write("pool")})
	if m.requests != 1 {
		t.Error("unnecessary journal write")
	}
	if got := inFlight(f.Writer); got != nil {
		t.Errorf("in flight after all have been answered: %v", got)
	}
	f.journal.SetRemembered([]journal.Memo{{}})
	f.Apply(t.Context(), nil)
	if len(journal.Memos(m.have)) != 1 {
		t.Errorf("after an Apply that changes no IP, the journal remembers %q", m.have.Data["remembered"])
	}
}

func TestWriterAssignsNoIPWithoutJournal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &fakeMap{}
		f := leader(t, &fakeAPI{}, m)
		all := []status.Write{assignment("a"), write("pool")}
		m.err = errors.New("timeout")
		out := f.Apply(t.Context(), all)
		if diff := cmp.Diff([]string{"pool"}, f.api.take()); diff != "" || out.Err == nil ||
			out.RequeueAfter != kube.RetryFirst {
			t.Errorf("outcome %+v, requests (-want +got):\n%s", out, diff)
		}
		f.Apply(t.Context(), all)
		if m.requests != 1 {
			t.Errorf("%d tries at once, want 1", m.requests)
		}
		m.err = nil
		time.Sleep(kube.RetryFirst)
		f.api.take()
		out = f.Apply(t.Context(), all)
		if diff := cmp.Diff([]string{"a", "pool"}, sorted(f.api.take())); diff != "" || out.Err != nil {
			t.Errorf("outcome %+v, requests (-want +got):\n%s", out, diff)
		}
		// Another replica takes over.
		other := journal.New(m, "herald", "other", slog.New(slog.DiscardHandler))
		if err := other.Take(t.Context()); err != nil {
			t.Fatal(err)
		}
		out = f.Apply(t.Context(), all)
		if got := f.api.take(); !errors.Is(out.Err, journal.ErrLost) || got != nil {
			t.Errorf("outcome %+v, requests %v, want none and ErrLost", out, got)
		}
	})
}

// TestWriterCannotPersistFormerIPs checks that a journal failure is logged, but not urgent, if no write changes an IP.
func TestWriterCannotPersistFormerIPs(t *testing.T) {
	t.Parallel()
	m := &fakeMap{}
	f := leader(t, &fakeAPI{}, m)
	var log strings.Builder
	f.log = telemetry.NewLogger(&log, slog.LevelInfo)
	f.journal.SetRemembered([]journal.Memo{{}})
	m.err = errors.New("quota exceeded")
	out := f.Apply(t.Context(), []status.Write{write("pool")})
	reported := out.Err != nil && strings.Contains(log.String(), "quota exceeded")
	if out.Written != 1 || out.RequeueAfter != kube.RetryMax || !reported {
		t.Errorf("outcome %+v, log %q", out, log.String())
	}
}

func TestResolveInFlight(t *testing.T) {
	t.Parallel()
	status500 := apierrors.NewInternalError(errors.New("etcd: timeout"))
	invalid := apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, "a", nil)
	tests := []struct {
		name   string
		answer error
		open   bool   // after the answer
		live   string // version in the cache; empty: gone
		after  bool   // after ResolveInFlight
	}{
		{name: "answered", live: "2"},
		{name: "refused", answer: invalid, live: "1"},
		{name: "gone", answer: apierrors.NewNotFound(schema.GroupResource{}, "a")},
		{name: "timeout, carried out", answer: context.DeadlineExceeded, open: true, live: "2"},
		{name: "timeout, not carried out so far", answer: context.DeadlineExceeded, open: true, live: "1", after: true},
		{name: "timeout, and deleted", answer: context.DeadlineExceeded, open: true},
		{name: "error of the server", answer: status500, open: true, live: "1", after: true},
		{name: "conflict, perhaps with itself", answer: conflict, open: true, live: "2"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			f := leader(t, &fakeAPI{}, &fakeMap{})
			f.api.setFail("a", tt.answer)
			f.Apply(t.Context(), []status.Write{assignment("a")})
			if got := len(f.InFlight()) > 0; got != tt.open {
				t.Fatalf("in flight: %v, want %v", inFlight(f.Writer), tt.open)
			}
			f.api.setFail("get", &kube.NotSyncedError{})
			if err := f.ResolveInFlight(t.Context()); (err != nil) != tt.open {
				t.Errorf("resolve without a cache: %v", err)
			}
			f.api.setFail("get", nil)
			f.api.live = tt.live
			if err := f.ResolveInFlight(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := len(f.InFlight()) > 0; got != tt.after {
				t.Errorf("in flight after resolving: %v, want %v", inFlight(f.Writer), tt.after)
			}
		})
	}
}

// TestRefusedAfterLostResponse checks that a write with an unknown outcome stays in flight when a second write to the
// same version is refused.
func TestRefusedAfterLostResponse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := leader(t, &fakeAPI{}, &fakeMap{})
		f.api.setFail("a", context.DeadlineExceeded)
		f.Apply(t.Context(), []status.Write{assignment("a")})
		second := assignment("a")
		second.Addresses = []netip.Addr{netip.MustParseAddr("192.0.2.2")}
		f.api.setFail("a", apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, "a", nil))
		time.Sleep(kube.RetryMax)
		f.api.take()
		f.Apply(t.Context(), []status.Write{second})
		if len(f.api.take()) != 1 {
			t.Fatal("the second write was not sent")
		}
		if diff := cmp.Diff([]string{"uid-a@1 [192.0.2.1]"}, inFlight(f.Writer)); diff != "" {
			t.Errorf("in flight (-want +got):\n%s", diff)
		}
	})
}

func sorted(in []string) []string {
	out := slices.Clone(in)
	slices.Sort(out)
	return out
}
