// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/checker"
	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// failLimit is how long a failover may take before it counts as never.
	failLimit = 30 * time.Second
	// afterward is watched after a failover and after the way back, for two owners; and that long nothing must be
	// written before another.
	afterward = 3 * time.Second
)

// fault is a way to lose an owner. Each is told by what it does to a node, and how that is undone.
type fault struct {
	name     string // of the results
	title    string
	runs     int
	do, undo func(ctx context.Context, node string) error
	// anew: the speaker is started again at once, and may well be the first to answer. Otherwise it lives, and misses
	// the change.
	anew bool
	// stays: the node still forwards, so an answer with its MAC address counts.
	stays bool
}

func (f *failing) faults() []fault {
	act := func(a lab.Action) func(context.Context, string) error {
		return func(ctx context.Context, node string) error { return f.Act(ctx, a, node) }
	}
	signal := func(s unix.Signal) func(context.Context, string) error {
		return func(_ context.Context, node string) error {
			_, err := f.signal(node, "speaker", s)
			return err
		}
	}
	few := max(1, f.Cuts/2)
	return []fault{
		{"l2_cable_cut", "cut the cable", f.Cuts, act(lab.Cut), act(lab.Plug), false, false},
		{"l2_freeze", "freeze the speaker", few, signal(unix.SIGSTOP), signal(unix.SIGCONT), false, true},
		{"l2_kill", "kill the speaker", few, f.kill, f.replace, true, true},
	}
}

// kill returns when the speaker of a node cannot answer any more.
func (f *failing) kill(ctx context.Context, node string) error {
	p, err := f.signal(node, "speaker", unix.SIGKILL)
	for err == nil && p.read("cmdline") != "" {
		err = wait.Sleep(ctx, time.Millisecond)
	}
	return err
}

// replace deletes the Pod of a speaker that was killed, and waits until a new Pod is ready. The kubelet restarts a
// container at once only the first time. After that it waits, longer each time (CrashLoopBackOff), and the runs would
// not be alike.
func (f *failing) replace(ctx context.Context, node string) error {
	old, err := f.speakerPod(ctx, node)
	if err != nil {
		return err
	}
	if err := f.kube.CoreV1().Pods(f.Namespace).Delete(ctx, old.Name, metav1.DeleteOptions{}); err != nil {
		return fmt.Errorf("delete the speaker of %s: %w", node, err)
	}
	return await(ctx, func(ctx context.Context) error {
		p, err := f.speakerPod(ctx, node)
		if err == nil && (p.UID == old.UID || notReady(p)) {
			return fmt.Errorf("no new speaker on %s is ready", node)
		}
		return err
	})
}

