// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// startTime is the time in which all speakers are started.
	startTime = 5 * time.Second
	// steadyTime is how long no owner may change before a start counts as over.
	steadyTime = 20 * time.Second
	// askPause is the time between two questions of a census. All nodes get each of them.
	askPause = 2 * time.Millisecond
)

// census is who answers for each address. An address is missing if nobody does, or several hosts do.
type census map[netip.Addr]frames.MAC

// fleetOf returns the measurements with so many real speakers and Services. Their names begin with the prefix.
func fleetOf(nodes, services int, prefix string) func(context.Context, *cluster) ([]Result, error) {
	return func(ctx context.Context, c *cluster) ([]Result, error) {
		f, err := c.newFleet(ctx, nodes, services)
		if err != nil {
			return nil, err
		}
		defer f.socket.Close()
		var took time.Duration
		_, what, err := c.written(ctx, func() (err error) {
			took, err = f.coldStart(ctx)
			return err
		})
		if err != nil {
			return nil, err
		}
		c.say("writes: %s", what)
		rs := []Result{{prefix + "cold_start_s", took.Seconds(), "s"}}
		if i := slices.IndexFunc(c.earlier,
			func(r Result) bool { return r.Name == "fleet_metallb_cold_start_s" }); i >= 0 &&
			prefix == "fleet_" {
			rs = append(rs, Result{"fleet_cold_start_ratio", took.Seconds() / c.earlier[i].Value, "ratio"})
		}
		var ms []measurement
		add := func(name, unit string, measure func(context.Context) (float64, error)) {
			ms = append(
				ms,
				measurement{
					slices.Contains(c.names, prefix+name) && c.wantsAny(prefix+name),
					func(ctx context.Context) ([]Result, error) {
						v, err := measure(ctx)
						if err != nil {
							return nil, err
						}
						return []Result{{prefix + name, v, unit}}, nil
					},
				},
			)
		}
		if name := prefix + "speaker_rss_mb"; slices.Contains(c.names, name) {
			ms = append(ms, c.memory(name, "speaker"))
		}
		add("failover_writes", "writes", f.failoverWrites)
		add("idle_cpu_percent", "%", f.idle)
		for _, n := range []int{1, 10, 25} {
			add(fmt.Sprintf("cut_%d_s", n), "s", func(ctx context.Context) (float64, error) { return f.cut(ctx, n) })
		}
		add("cut_other_moves", "addresses", func(context.Context) (float64, error) { return f.others, nil })
		add("pause_moves", "addresses", func(ctx context.Context) (float64, error) { return f.moves(ctx, f.pause) })
		add("load_moves", "addresses", func(ctx context.Context) (float64, error) {
			o := c.Options
			o.Load = min(o.Load, 2*time.Minute)
			return f.moves(ctx, func(ctx context.Context) error { return busyFor(ctx, o) })
		})
		more, err := c.measureAll(ctx, ms)
		return append(rs, more...), err
	}
}

// ask asks for addresses, and waits for answers after the last question.
func (f *fleet) ask(addresses []netip.Addr, pause, after time.Duration) (census, error) {
	out := census{}
	several := map[netip.Addr]bool{}
	listen := func(d time.Duration, record bool) error {
		for end := time.Now().Add(d); ; {
			a, _, err := f.socket.Next(end)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				return nil
			} else if err != nil {
				return err
			}
			if mac, known := out[a.Addr]; record && !a.Announcement && slices.Contains(addresses, a.Addr) {
				out[a.Addr] = a.MAC
				several[a.Addr] = several[a.Addr] || (known && mac != a.MAC)
			}
		}
	}
	err := listen(time.Millisecond, false) // what has arrived before
	for _, ip := range addresses {
		err = errors.Join(err, f.socket.Solicit(f.status.Clients[0].IPs[0], ip), listen(pause, true))
	}
	err = errors.Join(err, listen(after, true))
	maps.DeleteFunc(out, func(ip netip.Addr, _ frames.MAC) bool { return several[ip] })
	return out, err
}

// steady waits until each address has had one and the same owner for a while. It returns since when.
func (f *fleet) steady(ctx context.Context, d time.Duration) (last census, since time.Time, err error) {
	err = wait.Within(ctx, restLimit, 250*time.Millisecond, func(context.Context) error {
		now, err := f.ask(f.addresses(), askPause, 300*time.Millisecond)
		if len(now) < len(f.services) || !maps.Equal(now, last) {
			last = now
			since = time.Now()
		}
		if time.Since(since) < d {
			return errors.Join(
				err,
				fmt.Errorf("%d of %d addresses have one owner, since %v", len(now), len(f.services),
					time.Since(since).Round(time.Second)),
			)
		}
		return err
	})
	return last, since, err
}

// coldStart returns the time from the start of the first speaker until each address has the owner that it keeps.
func (f *fleet) coldStart(ctx context.Context) (time.Duration, error) {
	f.say("start %d speakers within %v", len(f.nodes), startTime)
	begun := time.Now()
	for i, n := range f.nodes {
		if err := errors.Join(wait.Sleep(ctx,
			time.Until(begun.Add(startTime*time.Duration(i)/time.Duration(len(f.nodes))))),
			n.start()); err != nil {
			return 0, err
		}
	}
	_, since, err := f.steady(ctx, steadyTime)
	return since.Sub(begun), err
}

