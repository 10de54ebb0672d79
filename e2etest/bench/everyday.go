// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/heraldlb/herald/e2etest/suites/everyday"
)

const worseEvents = "events_worse_than_metallb"

// events returns the everyday events that the options select.
func (o Options) events() []everyday.Event {
	return slices.DeleteFunc(everyday.Events(), func(e everyday.Event) bool {
		return o.Events != nil && !o.Events.MatchString(e.Name)
	})
}

// everydayEvents returns a measurement of how many events have an avoidable cost. It records each cost for
// compareEvents.
func everydayEvents(
	name string,
	record func(root string) everyday.Record,
) func(context.Context, *cluster) ([]Result, error) {
	return func(ctx context.Context, c *cluster) ([]Result, error) {
		suite, err := everyday.NewSuite(ctx, c.Lab, c.Root, record(c.Root))
		if err != nil {
			return nil, err
		}
		costly := 0
		var errs []error
		for _, e := range c.events() {
			begun := time.Now()
			cost, err := suite.Measure(ctx, e)
			if err != nil {
				c.say("FAILED: %s: %v", e.Name, err)
				errs = append(errs, fmt.Errorf("%s: %w", e.Name, err))
				continue
			}
			c.say("%s (%.0f s): %s", e.Name, time.Since(begun).Seconds(), cost)
			if len(e.Avoidable(cost)) > 0 {
				costly++
			}
		}
		return []Result{{name, float64(costly), "events"}}, errors.Join(errs...)
	}
}

// compareEvents compares the recorded costs of Herald and MetalLB.
func compareEvents(_ context.Context, c *cluster) ([]Result, error) {
	if len(c.events()) == 0 {
		return nil, fmt.Errorf("%q matches no event", c.Events)
	}
	worse, err := everyday.Compare(c.Progress, c.events(),
		everyday.HeraldRecord(c.Root), everyday.MetalLBRecord(c.Root))
	if err != nil {
		return nil, err
	}
	return []Result{{worseEvents, float64(worse), "events"}}, nil
}
