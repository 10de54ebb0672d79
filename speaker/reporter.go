// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/lb"
	"github.com/heraldlb/herald/internal/core/ownership"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/failover"
	"github.com/heraldlb/herald/speaker/report"
)

// reporter is the report loop and the alarm loop.
type reporter struct {
	opts    Options
	cluster *kube.Cluster
	planned *atomic.Pointer[planned]
	engine  *failover.Engine
	drivers drivers
	metrics *telemetry.Metrics

	mu     sync.Mutex // guards writer
	writer *kube.Writer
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
	who := status.Speaker{Node: lb.NodeName(r.opts.NodeName), Namespace: r.opts.Namespace, Owners: ownPod(objs.SpeakerPods, r.opts.PodName)}
	writes, announced := report.Writes(who, objs, report.Plan{Snapshot: p.reading.Snapshot, Problems: p.problems, Plan: &p.plan}, &node, time.Now())
	r.metrics.Announced.Set(announced)
	return r.writer.Apply(ctx, writes).Again, nil // what failed is logged, and comes up again
}

// look returns what this node does now. It reports false if the engine has ended. What changes meanwhile leads to another report.
func (r *reporter) look() (report.Node, bool) {
	n := report.Node{L2: r.drivers.Responder.State(), Links: r.drivers.Links.Snapshot()}
	n.Says.Port = int32(r.opts.GossipBindPort)
	ok := r.engine.Query(func(m *ownership.Machine) {
		if n.Status = m.Status(); len(n.L2.Conflicts) > 0 {
			n.Stations = m.Stations()
		}
		for _, l := range m.Links() {
			if !l.Up {
				continue
			}
			n.Says.Interfaces = append(n.Says.Interfaces, l.Name)
			for _, a := range l.Addrs {
				if !a.IsSingleIP() && !a.Addr().IsLinkLocalUnicast() {
					n.Says.Networks = append(n.Says.Networks, a.Masked().String())
				}
			}
		}
	})
	slices.Sort(n.Says.Interfaces)
	routed := r.drivers.router.State()
	n.Routes, n.Sessions, n.BFD = routed.Wanted, routed.Sessions, routed.BFD
	return n, ok
}
