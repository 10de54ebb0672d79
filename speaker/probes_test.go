// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
)

// expectProbe lets some time pass, and then checks the result of a probe.
func expectProbe(t *testing.T, what string, after time.Duration, check func(*http.Request) error, wantOK bool) {
	t.Helper()
	time.Sleep(after)
	synctest.Wait()
	err := check(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
	if (err == nil) != wantOK {
		t.Errorf("%s: the probe returns %v, want success: %v", what, err, wantOK)
	}
}

// addRemoteSession reports an established session of a node whose speaker the test does not run.
func (w *world) addRemoteSession() {
	w.api.put("bgpsessions", &v1alpha1.BGPSession{
		ObjectMeta: metav1.ObjectMeta{Namespace: worldNamespace, Name: "other.tor"},
		Status:     v1alpha1.BGPSessionStatus{Node: "other", Peer: "tor", State: v1alpha1.SessionEstablished},
	})
}

func TestReadinessWaitsForBGP(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1", "n2")
		defer w.stopAll()
		w.advertise(true, true)
		w.addRemoteSession()
		for _, name := range w.names {
			w.setSession(name, false)
			w.start(name)
		}
		accepted, refused := w.alive["n1"].speaker, w.alive["n2"].speaker

		expectProbe(t, "at the start", time.Second, refused.checkBGP, false)
		expectProbe(t, "without a session", 44*time.Second, accepted.checkBGP, false)
		if len(w.answering()) != 1 {
			t.Errorf("L2 mode waits for BGP: %v answer", w.answering())
		}
		w.setSession("n1", true)
		expectProbe(t, "with a session", 0, accepted.checkBGP, true)
		w.setSession("n1", false)
		expectProbe(t, "after the session has failed", time.Second, accepted.checkBGP, true)

		expectProbe(t, "never accepted", 0, refused.checkBGP, false)
		expectProbe(t, "after the timeout", bgp.DefaultReadyTimeout-45*time.Second, refused.checkBGP, true)
	})
}

// A speaker whose session is down waits only if it has a route, and another node has a session.
func TestReadinessWaitsOnlyForRoutesAtStake(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		change    func(*world)
		wantReady bool
	}{
		"a route is at stake": {change: func(*world) {}},
		"no BGPAdvertisement": {change: func(w *world) { w.advertise(true, false) }, wantReady: true},
		"no endpoints":        {change: func(w *world) { w.setEndpoints() }, wantReady: true},
		"the BGPAdvertisement names another peer": {
			change: func(w *world) {
				w.api.edit("bgpadvertisements/"+worldNamespace+"/all", func(ad fakeObject) {
					ad["spec"] = fakeObject{"peers": []any{"other"}}
				})
			},
			wantReady: true,
		},
		"the node is excluded": {
			change: func(w *world) {
				w.api.edit("nodes//n1", func(node fakeObject) {
					metaOf(node)["labels"] = fakeObject{corev1.LabelNodeExcludeBalancers: ""}
				})
			},
			wantReady: true,
		},
		"no other node has a session": {
			change: func(w *world) {
				w.api.edit("bgpsessions/"+worldNamespace+"/other.tor", func(session fakeObject) {
					session["status"].(fakeObject)["state"] = "Active"
				})
			},
			wantReady: true,
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, "n1")
				defer w.stopAll()
				w.advertise(true, true)
				w.addRemoteSession()
				tt.change(w)
				w.setSession("n1", false)
				w.start("n1")
				expectProbe(t, name, time.Second, w.alive["n1"].speaker.checkBGP, tt.wantReady)
			})
		})
	}
}

// A route that waits at the readiness gate is not passed to BGP yet, but is at stake all the same.
func TestReadinessWaitsForGatedRoutes(t *testing.T) {
	t.Parallel()
	for _, othersUp := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "n1")
			defer w.stopAll()
			w.advertise(false, true)
			if othersUp {
				w.addRemoteSession()
			}
			w.noRules = true
			w.setSession("n1", false)
			w.start("n1")
			check := w.alive["n1"].speaker.checkBGP
			expectProbe(t, "without a session", time.Second, check, !othersUp)
			w.setSession("n1", true)
			expectProbe(t, "with a session", time.Second, check, !othersUp)
		})
	}
}

// A saved plan may lack routes that the cluster has.
func TestReadinessIgnoresSavedPlan(t *testing.T) {
	t.Parallel()
	disk := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.disk = disk
		w.advertise(true, false)
		w.startAll()
		w.kill("n1")

		w.advertise(true, true)
		w.addRemoteSession()
		w.setSession("n1", false)
		w.api.down.Store(true)
		w.start("n1")
		s := w.alive["n1"].speaker
		expectProbe(t, "the saved plan is loaded", time.Second, s.checkPlanned, true)
		expectProbe(t, "with the saved plan", 0, s.checkBGP, false)
		w.api.down.Store(false)
		expectProbe(t, "with the cluster's plan", 30*time.Second, s.checkBGP, false)
		w.setSession("n1", true)
		expectProbe(t, "with a session", 0, s.checkBGP, true)
	})
}

func TestReadinessWithoutPeers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.api.edit("bgppeers/"+worldNamespace+"/tor", func(peer fakeObject) {
			peer["spec"].(fakeObject)["nodeSelectors"] = []any{fakeObject{"matchLabels": fakeObject{"rack": "other"}}}
		})
		w.setSession("n1", false)
		w.start("n1")
		expectProbe(t, "no BGPPeer selects the node", time.Second, w.alive["n1"].speaker.checkBGP, true)
	})
}

func TestReadRemoteSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.start("n1")
		for name, status := range map[string]v1alpha1.BGPSessionStatus{
			"up":   {Node: "n2", Peer: "a", PeerAddress: "2001:db8::1", State: v1alpha1.SessionEstablished},
			"down": {Node: "n2", Peer: "b", State: "Active"},
			"own":  {Node: "n1", PeerAddress: "192.0.2.3", State: v1alpha1.SessionEstablished},
		} {
			meta := metav1.ObjectMeta{Namespace: worldNamespace, Name: name}
			w.api.put("bgpsessions", &v1alpha1.BGPSession{ObjectMeta: meta, Status: status})
		}
		got, err := w.alive["n1"].speaker.readRemoteSessions(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(got, func(a, b bgp.RemoteSession) int { return strings.Compare(a.Peer, b.Peer) })
		want := []bgp.RemoteSession{{Peer: "a", Router: netip.MustParseAddr("2001:db8::1"), Up: true}, {Peer: "b"}}
		if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
			t.Errorf("sessions (-want +got):\n%s", diff)
		}
	})
}

func TestLivenessFailsOnlyInADeadlock(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1")
		defer w.stopAll()
		w.start("n1")
		s := w.alive["n1"].speaker
		expectProbe(t, "idle", 2*deadlockAfter, s.checkEngine, true)

		release := make(chan struct{})
		go s.engine.Query(func(*election.Machine) { <-release })
		expectProbe(t, "a slow step", deadlockAfter-time.Second, s.checkEngine, true)
		expectProbe(t, "a deadlock", 2*time.Second, s.checkEngine, false)
		close(release)
		expectProbe(t, "after the step", 0, s.checkEngine, true)
	})
}
