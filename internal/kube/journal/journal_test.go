// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// fakeServer holds the ConfigMap.
type fakeServer struct {
	client.Client // nil: a Journal needs only the methods below

	have     *corev1.ConfigMap
	version  int
	requests []string
	// fail is the error returned for the next request. If lose is set, the request is applied anyway.
	fail error
	lose bool
	// before is called when the next update arrives.
	before func()
}

var resource = schema.GroupResource{Resource: "configmaps"}

func (f *fakeServer) request(what string) error {
	f.requests = append(f.requests, what)
	err := f.fail
	f.fail = nil
	return err
}

func (f *fakeServer) Get(_ context.Context, name client.ObjectKey, obj client.Object, _ ...client.GetOption) error {
	if err := f.request("get"); err != nil {
		return err
	}
	if f.have == nil {
		return apierrors.NewNotFound(resource, name.Name)
	}
	f.have.DeepCopyInto(obj.(*corev1.ConfigMap))
	return nil
}

func (f *fakeServer) Create(_ context.Context, obj client.Object, _ ...client.CreateOption) error {
	if err := f.request("create"); err != nil {
		return err
	}
	switch {
	case f.have != nil:
		return apierrors.NewAlreadyExists(resource, obj.GetName())
	case obj.GetResourceVersion() != "":
		return apierrors.NewBadRequest("resourceVersion should not be set on objects to be created")
	}
	obj.SetUID(types.UID(fmt.Sprintf("uid-%d", f.version)))
	f.store(obj)
	return nil
}

func (f *fakeServer) Update(_ context.Context, obj client.Object, _ ...client.UpdateOption) error {
	if do := f.before; do != nil {
		f.before = nil
		do()
	}
	err := f.request("update")
	if err != nil && !f.lose {
		return err
	}
	switch {
	case f.have == nil:
		return apierrors.NewNotFound(resource, obj.GetName())
	case f.have.ResourceVersion != obj.GetResourceVersion():
		return apierrors.NewConflict(resource, obj.GetName(), errors.New("changed"))
	case f.have.Immutable != nil && *f.have.Immutable:
		return apierrors.NewInvalid(schema.GroupKind{Kind: "ConfigMap"}, obj.GetName(), nil)
	}
	f.store(obj)
	return err
}

func (f *fakeServer) Delete(_ context.Context, obj client.Object, opts ...client.DeleteOption) error {
	only := (&client.DeleteOptions{}).ApplyOptions(opts).Preconditions
	if err := f.request("delete"); err != nil {
		return err
	}
	switch {
	case f.have == nil:
		return apierrors.NewNotFound(resource, obj.GetName())
	case f.have.UID != *only.UID:
		return apierrors.NewConflict(resource, obj.GetName(), errors.New("another one"))
	}
	f.have = nil
	return nil
}

func (f *fakeServer) store(obj snapshot.Object) {
	f.version++
	obj.SetResourceVersion(strconv.Itoa(f.version))
	f.have = obj.(*corev1.ConfigMap).DeepCopy()
}

func (f *fakeServer) take() []string {
	out := f.requests
	f.requests = nil
	return out
}

func discard() *slog.Logger { return slog.New(slog.DiscardHandler) }

// holder returns a journal that is held.
func holder(t *testing.T, f *fakeServer, name string) *Journal {
	t.Helper()
	j := New(f, "herald", name, discard())
	if err := j.Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.take()
	return j
}

// assignment returns a write that gives IPs to a Service.
func assignment(name, version string, addrs ...string) status.Write {
	w := status.Write{
		Object: &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{
				Namespace:       "shop",
				Name:            name,
				UID:             types.UID("uid-" + name),
				ResourceVersion: version,
			},
		},
		ChangesIPs: true,
	}
	for _, a := range addrs {
		w.Addresses = append(w.Addresses, netip.MustParseAddr(a))
	}
	return w
}

func inFlight(j *Journal) []string {
	var out []string
	for _, e := range j.InFlight() {
		out = append(out, fmt.Sprintf("%s@%s %v", e.Key(), e.Version, e.Addresses))
	}
	return out
}

func wantRequests(t *testing.T, f *fakeServer, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, f.take(), cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
}

