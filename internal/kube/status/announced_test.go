// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"net/netip"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

// answeredByA is the Announcer of a Service whose owner is node a.
var answeredByA = announce.Announcer{Protocol: announce.ProtocolL2, Node: "a", LastOwner: "a"}

// writeOutcome calls status.Announced with the Record that the Service has.
func writeOutcome(svc *corev1.Service, out announce.Outcome, at time.Time, inUse ...netip.Addr) (status.Write, bool) {
	return status.Announced(svc, snapshot.RecordOf(svc), out, at, inUse...)
}

// tentative returns the IPs of a Service that were never announced.
func tentative(svc *corev1.Service) []netip.Addr {
	return snapshot.RecordOf(svc).TentativeOf(snapshot.Assigned(svc))
}

// A node may answer although the condition is False. Its report is then as much about the old IP as otherwise.
func TestNewIPWhileFalse(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a"))
	noConnection := announce.Outcome{Announcer: answeredByA, Reason: reason.New(reason.NoEndpoints, "text")}
	w, _ := writeOutcome(o.Services[0], noConnection, opt.Now)
	o = apply(t, o, []status.Write{w})
	if status.HasNewIP(snapshot.RecordOf(o.Services[0])) {
		t.Error("the Service seems to have a new IP, but still has its first IP")
	}
	requesting("192.0.2.2")(o.Services[0])
	o = apply(t, o, reconcile(o, opt))
	if !status.HasNewIP(snapshot.RecordOf(o.Services[0])) {
		t.Error("the new IP counts as announced")
	}
}

func TestExternallyAnnouncedIPIsNotTentative(t *testing.T) {
	t.Parallel()
	o := converged(t, service("a"))
	w, _ := status.AnnouncedExternally(o.Services[0], snapshot.RecordOf(o.Services[0]), opt.Now)
	o = apply(t, o, []status.Write{w})
	if ips := tentative(o.Services[0]); len(ips) > 0 {
		t.Errorf("%v are still tentative", ips)
	}
	if writes := reconcile(o, opt); len(writes) > 0 {
		t.Errorf("the allocator writes again: %+v", writes)
	}
}
