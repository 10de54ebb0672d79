// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// recorded returns a Service with the given IPs and a Record of 192.0.2.1. Clusters store these types and reasons, so
// they must not change.
func recorded(allocated string, ips ...string) *corev1.Service {
	web := svc("web")
	for _, ip := range ips {
		web.Status.LoadBalancer.Ingress = append(web.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: ip})
	}
	web.Status.Conditions = []metav1.Condition{
		{Type: "heraldlb.io/Allocated", Status: "True", Reason: allocated},
		{Type: "ip.heraldlb.io/192.0.2.1", Reason: "NeverAnnounced"},
		{Type: "ip.heraldlb.io/malformed", Reason: "NeverAnnounced"},
		{Type: "sharing.heraldlb.io/d", Reason: "SharingEnabled"},
		{Type: "l2.heraldlb.io/n1", Reason: "LastNode"},
		{Type: "bgp.heraldlb.io/n2", Reason: "CurrentNode"},
	}
	return web
}

// fromRecord returns the fields of a built Service that come from its Record.
func fromRecord(web *corev1.Service) model.Service {
	s := build(snapshot.Objects{Services: []*corev1.Service{web}}).Services[0]
	return model.Service{
		Foreign:           s.Foreign,
		Tentative:         s.Tentative,
		SharingProperties: s.SharingProperties,
		Owner:             s.Owner,
	}
}

func TestRecordedRestartTime(t *testing.T) {
	t.Parallel()
	web := svc("web")
	web.Status.Conditions = []metav1.Condition{
		{Type: "restart.bgp.heraldlb.io/2m0s"},
		{Type: "bgp.heraldlb.io/n1"},
		{Type: "2001-db8--1.bgp.heraldlb.io/n2"},
		{Type: "2001-db8--1.restart.bgp.heraldlb.io/30s"},
	}
	r := snapshot.RecordOf(web)
	if got := r.Announcer; got.Node != "n1" || got.RestartTime != 2*time.Minute {
		t.Errorf("the Service's announcer is %+v", got)
	}
	if got := r.AnnouncerOf(addrs("2001:db8::1")[0]); got.Node != "n2" || got.RestartTime != 30*time.Second {
		t.Errorf("the IP's announcer is %+v", got)
	}
}

func TestIPConditionType(t *testing.T) {
	t.Parallel()
	for _, ip := range addrs("192.0.2.1", "2001:db8::1", "2001:db8::", "::2") {
		kind := snapshot.IPConditionType(ip)
		if problems := validation.IsQualifiedName(kind); len(problems) > 0 {
			t.Errorf("%s is not a valid condition type: %v", kind, problems)
		}
		web := svc("web")
		web.Status.Conditions = []metav1.Condition{{Type: kind}}
		if !snapshot.RecordOf(web).Covers(ip) {
			t.Errorf("%s does not record %s", kind, ip)
		}
	}
}

func TestRecordInSnapshot(t *testing.T) {
	t.Parallel()
	const assigned = "AddressAssigned"
	const ip = "192.0.2.1"
	own := model.Service{Tentative: addrs(ip), SharingProperties: model.SharingProperties{Digest: "d"}, Owner: "n1"}
	foreign := own
	foreign.Foreign = true
	missing := recorded(assigned, ip)
	missing.Status.Conditions = nil
	refused := recorded("UnknownPool", ip)
	refused.Status.Conditions[0].Status = metav1.ConditionFalse
	cached := recorded(assigned, ip)
	cached.Status.Conditions = snapshot.SpeakerConditions(cached)
	for name, tt := range map[string]struct {
		in   *corev1.Service
		want model.Service
	}{
		"valid":                {in: recorded(assigned, ip), want: own},
		"request refused":      {in: refused, want: own},
		"not confirmed":        {in: recorded("OtherLoadBalancer", ip), want: foreign},
		"contested":            {in: recorded("Contested", ip), want: foreign},
		"missing":              {in: missing, want: model.Service{Foreign: true}},
		"about another IP":     {in: recorded(assigned, "192.0.2.10"), want: model.Service{Foreign: true, Owner: "n1"}},
		"about one of two IPs": {in: recorded(assigned, ip, "2001:db8::1"), want: foreign},
		"in a speaker's cache": {in: cached, want: foreign},
	} {
		if diff := cmp.Diff(tt.want, fromRecord(tt.in), compareAddrs); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
