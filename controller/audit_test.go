// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/testing/churn"
	"github.com/heraldlb/herald/internal/testing/seeds"
)

func TestAuditLog(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if slices.Contains([]string{slog.TimeKey, slog.LevelKey, "component"}, a.Key) {
				return slog.Attr{}
			}
			return a
		},
	}))
	audit := newAuditLog(log)
	web := func(uid types.UID, ips ...string) *corev1.Service {
		svc := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", UID: uid}}
		svc.Spec.Type = corev1.ServiceTypeLoadBalancer
		for _, ip := range ips {
			svc.Status.LoadBalancer.Ingress = append(svc.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: ip})
		}
		return svc
	}
	expect := func(step string, svc *corev1.Service, want ...string) {
		t.Helper()
		audit.observe(serviceTable{}.With(snapshot.NameOf(svc), svc), snapshot.Options{})
		if diff := cmp.Diff(strings.Join(want, "\n"), strings.TrimSpace(out.String())); diff != "" {
			t.Errorf("%s (-want +got):\n%s", step, diff)
		}
		out.Reset()
	}

	expect("new leader", web("a", "192.0.2.1", "fd00::1"),
		`msg="allocated IP" service=shop/web uid=a ip=192.0.2.1 reason=FoundInStatus`,
		`msg="allocated IP" service=shop/web uid=a ip=fd00::1 reason=FoundInStatus`)
	expect("at rest", web("a", "192.0.2.1", "fd00::1"))

	cleared := []ipam.Cleared{{Address: netip.MustParseAddr("fd00::1"), Why: "no pool contains it"}}
	audit.follow([]ipam.Decision{{Key: snapshot.NameOf(web("a")), Cleared: cleared}}, nil)
	expect("revoked", web("a", "192.0.2.1"),
		`msg="released IP" service=shop/web uid=a ip=fd00::1 reason=Revoked detail="no pool contains it"`)
	expect("overwritten", web("a"), `msg="released IP" service=shop/web uid=a ip=192.0.2.1 reason=StatusChanged`)

	writes := []status.Write{{Object: web("a"), ChangesIPs: true, Addresses: snapshot.Assigned(web("a", "192.0.2.2"))}}
	audit.follow(nil, writes)
	expect("failed write", web("a"))
	writes[0].Succeeded()
	expect("recreated before the next reconcile", web("b"),
		`msg="allocated IP" service=shop/web uid=a ip=192.0.2.2 reason=AddressAssigned`,
		`msg="released IP" service=shop/web uid=a ip=192.0.2.2 reason=ServiceRemoved`)

	foreign := web("c", "192.0.2.3")
	foreign.Spec.LoadBalancerClass = new("other")
	expect("another class", foreign)
}

// An audit log that follows each change knows the same IPs as that of a new leader.
func TestAuditLogFollowsChanges(t *testing.T) {
	t.Parallel()
	c := churn.New(seeds.First(t))
	audit := newAuditLog(discard())
	var services serviceTable
	known := func(a *auditLog) map[serviceID][]netip.Addr {
		a.observe(services, snapshot.Options{})
		withIPs := maps.Clone(a.logged)
		maps.DeleteFunc(withIPs, func(_ serviceID, ips []netip.Addr) bool { return len(ips) == 0 })
		return withIPs
	}
	for step := range 1000 {
		for range c.IntN(12) {
			c.Edit()
		}
		services = snapshot.Relisted(services, c.Objects().Services)
		if want, got := known(newAuditLog(discard())), known(audit); !maps.EqualFunc(want, got, slices.Equal) {
			t.Fatalf("step %d: logged %v, want %v", step, got, want)
		}
	}
}
