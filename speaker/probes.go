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

// listTimeout limits the request for the BGPSessions of the other nodes.
const listTimeout = 10 * time.Second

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
	mu       sync.Mutex // guards the rest
	deadline time.Time  // zero until the speaker has a plan
	over     bool
	remote   []bgp.RemoteSession // nil until they have been read
}

// checkBGP is a readiness check that paces rollouts: the speaker has advertised its routes, no route is at stake, or
// Options.BGPReadyTimeout has passed. Once it has succeeded, it never fails again.
func (s *speaker) checkBGP(req *http.Request) error {
	wait := &s.bgpWait
	wait.mu.Lock()
	defer wait.mu.Unlock()
	if wait.over {
		return nil
	}
	p := s.planner.planned.Load()
	if p == nil {
		return errNoPlan
	}
	if wait.deadline.IsZero() {
		wait.deadline = p.at.Add(s.opts.BGPReadyTimeout)
	}
	if err := s.checkAdvertised(req.Context(), p); err != nil {
		if time.Now().Before(wait.deadline) {
			return err
		}
		s.planner.log.Warn("readiness no longer waits for BGP: --bgp-ready-timeout has passed", telemetry.KeyError, err)
	}
	wait.over = true
	return nil
}

// checkAdvertised returns what keeps the routers from having this node's routes, or nil. A session sends its routes as
// soon as it is established. The caller holds bgpWait.mu.
func (s *speaker) checkAdvertised(ctx context.Context, p *planned) error {
	if !p.input.Saved.IsZero() {
		return errors.New("there is only a saved plan, which may lack BGPPeers and routes")
	}
	if !hasPeers(p.units.Config, p.units.Self) {
		return nil
	}
	state := s.drivers.router.State()
	if len(state.Desired.Sessions) == 0 {
		return errors.New("the BGP sessions have not started yet")
	}
	var readErr error
	startup := bgp.Startup{
		Desired:       state.Desired.Sessions,
		States:        state.Sessions,
		UsedPeers:     p.bgpUnits.UsedPeers(),
		SharedRouters: s.drivers.controlPlane.Load().Routes().Routers,
		Remote: func() []bgp.RemoteSession {
			if s.bgpWait.remote == nil && readErr == nil {
				s.bgpWait.remote, readErr = s.readRemoteSessions(ctx)
			}
			return s.bgpWait.remote
		},
	}
	if peers := startup.Awaited(); len(peers) > 0 {
		return fmt.Errorf("no BGP session with %s yet", strings.Join(peers, ", "))
	}
	if waiting := s.gate.status.Load().waiting; len(waiting) > 0 && startup.AnyRemoteUp() {
		return fmt.Errorf("the route for Service %s is waiting for the data plane", waiting[0])
	}
	return readErr
}

// hasPeers reports whether a BGPPeer selects a node.
func hasPeers(s *model.Snapshot, node model.NodeName) bool {
	n := s.Node(node)
	return n != nil && slices.ContainsFunc(s.Peers, func(p model.Peer) bool { return p.Selects(n) })
}

// readRemoteSessions returns the sessions of the other nodes, and nil only with an error. It asks the API server,
// because the cache has only this node's BGPSessions.
func (s *speaker) readRemoteSessions(ctx context.Context) ([]bgp.RemoteSession, error) {
	// In a large cluster, this can take longer than the kubelet waits for a probe. The next probe uses the result.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), listTimeout)
	defer cancel()
	var sessions v1alpha1.BGPSessionList
	if err := s.apiReader.List(ctx, &sessions, client.InNamespace(s.opts.Namespace)); err != nil {
		return nil, fmt.Errorf("list the BGPSessions of the other nodes: %w", err)
	}
	remote := []bgp.RemoteSession{}
	for i := range sessions.Items {
		session := &sessions.Items[i].Status
		if session.Node == s.opts.NodeName {
			continue
		}
		router, _ := netip.ParseAddr(session.PeerAddress) // empty until the router is discovered
		up := session.State == v1alpha1.SessionEstablished
		remote = append(remote, bgp.RemoteSession{Peer: session.Peer, Router: router, Up: up})
	}
	return remote, nil
}
