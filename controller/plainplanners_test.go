// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/memory"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/internal/testing/churn"
)

// TestDaemonEqualsPlainPlanners edits objects of every kind at random. The controller reads them through its cache, and
// plans only what has changed. It must decide the same as Build and Plan do from the complete objects.
func TestDaemonEqualsPlainPlanners(t *testing.T) {
	t.Parallel()
	churn.Run(t, 20, func(t *testing.T, c *churn.Cluster) {
		opts := Options{Options: snapshot.Options{Namespace: churn.Namespace, DrainOnCordon: c.OneIn(2)}}
		mgr, objects, err := kube.NewManager(c.Config(), kube.ManagerOptions{
			Options: manager.Options{Cache: cache.Options{ByObject: kube.ControllerSelection(opts.Namespace)}},
			Log:     discard(),
		})
		if err != nil {
			t.Fatal(err)
		}
		churn.Start(t, mgr)
		allocation := newAllocationCheck(objects, opts)
		announcements := newAnnouncementCheck(objects, opts)
		for range 100 {
			c.Step()
			if c.OneIn(5) {
				continue // the reconcilers skip this version
			}
			writes := slices.Concat(allocation.run(t, c), announcements.run(t, c))
			c.Apply(writes)
			synctest.Wait()
		}
	})
}

// allocationCheck compares the allocationReconciler with a plan of the whole cluster.
type allocationCheck struct {
	daemon *allocationReconciler
	// memory and missingReports are the only state of the plain side.
	memory         *memory.Memory
	missingReports dynamic.MissingReports
}

func newAllocationCheck(objects *kube.Cache, opts Options) *allocationCheck {
	const remember = 20 * time.Second
	r := &allocationReconciler{
		cache:    objects,
		writer:   &fakeCluster{},
		opts:     opts,
		memory:   memory.New(remember, &memoStore{}),
		caughtUp: true,
	}
	r.planner = r.newPlanner()
	return &allocationCheck{daemon: r, memory: memory.New(remember, &memoStore{})}
}

// run compares the writes of one reconcile, and returns them.
func (a *allocationCheck) run(t *testing.T, c *churn.Cluster) []status.Write {
	t.Helper()
	in, err := a.daemon.read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	in.now = c.Now
	in.memos = a.daemon.memory.Track(in.services, c.Now)
	writes := a.daemon.planner.plan(in).writes
	churn.WantEqual(t, "allocation", describeWrites(a.plainWrites(c.Objects(), c.Now)), describeWrites(writes))
	return writes
}

func (a *allocationCheck) plainWrites(objs snapshot.Objects, now time.Time) []status.Write {
	snap, problems, accepted := snapshot.BuildAndAccept(objs, a.daemon.opts.Options)
	snap.Remembered = a.memory.Update(objs.Services, now)
	plan := dynamic.Plan(snap)
	pools := snap.Pools
	if dynamic.InUse(&snap) {
		reports, _ := a.missingReports.Await(snap.Nodes, snapshot.SpeakerObservations(objs), now)
		pools, _ = dynamic.Next(&snap, &plan, reports, now)
	}
	options := status.ControllerOptions{Namespace: churn.Namespace, Now: now, Pools: pools, Accepted: accepted}
	return status.Controller(objs, plan.Result, problems, options)
}

// announcementCheck compares the announcementReconciler with the plain planners. Its writes also depend on how long a
// state has lasted, so it compares those with a second reconciler, which evaluates all complete objects each time.
type announcementCheck struct{ daemon, afresh announcementReconciler }

func newAnnouncementCheck(objects *kube.Cache, opts Options) *announcementCheck {
	return &announcementCheck{
		daemon: announcementReconciler{cache: objects, opts: opts, rewordings: newRewordingBudget()},
		afresh: announcementReconciler{opts: opts, rewordings: newRewordingBudget()},
	}
}

// run compares the decisions of one reconcile, and returns its writes.
func (a *announcementCheck) run(t *testing.T, c *churn.Cluster) []status.Write {
	t.Helper()
	objs, tables, err := a.daemon.cache.Read(t.Context(), allKinds())
	if err != nil {
		t.Fatal(err)
	}
	decided := a.daemon.decide(objs, tables, c.Now)

	all := c.Objects()
	all.NodePods = nil // only speakers read them
	objs, tables = splitTables(all, snapshot.Tables{})
	inFull, differences := a.afresh.decideAfresh(objs, tables, c.Now)
	churn.WantEqual(t, "the differences that the periodic full plan reports", nil, differences)
	churn.WantEqual(t, "announcements", effectsOf(&a.afresh, inFull), effectsOf(&a.daemon, decided))

	snap, _ := snapshot.Build(all, a.daemon.opts.Options)
	plan := announce.Plan(&snap, "")
	live := a.afresh.inputs.reports.live
	outcomes := plan.Outcomes(live).For(&plan, snapshot.L2Reports(all.L2Statuses))
	for i := range snap.Services {
		svc := &snap.Services[i]
		followed := a.daemon.inputs.service(svc.Key)
		churn.WantEqual(t, "the outcomes of "+svc.Key.String(),
			outcomesOf(outcomes, svc, snap.Nodes, live),
			outcomesOf(followed.outcomes, followed.Service, snap.Nodes, live))
	}
	return decided.writes
}

// outcomesOf returns all that the conditions of a Service are made from.
func outcomesOf(o *announce.Outcomes, svc *model.Service, nodes []model.Node, live *announce.Reports) []any {
	all := churn.Decisions(o.Result, svc.Key, nodes)
	for _, part := range o.Parts(svc.Key) {
		all = append(all, o.Outcome(part, announce.Announcer{LastOwner: svc.Owner}))
	}
	return append(all, o.Unanswered(svc.Key), o.Egress(svc, live.Speakers))
}

// effectsOf returns a description of all that a reconciler has decided.
func effectsOf(r *announcementReconciler, decided *announcementWrites) []string {
	unhealthy := r.health.unhealthyNodes()
	slices.SortFunc(unhealthy, func(a, b telemetry.UnhealthyNode) int { return strings.Compare(a.Node, b.Node) })
	effects := []string{fmt.Sprint(decided.requeueAfter, unhealthy, r.health.unansweredServices())}
	for _, w := range decided.writes {
		effects = append(effects, fmt.Sprint(w.Object.GetName(), w.Delete, string(w.Patch), w.Events))
	}
	for _, e := range r.health.takeEvents() {
		effects = append(effects, fmt.Sprint(e.about.GetName(), e.Event))
	}
	return append(effects, fmt.Sprint(r.health.owners), fmt.Sprint(slices.Collect(r.inputs.unreachable.Values())))
}
