// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	quietNodes    = 10
	quietServices = 50
	// quietWindow is how long a cluster at rest is observed. An idle Go program collects garbage once in this time.
	quietWindow   = 2 * time.Minute
	metalLBSuffix = "_metallb"
)

// quietNames returns the names of the results of quiet.
func quietNames(suffix string) []string {
	return []string{
		"quiet_speaker_cpu_ratio",
		"quiet_controller_cpu_ratio",
		"quiet_speaker_cpu_percent" + suffix,
		"quiet_controller_cpu_percent" + suffix,
		"quiet_packets" + suffix,
		"quiet_writes" + suffix,
		"quiet_lease_writes" + suffix,
		"quiet_bystander_packets" + suffix,
		"quiet_unreachable_writes" + suffix,
	}
}

// quiet returns the measurements of a small fleet in which nothing happens. Their names end with the suffix.
func quiet(suffix string) func(context.Context, *cluster) ([]Result, error) {
	return func(ctx context.Context, c *cluster) ([]Result, error) {
		f, err := c.newFleet(ctx, quietNodes, quietServices)
		if err != nil {
			return nil, err
		}
		defer f.socket.Close()
		if _, err := f.coldStart(ctx); err != nil {
			return nil, err
		}
		if err := wait.Sleep(ctx, steadyTime); err != nil { // for the last reports about the start
			return nil, err
		}
		idle, err := f.observe(ctx, min(c.Load, quietWindow))
		if err != nil {
			return nil, err
		}
		rs := []Result{
			{"quiet_speaker_cpu_percent" + suffix, probe.Percentile(idle.speakerCPU, 50), "%"},
			{"quiet_controller_cpu_percent" + suffix, slices.Max(idle.controllerCPU), "%"},
			{"quiet_packets" + suffix, probe.Percentile(idle.packets, 50), "packets/s"},
			{"quiet_writes" + suffix, idle.writes, "writes/min"},
			{"quiet_lease_writes" + suffix, idle.leaseWrites, "writes/min"},
		}
		rs = append(rs, cpuRatios(rs, c.earlier)...)
		if !c.wantsAny("quiet_bystander_packets"+suffix, "quiet_unreachable_writes"+suffix) {
			return rs, nil
		}
		broken, err := f.observeUnreachable(ctx)
		if err != nil {
			return rs, err
		}
		return append(rs,
			Result{"quiet_bystander_packets" + suffix, slices.Min(broken.packets), "packets/s"},
			Result{"quiet_unreachable_writes" + suffix, broken.writes, "writes/min"},
		), nil
	}
}

// cpuRatios divides each share of a core by MetalLB's, if that is among the earlier results.
func cpuRatios(rs, earlier []Result) (ratios []Result) {
	for _, r := range rs {
		name, isCPU := strings.CutSuffix(r.Name, "_percent")
		i := slices.IndexFunc(earlier, func(e Result) bool { return e.Name == r.Name+metalLBSuffix })
		if isCPU && i >= 0 {
			ratios = append(ratios, Result{name + "_ratio", r.Value / earlier[i].Value, "ratio"})
		}
	}
	return ratios
}

// observeUnreachable deletes all Services but one, so that most nodes neither own nor back up a VIP.
// A client connects to that one in vain, because the nodes have no kube-proxy.
func (f *fleet) observeUnreachable(ctx context.Context) (activity, error) {
	others := "--field-selector=spec.type=LoadBalancer,metadata.name!=" + f.services[0].Name
	if _, _, err := f.Kubectl(ctx, nil, "delete", "services", "--wait=false", others); err != nil {
		return activity{}, err
	}
	onClient := func(fn func() error) error { return f.Do("client1", fn) }
	client := probe.Start(ctx, probe.NewClients(netip.AddrPortFrom(f.services[0].Addr, 80), onClient))
	if err := wait.Sleep(ctx, steadyTime); err != nil {
		return activity{}, errors.Join(err, client.Stop())
	}
	seen, err := f.observe(ctx, min(f.Load, idleFor))
	return seen, errors.Join(err, client.Stop())
}

// activity is what a fleet has done while it was observed.
type activity struct {
	// speakerCPU and controllerCPU have each process's percentage of one core.
	speakerCPU, controllerCPU []float64
	// packets has what each node has sent per second.
	packets []float64
	// writes and leaseWrites are per minute.
	writes, leaseWrites float64
}

// observe watches the fleet for a while, and sends nothing to its nodes.
func (f *fleet) observe(ctx context.Context, window time.Duration) (activity, error) {
	percentSeconds := func(p process) (float64, error) {
		ran, err := p.runTime()
		return 100 * ran.Seconds(), err
	}
	var seen activity
	writes, what, err := f.written(ctx, func() error {
		speakers := startMeter(f.processes("speaker"), percentSeconds)
		controllers := startMeter(f.processes("controller"), percentSeconds)
		packets := startMeter(f.processes("speaker"), process.sentPackets)
		renewals, err := f.leaseWrites(ctx, window)
		seen = activity{
			speakerCPU:    speakers.rates(),
			controllerCPU: controllers.rates(),
			packets:       packets.rates(),
			leaseWrites:   renewals / window.Minutes(),
		}
		return errors.Join(err, speakers.err, controllers.err, packets.err)
	})
	seen.writes = writes / window.Minutes()
	f.say("%% of a core: speakers %.2f, controllers %.3f", seen.speakerCPU, seen.controllerCPU)
	f.say("packets a second: %.0f; writes: %s", seen.packets, what)
	return seen, err
}

// leaseWrites waits for the window to pass, and counts the updates of the load balancer's Leases. The API server's
// metrics do not tell them from those of Kubernetes.
func (c *cluster) leaseWrites(ctx context.Context, window time.Duration) (writes float64, err error) {
	watching, cancel := context.WithTimeout(ctx, window)
	defer cancel()
	leases, err := c.kube.CoordinationV1().Leases(c.Namespace).Watch(watching, metav1.ListOptions{})
	if err != nil {
		return 0, fmt.Errorf("watch Leases: %w", err)
	}
	for event := range leases.ResultChan() {
		if event.Type == watch.Modified {
			writes++
		}
	}
	if watching.Err() == nil {
		return 0, errors.New("the watch of Leases ended early")
	}
	return writes, ctx.Err()
}

// meter measures how fast a counter grows in each of several processes.
type meter struct {
	processes []process
	counter   func(process) (float64, error)
	started   time.Time
	first     []float64
	// err has the errors of all readings.
	err error
}

func startMeter(processes []process, counter func(process) (float64, error)) *meter {
	m := &meter{processes: processes, counter: counter, started: time.Now()}
	if len(processes) == 0 {
		m.err = errors.New("a component is not running")
	}
	m.first = m.read()
	return m
}

func (m *meter) read() (values []float64) {
	for _, p := range m.processes {
		value, err := m.counter(p)
		values = append(values, value)
		m.err = errors.Join(m.err, err)
	}
	return values
}

// rates returns the growth per second since the start.
func (m *meter) rates() (rates []float64) {
	for i, value := range m.read() {
		rates = append(rates, (value-m.first[i])/time.Since(m.started).Seconds())
	}
	return rates
}
