// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/harness"
)

const (
	pprofAddress = "127.0.0.1:6060"
	pprofFlag    = "--pprof-bind-address=" + pprofAddress
	// profiledSpeakers limits the overhead of profiling.
	profiledSpeakers = 10
)

func (c *cluster) profiling() bool {
	return c.opts.ProfileDir != "" && (c.setup == report.Default || c.setup == report.Fast)
}

// startProfiles takes CPU profiles of the leading controller and the first speakers, if the options ask for them. That
// of a speaker begins once it is listening. The returned function waits for the files.
func (c *cluster) startProfiles(ctx context.Context, benchmark string, nodes []hollowNode, d time.Duration) func() {
	if !c.profiling() {
		return func() {}
	}
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", pprofAddress, d.Seconds())
	var profiles sync.WaitGroup
	start := func(name string, fetch func() ([]byte, error)) {
		profiles.Go(func() {
			if err := c.saveProfile(fmt.Sprintf("%s-%s-%s.pprof", benchmark, c.setup, name), fetch); err != nil {
				c.logf("WARNING: no profile of %s: %v", name, err)
			}
		})
	}
	start("controller", func() ([]byte, error) { return c.getFromLeader(ctx, url) })
	for _, n := range nodes[:min(len(nodes), profiledSpeakers)] {
		start(n.name, func() ([]byte, error) {
			return c.Exec(ctx, n.name,
				"curl", "-fsS", "--retry", "60", "--retry-delay", "1", "--retry-connrefused", url)
		})
	}
	return profiles.Wait
}

// getFromLeader requests a page from the controller that has used the most CPU time, which is the leader.
func (c *cluster) getFromLeader(ctx context.Context, url string) ([]byte, error) {
	replicas := c.processes("controller")
	if len(replicas) == 0 {
		return nil, errors.New("no controller is running")
	}
	leader := slices.MaxFunc(replicas, func(a, b process) int { return cmp.Compare(a.cpuTime(), b.cpuTime()) })
	return harness.Process(leader).Get(ctx, url)
}

func (c *cluster) saveProfile(file string, fetch func() ([]byte, error)) error {
	profile, err := fetch()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.opts.ProfileDir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.opts.ProfileDir, file), profile, 0o644)
}
