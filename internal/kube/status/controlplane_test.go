// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

const controlPlaneVIP = "192.0.2.1"

// askingForVIP returns a cluster with a pool for the control-plane VIP, and a Service that requests it for port 80.
func askingForVIP() snapshot.Objects {
	o := cluster(service("a", asking(controlPlaneVIP)))
	o.Pools[0].Spec.Addresses = []string{controlPlaneVIP + "/32"}
	o.Pools[0].Spec.ControlPlane = &v1beta1.ControlPlanePool{}
	addReport(&o, v1beta1.ConfigurationStateStatus{DataPlane: "kube-proxy"})
	return o
}

// addReport adds the report of one more node. The nodes are named n0, n1, and so on.
func addReport(o *snapshot.Objects, report v1beta1.ConfigurationStateStatus) {
	node := fmt.Sprintf("n%d", len(snapshot.Reports(*o).Speakers))
	o.ConfigurationStates = append(o.ConfigurationStates, &v1beta1.ConfigurationState{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "herald", Name: "speaker-" + node, Labels: map[string]string{api.LabelNodeName: node},
		},
		Status: report,
	})
}

func servingAPI(vip string, port int32) v1beta1.ConfigurationStateStatus {
	return v1beta1.ConfigurationStateStatus{
		ControlPlane: &v1beta1.ControlPlaneStatus{Addresses: []string{vip}, APIPort: port},
	}
}

// Reports of a risk keep a Service from getting the control-plane VIP, and never take it away.
func TestReportsGuardControlPlaneVIP(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		report  v1beta1.ConfigurationStateStatus
		message string
		ips     int
	}{
		"the API port": {servingAPI(controlPlaneVIP, 80), "port 80/TCP of the VIP", 0},
		"another port": {servingAPI(controlPlaneVIP, 8443), "from pool", 1},
		"another VIP":  {servingAPI("192.0.2.2", 80), "from pool", 1},
		"Cilium":       {v1beta1.ConfigurationStateStatus{DataPlane: "Cilium"}, "defaultLBServiceIPAM", 0},
		"IPVS":         {v1beta1.ConfigurationStateStatus{IPVS: true}, `IPVS mode would cut node "n1" off`, 0},
	} {
		o := askingForVIP()
		addReport(&o, tt.report)
		o = apply(t, o, reconcile(o, opt))
		got := snapshot.Assigned(o.Services[0])
		c := meta.FindStatusCondition(o.Services[0].Status.Conditions, api.ConditionAllocated)
		if len(got) != tt.ips || !strings.Contains(c.Message, tt.message) {
			t.Errorf("%s: got %v with %q, want %d IPs with %q", name, got, c.Message, tt.ips, tt.message)
		}

		o = askingForVIP()
		o = apply(t, o, reconcile(o, opt))
		addReport(&o, tt.report)
		o = apply(t, o, reconcile(o, opt))
		if len(snapshot.Assigned(o.Services[0])) != 1 {
			t.Errorf("%s: the report has taken the VIP away", name)
		}
	}
}

// reconcileVIP runs one reconcile, and returns whether the Service then has the VIP, and its Allocated message.
func reconcileVIP(t *testing.T, o *snapshot.Objects) (assigned bool, message string) {
	t.Helper()
	s, _ := snapshot.Build(*o, snapshot.Options{Namespace: "herald"})
	withPools := opt
	withPools.Pools = s.Pools
	*o = apply(t, *o, reconcile(*o, withPools))
	c := meta.FindStatusCondition(o.Services[0].Status.Conditions, api.ConditionAllocated)
	return len(snapshot.Assigned(o.Services[0])) > 0, c.Message
}

func TestControlPlaneVIPWaitsForDataPlane(t *testing.T) {
	t.Parallel()
	o := askingForVIP()
	o.ConfigurationStates[0].Status.DataPlane = "Unknown"
	if assigned, message := reconcileVIP(t, &o); assigned || !strings.Contains(message, "is waiting for a speaker") {
		t.Errorf("with an unknown data plane: %s", message)
	}
	o.Pools[0].Spec.ControlPlane.AllowEBPF = true
	if assigned, message := reconcileVIP(t, &o); !assigned {
		t.Errorf("with allowEBPF: %s", message)
	}
	o.Pools[0].Spec.ControlPlane.AllowEBPF = false
	if assigned, message := reconcileVIP(t, &o); !assigned {
		t.Errorf("the Service lost the VIP: %s", message)
	}
}

