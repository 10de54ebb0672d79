// SPDX-License-Identifier: Apache-2.0

package l2_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	corel2 "github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/l2"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// fleet is an API server for the Services of the shop namespace. Its speakers carry out a move immediately, unless the
// target is named "dead".
type fleet struct {
	reportDelay time.Duration

	mu        sync.Mutex // guards the fields below
	takeovers []takeover
	annotated map[string]bool
}

type takeover struct {
	service, node, ip string
	at                time.Time
}

func (f *fleet) handle(r *http.Request) (any, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r.Method == http.MethodGet {
		return f.list(r.URL.Query().Get("labelSelector"))
	}
	var patch corev1.Service
	if err := json.NewDecoder(r.Body).Decode(&patch); err != nil {
		return nil, err
	}
	service := path.Base(r.URL.Path)
	request := strings.Fields(patch.Annotations[api.AnnotationL2MoveTo])
	if len(request) == 0 {
		delete(f.annotated, service)
		return map[string]any{}, nil
	}
	if f.annotated[service] {
		return nil, fmt.Errorf("the request of Service %s was overwritten", service)
	}
	f.annotated[service] = true
	if request[0] != "dead" {
		ip := strings.Join(request[2:], "")
		f.takeovers = append(f.takeovers, takeover{service: service, node: request[0], ip: ip, at: time.Now()})
	}
	return map[string]any{}, nil
}

func (f *fleet) list(labelSelector string) (any, error) {
	selector, err := labels.Parse(labelSelector)
	items := []any{}
	for _, t := range f.takeovers {
		if !f.annotated[t.service] || time.Since(t.at) < f.reportDelay {
			continue
		}
		if selector.Matches(labels.Set{api.LabelServiceName: t.service, api.LabelServiceNamespace: "shop"}) {
			status := map[string]any{"node": t.node, "serviceName": t.service, "serviceNamespace": "shop", "address": t.ip}
			items = append(items, map[string]any{"status": status})
		}
	}
	return map[string]any{"apiVersion": "metallb.io/v1beta1", "kind": "ServiceL2StatusList", "items": items}, err
}

// apply returns how many of the moves have completed.
func (f *fleet) apply(t *testing.T, moves []l2.Move) (moved int, err error) {
	t.Helper()
	f.annotated = map[string]bool{}
	err = l2.ApplyMoves(t.Context(), ctltest.NewClient(t, f.handle), "lb", moves, func(l2.Move) { moved++ })
	if len(f.annotated) > 0 {
		t.Errorf("%d Services are still annotated", len(f.annotated))
	}
	return moved, err
}

func spreadMoves(count, targets int) (moves []l2.Move) {
	for i := range count {
		key := ctltest.Key(fmt.Sprint("shop/s", i))
		moves = append(moves, l2.Move{Service: key, From: "old", To: fmt.Sprint("n", i%targets)})
	}
	return moves
}

func TestThousandMoves(t *testing.T) {
	t.Parallel()
	for _, targets := range []int{1, 10, 100} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			f := fleet{reportDelay: announce.ReportDelay}
			if moved, err := f.apply(t, spreadMoves(1000, targets)); moved != 1000 || err != nil {
				t.Errorf("%d targets: %d moves have completed, with error %v", targets, moved, err)
			}
			if took := time.Since(start); took > 2*time.Minute {
				t.Errorf("%d targets: the moves took %v", targets, took)
			}
		})
	}
}

// However quickly the speakers report, a node that could stay below the limit of Dynamic ARP Inspection does so.
func TestMovesStayBelowARPLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var f fleet
		if _, err := f.apply(t, spreadMoves(200, 2)); err != nil {
			t.Fatal(err)
		}
		ofOneNode := slices.DeleteFunc(f.takeovers, func(t takeover) bool { return t.node != "n0" })
		if peak := peakARPRate(ofOneNode); peak == 0 || peak > corel2.MinLimit {
			t.Errorf("the node sends up to %d ARP packets per second, want 1 to %d", peak, corel2.MinLimit)
		}
	})
}

