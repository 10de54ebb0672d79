// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/preflight"
)

// speakerOnNode1 returns a MetalLB whose speaker has the given Pod spec. Only node1 has a speaker, and only node2 has a
// Pod of frr-k8s. All three nodes are ready.
func speakerOnNode1(t *testing.T, spec string) *fakeCluster {
	t.Helper()
	manifest := frrMetalLB + `
- {kind: Pod, metadata: {name: speaker-a, namespace: lb, labels: {component: speaker}}, spec: {nodeName: node1}}
- {kind: Pod, metadata: {name: frr-a, namespace: lb, labels: {component: frr-k8s}}, spec: {nodeName: node2}}`
	for _, node := range []string{"node1", "node2", "node3"} {
		manifest += fmt.Sprintf(`
- {kind: Node, metadata: {name: %s}, status: {conditions: [{type: Ready, status: "True"}]}}`, node)
	}
	c := newFakeCluster(t, manifest)
	c.merge(metallbSpeakerKey, `{"spec": {"template": {"metadata": {"labels": {"component": "speaker"}}, "spec": `+spec+`}}}`)
	return c
}

func TestRefusesIfARollbackWouldMissANode(t *testing.T) {
	t.Parallel()
	const (
		taint   = `{"key": "gpu", "value": "yes", "effect": "NoSchedule"}`
		refused = "DaemonSet lb/speaker does not tolerate the gpu=yes:NoSchedule taint of node node1"
	)
	for _, tt := range []struct {
		name, node, taint, tolerations, want string
		goal                                 Goal
		resumed, sharedFRR                   bool
	}{
		{name: "tainted", node: "node1", taint: taint, want: refused},
		{name: "tainted since the first run", node: "node1", taint: taint, resumed: true, want: refused},
		{name: "another value is tolerated", node: "node1", taint: taint, tolerations: `{"key": "gpu", "value": "no"}`, want: refused},
		{name: "frr-k8s", node: "node2", taint: taint, want: "DaemonSet lb/z-frr-k8s does not tolerate"},

		{name: "frr-k8s keeps running", node: "node2", taint: taint, sharedFRR: true},
		{name: "tolerated", node: "node1", taint: taint, tolerations: `{"key": "gpu", "operator": "Exists"}`},
		{name: "no Pod", node: "node3", taint: taint},
		{name: "only a preference", node: "node1", taint: `{"key": "gpu", "effect": "PreferNoSchedule"}`},
		{name: "cordoned", node: "node1", taint: `{"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}`},
		{name: "dead", node: "node1", taint: `{"key": "node.kubernetes.io/unreachable", "effect": "NoSchedule"}`},
		{name: "rollback", node: "node1", taint: taint, goal: Rollback},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := speakerOnNode1(t, `{"tolerations": [`+tt.tolerations+`]}`)
			c.merge(objectKey{Kind: "Node", Name: tt.node}, `{"spec": {"taints": [`+tt.taint+`]}}`)
			if tt.resumed {
				c.must(c.changeRelease("pending-upgrade", "deployed", c.store, []string{sideBySideFlag}))
			}
			if tt.sharedFRR {
				c.objects[objectKey{"FRRConfiguration", "lb", "mine"}] =
					`{"kind": "FRRConfiguration", "metadata": {"name": "mine", "namespace": "lb"}}`
			}
			m := MetalLB{Cluster: c.cluster(), Options: Options{Goal: tt.goal, Saved: filepath.Join(t.TempDir(), "saved.yaml")}}
			_, err := m.Plan(t.Context(), io.Discard)
			if tt.want == "" {
				c.must(err)
			} else if !strings.Contains(fmt.Sprint(err), "nothing was changed:\n"+tt.want) {
				t.Errorf("got error %v, want %q", err, tt.want)
			}
		})
	}
}

func TestPortCheckKnowsMetalLBsPorts(t *testing.T) {
	t.Parallel()
	const (
		labels   = `{"name": "METALLB_ML_LABELS", "value": "app=metallb"}`
		moved    = `{"name": "METALLB_ML_BIND_PORT", "value": "7947"}`
		declared = `"ports": [{"containerPort": 9120}, {"name": "memberlist-tcp", "containerPort": 7946}]`
	)
	for _, tt := range []struct{ name, fields, want string }{
		{"defaults", declared + `, "env": [` + labels + `]`, "9120/tcp 17472/tcp 7946/tcp 7946/udp"},
		{"undeclared", `"env": [` + labels + `]`, "17472/tcp 7946/tcp 7946/udp"},
		{"moved, but still declared", declared + `, "env": [` + labels + `,` + moved + `]`, "9120/tcp 17472/tcp 7947/tcp 7947/udp"},
		{"flags", `"args": ["--ml-labels=a=b", "--ml-bindport=7948", "--health-probe-port=8080"]`, "8080/tcp 7948/tcp 7948/udp"},
		{"no memberlist", declared, "9120/tcp 17472/tcp"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := speakerOnNode1(t, `{"containers": [{"name": "speaker", `+tt.fields+`}]}`)
			m := MetalLB{Cluster: c.cluster(), Options: Options{Saved: filepath.Join(t.TempDir(), "saved.yaml")}}
			var got string
			m.CheckOnNodes = func(_ context.Context, _ string, _ []byte, held preflight.NodePorts) error {
				got = fmt.Sprint(held["node1"], held["node3"])
				return nil
			}
			_, err := m.Plan(t.Context(), io.Discard)
			c.must(err)
			if want := "[" + tt.want + "] []"; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}