func TestCommitIsOneRequestAndOnlyForIPChanges(t *testing.T) {
	t.Parallel()
	f := &fakeServer{}
	j := New(f, "herald", "one", discard())
	if err := j.Commit(t.Context(), []status.Write{assignment("a", "1")}); !errors.Is(err, ErrLost) {
		t.Errorf("commit before it is taken: %v, want ErrLost", err)
	}
	if err := j.Commit(t.Context(), nil); err != nil {
		t.Errorf("commit of nothing: %v", err)
	}
	if err := j.Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantRequests(t, f, "get", "create")
	still := assignment("c", "3")
	still.ChangesIPs = false
	commit := func(writes ...status.Write) {
		t.Helper()
		if err := j.Commit(t.Context(), writes); err != nil {
			t.Fatal(err)
		}
	}
	commit(still)
	commit()
	wantRequests(t, f)
	commit(assignment("a", "1", "192.0.2.1", "2001:db8::1"), still, assignment("b", "2"))
	wantRequests(t, f, "update")
	want := []string{
		`shop/a@1 [192.0.2.1 2001:db8::1]`,
		`shop/b@2 []`,
	}
	if diff := cmp.Diff(want, inFlight(j)); diff != "" {
		t.Errorf("in flight (-want +got):\n%s", diff)
	}
	j.MarkResolved("uid-a", "1")
	j.MarkResolved("uid-b", "other")
	commit(assignment("b", "2")) // once more: the younger one replaces it
	commit(assignment("b", "2", "192.0.2.7"))
	want = []string{
		`shop/b@2 []`,
		`shop/b@2 [192.0.2.7]`,
	}
	if diff := cmp.Diff(want, inFlight(j)); diff != "" {
		t.Errorf("in flight (-want +got):\n%s", diff)
	}
	// The next leader finds what is in the object.
	next := holder(t, f, "two")
	if diff := cmp.Diff(want, inFlight(next)); diff != "" {
		t.Errorf("left to the next leader (-want +got):\n%s", diff)
	}
}

// TestRefused: one write to a Service is refused, and an older one to the same version is still in flight.
func TestRefused(t *testing.T) {
	t.Parallel()
	older := assignment("b", "2", "192.0.2.7")
	younger := assignment("b", "2", "192.0.2.8")
	for _, tc := range []struct {
		name    string
		younger status.Write
		left    []string
	}{
		{"it wants another address", younger, []string{`shop/b@2 [192.0.2.7]`}},
		{"it wants the same", older, []string{`shop/b@2 [192.0.2.7]`}},
		{"it is for another version", assignment("b", "3", "192.0.2.7"), []string{`shop/b@2 [192.0.2.7]`}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			f := &fakeServer{}
			if err := holder(t, f, "old").Commit(t.Context(), []status.Write{older}); err != nil {
				t.Fatal(err)
			}
			j := holder(t, f, "new")
			if err := j.Commit(t.Context(), []status.Write{tc.younger, assignment("c", "1")}); err != nil {
				t.Fatal(err)
			}
			other := assignment("c", "1")
			j.MarkRefused(&other)
			j.MarkRefused(&tc.younger)
			if diff := cmp.Diff(tc.left, inFlight(j)); diff != "" {
				t.Errorf("in flight (-want +got):\n%s", diff)
			}
			j.MarkResolved("uid-b", "2")
			if left := inFlight(j); left != nil {
				t.Errorf("in flight after all: %v", left)
			}
		})
	}
}

func TestTakeOver(t *testing.T) {
	t.Parallel()
	f := &fakeServer{}
	old := holder(t, f, "old")
	next := holder(t, f, "next")
	if err := old.Commit(t.Context(), []status.Write{assignment("a", "1")}); !errors.Is(err, ErrLost) {
		t.Errorf("the old leader commits: %v, want ErrLost", err)
	}
	wantRequests(t, f, "update", "get")
	if err := old.Commit(t.Context(), []status.Write{assignment("a", "1")}); !errors.Is(err, ErrLost) || old.Taken() {
		t.Errorf("it may go on: %v, want ErrLost", err)
	}
	// The old leader is quicker than the one that takes over.
	third := New(f, "herald", "third", discard())
	f.before = func() {
		if err := next.Commit(t.Context(), []status.Write{assignment("b", "1")}); err != nil {
			t.Error(err)
		}
	}
	if err := third.Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{`shop/b@1 []`}, inFlight(third)); diff != "" {
		t.Errorf("taken over (-want +got):\n%s", diff)
	}
	f.have = nil
	if err := third.Commit(t.Context(), []status.Write{assignment("a", "1")}); !errors.Is(err, ErrLost) {
		t.Errorf("the journal was deleted: %v, want ErrLost", err)
	}
}

func TestCommitAfterLostResponse(t *testing.T) {
	t.Parallel()
	for _, lose := range []bool{false, true} {
		f := &fakeServer{}
		j := holder(t, f, "one")
		f.fail = errors.New("timeout")
		f.lose = lose
		if err := j.Commit(t.Context(), []status.Write{assignment("a", "1")}); err == nil {
			t.Error("no error")
		}
		if got := inFlight(j); got != nil {
			t.Errorf("in flight although nothing may be sent: %v", got)
		}
		f.take()
		if err := j.Commit(t.Context(), []status.Write{assignment("b", "1")}); err != nil {
			t.Error(err)
		}
		wantRequests(t, f, "get", "update")
		if diff := cmp.Diff(inFlight(j), inFlight(holder(t, f, "two"))); diff != "" {
			t.Errorf("recorded (-want +got):\n%s", diff)
		}
	}
}

