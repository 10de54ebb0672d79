// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// resyncTimeout allows for the backoff of Herald's watches, if a scenario ends just after an API server outage.
	resyncTimeout = 2 * time.Minute
	// listTimeout ends the wait for an API server that a scenario has left unreachable.
	listTimeout = 5 * time.Second
)

// checkFullPlans requires that no full plan differs from the plan that a process has kept up to date. Unless the
// scenario has ended without a working Herald of the current build, at least one process must make such a plan.
func (s *session) checkFullPlans(ctx context.Context) error {
	var check harness.FullPlanCheck
	var checkErr error
	waitErr := wait.Within(ctx, resyncTimeout, time.Second, func(context.Context) error {
		// The timeout must not interrupt an attempt, which would then find neither processes nor Pods, and pass.
		check, checkErr = s.cluster.CheckFullPlans(ctx)
		if checkErr == nil && check.Processes == 0 && s.currentBuildIsReady(ctx) {
			return fmt.Errorf("a Pod of Herald is ready, but the scenario %v", check)
		}
		return nil
	})
	fmt.Fprintf(s.opts.Trace, "%7.1fs %s: %v\n", time.Since(s.begun).Seconds(), s.name, check)
	return cmp.Or(checkErr, waitErr)
}

// currentBuildIsReady reports whether the API server lists a ready speaker or controller of the current build.
func (s *session) currentBuildIsReady(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	const selector = "app.kubernetes.io/name=herald,app.kubernetes.io/component in (speaker,controller)"
	pods, err := s.cluster.ReadyPods(ctx, metav1.NamespaceAll, selector)
	current := func(pod corev1.Pod) bool { return !strings.Contains(pod.Spec.Containers[0].Image, previousImages) }
	return err == nil && slices.ContainsFunc(pods, current)
}
