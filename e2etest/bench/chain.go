// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	shortChain = 4
	longChain  = 16
	// chainUploadSize has fewer packets than the burst of speaker.connectionHandoffRate.
	chainUploadSize = 4 << 20
	// So many pairs of samples are compared.
	throughputPairs = 21
	latencyPairs    = 1001
	costPairs       = 201
	// After the death of a node, so many connections send one request each, one every deathRequestEvery.
	deathRequests     = 100
	deathRequestEvery = 50 * time.Millisecond

	deathName = "bgp_chain_dead_node_s_max"
	costName  = "bgp_rules_cost_percent"
	noiseName = "bgp_rules_cost_noise_percent"
)

func throughputName(length int) string { return fmt.Sprintf("bgp_chain_%d_throughput_ratio", length) }

func latencyName(length int) string { return fmt.Sprintf("bgp_chain_%d_added_latency_us", length) }

// chainNames returns the names of the values that chains measures.
func chainNames() []string {
	return []string{
		throughputName(shortChain), latencyName(shortChain),
		throughputName(longChain), latencyName(longChain),
		deathName, costName, noiseName,
	}
}

// chains measures connection handoff with BGP.
func chains(ctx context.Context, c *cluster) ([]Result, error) {
	l, err := c.newChainLab(ctx)
	if err != nil {
		return nil, err
	}
	forwarding := func(length int) measurement {
		wanted := c.wantsAny(throughputName(length), latencyName(length))
		return measurement{wanted, func(ctx context.Context) ([]Result, error) { return l.forwarding(ctx, length) }}
	}
	return c.measureAll(ctx, []measurement{
		forwarding(shortChain),
		forwarding(longChain),
		{c.wantsAny(costName, noiseName), l.rulesCost},
		{c.wantsAny(deathName), l.deaths},
	})
}

// entry is the node to which the router sends the packets. They go from there to the first node, and pass it again.
func (l *chainLab) entry() fleetNode { return l.chain[1] }

func (l *chainLab) last() fleetNode { return l.chain[len(l.chain)-1] }

// longestPath returns the visits of a packet that arrives at the entry, and belongs to a connection of the last node.
func (l *chainLab) longestPath() map[string]int {
	visits := map[string]int{l.entry().name: 1}
	for _, n := range l.chain {
		visits[n.name]++
	}
	return visits
}

// directPath returns the visits of a packet that belongs to a connection of the entry.
func (l *chainLab) directPath() map[string]int { return map[string]int{l.entry().name: 1} }

// speed returns the bytes a second of an upload. It fails if the data takes another path.
func (l *chainLab) speed(conn *probe.Connections, size int, path map[string]int) (float64, error) {
	sent, err := l.upload(conn, size)
	if err == nil && !maps.Equal(sent.visits, path) {
		return 0, fmt.Errorf("the nodes have received an upload %v times, want %v", sent.visits, path)
	}
	return sent.bytesPerSecond, err
}

// sampler takes one sample.
type sampler func() (float64, error)

// alternate takes n pairs of samples. Each of the two is first in every second pair.
func alternate(n int, a, b sampler) (as, bs []float64, err error) {
	samplers := [2]sampler{a, b}
	var samples [2][]float64
	for i := range n {
		for _, which := range []int{i % 2, 1 - i%2} {
			sample, err := samplers[which]()
			if err != nil {
				return nil, nil, err
			}
			samples[which] = append(samples[which], sample)
		}
	}
	return samples[0], samples[1], nil
}

// combine applies a function to each pair of samples.
func combine(as, bs []float64, f func(a, b float64) float64) (out []float64) {
	for i := range as {
		out = append(out, f(as[i], bs[i]))
	}
	return out
}

func median(values []float64) float64 { return probe.Percentile(values, 50) }

// forwarding compares a connection that takes the longest path through a chain with a direct one.
func (l *chainLab) forwarding(ctx context.Context, length int) ([]Result, error) {
	if err := l.grow(ctx, length); err != nil {
		return nil, err
	}
	forwarded, err := l.holdAt(ctx, l.last())
	if err != nil {
		return nil, err
	}
	defer forwarded.Close()
	direct, err := l.holdAt(ctx, l.entry())
	if err != nil {
		return nil, err
	}
	defer direct.Close()
	forwardedTimes, directTimes, err := alternate(latencyPairs, roundTrip(forwarded), roundTrip(direct))
	if err != nil {
		return nil, err
	}
	forwardedRates, directRates, err := alternate(throughputPairs,
		func() (float64, error) { return l.speed(forwarded, chainUploadSize, l.longestPath()) },
		func() (float64, error) { return l.speed(direct, chainUploadSize, l.directPath()) })
	if err != nil {
		return nil, err
	}
	l.say("through %d nodes: %.0f MB/s and %.0f µs; direct: %.0f MB/s and %.0f µs", length,
		median(forwardedRates)/1e6, median(forwardedTimes), median(directRates)/1e6, median(directTimes))
	ratios := combine(forwardedRates, directRates, func(a, b float64) float64 { return a / b })
	added := combine(forwardedTimes, directTimes, func(a, b float64) float64 { return a - b })
	return []Result{
		{throughputName(length), median(ratios), "ratio"},
		{latencyName(length), median(added), "µs"},
	}, nil
}

// roundTrip returns a sampler of the microseconds from a request until its response.
func roundTrip(conn *probe.Connections) sampler {
	return func() (float64, error) {
		begun := time.Now()
		if health := conn.Check(); health.Alive == 0 {
			return 0, fmt.Errorf("the connection is broken: %+v", health)
		}
		return float64(time.Since(begun)) / float64(time.Microsecond), nil
	}
}

