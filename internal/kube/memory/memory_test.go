// SPDX-License-Identifier: Apache-2.0

package memory

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/journal"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// fakeStore is a store in memory.
type fakeStore struct {
	list []journal.Memo
	sets int
}

func (s *fakeStore) Remembered() []journal.Memo { return s.list }

func (s *fakeStore) SetRemembered(list []journal.Memo) {
	s.list = list
	s.sets++
}

func having(name string, uid int, ips ...string) *corev1.Service {
	s := &corev1.Service{Namespace: "shop", Name: name, UID: types.UID(fmt.Sprint(uid))}
	for _, ip := range ips {
		s.Status.LoadBalancer.Ingress = append(s.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: ip})
	}
	return s
}

func remembered(t *testing.T, got []model.Remembered, want ...string) {
	t.Helper()
	var lines []string
	for _, r := range got {
		lines = append(lines, fmt.Sprintf("%s %v", r.Key, r.Addresses))
	}
	if diff := cmp.Diff(want, lines, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("remembered (-want +got):\n%s", diff)
	}
}

func TestMemory(t *testing.T) {
	t.Parallel()
	now := time.Now()
	s := &fakeStore{}
	start := func() *Memory { return &Memory{window: 10 * time.Minute, store: s} }
	m := start()
	update := func(services ...*corev1.Service) []model.Remembered { return m.Update(services, now) }
	web := having("web", 1, "192.0.2.1", "2001:db8::1")
	api := having("api", 2, "192.0.2.2")
	none := having("none", 3)

	remembered(t, update(web, api, none))
	remembered(t, update(web, api, none))
	if s.sets != 0 {
		t.Errorf("stored %d times without a deletion", s.sets)
	}
	// One Service is deleted, and the other stops being a LoadBalancer.
	other := having("api", 2)
	other.Spec.Type = corev1.ServiceTypeClusterIP
	remembered(t, update(other), "shop/api [192.0.2.2]", "shop/web [192.0.2.1 2001:db8::1]")
	now = now.Add(time.Minute)
	remembered(t, update(), "shop/api [192.0.2.2]", "shop/web [192.0.2.1 2001:db8::1]")
	if s.sets != 1 {
		t.Errorf("stored %d times, want once", s.sets)
	}
	// The Service is recreated, and later gets an IP.
	remembered(t, update(having("web", 4)), "shop/api [192.0.2.2]", "shop/web [192.0.2.1 2001:db8::1]")
	remembered(t, update(having("web", 4, "192.0.2.1")), "shop/api [192.0.2.2]", "shop/web [2001:db8::1]")
	web = having("web", 4, "192.0.2.1", "2001:db8::1")
	remembered(t, update(web), "shop/api [192.0.2.2]")
	if len(s.list) != 1 {
		t.Errorf("the store has %v, want only the memo of api", s.list)
	}

	// Another replica takes over: it knows what was stored.
	m = start()
	remembered(t, update(web), "shop/api [192.0.2.2]")
	now = now.Add(9*time.Minute + time.Second)
	remembered(t, update(), "shop/web [192.0.2.1 2001:db8::1]")
	if s.sets != 4 || len(s.list) != 1 {
		t.Errorf("stored %d times, want 4: %v", s.sets, s.list)
	}
}

// The order of deletions within one second matters, and survives a change of leaders.
func TestMemoryKnowsWhenIPsWereFreed(t *testing.T) {
	t.Parallel()
	first := time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)
	second := first.Add(100 * time.Millisecond)
	s := &fakeStore{}
	m := &Memory{window: time.Minute, store: s}
	api := having("api", 1, "192.0.2.1")
	m.Update([]*corev1.Service{api, having("web", 2, "192.0.2.2")}, first)
	m.Update([]*corev1.Service{api}, first)
	m.Update(nil, second)

	successor := &Memory{window: time.Minute, store: s}
	got := map[string]time.Time{}
	for _, r := range successor.Update(nil, second.Add(time.Second)) {
		got[r.Key.Name] = r.Freed
	}
	if diff := cmp.Diff(map[string]time.Time{"web": first, "api": second}, got); diff != "" {
		t.Errorf("freed (-want +got):\n%s", diff)
	}
}

func TestMemoryOfDisplacedServices(t *testing.T) {
	t.Parallel()
	const original, mistyped = "192.0.2.1", "198.51.100.1"
	now := time.Now()
	s := &fakeStore{}
	m := &Memory{window: time.Minute, store: s}
	has := func(ip string) []model.Remembered { return m.Update([]*corev1.Service{having("web", 1, ip)}, now) }
	displace := func(text string) {
		key := model.ServiceKey{Namespace: "shop", Name: "web"}
		ip := netip.MustParseAddr(text)
		svc := model.Service{Key: key, Families: []model.Family{model.IPv4}, Assigned: []netip.Addr{ip}}
		d := ipam.Decision{Key: key, Cleared: []ipam.Cleared{{Address: ip, Displaced: true}}}
		m.Follow([]model.Service{svc}, &ipam.Result{Services: []ipam.Decision{d}}, nil, now)
	}
	remembered(t, has(original))
	displace(original)
	m = &Memory{window: time.Minute, store: s} // another leader
	remembered(t, has(mistyped), "shop/web [192.0.2.1]")

	displace(mistyped)
	displace(original)
	remembered(t, has(mistyped), "shop/web [192.0.2.1 198.51.100.1]")

	now = now.Add(time.Minute)
	remembered(t, has(mistyped))
}

