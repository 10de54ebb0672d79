// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/replication"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/kube/writer"
	"github.com/heraldlb/herald/internal/sleep"
	"github.com/heraldlb/herald/internal/telemetry"
	"github.com/heraldlb/herald/speaker/failover"
	"github.com/heraldlb/herald/speaker/report"
)

// alarmDebounce replaces announce.ReportDelay after a node has died, because the controller waits for this report to
// mark the Pods of that node not ready. It is also the shortest time between two reports.
const alarmDebounce = announce.ReportDelay / 4

// Writes of the ConfigurationState are rate limited: a burst of stateBurst, and then one in stateCost seconds. On
// overloaded hosts, speakers miss each other's heartbeats all the time, and reporting each change would add to the
// load.
const (
	stateBurst = 10
	stateCost  = 5
)

// kernelPollInterval is the time between two reads of the kernel state that changes without an event: the sysctls,
// and the routes while a report depends on them.
const kernelPollInterval = 5 * time.Second

// reportKinds are the kinds that a speaker writes. It reads back only its own objects.
func reportKinds() []client.Object {
	return []client.Object{
		&v1beta1.ConfigurationState{},
		&v1beta1.ServiceL2Status{},
		&v1beta1.ServiceBGPStatus{},
		&v1alpha1.BGPSession{},
	}
}

// reportReconciler brings the status objects of this node up to date.
type reportReconciler struct {
	cache  *kube.Cache
	writer *writer.Writer

	opts    Options
	notify  signals
	planned *atomic.Pointer[planned]
	saver   *saveReconciler
	engine  *failover.Engine
	gate    *gate
	drivers drivers
	metrics *telemetry.Metrics
	reports report.Reporter
	// sysctls is the last reading. It holds nil before the first report.
	sysctls atomic.Pointer[netlink.Sysctls]
	// budget limits the writes of the ConfigurationState. One token is a second; see stateCost.
	budget pace.TokenBucket
}

