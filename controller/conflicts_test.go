// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// reportConflicts has a speaker report that host has these addresses.
func reportConflicts(host string, addresses ...string) *v1beta1.ServiceL2Status {
	s := &v1beta1.ServiceL2Status{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: host}}
	for _, a := range addresses {
		s.Status.Conflicts = append(s.Status.Conflicts, v1beta1.AddressConflict{Address: a, MAC: host})
	}
	return s
}

// TestConflicts: an address that another host uses is taken from its Service, and not given
// out again until its time has passed. One host cannot take all.
func TestConflicts(t *testing.T) {
	t.Parallel()
	main := pool("main")
	main.Spec.Addresses = []string{"192.0.2.0/24"}
	web := service("web", "main")
	web.Status.LoadBalancer.Ingress[0].IP = "192.0.2.0"
	web.Status.Conditions = append(web.Status.Conditions, metav1.Condition{
		Type: api.ConditionState, Message: `{"version":1,"ips":["192.0.2.0"],"tentative":["192.0.2.0"]}`,
	})
	web.Spec.ClusterIPs = []string{"10.96.0.9"}
	objs := snapshot.Objects{Pools: []*v1beta1.IPAddressPool{main}}
	objs.Services = append(objs.Services, web)
	now := time.Unix(1_800_000_000, 0)
	const quarantine = 10 * time.Minute
	// after returns what the pool sets aside and the address of the Service, once all is written.
	after := func(d time.Duration) (aside []string, has string, again time.Duration) {
		t.Helper()
		now = now.Add(d)
		snap, _ := snapshot.Build(objs, snapshot.Options{Namespace: ns})
		writes, again := planConflicts(objs, snap.Pools, quarantine, now)
		for _, w := range writes {
			next := w.Object.DeepCopyObject().(*v1beta1.IPAddressPool)
			next.Status.Conflicts = nil // a merge patch replaces lists
			if err := json.Unmarshal(w.Patch, next); err != nil {
				t.Fatal(err)
			}
			objs.Pools = []*v1beta1.IPAddressPool{next}
		}
		if more, _ := planConflicts(objs, snap.Pools, quarantine, now); len(more) > 0 {
			t.Errorf("written again: %s", more[0].Patch)
		}
		for _, c := range objs.Pools[0].Status.Conflicts {
			aside = append(aside, c.Address+" "+c.MAC)
		}
		snap, _ = snapshot.Build(objs, snapshot.Options{Namespace: ns})
		return aside, fmt.Sprint(ipam.Plan(snap).Services[0].Addresses), again
	}
	want := func(what string, d time.Duration, address string, aside ...string) {
		t.Helper()
		got, has, again := after(d)
		if diff := cmp.Diff(aside, got); diff != "" || has != address {
			t.Errorf("%s: the Service has %s, want %s; set aside (-want +got):\n%s", what, has, address, diff)
		}
		if (again > 0) != (len(aside) > 0) {
			t.Errorf("%s: it looks again after %v", what, again)
		}
	}
	want("no conflict", 0, "[192.0.2.0]")
	answers := &v1beta1.ServiceL2Status{
		Status: v1beta1.ServiceL2StatusStatus{Node: "a", Interfaces: []v1beta1.InterfaceInfo{{Name: "eth0"}}},
	}
	objs.L2Statuses = []*v1beta1.ServiceL2Status{reportConflicts("m1", "192.0.2.0"), answers}
	want("the other host is a node that answers for the Service", 0, "[192.0.2.0]")
	objs.L2Statuses = []*v1beta1.ServiceL2Status{reportConflicts("m1", "192.0.2.0")}
	want("a conflict", 0, "[192.0.2.1]", "192.0.2.0 m1")
	objs.L2Statuses = nil
	want("the speaker reports nothing any more", quarantine-time.Second, "[192.0.2.1]", "192.0.2.0 m1")
	want("the time has passed", time.Second, "[192.0.2.0]") // the Service has not been written
	objs.L2Statuses = []*v1beta1.ServiceL2Status{
		reportConflicts("m1", "192.0.2.0", "192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4", "203.0.113.1"),
		reportConflicts("m2", "192.0.2.9"),
	}
	all := []string{"192.0.2.0 m1", "192.0.2.1 m1", "192.0.2.2 m1", "192.0.2.3 m1", "192.0.2.9 m2"}
	want("a host that answers for every address", 0, "[192.0.2.4]", all...)
	want("and goes on", quarantine, "[192.0.2.4]", all...)

	objs.Pools[0].Status.Conflicts = nil
	objs.L2Statuses = []*v1beta1.ServiceL2Status{
		reportConflicts("m1", "192.0.2.0"),
		{Status: v1beta1.ServiceL2StatusStatus{
			Node:             "n2",
			ServiceName:      objs.L2Statuses[0].Status.ServiceName,
			ServiceNamespace: objs.L2Statuses[0].Status.ServiceNamespace,
			Interfaces:       []v1beta1.InterfaceInfo{{Name: "eth0"}},
		}},
	}
	want("a node that the speaker does not know answers", 0, "[192.0.2.0]")
	objs.L2Statuses = nil
	for i := range 30 {
		objs.L2Statuses = append(objs.L2Statuses, reportConflicts(fmt.Sprint("m", i), fmt.Sprint("192.0.2.", i)))
	}
	if aside, _, _ := after(0); len(aside) != maxConflictsPerPool {
		t.Errorf("with 30 hosts, %d addresses are set aside, not %d", len(aside), maxConflictsPerPool)
	}
}
