// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/stall"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	idleFor    = 30 * time.Second
	stormFor   = 10 * time.Second
	stormRate  = 20_000
	moveLimit  = 20 * time.Second
	moveToName = "heraldlb.io/l2-move-to"
)

// handOvers opens 200 connections a second to one of the 1,000 addresses while its owner is taken out of service on
// purpose in one way after the other, and counts those that fail.
func (f *failing) handOvers(ctx context.Context) ([]Result, error) {
	f.rest(ctx, afterward)
	if _, _, err := f.gathered(ctx); err != nil {
		return nil, err
	}
	return f.failedConnections(ctx, "l2_handover_failed_connections", f.targets[0], func(s *probe.Session) error {
		for _, step := range []struct {
			title string
			do    func(ctx context.Context, owner string) error
		}{
			{"exclusion label", f.exclude},
			{"SIGTERM", f.terminate},
			{"rollout", func(ctx context.Context, _ string) error { return f.rollOut(ctx) }},
			{"drain", func(ctx context.Context,
				owner string) error {
				return f.kubectl(ctx, drain(owner), "uncordon "+owner)
			}},
			{"move of one address", f.move},
		} {
			before := s.Failed()
			overlaps, err := f.watch(ctx)
			if err != nil {
				return err
			}
			err = step.do(ctx, f.names[f.answers.Owner(f.targets[0])])
			f.rest(ctx, afterward)
			longest := overlaps()
			if err != nil {
				return fmt.Errorf("%s: %w", step.title, err)
			}
			f.overlaps = append(f.overlaps, longest)
			f.say("%s: %d connections failed, two owners for %v", step.title, s.Failed()-before,
				longest.Round(time.Millisecond))
		}
		return nil
	})
}

// moved waits until another host than this one answers for all addresses.
func (f *failing) moved(ctx context.Context, from frames.MAC) error {
	f.answers.Except(from)
	_, err := f.answers.Wait(ctx, moveLimit)
	return err
}

func (f *failing) exclude(ctx context.Context, owner string) error {
	from := f.answers.Owner(f.targets[0])
	if err := f.kubectl(ctx, "label node "+owner+" "+excluded+"="); err != nil {
		return err
	}
	return errors.Join(f.moved(ctx, from), f.kubectl(ctx, "label node "+owner+" "+excluded+"-"))
}

func (f *failing) terminate(ctx context.Context, owner string) error {
	from := f.answers.Owner(f.targets[0])
	if err := f.kubectl(ctx, "cordon "+owner); err != nil { // only then does a speaker that stops hand over
		return err
	}
	f.rest(ctx, afterward)
	if _, err := f.signal(owner, "speaker", unix.SIGTERM); err != nil {
		return err
	}
	return errors.Join(f.moved(ctx, from), f.kubectl(ctx, "uncordon "+owner))
}

// move asks for the other node by annotation.
func (f *failing) move(ctx context.Context, owner string) error {
	if len(f.Manifests) > 0 {
		return nil // only Herald knows the annotation
	}
	to := map[string]string{"node1": "node2", "node2": "node1"}[owner]
	request := fmt.Sprintf("%s=%s %s", moveToName, to, time.Now().UTC().Format(time.RFC3339))
	if _, _, err := f.Kubectl(ctx, nil, "annotate", "service", f.services[0].Name, request); err != nil {
		return err
	}
	return wait.Within(ctx, moveLimit, 200*time.Millisecond, func(context.Context) error {
		if now := f.names[f.answers.Owner(f.targets[0])]; now != to {
			return fmt.Errorf("%s is still at %s", f.targets[0], now)
		}
		return nil
	})
}

// mostOwned returns the node that answers for most of the addresses: a move may
// have taken one of them elsewhere.
func (f *failing) mostOwned() string {
	count := map[string]int{}
	best := ""
	for _, a := range f.targets {
		node := f.names[f.answers.Owner(a)]
		count[node]++
		if count[node] > count[best] {
			best = node
		}
	}
	return best
}

