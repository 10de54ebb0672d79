// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	prefix            = "load"
	thousandAddresses = "10.60.16.0/20"
	// ownerNode is the one node that may announce, so that it owns all the addresses, and its kernel has the address to
	// compare with.
	ownerNode = "node1"
	idleWatch = time.Minute
	arpRounds = 4000
	arpPause  = 500 * time.Microsecond
)

// thousand measures the allocation of 1,000 Services, and what they cost afterwards.
func thousand(ctx context.Context, c *cluster) ([]Result, error) {
	if err := c.serve(ctx, pool(thousandAddresses), byL2(onlyAt(ownerNode)), servers("", 2)); err != nil {
		return nil, err
	}
	rs, err := c.allocate(ctx) // all others need its Services
	if err != nil {
		return nil, err
	}
	more, err := c.measureAll(ctx, []measurement{
		{c.wantsAny("idle_writes_per_minute"), c.idle},
		c.memoryBesideMetalLB("controller"),
		c.memoryBesideMetalLB("speaker"),
	})
	return append(rs, more...), err
}

// thousandOfMetalLB measures the memory that MetalLB needs for the same Services.
func thousandOfMetalLB(ctx context.Context, c *cluster) ([]Result, error) {
	// The API server reaches a webhook through kube-proxy of a node, and the webhook may be late.
	node := c.status.Nodes[0].IPs[0].String()
	if _, err := c.Exec(ctx, "cp", "ip", "route", "replace", "10.96.0.0/16", "via", node); err != nil {
		return nil, err
	}
	err := await(ctx, func(ctx context.Context) error {
		return c.apply(ctx, pool(thousandAddresses), byL2(onlyAt(ownerNode)))
	})
	if err := errors.Join(err, c.serve(ctx, servers("", 2))); err != nil {
		return nil, err
	}
	if _, _, err := c.burst(ctx, c.Services, "server"); err != nil {
		return nil, err
	}
	var measurements []measurement
	for _, part := range []string{"controller", "speaker"} {
		m := c.memory(part+"_rss_mb_1000_metallb", part)
		m.wanted = m.wanted || c.wantsAny(part+"_rss_ratio_1000")
		measurements = append(measurements, m)
	}
	return c.measureAll(ctx, measurements)
}

// memoryBesideMetalLB measures the memory of the controller or the speaker. If thousandOfMetalLB has run, it also
// divides that by MetalLB's.
func (c *cluster) memoryBesideMetalLB(part string) measurement {
	own := c.memory(part+"_rss_mb_1000", part)
	ratio := part + "_rss_ratio_1000"
	return measurement{own.wanted || c.wantsAny(ratio), func(ctx context.Context) ([]Result, error) {
		rs, err := own.run(ctx)
		i := slices.IndexFunc(c.earlier, func(r Result) bool { return r.Name == part+"_rss_mb_1000_metallb" })
		if err != nil || i < 0 {
			return rs, err
		}
		return append(rs, Result{ratio, rs[0].Value / c.earlier[i].Value, "ratio"}), nil
	}}
}

// burst creates n Services with 16 clients, and waits until each of them has an address of its own. It returns the
// times from the beginning until the last of them was created, and until the last had an address.
func (c *cluster) burst(ctx context.Context, n int, selector string) (created, addressed time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, manyLimit)
	defer cancel()
	c.say("create %d Services with %d clients", n, burst.Clients)
	var all []burst.Created
	err = c.spent(func() (err error) {
		all, err = burst.Plan{N: n, Namespace: "default", Prefix: prefix, Selector: selector}.Run(ctx, c.kube)
		return err
	})
	if err != nil {
		return 0, 0, err
	}
	c.services = all
	_, created, addressed = burst.Took(all)
	c.say("created in %.2f s (%.0f a second), all addressed after %.2f s", created.Seconds(),
		float64(n)/created.Seconds(), addressed.Seconds())
	return created, addressed, nil
}

