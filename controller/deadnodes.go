// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// probeTimeout is how long a node has to answer a probe.
	probeTimeout = 400 * time.Millisecond
	// handshakeTime is added to probeTimeout if the probe requires a TLS response from the kubelet.
	handshakeTime = 600 * time.Millisecond
	// recheckInterval is the time between two reconciles while a node is dead, or seems to be.
	recheckInterval = time.Second
	// maxProbePasses bounds how often one reconcile plans and probes. It may take several passes, because more nodes
	// may fail while the first ones are probed.
	maxProbePasses = 5
	// podPatchTimeout bounds the request that patches one Pod.
	podPatchTimeout = 5 * time.Second
	// podPatchConcurrency is how many Pods are patched at a time.
	podPatchConcurrency = 16
)

// nodesByName indexes the Nodes of a snapshot.
type nodesByName map[model.NodeName]*corev1.Node

// deadNodeReconciler marks the Pods of dead nodes not ready, and restores them when the nodes recover:
//
//	cache -> snapshot.DeadNodes -> deadnode.Plan -> probe -> deadnode.Plan -> Pods
//
// A node is dead if speakers report it unreachable, and this replica's probes of its kubelet port fail too.
// Marking its Pods takes them out of their Services sooner than Kubernetes would.
//
// The reconciler runs on every replica, because the leader may be on the node that fails.
type deadNodeReconciler struct {
	cache  *kube.Cache
	client client.Client
	events record.EventRecorder
	// elected is closed when this replica has become the leader.
	elected <-chan struct{}
	opts    Options
	log     *slog.Logger
	// probe is probeNode, except in tests.
	probe func(ctx context.Context, node *corev1.Node, timeout time.Duration, needsKubelet bool) bool

	history deadnode.History
	// lastEvent holds the reason of the last event about each dead node, so that it is not repeated.
	lastEvent map[model.NodeName]reason.Code
}

// SetupWithManager registers the reconciler. It watches only what the speakers report about each other.
func (r *deadNodeReconciler) SetupWithManager(mgr ctrl.Manager) error {
	options := kube.Pace{}.Options()
	options.NeedLeaderElection = new(false)
	return ctrl.NewControllerManagedBy(mgr).
		Named("deadnodes").
		WithOptions(options).
		WatchesRawSource(r.cache.Source([]client.Object{&v1beta1.ConfigurationState{}}, 0)).
		Complete(r)
}

// Reconcile implements reconcile.Reconciler.
func (r *deadNodeReconciler) Reconcile(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
	started := time.Now()
	plan, nodes, err := r.plan(ctx)
	now := time.Now()
	r.history.RecordSilent(plan.Silent, now) // after an error, this resets the timers: nothing was probed
	if err != nil {
		return kube.Result(0, err)
	}
	results := r.patchPods(ctx, &plan, now)
	for i, change := range plan.Changes {
		err = errors.Join(err, r.finishChange(nodes[change.Node], change, results[i], now))
	}
	maps.DeleteFunc(r.history, func(node model.NodeName, _ deadnode.NodeHistory) bool { return nodes[node] == nil })
	if plan.Recheck {
		return kube.Result(max(recheckInterval-time.Since(started), time.Nanosecond), err)
	}
	clear(r.lastEvent)
	return kube.Result(0, err)
}

// leading reports whether this replica is the leader.
func (r *deadNodeReconciler) leading() bool {
	select {
	case <-r.elected:
		return true
	default:
		return false
	}
}

// plan runs deadnode.Plan and the probes that it asks for, until it asks for no more. It also returns the Nodes of the
// last snapshot.
func (r *deadNodeReconciler) plan(ctx context.Context) (plan deadnode.Result, nodes nodesByName, err error) {
	kinds := []client.Object{
		&corev1.Node{},
		&corev1.Service{},
		&discoveryv1.EndpointSlice{},
		&v1beta1.ConfigurationState{},
	}
	reached := map[model.NodeName]bool{}
	for range maxProbePasses {
		objs, err := kube.Read(ctx, r.client, kinds)
		if err != nil {
			return deadnode.Result{}, nil, err
		}
		nodes = make(nodesByName, len(objs.Nodes))
		for _, node := range objs.Nodes {
			nodes[model.NodeName(node.Name)] = node
		}
		snap := snapshot.DeadNodes(objs, r.opts.Options, time.Now())
		snap.Reached = reached
		snap.History = r.history
		plan = deadnode.Plan(&snap)
		if len(plan.Probe) == 0 {
			break
		}
		for i, answered := range r.probeAll(ctx, &plan, nodes) {
			reached[plan.Probe[i]] = answered
		}
	}
	return plan, nodes, nil
}

