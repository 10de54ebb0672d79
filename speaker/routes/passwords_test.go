// SPDX-License-Identifier: Apache-2.0

//go:build linux

package routes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

func TestPasswordIn(t *testing.T) {
	t.Parallel()
	const basicAuth = corev1.SecretTypeBasicAuth
	longest := strings.Repeat("x", 80)
	for _, tt := range []struct {
		name                      string
		kind                      corev1.SecretType
		key, value, want, problem string
	}{
		{"plain", basicAuth, "password", "pw", "pw", ""},
		{"trailing newline", basicAuth, "password", "pw\n", "pw", ""},
		{"other whitespace", basicAuth, "password", " p w \t\r\n", " p w", ""},
		{"empty", basicAuth, "password", "", "", ""},
		{"longest", basicAuth, "password", longest + "\n", longest, ""},
		{"too long", basicAuth, "password", longest + "x", "", "longer than 80 bytes"},
		{"wrong key", basicAuth, "passphrase", "pw", "", "has no key password"},
		{"wrong type", corev1.SecretTypeOpaque, "password", "pw", "", "must be of type kubernetes.io/basic-auth"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			secret := &corev1.Secret{Type: tt.kind, Data: map[string][]byte{tt.key: []byte(tt.value)}}
			got, err := passwordIn("tor", secret, nil)
			if string(got) != tt.want || !isProblem(err, tt.problem) {
				t.Errorf("got %q and error %v, want %q and %q", string(got), err, tt.want, tt.problem)
			}
			if err != nil && strings.Contains(err.Error(), tt.value) {
				t.Errorf("the error contains the password: %v", err)
			}
		})
	}
}

// isProblem reports whether err contains want. An empty want matches only nil.
func isProblem(err error, want string) bool {
	return (err != nil) == (want != "") && strings.Contains(fmt.Sprint(err), want)
}

// watchTor starts watching the Secret "tor". The returned function checks its state after some time has passed.
func watchTor(t *testing.T, api *fakeSecrets) (*passwords, func(time.Duration, bgp.Password, string)) {
	t.Helper()
	p := newPasswords(api)
	p.set(t.Context(), []string{"tor"})
	return p, func(after time.Duration, want bgp.Password, problem string) {
		t.Helper()
		time.Sleep(after)
		synctest.Wait()
		if got, err := p.get("tor"); got != want || !isProblem(err, problem) {
			t.Errorf("got %q and error %v, want %q and %q", string(got), err, string(want), problem)
		}
	}
}

func errForbidden() error { return apierrors.NewForbidden(corev1.Resource("secrets"), "tor", nil) }

func TestSecretIsNotPolled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := newFakeSecrets()
		_, expect := watchTor(t, api)
		expect(0, "", "does not exist")
		api.takeRequests()
		expect(time.Hour, "", "does not exist")
		api.set("tor", "one")
		expect(0, "one", "")
		api.set("tor", "two")
		expect(0, "two", "")
		api.remove("tor")
		expect(0, "", "does not exist")
		if n := api.takeRequests(); n != 0 {
			t.Errorf("%d requests after the watch was opened", n)
		}
	})
}

func TestAccessIsGrantedAMomentLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := newFakeSecrets()
		api.set("tor", "one")
		api.fail(errForbidden())
		p, expect := watchTor(t, api)
		expect(200*time.Millisecond, "", "has not been read yet")
		if got := p.problems(); len(got) != 0 {
			t.Errorf("the expected denial is reported: %v", got)
		}
		api.fail(nil)
		expect(300*time.Millisecond, "one", "")
	})
}

func TestAccessIsDenied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := newFakeSecrets()
		api.set("tor", "one")
		api.fail(errForbidden())
		p, expect := watchTor(t, api)
		expect(3*time.Second, "", "cannot be read (Forbidden)")
		if p.problems()["tor"] == "" {
			t.Error("the denial is not reported")
		}
		expect(10*time.Minute, "", "cannot be read (Forbidden)")
		if perMinute := api.takeRequests() / 10; perMinute > 30 {
			t.Errorf("%d requests per minute", perMinute)
		}
		api.fail(nil)
		expect(10*time.Second, "one", "")
	})
}

func TestPasswordOutlastsAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := newFakeSecrets()
		api.set("tor", "one")
		_, expect := watchTor(t, api)
		expect(time.Minute, "one", "")
		api.fail(errors.New("no route to host"))
		api.set("tor", "two")
		expect(time.Hour, "one", "")
		api.fail(errForbidden())
		expect(time.Hour, "one", "")
		api.fail(nil)
		expect(10*time.Second, "two", "")
	})
}

// TestOnlyOwnPeersAreWatched also checks that a new password reaches the sessions without a new plan.
func TestOnlyOwnPeersAreWatched(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := newFakeSecrets()
		cfg := testConfig()
		cfg.Secrets = api
		r := assemble(cfg, &fakeBGP{}, &fakeBFD{})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go r.loop(ctx)
		plan := func(rack string) {
			s := bgpSnapshot()
			s.Nodes[0].Labels = map[string]string{"rack": rack}
			for i, name := range []string{"a", "b"} {
				s.Peers[i].PasswordSecret = name
				inRack := model.Requirement{Key: "rack", Op: model.In, Values: []string{name}}
				s.Peers[i].NodeSelectors = []model.Selector{{Requirements: []model.Requirement{inRack}}}
			}
			r.Set(Plan{Config: s})
			synctest.Wait()
			if got := api.watched(); !slices.Equal(got, []string{rack}) {
				t.Errorf("a node in rack %s watches %v", rack, got)
			}
		}
		plan("a")
		plan("a")
		plan("b")
		api.set("b", "one")
		synctest.Wait()
		if got := r.State().Desired.Sessions; len(got) != 1 || got[0].Key.Password != "one" {
			t.Errorf("the session does not have the password: %+v", got)
		}
	})
}
