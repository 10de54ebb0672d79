// SPDX-License-Identifier: Apache-2.0

//go:build linux

package supervisor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/e2etest/internal/boot"
	"github.com/heraldlb/herald/e2etest/internal/kubelet"
	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/lab"
)

// node is one host of the cluster. Its fields are guarded by Supervisor.mu.
type node struct {
	host    host
	machine *component // nil when the power is off
	power   lab.Power
	cable   lab.Cable
}

// powerOn makes a node's host and starts its programs.
func (s *Supervisor) powerOn(ctx context.Context, h host) error {
	if err := buildNode(h, s.plan); err != nil {
		return fmt.Errorf("%s: %w", h.name, err)
	}
	config := filepath.Join(s.dir, "nodes", h.name+".json")
	if err := os.MkdirAll(filepath.Dir(config), 0o700); err != nil {
		return fmt.Errorf("%s: %w", h.name, err)
	}
	nodeConfig, err := s.nodeConfig(h)
	if err != nil {
		return fmt.Errorf("%s: %w", h.name, err)
	}
	data, err := json.Marshal(nodeConfig)
	if err != nil {
		return fmt.Errorf("%s: %w", h.name, err)
	}
	if err := os.WriteFile(config, data, 0o600); err != nil {
		return fmt.Errorf("%s: %w", h.name, err)
	}
	cmd := boot.Command(boot.Self, h.name, []string{filepath.Dir(s.dir)}, "", boot.Self, kubelet.Role, config)
	group, err := ownCgroup(cmd, h.name)
	if err != nil {
		return fmt.Errorf("%s: %w", h.name, err)
	}
	defer group.Close()
	machine, err := s.startCommand(h.name, netdev.Path(h.name), cmd)
	if err != nil {
		return err
	}
	// Until then, a command on the node would see the files of this host.
	if err := awaitFile(ctx, fmt.Sprintf("/proc/%d/root%s", cmd.Process.Pid, kubelet.Started), machine); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nodes[h.name] = &node{host: h, machine: machine, power: lab.PowerOn, cable: lab.CablePlugged}
	return nil
}

// ownCgroup lets a host begin in a new cgroup, the only one that it can see. The directory must stay open until then.
func ownCgroup(cmd *exec.Cmd, name string) (*os.File, error) {
	dir, err := os.MkdirTemp(boot.CgroupDir, name+"-") // a new one after each reboot
	if err != nil {
		return nil, err
	}
	group, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	cmd.SysProcAttr.UseCgroupFD = true
	cmd.SysProcAttr.CgroupFD = int(group.Fd())
	cmd.SysProcAttr.Unshareflags = unix.CLONE_NEWCGROUP
	return group, nil
}

func (s *Supervisor) nodeConfig(h host) (kubelet.Config, error) {
	cert, key, err := s.creds.Authority.Serving(h.name, []string{h.name}, addrs(h.ips), time.Now())
	if err != nil {
		return kubelet.Config{}, err
	}
	volumes, err := s.volumesDisk(h.name)
	if err != nil {
		return kubelet.Config{}, fmt.Errorf("disk for volumes: %w", err)
	}
	c := kubelet.Config{
		ServingCert: cert,
		ServingKey:  key,
		Node:        h.name,
		IPs:         addrs(h.ips),
		PodCIDRs:    h.pods,
		APIServer:   "https://" + s.plan.apiServer(),
		CA:          s.creds.Authority.PEM,
		Token:       s.creds.Tokens[h.name],
		Programs:    s.program(""),
		ProxyMode:   s.opts.ProxyMode,
		ProxyToken:  s.creds.Tokens["kube-proxy"],
		ClusterCIDR: join(s.plan.pods),
		Root:        s.opts.Root,
		StateDir:    s.dir,
		LogDir:      s.logs,
		PodLogDir:   filepath.Join(s.dir, "nodes", h.name),
		Containerd:  filepath.Join(s.opts.Root, "bin", "containerd"),
		Registry:    "http://" + s.registryAddr(),
		Disk:        s.disk(h.name),
		Volumes:     volumes,
		Taints:      s.taints(h),

		ProxyHealthOnLoopback: s.opts.K3s,
	}
	return c, nil
}

