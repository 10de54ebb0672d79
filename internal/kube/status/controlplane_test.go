// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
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
	return o
}

func addReport(o *snapshot.Objects, report v1beta1.ConfigurationStateStatus) {
	o.ConfigurationStates = append(o.ConfigurationStates, &v1beta1.ConfigurationState{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "herald", Name: "speaker-n1", Labels: map[string]string{api.LabelNodeName: "n1"},
		},
		Status: report,
	})
}

func servingAPI(vip string, port int32) v1beta1.ConfigurationStateStatus {
	return v1beta1.ConfigurationStateStatus{
		ControlPlane: &v1beta1.ControlPlaneStatus{Addresses: []string{vip}, APIPort: port},
	}
}

// Reports keep a Service from getting the control-plane VIP, and never take it away.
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

		o.Services[0].Status.Conditions = conditionsForSpeaker(o.Services[0])
		s, _ := snapshot.Build(o, snapshot.Options{Namespace: "herald"})
		if svc := s.Services[0]; len(svc.Assigned) != 1 || len(svc.ControlPlaneVIPs) != tt.want {
			t.Errorf("%s: %v of %v are recorded, want %d", name, svc.ControlPlaneVIPs, svc.Assigned, tt.want)
		}
	}
}

// conditionsForSpeaker returns what a speaker keeps of the conditions, once no IP is tentative.
func conditionsForSpeaker(svc *corev1.Service) []metav1.Condition {
	record := snapshot.RecordOf(svc)
	record.Tentative = nil
	c, _ := record.ForSpeaker().Condition()
	return []metav1.Condition{c}
}
