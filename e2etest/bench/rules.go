// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/probe"
)

const (
	// Half of movedConnections are idle, and the others are used each heldEvery.
	movedConnections, moves = 1000, 20
	// Throughput is compared in so many pairs of uploads.
	uploads, uploadSize = 101, 64 << 20
)

// movable is a Service whose two Pods are on node1.
type movable struct {
	*cluster
	address netip.Addr
}

// kernelRules measures what speaker.netAdmin does.
func kernelRules(ctx context.Context, c *cluster) ([]Result, error) {
	if err := c.serve(ctx, pool("192.168.2.128/28"), byL2(""), servers("node1", 2)); err != nil {
		return nil, err
	}
	address, err := c.web(ctx)
	if err != nil {
		return nil, err
	}
	r := &movable{c, address}
	return c.measureAll(ctx, []measurement{
		{c.wantsAny("l2_move_broken_connections"), r.broken},
		{c.wantsAny("connection_handoff_throughput_ratio", "rules_cost_percent"), r.throughput},
	})
}

// holdAt moves the address to a node, and opens connections.
func (r *movable) holdAt(ctx context.Context, node string, n int, every time.Duration) (*probe.Connections, error) {
	if err := await(ctx, func(ctx context.Context) error { return r.move(ctx, node) }); err != nil {
		return nil, err
	}
	return probe.Connect(ctx, netip.AddrPortFrom(r.address, 80), n, every,
		func(fn func() error) error { return r.Do("client1", fn) })
}

func (r *movable) move(ctx context.Context, to string) error {
	_, err := r.Exec(ctx, "cp", "heraldctl", "l2", "move", "default/web-0000", "--to", to)
	return err
}

// broken opens connections on two nodes, and moves the address forth and back among all three.
func (r *movable) broken(ctx context.Context) ([]Result, error) {
	var all []*probe.Connections
	for i, node := range []string{"node2", "node2", "node3", "node3"} {
		h, err := r.holdAt(ctx, node, movedConnections/4, time.Duration(i%2)*heldEvery)
		if err != nil {
			return nil, err
		}
		defer h.Close()
		all = append(all, h)
	}
	for i := range moves {
		if err := r.move(ctx, fmt.Sprint("node", []int{1, 2, 3, 2, 1, 3}[i%6])); err != nil {
			return nil, err
		}
	}
	broken := movedConnections
	for _, h := range all {
		broken -= h.Check().Alive
	}
	return []Result{{"l2_move_broken_connections", float64(broken), "connections"}}, nil
}

// throughput compares uploads, because only the packets of the client are forwarded. To find the cost of the rules, it
// switches the table of the owner off. The speaker switches it on again when it renews the rules.
func (r *movable) throughput(ctx context.Context) ([]Result, error) {
	old, err := r.holdAt(ctx, "node2", 1, 0)
	if err != nil {
		return nil, err
	}
	defer old.Close()
	direct, err := r.holdAt(ctx, "node3", 1, 0)
	if err != nil {
		return nil, err
	}
	defer direct.Close()
	upload := func(h *probe.Connections, flags string) float64 {
		_, before := r.Exec(ctx, "node3", "nft", "add table ip herald-speaker {"+flags+"}")
		rate, failed := h.Upload(uploadSize)
		err = errors.Join(err, before, failed)
		return rate
	}
	var ratios, costs []float64
	for i := 0; i < uploads && err == nil; i++ {
		var rates [2]float64 // with the rules and without, each one first in turn
		for _, off := range []int{i % 2, 1 - i%2} {
			rates[off] = upload(direct, []string{"", "flags dormant;"}[off])
		}
		ratios = append(ratios, upload(old, "")/rates[0])
		costs = append(costs, 100*(1-rates[0]/rates[1]))
	}
	r.say("cost of the rules: quartiles %.1f and %.1f %%", probe.Percentile(costs, 25), probe.Percentile(costs, 75))
	return []Result{
		{"connection_handoff_throughput_ratio", probe.Percentile(ratios, 50), "ratio"},
		{"rules_cost_percent", probe.Percentile(costs, 50), "%"},
	}, err
}
