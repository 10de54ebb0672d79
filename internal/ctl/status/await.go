// SPDX-License-Identifier: Apache-2.0

package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	kubestatus "github.com/heraldlb/herald/internal/kube/status"
)

const (
	// StartupTimeout covers a leader election and the start of BGP sessions.
	StartupTimeout = 45 * time.Second
	// settleTime is how long the status must stay clean, because a speaker's report lags behind its readiness.
	settleTime = 3 * time.Second
	// serviceGrace is how long a Service may be unannounced before that counts. Otherwise, the status would never stay
	// clean in a cluster where Services or their Pods keep coming and going.
	serviceGrace = 2 * time.Second
)

// ErrUnhealthy means that AwaitHealthy has found problems, and has printed them.
var ErrUnhealthy = errors.New("heraldctl status reports problems (see above)")

// Scope selects the problems that make a command fail.
type Scope func(Finding) bool

// All selects every problem.
func All(Finding) bool { return true }

// OfComponents selects the problems of Herald's Pods, such as speakers that cannot reach each other.
func OfComponents(f Finding) bool {
	return f.Kind == kindHerald || f.Kind == kindController || f.Kind == kindSpeaker
}

// OfServices selects the Services that clients cannot reach.
func OfServices(f Finding) bool { return f.Kind == kindService }

// OfSessions selects the BGP sessions that are down.
func OfSessions(f Finding) bool { return f.Kind == kindSession }

// NewSince selects the problems of the objects that were healthy in an earlier state.
func NewSince(before *cluster.State) Scope {
	known := map[string]bool{}
	for _, f := range New(ctl.NewView(before)).Problems {
		known[f.About] = true
	}
	return func(f Finding) bool { return !known[f.About] }
}

// Unhealthy reports whether a cluster has a problem that can make a command fail.
func Unhealthy(state *cluster.State) bool {
	failures, _ := splitProblems(ctl.NewView(state), All)
	return len(failures) > 0
}

// AwaitHealthy is the final check of install, upgrade and migrate. It waits until heraldctl status has no problem in
// the scope, and prints all problems that remain. The client must come from kube.NewViewClient.
func AwaitHealthy(ctx context.Context, out io.Writer, from client.Client, namespace string, scope Scope) error {
	var failures, others []Finding
	var readErr error
	var seen firstSeen
	lastFailure := time.Now()
	err := poll.Until(ctx, StartupTimeout, func() (string, error) {
		var state *cluster.State
		options := cluster.ReadOptions{Namespace: namespace, LeaderAndKubeProxy: true, Now: time.Now()}
		if state, readErr = cluster.Read(ctx, from, options); readErr == nil {
			failures, others = splitProblems(ctl.NewView(state), scope)
			failures = seen.lasting(failures, options.Now)
		}
		switch {
		case readErr != nil || len(failures) > 0: // the API server may be restarting
			lastFailure = time.Now()
		case options.Now.Sub(lastFailure) >= settleTime:
			return "", nil
		}
		return "heraldctl status to report no problems", nil
	})
	fmt.Fprint(out, render.Section("Problems that do not stop this command", findingLines(others, render.Format{})))
	if !errors.Is(err, poll.ErrTimeout) || readErr != nil || len(failures) == 0 {
		return errors.Join(err, readErr)
	}
	fmt.Fprint(out, render.Section("Problems", findingLines(failures, render.Format{})))
	fmt.Fprint(out, render.Section("What to do", fixes(failures)))
	return ErrUnhealthy
}

// firstSeen maps Finding.About to the start of its current run of failed polls.
type firstSeen map[string]time.Time

// lasting records the findings of one poll, and returns them without the Services that are within serviceGrace.
func (s *firstSeen) lasting(findings []Finding, now time.Time) (out []Finding) {
	next := firstSeen{}
	for _, f := range findings {
		next[f.About] = cmp.Or((*s)[f.About], now)
		if f.Kind != kindService || now.Sub(next[f.About]) >= serviceGrace {
			out = append(out, f)
		}
	}
	*s = next
	return out
}

// splitProblems separates the problems that make a command fail from the others.
func splitProblems(v *ctl.View, scope Scope) (failures, others []Finding) {
	s := New(v)
	for _, p := range v.Cluster.Pods {
		// Without a report, it is unknown whether the speaker reaches the others.
		if p.Component == kindSpeaker && p.Ready && v.SpeakerState(p.Node).Interfaces == nil {
			s.problem(onNode(kindSpeaker, p.Node), "", "it has not reported its state: see its log")
		}
	}
	for _, f := range s.Problems {
		if scope(f) && !tenantCanCause(v, f) {
			failures = append(failures, f)
		} else {
			others = append(others, f)
		}
	}
	return failures, others
}

// tenantCanCause reports whether a tenant can bring about a problem at any time, such as a Service without endpoints or
// with an overwritten annotation. These never make a command fail.
func tenantCanCause(v *ctl.View, f Finding) bool {
	if f.Kind != kindService {
		return f.Kind == snapshot.KindReservation
	}
	namespace, name, _ := strings.Cut(f.Name, "/")
	id := model.Part{Service: model.ServiceKey{Namespace: namespace, Name: name}, IP: f.Address}
	svc, ok := v.Announce.Service(id)
	neverAnnounced := ok && len(svc.Tentative) > 0 // for example, it requests an IP that another host uses
	if neverAnnounced || f.Reason == reason.NoEndpoints || f.Reason == reason.NoCommonNode {
		return true
	}
	// The verdict is why no node may announce the IPs, whichever speakers are alive. It is empty if some node may.
	verdict := v.Verdict(id).Code
	if ok && verdict == reason.NoCandidate {
		return svc.Local // externalTrafficPolicy; with Cluster, the administrator has ruled out all nodes
	}
	overwritten := f.Text == kubestatus.Overwritten(v.Objects[id.Service])
	return verdict != "" || overwritten || len(v.IPAM.DecisionOf(id.Service).Addresses) == 0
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