// taints returns the taints that a node has in a new lab.
func (s *Supervisor) taints(h host) []corev1.Taint {
	if s.opts.ControlPlaneNode && h.name == s.plan.nodes[0].name {
		return []corev1.Taint{{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}}
	}
	return nil
}

// volumesDisk returns the file system that holds the volumes of a node's Pods. The first call mounts it. It belongs to
// the lab and not to the node, so an emptyDir outlives a reboot, as on a real node.
func (s *Supervisor) volumesDisk(node string) (string, error) {
	dir := s.volumesDir(node)
	err := os.Mkdir(dir, 0o755)
	if errors.Is(err, os.ErrExist) {
		return dir, nil
	}
	if err != nil {
		return "", err
	}
	return dir, boot.Cover(dir, nil)
}

func (s *Supervisor) volumesDir(node string) string {
	return filepath.Join(s.dir, "nodes", node+"-volumes")
}

// nodeNames lists all nodes, including those that are powered off.
func (s *Supervisor) nodeNames() []string {
	names := make([]string, len(s.plan.nodes))
	for i, n := range s.plan.nodes {
		names[i] = n.name
	}
	return names
}

// act does what the control socket asks for.
func (s *Supervisor) act(ctx context.Context, action lab.Action, target string) error {
	s.log.Info("act", "target", target, "action", action)
	if target == lab.Switch {
		return s.blockSwitch(ctx, action)
	}
	name, second := strings.CutSuffix(target, "-"+secondNIC)
	s.mu.Lock()
	n, ok := s.nodes[name]
	off := ok && n.power == lab.PowerOff
	s.mu.Unlock()
	switch {
	case !ok:
		return fmt.Errorf("no node %q; available: %s", name, strings.Join(s.nodeNames(), ", "))
	case second:
		_, err := setPort(target, secondBridge, action)
		return err
	case action == lab.Reboot:
		return s.reboot(ctx, n, n.host)
	case action == lab.Renumber:
		return s.reboot(ctx, n, s.plan.renumbered(n.host))
	case off:
		return fmt.Errorf("%s is powered off; reboot it first", name)
	case action == lab.Freeze:
		return s.signalAll(n, unix.SIGSTOP, lab.PowerFrozen)
	case action == lab.Thaw:
		return s.signalAll(n, unix.SIGCONT, lab.PowerOn)
	case action == lab.Suspend:
		return errors.Join(s.act(ctx, lab.Freeze, name), s.onAllPorts(ctx, name, queueFrames))
	case action == lab.Resume:
		return errors.Join(s.onAllPorts(ctx, name, deliverFrames), s.act(ctx, lab.Thaw, name))
	case action == lab.Kill:
		return s.powerOff(n)
	}
	cable, err := setPort(name, lanName, action)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n.cable = cable
	return nil
}

// Scripts for the switch port in $1. Like the tap device of a paused VM, it queues the frames for the node. The node's
// kernel keeps running, so what it sends is dropped. The two rates stand for "stopped" and "unlimited".
const (
	queueFrames = `nft "table bridge paused-$1 { chain in { type filter hook prerouting priority 0; iif $1 drop; }; }"
tc qdisc replace dev $1 root tbf rate 1kbit burst 1600 limit 300k`
	// Deleting the qdisc would discard its queue.
	deliverFrames = `nft "add table bridge paused-$1; delete table bridge paused-$1"
tc qdisc replace dev $1 root tbf rate 20gbit burst 1m limit 10m`
)

