// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// webService has its only endpoint on node1.
const webService = `---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: main, namespace: metallb-system},
 spec: {addresses: [192.0.2.0/28]}}
---
{apiVersion: v1, kind: Service, metadata: {name: web, namespace: shop},
 spec: {type: LoadBalancer, externalTrafficPolicy: Cluster, clusterIP: 10.96.0.1, clusterIPs: [10.96.0.1], ports: [{port: 80}]},
 status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
 metadata: {name: web, namespace: shop, labels: {kubernetes.io/service-name: web}},
 endpoints: [{addresses: [10.244.0.2], nodeName: node1, conditions: {ready: true}}]}
`

const l2Service = webService + `---
{apiVersion: metallb.io/v1beta1, kind: L2Advertisement, metadata: {name: all, namespace: metallb-system}, spec: {}}
`

// excludedHost is a node that is excluded from load balancers, and whose own IP is also webService's.
const excludedHost = `---
{apiVersion: v1, kind: Node, metadata: {name: cp, labels: {node.kubernetes.io/exclude-from-external-load-balancers: ""}},
 status: {addresses: [{type: InternalIP, address: 192.0.2.1}]}}
`

const bgpService = webService + `---
{apiVersion: metallb.io/v1beta1, kind: BGPAdvertisement, metadata: {name: all, namespace: metallb-system}}
---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor, namespace: metallb-system},
 spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.200}}
---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor2, namespace: metallb-system},
 spec: {myASN: 64512, peerASN: 64600, peerAddress: 192.168.2.201}}
`

// session returns a BGPSession of node1.
func session(peer, state string) string {
	return fmt.Sprintf(`---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: node1.%s, namespace: metallb-system},
 status: {node: node1, peer: %[1]s, state: %s}}
`, peer, state)
}

// l2Status returns a ServiceL2Status of node1. MetalLB's belong to a Pod, and Herald's to a DaemonSet.
func l2Status(ownerKind string) string {
	return fmt.Sprintf(`---
{apiVersion: metallb.io/v1beta1, kind: ServiceL2Status,
 metadata: {name: l2, namespace: metallb-system, ownerReferences: [{apiVersion: v1, kind: %s, name: s, uid: s}]},
 status: {node: node1, serviceName: web, serviceNamespace: shop}}
`, ownerKind)
}

const heldByMetalLB = "Active, inUse: true"

// takeover returns a cluster that has these objects before and after MetalLB's speakers stop.
func takeover(t *testing.T, metallb, before, after string) *fakeCluster {
	t.Helper()
	states := map[bool]*cluster.State{
		false: ctltest.Read(t, ctltest.ThreeNodes(t)+before),
		true:  ctltest.Read(t, ctltest.ThreeNodes(t)+after),
	}
	c := newFakeCluster(t, metallb)
	c.read = func(tookOver bool) (*cluster.State, error) { return states[tookOver], nil }
	return c
}

func refusedByRouter(t *testing.T, metallb string) *fakeCluster {
	t.Helper()
	return takeover(t, metallb, bgpService+session("tor", heldByMetalLB), bgpService+session("tor", "Active"))
}

func checkRolledBack(t *testing.T, c *fakeCluster, metallb string) {
	t.Helper()
	got := c.desiredState()
	delete(got, crdKey("bgpsessions.heraldlb.io")) // a rollback keeps the CRDs that only Herald has
	if diff := cmp.Diff(newFakeCluster(t, metallb).desiredState(), got); diff != "" {
		t.Errorf("after the rollback (-want +got):\n%s", diff)
	}
}

