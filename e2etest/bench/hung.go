// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// checksPassed is how long an owner is left alone before it hangs. The check of its user space counts only after it
	// has passed, which takes 10 s (docs/development/protocol.md, section 4.5).
	checksPassed = 12 * time.Second
	// responsesInARow is how many requests must get a response one after the other, until none counts as failing.
	responsesInARow = 100
	// shortestOutage is less than any failover takes.
	shortestOutage = 100 * time.Millisecond
)

// twoPods is a lab with one Service, which has a Pod on each of the two nodes that may announce it.
type twoPods struct {
	*cluster
	address netip.Addr
	client  probe.HTTP
	// preferred is the node to which the address comes back. It is empty if the implementation chooses.
	preferred string
}

// ownerFailures measures for how long clients notice that the owner dies or hangs.
func ownerFailures(ctx context.Context, c *cluster) ([]Result, error) {
	t, err := c.newTwoPods(ctx)
	if err != nil {
		return nil, err
	}
	return c.measureAll(ctx, []measurement{
		c.medianSeconds("l2_dead_node_s", t.cutCable),
		c.medianSeconds("l2_hung_node_s", t.hang("Local", 1)),
		c.medianSeconds("l2_hung_node_client_s", t.hang("Cluster", responsesInARow)),
	})
}

// hungMetalLB measures the same as l2_hung_node_s, in a lab with MetalLB.
func hungMetalLB(ctx context.Context, c *cluster) ([]Result, error) {
	t, err := c.newTwoPods(ctx)
	if err != nil {
		return nil, err
	}
	return c.medianSeconds("l2_hung_node_metallb_s", t.hang("Local", 1)).run(ctx)
}

func (c *cluster) newTwoPods(ctx context.Context) (*twoPods, error) {
	t := &twoPods{cluster: c}
	spec := onlyAt("node1, node2")
	if len(c.Manifests) == 0 {
		// It is always the same node that fails. With two of three in a minute, the controller would mark no Pods.
		t.preferred = "node1"
		spec += ", " + prefersNode1
	}
	// The API server reaches a webhook through kube-proxy of a node, and the webhook may be late.
	if _, err := c.Exec(ctx, "cp", "ip", "route", "replace", "10.96.0.0/16", "via", "192.168.2.13"); err != nil {
		return nil, err
	}
	err := await(ctx, func(ctx context.Context) error { return c.apply(ctx, pool("192.168.2.128/28"), byL2(spec)) })
	if err := errors.Join(err, c.serve(ctx, servers("node1", 1), servers("node2", 1))); err != nil {
		return nil, err
	}
	t.address, err = c.web(ctx)
	onClient := func(fn func() error) error { return c.Do("client1", fn) }
	t.client = probe.NewHTTP(netip.AddrPortFrom(t.address, 80), onClient)
	return t, err
}

// prepare sets the externalTrafficPolicy, waits until the last fault has left no trace, and returns the owner.
func (t *twoPods) prepare(ctx context.Context, policy string) (owner string, err error) {
	const patch = `patch %s -p {"spec":{"externalTrafficPolicy":%q}}`
	service, _, err := t.Kubectl(ctx, nil, "get", "services", "--field-selector=spec.type=LoadBalancer", "-o", "name")
	if err := errors.Join(err, t.kubectl(ctx, fmt.Sprintf(patch, service, policy))); err != nil {
		return "", err
	}
	err = await(ctx, func(ctx context.Context) error {
		before, err := t.owner(ctx)
		if err := errors.Join(err, t.serversReady(ctx)); err != nil {
			return err
		}
		if err := wait.Sleep(ctx, checksPassed); err != nil {
			return err
		}
		owner, err = t.owner(ctx)
		if err == nil && owner != before {
			return fmt.Errorf("the address has moved from %s to %s", before, owner)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	limited, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	_, err = t.client.Responds(limited, responsesInARow)
	return owner, err
}

// owner returns the node to which the client sends its requests. It is an error if another node is preferred.
func (t *twoPods) owner(ctx context.Context) (string, error) {
	if _, err := t.client.Responds(ctx, 1); err != nil {
		return "", err
	}
	entry, err := t.Exec(ctx, "client1", "ip", "neighbour", "show", t.address.String())
	for _, n := range t.status.Nodes {
		wanted := t.preferred == "" || n.Name == t.preferred
		if wanted && strings.Contains(string(entry), n.MAC) {
			return n.Name, err
		}
	}
	return "", errors.Join(err, fmt.Errorf("the client sends to another node: %s", entry))
}

// outage returns the time from a fault to the recovery. It is an error if clients have not noticed the fault.
func outage(fault, recovery time.Time) (time.Duration, error) {
	took := recovery.Sub(fault)
	if !recovery.IsZero() && took < shortestOutage {
		return 0, fmt.Errorf("a client got a response %v after the fault, so there is no failover to measure", took)
	}
	return took, nil
}

// cutCable cuts the cable of a Local Service's owner, and returns how long it takes until a request gets a response.
func (t *twoPods) cutCable(ctx context.Context) (time.Duration, error) {
	owner, err := t.prepare(ctx, "Local")
	if err != nil {
		return 0, err
	}
	begun := time.Now()
	if err := t.Act(ctx, lab.Cut, owner); err != nil {
		return 0, err
	}
	limited, cancel := context.WithTimeout(ctx, failLimit)
	defer cancel()
	at, err := t.client.Responds(limited, 1)
	took, noOutage := outage(begun, at)
	return took, errors.Join(err, noOutage, t.Act(ctx, lab.Plug, owner))
}

// hang returns a function that pauses all processes of the owner, and returns how long it takes until so many requests
// in a row get a response.
func (t *twoPods) hang(policy string, responses int) func(context.Context) (time.Duration, error) {
	return func(ctx context.Context) (time.Duration, error) {
		owner, err := t.prepare(ctx, policy)
		if err != nil {
			return 0, err
		}
		responds := func(ctx context.Context) (time.Time, error) { return t.client.Responds(ctx, responses) }
		return t.whileFrozen(ctx, owner, responds)
	}
}

// whileFrozen pauses all processes of a node until recovered returns, and returns the time from the pause to its
// result.
func (c *cluster) whileFrozen(
	ctx context.Context, node string, recovered func(context.Context) (time.Time, error),
) (time.Duration, error) {
	begun := time.Now()
	if err := c.Act(ctx, lab.Freeze, node); err != nil {
		return 0, err
	}
	limited, cancel := context.WithTimeout(ctx, restLimit)
	defer cancel()
	at, err := recovered(limited)
	took, noOutage := outage(begun, at)
	return took, errors.Join(err, noOutage, c.Act(ctx, lab.Thaw, node))
}
