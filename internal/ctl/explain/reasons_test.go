// SPDX-License-Identifier: Apache-2.0

package explain_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/explain"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// These tests iterate over the list of reasons, so they cover new reasons automatically.

const someCause = "the details of the cause"

func TestExplainEveryAllocationFailure(t *testing.T) {
	t.Parallel()
	for _, info := range failures(reason.Allocated) {
		c := singleNode(t)
		c.Services[0].Status = corev1.ServiceStatus{}
		v := ctl.NewView(c)
		*v.IPAM.DecisionOf(ctltest.Key("shop/web")) = ipam.Decision{Key: ctltest.Key("shop/web"), Reason: reason.New(info.Code, someCause)}
		checkDiagnosis(t, v, info, someCause)
	}
}

func TestExplainEveryAnnouncementFailure(t *testing.T) {
	t.Parallel()
	for _, info := range failures(reason.Announced) {
		c := singleNode(t)
		c.Services[0].Status.Conditions = []metav1.Condition{{
			Type: api.ConditionAnnounced, Status: metav1.ConditionFalse, Reason: string(info.Code), Message: someCause,
		}}
		checkDiagnosis(t, ctl.NewView(c), info, someCause)

		c.L2Statuses = nil // no node answers
		cause := someCause
		if info.Code == reason.NoCandidate {
			cause = "node1" // the list of nodes replaces the message
		}
		checkDiagnosis(t, ctl.NewView(c), info, cause)
	}
}

func TestExplainEveryIneligibleNode(t *testing.T) {
	t.Parallel()
	setups := map[reason.Code]func(*cluster.State){
		reason.NodeNotSelected: func(c *cluster.State) {
			nowhere := v1beta1.LabelSelector{MatchLabels: map[string]string{"zone": "nowhere"}}
			c.L2Advertisements[0].Spec.NodeSelectors = []v1beta1.LabelSelector{nowhere}
		},
		reason.NodeExcluded: func(c *cluster.State) { c.Nodes[0].Labels[api.LabelExcludeNode] = "" },
		reason.NodeDrained: func(c *cluster.State) {
			c.Nodes[0].Annotations = map[string]string{api.AnnotationDrain: "true"}
		},
		reason.NodeNetworkUnavailable: func(c *cluster.State) {
			c.Nodes[0].Status.Conditions = []corev1.NodeCondition{
				{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue},
			}
		},
		reason.NodeLacksIP: func(c *cluster.State) {
			c.Services[0].Status.Conditions = []metav1.Condition{{Type: "192.0.2.1.host.heraldlb.io/deleted"}}
		},
		reason.NodeNoEndpoint: func(c *cluster.State) {
			c.Services[0].Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
			c.EndpointSlices[0].Endpoints[0].NodeName = new("node2")
		},
		reason.NodeNoInterface: func(c *cluster.State) { c.L2Advertisements[0].Spec.Interfaces = []string{"eth9"} },
		reason.NodeNotAlive: func(c *cluster.State) {
			c.Pods = slices.DeleteFunc(c.Pods, func(p cluster.ComponentPod) bool { return p.Pod == "herald-speaker-1" })
		},
		reason.NodeNoPeer: func(c *cluster.State) {
			c.BGPAdvertisements = []*v1beta1.BGPAdvertisement{{ObjectMeta: c.L2Advertisements[0].ObjectMeta}}
			c.L2Advertisements = nil
		},
	}
	moreSpecificFix := map[reason.Code]string{
		reason.NodeNotAlive: "Check that these nodes are up and connected, then check their speaker Pods.",
		reason.NodeNoPeer:   "Create a BGPPeer for each router.",
	}
	for _, info := range failures(reason.Node) {
		info.Fix = cmp.Or(moreSpecificFix[info.Code], info.Fix)
		setUp := setups[info.Code]
		if setUp == nil {
			t.Fatalf("add a setup that causes %s", info.Code)
		}
		c := singleNode(t)
		c.L2Statuses = nil
		setUp(c)
		checkDiagnosis(t, ctl.NewView(c), info, "node1")
	}
}

func TestEveryPoolWarningIsShown(t *testing.T) {
	t.Parallel()
	for _, info := range reason.All() {
		if info.Subject != reason.Object || !info.Good || info.Fix == "" {
			continue
		}
		v := ctl.NewView(singleNode(t))
		why := reason.New(info.Code, someCause)
		v.Problems = append(v.Problems, snapshot.Problem{Kind: snapshot.KindPool, Name: "main", Reason: why})
		checkDiagnosis(t, v, info, someCause)
		if got := fmt.Sprint(status.New(v).Warnings); !strings.Contains(got, someCause) {
			t.Errorf("%s is missing from the warnings of status: %s", info.Code, got)
		}
	}
}

// failures returns the reasons of a subject that are not good.
func failures(subject reason.Subject) []reason.Info {
	return slices.DeleteFunc(reason.All(), func(i reason.Info) bool { return i.Subject != subject || i.Good })
}

// singleNode returns a healthy cluster whose only node announces Service shop/web.
func singleNode(t *testing.T) *cluster.State {
	t.Helper()
	c := ctltest.ReadCase(t, "../cli/testdata/outside-subnet.txtar")
	c.Nodes = c.Nodes[:1]
	c.ConfigurationStates[0].Status.Subnets = nil
	return c
}

// checkDiagnosis expects explain to give the reason's code and the cause, followed by the reason's fix. Although no
// client packets arrive, it must not blame the network.
func checkDiagnosis(t *testing.T, v *ctl.View, info reason.Info, cause string) {
	t.Helper()
	noClients := func(context.Context, cluster.ComponentPod, string) ([]byte, error) { return []byte("{}"), nil }
	clients := explain.AskSpeakers(t.Context(), v, ctltest.Key("shop/web"), noClients)
	var out strings.Builder
	if err := explain.Service(&out, v, ctltest.Key("shop/web"), clients); err != nil {
		t.Fatal(err)
	}
	diagnosis, advice, hasAdvice := strings.Cut(out.String(), "\nWhat to do\n")
	switch {
	case !strings.Contains(diagnosis, string(info.Code)) || !strings.Contains(diagnosis, cause):
		t.Errorf("%s: the cause is missing:\n%s", info.Code, &out)
	case !hasAdvice || !strings.Contains(advice, info.Fix):
		t.Errorf("%s: the next step is missing:\n%s", info.Code, &out)
	case strings.Contains(advice, "the fault is in the network"):
		t.Errorf("%s: the network is blamed:\n%s", info.Code, &out)
	}
}
