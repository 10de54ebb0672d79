// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/fields"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

// saving is a saveReconciler with its input.
type saving struct {
	saveReconciler
	input planInput
}

func newSaving(t *testing.T) *saving {
	t.Helper()
	s := &saving{input: planInput{Node: "n1", Snapshot: &model.Snapshot{}}}
	s.path = filepath.Join(t.TempDir(), "plan")
	s.planned = &atomic.Pointer[planned]{}
	return s
}

// put adds or replaces a Service.
func (s *saving) put(name string, id uint64) {
	key := model.ServiceKey{Namespace: "shop", Name: name}
	s.input.Services = s.input.Services.With(key, &model.Service{Key: key, ID: id, Assigned: []netip.Addr{vip}})
}

// save reconciles, and returns the file.
func (s *saving) save(t *testing.T) []byte {
	t.Helper()
	s.planned.Store(&planned{input: s.input})
	if _, err := s.Reconcile(t.Context(), ctrl.Request{}); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(s.path)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

func wantSaved(t *testing.T, file []byte, want planInput) {
	t.Helper()
	got, err := decodeInput(bytes.NewReader(file), "n1", currentBoot())
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got, compareInputs()); diff != "" {
		t.Fatalf("the saved input (-want +got):\n%s", diff)
	}
}

func (s *saving) changeAtRandom(rng *rand.Rand) {
	name := fmt.Sprint("s", rng.IntN(8))
	switch n := rng.IntN(30); {
	case n == 0:
		s.input.Snapshot = &model.Snapshot{Cluster: name}
	case n == 1:
		s.input.Peers = map[model.NodeName]netip.AddrPort{model.NodeName(name): {}}
	case n == 2:
		s.input.Interfaces = []string{name}
	case n == 3:
		_ = os.Remove(s.path) // it may not exist yet
	case n < 12:
		s.input.Services = s.input.Services.With(model.ServiceKey{Namespace: "shop", Name: name}, nil)
	default:
		s.put(name, rng.Uint64())
	}
}

// TestSavedFileEqualsInput reads the file after each save of random histories. A save covers up to three changes.
func TestSavedFileEqualsInput(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, 10) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := newSaving(t)
		for range 40 {
			for range rng.IntN(4) {
				s.changeAtRandom(rng)
			}
			wantSaved(t, s.save(t), s.input)
		}
	}
}

// TestOnlySavedFieldsAreAppended changes each field of the input in turn.
func TestOnlySavedFieldsAreAppended(t *testing.T) {
	t.Parallel()
	var encoder changeEncoder
	appends := func(saved, current *planInput) bool {
		member, err := encoder.encode(current, saved)
		if err != nil {
			t.Fatal(err)
		}
		return member != nil
	}
	fields.CheckCompared(t, appends, "Started", "Leaving", "Problems", "Outdated", "Saved")
}

// TestTornChange cuts a file at each byte of its last change, as a kill during the write may do.
func TestTornChange(t *testing.T) {
	t.Parallel()
	s := newSaving(t)
	s.put("a", 1)
	before, first := s.input, s.save(t)
	s.put("a", 2)
	s.put("b", 3)
	file := s.save(t)
	if !bytes.HasPrefix(file, first) {
		t.Fatal("the change was not appended")
	}
	for size := len(first); size < len(file); size++ {
		wantSaved(t, file[:size], before)
	}
	file[len(file)-20] ^= 1
	if _, err := decodeInput(bytes.NewReader(file), "n1", currentBoot()); err == nil {
		t.Error("a damaged change is accepted")
	}
}

// TestFailingAppend checks that a change that cannot be appended is saved in a new file.
func TestFailingAppend(t *testing.T) {
	t.Parallel()
	s := newSaving(t)
	s.put("a", 1)
	s.save(t)

	// A socket cannot be opened, even by root, but its modification time can be set.
	if err := errors.Join(os.Remove(s.path), syscall.Mknod(s.path, syscall.S_IFSOCK|0o600, 0)); err != nil {
		t.Fatal(err)
	}
	s.put("b", 2)
	wantSaved(t, s.save(t), s.input)
}

func TestAppendedInputHasNoPassword(t *testing.T) {
	t.Parallel()
	s := newSaving(t)
	first := s.save(t)
	s.input.Snapshot = &model.Snapshot{Peers: []model.Peer{{Name: "open"}, {Name: "private", Password: "hunter2"}}}
	change, appended := bytes.CutPrefix(s.save(t), first)
	if !appended || !bytes.Contains(change, []byte("open")) || bytes.Contains(change, []byte("private")) {
		t.Errorf("appended %t: %q", appended, change)
	}
}

func TestSavedFileIsBounded(t *testing.T) {
	t.Parallel()
	s := newSaving(t)
	written := 0
	for id, size := uint64(0), 0; written < 3*maxAppended; id++ {
		for i := range 20 {
			s.put(fmt.Sprint("s", i), id)
		}
		before := size
		size = len(s.save(t))
		written += max(0, size-before)
		if size > maxAppended*3/2 {
			t.Fatalf("the file has %d bytes", size)
		}
	}
}
