// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"
)

// watcher checks every Service event. Each lost IP must be explained by an earlier edit, however long ago.
type watcher struct {
	mu          sync.Mutex // guards everything below
	services    map[string]*corev1.Service
	requestedIP map[types.UID]bool // Services that have ever requested an IP
	ranges      map[string][2]netip.Addr
	namespaces  map[string]string   // the namespace that each pool is restricted to
	removed     map[netip.Addr]bool // IPs that have ever been removed from a pool
	violations  []string
	ipChanges   int

	history  map[string][]string // all IPs ever assigned, by Service name: they outlast a deletion
	restored map[netip.Addr]bool // removed IPs that were added back
}

func watchServices(t *testing.T, client kubernetes.Interface) *watcher {
	t.Helper()
	w := &watcher{
		services: map[string]*corev1.Service{}, requestedIP: map[types.UID]bool{}, ranges: map[string][2]netip.Addr{},
		namespaces: map[string]string{},
		removed:    map[netip.Addr]bool{},

		history:  map[string][]string{},
		restored: map[netip.Addr]bool{},
	}
	onServiceEvent(t, client, "", w.observe)
	return w
}

// serviceEvents returns the changes of Services from now on, until the test ends. A plain watch would miss some: the
// API server ends it if it falls behind during a burst. An empty namespace means all.
func serviceEvents(t *testing.T, client kubernetes.Interface, ns string) <-chan watch.Event {
	t.Helper()
	services := client.CoreV1().Services(ns)
	list, err := services.List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	w, err := watchtools.NewRetryWatcherWithContext(t.Context(), list.ResourceVersion,
		&cache.ListWatch{WatchFuncWithContext: services.Watch})
	if err != nil {
		t.Fatal(err)
	}
	return w.ResultChan()
}

// onServiceEvent calls event in the background for each change to a Service. The test fails if the watch breaks.
func onServiceEvent(
	t *testing.T, client kubernetes.Interface, ns string, event func(watch.EventType, *corev1.Service),
) {
	t.Helper()
	changes := serviceEvents(t, client, ns)
	var wg sync.WaitGroup
	wg.Go(func() {
		for e := range changes {
			if s, ok := e.Object.(*corev1.Service); ok {
				event(e.Type, s)
			} else {
				t.Errorf("the watch ended with %v", e.Object)
			}
		}
	})
	t.Cleanup(wg.Wait)
}

func (w *watcher) fail(format string, args ...any) {
	w.violations = append(w.violations, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

func (w *watcher) failed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.violations) > 0
}

func (w *watcher) problems() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.violations)
}

func (w *watcher) changes() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ipChanges
}

// setPool records the current range of a pool.
func (w *watcher) setPool(p chaosPool, variant int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	from, to, _ := strings.Cut(p.variants[variant], "-")
	now := [2]netip.Addr{netip.MustParseAddr(from), netip.MustParseAddr(to)}
	if old, ok := w.ranges[p.name]; ok {
		for a := old[0]; a.Compare(old[1]) <= 0; a = a.Next() {
			if !inside(now, a) {
				w.removed[a] = true
			}
		}
	}
	for a := now[0]; a.Compare(now[1]) <= 0; a = a.Next() {
		w.restored[a] = w.removed[a]
	}
	w.ranges[p.name] = now
	w.namespaces[p.name] = p.namespace
}

func inside(r [2]netip.Addr, a netip.Addr) bool { return r[0].Compare(a) <= 0 && a.Compare(r[1]) <= 0 }

// poolOf returns the pool that offers a to a namespace.
func (w *watcher) poolOf(ns string, a netip.Addr) string {
	for name, r := range w.ranges {
		if inside(r, a) && (w.namespaces[name] == "" || w.namespaces[name] == ns) {
			return name
		}
	}
	return ""
}

func key(s *corev1.Service) string { return s.Namespace + "/" + s.Name }

// observe checks one event.
func (w *watcher) observe(kind watch.EventType, s *corev1.Service) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.services[key(s)]
	if kind == watch.Deleted {
		delete(w.services, key(s))
		return
	}
	w.services[key(s)] = s
	if s.Annotations["metallb.io/loadBalancerIPs"] != "" {
		w.requestedIP[s.UID] = true
	}
	var had []string
	if before != nil && before.UID == s.UID {
		had = addressesOf(before)
	}
	has := addressesOf(s)
	if slices.Equal(had, has) {
		return
	}
	w.ipChanges++
	for _, a := range had {
		if !slices.Contains(has, a) {
			w.checkRevoked(s, netip.MustParseAddr(a))
		}
	}
	for _, a := range has {
		if !slices.Contains(had, a) {
			w.checkAssigned(s, a)
			w.history[key(s)] = append(w.history[key(s)], a)
		}
	}
}

func (w *watcher) checkRevoked(s *corev1.Service, a netip.Addr) {
	if w.removed[a] {
		return
	}
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer || w.requestedIP[s.UID] || w.isReturning(s) {
		return
	}
	w.fail("%s lost %s, which was never removed from pool %q", key(s), a, w.poolOf(s.Namespace, a))
}

// isReturning reports whether a Service is exchanging its IP for an earlier one that has returned to a pool. It has no
// IP in between if another Service must release that one first, or if the combined write fails.
func (w *watcher) isReturning(s *corev1.Service) bool {
	ips := addressesOf(s)
	history := w.history[key(s)]
	for _, earlier := range history[:len(history)-1] {
		if w.restored[netip.MustParseAddr(earlier)] && (len(ips) == 0 || ips[0] == earlier) {
			return true
		}
	}
	return false
}

