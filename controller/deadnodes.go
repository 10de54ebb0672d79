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
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/internal/core/deadnode"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/kube/status"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// reachTime is how long the leader tries to reach a node. The other replicas try for longer: so the leader is first, and
	// they have something to do only if it was on the dead node.
	reachTime        = 400 * time.Millisecond
	standbyReachTime = 2 * reachTime
	// watchInterval is how often the controller looks again while a node is dead, or seems so.
	watchInterval = time.Second
	// patchTimeout bounds one request.
	patchTimeout = 5 * time.Second
	// asksAtMost bounds the plans of one round: more nodes may die while the controller tries to reach the first ones.
	asksAtMost = 5
	// podWriters is how many Pods are written at once.
	podWriters = 16
)

// deadNodes marks the Pods of dead nodes not ready, and restores them:
//
//	caches -> snapshot.DeadNodes -> deadnode.Plan -> reach -> deadnode.Plan -> Pods
//
// It runs on every replica, because the leader may be on the node that dies.
type deadNodes struct {
	opts    Options
	log     *slog.Logger
	leading func() bool
	cluster interface {
		// ReadAll returns a complete reading with the endpoints of all Services.
		ReadAll(ctx context.Context) (snapshot.Objects, error)
	}
	client interface {
		// PatchStatus patches the status of obj, and replaces obj with the result.
		PatchStatus(ctx context.Context, obj snapshot.Object, kind types.PatchType, patch []byte) error
	}
	events kube.Events
	reach  func(ctx context.Context, node *corev1.Node, limit time.Duration) bool

	history deadnode.History
	said    map[model.NodeName]reason.Code // the last event about each dead node
}

// sync is one round.
func (d *deadNodes) sync(ctx context.Context) (time.Duration, error) {
	reached := map[model.NodeName]bool{}
	var plan deadnode.Result
	nodes := map[model.NodeName]*corev1.Node{}
	for range asksAtMost {
		objs, err := d.cluster.ReadAll(ctx)
		if err != nil {
			return 0, err
		}
		clear(nodes)
		for _, n := range objs.Nodes {
			nodes[model.NodeName(n.Name)] = n
		}
		s := snapshot.DeadNodes(objs, d.opts.Options, time.Now())
		s.Reached, s.History = reached, d.history
		if plan = deadnode.Plan(&s); len(plan.Probe) == 0 {
			break
		}
		d.ask(ctx, nodes, plan.Probe, reached)
	}
	var err error
	now := time.Now()
	for i, results := range d.patch(ctx, &plan, now) {
		err = errors.Join(err, d.note(nodes[plan.Changes[i].Node], plan.Changes[i], results, now))
	}
	maps.DeleteFunc(d.history, func(n model.NodeName, _ deadnode.NodeHistory) bool { return nodes[n] == nil })
	if plan.Recheck {
		return watchInterval, err
	}
	clear(d.said)
	return 0, err
}

// ask tries to reach nodes, all at the same time, and notes the answers. A node that does not exist, or has no address,
// proves nothing, so it counts as reached.
func (d *deadNodes) ask(ctx context.Context, nodes map[model.NodeName]*corev1.Node, names []model.NodeName, reached map[model.NodeName]bool) {
	limit := standbyReachTime
	if d.leading() {
		limit = reachTime
	}
	answers := make([]bool, len(names))
	var g errgroup.Group
	for i, name := range names {
		g.Go(func() error {
			answers[i] = nodes[name] == nil || d.reach(ctx, nodes[name], limit)
			return nil
		})
	}
	_ = g.Wait() // they return no errors
	for i, name := range names {
		reached[name] = answers[i]
	}
}

// patched is what became of the write to one Pod.
type patched struct {
	// version is the new one. Empty: the Pod was deleted, somebody else has changed it, or it was not ready anyway.
	version string
	// err is nil if the Pod needs no other attempt.
	err error
}

// patch marks Pods not ready, or ready again, several at a time. The result is parallel to the changes and their Pods.
func (d *deadNodes) patch(ctx context.Context, plan *deadnode.Result, now time.Time) [][]patched {
	out := make([][]patched, len(plan.Changes))
	for i, c := range plan.Changes {
		out[i] = make([]patched, len(c.Pods))
	}
	var g errgroup.Group
	g.SetLimit(podWriters)
	for _, turn := range plan.WriteOrder() {
		c, result := &plan.Changes[turn.Change], &out[turn.Change][turn.Pod]
		pod := c.Pods[turn.Pod]
		g.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, patchTimeout)
			defer cancel()
			obj := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}}
			err := d.client.PatchStatus(ctx, obj, types.StrategicMergePatchType, status.PodReady(pod, d.history[c.Node].Marked[pod], c.Alive, c.Node, now))
			if wouldBeReady(obj) {
				result.version = obj.ResourceVersion
			}
			if !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
				result.err = err
			}
			return nil
		})
	}
	_ = g.Wait() // out has the errors
	return out
}

// note records what became of the Pods of a node, and tells of it.
func (d *deadNodes) note(node *corev1.Node, c deadnode.Change, results []patched, now time.Time) error {
	var err error
	versions := map[deadnode.Pod]string{}
	for i, r := range results {
		if err = cmp.Or(err, r.err); r.err == nil {
			versions[c.Pods[i]] = r.version
		}
	}
	if err == nil || !c.Alive { // also if only some Pods were marked
		d.history.Record(c, versions, now)
	}
	if err != nil {
		return fmt.Errorf("mark Pods of node %s (alive: %t): %w", c.Node, c.Alive, err)
	}
	d.tell(node, c.Why)
	return nil
}

// wouldBeReady reports whether the kubelet would say that a Pod is ready. With publishNotReadyAddresses, Pods stand behind a
// Service that are not.
func wouldBeReady(pod *corev1.Pod) bool {
	wants := []corev1.PodConditionType{corev1.ContainersReady}
	for _, gate := range pod.Spec.ReadinessGates {
		wants = append(wants, gate.ConditionType)
	}
	for _, c := range pod.Status.Conditions {
		if c.Status == corev1.ConditionTrue {
			wants = slices.DeleteFunc(wants, func(want corev1.PodConditionType) bool { return want == c.Type })
		}
	}
	return len(wants) == 0
}

// tell sends an event about a node when the reason changes. Any replica sends NodeDead and NodeRecovered. Only
// the leader sends the other reasons.
func (d *deadNodes) tell(node *corev1.Node, why reason.Reason) {
	name := model.NodeName(node.Name)
	done := why.Code == reason.NodeDead || why.Code == reason.NodeRecovered
	if d.said[name] == why.Code || !done && !d.leading() {
		return
	}
	d.said[name] = why.Code
	kind := corev1.EventTypeWarning
	if why.Good() {
		kind = corev1.EventTypeNormal
	}
	d.log.Info("dead node", telemetry.KeyNode, name, "reason", why.Code, "message", why.Text)
	d.events.Event(&corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node.Name, UID: node.UID}}, kind, string(why.Code), why.Text)
}
