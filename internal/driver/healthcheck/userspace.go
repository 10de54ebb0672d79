// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/liveness"
	"github.com/heraldlb/herald/internal/core/model"
)

const (
	// userSpaceBacklog is the number of checks that may wait for Run, and of results that may wait for their reader.
	userSpaceBacklog = 256
	// nextDaemonDelay is how long a daemon has to respond before the next one is asked too.
	nextDaemonDelay = 250 * time.Millisecond
)

// Daemon is an HTTP server that runs on every node.
type Daemon struct {
	Port    uint16
	Request Request
}

// NodeDaemons returns the health endpoint of kube-proxy and the kubelet, at their default ports.
func NodeDaemons() []Daemon {
	return []Daemon{{Port: 10256, Request: KubeProxyHealthRequest}, {Port: 10250, Request: HTTPSRequest}}
}

// UserSpaceResult is the result of one check of a node.
type UserSpaceResult struct {
	Node   model.NodeName
	Result liveness.UserSpaceResult
}

// UserSpace detects hung nodes, whose kernel still responds although their processes do not. It also checks whether a
// node's kube-proxy is healthy.
type UserSpace struct {
	daemons []Daemon
	checks  chan userSpaceCheck
	results chan UserSpaceResult
}

type userSpaceCheck struct {
	node model.NodeName
	addr netip.Addr
}

// NewUserSpace returns a UserSpace that asks these daemons, the cheapest one first. It does nothing until Run.
func NewUserSpace(daemons []Daemon) *UserSpace {
	return &UserSpace{
		daemons: daemons,
		checks:  make(chan userSpaceCheck, userSpaceBacklog),
		results: make(chan UserSpaceResult, userSpaceBacklog),
	}
}

// Check begins a check of the node with this IP. It does not block.
func (u *UserSpace) Check(node model.NodeName, addr netip.Addr) {
	select {
	case u.checks <- userSpaceCheck{node: node, addr: addr}:
	default: // checks are repeated
	}
}

// Results receives the result of each check, within liveness.UserSpaceTimeout. It has one reader.
func (u *UserSpace) Results() <-chan UserSpaceResult { return u.results }

// Run checks until ctx ends. It always returns nil.
func (u *UserSpace) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case c := <-u.checks:
			running.Go(func() {
				result := UserSpaceResult{Node: c.node, Result: u.check(ctx, c.addr)}
				select {
				case u.results <- result:
				case <-ctx.Done():
				}
			})
		}
	}
}

// check returns the best result from a node's daemons; results are ordered from worst to best. It keeps waiting for
// kube-proxy after the kubelet has responded, because only kube-proxy's response is evidence that the node
// forwards Service traffic.
func (u *UserSpace) check(ctx context.Context, addr netip.Addr) liveness.UserSpaceResult {
	ctx, cancel := context.WithTimeout(ctx, liveness.UserSpaceTimeout)
	var requests sync.WaitGroup
	defer requests.Wait()
	defer cancel()
	results := make(chan liveness.UserSpaceResult, len(u.daemons))
	for i, daemon := range u.daemons {
		requests.Go(func() {
			select {
			case <-time.After(time.Duration(i) * nextDaemonDelay):
				results <- daemon.ask(ctx, addr)
			case <-ctx.Done():
				results <- liveness.UserSpaceUnreachable
			}
		})
	}
	best := liveness.UserSpaceUnreachable
	for range u.daemons {
		best = max(best, <-results)
		if best == liveness.UserSpaceServes {
			break
		}
	}
	return best
}

// ask probes the daemon on one node.
func (d Daemon) ask(ctx context.Context, addr netip.Addr) liveness.UserSpaceResult {
	switch Probe(ctx, netip.AddrPortFrom(addr, d.Port).String(), d.Request) {
	case NoAnswer:
		return liveness.UserSpaceUnreachable
	case KernelRefused:
		return liveness.UserSpaceRefused
	case ProcessResponded:
		return liveness.UserSpaceResponds
	case KubeProxyHealthy:
		return liveness.UserSpaceServes
	default:
		return liveness.UserSpaceSilent
	}
}
