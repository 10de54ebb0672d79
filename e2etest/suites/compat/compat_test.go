// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/metallb"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

var (
	seeds     = flag.Uint64("seeds", 5, "the number of random histories")
	firstSeed = flag.Uint64("first-seed", 1, "the seed of the first history")
)

const (
	editsPerSeed = 20
	// settleTimeout is how long the labs may disagree after an edit.
	settleTimeout = 30 * time.Second
)

func TestRandomEdits(t *testing.T) {
	labtest.Require(t)
	release, err := metallb.Build(t.Context(), repo.Path())
	if err != nil {
		t.Fatal(err)
	}
	withMetalLB := lab.Options{Name: "metallb"}
	release.Configure(&withMetalLB)
	c := &comparison{}
	c.metalLB = startCluster(t, withMetalLB)
	c.herald = startCluster(t, lab.Options{Name: "herald"})

	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		h := newHistory(seed)
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			if err := c.run(t.Context(), h); err != nil {
				t.Errorf("%v\n%v\nTo reproduce: make test-compat FIRST_SEED=%d SEEDS=1", err, h, seed)
			}
		})
		if _, err := c.step(t.Context(), h, h.deleteAll()...); err != nil {
			t.Fatalf("delete the objects of seed %d: %v", seed, err)
		}
	}

	t.Logf("edits with a visible effect: %+v", c.effects)
	if !t.Failed() && min(c.effects.ips, c.effects.routes, c.effects.arpReplies) == 0 {
		t.Error("the edits must affect IPs, routes and ARP replies for the comparison to be meaningful: use more seeds")
	}
}

// comparison edits two labs in lockstep.
type comparison struct {
	metalLB, herald *cluster
	marker          marker
	effects         effects
}

// run applies a history, and stops at the first difference.
func (c *comparison) run(ctx context.Context, h *history) error {
	before, err := c.step(ctx, h, h.createAll()...)
	if err != nil {
		return fmt.Errorf("initial objects: %w", err)
	}
	for i := range editsPerSeed {
		e := h.next()
		after, err := c.step(ctx, h, e)
		if err != nil {
			return fmt.Errorf("edit %d, of %s: %w", i+1, e.object.name, err)
		}
		c.effects.add(before, after)
		before = after
	}
	return nil
}

// step sends edits and a new marker to both labs, and returns the state that they agree on.
func (c *comparison) step(ctx context.Context, h *history, edits ...edit) (state, error) {
	c.marker++
	for _, e := range slices.Concat(edits, c.marker.edits()) {
		for _, target := range []*cluster{c.metalLB, c.herald} {
			if err := target.send(ctx, e); err != nil {
				return state{}, fmt.Errorf("%s rejected the edit of %s: %w", target.Name(), e.object.name, err)
			}
		}
	}

	// Kubernetes does not order events across kinds, so the marker can overtake an edit by a moment. The labs must
	// therefore agree on the same state twice in a row.
	var agreed state
	// The timeout must not interrupt an observation, or its error would hide the difference.
	err := wait.Within(ctx, settleTimeout, 50*time.Millisecond, func(context.Context) error {
		first, err := c.compare(ctx, h)
		if err != nil {
			return err
		}
		if agreed, err = c.compare(ctx, h); err != nil {
			return err
		}
		if !cmp.Equal(first, agreed) {
			return errors.New("the state keeps changing")
		}
		return nil
	})
	return agreed, err
}

// compare observes both labs once, and returns their state if it is up to date and equal.
func (c *comparison) compare(ctx context.Context, h *history) (state, error) {
	var want, got state
	var group errgroup.Group
	group.Go(func() (err error) {
		want, err = c.metalLB.observe(ctx, c.marker, h.objects)
		return err
	})
	group.Go(func() (err error) {
		got, err = c.herald.observe(ctx, c.marker, h.objects)
		return err
	})
	if err := group.Wait(); err != nil {
		return state{}, err
	}
	want.addHostRoutes(h.objects)
	if diff := cmp.Diff(want, got); diff != "" {
		return state{}, fmt.Errorf("the labs differ (-MetalLB +Herald):\n%s", diff)
	}
	return want, nil
}

// effects counts the edits that changed each part of the state.
type effects struct{ ips, routes, arpReplies int }

func (e *effects) add(before, after state) {
	if !cmp.Equal(before.IPs, after.IPs) {
		e.ips++
	}
	if !cmp.Equal(before.Routes, after.Routes) {
		e.routes++
	}
	if !cmp.Equal(before.ARPReplies, after.ARPReplies) {
		e.arpReplies++
	}
}