// A Service that is deleted after a pool edit has renumbered it prefers its original IP, while that is remembered.
func TestMemoryOfDisplacedAndDeletedServices(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		has   string
		after time.Duration
		want  string
	}{
		"renumbered": {"198.51.100.1", time.Second, "shop/web [192.0.2.1 198.51.100.1]"},
		"returned":   {"192.0.2.1", time.Second, "shop/web [192.0.2.1]"},
		"long ago":   {"198.51.100.1", time.Minute, "shop/web [198.51.100.1]"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			now := time.Now()
			displaced := model.Remembered{
				Key:       model.ServiceKey{Namespace: "shop", Name: "web"},
				Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")},
				Displaced: true,
			}
			s := &fakeStore{list: []journal.Memo{{Remembered: displaced, Until: now.Add(time.Minute)}}}
			m := &Memory{window: time.Minute, store: s}
			m.Update([]*corev1.Service{having("web", 1, tc.has)}, now)
			remembered(t, m.Update(nil, now.Add(tc.after)), tc.want)
		})
	}
}

// TestHistory checks which former IPs a Service prefers. Its IPs are 192.0.2.N, and 2001:db8::N from 10 on.
func TestHistory(t *testing.T) {
	t.Parallel()
	for steps, want := range map[string]string{
		"release 1, release 2":                             "lost [], released [2 1]",
		"release 1, gain 1":                                "lost [], released []",
		"release 1, displace 2, displace 3":                "displaced [2 3], released [1]",
		"release 1, delete 2":                              "lost [2], released [1]",
		"release 1, delete 2, gain 3":                      "lost [], released [2 1]",
		"displace 1, gain 2, release 2":                    "lost [], released [2 1]",
		"displace 1, gain 2":                               "displaced [1], released []",
		"displace 1, gain 2, displace 2, gain 1":           "lost [], released [2]",
		"displace 1, displace 10, gain 1":                  "displaced [10], released []",
		"displace 1, gain 2, release 2, gain 1, release 1": "lost [], released [1 2]",
		"displace 1, gain 2, delete 2, gain 1, displace 1": "displaced [1], released [2]",
		"release 1, release 2, release 1":                  "lost [], released [1 2]",
	} {
		var h history
		for step := range strings.SplitSeq(steps, ", ") {
			verb, host, _ := strings.Cut(step, " ")
			ip := netip.MustParseAddr("192.0.2." + host)
			if len(host) > 1 {
				ip = netip.MustParseAddr("2001:db8::" + host)
			}
			map[string]func(netip.Addr){
				"release":  h.release,
				"displace": h.displace,
				"gain":     h.gain,
				"delete":   func(ip netip.Addr) { h.delete([]netip.Addr{ip}) },
			}[verb](ip)
		}
		memo := h.remembered()
		got := fmt.Sprintf("lost %v, released %v", memo.Lost(), memo.Addresses[len(memo.Lost()):])
		if memo.Displaced {
			got = strings.Replace(got, "lost", "displaced", 1)
		}
		if got = strings.NewReplacer("192.0.2.", "", "2001:db8::", "").Replace(got); got != want {
			t.Errorf("%s: %s, want %s", steps, got, want)
		}
	}
}

// A Service that cycles through a pool keeps the IP that it has lost, and the latest of the others.
func TestHistoryIsBounded(t *testing.T) {
	t.Parallel()
	lost := netip.MustParseAddr("2001:db8::")
	var h history
	h.displace(lost)
	ip := netip.MustParseAddr("192.0.2.0")
	for range 100 {
		ip = ip.Next()
		h.release(ip)
	}
	if ips := h.remembered().Addresses; len(ips) != maxFormerIPs || ips[0] != lost || ips[1] != ip {
		t.Errorf("remembered %v, want %d IPs, beginning with %s and %s", ips, maxFormerIPs, lost, ip)
	}
}

func TestMemoryLimits(t *testing.T) {
	t.Parallel()
	off := &Memory{}
	off.Update([]*corev1.Service{having("web", 1, "192.0.2.1")}, time.Now())
	if out := off.Update(nil, time.Now()); len(out) > 0 {
		t.Errorf("remembers %v, though it is turned off", out)
	}

	s := &fakeStore{}
	m := &Memory{window: time.Hour, store: s}
	now := time.Now()
	var many []*corev1.Service
	for i := range 20_000 {
		a := netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		many = append(many, having(fmt.Sprintf("a-name-of-some-length-%05d", i), i, a.String()))
	}
	m.Update(many, now)
	// All are remembered, but only as many as fit are persisted.
	if out := m.Update(nil, now); len(out) != 20_000 {
		t.Errorf("remembers %d, want all", len(out))
	}
	if n := len(s.list); n != maxStoredMemos {
		t.Errorf("stores %d, want %d", n, maxStoredMemos)
	}
}

func TestChurnDoesNotEvictOtherNamespaces(t *testing.T) {
	t.Parallel()
	s := &fakeStore{}
	m := &Memory{window: time.Hour, store: s}
	now := time.Now()
	victim := having("web", -1, "192.0.2.1")
	victim.Namespace = "bank"
	m.Update([]*corev1.Service{victim}, now)
	var churn []*corev1.Service
	for i := range maxStoredMemos {
		churn = append(churn, having(fmt.Sprint("churn-", i), i, "192.0.2.2"))
	}
	m.Update(churn, now)
	m.Update(nil, now.Add(time.Minute))
	if oldest := s.list[0].Key; oldest != snapshot.NameOf(victim) {
		t.Errorf("the oldest stored memo is that of %s, want %s", oldest, snapshot.NameOf(victim))
	}
}
