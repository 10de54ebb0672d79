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

func TestReadinessWaitsForBGP(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "n1", "n2")
		defer w.stopAll()
		w.advertise(true, true)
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