func TestRollsBackOnlyIfAnAnnouncementIsLost(t *testing.T) {
	t.Parallel()
	local := strings.NewReplacer("Policy: Cluster", "Policy: Local").Replace
	moved := strings.NewReplacer("Policy: Cluster", "Policy: Local", "nodeName: node1", "nodeName: node2").Replace
	unready := strings.NewReplacer("ready: true", "ready: false").Replace
	noNodes := strings.NewReplacer("spec: {}", "spec: {nodeSelectors: [{matchLabels: {typo: here}}]}").Replace
	onNode2 := strings.NewReplacer("node1", "node2").Replace
	l2 := strings.TrimPrefix(l2Service, webService)
	routed := bgpService + session("tor", heldByMetalLB)
	refused := bgpService + session("tor", "Active")
	established := bgpService + session("tor", "Established")
	answered := l2Service + l2Status("Pod")
	for _, tt := range []struct {
		name, before, after string
		rollsBack           bool
	}{
		{"BGP is taken over", routed, established, false},
		{"router refuses Herald", routed, refused, true},
		{"router refuses Herald, Local", local(routed), local(refused), true},
		{"router refuses the family", routed, bgpService + session("tor", "Established, unsentFamilies: [IPv4]"), true},
		{"Herald cannot try to connect", bgpService + session("tor", "Idle"), bgpService + session("tor", "Idle"), true},
		{"second router was down with MetalLB", routed + session("tor2", "Active"), established + session("tor2", "Active"), false},
		{"router was down with MetalLB, and L2 is taken over", refused + l2 + l2Status("Pod"), refused + l2 + l2Status("DaemonSet"), false},
		{"router gets the VIP from another node", routed, refused + onNode2(session("tor", "Established")), false},
		{"router was down with MetalLB", refused, refused, false},
		{"BGP endpoints are gone", routed, unready(refused), false},
		{"endpoints move to a node without a session", local(routed), moved(established), false},

		{"L2 is taken over", answered, l2Service + l2Status("DaemonSet"), false},
		{"no node answers", answered, l2Service, true},
		{"no node answers, Local", local(answered), local(l2Service), true},
		{"Herald finds no eligible node", answered, noNodes(l2Service), true},
		{"an excluded node answers for its own IP", answered + excludedHost, l2Service + excludedHost, false},
		{"MetalLB did not answer either", l2Service, l2Service, false},
		{"L2 endpoints are gone", answered, unready(l2Service), false},
		{"endpoints move to a node without a speaker", local(answered), moved(l2Service), false},
		{"Service is deleted", answered, "", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := takeover(t, nativeMetalLB, tt.before, tt.after)
				start := time.Now()
				err := migrateTo(c, Finish, filepath.Join(t.TempDir(), "saved.yaml"))
				if waited := time.Since(start) >= announceTimeout; waited != tt.rollsBack {
					t.Errorf("took %s", time.Since(start))
				}
				if !tt.rollsBack {
					c.must(err)
					checkFinished(t, c, true)
					return
				}
				if !regexp.MustCompile(`: 192.0.2.1( to BGPPeer tor)?\nThe migration was rolled back`).MatchString(fmt.Sprint(err)) {
					t.Errorf("got error %v", err)
				}
				checkRolledBack(t, c, nativeMetalLB)
			})
		})
	}
}

func TestRollbackNamesTheRouterThatLostAVIP(t *testing.T) {
	t.Parallel()
	l2 := strings.TrimPrefix(l2Service, webService)
	dualStack := strings.NewReplacer(
		"192.0.2.0/28", `192.0.2.0/28, "2001:db8::/124"`,
		"[10.96.0.1]", `[10.96.0.1, "fd00::1"], ipFamilyPolicy: RequireDualStack, ipFamilies: [IPv4, IPv6]`,
		"{ip: 192.0.2.1}", `{ip: 192.0.2.1}, {ip: "2001:db8::1"}`,
	).Replace(bgpService)
	peerPerFamily := strings.Replace(dualStack, "192.168.2.201", `"fd00:2::c9"`, 1)
	dualStackPeers := strings.ReplaceAll(dualStack, "myASN", "dualStackAddressFamily: true, myASN")
	held := session("tor", heldByMetalLB) + session("tor2", heldByMetalLB)
	up := session("tor", "Established")
	for _, tt := range []struct{ name, objects, before, after, want string }{
		{"another router accepts Herald", bgpService, held, up, "192.0.2.1 to BGPPeer tor2"},
		{"no router does", bgpService, held, "", "192.0.2.1 to BGPPeer tor and 192.0.2.1 to BGPPeer tor2"},
		{
			"L2 mode announces the VIP", bgpService + l2, session("tor", heldByMetalLB) + l2Status("Pod"),
			l2Status("DaemonSet"), "192.0.2.1 to BGPPeer tor",
		},
		{"the IPv6 router refuses Herald", peerPerFamily, held, up, "2001:db8::1 to BGPPeer tor2"},
		{
			"a router refuses IPv6", dualStackPeers, held, up + session("tor2", "Established, unsentFamilies: [IPv6]"),
			"2001:db8::1 to BGPPeer tor2",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				c := takeover(t, nativeMetalLB, tt.objects+tt.before, tt.objects+tt.after)
				err := migrateTo(c, Takeover, filepath.Join(t.TempDir(), "saved.yaml"))
				if !strings.Contains(fmt.Sprint(err), "announced: "+tt.want+"\nThe migration was rolled back") {
					t.Errorf("got error %v, want %q", err, tt.want)
				}
				checkRolledBack(t, c, nativeMetalLB)
			})
		})
	}
}

