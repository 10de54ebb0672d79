// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/ipam/dynamic"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/testing/churn"
	"github.com/heraldlb/herald/internal/testing/fake"
	"github.com/heraldlb/herald/speaker/failover"
)

// TestDaemonEqualsPlainPlanners edits objects of every kind at random. The speaker watches them, and plans only what
// has changed. It must decide the same as Build and Plan do from the complete objects.
func TestDaemonEqualsPlainPlanners(t *testing.T) {
	t.Parallel()
	churn.Run(t, 30, func(t *testing.T, c *churn.Cluster) {
		r := startPlanner(t, c)
		opts := r.opts.Options
		opts.FollowController = true
		for range 100 {
			outdated := c.OneIn(20)
			if r.outdated.Swap(outdated) != outdated {
				r.notify.plan.Notify()
			}
			if c.OneIn(2) {
				allocate(c, r.opts.Options)
			}
			c.Step()
			objs := c.Objects()
			objs.ConfigurationStates = nil        // a speaker does not read those of other nodes
			objs.DeletedPools = r.deleted.deleted // they depend on the past, and have tests of their own
			snap, _ := snapshot.Build(objs, opts)
			plan := announce.Plan(&snap, churn.Node)

			p := r.planned.Load()
			wantSameInput(t, &r.opts, objs, outdated, p.input)
			churn.WantEqual(t, "the configuration", neededConfig(snap), neededConfig(*p.units.Config))
			wantSameServices(t, &snap, p.services)
			wantSamePlan(t, &snap, &plan, p.units)
			wantSameRoutes(t, &snap, &plan, p.units)
			wantSameEngineInput(t, &snap, &plan, &r.engineInput)
		}
		// A periodic full plan may have corrected a mistake just before a comparison.
		churn.WantEqual(t, "corrected differences", 0, testutil.ToFloat64(r.metrics.Client.PlanDifferences))
	})
}

// startPlanner runs the planReconciler of a speaker, with its caches and watches.
func startPlanner(t *testing.T, c *churn.Cluster) *planReconciler {
	t.Helper()
	o := Options{
		Options:        snapshot.Options{Namespace: churn.Namespace, DrainOnCordon: c.OneIn(2)},
		NodeName:       churn.Node,
		GossipLabels:   churn.SpeakerLabel,
		GossipBindAddr: "198.51.100.11",
		GossipBindPort: 7946,
		NetAdmin:       true,
		L2AnswerPing:   true,
	}
	log := slog.New(slog.DiscardHandler)
	mgr, objects, err := newManager(c.Config(), o, log)
	if err != nil {
		t.Fatal(err)
	}
	d := drivers{
		Drivers: failover.Drivers{
			Gossip:     new(fake.Network).Join(churn.Node),
			Interfaces: fake.NewInterfaces(),
			Responder:  &fake.Responder{},
		},
		nodePorts:      servingPorts{},
		successorPorts: servingPorts{},
	}
	s, err := newSpeaker(o, mgr, objects, d, newSignals(), log)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.planner.SetupWithManager(mgr); err != nil {
		t.Fatal(err)
	}
	churn.Start(t, mgr)
	return s.planner
}

// allocate does the work of the controller: it assigns IPs, and accepts the configuration.
func allocate(c *churn.Cluster, opts snapshot.Options) {
	objs := c.Objects()
	snap, problems, accepted := snapshot.BuildAndAccept(objs, opts)
	options := status.ControllerOptions{Namespace: opts.Namespace, Now: c.Now, Pools: snap.Pools, Accepted: accepted}
	c.Apply(status.Controller(objs, dynamic.Plan(snap).Result, problems, options))
}

// wantSameInput compares the rest of the input with what a new follower makes of the complete objects.
func wantSameInput(t *testing.T, opts *Options, objs snapshot.Objects, outdated bool, got planInput) {
	t.Helper()
	f := inputFollower{opts: opts}
	f.update(snapshot.Tables{}.AddTo(objs), snapshot.Tables{})
	want := f.input
	want.Outdated = outdated
	for _, in := range []*planInput{&want, &got} {
		in.Snapshot = nil
		in.Services = model.Services{}
	}
	churn.WantEqual(t, "the input", want, got)
}