// speakerPod returns the Pod of a node that belongs to a DaemonSet.
func (f *failing) speakerPod(ctx context.Context, node string) (corev1.Pod, error) {
	list, err := f.kube.CoreV1().Pods(f.Namespace).List(ctx, metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	if err != nil {
		return corev1.Pod{}, fmt.Errorf("list the Pods of %s: %w", node, err)
	}
	for _, p := range list.Items {
		if owner := metav1.GetControllerOf(&p); owner != nil && owner.Kind == "DaemonSet" {
			return p, nil
		}
	}
	return corev1.Pod{}, fmt.Errorf("%s has no speaker", node)
}

// failing is a lab whose addresses are all at one of two nodes.
type failing struct {
	*cluster
	answers *probe.Answers
	targets []netip.Addr
	names   map[frames.MAC]string

	overlaps []time.Duration // without a partition or pause
	healing  []time.Duration // after one, or after a pause
	requests []float64
}

// failovers measures how long it takes until all 1,000 addresses are answered again when their owner is lost, and, in
// the same lab, that nothing moves and no connection fails when it should not.
func failovers(ctx context.Context, c *cluster) ([]Result, error) {
	f := &failing{cluster: c, names: map[frames.MAC]string{}}
	if err := f.prepare(ctx); err != nil {
		return nil, err
	}
	var steps []measurement
	for _, ft := range f.faults() {
		wanted := c.wantsAny(ft.name+"_p50_ms", ft.name+"_p99_ms", ft.name+"_client_p50_ms",
			"l2_two_owner_ms_max", "l2_two_owner_healing_ms_max", "api_requests_per_failover")
		steps = append(steps,
			measurement{wanted, func(ctx context.Context) ([]Result, error) { return f.lose(ctx, ft) }})
	}
	rs, err := c.measureAll(ctx, append(steps,
		measurement{c.wantsAny("l2_handover_failed_connections"), f.handOvers},
		measurement{c.wantsAny("speaker_cpu_percent_idle"), f.idleCPU},
		measurement{c.wantsAny("speaker_cpu_percent_arp_storm"), f.storm},
		measurement{c.wantsAny("l2_false_moves_under_load", "l2_load_machine_stall_ms_max"), f.load},
	))
	if len(f.overlaps) > 0 {
		rs = append(rs, Result{"l2_two_owner_ms_max", milliseconds(slices.Max(f.overlaps)), "ms"})
	}
	if len(f.healing) > 0 {
		rs = append(rs, Result{"l2_two_owner_healing_ms_max", milliseconds(slices.Max(f.healing)), "ms"})
	}
	if len(f.requests) > 0 {
		rs = append(rs, Result{"api_requests_per_failover", probe.Percentile(f.requests, 50), "requests"})
	}
	return rs, err
}

// prepare creates the Services, gathers their addresses at node1, and begins to ask for them. Then node2 may announce
// too. The Pods are on node3, which stays.
func (f *failing) prepare(ctx context.Context) error {
	if err := f.serve(ctx, pool(thousandAddresses), byL2(onlyAt("node1")), servers("node3", 2)); err != nil {
		return err
	}
	if _, _, err := f.burst(ctx, f.Services, "server"); err != nil {
		return err
	}
	for _, n := range f.status.Nodes {
		mac, err := frames.ParseMAC(n.MAC)
		if err != nil {
			return err
		}
		f.names[mac] = n.Name
	}
	f.targets = f.addresses()
	err := f.Do("client1", func() (err error) {
		f.answers, err = probe.NewAnswers("eth0", f.status.Clients[0].IPs[0], f.targets)
		return err
	})
	if err != nil {
		return err
	}
	go func() { _ = f.answers.Run(ctx) }() // an error shows as addresses that are never answered
	if _, err := f.answers.Wait(ctx, readyLimit); err != nil {
		return err
	}
	return f.apply(ctx, byL2(onlyAt("node1, node2")))
}

// gathered waits until one node answers for all addresses, and returns that node. It need not be the one that answered
// before.
func (f *failing) gathered(ctx context.Context) (node string, mac frames.MAC, err error) {
	err = await(ctx, func(ctx context.Context) error {
		f.answers.Except(frames.MAC{}) // ask for all of them once more
		if _, err := f.answers.Wait(ctx, readyLimit); err != nil {
			return err
		}
		mac = f.answers.Owner(f.targets[0])
		node = f.names[mac]
		if node == "" || f.answers.By()[mac] != len(f.targets) {
			return fmt.Errorf("no single node answers for all addresses: %v", f.answers.By())
		}
		return nil
	})
	return node, mac, err
}

func (f *failing) lose(ctx context.Context, ft fault) ([]Result, error) {
	f.rest(ctx, afterward)
	var all, client []float64
	for i := range ft.runs {
		took, seen, err := f.loseOnce(ctx, ft)
		if err != nil {
			return nil, fmt.Errorf("%s, run %d: %w", ft.title, i+1, err)
		}
		all = append(all, milliseconds(took))
		client = append(client, milliseconds(seen))
		f.say(
			"%s %d: all answered after %.0f ms; a client's gap %.0f ms; two owners for %v; "+
				"API requests in all runs: %v",
			ft.title,
			i+1,
			all[i],
			client[i],
			f.overlaps[len(f.overlaps)-1].Round(time.Millisecond),
			f.requests,
		)
	}
	return []Result{
		{ft.name + "_p50_ms", probe.Percentile(all, 50), "ms"},
		{ft.name + "_p99_ms", probe.Percentile(all, 99), "ms"},
		{ft.name + "_client_p50_ms", probe.Percentile(client, 50), "ms"},
	}, nil
}

// loseOnce returns how long it took from the fault until the last of the addresses was answered by another node, and
// the gap that a client saw who opens a connection to one of them every 5 ms.
func (f *failing) loseOnce(ctx context.Context, ft fault) (took, seen time.Duration, err error) {
	node, mac, err := f.gathered(ctx)
	if err != nil {
		return 0, 0, err
	}
	s, err := f.connect(ctx, f.targets[0])
	if err != nil {
		return 0, 0, fmt.Errorf("before the fault: %w", err)
	}
	defer func() { _ = s.Stop() }()
	overlaps, err := f.watch(ctx)
	if err != nil {
		return 0, 0, err
	}
	defer func() {
		if err != nil { // what is measured next finds a whole cluster, and nobody who asks for more than it does itself
			_ = overlaps()
			err = errors.Join(err, ft.undo(ctx, node))
			f.answers.Except(frames.MAC{})
		}
	}()
	f.answers.Except(mac)
	begun := time.Now()
	if err := ft.do(ctx, node); err != nil {
		return 0, 0, err
	}
	if ft.stays {
		f.answers.Except(frames.MAC{})
	}
	last, err := f.answers.Wait(ctx, failLimit)
	if err != nil {
		return 0, 0, err
	}
	if err := f.count(ft, begun, last); err != nil {
		return 0, 0, err
	}
	if err := wait.Sleep(ctx, afterward); err != nil {
		return 0, 0, err
	}
	if err := answered(ctx, s); err != nil {
		return 0, 0, fmt.Errorf("after the fault: %w", err)
	}
	gap := s.LongestSince(begun).Duration()
	f.overlaps = append(f.overlaps, overlaps())
	return last.Sub(begun), gap, f.heal(ctx, ft, node)
}

// heal undoes the fault and watches what happens then, until nothing is written any more. A node whose cable is plugged
// in again, or whose speaker goes on after a pause, does not know yet what it has missed: two owners are allowed for a
// second. A new speaker has no such excuse.
func (f *failing) heal(ctx context.Context, ft fault, node string) error {
	overlaps, err := f.watch(ctx)
	if err != nil {
		return err
	}
	if err := ft.undo(ctx, node); err != nil {
		return err
	}
	f.rest(ctx, afterward)
	if !ft.anew {
		f.healing = append(f.healing, overlaps())
	} else {
		f.overlaps = append(f.overlaps, overlaps())
	}
	return nil
}

// count reads from the audit log what Herald asked of the API server in that time. A speaker that starts anew asks for
// everything, which is not the failover's doing.
func (f *failing) count(ft fault, begun, end time.Time) error {
	if ft.anew {
		return nil
	}
	log, err := os.Open(filepath.Join(f.LogDir(), "audit.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	rs, err := probe.Requests(log, begun, end)
	f.requests = append(f.requests, float64(len(rs)))
	for _, r := range rs {
		f.say("asked of the API server meanwhile: %s", r)
	}
	return err
}

// watch starts the two-owners checker; the returned function ends it and returns the longest time for which two
// hosts answered for one address.
func (f *failing) watch(ctx context.Context) (func() time.Duration, error) {
	mine := map[netip.Addr]bool{}
	for _, a := range f.targets {
		mine[a] = true
	}
	var w *checker.Watcher
	err := f.Do("lan", func() (err error) {
		w, err = checker.Listen(checker.Config{
			Interface: "lan", Watch: func(a netip.Addr) bool { return mine[a] },
			SourceIP: f.status.LAN[0].Addr().Next(),
			Name:     func(m frames.MAC) string { return f.names[m] },
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("two-owners checker: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() { defer close(ended); _ = w.Run(ctx) }()
	return func() time.Duration {
		cancel()
		<-ended
		found, err := w.Overlaps()
		if err != nil {
			f.say("two owners: %v", err)
		}
		longest, ok := checker.Longest(found)
		if ok && longest.Duration() > checker.Limit {
			f.say("%s", w.Explain(longest))
		}
		return longest.Duration()
	}, nil
}