// A router with an idle-hold timer refuses a neighbor for a while after its session has closed.
func TestSlowRouterCausesNoRollback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		oneUp := bgpService + session("tor", "Established")
		held := bgpService + session("tor", heldByMetalLB) + session("tor2", heldByMetalLB)
		c := takeover(t, nativeMetalLB, held, oneUp+session("tor2", "Active"))
		read := c.read
		bothUp := ctltest.Read(t, ctltest.ThreeNodes(t)+oneUp+session("tor2", "Established"))
		accepts := time.Now().Add(announceTimeout)
		c.read = func(tookOver bool) (*cluster.State, error) {
			if time.Now().After(accepts) {
				return bothUp, nil
			}
			return read(tookOver)
		}
		c.must(migrateTo(c, Takeover, filepath.Join(t.TempDir(), "saved.yaml")))
		if time.Now().Before(accepts) {
			t.Error("the migration did not wait for the second router")
		}
	})
}

// With many Services, the garbage collector needs minutes for MetalLB's reports, and Herald writes none until then.
func TestSlowGarbageCollectionCausesNoRollback(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		answered := l2Service + l2Status("Pod")
		c := takeover(t, nativeMetalLB, answered, l2Service+l2Status("DaemonSet"))
		read := c.read
		collected := time.Now().Add(4 * announceTimeout)
		c.read = func(tookOver bool) (*cluster.State, error) { return read(tookOver && time.Now().After(collected)) }
		c.must(migrateTo(c, Takeover, filepath.Join(t.TempDir(), "saved.yaml")))
		if time.Now().Before(collected) {
			t.Error("MetalLB's report was taken for Herald's")
		}
	})
}

func TestRollbackOnFailureCanBeDisabled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := refusedByRouter(t, nativeMetalLB)
		out, err := migrateWith(c, filepath.Join(t.TempDir(), "saved.yaml"))
		if !errors.Is(err, ErrUnannounced) || !strings.Contains(out, "BGP session node1 to tor") {
			t.Errorf("got error %v, and output:\n%s", err, out)
		}
		if strings.Contains(out, "roll back automatically") || !workloadOf(c.fields(metallbSpeakerKey)).Stopped {
			t.Errorf("a rollback was announced or run:\n%s", out)
		}
	})
}

func TestAPIServerOutageCausesNoRollback(t *testing.T) {
	t.Parallel()
	for outage, want := range map[time.Duration]string{
		announceTimeout + 10*time.Second: "<nil>",
		time.Hour:                        "waiting for the API server",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := refusedByRouter(t, nativeMetalLB)
			stale := c.read
			established := ctltest.Read(t, ctltest.ThreeNodes(t)+bgpService+session("tor", "Established"))
			recovery := time.Now().Add(outage)
			c.read = func(tookOver bool) (*cluster.State, error) {
				switch {
				case tookOver && time.Now().Before(recovery):
					return nil, errInjected
				case time.Since(recovery) < 20*time.Second: // the speakers have yet to report
					return stale(tookOver)
				}
				return established, nil
			}
			err := migrateTo(c, Takeover, filepath.Join(t.TempDir(), "saved.yaml"))
			if !strings.HasSuffix(fmt.Sprint(err), want) || c.objects[heraldSpeakerKey] == "" {
				t.Errorf("outage of %s: got error %v, want %q and no rollback", outage, err, want)
			}
		})
	}
}

func TestAutomaticRollbackDoesNotWaitForHerald(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := refusedByRouter(t, frrMetalLB)
		read := c.read
		c.read = func(tookOver bool) (*cluster.State, error) {
			c.heraldCrashes = tookOver
			return read(tookOver)
		}
		if err := migrateTo(c, Takeover, filepath.Join(t.TempDir(), "saved.yaml")); !errors.Is(err, ErrUnannounced) {
			t.Errorf("got error %v", err)
		}
		checkRolledBack(t, c, frrMetalLB)
	})
}

func TestInterruptedAutomaticRollbackResumes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		uninterrupted := refusedByRouter(t, nativeMetalLB)
		_ = migrateTo(uninterrupted, Takeover, filepath.Join(t.TempDir(), "saved.yaml"))
		uninstall := slices.Index(uninterrupted.requests, `helm: set status "uninstalling"`)

		saved := filepath.Join(t.TempDir(), "saved.yaml")
		c := refusedByRouter(t, nativeMetalLB)
		c.fault = fault{request: uninstall + 1}
		if err := migrateTo(c, Takeover, saved); !errors.Is(err, errInjected) || !strings.Contains(err.Error(), "--back") {
			t.Fatalf("got error %v, want the injected one, and advice to use --back", err)
		}
		c.must(migrateTo(c, Rollback, saved))
		checkRolledBack(t, c, nativeMetalLB)
	})
}