// onAllPorts runs a shell script for the switch port of each NIC of a node.
func (s *Supervisor) onAllPorts(ctx context.Context, name, script string) error {
	run := func(port string) error { return s.runIn(ctx, "switch", lanName, "sh", "-ec", script, "sh", port) }
	if err := run(name); err != nil || !s.opts.SecondSubnet {
		return err
	}
	return run(name + "-" + secondNIC)
}

// setPort changes a port of the switch, and returns the new state of its cable.
func setPort(port, bridge string, action lab.Action) (lab.Cable, error) {
	switch action {
	case lab.Cut:
		return lab.CableCut, netdev.Down(netdev.Here, port)
	case lab.Block:
		return lab.CableBlocked, netdev.Attach(netdev.Here, port, "")
	case lab.Plug, lab.Unblock:
		return lab.CablePlugged, errors.Join(netdev.Attach(netdev.Here, port, bridge), netdev.Up(netdev.Here, port))
	default:
		return "", fmt.Errorf("%q is not a valid action for %s", action, port)
	}
}

// blockSwitch lets the switch drop all frames, or forward them again.
func (s *Supervisor) blockSwitch(ctx context.Context, action lab.Action) error {
	policy, ok := map[lab.Action]string{lab.Block: "drop", lab.Unblock: "accept"}[action]
	if !ok {
		return fmt.Errorf("%q is not a valid action for the switch", action)
	}
	return s.runIn(ctx, "switch", lanName, "nft",
		"add table bridge lab; add chain bridge lab forward { type filter hook forward priority 0; "+
			"policy "+policy+"; }")
}

// reboot cuts the power of a node, if it is on, and starts the node with the addresses of h.
func (s *Supervisor) reboot(ctx context.Context, n *node, h host) error {
	if n.power != lab.PowerOff {
		if err := s.powerOff(n); err != nil {
			return err
		}
	}
	if err := s.reroute(h); err != nil {
		return err
	}
	if err := s.powerOn(ctx, h); err != nil {
		return err
	}
	return joinRouters(h, s.plan)
}

// reroute notes the new addresses of a node, and gives the other hosts of the cluster the new route to its Pods.
func (s *Supervisor) reroute(h host) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	others := []string{s.plan.cp.name}
	for i, n := range s.plan.nodes {
		if n.name == h.name {
			s.plan.nodes[i] = h
		} else if s.nodes[n.name].power != lab.PowerOff {
			others = append(others, n.name)
		}
	}
	for _, other := range others {
		for f, pods := range h.pods {
			if err := netdev.AddRoute(netdev.Path(other), pods, h.ips[f].Addr()); err != nil {
				return err
			}
		}
	}
	return nil
}

// powerOff removes the switch port first, so that nothing the dying processes send reaches the network.
func (s *Supervisor) powerOff(n *node) error {
	if err := unplug(n.host); err != nil {
		return err
	}
	if err := n.machine.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("kill %s: %w", n.host.name, err)
	}
	<-n.machine.done
	s.mu.Lock()
	defer s.mu.Unlock()
	n.power = lab.PowerOff
	n.cable = lab.CableCut
	n.machine = nil
	return netdev.Delete(n.host.name)
}