// quietly finds the speaker that owns most, waits for rest, and stops the bench's own requests for that time.
func (f *failing) quietly(ctx context.Context, work func(process) (float64, error)) (float64, error) {
	f.rest(ctx, longRest)
	p, err := f.on(f.mostOwned(), "speaker")
	if err != nil {
		return 0, err
	}
	f.answers.Pause(true)
	defer f.answers.Pause(false)
	if err := wait.Sleep(ctx, time.Second); err != nil {
		return 0, err
	}
	return work(p)
}

// idleCPU measures the owner's speaker while nothing happens.
func (f *failing) idleCPU(ctx context.Context) ([]Result, error) {
	percent, err := f.quietly(ctx, func(p process) (float64, error) {
		return cpuPercent(p, func() error { return wait.Sleep(ctx, idleFor) })
	})
	return []Result{{"speaker_cpu_percent_idle", percent, "%"}}, err
}

// storm measures it while the client asks 20,000 times a second for addresses of nobody.
func (f *failing) storm(ctx context.Context) ([]Result, error) {
	foreign := probe.Sequence(netip.MustParseAddr("10.60.128.0"), 5000)
	var sent int
	percent, err := f.quietly(ctx, func(p process) (float64, error) {
		ctx, cancel := context.WithTimeout(ctx, stormFor)
		defer cancel()
		return cpuPercent(p, func() error {
			return f.Do("client1", func() (err error) {
				sent, err = probe.Flood(ctx, "eth0", f.status.Clients[0].IPs[0], foreign, stormRate)
				return err
			})
		})
	})
	f.say("%.0f ARP requests a second", float64(sent)/stormFor.Seconds())
	return []Result{{"speaker_cpu_percent_arp_storm", percent, "%"}}, err
}

// load keeps all cores busy and counts the addresses that another host answers for than before: nothing has failed,
// so none should. It says, too, whether the host itself was paused meanwhile.
func (f *failing) load(ctx context.Context) ([]Result, error) {
	f.rest(ctx, afterward)
	f.answers.Except(frames.MAC{}) // ask for all addresses once more: earlier moves must not count
	if _, err := f.answers.Wait(ctx, readyLimit); err != nil {
		return nil, err
	}
	overlaps, err := f.watch(ctx)
	if err != nil {
		return nil, err
	}
	before := f.answers.Moves()
	stalling, cancel := context.WithTimeout(ctx, f.Load)
	defer cancel()
	longestStall := stall.Watch(stalling, f.say)
	if err := busyFor(ctx, f.Options); err != nil {
		return nil, err
	}
	f.overlaps = append(f.overlaps, overlaps())
	longest, err := longestStall()
	if err != nil {
		f.say("whether the host was paused is not known: %v", err)
	}
	return []Result{
		{"l2_false_moves_under_load", float64(f.answers.Moves() - before), "moves"},
		{"l2_load_machine_stall_ms_max", milliseconds(longest), "ms"},
	}, nil
}

// busyFor keeps all cores busy for the time of f.Load.
func busyFor(ctx context.Context, o Options) error {
	o.say("%d busy loops on %d cores for %v", 2*runtime.NumCPU(), runtime.NumCPU(), o.Load)
	ctx, cancel := context.WithTimeout(ctx, o.Load)
	defer cancel()
	var hogs []*exec.Cmd
	for range 2 * runtime.NumCPU() {
		hog := exec.CommandContext(ctx, "sh", "-c", "while kill -0 $PPID; do :; done")
		// so that each one weighs as much as a container: see prepareSpeakers
		hog.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if err := hog.Start(); err != nil {
			return fmt.Errorf("keep a core busy: %w", err)
		}
		hogs = append(hogs, hog)
	}
	for _, hog := range hogs {
		_ = hog.Wait() // ended by ctx
	}
	return nil
}
