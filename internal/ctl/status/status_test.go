// SPDX-License-Identifier: Apache-2.0

package status_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// status reports other controllers that undo what Herald writes.
func TestStatusReportsCompetingControllers(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*cluster.State){
		"as happens with MetalLB's CRDs": func(c *cluster.State) {
			c.Pools[0].Status.AvailableIPv4 = 4
		},
		"another load balancer writes the address 203.0.113.77": func(c *cluster.State) {
			c.Services[0].Status.LoadBalancer.Ingress[0].IP = "203.0.113.77"
		},
		"another controller removes the annotation": func(c *cluster.State) {
			c.Services[0].Annotations = nil
		},
		"another controller clears its status": func(c *cluster.State) {
			s := c.Services[0]
			s.Annotations[api.AnnotationAssignedAt] = s.Status.LoadBalancer.Ingress[0].IP + "=2020-01-01T00:00:00Z"
			s.Status.LoadBalancer.Ingress = nil
		},
	} {
		c := ctltest.Healthy(t)
		change(c)
		if got := fmt.Sprint(status.New(ctl.NewView(c)).Problems); !strings.Contains(got, want) {
			t.Errorf("problems %s, want %q", got, want)
		}
	}
}

// An object that cannot be decoded is named, and the others are read.
func TestStatusReportsDecodeErrors(t *testing.T) {
	t.Parallel()
	c := ctltest.Read(t, ctltest.ThreeNodes(t)+`---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: bad, namespace: metallb-system},
 status: {since: "2026-12-25t10:00:00z"}}
---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: good, namespace: metallb-system},
 status: {node: node1}}
---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: odd, namespace: metallb-system},
 spec: {addresses: 7}, status: {assignedIPv4: 1}}
`)
	c = reload(t, c, "yaml")
	s := status.New(ctl.NewView(c))
	if len(c.BGPSessions) != 2 || c.BGPSessions[1].Status.Node != "node1" || c.Pools[0].Status.AssignedIPv4 != 1 {
		t.Errorf("sessions: %v\npools: %v", c.BGPSessions, c.Pools)
	}
	for _, want := range []string{
		"BGPSession metallb-system/bad  Herald cannot read its status: parsing time",
		"IPAddressPool odd BadField spec: it cannot be read",
	} {
		if got := fmt.Sprint(s.Problems, s.Warnings); !strings.Contains(got, want) {
			t.Errorf("%s, want %q", got, want)
		}
	}
}

// status warns about an established session whose BFD is down, whatever the wording of its error. Before BFD has
// started, that error is an old one.
func TestStatusWarnsWhenBFDIsDown(t *testing.T) {
	t.Parallel()
	for state, warns := range map[string]bool{"Down": true, "AdminDown": false} {
		c := ctltest.Read(t, ctltest.ThreeNodes(t)+`---
{apiVersion: metallb.io/v1beta2, kind: BGPPeer, metadata: {name: tor, namespace: metallb-system},
 spec: {myASN: 1, peerASN: 2, peerAddress: 192.0.2.1}}
---
{apiVersion: heraldlb.io/v1alpha1, kind: BGPSession, metadata: {name: node1.tor, namespace: metallb-system},
 status: {node: node1, peer: tor, state: Established, bfdState: `+state+`, lastError: "some words"}}
`)
		if got := fmt.Sprint(status.New(ctl.NewView(c)).Warnings); strings.Contains(got, "some words") != warns {
			t.Errorf("warnings with BFD %s: %s", state, got)
		}
	}
}

