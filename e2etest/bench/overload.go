// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/bench/report"
	"github.com/heraldlb/herald/e2etest/internal/cgroup"
	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// stallTime is long enough for both Herald and MetalLB to move the speaker's VIPs.
	stallTime = 10 * time.Second
	// replyTimeout is how long Linux waits for an ARP reply before it asks again.
	replyTimeout = time.Second
)

// A trigger is a disturbance that may overload the speakers.
type trigger struct {
	name     report.Trigger
	duration time.Duration
	run      func(context.Context, time.Duration) error
}

// measureOverload records how speakers with a CPU limit cope with each trigger.
func (f *fleet) measureOverload(ctx context.Context, s report.Scale) error {
	// Like an ingress controller, the Service has a Pod on each node.
	if err := f.runPodsOn(ctx, f.nodes); err != nil {
		return err
	}
	churn := trigger{name: report.Churn, duration: f.opts.Size.ChurnTime, run: f.churn}
	if err := f.measureTrigger(ctx, s, churn); err != nil {
		return err
	}
	// The limit has been lifted, so an overload from the first trigger does not carry over to the second.
	if err := f.awaitRest(ctx); err != nil {
		return err
	}
	victim, err := f.largestOwner(ctx)
	if err != nil {
		return err
	}
	return f.measureTrigger(ctx, s, trigger{name: report.Stall, duration: stallTime, run: victim.stall})
}

// measureTrigger limits the speakers' CPU, and records what a client sees during two periods: from the start of the
// trigger to the end of the recovery time, and afterwards.
func (f *fleet) measureTrigger(ctx context.Context, s report.Scale, t trigger) (err error) {
	size := f.opts.Size
	known, err := f.stableOwners(ctx, settleTime, f.sample()...)
	if err != nil {
		return err
	}
	for _, n := range f.nodes {
		limit, limitErr := n.limitCPU(s.Millicores)
		if limitErr != nil {
			return limitErr
		}
		defer func() { err = errors.Join(err, limit.Lift()) }()
	}
	f.logf("%s, with a limit of %d millicores", t.name, s.Millicores)
	var early, late disruption
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return t.run(ctx, t.duration) })
	g.Go(func() (err error) {
		if early, err = f.observe(ctx, known, t.duration+size.RecoveryTime); err != nil {
			return err
		}
		late, err = f.observe(ctx, known, size.UsageWindow)
		return err
	})
	if err := g.Wait(); err != nil {
		return err
	}
	if err := f.checkSpeakers(len(f.nodes)); err != nil {
		return err
	}
	f.record(report.EarlyMoves.After(t.name).At(s), float64(early.moves))
	f.record(report.EarlyUnanswered.After(t.name).At(s), early.unansweredPercent())
	f.record(report.LateMoves.After(t.name).At(s), float64(late.moves))
	f.record(report.LateUnanswered.After(t.name).At(s), late.unansweredPercent())
	return nil
}

// observe keeps asking for the sampled VIPs for d. It updates known with their latest owners.
func (f *fleet) observe(ctx context.Context, known owners, d time.Duration) (disruption, error) {
	var seen disruption
	vips := f.sample()
	end := time.Now().Add(d)
	for time.Now().Before(end) {
		replies, err := f.scanner.ScanOnce(ctx, vips, replyTimeout)
		if err != nil {
			return disruption{}, err
		}
		seen.add(known, replies)
	}
	return seen, nil
}

// disruption sums up ARP scans.
type disruption struct{ requests, unanswered, moves int }

// add counts a scan of the VIPs in known, and updates their owners. A VIP has moved when another node answers for it,
// and its last known owner does not.
func (d *disruption) add(known owners, replies map[netip.Addr][]frames.MAC) {
	for vip, owner := range known {
		d.requests++
		macs := replies[vip]
		switch {
		case len(macs) == 0:
			d.unanswered++
		case !slices.Contains(macs, owner):
			d.moves++
			known[vip] = macs[0]
		}
	}
}

func (d *disruption) unansweredPercent() float64 {
	return 100 * float64(d.unanswered) / float64(d.requests)
}

// largestOwner returns the node that owns the most sampled VIPs.
func (f *fleet) largestOwner(ctx context.Context) (hollowNode, error) {
	replies, err := f.scanner.Scan(ctx, slices.Concat(nodeIPs(f.nodes), f.sample()))
	if err != nil {
		return hollowNode{}, err
	}
	found := soleOwners(replies)
	owned := map[frames.MAC]int{}
	for _, mac := range found {
		owned[mac]++
	}
	return slices.MaxFunc(f.nodes, func(a, b hollowNode) int { return owned[found[a.ip]] - owned[found[b.ip]] }), nil
}

// stall stops the node's speaker for d.
func (n hollowNode) stall(ctx context.Context, d time.Duration) error {
	// The process group includes nsenter, which stops along with its child, and must also be continued.
	group := -n.speaker.Process.Pid
	if err := unix.Kill(group, unix.SIGSTOP); err != nil {
		return fmt.Errorf("stop the speaker of %s: %w", n.name, err)
	}
	sleepErr := wait.Sleep(ctx, d)
	if err := unix.Kill(group, unix.SIGCONT); err != nil {
		return fmt.Errorf("continue the speaker of %s: %w", n.name, err)
	}
	return sleepErr
}

// limitCPU throttles the node's speaker, which is the only child of the nsenter process that started it.
func (n hollowNode) limitCPU(millicores int) (*cgroup.CPULimit, error) {
	children := fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", n.speaker.Process.Pid)
	var pid int
	if _, err := fmt.Sscan(readProc(children), &pid); err != nil {
		return nil, fmt.Errorf("find the speaker of %s in %s: %w", n.name, children, err)
	}
	return cgroup.LimitCPU(pid, millicores)
}
