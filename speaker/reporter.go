// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/failover"
	"github.com/heraldlb/herald/speaker/report"
)

// A speaker writes its ConfigurationState stateBurst times at once, and then once in stateCost seconds. On overloaded machines,
// speakers miss each other all the time, and writing that would take the processor that they lack.
const (
	stateBurst = 10
	stateCost  = 5
)

// reporter is the report loop and the alarm loop.
type reporter struct {
	opts    Options
	cluster *kube.Cluster
	planned *atomic.Pointer[planned]
	engine  *failover.Engine
	drivers drivers
	metrics *telemetry.Metrics

	mu     sync.Mutex // guards the rest
	writer *kube.Writer
	budget pace.TokenBucket // in seconds: see stateCost
}

// sync is one round of either loop.
func (r *reporter) sync(ctx context.Context) (time.Duration, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.planned.Load()
	if p == nil {
		return 0, nil // the plan loop pokes once there is something to say
	}
	objs, err := r.cluster.ReadAll(ctx)
	if err != nil {
		return 0, err
	}
	node, ok := r.look()
	if !ok {
		return 0, ctx.Err()
	}
	who := status.Speaker{Node: model.NodeName(r.opts.NodeName), Namespace: r.opts.Namespace}
	who.Owners, who.Set = owners(objs.SpeakerPods, r.opts.PodName)
	writes, announced := report.Writes(who, objs, report.Plan{Snapshot: p.reading.Snapshot, Problems: p.problems, Plan: &p.plan}, &node, time.Now())
	r.metrics.Announced.Set(announced)
	var again time.Duration
	writes = slices.DeleteFunc(writes, func(w status.Write) bool {
		if _, own := w.Object.(*v1beta1.ConfigurationState); !own || r.budget.Take(time.Now(), stateCost) {
			return false
		}
		again = time.Second
		return true
	})
	return kube.Sooner(again, r.writer.Apply(ctx, writes).RequeueAfter), nil // what failed is logged, and comes up again
}

// look returns what this node does now. It reports false if the engine has ended. What changes meanwhile leads to another report.
func (r *reporter) look() (report.Node, bool) {
	n := report.Node{Links: r.drivers.Links.Snapshot(), BGPStatusLimit: r.opts.BGPStatusLimit}
	n.State.Port, n.State.ControlPlane = int32(r.opts.GossipBindPort), status.ControlPlane(r.drivers.controlPlane.Load())
	ok := r.engine.Query(func(m *election.Machine) {
		n.Status = m.Status()
		for _, l := range m.Interfaces() {
			if !l.Up {
				continue
			}
			n.State.Interfaces = append(n.State.Interfaces, l.Name)
			for _, a := range l.Addrs {
				if !a.IsSingleIP() && !a.Addr().IsLinkLocalUnicast() {
					n.State.Subnets = append(n.State.Subnets, a.Masked().String())
				}
			}
		}
	})
	slices.Sort(n.State.Interfaces)
	n.State.Rules, n.State.PreferredPrefixes = r.drivers.rules.Status(), status.Prefixes(r.drivers.prefixes.Preferred())
	n.State.Leases = map[string][]v1beta1.Lease{}
	for pool, leases := range r.drivers.leases.Requested() { // into another map
		n.State.Leases[pool] = status.Leases(leases)
	}
	n.State.SecondarySubnets, n.State.StrictRPFSubnets = report.SecondarySubnets(n.Links, n.State.Interfaces, netlink.StrictReversePath)
	// After the Status: an engine that has settled has given the responder its addresses.
	if n.L2 = r.drivers.Responder.State(); len(n.L2.Conflicts) > 0 {
		ok = r.engine.Query(func(m *election.Machine) { n.NodesByMAC = m.NodesByMAC() })
	}
	routed := r.drivers.router.State()
	n.Routes, n.Sessions = routed.Desired, status.Sessions{States: routed.Sessions, BFD: routed.BFD, Waiting: routed.Waiting}
	return n, ok
}
