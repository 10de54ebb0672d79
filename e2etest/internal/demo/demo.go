// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package demo runs a narrated demonstration of Herald in a lab, from installation to failover.
package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// Options configure how to run the demo.
type Options struct {
	// Out receives the narration.
	Out io.Writer
	// Root is the repository root.
	Root string
	// Keep leaves the lab running at the end.
	Keep bool
	// VIP shows the control-plane VIP, instead of the VIP of a Service.
	VIP bool
	// Fast installs Herald with fast failover and connection handoff, instead of the default values.
	Fast bool
}

const (
	keptName  = "demo"
	namespace = "metallb-system"
	service   = "my-lb"
	client    = "client1"
	// cutNode loses its cable. It runs no Pod of the Service, so that the outage is the failover of the VIP alone.
	cutNode = "node3"
	// waitLimit is for anything that should take a second or two.
	waitLimit = 30 * time.Second
	downLimit = 20 * time.Second
	// pauseTime is too short for a failover by default. With fast failover, it is long enough for one, and short
	// enough for the paused node to keep its connections.
	pauseTime = time.Second
)

// vip is the first address of the sample pool.
func vip() netip.Addr { return netip.AddrFrom4([4]byte{192, 168, 2, 128}) }

// Run runs the demo. It always tears down the lab, unless Keep is set.
func Run(ctx context.Context, o Options) (err error) {
	d := &demo{narrator: newNarrator(o.Out), opts: o}
	title := "Herald: a LoadBalancer Service on bare metal, from installation to failover"
	var steps []func(context.Context) error
	switch {
	case o.VIP:
		title = "Herald: one VIP for three API servers, and a node that loses power"
		steps = append(steps, d.controlPlane)
	case o.Fast:
		steps = append(steps, d.apply, d.reach, d.move, d.pauseWithFailover, d.cut)
	default:
		steps = append(steps, d.apply, d.reach, d.pause, d.restart, d.cut, d.diagnose)
	}
	d.title(title)
	if err := d.start(ctx); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(err, d.finish(context.WithoutCancel(ctx)))
	}()
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

type demo struct {
	*narrator
	opts    Options
	lab     *lab.Lab
	cluster *harness.Cluster
	owner   string
}

func (d *demo) start(ctx context.Context) (err error) {
	d.step("Start a cluster of 3 nodes and a client on 192.168.2.0/24; " +
		"install Herald with Helm into " + namespace)
	var values []string
	setup := "Herald runs with the chart's default values"
	if d.opts.Fast {
		values = lab.FastFailover()
		setup = "this is the fast setup, not the default: " + strings.Join(values, ", ")
	}
	name := fmt.Sprintf("demo-%d", os.Getpid())
	if d.opts.Keep {
		name = keptName
	}
	d.lab, err = lab.Up(ctx, lab.Options{
		Name:        name,
		Root:        d.opts.Root,
		Progress:    d.lines(),
		Kubeadm:     d.opts.VIP,
		ChartValues: values,
	})
	if err != nil {
		return err
	}
	if d.cluster, err = harness.Connect(ctx, d.lab); err != nil {
		return err
	}
	if !d.opts.VIP {
		d.highlight(setup)
	}
	return d.kubectl(ctx, "get", "pods", "-n", namespace, "-o", "wide")
}

func (d *demo) apply(ctx context.Context) error {
	d.step("Apply config/samples/quickstart.yaml, as written for MetalLB")
	// This puts the Pods on node1 in every run, without a change to the sample.
	if err := d.kubectl(ctx, "cordon", "node2", cutNode); err != nil {
		return err
	}
	if err := d.applySample(ctx); err != nil {
		return err
	}
	const ingressIPs = "jsonpath={.status.loadBalancer.ingress[*].ip}"
	if err := d.until(ctx, vip().String(), "get", "service", service, "-o", ingressIPs); err != nil {
		return err
	}
	d.say("the Service has its LoadBalancer IP")
	if err := d.until(ctx, "^True True$", "get", "pods", "-l", "app=nginx", "-o",
		`jsonpath={.items[*].status.conditions[?(@.type=="Ready")].status}`); err != nil {
		return err
	}
	if err := d.kubectl(ctx, "uncordon", "node2", cutNode); err != nil {
		return err
	}
	if err := d.findOwner(ctx, ""); err != nil {
		return err
	}
	d.say("both Pods are ready on node1, and " + d.owner + " answers for the VIP")
	return d.inspect(ctx)
}

func (d *demo) applySample(ctx context.Context) error {
	return d.kubectl(ctx, "apply", "-f", filepath.Join(d.opts.Root, "config", "samples", "quickstart.yaml"))
}