func TestToleratesConfigMapEdits(t *testing.T) {
	t.Parallel()
	f := &fakeServer{}
	j := holder(t, f, "one")
	touched := f.have.DeepCopy()
	touched.Labels = map[string]string{"mine": "yes"}
	f.store(touched)
	if err := j.Commit(t.Context(), []status.Write{assignment("a", "1")}); err != nil {
		t.Fatal(err)
	}
	wantRequests(t, f, "update", "get", "update")
	if f.have.Labels["mine"] != "yes" {
		t.Error("the label is gone")
	}
}

func TestRemembered(t *testing.T) {
	t.Parallel()
	f := &fakeServer{}
	j := holder(t, f, "one")
	store := func(name string, addrs ...netip.Addr) error {
		j.SetRemembered([]Memo{{
			Remembered: model.Remembered{Key: model.ServiceKey{Namespace: "shop", Name: name}, Addresses: addrs},
			Until:      time.Unix(1_800_000_000, 0).UTC(),
		}})
		return j.Commit(t.Context(), nil)
	}
	if err := errors.Join(store("a"), j.Commit(t.Context(), nil)); err != nil {
		t.Fatal(err)
	}
	wantRequests(t, f, "update")
	f.fail = errors.New("timeout")
	four := netip.MustParseAddr("192.0.2.2")
	six := netip.MustParseAddr("2001:db8::2")
	if err := store("b", four, six); err == nil {
		t.Error("no error")
	}
	if err := j.Commit(t.Context(), nil); err != nil {
		t.Error(err)
	}
	next := holder(t, f, "two")
	if diff := cmp.Diff(j.Remembered(), next.Remembered(), cmpopts.EquateComparable(netip.Addr{})); diff != "" ||
		len(next.Remembered()) != 1 {
		t.Errorf("the next leader remembers (-want +got):\n%s", diff)
	}
	if err := store("of the old"); !errors.Is(err, ErrLost) || j.Taken() {
		t.Errorf("the old leader stores: %v, want ErrLost", err)
	}
}

// TestImmutable: someone sets immutable: true, and the API server refuses every change from then on.
func TestImmutable(t *testing.T) {
	t.Parallel()
	f := &fakeServer{}
	immutable := func() {
		f.have.Labels = map[string]string{"mine": "yes"}
		f.have.Immutable = new(true)
		f.store(f.have)
	}
	one := holder(t, f, "one")
	immutable()
	if err := one.Commit(t.Context(), []status.Write{assignment("a", "1")}); err != nil {
		t.Fatal(err)
	}
	wantRequests(t, f, "update", "get", "delete", "create")
	immutable()
	two := holder(t, f, "two")
	if diff := cmp.Diff([]string{`shop/a@1 []`}, inFlight(two)); diff != "" {
		t.Errorf("left to the next leader (-want +got):\n%s", diff)
	}
	if f.have.Immutable != nil || f.have.Labels["mine"] != "yes" {
		t.Errorf("the copy has immutable %v, labels %v", f.have.Immutable, f.have.Labels)
	}
	if err := one.Commit(t.Context(), []status.Write{assignment("a", "1")}); !errors.Is(err, ErrLost) {
		t.Errorf("the old leader commits: %v, want ErrLost", err)
	}
}

func TestUnreadableEntries(t *testing.T) {
	t.Parallel()
	f := &fakeServer{}
	j := holder(t, f, "one")
	if err := j.Commit(t.Context(), []status.Write{assignment("a", "1")}); err != nil {
		t.Fatal(err)
	}
	f.have.Data["other"] = "of nobody"
	for _, line := range []string{
		`nonsense`,
		`{"namespace":"shop","name":"a/b","uid":"u","version":"1"}`,
		`{"namespace":"..","name":"c","uid":"u","version":"1"}`,
		`{"name":"d","uid":"u","version":"1"}`,
	} {
		f.have.Data[keyWrites] += line + "\n"
	}
	f.have.Data[keyRemembered] = "2100-01-01T00:00:00Z shop/web 192.0.2.1\n"
	var log bytes.Buffer
	next := New(f, "herald", "two", slog.New(slog.NewTextHandler(&log, nil)))
	if err := next.Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got, ok := f.have.Data["other"]; ok {
		t.Errorf("carries %q along", got)
	}
	if diff := cmp.Diff([]string{`shop/a@1 []`}, inFlight(next)); diff != "" {
		t.Errorf("in flight (-want +got):\n%s", diff)
	}
	for _, want := range []string{"invalid character", "service=shop/a/b", "service=../c", "service=/d", "2100"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q: %s", want, log.String())
		}
	}
}
