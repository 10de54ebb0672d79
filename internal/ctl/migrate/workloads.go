// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"context"
	"fmt"
	"io"
	"strings"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/ctl/rollout"
)

const pendingPods = "its Pods; check them and their nodes"

// rolloutOf returns the rollout of a Deployment or a DaemonSet.
func (c Cluster) rolloutOf(workload ref) rollout.Rollout {
	r := rollout.Rollout{Client: c.Client, Namespace: workload.namespace, KubectlFlags: c.KubectlFlags}
	if workload.kind == kindDeployment {
		r.Controller = workload.name
	} else {
		r.Speakers = workload.name
	}
	return r
}

// inspectRollouts sets the HasPods and Ready fields of the workloads.
func (f *Found) inspectRollouts(ctx context.Context, c Cluster) error {
	sets, err := list[*appsv1.DaemonSet](ctx, c.Client, allNamespaces, kindDaemonSet)
	if err != nil {
		return err
	}
	for _, set := range sets {
		for _, w := range []*Workload{&f.Speaker, &f.FRR, &f.Herald} {
			if w.ref == (ref{kindDaemonSet, set.Namespace, set.Name}) {
				w.HasPods = !hasNoPods(set)
				w.Ready = hasReadyPod(set) && rollout.OfDaemonSet(set).Done()
			}
		}
	}
	if f.Herald.kind != kindDeployment {
		return nil
	}
	state, err := c.rolloutOf(f.Herald.ref).Read(ctx)
	if err != nil {
		return fmt.Errorf("read %s: %w", f.Herald.ref, err)
	}
	f.Herald.Ready = state.Done()
	return nil
}

func hasReadyPod(set *appsv1.DaemonSet) bool { return set.Status.NumberReady > 0 }

func hasNoPods(set *appsv1.DaemonSet) bool {
	s := set.Status
	return s.ObservedGeneration >= set.Generation && s.CurrentNumberScheduled+s.NumberMisscheduled == 0
}

// awaitRollout waits for one of MetalLB's workloads.
func awaitRollout(workload ref) action {
	return action{
		description: "wait for the rollout of " + workload.String(),
		run: func(ctx context.Context, c Cluster) error {
			return c.rolloutOf(workload).Await(ctx, defaultTimeout, func(_ rollout.State, err error) (string, error) {
				return pendingPods, err
			})
		},
	}
}

// awaitHerald waits for one of Herald's workloads, and prints what holds it up. Each updated speaker restarts the
// timeout.
func awaitHerald(workload ref) action {
	return action{
		description: "wait for the rollout of " + workload.String(),
		run: func(ctx context.Context, c Cluster) error {
			r := c.rolloutOf(workload)
			holdups := holdupPrinter{out: c.out}
			return r.Await(ctx, defaultTimeout, func(state rollout.State, err error) (string, error) {
				holdups.print(r.Holdup(ctx, state).Text)
				if state.DaemonSet == nil {
					return pendingPods, err
				}
				const format = "its Pods (see above): %d of %d are updated"
				return fmt.Sprintf(format, state.DaemonSet.Status.UpdatedNumberScheduled, state.Speakers.Desired), nil
			})
		},
	}
}

// holdupPrinter prints what holds up a rollout, whenever that changes.
type holdupPrinter struct {
	out  io.Writer
	last string
}

func (p *holdupPrinter) print(holdup string) {
	if holdup != "" && holdup != p.last {
		fmt.Fprintln(p.out, "     "+strings.ReplaceAll(holdup, "\n", "\n     "))
		p.last = holdup
	}
}

func awaitFirstPod(r ref) action {
	return awaitDaemonSet(fmt.Sprintf("wait until %s has a ready Pod", r), r, hasReadyPod)
}

func awaitNoPods(r ref) action {
	return awaitDaemonSet(fmt.Sprintf("wait until %s has no Pods", r), r, hasNoPods)
}

func awaitDaemonSet(description string, r ref, condition func(*appsv1.DaemonSet) bool) action {
	return action{
		description: description,
		run: func(ctx context.Context, c Cluster) error {
			return poll.Until(ctx, defaultTimeout, func() (string, error) {
				set, err := get[*appsv1.DaemonSet](ctx, c.Client, r)
				if err != nil || condition(set) {
					return "", err
				}
				return pendingPods, nil
			})
		},
	}
}