// neededConfig clears what a speaker does not keep. If its plan depends on any of that, the other comparisons fail.
func neededConfig(s model.Snapshot) model.Snapshot {
	s.Services = nil
	s.Namespaces = nil
	s.Reservations = nil
	s.Occupied = nil
	s.Listings = nil
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Nodes {
		s.Nodes[i].Labels = nil
		s.Nodes[i].Annotations = nil
	}
	return s
}

// wantSameServices compares all fields of the Services, except for those that a speaker is known not to need.
func wantSameServices(t *testing.T, snap *model.Snapshot, services model.Services) {
	t.Helper()
	needed := func(all []model.Service) (reduced []model.Service) {
		for _, svc := range all {
			reduced = append(reduced, neededOfService(svc))
		}
		return reduced
	}
	churn.WantEqual(t, "the Services", needed(snap.Services), needed(snap.WithServices(services).Services))
}

func neededOfService(svc model.Service) model.Service {
	svc.Foreign = false
	svc.Records = slices.Clone(svc.Records)
	for i := range svc.Records {
		svc.Records[i].Since = time.Time{}
		svc.Records[i].External = false
	}
	if !svc.Local && len(svc.Endpoints) > 0 {
		svc.Endpoints = []model.NodeEndpoints{{Count: 1}}
	}
	if svc.Egress != nil {
		svc.Egress = new(*svc.Egress)
		svc.Egress.Pods = nil
		if !svc.Local { // the request is refused
			svc.Egress.LocalPodIPs = nil
		}
	}
	return svc
}

func wantSamePlan(t *testing.T, snap *model.Snapshot, plan *announce.Result, units *announce.Units) {
	t.Helper()
	var groups []announce.Group
	for g := range units.Groups.Values() {
		groups = append(groups, *g)
	}
	churn.WantEqual(t, "the groups", plan.Groups, groups)
	for i := range snap.Services {
		key := snap.Services[i].Key
		churn.WantEqual(t, "the decisions about "+key.String(),
			churn.Decisions(plan, key, snap.Nodes), churn.Decisions(units.Of(key), key, snap.Nodes))
	}
}

func wantSameRoutes(t *testing.T, snap *model.Snapshot, plan *announce.Result, units *announce.Units) {
	t.Helper()
	var routes, terminating []announce.Announcement
	for vip := range units.VIPs.Values() {
		routes = append(routes, vip.BGP...)
		terminating = append(terminating, vip.TerminatingBGP...)
	}
	churn.WantEqual(t, "the routes", byIP(plan.BGP), routes)
	churn.WantEqual(t, "the terminating routes", byIP(plan.TerminatingBGP), terminating)
	churn.WantEqual(t, "the sessions", sessionsOf(snap, routes), sessionsOf(units.Config, routes))
}

func byIP(routes []announce.Announcement) []announce.Announcement {
	compare := func(a, b announce.Announcement) int { return a.Address.Compare(b.Address) }
	return slices.SortedStableFunc(slices.Values(routes), compare)
}

func sessionsOf(config *model.Snapshot, routes []announce.Announcement) []bgp.Session {
	resolver := bgp.Resolver{Node: churn.Node}
	resolved := resolver.Resolve(config, func() []bgp.Gateway { return nil }, nil)
	secret := func(string) (password bgp.Password, err error) { return password, nil }
	return bgp.Plan(resolved, churn.Node, routes, bgp.Inputs{Secret: secret}).Sessions
}

func wantSameEngineInput(t *testing.T, snap *model.Snapshot, plan *announce.Result, in *engineInput) {
	t.Helper()
	var want engineInput
	want.setNodes(snap.Nodes)
	churn.WantEqual(t, "the nodes", want.nodes, in.nodes)
	churn.WantEqual(t, "the IPs of the nodes", want.nodeIPs, in.nodeIPs)

	local := map[netip.Addr]uint16{}
	for ip := range in.localVIPs.Keys() {
		local[ip] = in.units.VIPs.Get(ip).HealthPort
	}
	churn.WantEqual(t, "the local VIPs", plan.LocalVIPs(), local)

	var inGroups []netip.Addr
	for i := range plan.Groups {
		inGroups = append(inGroups, plan.Groups[i].Addresses...)
	}
	slices.SortFunc(inGroups, netip.Addr.Compare)
	churn.WantEqual(t, "the VIPs that answer ping", inGroups, slices.Collect(in.l2VIPs.Keys()))
}
