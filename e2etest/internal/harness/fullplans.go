// SPDX-License-Identifier: Apache-2.0

//go:build linux

package harness

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// fullPlanTimeout allows for a reconciler that is stuck in a request to an unreachable API server.
	fullPlanTimeout = time.Minute
	fullPlanPause   = 50 * time.Millisecond
	// scrapeTimeout ends the wait for a port that a firewall blocks.
	scrapeTimeout = 5 * time.Second
)

// FullPlanCheck is the outcome of CheckFullPlans.
type FullPlanCheck struct {
	// Processes counts the processes that have made a full plan on request, and Reconcilers counts these plans by name.
	Processes   int
	Reconcilers map[string]int
	// Skipped explains why the other processes have made none.
	Skipped []string
}

// String summarizes the check in one line.
func (c FullPlanCheck) String() string {
	return fmt.Sprintf("checked the full plans of %d processes: %v; skipped %q", c.Processes, c.Reconcilers, c.Skipped)
}

// CheckFullPlans makes each speaker and controller plan all Services, and waits for the result. It returns an error if
// any full plan of these processes has ever differed from the plan that they kept up to date.
//
// It skips the processes that make no full plans, such as MetalLB or a standby controller, and those that cannot right
// now. The caller must check that enough remain.
func (c *Cluster) CheckFullPlans(ctx context.Context) (FullPlanCheck, error) {
	check := FullPlanCheck{Reconcilers: map[string]int{}}
	for _, component := range []string{"speaker", "controller"} {
		for _, p := range c.Processes(component) {
			if err := check.add(ctx, component+" "+filepath.Base(string(p)), p); err != nil {
				return check, err
			}
		}
	}
	return check, nil
}

// add checks one process.
func (c *FullPlanCheck) add(ctx context.Context, name string, p planner) error {
	metrics, skipped, err := requestFullPlan(ctx, p)
	if err := errors.Join(err, metrics.checkDifferences()); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if skipped != "" {
		c.Skipped = append(c.Skipped, name+": "+skipped)
		return nil
	}
	c.Processes++
	for reconciler := range metrics.plans {
		c.Reconcilers[reconciler]++
	}
	return nil
}

// A planner is a process that may be a speaker or a controller of the current build.
type planner interface {
	running() bool
	// page returns a page of the metrics port.
	page(ctx context.Context, path string) (string, error)
}

// page implements planner.
func (p Process) page(ctx context.Context, path string) (string, error) {
	port := MetricsPort
	for i, arg := range p.commandLine()[1:] {
		if i == 0 && !strings.HasPrefix(arg, "-") {
			return "", fmt.Errorf("it runs the %s subcommand", arg)
		}
		if value, found := strings.CutPrefix(arg, "--port="); found {
			port = value
		}
	}
	ctx, cancel := context.WithTimeout(ctx, scrapeTimeout)
	defer cancel()
	page, err := p.Get(ctx, "http://127.0.0.1:"+port+path)
	return string(page), err
}

// requestFullPlan returns the latest metrics once each reconciler of p has made another full plan, or else the reason
// why none can be expected.
func requestFullPlan(ctx context.Context, p planner) (latest planMetrics, skipped string, err error) {
	if !p.running() {
		return planMetrics{}, "paused or gone", nil
	}
	before, scrapeErr := scrape(ctx, p)
	if scrapeErr != nil {
		return planMetrics{}, fmt.Sprint("no metrics: ", scrapeErr), nil
	}
	if len(before.plans) == 0 {
		return before, "not planning", nil
	}
	latest = before
	requested := false
	err = wait.Within(ctx, fullPlanTimeout, fullPlanPause, func(ctx context.Context) error {
		if !p.running() {
			skipped = "paused or gone"
			return nil
		}
		if !requested {
			if _, err := p.page(ctx, "/debug/plan"); err != nil {
				return err
			}
			requested = true
		}
		current, err := scrape(ctx, p)
		if err != nil {
			return err
		}
		latest = current
		pending := current.pendingSince(before)
		switch {
		case len(pending) == 0:
		case current.syncFailing:
			skipped = "cannot sync with the cluster"
		default:
			return fmt.Errorf("no full plan by %s after a request for /debug/plan", pending)
		}
		return nil
	})
	return latest, skipped, err
}

// planMetrics are the metrics of one process that concern its full plans.
type planMetrics struct {
	// plans and differences are the counters, by reconciler.
	plans, differences map[string]float64
	syncFailing        bool
}

var planCounter = regexp.MustCompile(`(?m)^herald_full_(plans|plan_differences)_total\{reconciler="(.+)"\} (\S+)$`)

func scrape(ctx context.Context, p planner) (planMetrics, error) {
	page, err := p.page(ctx, "/metrics")
	if err != nil {
		return planMetrics{}, err
	}
	m := planMetrics{
		plans:       map[string]float64{},
		differences: map[string]float64{},
		syncFailing: strings.Contains(page, "\nherald_sync_failing_bool 1\n"),
	}
	counters := map[string]map[string]float64{"plans": m.plans, "plan_differences": m.differences}
	for _, match := range planCounter.FindAllStringSubmatch(page, -1) {
		counter, reconciler, value := match[1], match[2], match[3]
		if counters[counter][reconciler], err = strconv.ParseFloat(value, 64); err != nil {
			return planMetrics{}, err
		}
	}
	return m, nil
}

// pendingSince returns the reconcilers that have made no full plan since an earlier scrape.
func (m planMetrics) pendingSince(before planMetrics) []string {
	grown := func(reconciler string) bool { return m.plans[reconciler] > before.plans[reconciler] }
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.plans)), grown)
}

func (m planMetrics) checkDifferences() error {
	for _, reconciler := range slices.Sorted(maps.Keys(m.plans)) {
		n, exported := m.differences[reconciler]
		if !exported {
			return fmt.Errorf("the %s reconciler has no count of differences", reconciler)
		}
		if n > 0 {
			return fmt.Errorf("the full plans of the %s reconciler had %.0f differences; its log names them",
				reconciler, n)
		}
	}
	return nil
}