// inspect shows what kubectl reports about the Service.
func (d *demo) inspect(ctx context.Context) error {
	if err := d.kubectl(ctx, "get", "service", service); err != nil {
		return err
	}
	if err := d.kubectl(ctx, "get", "ipaddresspools,l2advertisements,servicel2statuses", "-n", namespace); err != nil {
		return err
	}
	if err := d.untilAnnounced(ctx); err != nil {
		return err
	}
	if err := d.kubectl(ctx, "describe", "service", service); err != nil {
		return err
	}
	// kubectl describe does not print the conditions of a Service.
	const conditions = `jsonpath={range .status.conditions[*]}` +
		`{.type}={.status} {.reason}: {.message}{"\n"}{end}`
	return d.kubectl(ctx, "get", "service", service, "-o", conditions)
}

func (d *demo) reach(ctx context.Context) error {
	d.step("Reach both Pods from a client on the LAN, outside the cluster")
	seen := map[string]int{}
	err := poll(ctx, func(ctx context.Context) error {
		out, err := d.lab.Exec(ctx, client, "curl", "-sS", "-f", "--max-time", "2", "http://"+vip().String()+"/")
		if err != nil {
			return err
		}
		pod, err := harness.RespondingPod(string(out))
		if err != nil {
			return err
		}
		seen[pod]++
		if seen[pod] == 1 {
			d.command(client, "curl http://"+vip().String()+"/", string(out))
		}
		if len(seen) < 2 {
			return fmt.Errorf("only these Pods have answered: %v", seen)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("reach both Pods: %w", err)
	}
	if err := d.exec(ctx, client, "ip", "neighbour", "show", vip().String()); err != nil {
		return err
	}
	d.highlight("both Pods answer at " + vip().String() + ", through " + d.owner)
	return nil
}

func (d *demo) pause(ctx context.Context) error {
	d.step(d.pauseHeading())
	return d.rideOut(ctx, func(ctx context.Context) error { return d.lab.Pause(ctx, d.owner, pauseTime) })
}

func (d *demo) pauseHeading() string {
	return fmt.Sprintf("Pause %s for %.0f s during a download, as a VM snapshot would", d.owner, pauseTime.Seconds())
}

func (d *demo) restart(ctx context.Context) error {
	d.step("Restart all speakers during a download, as an upgrade would")
	return d.rideOut(ctx, func(ctx context.Context) error {
		const speakers = "daemonset/herald-speaker"
		if err := d.kubectl(ctx, "rollout", "restart", speakers, "-n", namespace); err != nil {
			return err
		}
		return d.kubectl(ctx, "rollout", "status", speakers, "-n", namespace)
	})
}

// rideOut runs an event that must neither break a download nor move the VIP.
func (d *demo) rideOut(ctx context.Context, event func(context.Context) error) error {
	err := d.downloadDuring(ctx, func(ctx context.Context) error { return d.withoutMove(ctx, event) })
	if err != nil {
		return err
	}
	d.highlight("the VIP stayed on " + d.owner + ", and the download completed")
	return nil
}

// move needs the fast setup, for its connection handoff.
func (d *demo) move(ctx context.Context) error {
	drained := d.owner
	d.step("Move the VIP away from " + drained + " during a download")
	err := d.downloadDuring(ctx, func(ctx context.Context) error {
		if err := d.exec(ctx, "cp", "heraldctl", "drain", drained); err != nil {
			return err
		}
		return d.findOwner(ctx, drained)
	})
	if err != nil {
		return err
	}
	d.highlight(d.owner + " took over the VIP, and the download continued through " + drained)
	return d.exec(ctx, "cp", "heraldctl", "drain", drained, "--undo")
}

// pauseWithFailover is the pause step of the fast setup.
func (d *demo) pauseWithFailover(ctx context.Context) error {
	paused := d.owner
	d.step(d.pauseHeading())
	err := d.downloadDuring(ctx, func(ctx context.Context) error {
		if err := d.lab.Pause(ctx, paused, pauseTime); err != nil {
			return err
		}
		return d.findOwner(ctx, paused)
	})
	if err != nil {
		return err
	}
	d.highlight(d.owner + " took over the VIP, and the download survived the pause")
	return nil
}

func (d *demo) cut(ctx context.Context) error {
	d.step("Cut the cable of the VIP's owner, " + cutNode + ", while the client opens a new connection every 5 ms")
	if d.owner != cutNode {
		if err := d.exec(ctx, "cp", "heraldctl", "l2", "move", "default/"+service, "--to", cutNode); err != nil {
			return err
		}
		d.owner = cutNode
	}
	s := probe.Start(ctx, probe.NewTCP(netip.AddrPortFrom(vip(), 80), 5*time.Millisecond, d.cluster.From(client)))
	defer func() { _ = s.Stop() }()
	ctx, cancel := context.WithTimeout(ctx, 2*waitLimit)
	defer cancel()
	if err := s.WaitAnswers(ctx, 50); err != nil {
		return fmt.Errorf("before the cut: %w", err)
	}
	cutAt := time.Now()
	if err := d.lab.Act(ctx, lab.Cut, d.owner); err != nil {
		return err
	}
	d.say("the cable is cut")
	steady, err := s.WaitStable(ctx, cutAt, 200)
	if err != nil {
		return fmt.Errorf("after the cut: %w", err)
	}
	d.say("timeline from 1 s before the cut (0.1 s per character, x = at least one connection failed):")
	d.say(s.Line(cutAt.Add(-time.Second), 100*time.Millisecond))
	d.highlight(fmt.Sprintf("all new connections succeed again %.1f s after the cut", steady.Sub(cutAt).Seconds()))
	tried, accepted, _ := s.Counts()
	d.say(fmt.Sprintf("%d of %d connections were accepted", accepted, tried))
	d.say(fmt.Sprintf("longest gap between responses: %d ms", s.Longest().Duration().Milliseconds()))
	d.highlight("this is the VIP's failover alone; if Pods die with the node, some errors last a few seconds longer")
	return d.showNewOwner(ctx)
}

func (d *demo) showNewOwner(ctx context.Context) error {
	if err := d.findOwner(ctx, d.owner); err != nil {
		return err
	}
	d.say(d.owner + " reports that it announces the VIP")
	if err := d.exec(ctx, client, "ip", "neighbour", "show", vip().String()); err != nil {
		return err
	}
	return d.exec(
		ctx, client, "curl", "-sS", "-f", "--max-time", "2", "--retry", "5", "--retry-all-errors",
		"http://"+vip().String()+"/",
	)
}

// diagnose makes a common mistake, and has heraldctl find it.
func (d *demo) diagnose(ctx context.Context) error {
	d.step("Plug the cable back in, delete the L2Advertisement by mistake, and ask Herald what is wrong")
	if err := d.lab.Act(ctx, lab.Plug, cutNode); err != nil {
		return err
	}
	if err := d.kubectl(ctx, "delete", "l2advertisement", "example", "-n", namespace); err != nil {
		return err
	}
	explain := []string{"heraldctl", "explain", "service", "default/" + service}
	err := poll(ctx, func(ctx context.Context) error {
		out, err := d.lab.Exec(ctx, "cp", explain...)
		if err != nil {
			return err
		}
		if !strings.Contains(string(out), "NoAdvertisement") {
			return fmt.Errorf("heraldctl does not report the missing advertisement:\n%s", out)
		}
		d.command("cp", strings.Join(explain, " "), string(out))
		return nil
	})
	if err != nil {
		return err
	}
	if err := d.applySample(ctx); err != nil {
		return err
	}
	if err := d.untilAnnounced(ctx); err != nil {
		return err
	}
	d.highlight("with the L2Advertisement restored, the Service is announced again")
	return nil
}

func (d *demo) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, downLimit)
	defer cancel()
	if d.opts.Keep {
		d.step("Leave the lab running: bin/lab --name " + keptName + " shell, " +
			"and bin/lab --name " + keptName + " down to stop it")
		return d.lab.Detach()
	}
	d.step("Tear down the lab")
	err := d.lab.Down(ctx)
	d.end()
	return err
}

