// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/telemetry"
)

// deadlockAfter is how long one step of the failover engine may last before the liveness probe fails. A speaker that is
// starved of CPU needs a few seconds at most, and restarting it would only add to its work.
const deadlockAfter = time.Minute

var errNoPlan = errors.New("there is no plan yet")

// checkEngine is a liveness check: the failover engine is not deadlocked.
func (s *speaker) checkEngine(*http.Request) error {
	if busy := s.engine.BusyFor(); busy > deadlockAfter {
		return fmt.Errorf("the failover engine has been stuck in one step for %s", busy.Round(time.Second))
	}
	return nil
}

// checkPlanned is a readiness check: the speaker has a plan.
func (s *speaker) checkPlanned(*http.Request) error {
	if s.planner.planned.Load() == nil {
		return errNoPlan
	}
	return nil
}

// checkSynced is a readiness check: the speaker has synced with the other speakers.
func (s *speaker) checkSynced(*http.Request) error {
	synced := false
	s.engine.Query(func(m *election.Machine) { synced = m.Status().Synced })
	if !synced {
		return errors.New("not synced with the other speakers yet")
	}
	return nil
}

// bgpWait is the state of checkBGP.
type bgpWait struct {
	deadline time.Time

	mu   sync.Mutex // guards over, and makes the checks query the API server one at a time
	over bool
}

// checkBGP is a readiness check that paces rollouts: the speaker has advertised its routes, or Options.BGPReadyTimeout
// has passed. Once it has succeeded, it never fails again.
func (s *speaker) checkBGP(req *http.Request) error {
	wait := &s.bgpWait
	wait.mu.Lock()
	defer wait.mu.Unlock()
	if wait.over {
		return nil
	}
	err := s.checkAdvertised(req.Context())
	if err != nil && time.Now().Before(wait.deadline) {
		return err
	}
	if err != nil && !errors.Is(err, errNoPlan) {
		s.planner.log.Warn("readiness no longer waits for BGP: --bgp-ready-timeout has passed", telemetry.KeyError, err)
	}
	wait.over = true
	return nil
}

// checkAdvertised returns what keeps the routers from having this node's routes, or nil. A session sends its routes as
// soon as it is established.
func (s *speaker) checkAdvertised(ctx context.Context) error {
	p := s.planner.planned.Load()
	if p == nil {
		return errNoPlan
	}
	if !hasPeers(p.snapshot, p.plan.Self) {
		return nil
	}
	state := s.drivers.router.State()
	if len(state.Desired.Sessions) == 0 {
		return errors.New("the BGP sessions have not started yet")
	}
	upElsewhere := sync.OnceValues(func() (map[netip.Addr]bool, error) { return s.routersOfOtherNodes(ctx) })
	startup := bgp.Startup{
		Desired:       state.Desired.Sessions,
		States:        state.Sessions,
		SharedRouters: s.drivers.controlPlane.Load().Routes().Routers,
		UpElsewhere: func(router netip.Addr) bool {
			routers, err := upElsewhere()
			return err != nil || routers[router] // waiting is the safe guess
		},
	}
	if peers := startup.Awaited(); len(peers) > 0 {
		return fmt.Errorf("no BGP session with %s yet", strings.Join(peers, ", "))
	}
	if waiting := s.gate.status.Load().waiting; len(waiting) > 0 {
		return fmt.Errorf("the route for Service %s is waiting for the data plane", waiting[0])
	}
	return nil
}

// hasPeers reports whether a BGPPeer selects a node.
func hasPeers(s *model.Snapshot, node model.NodeName) bool {
	n, found := s.SearchNode(node)
	return found && slices.ContainsFunc(s.Peers, func(p model.Peer) bool { return p.Selects(&s.Nodes[n]) })
}

// routersOfOtherNodes returns the routers with which other nodes have an established session. It asks the API server,
// because the cache has only this node's BGPSessions.
func (s *speaker) routersOfOtherNodes(ctx context.Context) (map[netip.Addr]bool, error) {
	var sessions v1alpha1.BGPSessionList
	if err := s.apiReader.List(ctx, &sessions, client.InNamespace(s.opts.Namespace)); err != nil {
		return nil, err
	}
	routers := map[netip.Addr]bool{}
	for i := range sessions.Items {
		session := &sessions.Items[i].Status
		router, err := netip.ParseAddr(session.PeerAddress)
		if err == nil && session.Node != s.opts.NodeName && session.State == v1alpha1.SessionEstablished {
			routers[router] = true
		}
	}
	return routers, nil
}