// allocate creates the Services. A ratio of 1 is an allocator that costs nothing. The writes for each Service are
// counted until there are no more, without the creation of the Service itself.
func (c *cluster) allocate(ctx context.Context) ([]Result, error) {
	var created, addressed time.Duration
	writes, what, err := c.written(ctx, func() (err error) {
		if created, addressed, err = c.burst(ctx, c.Services, "server"); err != nil ||
			!c.wantsAny("api_writes_per_service_1000") {
			return err
		}
		return c.atRest(ctx, longRest)
	})
	if err != nil {
		return nil, err
	}
	c.say("writes: %s", what)
	return []Result{
		{"alloc_burst_ratio_1000", addressed.Seconds() / created.Seconds(), "ratio"},
		{"api_writes_per_service_1000", writes/float64(c.Services) - 1, "writes"},
	}, nil
}

// arpReplies measures what answers, on the host as it is and on one that does not sleep.
func (c *cluster) arpReplies(ctx context.Context) ([]Result, error) {
	out, err := c.resolve(ctx, "arp_reply")
	if err != nil {
		return nil, err
	}
	sleep, err := keepAwake()
	if err != nil {
		c.say("no arp_awake_ratio: %v", err)
		return out, nil
	}
	awake, err := c.resolve(ctx, "arp_awake")
	return append(out, awake...), errors.Join(err, sleep())
}

// resolve asks for an owned address and for the node's own in turn, with raw ARP requests from the client: the
// kernel answers the second, so the ratio is what it costs that a program answers the first.
func (c *cluster) resolve(ctx context.Context, name string) ([]Result, error) {
	owned := c.addresses()
	node := c.status.Nodes[0]
	c.say("wait until %s answers for all of %d addresses, then ask %d times", ownerNode, len(owned), arpRounds)
	ask := func(targets []netip.Addr) (took []time.Duration, err error) {
		err = c.Do("client1", func() (err error) {
			took, err = probe.Resolve("eth0", c.status.Clients[0].IPs[0], targets, arpPause)
			return err
		})
		return took, err
	}
	for some := range slices.Chunk(owned, 100) {
		if err := wait.Within(ctx, manyLimit, 200*time.Millisecond, func(context.Context) error {
			_, err := ask(some)
			return err
		}); err != nil {
			return nil, err
		}
	}
	c.rest(ctx, longRest) // it has reported on all of them
	sequence := make([]netip.Addr, 0, 2*arpRounds)
	for i := range arpRounds {
		sequence = append(sequence, owned[i%len(owned)], node.IPs[0])
	}
	took, err := ask(sequence)
	if err != nil {
		return nil, err
	}
	var herald, kernel []time.Duration
	for i := 0; i < len(took); i += 2 {
		herald = append(herald, took[i])
		kernel = append(kernel, took[i+1])
	}
	ratio := func(p float64) float64 {
		a := probe.Percentile(herald, p)
		b := probe.Percentile(kernel, p)
		c.say("p%g: owned address %v, the kernel's %v", p, a, b)
		return float64(a) / float64(b)
	}
	return []Result{{name + "_ratio_p50", ratio(50), "ratio"}, {name + "_ratio_p99", ratio(99), "ratio"}}, nil
}

// addresses returns what the Services of the burst have been given.
func (c *cluster) addresses() []netip.Addr {
	out := make([]netip.Addr, len(c.services))
	for i, s := range c.services {
		out[i] = s.Addr
	}
	return out
}

// idle counts the requests that change objects while nothing happens, from the API server's own metrics, without those
// that a cluster without a load balancer makes too (see probe.Writes). It waits for ten quiet seconds first.
func (c *cluster) idle(ctx context.Context) ([]Result, error) {
	c.say("wait for rest, then watch for %v", idleWatch)
	c.rest(ctx, longRest)
	n, what, err := c.written(ctx, func() error { return wait.Sleep(ctx, idleWatch) })
	if err != nil {
		return nil, err
	}
	if n > 0 {
		c.say("written while idle: %s", what)
	}
	return []Result{{"idle_writes_per_minute", n / idleWatch.Minutes(), "writes/min"}}, nil
}
