// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/probe"
)

const (
	coldStartTimeout = 90 * time.Second
	// coldStartStableTime is how long no owner may change before a cold start counts as complete.
	coldStartStableTime  = 20 * time.Second
	coldStartProfileTime = 30 * time.Second
)

// coldStart measures the time from the start of the first speaker until every VIP has its final owner. It also
// counts the owners, because a speaker that takes all VIPs before the others are up would otherwise look fastest.
func coldStart(ctx context.Context, c *cluster) error {
	speakers := c.opts.Size.ColdStartSpeakers
	vips, err := c.deployHollowServices(ctx, servicesPerSpeaker*speakers, l2Advertisement(""))
	if err != nil {
		return err
	}
	nodes, err := c.addHollowNodes(ctx, speakers)
	if err != nil {
		return err
	}
	if err := c.prioritizeControlPlane(); err != nil {
		c.logf("WARNING: the speakers may starve the API server: %v", err)
	}
	before := c.readLoad(ctx)
	awaitProfiles := c.startProfiles(ctx, "cold-start", nodes, coldStartProfileTime)
	defer awaitProfiles()

	start := time.Now()
	if err := startSpeakers(ctx, nodes); err != nil {
		return err
	}
	c.logf("started %d speakers in %.1f s", speakers, time.Since(start).Seconds())
	answered := false
	final, end, err := c.awaitConvergence(ctx, convergence{
		vips: vips, deadline: start.Add(coldStartTimeout), stableFor: coldStartStableTime,
		progress: func(found owners) {
			answered = answered || len(found) > 0
			c.logf("after %.0f s, %d of %d VIPs have one owner, and the host has used %.0f s of CPU time",
				time.Since(start).Seconds(), len(found), len(vips), (hostCPUTime() - before.host).Seconds())
		},
	})
	c.logLoadSince(ctx, before)
	if err := c.checkSpeakers(speakers); err != nil {
		return err
	}
	switch {
	case errors.Is(err, errNotConverged) && answered: // Without any answer, the setup is broken rather than slow.
		c.logf("%v", err)
		c.recordTimeout(report.ColdStart, coldStartTimeout)
	case err != nil:
		return err
	default:
		c.record(report.ColdStart, end.Sub(start).Seconds())
		c.record(report.ColdStartOwners, float64(final.nodes()))
	}
	return nil
}

// prioritizeControlPlane gives kube-apiserver and etcd each about the CPU weight of all speakers together. On separate
// machines, speakers cannot take CPU time from the API server that they are waiting for.
func (c *cluster) prioritizeControlPlane() error {
	const nice = -18 // 55 times the default weight
	for _, p := range slices.Concat(c.processes("kube-apiserver"), c.processes("etcd")) {
		if err := p.reniceSession(nice); err != nil {
			return err
		}
	}
	return nil
}

// load holds the counters that explain where the time of a cold start goes.
type load struct {
	host     time.Duration
	programs map[string]time.Duration
	writes   map[string]float64
}

func (c *cluster) readLoad(ctx context.Context) load {
	l := load{host: hostCPUTime(), programs: map[string]time.Duration{}}
	for _, name := range []string{"speaker", "controller", "kube-apiserver", "kube-controller-manager", "etcd"} {
		for _, p := range c.processes(name) {
			l.programs[name] += p.cpuTime()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // The API server may be overloaded.
	defer cancel()
	var err error
	if l.writes, err = probe.Writes(ctx, c.Kube); err != nil {
		c.logf("WARNING: %v", err)
	}
	return l
}

func (c *cluster) logLoadSince(ctx context.Context, before load) {
	after := c.readLoad(ctx)
	for _, name := range slices.Sorted(maps.Keys(after.programs)) {
		c.logf("CPU time of %s: %.1f s", name, (after.programs[name] - before.programs[name]).Seconds())
	}
	_, writes := probe.WritesBetween(before.writes, after.writes)
	c.logf("API writes: %s", strings.Join(writes, ", "))
}