// idle returns how much of a core a speaker takes on average, after the controller has written the owners of all
// Services.
func (f *fleet) idle(ctx context.Context) (float64, error) {
	if err := f.atRest(ctx, longRest); err != nil {
		return 0, err
	}
	before := f.usage()["speaker"]
	begun := time.Now()
	err := wait.Sleep(ctx, 20*time.Second)
	return 100 * float64(f.usage()["speaker"]-before) / float64(time.Since(begun)) / float64(len(f.nodes)), err
}

// cut cuts the cables of some owners at once, and returns the seconds until all their addresses are answered again.
func (f *fleet) cut(ctx context.Context, n int) (float64, error) {
	before, _, err := f.steady(ctx, 3*time.Second)
	if err != nil {
		return 0, err
	}
	owners := slices.Collect(maps.Values(before))
	victims := slices.DeleteFunc(slices.Clone(f.nodes),
		func(n fleetNode) bool { return !slices.Contains(owners, n.mac) })
	rand.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
	victims = victims[:min(n, len(victims))]
	lost := func(ip netip.Addr) bool {
		return slices.ContainsFunc(victims, func(n fleetNode) bool { return n.mac == before[ip] })
	}
	unreachable := slices.DeleteFunc(f.addresses(), func(ip netip.Addr) bool { return !lost(ip) })
	f.say("cut %d cables, with %d addresses", len(victims), len(unreachable))
	if _, err := f.ask(nil, 0, 100*time.Millisecond); err != nil { // no late answer may count
		return 0, err
	}
	if err := f.cables(ctx, victims, "down"); err != nil {
		return 0, err
	}
	begun := time.Now()
	err = f.answered(ctx, unreachable)
	took := time.Since(begun)
	if err := errors.Join(err, wait.Sleep(ctx, 3*time.Second), f.cables(ctx, victims, "up")); err != nil {
		return 0, err
	}
	after, _, err := f.steady(ctx, 5*time.Second)
	for ip, mac := range before {
		if !lost(ip) && after[ip] != mac {
			f.others++
		}
	}
	return took.Seconds(), err
}

// failoverWrites cuts the cable of a node with an average number of addresses, and counts the API writes until there
// are no more.
func (f *fleet) failoverWrites(ctx context.Context) (float64, error) {
	f.rest(ctx, longRest)
	owners, _, err := f.steady(ctx, time.Second)
	if err != nil {
		return 0, err
	}
	owned := map[frames.MAC][]netip.Addr{}
	for ip, mac := range owners {
		owned[mac] = append(owned[mac], ip)
	}
	average := len(owners) / len(f.nodes)
	enough := slices.DeleteFunc(slices.Clone(f.nodes), func(n fleetNode) bool { return len(owned[n.mac]) < average })
	victim := slices.MinFunc(enough, func(a, b fleetNode) int { return len(owned[a.mac]) - len(owned[b.mac]) })
	writes, what, err := f.written(ctx, func() error {
		if err := f.cables(ctx, []fleetNode{victim}, "down"); err != nil {
			return err
		}
		if err := f.answered(ctx, slices.Clone(owned[victim.mac])); err != nil {
			return err
		}
		return f.atRest(ctx, steadyTime) // longer than memberlist takes to notice
	})
	f.say("writes for the failover of %d addresses: %s", len(owned[victim.mac]), what)
	return writes, errors.Join(err, f.cables(ctx, []fleetNode{victim}, "up"))
}

// answered returns when a host has answered for each address. It asks for an address when that is announced, and for
// all only once a second: each question is copied to all nodes, which share the processors.
func (f *fleet) answered(ctx context.Context, unreachable []netip.Addr) error {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	for all := time.Now().Add(time.Second); len(unreachable) > 0 && ctx.Err() == nil; {
		var ask []netip.Addr
		switch a, _, err := f.socket.Next(all); {
		case errors.Is(err, os.ErrDeadlineExceeded):
			ask = unreachable
			all = time.Now().Add(time.Second)
		case err != nil:
			return err
		case !a.Announcement:
			unreachable = slices.DeleteFunc(unreachable, func(ip netip.Addr) bool { return ip == a.Addr })
		case slices.Contains(unreachable, a.Addr):
			ask = []netip.Addr{a.Addr}
		}
		for _, ip := range ask {
			if err := f.socket.Solicit(f.status.Clients[0].IPs[0], ip); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// moves counts the addresses that have another owner after a disturbance.
func (f *fleet) moves(ctx context.Context, disturb func(context.Context) error) (moved float64, err error) {
	before, _, err := f.steady(ctx, 3*time.Second)
	if err := errors.Join(err, disturb(ctx)); err != nil {
		return 0, err
	}
	after, _, err := f.steady(ctx, 10*time.Second)
	for ip, mac := range before {
		if after[ip] != mac {
			moved++
		}
	}
	return moved, err
}

// pause pauses all speakers for a second, as virtual machines on one host do.
func (f *fleet) pause(ctx context.Context) (err error) {
	speakers := f.processes("speaker")
	for _, s := range []unix.Signal{unix.SIGSTOP, unix.SIGCONT} {
		for _, p := range speakers {
			err = errors.Join(err, p.signal(s))
		}
		err = errors.Join(err, wait.Sleep(ctx, time.Second))
	}
	return err
}
