// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	readyLimit = 2 * time.Minute
	restLimit  = 5 * time.Minute
	manyLimit  = 10 * time.Minute
	downLimit  = 30 * time.Second
	// longRest is for how long nothing must be written before a cluster counts as idle.
	longRest = 10 * time.Second
	// clientEvery is the time between two connections of a client.
	clientEvery = 5 * time.Millisecond
	excluded    = "node.kubernetes.io/exclude-from-external-load-balancers"
)

// cluster is a lab with clients for it, and the options of the measurements in it.
type cluster struct {
	Options
	*lab.Lab
	status lab.Status
	kube   kubernetes.Interface
	// services are those of the burst, in the order of their names.
	services []burst.Created
	// names are those of the group, and earlier the results of the groups before it.
	names   []string
	earlier []Result
}

// measure runs a group, in a lab of its own if it needs one.
func (g group) measure(ctx context.Context, o Options, earlier []Result) (rs []Result, err error) {
	if g.metallb {
		if o, err = o.withMetalLB(ctx); err != nil {
			return nil, err
		}
	}
	c := &cluster{Options: o, names: g.names, earlier: earlier}
	if g.lab == nil {
		return g.run(ctx, c)
	}
	lo := *g.lab
	lo.Name = fmt.Sprintf("bench-%d", os.Getpid()) // others may be measuring at the same time
	lo.Nodes = cmp.Or(lo.Nodes, o.Nodes)
	lo.Root = o.Root
	lo.Progress = o.Progress
	lo.Manifests = o.Manifests
	lo.Images = o.Images
	lo.Namespace = o.Namespace
	if c.Lab, err = lab.Up(ctx, lo); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx) // ends the probes
	defer func() {
		cancel()
		if err != nil ||
			slices.ContainsFunc(rs, func(r Result) bool { _, missed := verdict(r, Targets()); return missed }) {
			c.keepLogs()
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), downLimit)
		defer cancel()
		_ = c.Down(ctx) // the lab ends with this process in any case
	}()
	if c.status, err = c.Status(ctx); err != nil {
		return nil, err
	}
	cfg, err := c.RESTConfig()
	if err != nil {
		return nil, err
	}
	c.kube = kubernetes.NewForConfigOrDie(cfg)
	return g.run(ctx, c)
}

// keepLogs copies the lab's logs, which go with it.
func (c *cluster) keepLogs() {
	dir, err := os.MkdirTemp("", "herald-bench-")
	if err == nil {
		err = os.CopyFS(dir, os.DirFS(c.LogDir()))
	}
	if err != nil {
		c.say("the logs cannot be kept: %v", err)
		return
	}
	c.say("a measurement has failed or missed its target; the logs are kept in %s", dir)
}

// measurement is one of those that share a lab.
type measurement struct {
	wanted bool
	run    func(context.Context) ([]Result, error)
}

// measureAll goes on after a measurement that fails: the others may still say something.
func (c *cluster) measureAll(ctx context.Context, ms []measurement) ([]Result, error) {
	var rs []Result
	var errs []error
	for _, m := range ms {
		if !m.wanted || ctx.Err() != nil {
			continue
		}
		more, err := m.run(ctx)
		rs = append(rs, more...)
		errs = append(errs, err)
		if err != nil {
			c.say("FAILED: %v", err)
		}
	}
	return rs, errors.Join(append(errs, ctx.Err())...)
}

// medianSeconds returns a measurement of the median of a time, which is taken a quarter as often as a cable is cut.
func (c *cluster) medianSeconds(name string, once func(context.Context) (time.Duration, error)) measurement {
	return measurement{c.wantsAny(name), func(ctx context.Context) ([]Result, error) {
		var all []float64
		for range max(1, c.Cuts/4) {
			took, err := once(ctx)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			all = append(all, took.Seconds())
		}
		c.say("%s: %.2f", name, all)
		return []Result{{name, probe.Percentile(all, 50), "s"}}, nil
	}}
}

// await polls until try succeeds, for readyLimit at most.
func await(ctx context.Context, try func(context.Context) error) error {
	return wait.Within(ctx, readyLimit, 200*time.Millisecond, try)
}

// kubectl runs kubectl once for each line, and stops at the first error.
func (c *cluster) kubectl(ctx context.Context, lines ...string) error {
	for _, line := range lines {
		if _, _, err := c.Kubectl(ctx, nil, strings.Fields(line)...); err != nil {
			return err
		}
	}
	return nil
}

// apply applies manifests, in which $namespace stands for that of the load balancer.
func (c *cluster) apply(ctx context.Context, manifests ...string) error {
	text := strings.ReplaceAll(strings.Join(manifests, "---"), "$namespace", c.Namespace)
	_, _, err := c.Kubectl(ctx, strings.NewReader(text), "apply", "-f", "-")
	return err
}

// pool is the manifest of the one pool.
func pool(addresses string) string {
	return `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: load, namespace: $namespace}
spec: {addresses: [` + addresses + `]}
`
}