// SetupWithManager registers the reconciler and its watches. The speaker Pods need none: each plan triggers a report.
func (r *reportReconciler) SetupWithManager(mgr ctrl.Manager) error {
	if err := mgr.Add(manager.RunnableFunc(r.watchSysctls)); err != nil {
		return err
	}
	return ctrl.NewControllerManagedBy(mgr).
		Named("report").
		WithOptions(kube.Pace{Interval: alarmDebounce}.Options()).
		WatchesRawSource(r.cache.Source(reportKinds(), announce.ReportDelay)).
		WatchesRawSource(kube.Notifications(r.notify.report, announce.ReportDelay)).
		WatchesRawSource(kube.Notifications(r.notify.alarm, alarmDebounce)).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler.
func (r *reportReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	p := r.planned.Load()
	if p == nil || !p.input.Saved.IsZero() {
		return ctrl.Result{}, nil // a saved plan may be outdated; the first plan from the cluster triggers a report
	}
	// Until the drivers have applied the first plan, a report would delete the objects of the previous speaker.
	if wait := time.Until(p.firstAt.Add(announce.ReportDelay)); wait > 0 {
		return ctrl.Result{RequeueAfter: wait}, nil
	}
	objs, tables, err := r.cache.Read(ctx, append(reportKinds(), &corev1.Pod{}))
	if err != nil {
		return kube.Result(0, err)
	}
	node, ok := r.observe()
	if !ok {
		return ctrl.Result{}, nil // the speaker is shutting down
	}
	self := status.Speaker{Node: model.NodeName(r.opts.NodeName), Namespace: r.opts.Namespace}
	self.Owners, self.DaemonSet = owners(objs.HeraldPods, r.opts.PodName)
	in := report.Input{
		Self:     self,
		Objects:  objs,
		Tables:   tables,
		Plan:     p.units,
		Problems: p.input.Problems,
		Node:     &node,
	}
	r.reports.Update(in)
	var reach report.Reach
	if r.reports.NeedsReach() {
		reach, _ = netlink.IPv4Reach() // without it nothing is reported, and the next report tries again
	}
	writes := r.reports.Writes(reach, time.Now())
	r.metrics.Announced.SetFunc(in.Series)
	configErrors := status.SpeakerErrors(p.input.Problems, node.State.SecretErrors)
	r.metrics.Client.Rejected.Store(len(configErrors) > 0)
	writes, retryAfter := r.rateLimit(writes)
	if r.reports.NeedsReach() {
		retryAfter = pace.Sooner(retryAfter, kernelPollInterval)
	}
	outcome := r.writer.Apply(ctx, writes) // it logs failed writes, and asks for a retry
	return ctrl.Result{RequeueAfter: pace.Sooner(retryAfter, outcome.RequeueAfter)}, nil
}

// rateLimit drops the write of the ConfigurationState if its budget is used up. It then also returns when to retry.
func (r *reportReconciler) rateLimit(writes []status.Write) (allowed []status.Write, retryAfter time.Duration) {
	allowed = slices.DeleteFunc(writes, func(w status.Write) bool {
		_, isState := w.Object.(*v1beta1.ConfigurationState)
		return isState && !r.budget.Take(time.Now(), stateCost)
	})
	if len(allowed) < len(writes) {
		return allowed, announce.ReportDelay
	}
	return allowed, 0
}

// observe collects the current state of the engine and the drivers. It returns false if the engine has stopped. The
// parts are read one after the other; a change in between triggers another report.
func (r *reportReconciler) observe() (report.Node, bool) {
	n := report.Node{Interfaces: r.drivers.Interfaces.Snapshot(), BGPStatusLimit: r.opts.BGPStatusLimit}
	if ip := r.opts.bind().Addr(); isLost(ip, n.Interfaces) {
		n.State.LostIP = ip.String()
	}
	n.State.SaveError = r.saver.lastFailure()
	n.State.Port = int32(r.opts.GossipBindPort)
	n.State.ControlPlane = status.ControlPlane(r.drivers.controlPlane.Load())
	ok := r.engine.Query(func(m *election.Machine) {
		n.Status = m.Status()
		addInterfaces(&n.State, m.Interfaces())
	})
	n.State.Failover = status.Failover(r.opts.FailoverAfter, r.engine.Bonds())
	n.HealthChecks = r.opts.HealthChecks
	n.Unanswered = r.engine.Unanswered()
	gated := r.gate.status.Load()
	n.HasKubeProxy = gated.node.HasKubeProxy()
	n.State.DataPlane = string(gated.node.DataPlane)
	n.KubeProxyFault = gated.kubeProxyFault
	n.State.WaitingFor = prose.Strings(gated.overdue)
	n.Sysctls = r.sysctlsOf(n.State.Interfaces)
	for _, addState := range r.drivers.features.report {
		addState(&n.State)
	}
	n.State.SecondarySubnets, n.State.StrictRPFSubnets = report.SecondarySubnets(
		n.Interfaces, n.State.Interfaces, func(name string) bool { return n.Sysctls.Interfaces[name].StrictRPF })
	// Read this after n.Status: an engine that reports Synced has already passed its VIPs to the responder.
	n.L2 = r.drivers.Responder.Status()
	if len(n.L2.Conflicts) > 0 {
		ok = r.engine.Query(func(m *election.Machine) { n.NodesByMAC = m.NodesByMAC() })
	}
	bgpState := r.drivers.router.State()
	n.State.SecretErrors = bgpState.SecretErrors
	n.Routes = bgpState.Desired
	n.Sessions = status.Sessions{States: bgpState.Sessions, BFD: bgpState.BFD, Waiting: gated.waiting}
	return n, ok
}

// sysctlsOf returns the last reading of the sysctls, or a new one if that is about other interfaces. Reading them would
// be half of the cost of a report.
func (r *reportReconciler) sysctlsOf(interfaces []string) netlink.Sysctls {
	last := r.sysctls.Load()
	if last == nil || !slices.Equal(slices.Sorted(maps.Keys(last.Interfaces)), interfaces) {
		last = new(r.drivers.readSysctls(interfaces))
		r.sysctls.Store(last)
	}
	return *last
}

// watchSysctls keeps the reading of the sysctls current, and triggers a report if it changes. It returns nil when ctx
// ends.
func (r *reportReconciler) watchSysctls(ctx context.Context) error {
	for sleep.UntilTick(ctx, kernelPollInterval) {
		reported := r.sysctls.Load()
		if reported == nil {
			continue
		}
		current := r.drivers.readSysctls(slices.Collect(maps.Keys(reported.Interfaces)))
		if !current.Equal(reported) && r.sysctls.CompareAndSwap(reported, &current) {
			r.notify.report.Notify()
		}
	}
	return nil
}

// addInterfaces records the sorted names of the interfaces that are up, and the subnets of all interfaces, without host
// and link-local addresses.
func addInterfaces(state *v1beta1.ConfigurationStateStatus, interfaces []replication.NICRecord) {
	state.DownSubnets = map[string]string{}
	for _, iface := range interfaces {
		if iface.Up {
			state.Interfaces = append(state.Interfaces, iface.Name)
		}
		for _, a := range iface.Addrs {
			switch {
			case a.IsSingleIP(), a.Addr().IsLinkLocalUnicast():
			case iface.Up:
				state.Subnets = append(state.Subnets, a.Masked().String())
			default:
				state.DownSubnets[a.Masked().String()] = iface.Name
			}
		}
	}
	slices.Sort(state.Interfaces)
}

// isLost reports whether the node's interfaces are known, and none of them has the IP.
func isLost(ip netip.Addr, interfaces []netlink.Device) bool {
	return interfaces != nil && !slices.ContainsFunc(interfaces, func(iface netlink.Device) bool {
		return slices.ContainsFunc(iface.Addrs, func(p netip.Prefix) bool { return p.Addr() == ip })
	})
}