// peakARPRate returns the most packets that a speaker with default settings sends in any second of its takeovers.
func peakARPRate(takeovers []takeover) (peak int) {
	eth0 := corel2.Interface{Name: "eth0", Index: 2, MAC: corel2.MAC{2, 0, 0, 0, 0, 1}}
	machine := corel2.New(corel2.DefaultConfig())
	var desired corel2.Desired
	var lastSecond []time.Time
	runUntil := func(end time.Time) {
		for now := machine.Next(); !now.IsZero() && now.Before(end); now = machine.Next() {
			lastSecond = slices.DeleteFunc(lastSecond, func(sent time.Time) bool { return now.Sub(sent) > time.Second })
			for range machine.Tick(now, nil) {
				lastSecond = append(lastSecond, now)
			}
			peak = max(peak, len(lastSecond))
		}
	}
	for i, t := range takeovers {
		runUntil(t.at)
		ip := netip.AddrFrom4([4]byte{192, 0, 2, byte(i)})
		desired.VIPs = desired.VIPs.With(ip, &[]corel2.VIP{{IP: ip, Interface: eth0}})
		machine.Set(t.at, desired)
	}
	runUntil(takeovers[len(takeovers)-1].at.Add(10 * time.Second))
	return peak
}

// skewedCluster has 450 Services, whose VIPs are all on node1.
func skewedCluster() string {
	objects := `
---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main, namespace: metallb-system},
  spec: {addresses: [10.1.0.0/16]}}
---
{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: all, namespace: metallb-system}, spec: {}}`
	for i := range 450 {
		objects += fmt.Sprintf(`
---
{apiVersion: v1, kind: Service, metadata: {name: s%[1]d, namespace: shop},
  spec: {type: LoadBalancer, clusterIP: 10.96.%[2]s, ports: [{port: 80}]},
  status: {loadBalancer: {ingress: [{ip: 10.1.%[2]s}]}}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice,
  metadata: {name: s%[1]d, namespace: shop, labels: {kubernetes.io/service-name: s%[1]d}},
  addressType: IPv4, endpoints: [{addresses: [10.244.0.1], nodeName: node1}]}
---
{apiVersion: metallb.io/v1beta1, kind: ServiceL2Status, metadata: {name: s%[1]d, namespace: metallb-system},
  status: {node: node1, serviceName: s%[1]d, serviceNamespace: shop}}`, i, fmt.Sprintf("%d.%d", i/100, 1+i%100))
	}
	return objects
}

func TestBalanceObeysRateLimit(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int]int{15: 1, 45: 3} {
		nodes := strings.ReplaceAll(ctltest.ThreeNodes(t), "speaker, args: []",
			fmt.Sprintf("speaker, args: [--l2-rate-limit=%d]", limit))
		moves := l2.Balance(ctl.NewView(ctltest.Read(t, nodes+skewedCluster())))
		synctest.Test(t, func(t *testing.T) {
			var f fleet
			start := time.Now()
			if moved, err := f.apply(t, moves); moved != 300 || err != nil {
				t.Fatalf("limit %d: %d of 300 moves have completed, with error %v", limit, moved, err)
			}
			firstBatch := slices.DeleteFunc(f.takeovers, func(t takeover) bool {
				return t.node != "node2" || t.at.After(start)
			})
			if len(firstBatch) != want {
				t.Errorf("limit %d: a node takes over %d VIPs together, want %d", limit, len(firstBatch), want)
			}
		})
	}
}

func TestMovesOfOneService(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		moves := []l2.Move{
			{Service: ctltest.Key("shop/dns"), IP: netip.MustParseAddr("192.0.2.1"), From: "old", To: "n1"},
			{Service: ctltest.Key("shop/dns"), IP: netip.MustParseAddr("2001:db8::1"), From: "old", To: "n2"},
		}
		f := fleet{reportDelay: announce.ReportDelay}
		if moved, err := f.apply(t, moves); moved != 2 || err != nil {
			t.Errorf("%d of 2 moves have completed, with error %v", moved, err)
		}
	})
}

func TestFailedMoveSparesOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		moves := spreadMoves(6, 3)
		moves[1].To = "dead"
		f := fleet{reportDelay: announce.ReportDelay}
		moved, err := f.apply(t, moves)
		if moved != 5 || err == nil || !strings.HasPrefix(err.Error(), `Service shop/s1 has not moved to node "dead"`) {
			t.Errorf("%d of 6 moves have completed, with error %v", moved, err)
		}
	})
}
