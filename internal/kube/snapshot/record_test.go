// SPDX-License-Identifier: Apache-2.0

package snapshot_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// recordFields are all fields of a Record of version 1. Clusters store them, so they must not change.
const recordFields = `"ips":["192.0.2.1"],"confirmed":true,"tentative":["192.0.2.1"],` +
	`"sharing":{"digest":"d","ports":[{"protocol":"TCP","port":80}]},` +
	`"announcer":{"protocol":"layer2","node":"n1","lastOwner":"n1"}`

// recorded returns a Service with the given IPs and encoded Record.
func recorded(record string, ips ...string) *corev1.Service {
	web := svc("web")
	for _, ip := range ips {
		web.Status.LoadBalancer.Ingress = append(web.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: ip})
	}
	if record != "" {
		web.Status.Conditions = []metav1.Condition{{Type: api.ConditionState, Message: record}}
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

func TestRecordFormat(t *testing.T) {
	t.Parallel()
	const text = `{"version":1,` + recordFields + `}`
	got, _ := snapshot.RecordOf(recorded(text)).Condition()
	want := metav1.Condition{Type: api.ConditionState, Status: "True", Reason: string(reason.Recorded), Message: text}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("decoded and encoded again (-want +got):\n%s", diff)
	}
	if c, stored := (snapshot.Record{}).Condition(); stored {
		t.Errorf("the zero Record is stored as %+v", c)
	}
}

func TestRecordInSnapshot(t *testing.T) {
	t.Parallel()
	const valid = `{"version":1,` + recordFields + `}`
	const ip = "192.0.2.1"
	sharing := model.SharingProperties{Digest: "d", Ports: []model.Port{{Protocol: "TCP", Number: 80}}}
	all := model.Service{Tentative: addrs(ip), SharingProperties: sharing, Owner: "n1"}
	unknown := model.Service{Foreign: true}
	for _, tt := range []struct {
		name string
		in   *corev1.Service
		want model.Service
	}{
		{name: "valid", in: recorded(valid, ip), want: all},
		{name: "unknown fields", in: recorded(`{"version":1,"new":{"a":[1]},`+recordFields+`}`, ip), want: all},
		{name: "not confirmed", in: recorded(`{"version":1,"ips":["192.0.2.1"]}`, ip), want: unknown},
		{name: "missing", in: recorded("", ip), want: unknown},
		{name: "no JSON", in: recorded("192.0.2.1 from pool p", ip), want: unknown},
		{name: "truncated", in: recorded(valid[:len(valid)-1], ip), want: unknown},
		{name: "wrong type", in: recorded(`{"version":1,`+recordFields+`,"confirmed":7}`, ip), want: unknown},
		{name: "no version", in: recorded(`{`+recordFields+`}`, ip), want: unknown},
		{name: "newer version", in: recorded(`{"version":2,`+recordFields+`}`, ip), want: unknown},
		{name: "about another IP", in: recorded(valid, "192.0.2.10"), want: model.Service{Foreign: true, Owner: "n1"}},
		{
			name: "about one of two IPs",
			in:   recorded(valid, ip, "2001:db8::1"),
			want: model.Service{Foreign: true, Tentative: addrs(ip), SharingProperties: sharing, Owner: "n1"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if diff := cmp.Diff(tt.want, fromRecord(tt.in), compareAddrs); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// A speaker caches less of the Record, and must still see the tentative IPs, the sharing properties and the owner.
func TestRecordForSpeaker(t *testing.T) {
	t.Parallel()
	c, _ := snapshot.RecordOf(recorded(`{"version":1,` + recordFields + `}`)).ForSpeaker().Condition()
	want := model.Service{
		Foreign: true, Tentative: addrs("192.0.2.1"),
		SharingProperties: model.SharingProperties{Digest: "d"}, Owner: "n1",
	}
	if diff := cmp.Diff(want, fromRecord(recorded(c.Message, "192.0.2.1")), compareAddrs); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
