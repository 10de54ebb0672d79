// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/latest"
)

// fakeStore is the API server, as far as Secrets go.
type fakeStore struct {
	mu     sync.Mutex // guards the rest
	secret *corev1.Secret
	err    error
	reads  int
}

func (f *fakeStore) read(_ context.Context, name string) (*corev1.Secret, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reads++
	if f.err == nil && f.secret == nil {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "secrets"}, name)
	}
	return f.secret, f.err
}

func (f *fakeStore) put(kind corev1.SecretType, key, value string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.secret = &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: "tor"},
		Type:       kind,
		Data:       map[string][]byte{key: []byte(value)},
	}
}

func (f *fakeStore) fail(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.err = err
}

func (f *fakeStore) remove() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.secret = nil
}

func (f *fakeStore) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reads
}

func TestPasswords(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		store := &fakeStore{}
		s := passwords{store.read, latest.New[[]string](), latest.New[secrets]()}
		var known secrets
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- s.run(ctx) }()
		expect := func(after time.Duration, password bgp.Password, problem string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			select {
			case known = <-s.found:
			default:
			}
			got, err := known.get("tor")
			hasProblem := err != nil && strings.Contains(err.Error(), problem)
			switch {
			case problem == "" && (err != nil || got != password):
				t.Errorf("password differs, or error %v", err)
			case problem != "" && (!hasProblem || got != password):
				t.Errorf("error %v, want %q; password as expected: %t", err, problem, got == password)
			}
		}
		expect(time.Hour, "", "has not been read yet")
		if store.count() != 0 {
			t.Errorf("%d reads, though no peer names a Secret", store.count())
		}
		forbidden := apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "tor", nil)
		store.fail(forbidden)
		s.names.Put([]string{"tor"})
		expect(time.Second, "", "cannot be read (Forbidden)")
		store.fail(nil)
		expect(secretRetryInterval, "", "does not exist")
		store.put(corev1.SecretTypeOpaque, "password", "x")
		expect(secretRetryInterval, "", "must be of type kubernetes.io/basic-auth")
		store.put(corev1.SecretTypeBasicAuth, "passphrase", "x")
		expect(secretRetryInterval, "", "has no key password")
		store.put(corev1.SecretTypeBasicAuth, "password", "one")
		expect(secretRetryInterval, "one", "")
		store.put(corev1.SecretTypeBasicAuth, "password", "two") // rotated
		expect(secretPollInterval, "two", "")
		store.fail(errors.New("connection refused"))
		expect(time.Minute, "two", "") // what was read stands
		store.fail(forbidden)
		expect(time.Minute, "two", "")
		store.fail(nil)
		store.remove()
		expect(time.Minute, "", "does not exist")
		store.put(corev1.SecretTypeBasicAuth, "password", "")
		expect(secretPollInterval, "", "has no key password")
		store.remove()
		s.names.Put(nil)
		reads := store.count()
		expect(time.Hour, "", "has not been read yet")
		if store.count() != reads {
			t.Errorf("%d more reads, though no peer names a Secret", store.count()-reads)
		}
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestOnlyFaultsOfTheSecretAreReported(t *testing.T) {
	t.Parallel()
	store := &fakeStore{}
	p := passwords{read: store.read}
	found := secrets{"missing": p.readOne(t.Context(), "missing", secret{})}
	store.fail(apierrors.NewForbidden(schema.GroupResource{Resource: "secrets"}, "new", nil))
	found["new"] = p.readOne(t.Context(), "new", secret{})
	if got := found.problems(); len(got) != 1 || got["missing"] == "" {
		t.Errorf("got %v, want only the missing Secret", got)
	}
}