// signalAll signals every process on the node, parents first. It repeats a stop until no new processes appear, because
// one may have been forking.
func (s *Supervisor) signalAll(n *node, signal unix.Signal, power lab.Power) error {
	seen := map[int]bool{}
	for {
		fresh := 0
		for _, pid := range descendants(n.machine.cmd.Process.Pid) {
			if seen[pid] {
				continue
			}
			seen[pid] = true
			fresh++
			if err := unix.Kill(pid, signal); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("signal %s: %w", n.host.name, err)
			}
		}
		if fresh == 0 {
			break
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n.power = power
	return nil
}

// descendants returns root and all processes below it, parents first.
func descendants(root int) []int {
	children := map[int][]int{}
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range stats {
		data, err := os.ReadFile(file)
		if err != nil {
			continue // ended meanwhile
		}
		// "pid (comm) state ppid ...", where comm may hold anything.
		text := string(data)
		fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if err != nil || len(fields) < 2 {
			continue
		}
		parent, _ := strconv.Atoi(fields[1])
		children[parent] = append(children[parent], pid)
	}
	out := []int{root}
	for i := 0; i < len(out); i++ {
		slices.Sort(children[out[i]])
		out = append(out, children[out[i]]...)
	}
	return out
}

// waitNodes waits until each Node is Ready, its kube-proxy has programmed the rules, and Pods can be created.
func (s *Supervisor) waitNodes(ctx context.Context) error {
	var machines []*component
	for _, n := range s.plan.nodes {
		machines = append(machines, s.nodes[n.name].machine)
	}
	waiting := "nodes"
	err := until(ctx, 100*time.Millisecond, machines, func() (bool, error) {
		list, err := s.client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return false, nil //nolint:nilerr // asked again in a moment
		}
		for _, h := range s.plan.nodes {
			i := slices.IndexFunc(list.Items, func(n corev1.Node) bool { return n.Name == h.name })
			if i < 0 || !nodeReady(list.Items[i]) {
				waiting = h.name + " to be Ready"
				return false, nil
			}
			if !proxyReady(ctx, h) {
				waiting = "kube-proxy on " + h.name
				return false, nil
			}
		}
		waiting = "the default ServiceAccount"
		_, err = s.client.CoreV1().ServiceAccounts("default").Get(ctx, "default", metav1.GetOptions{})
		return err == nil, nil
	})
	if ctx.Err() != nil {
		return s.explainNodes(waiting)
	}
	if err != nil {
		return err
	}
	s.progress("%d nodes are Ready", len(s.plan.nodes))
	return nil
}

func (s *Supervisor) explainNodes(waiting string) error {
	text := "waiting for " + waiting
	for _, name := range []string{"kube-controller-manager", "kube-proxy-node1", "kubelet-node1", "node1"} {
		text += "\n" + name + ":\n" + tail(filepath.Join(s.logs, name+".log"), 8)
	}
	return errors.New(text)
}

// configureNodes gives each Node its range of Pod addresses and its labels, and undoes what a user has changed in it.
func (s *Supervisor) configureNodes(ctx context.Context) error {
	for i, h := range s.plan.nodes {
		labels := map[string]string{
			corev1.LabelHostname:   h.name,
			corev1.LabelOSStable:   "linux",
			corev1.LabelArchStable: runtime.GOARCH,
		}
		labels["example.com/rack"] = "a" // one that a test can take away: the kubelet puts the others back
		if (s.opts.ControlPlaneNode && i == 0) || s.opts.Kubeadm {
			labels["node-role.kubernetes.io/control-plane"] = "" // a node must not give itself this one
		}
		labels["$patch"] = "replace"
		patch, err := json.Marshal(map[string]any{
			"metadata": map[string]any{"labels": labels},
			"spec": map[string]any{
				"podCIDR": h.pods[0], "podCIDRs": h.pods, "unschedulable": nil, "taints": s.taints(h),
			},
		})
		if err != nil {
			return err
		}
		_, err = s.client.CoreV1().Nodes().Patch(ctx, h.name, types.StrategicMergePatchType, patch,
			metav1.PatchOptions{})
		if err != nil {
			return fmt.Errorf("describe %s: %w", h.name, err)
		}
	}
	return nil
}

func nodeReady(n corev1.Node) bool {
	for _, taint := range n.Spec.Taints {
		if taint.Key == corev1.TaintNodeNotReady || taint.Key == corev1.TaintNodeUnreachable {
			return false
		}
	}
	return slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// proxyReady asks kube-proxy's own health check, on the node.
func proxyReady(ctx context.Context, h host) bool {
	client := http.Client{
		Timeout:   time.Second,
		Transport: &http.Transport{DialContext: netdev.Dialer(netdev.Path(h.name)), DisableKeepAlives: true},
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:10256/healthz", nil)
	if err != nil {
		return false
	}
	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}
