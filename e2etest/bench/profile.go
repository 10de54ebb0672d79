// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
)

const (
	pprofAddress = "127.0.0.1:6060"
	// profiledSpeakers limits the overhead of profiling.
	profiledSpeakers = 10
)

func (c *cluster) profiling() bool { return c.opts.ProfileDir != "" && c.setup != report.MetalLB }

// startProfiles takes CPU profiles of the first speakers, if the options ask for them. Each begins once its speaker is
// listening. The returned function waits for the files.
func (c *cluster) startProfiles(ctx context.Context, benchmark string, nodes []hollowNode, d time.Duration) func() {
	if !c.profiling() {
		return func() {}
	}
	var profiles sync.WaitGroup
	for _, n := range nodes[:min(len(nodes), profiledSpeakers)] {
		profiles.Go(func() {
			file := fmt.Sprintf("%s-%s-%s.pprof", benchmark, c.setup, n.name)
			if err := c.saveProfile(ctx, n.name, file, d); err != nil {
				c.logf("WARNING: no profile of %s: %v", n.name, err)
			}
		})
	}
	return profiles.Wait
}

func (c *cluster) saveProfile(ctx context.Context, node, file string, d time.Duration) error {
	url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", pprofAddress, d.Seconds())
	profile, err := c.Exec(ctx, node, "curl", "-fsS", "--retry", "60", "--retry-delay", "1", "--retry-connrefused", url)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.opts.ProfileDir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.opts.ProfileDir, file), profile, 0o644)
}
