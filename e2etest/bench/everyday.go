// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/suites/everyday"
)

// everydayEvents runs the everyday suite, whose limits are derived from MetalLB's costs. After MetalLB's run, it prints
// a comparison with Herald's latest costs.
func everydayEvents(ctx context.Context, c *cluster) error {
	events := slices.DeleteFunc(everyday.Events(), func(e everyday.Event) bool {
		return !c.opts.Events.MatchString(e.Name)
	})
	if len(events) == 0 {
		return fmt.Errorf("%q matches no event", c.opts.Events)
	}
	herald := everyday.HeraldRecord(c.opts.Root)
	if c.setup != report.MetalLB {
		return c.runEvents(ctx, events, herald)
	}
	metalLB := everyday.MetalLBRecord(c.opts.Root)
	runErr := c.runEvents(ctx, events, metalLB)
	worse, compareErr := everyday.Compare(c.opts.Log, events, herald, metalLB)
	c.logf("Herald is worse than MetalLB in %d of %d events", worse, len(events))
	return errors.Join(runErr, compareErr)
}

func (c *cluster) runEvents(ctx context.Context, events []everyday.Event, record everyday.Record) error {
	suite, err := everyday.NewSuite(ctx, c.Lab, c.opts.Root, record)
	if err != nil {
		return err
	}
	var errs []error
	for _, e := range events {
		cost, err := suite.Measure(ctx, e)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", e.Name, err))
			continue
		}
		c.logf("%s: %s", e.Name, cost)
	}
	return errors.Join(errs...)
}