// rulesCost compares uploads on one direct connection, with the speaker's table switched on and off.
func (l *chainLab) rulesCost(ctx context.Context) ([]Result, error) {
	if err := l.grow(ctx, longChain); err != nil {
		return nil, err
	}
	conn, err := l.holdAt(ctx, l.entry())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	restored := 0 // the speaker switches the table on when it renews the rules
	withFlags := func(flags string) sampler {
		return func() (float64, error) {
			_, notSet := l.Exec(ctx, l.entry().name, "nft", "add table ip herald-speaker {"+flags+"}")
			rate, err := l.speed(conn, chainUploadSize, l.directPath())
			table, notListed := l.Exec(ctx, l.entry().name, "nft", "list table ip herald-speaker")
			if flags != "" && !bytes.Contains(table, []byte("dormant")) {
				restored++
			}
			return rate, errors.Join(notSet, err, notListed)
		}
	}
	on, off, err := alternate(costPairs, withFlags(""), withFlags("flags dormant;"))
	_, notSet := l.Exec(ctx, l.entry().name, "nft", "add table ip herald-speaker {}")
	if err := errors.Join(err, notSet); err != nil {
		return nil, err
	}
	if restored > costPairs/10 {
		return nil, fmt.Errorf("the speaker has switched its table on in %d of %d uploads", restored, costPairs)
	}
	costs := combine(on, off, func(a, b float64) float64 { return 100 * (1 - a/b) })
	l.say("with the rules %.1f MB/s, without %.1f MB/s; quartiles of the cost: %.1f and %.1f %%",
		median(on)/1e6, median(off)/1e6, probe.Percentile(costs, 25), probe.Percentile(costs, 75))
	return []Result{{costName, median(costs), "%"}, {noiseName, medianError(costs), "%"}}, nil
}

// medianError returns half the width of the 95 % confidence interval of the median. The rank of the true median among
// n samples has a standard deviation of √n / 2, whatever their distribution.
func medianError(values []float64) float64 {
	percent := 100 * 1.96 / (2 * math.Sqrt(float64(len(values))))
	return (probe.Percentile(values, 50+percent) - probe.Percentile(values, 50-percent)) / 2
}

// deaths cuts the cable of the first node and of one in the middle, in turn.
func (l *chainLab) deaths(ctx context.Context) ([]Result, error) {
	if err := l.grow(ctx, longChain); err != nil {
		return nil, err
	}
	var all []float64
	for i := range max(2, l.Cuts/4) {
		position := i % 2 * longChain / 2
		outage, err := l.death(ctx, l.chain[position])
		if err != nil {
			return nil, fmt.Errorf("run %d: %w", i+1, err)
		}
		l.say("node %d of the chain dies: it is skipped after %.2f s", position+1, outage.Seconds())
		all = append(all, outage.Seconds())
	}
	return []Result{{deathName, slices.Max(all), "s"}}, nil
}

// death returns for how long the connections of the last node are interrupted by the death of a node before it. The
// router is steered, so its hold time plays no part.
func (l *chainLab) death(ctx context.Context, victim fleetNode) (time.Duration, error) {
	if err := await(ctx, l.checkChain); err != nil {
		return 0, err
	}
	if err := l.steer(ctx, l.last()); err != nil {
		return 0, err
	}
	var conns []*probe.Connections
	for range deathRequests {
		conn, err := l.hold(ctx, 1, 0)
		if err != nil {
			return 0, err
		}
		defer conn.Close()
		conns = append(conns, conn)
	}
	if err := l.steer(ctx, l.entry()); err != nil {
		return 0, err
	}
	begun := time.Now()
	if err := l.fleet.cables(ctx, []fleetNode{victim}, "down"); err != nil {
		return 0, err
	}
	answered, err := firstResponse(ctx, conns)
	if err := errors.Join(err, l.fleet.cables(ctx, []fleetNode{victim}, "up")); err != nil {
		return 0, err
	}
	outage := answered.Sub(begun)
	if outage < shortestOutage {
		return 0, fmt.Errorf("a response came after %v: the connections did not pass %s", outage, victim.name)
	}
	return outage, nil
}

// checkChain fails unless a connection of the last node passes the whole chain.
func (l *chainLab) checkChain(ctx context.Context) error {
	conn, err := l.holdAt(ctx, l.last())
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := l.steer(ctx, l.entry()); err != nil {
		return err
	}
	_, err = l.speed(conn, traceSize, l.longestPath())
	return err
}

// firstResponse sends a request on one connection after the other, and returns when the first response came. Each is
// the first transmission on its connection, so TCP's backoff does not delay the result.
// It fails if a connection breaks.
func firstResponse(ctx context.Context, conns []*probe.Connections) (time.Time, error) {
	responses := make([]time.Time, len(conns))
	var requests sync.WaitGroup
	for i, conn := range conns {
		requests.Go(func() {
			if wait.Sleep(ctx, time.Duration(i)*deathRequestEvery) == nil && conn.Check().Alive == 1 {
				responses[i] = time.Now()
			}
		})
	}
	requests.Wait()
	responses = slices.DeleteFunc(responses, time.Time.IsZero)
	if broken := len(conns) - len(responses); broken > 0 {
		return time.Time{}, fmt.Errorf("%d of %d connections of another node are broken", broken, len(conns))
	}
	return slices.MinFunc(responses, time.Time.Compare), nil
}
