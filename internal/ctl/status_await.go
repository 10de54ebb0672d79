// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/poll"
)

const (
	// StartupTimeout covers a leader election and the start of BGP sessions.
	StartupTimeout = 45 * time.Second
	// settleTime is how long the status must stay clean, because a speaker's report lags behind its readiness.
	settleTime = 3 * time.Second
)

// ErrUnhealthy means that AwaitHealthy has found problems, and has printed them.
var ErrUnhealthy = errors.New("heraldctl status reports problems (see above)")

// Scope selects the problems that make a command fail.
type Scope func(Finding) bool

// OfComponents selects the problems of Herald's Pods, such as speakers that cannot reach each other.
func OfComponents(f Finding) bool {
	return f.Kind == kindHerald || f.Kind == kindController || f.Kind == kindSpeaker
}

// OfServices selects the Services that clients cannot reach.
func OfServices(f Finding) bool { return f.Kind == kindService }

// OfSessions selects the BGP sessions that are down.
func OfSessions(f Finding) bool { return f.Kind == kindSession }

// NewSince selects the problems of everything that had none in an earlier state.
func NewSince(before *cluster.State) Scope {
	known := map[string]bool{}
	for _, f := range NewView(before).Status().Problems {
		known[f.About] = true
	}
	return func(f Finding) bool { return !known[f.About] }
}

// AwaitHealthy is the final check of install, upgrade and migrate. It waits until heraldctl status has no problem in
// the scope, and prints all problems that remain. The client must come from kube.NewViewClient.
func AwaitHealthy(ctx context.Context, out io.Writer, from client.Client, namespace string, scope Scope) error {
	var failures, others []Finding
	var readErr error
	lastFailure := time.Now()
	err := poll.Until(ctx, StartupTimeout, func() (string, error) {
		var state *cluster.State
		options := cluster.ReadOptions{Namespace: namespace, Operations: true, Now: time.Now()}
		if state, readErr = cluster.Read(ctx, from, options); readErr == nil {
			failures, others = NewView(state).splitProblems(scope)
		}
		switch {
		case readErr != nil || len(failures) > 0: // the API server may be restarting
			lastFailure = time.Now()
		case options.Now.Sub(lastFailure) >= settleTime:
			return "", nil
		}
		return "heraldctl status to stay clean", nil
	})
	fmt.Fprint(out, section("Problems that do not stop this command", findingLines(others)))
	if !errors.Is(err, poll.ErrTimeout) || readErr != nil || len(failures) == 0 {
		return errors.Join(err, readErr)
	}
	fmt.Fprint(out, section("Problems", findingLines(failures)))
	fmt.Fprint(out, section("What to do", fixes(failures)))
	return ErrUnhealthy
}

// splitProblems separates the problems that make a command fail from the others.
func (v *View) splitProblems(scope Scope) (failures, others []Finding) {
	s := v.Status()
	for _, p := range v.cluster.Pods {
		// Without a report, it is unknown whether the speaker reaches the others.
		if p.Component == kindSpeaker && p.Ready && v.speakerState(p.Node).Interfaces == nil {
			s.problem(onNode(kindSpeaker, p.Node), "", "it has not reported its state: see its log")
		}
	}
	for _, f := range s.Problems {
		if scope(f) && !v.followsFromManifests(f) {
			failures = append(failures, f)
		} else {
			others = append(others, f)
		}
	}
	return failures, others
}

// followsFromManifests reports whether a problem is about a Service that a healthy Herald would not announce either,
// such as one without endpoints. A tenant can create those at any time, so they never make a command fail.
func (v *View) followsFromManifests(f Finding) bool {
	if f.Kind != kindService {
		return false
	}
	namespace, name, _ := strings.Cut(f.Name, "/")
	id := model.Part{Service: model.ServiceKey{Namespace: namespace, Name: name}, IP: f.Address}
	return len(v.decision(id.Service).Addresses) == 0 || v.verdict(id).Code != ""
}

// fixes returns the distinct advice for the findings.
func fixes(findings []Finding) (advice []string) {
	for _, f := range findings {
		if f.Fix != "" && !slices.Contains(advice, f.Fix) {
			advice = append(advice, f.Fix)
		}
	}
	return advice
}
