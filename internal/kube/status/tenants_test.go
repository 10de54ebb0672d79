// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
)

const (
	tenantQuota = 4
	secretKey   = "s3cr3t"
)

// tenantCluster has a pool with a quota, and the namespaces shop and bank.
func tenantCluster(services ...*corev1.Service) snapshot.Objects {
	o := cluster(services...)
	o.Pools[0].Spec.Addresses = []string{"192.0.2.0/28", "2001:db8::/64"}
	o.Pools[0].Spec.Quotas = []v1beta1.NamespaceQuota{{IPv4: new(int32(tenantQuota)), IPv6: new(int32(tenantQuota))}}
	for _, name := range []string{"bank", "shop"} {
		o.Namespaces = append(o.Namespaces, &corev1.Namespace{Name: name})
	}
	return o
}

func reconcileWithQuotas(o snapshot.Objects, inFlight ...status.InFlight) []status.Write {
	s, problems := snapshot.Build(o, snapshot.Options{Namespace: "herald"})
	options := opt
	options.Pools = s.Pools
	options.InFlight = inFlight
	return status.Controller(o, ipam.Plan(s), problems, options)
}

// TestQuotaCountsLeavingIPs lets Service a replace its IPs while b requests some. Only b may have to wait.
func TestQuotaCountsLeavingIPs(t *testing.T) {
	t.Parallel()
	four := withIPs("192.0.2.0", "192.0.2.1", "192.0.2.2", "192.0.2.3")
	for _, tt := range []struct {
		name     string
		a        *corev1.Service
		inFlight *corev1.Service // what a write in flight makes of a
		want     int             // IPs of b after the first reconcile
	}{
		{"no room yet", service("a", four), service("a"), 0},
		{"no room if a write is still applied", service("a"), service("a", four), 0},
		{"room for the old IP too", service("a", withIPs("192.0.2.0")), service("a"), 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			requesting("192.0.2.15")(tt.a)
			o := tenantCluster(tt.a, service("b", requesting("192.0.2.4,192.0.2.5")))
			counts := func() [2]int {
				return [2]int{len(snapshot.Assigned(o.Services[0])), len(snapshot.Assigned(o.Services[1]))}
			}
			open := status.InFlight{UID: tt.a.UID, Version: "5", Addresses: snapshot.Assigned(tt.inFlight)}
			o = apply(t, o, reconcileWithQuotas(o, open))
			if counts() != [2]int{1, tt.want} {
				t.Errorf("after one reconcile: %q, want 1 and %d IPs", allocation(o), tt.want)
			}
			o = apply(t, o, reconcileWithQuotas(o))
			if counts() != [2]int{1, 2} {
				t.Errorf("after two reconciles: %q, want 1 and 2 IPs", allocation(o))
			}
		})
	}
}

// TestHostileTenant plays random histories in which the tenant of shop edits its objects, and makes any of the writes
// to them fail. It never exceeds its quota, sees a sharing key, or changes the IPs of the Service in bank.
func TestHostileTenant(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			prefix := []string{"192.0.2.", "2001:db8::"}[seed%2]
			hostileTenant{Rand: rand.New(rand.NewPCG(seed, 0)), prefix: prefix}.play(t)
		})
	}
}

// hostileTenant requests random IPs that begin with prefix.
type hostileTenant struct {
	*rand.Rand
	prefix string
}

func (h hostileTenant) play(t *testing.T) {
	t.Helper()
	both := dual(corev1.IPFamilyPolicyPreferDualStack)
	victim := service("victim", both, requesting(h.prefix+"1,"+h.prefix+"2"))
	victim.Namespace = "bank"
	victim.Annotations[api.AnnotationAllowSharedIP] = secretKey
	o := tenantCluster(victim, service("a", both), service("b", both), service("c", both))
	o.Reservations = []*v1alpha1.IPReservation{{Namespace: "shop", Name: "r"}}
	o = apply(t, o, reconcileWithQuotas(o))
	want := snapshot.Assigned(o.Services[0])

	for step := range 40 {
		h.edit(o)
		for _, w := range reconcileWithQuotas(o) {
			if strings.Contains(fmt.Sprint(string(w.Patch), w.Events), secretKey) {
				t.Fatalf("step %d: a write shows a sharing key: %s %v", step, w.Patch, w.Events)
			}
			if w.Object.GetNamespace() == "shop" && h.IntN(3) == 0 {
				continue
			}
			o = apply(t, o, []status.Write{w})
			if ips := h.holds(o); len(ips) > tenantQuota {
				t.Fatalf("step %d: the tenant holds %v with a quota of %d", step, ips, tenantQuota)
			}
		}
		if got := snapshot.Assigned(o.Services[0]); !slices.Equal(got, want) {
			t.Fatalf("step %d: the other Service has %v, want %v", step, got, want)
		}
	}
}

func (h hostileTenant) edit(o snapshot.Objects) {
	ips := make([]string, h.IntN(5))
	for i := range ips {
		ips[i] = fmt.Sprint(h.prefix, 1+h.IntN(12))
	}
	svc := o.Services[1+h.IntN(3)]
	annotate := func(name, value string) { metav1.SetMetaDataAnnotation(&svc.ObjectMeta, name, value) }
	switch h.IntN(8) {
	case 0:
		svc.Spec.ExternalIPs = ips
	case 1:
		o.Reservations[0].Spec.Addresses = ips
	case 2:
		svc.Spec.Ports[0].Port = 80 + h.Int32N(4)
	case 3:
		annotate(api.AnnotationAllowSharedIP, []string{secretKey, secretKey, "guess", ""}[h.IntN(4)])
	case 4:
		svc.CreationTimestamp = metav1.NewTime(opt.Now)
		annotate(api.AnnotationAssignedAt, strings.Join(slices.Concat(ips, []string{""}), "=2000-01-01T00:00:00Z,"))
	default:
		annotate(api.AnnotationLoadBalancerIPs, strings.Join(ips, ","))
	}
}

// holds returns the IPs with the tenant's prefix that are in the status of its objects.
func (h hostileTenant) holds(o snapshot.Objects) (ips []string) {
	for _, svc := range o.Services[1:] {
		for _, in := range svc.Status.LoadBalancer.Ingress {
			ips = append(ips, in.IP)
		}
	}
	for _, a := range o.Reservations[0].Status.Addresses {
		ips = append(ips, a.Address)
	}
	slices.Sort(ips)
	return slices.DeleteFunc(slices.Compact(ips), func(ip string) bool { return !strings.HasPrefix(ip, h.prefix) })
}