// byL2 is the manifest of the one L2Advertisement.
func byL2(spec string) string {
	return `
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: load, namespace: $namespace}
spec: {` + spec + `}
`
}

// onlyAt is the spec of an advertisement for these nodes: "node1, node2".
func onlyAt(nodes string) string {
	return "nodeSelectors: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [" + nodes + "]}]}]"
}

// servers is the manifest of Pods labelled app=server, on one node. If the node is empty, the scheduler chooses.
func servers(node string, replicas int) string {
	return fmt.Sprintf(`
apiVersion: apps/v1
kind: Deployment
metadata: {name: server%[1]s}
spec:
  replicas: %[2]d
  selector: {matchLabels: {app: server, node: %[1]q}}
  template:
    metadata: {labels: {app: server, node: %[1]q}}
    spec:
      nodeName: %[1]q
      containers: [{name: server, image: example/server}]
`, node, replicas)
}

// serve applies manifests, and waits until two servers are ready.
func (c *cluster) serve(ctx context.Context, manifests ...string) error {
	if err := c.apply(ctx, manifests...); err != nil {
		return err
	}
	return await(ctx, c.serversReady)
}

func (c *cluster) serversReady(ctx context.Context) error {
	pods, err := c.kube.CoreV1().Pods("default").List(ctx, metav1.ListOptions{LabelSelector: "app=server"})
	if err != nil {
		return err
	}
	if n := len(slices.DeleteFunc(pods.Items, notReady)); n != 2 {
		return fmt.Errorf("%d of 2 Pods are ready", n)
	}
	return nil
}

func notReady(p corev1.Pod) bool {
	return !slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// web creates a Service for the servers, and returns its address.
func (c *cluster) web(ctx context.Context) (netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	all, err := burst.Plan{N: 1, Namespace: "default", Prefix: "web", Selector: "server"}.Run(ctx, c.kube)
	if err != nil {
		return netip.Addr{}, err
	}
	return all[0].Addr, nil
}

// connect makes the client open 200 connections a second, and waits until some are accepted. The caller stops the
// session.
func (c *cluster) connect(ctx context.Context, to netip.Addr) (*probe.Session, error) {
	s := probe.Start(
		ctx,
		probe.NewTCP(netip.AddrPortFrom(to, 80), clientEvery,
			func(fn func() error) error { return c.Do("client1", fn) }),
	)
	if err := answered(ctx, s); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

func answered(ctx context.Context, s *probe.Session) error {
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	return s.WaitAnswers(ctx, 50)
}

// failedConnections counts the connections to an address that fail while work is done.
func (c *cluster) failedConnections(
	ctx context.Context,
	name string,
	to netip.Addr,
	work func(*probe.Session) error,
) ([]Result, error) {
	s, err := c.connect(ctx, to)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(work(s), wait.Sleep(ctx, afterward), s.Stop()); err != nil {
		return nil, err
	}
	tried, _, _ := s.Counts()
	c.say("%s: %d connections, of which %d failed; %d more were accepted and reset at once", name, tried, s.Failed(),
		s.ResetAfterHandshake())
	return []Result{{name, float64(s.Failed()), "connections"}}, nil
}

// rollOut replaces all speakers, one after the other.
func (c *cluster) rollOut(ctx context.Context) error {
	return c.kubectl(ctx, "rollout restart daemonset -n "+c.Namespace,
		"rollout status daemonset --timeout=2m -n "+c.Namespace)
}

// drain is the line for kubectl that evicts the Pods of a node. The speaker stays: it belongs to a DaemonSet.
func drain(node string) string {
	return "drain " + node + " --ignore-daemonsets --force --delete-emptydir-data --timeout=1m"
}

// written returns how many writes the API server gets while work is done, and what they are. See probe.Writes.
func (c *cluster) written(ctx context.Context, work func() error) (float64, string, error) {
	before, err := probe.Writes(ctx, c.kube)
	if err != nil {
		return 0, "", err
	}
	if err := work(); err != nil {
		return 0, "", err
	}
	after, err := probe.Writes(ctx, c.kube)
	n, what := probe.WritesBetween(before, after)
	return n, strings.Join(what, ", "), err
}

// atRest waits until nothing is written for that long.
func (c *cluster) atRest(ctx context.Context, d time.Duration) error {
	return wait.Within(ctx, restLimit, 200*time.Millisecond, func(ctx context.Context) error {
		n, what, err := c.written(ctx, func() error { return wait.Sleep(ctx, d) })
		if n > 0 {
			return fmt.Errorf("still writing: %s", what)
		}
		return err
	})
}

// rest is atRest for measurements that say something also about a load balancer that never stops writing.
func (c *cluster) rest(ctx context.Context, d time.Duration) {
	if err := c.atRest(ctx, d); err != nil {
		c.say("it does not come to rest: %v", err)
	}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