func blockedAPI(vip string) v1beta1.ConfigurationStateStatus {
	report := servingAPI(vip, 6443)
	report.ControlPlane.APIPortBlocked = true
	return report
}

func TestBackupsMustAgreeOnBlockedAPIPort(t *testing.T) {
	t.Parallel()
	type reports = []v1beta1.ConfigurationStateStatus
	blocked := blockedAPI(controlPlaneVIP)
	passing := servingAPI(controlPlaneVIP, 6443)
	owner := servingAPI(controlPlaneVIP, 6443)
	owner.ControlPlane.Serving = true
	firstIsDead := v1beta1.ConfigurationStateStatus{Unreachable: []string{"n1"}}
	for name, tt := range map[string]struct {
		reports reports
		keeps   bool
	}{
		"all backups":           {reports{owner, blocked, blocked}, false},
		"one of two":            {reports{owner, blocked, passing}, true},
		"no backup":             {reports{owner}, true},
		"another VIP":           {reports{blockedAPI("192.0.2.2")}, true},
		"only a dead backup":    {reports{blocked, firstIsDead}, true},
		"all but a dead backup": {reports{passing, blocked, firstIsDead}, false},
		"speaker vip has ended": {reports{servingAPI(controlPlaneVIP, 0), blocked}, false},
	} {
		o := askingForVIP()
		reconcileVIP(t, &o)
		for _, report := range tt.reports {
			addReport(&o, report)
		}
		reconcileVIP(t, &o)
		if assigned, message := reconcileVIP(t, &o); assigned != tt.keeps {
			t.Errorf("%s: assigned is %t, want %t: %s", name, assigned, tt.keeps, message)
		}
	}
}

func TestBlockedAPIPortLastsUntilPoolChanges(t *testing.T) {
	t.Parallel()
	o := askingForVIP()
	o.Pools[0].Spec.ControlPlane.AllowEBPF = true
	reconcileVIP(t, &o)
	addReport(&o, blockedAPI(controlPlaneVIP))
	if assigned, _ := reconcileVIP(t, &o); !assigned {
		t.Error("the Service lost the VIP before the pool recorded the block")
	}
	o.ConfigurationStates = nil
	reconcileVIP(t, &o) // the IP is revoked first, and the condition follows
	for range 3 {
		if assigned, message := reconcileVIP(t, &o); assigned || !strings.Contains(message, "defaultLBServiceIPAM") {
			t.Errorf("after the block: %s", message)
		}
	}
	o.Pools[0].Generation++
	if assigned, message := reconcileVIP(t, &o); !assigned {
		t.Errorf("after an edit of the pool: %s", message)
	}
	if c := meta.FindStatusCondition(o.Pools[0].Status.Conditions, api.ConditionAPIPortBlocked); c != nil {
		t.Errorf("the pool still has %v", c)
	}
}

// The speakers learn from the Record that an IP is the control-plane VIP, until a valid pool says otherwise.
func TestControlPlaneVIPIsRecorded(t *testing.T) {
	t.Parallel()
	ordinary := func(o *snapshot.Objects) { o.Pools[0].Spec.ControlPlane = nil }
	for name, tt := range map[string]struct {
		change func(*snapshot.Objects)
		want   int
	}{
		"the same pool":    {func(*snapshot.Objects) {}, 1},
		"no pool":          {func(o *snapshot.Objects) { o.Pools = nil }, 1},
		"an ordinary pool": {ordinary, 0},
		"an invalid pool": {func(o *snapshot.Objects) {
			ordinary(o)
			o.Pools[0].Spec.Addresses = []string{"nonsense"}
		}, 1},
	} {
		o := askingForVIP()
		o = apply(t, o, reconcile(o, opt))
		tt.change(&o)
		o = apply(t, o, reconcile(o, opt))

		o.Services[0].Status.Conditions = snapshot.SpeakerConditions(o.Services[0])
		s, _ := snapshot.Build(o, snapshot.Options{Namespace: "herald"})
		if svc := s.Services[0]; len(svc.Assigned) != 1 || len(svc.ControlPlaneVIPs) != tt.want {
			t.Errorf("%s: %v of %v are recorded, want %d", name, svc.ControlPlaneVIPs, svc.Assigned, tt.want)
		}
	}
}