func (w *watcher) checkAssigned(s *corev1.Service, a string) {
	addr := netip.MustParseAddr(a)
	if w.poolOf(s.Namespace, addr) == "" && !w.removed[addr] {
		w.fail("%s was assigned %s, which is not in any pool", key(s), a)
	}
	for _, t := range w.services {
		if t.UID != s.UID && slices.Contains(addressesOf(t), a) && !canShare(s, t) {
			w.fail("%s was assigned %s, which %s already has", key(s), a, key(t))
		}
	}
}

// canShare reports whether two Services can have the same IP.
func canShare(s, t *corev1.Service) bool {
	return sameSharingKey(s, t) && s.Spec.Ports[0].Port != t.Spec.Ports[0].Port
}

func sameSharingKey(s, t *corev1.Service) bool {
	const key = "metallb.io/allow-shared-ip"
	return s.Annotations[key] != "" && s.Annotations[key] == t.Annotations[key]
}

// portTakenUnderKey reports whether a Service with an IP has the sharing key and the port of s.
func portTakenUnderKey(s *corev1.Service, users map[string][]*corev1.Service) bool {
	clashes := func(t *corev1.Service) bool { return sameSharingKey(s, t) && !canShare(s, t) }
	for _, services := range users {
		if slices.ContainsFunc(services, clashes) {
			return true
		}
	}
	return false
}

// converged returns an error unless every Service has valid IPs and an accurate Allocated condition.
func (w *watcher) converged(services []corev1.Service) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	users := map[string][]*corev1.Service{}
	for i := range services {
		for _, a := range addressesOf(&services[i]) {
			users[a] = append(users[a], &services[i])
		}
	}
	for i := range services {
		s := &services[i]
		has := addressesOf(s)
		for _, a := range has {
			if w.poolOf(s.Namespace, netip.MustParseAddr(a)) == "" {
				return fmt.Errorf("%s has %s, which is not in an eligible pool", key(s), a)
			}
		}
		var conditions []metav1.Condition
		for _, c := range s.Status.Conditions {
			if c.Type == "heraldlb.io/Allocated" {
				conditions = append(conditions, c)
			}
		}
		if len(conditions) != 1 {
			return fmt.Errorf("%s has %d Allocated conditions, want 1", key(s), len(conditions))
		}
		if !w.reasonApplies(s, conditions[0].Reason, users) {
			return fmt.Errorf("%s has %v, and reason %s does not apply: %s", key(s), has, conditions[0].Reason,
				conditions[0].Message)
		}
	}
	return nil
}

// reasonApplies reports whether an Allocated reason is accurate for s.
func (w *watcher) reasonApplies(s *corev1.Service, code string, users map[string][]*corev1.Service) bool {
	requested := s.Annotations["metallb.io/loadBalancerIPs"]
	has := addressesOf(s)
	others := slices.DeleteFunc(slices.Clone(users[requested]), func(t *corev1.Service) bool { return t.UID == s.UID })
	switch code {
	case "AddressAssigned":
		return len(has) == 1 && (requested == "" || requested == has[0])
	case "AddressInUse":
		return requested != "" && len(has) == 0 && len(others) > 0
	case "SharingRefused":
		if requested == "" { // instead of PoolsExhausted, for a Service whose sharing key is in use
			return len(has) == 0 && !w.hasAvailableIP(s, users) && portTakenUnderKey(s, users)
		}
		return len(has) == 0 && slices.ContainsFunc(others, func(t *corev1.Service) bool { return !canShare(s, t) })
	case "AddressNotInPool", "PoolNotAllowed": // it may keep another one
		return requested != "" && w.poolOf(s.Namespace, netip.MustParseAddr(requested)) == ""
	case "PoolsExhausted":
		return requested == "" && len(has) == 0 && !w.hasAvailableIP(s, users)
	}
	return false
}

// hasAvailableIP reports whether there is an address that s could have.
func (w *watcher) hasAvailableIP(s *corev1.Service, users map[string][]*corev1.Service) bool {
	for name, r := range w.ranges {
		if w.namespaces[name] != "" && w.namespaces[name] != s.Namespace {
			continue
		}
		for a := r[0]; a.Compare(r[1]) <= 0; a = a.Next() {
			if !slices.ContainsFunc(users[a.String()], func(t *corev1.Service) bool { return !canShare(s, t) }) {
				return true
			}
		}
	}
	return false
}

// Chaos runs rarely end with a full pool and a Service that cannot share, so this tests that case of the watcher
// directly.
func TestWatcherSharingRefused(t *testing.T) {
	t.Parallel()
	service := func(sharingKey string, port int32) *corev1.Service {
		s := &corev1.Service{Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: port}}}}
		s.Annotations = map[string]string{"metallb.io/allow-shared-ip": sharingKey}
		return s
	}
	ip := netip.MustParseAddr("192.0.2.0")
	users := map[string][]*corev1.Service{ip.String(): {service("together", 80)}}
	for name, tc := range map[string]struct {
		lastIP  netip.Addr
		service *corev1.Service
		want    bool
	}{
		"its port is taken":  {ip, service("together", 80), true},
		"its port is free":   {ip, service("together", 81), false},
		"it has another key": {ip, service("apart", 80), false},
		"the pool has an IP": {ip.Next(), service("together", 80), false},
	} {
		w := &watcher{ranges: map[string][2]netip.Addr{"main": {ip, tc.lastIP}}}
		if got := w.reasonApplies(tc.service, "SharingRefused", users); got != tc.want {
			t.Errorf("%s: reasonApplies(SharingRefused) = %v, want %v", name, got, tc.want)
		}
	}
}