// probeAll probes the nodes of plan.Probe concurrently. The result is parallel to that. A node that does not exist
// cannot be shown to be dead, so it counts as reached.
func (r *deadNodeReconciler) probeAll(ctx context.Context, plan *deadnode.Result, nodes nodesByName) []bool {
	timeout := probeTimeout
	if !r.leading() {
		timeout *= 2 // the leader acts first, so a standby has work only if the leader was on the dead node
	}
	reached := make([]bool, len(plan.Probe))
	var probes sync.WaitGroup
	for i, name := range plan.Probe {
		probes.Go(func() {
			reached[i] = nodes[name] == nil || r.probe(ctx, nodes[name], timeout, plan.NeedsKubelet[name])
		})
	}
	probes.Wait()
	return reached
}

// patchResult is the result of patching one Pod.
type patchResult struct {
	// version is the Pod's new resource version. It is empty if the Pod must not be restored: it was deleted, somebody
	// else has changed it, or it was not ready anyway.
	version string
	// err is nil if the Pod needs no further attempt.
	err error
}

// patchPods applies a plan, several Pods at a time. The result is parallel to plan.Changes and their Pods.
func (r *deadNodeReconciler) patchPods(ctx context.Context, plan *deadnode.Result, now time.Time) [][]patchResult {
	results := make([][]patchResult, len(plan.Changes))
	for i, change := range plan.Changes {
		results[i] = make([]patchResult, len(change.Pods))
	}
	var g errgroup.Group
	g.SetLimit(podPatchConcurrency)
	for _, index := range plan.WriteOrder() {
		change := &plan.Changes[index.Change]
		g.Go(func() error {
			results[index.Change][index.Pod] = r.patchPod(ctx, change, change.Pods[index.Pod], now)
			return nil
		})
	}
	_ = g.Wait() // the errors are in results
	return results
}

// patchPod marks one Pod of a change not ready, or ready again. A Pod is restored only if it still has the resource
// version from when it was marked, so that a newer status from the kubelet is not overwritten.
func (r *deadNodeReconciler) patchPod(
	ctx context.Context,
	change *deadnode.Change,
	pod deadnode.Pod,
	now time.Time,
) patchResult {
	ctx, cancel := context.WithTimeout(ctx, podPatchTimeout)
	defer cancel()
	markedVersion := r.history[change.Node].Marked[pod]
	patch := status.PodReady(pod, markedVersion, change.Alive, change.Node, now)
	obj := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}}
	err := r.client.Status().Patch(ctx, obj, client.RawPatch(types.StrategicMergePatchType, patch))

	var result patchResult
	if wouldBeReady(obj) {
		result.version = obj.ResourceVersion
	}
	if !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
		result.err = err
	}
	return result
}

// wouldBeReady reports whether the kubelet would consider a Pod ready. With publishNotReadyAddresses, a Service's
// endpoints include Pods that are not.
func wouldBeReady(pod *corev1.Pod) bool {
	missing := []corev1.PodConditionType{corev1.ContainersReady}
	for _, gate := range pod.Spec.ReadinessGates {
		missing = append(missing, gate.ConditionType)
	}
	for _, c := range pod.Status.Conditions {
		if c.Status == corev1.ConditionTrue {
			missing = slices.DeleteFunc(missing, func(t corev1.PodConditionType) bool { return t == c.Type })
		}
	}
	return len(missing) == 0
}

// finishChange records the results of a change in the history. It sends an event if all Pods were patched, and returns
// the first error otherwise.
func (r *deadNodeReconciler) finishChange(
	node *corev1.Node,
	change deadnode.Change,
	results []patchResult,
	now time.Time,
) error {
	var err error
	versions := map[deadnode.Pod]string{}
	for i, result := range results {
		if result.err != nil {
			err = cmp.Or(err, result.err)
			continue
		}
		versions[change.Pods[i]] = result.version
	}
	// Marked Pods are recorded even if others have failed. A recovery is recorded only when it is complete, so that it
	// is tried again.
	if err == nil || !change.Alive {
		r.history.Record(change, versions, now)
	}
	if err != nil {
		return fmt.Errorf("mark Pods of node %s (alive: %t): %w", change.Node, change.Alive, err)
	}
	r.sendEvent(node, change.Why)
	return nil
}

// sendEvent sends an event about a node if the reason has changed. Any replica sends NodeDead and NodeRecovered, which
// report what it has done. Only the leader sends the reasons for doing nothing.
func (r *deadNodeReconciler) sendEvent(node *corev1.Node, why reason.Reason) {
	name := model.NodeName(node.Name)
	if r.lastEvent[name] == why.Code {
		return
	}
	acted := why.Code == reason.NodeDead || why.Code == reason.NodeRecovered
	if !acted && !r.leading() {
		return
	}
	r.lastEvent[name] = why.Code
	eventType := corev1.EventTypeWarning
	if why.Good() {
		eventType = corev1.EventTypeNormal
	}
	r.log.Info("dead node", telemetry.KeyNode, name, "reason", why.Code, "message", why.Text)
	about := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node.Name, UID: node.UID}}
	r.events.Event(about, eventType, string(why.Code), why.Text)
}