// reload dumps the state and loads it again.
func reload(t *testing.T, c *cluster.State, format string) *cluster.State {
	t.Helper()
	var b bytes.Buffer
	if err := cluster.Write(&b, c, format); err != nil {
		t.Fatal(err)
	}
	out, err := cluster.Load(&b)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// A controller that has restarted, and cannot acquire the Lease again, is ready but does not lead.
func TestLeaseExpiredBeforeRestart(t *testing.T) {
	t.Parallel()
	objects := ctltest.ThreeNodes(t) + "---\n" + ctltest.ReadSection(t, "../cli/testdata/healthy.txtar", "cluster")
	objects = strings.ReplaceAll(objects, "{type: Ready,", `{type: Ready, lastTransitionTime: "2026-03-01T12:01:00Z",`)
	got := fmt.Sprint(status.New(ctl.NewView(ctltest.Read(t, objects))).Problems)
	if !strings.Contains(got, "no controller is the leader") {
		t.Errorf("problems: %s", got)
	}
}

// Many full pools take one line in the summary, and one warning.
func TestStatusSummarizesFullPools(t *testing.T) {
	t.Parallel()
	objects := ctltest.ThreeNodes(t) + `---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: roomy, namespace: metallb-system},
 spec: {addresses: [198.51.100.0/28]}}
`
	for i := range 60 {
		objects += fmt.Sprintf(`---
{apiVersion: metallb.io/v1beta1, kind: IPAddressPool, metadata: {name: tenant-%[1]d, namespace: metallb-system},
 spec: {addresses: [10.7.%[1]d.2/31]}}
---
{apiVersion: v1, kind: Service, spec: {type: LoadBalancer, clusterIP: 10.96.0.1, ipFamilies: [IPv4], ports: [{port: 80}]},
 metadata: {name: s%[1]d, namespace: shop, annotations: {metallb.io/loadBalancerIPs: "10.7.%[1]d.2,10.7.%[1]d.3"}}}
`, i)
	}
	s := status.New(ctl.NewView(ctltest.Read(t, objects)))
	var out bytes.Buffer
	if err := status.Print(&out, &s, render.Format{}); err != nil {
		t.Fatal(err)
	}
	text := out.String()
	if strings.Contains(text, "tenant-") || strings.Count(text, "60 pools") != 2 || !strings.Contains(text, "pool roomy") {
		t.Errorf("want two lines about 60 pools, and one about the other pool:\n%s", text)
	}
	if len(s.Pools) != 61 {
		t.Errorf("the data has %d pools, want all 61", len(s.Pools))
	}
}

// A control-plane VIP does not make an unused BGPPeer a problem. If the VIP uses the same router, it reports the failure
// itself.
func TestUnusedPeerWithControlPlaneVIP(t *testing.T) {
	t.Parallel()
	const report = `---
apiVersion: metallb.io/v1beta1
kind: ConfigurationState
metadata:
  name: speaker-node1
  namespace: metallb-system
  labels: {metallb.io/component-type: speaker, metallb.io/node-name: node1}
status: {controlPlane: {addresses: [192.0.2.99], apiServer: Ready, problem: %q}}
`
	unused := ctltest.ReadSection(t, "../cli/testdata/bgp-unused-peer.txtar", "cluster")
	problemsWith := func(vipProblem string) []status.Finding {
		objects := ctltest.ThreeNodes(t) + "---\n" + unused + fmt.Sprintf(report, vipProblem)
		return status.New(ctl.NewView(ctltest.Read(t, objects))).Problems
	}
	if got := problemsWith(""); len(got) != 0 {
		t.Errorf("with an L2 VIP: problems %+v, want none", got)
	}
	const routerDown = "router 192.168.2.250: no route to 192.168.2.250"
	if got := problemsWith(routerDown); len(got) != 1 || got[0].Text != routerDown {
		t.Errorf("with a VIP that uses the router: problems %+v, want only %q", got, routerDown)
	}
}

func TestStatusReportsInvalidReservation(t *testing.T) {
	t.Parallel()
	c := ctltest.Healthy(t)
	for name, pool := range map[string]string{"good": "main", "typo": "mian"} {
		c.Reservations = append(c.Reservations, &v1alpha1.IPReservation{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name},
			Spec:       v1alpha1.IPReservationSpec{Pool: pool, IPv4: new(int32(1))},
		})
	}
	problems := status.New(ctl.NewView(c)).Problems
	if len(problems) != 1 || problems[0].About != "IPReservation shop/typo" || problems[0].Fix == "" {
		t.Errorf("problems %v, want only IPReservation shop/typo, with a fix", problems)
	}
}

func TestStatusReportsFailingSave(t *testing.T) {
	t.Parallel()
	c := ctltest.Read(t, ctltest.ThreeNodes(t)+`---
{apiVersion: metallb.io/v1beta1, kind: ConfigurationState,
 metadata: {name: speaker-node1, namespace: metallb-system,
            labels: {metallb.io/component-type: speaker, metallb.io/node-name: node1}},
 status: {saveError: "write /state/plan.new: no space left on device"}}
`)
	problems := status.New(ctl.NewView(c)).Problems
	if len(problems) != 1 || problems[0].About != "speaker on node1" || !strings.Contains(problems[0].Text, "no space") {
		t.Errorf("problems %v, want only the failing save on node1", problems)
	}
}
