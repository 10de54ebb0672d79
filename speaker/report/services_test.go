// SPDX-License-Identifier: Apache-2.0

package report_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/testing/announcedtest"
	"github.com/heraldlb/herald/internal/testing/seeds"
	"github.com/heraldlb/herald/speaker/announced"
	"github.com/heraldlb/herald/speaker/report"
)

// reportingNode is a node with its status objects. Some of its writes are lost.
type reportingNode struct {
	*announcedtest.History
	node    report.Node
	reach   report.Reach
	tables  snapshot.Tables
	created int
}

func newReportingNode(seed uint64) *reportingNode {
	n := &reportingNode{History: announcedtest.New(seed)}
	n.node = report.Node{HealthChecks: true, HasKubeProxy: true, BGPStatusLimit: 2}
	n.node.State.Interfaces = []string{"eth0", "eth1"}
	n.node.Interfaces = []netlink.Device{{Name: "eth0", Index: 2}, {Name: "eth1", Index: 3}}
	return n
}

func speaker() status.Speaker {
	return status.Speaker{Node: announcedtest.Node, Owners: []metav1.OwnerReference{{Kind: "Pod", Name: "herald-12345"}}}
}

func inputFor(s announced.State, node report.Node, tables snapshot.Tables) report.Input {
	node.L2.VIPs = s.L2
	node.Routes.Services = s.BGP
	return report.Input{Self: speaker(), Plan: &s.Plan, Node: &node, Tables: tables}
}

func (n *reportingNode) changeAtRandom() {
	switch n.IntN(25) {
	case 0:
		n.node.Sysctls.Interfaces = map[string]netlink.InterfaceSysctls{}
		for _, name := range n.Some("eth0", "eth1") {
			n.node.Sysctls.Interfaces[name] = netlink.InterfaceSysctls{RPFByAll: true, ForwardingOff: [2]string{name}}
		}
	case 1:
		n.node.UnmonitoredInterfaces = n.Some("eth0", "eth1")
	case 2, 3:
		n.node.L2.Conflicts = []l2.Conflict{{Address: n.IP(), MAC: l2.MAC{byte(n.IntN(2))}}}[:n.IntN(2)]
	case 4:
		n.reach = []report.Reach{nil, {}, {2: netlink.ReachesRemote, 3: netlink.ReachesRemote}}[n.IntN(3)]
	case 5, 6:
		n.node.Synced = n.IntN(5) > 0
	case 7: // somebody deletes a report
		for name := range n.tables.L2Statuses.Keys() {
			n.tables.L2Statuses = n.tables.L2Statuses.With(name, nil)
			break
		}
	case 8: // MetalLB comes or goes
		meta := metav1.ObjectMeta{
			Name:            "metallb",
			Labels:          map[string]string{api.LabelNode: string(announcedtest.Node)},
			OwnerReferences: []metav1.OwnerReference{{Kind: "Pod", Name: "metallb-12345"}},
		}
		obj := []*v1beta1.ServiceBGPStatus{{ObjectMeta: meta}, nil, nil}[n.IntN(3)]
		n.tables.BGPStatuses = n.tables.BGPStatuses.With(snapshot.Name{Name: meta.Name}, obj)
	default:
		n.Step()
	}
}

// apply carries out a write of a report about a Service.
func (n *reportingNode) apply(w status.Write) {
	switch obj := w.Object.(type) {
	case *v1beta1.ServiceL2Status:
		n.tables.L2Statuses = written(n, n.tables.L2Statuses, obj, w.Delete)
	case *v1beta1.ServiceBGPStatus:
		n.tables.BGPStatuses = written(n, n.tables.BGPStatuses, obj, w.Delete)
	}
}

func written[T snapshot.TableObject](n *reportingNode, t snapshot.Table[T], obj T, deleted bool) snapshot.Table[T] {
	if deleted {
		var none T
		return t.With(snapshot.NameOf(obj), none)
	}
	n.created++
	obj.SetName(fmt.Sprint("report", n.created))
	return t.With(snapshot.NameOf(obj), obj)
}

func describe(writes []status.Write) (lines []string) {
	for _, w := range writes {
		lines = append(lines, fmt.Sprintf("%T %s delete=%t %s", w.Object, w.Object.GetName(), w.Delete, w.Patch))
	}
	return lines
}

// TestReporterEqualsNewOne compares the writes of a Reporter that follows a random history with those of a new one. A
// report covers up to three changes.
func TestReporterEqualsNewOne(t *testing.T) {
	t.Parallel()
	created := 0
	for seed := range seeds.Range(t, 60) {
		n := newReportingNode(seed)
		var following report.Reporter
		for step := range 100 {
			for range n.IntN(4) {
				n.changeAtRandom()
			}
			var fresh report.Reporter
			following.Update(inputFor(n.State, n.node, n.tables))
			fresh.Update(inputFor(n.State, n.node, n.tables))
			got, want := following.Writes(n.reach, time.Unix(0, 0)), fresh.Writes(n.reach, time.Unix(0, 0))
			if diff := cmp.Diff(describe(want), describe(got)); diff != "" || following.NeedsReach() != fresh.NeedsReach() {
				t.Fatalf("seed %d, step %d: NeedsReach or the writes differ (-want +got):\n%s", seed, step, diff)
			}
			for _, w := range got {
				if n.IntN(4) > 0 {
					n.apply(w)
				}
			}
		}
		created += n.created
	}
	if created < 1000 {
		t.Errorf("the histories have created only %d reports", created)
	}
}

//nolint:paralleltest // it counts the allocations of the whole process
func TestReportCostsWhatHasChanged(t *testing.T) {
	allocations := func(services int) float64 {
		n := newReportingNode(0)
		n.node.Synced = true
		n.State = announcedtest.Large(services)
		var r report.Reporter
		reconcile := func() {
			r.Update(inputFor(n.State, n.node, n.tables))
			for _, w := range r.Writes(nil, time.Time{}) {
				n.apply(w)
			}
		}
		reconcile()
		return testing.AllocsPerRun(50, func() {
			services++
			n.State = announcedtest.With(n.State, announcedtest.Service(services))
			reconcile()
		})
	}
	if small, large := allocations(100), allocations(10_000); large > 1.5*small {
		t.Errorf("a new Service takes %.0f allocations with 100 Services, and %.0f with 10,000", small, large)
	}
}