// findOwner waits until exactly one node reports that it announces the Service, apart from old.
func (d *demo) findOwner(ctx context.Context, old string) error {
	return poll(ctx, func(ctx context.Context) error {
		owners, err := d.cluster.Owners(ctx, "default", service)
		if err != nil {
			return err
		}
		// A dead node's status remains until the leading controller removes it, and the leader may have died with the
		// node.
		owners = slices.DeleteFunc(owners, func(node string) bool { return node == old })
		if len(owners) != 1 {
			return fmt.Errorf("%s is announced by %q", vip(), owners)
		}
		d.owner = owners[0]
		return nil
	})
}

func (d *demo) untilAnnounced(ctx context.Context) error {
	const announced = `jsonpath={.status.conditions[?(@.type=="heraldlb.io/Announced")].status}`
	return d.until(ctx, "True", "get", "service", service, "-o", announced)
}

func (d *demo) until(ctx context.Context, pattern string, args ...string) error {
	re := regexp.MustCompile(pattern)
	return poll(ctx, func(ctx context.Context) error {
		out, _, err := d.lab.Kubectl(ctx, nil, args...)
		if err != nil {
			return err
		}
		if !re.Match(out) {
			return fmt.Errorf("kubectl %s: %q, want %s", strings.Join(args, " "), out, pattern)
		}
		return nil
	})
}

func poll(ctx context.Context, try func(context.Context) error) error {
	return wait.Within(ctx, waitLimit, 50*time.Millisecond, try)
}

func (d *demo) kubectl(ctx context.Context, args ...string) error {
	out, _, err := d.lab.Kubectl(ctx, nil, args...)
	if err != nil {
		return err
	}
	shown := slices.Clone(args)
	for i, a := range shown {
		if strings.ContainsAny(a, " {") {
			shown[i] = "'" + a + "'"
		}
		if rel, err := filepath.Rel(d.opts.Root, a); err == nil && filepath.IsAbs(a) {
			shown[i] = rel
		}
	}
	d.command("", "kubectl "+strings.Join(shown, " "), string(out))
	return nil
}

func (d *demo) exec(ctx context.Context, where string, argv ...string) error {
	out, err := d.lab.Exec(ctx, where, argv...)
	if err != nil {
		return err
	}
	d.command(where, strings.Join(argv, " "), string(out))
	return nil
}
