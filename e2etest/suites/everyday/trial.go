// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// trial is one run of an event. After a step has failed, the following steps do nothing, so an event reads as a script.
type trial struct {
	*Suite
	ctx context.Context
	err error
	// owners are the nodes that answered for the L2 VIPs when the lab last settled.
	owners   map[vip]string
	cleanups []func()

	// observing ends when the observers must stop.
	observing     context.Context
	stopObserving context.CancelFunc
	observers     sync.WaitGroup
	held          []heldConnections

	mu           sync.Mutex // guards the fields below
	cost         Cost
	observerErrs []error
}

// heldConnections are established connections, and the kind under which they count if they break.
type heldConnections struct {
	*probe.Connections
	kind Kind
}

func (s *Suite) newTrial(ctx context.Context) *trial {
	t := &trial{Suite: s, ctx: ctx, cost: Cost{}}
	t.observing, t.stopObserving = context.WithCancel(ctx)
	return t
}

// finish stops the observers, counts the broken connections, and undoes the event, even after a failed step.
func (t *trial) finish() error {
	t.stopObserving()
	for _, held := range t.held {
		t.observers.Go(func() {
			health := held.Check()
			t.charge(held.kind, health.Lost+health.TimedOut)
			held.Close()
		})
	}
	t.observers.Wait()
	errs := append(t.observerErrs, t.err)
	for _, cleanup := range slices.Backward(t.cleanups) {
		t.err = nil
		cleanup()
		errs = append(errs, t.err)
	}
	return errors.Join(errs...)
}

// charge adds to the cost of the event.
func (t *trial) charge(kind Kind, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cost[kind] += n
}

// step runs do unless an earlier step has failed.
func (t *trial) step(do func() error) {
	if t.err == nil {
		t.err = do()
	}
}

// cleanup registers steps that run after the cost has been taken, the latest first.
func (t *trial) cleanup(undo func()) {
	if t.err == nil {
		t.cleanups = append(t.cleanups, undo)
	}
}

func (t *trial) sleep(d time.Duration) {
	t.step(func() error { return wait.Sleep(t.ctx, d) })
}

// await repeats try until it succeeds.
func (t *trial) await(try func() error) {
	t.step(func() error {
		return wait.Within(t.ctx, awaitTimeout, pollEvery, func(context.Context) error { return try() })
	})
}

// sh runs a shell script on a host of the lab.
func (t *trial) sh(host, script string) {
	t.step(func() error {
		_, err := t.lab.Exec(t.ctx, host, "sh", "-ec", script)
		return err
	})
}

// change runs a script now, and another one in the cleanup.
func (t *trial) change(host, script, undo string) {
	t.sh(host, script)
	t.cleanup(func() { t.sh(host, undo) })
}

func (t *trial) kubectl(args string) { t.sh("cp", "kubectl "+args) }

// apply applies manifests. It repeats a failed attempt, because a webhook may not be serving yet.
func (t *trial) apply(manifests ...string) {
	t.await(func() error { return t.cluster.Apply(t.ctx, strings.Join(manifests, "---"), "--validate=false") })
}

// restart triggers a rolling restart, and waits for it to complete.
func (t *trial) restart(namespace, workload string, timeout time.Duration) {
	t.step(func() error { return t.cluster.Restart(t.ctx, namespace, workload, timeout) })
}

// addService creates a Service for the duration of the event.
func (t *trial) addService(name, spec string, ips ...vip) {
	t.apply(service(name, spec, ips...))
	t.cleanup(func() { t.kubectl("delete --ignore-not-found service " + name) })
}

func (t *trial) act(action lab.Action, target string) {
	t.step(func() error { return t.lab.Act(t.ctx, action, target) })
}

// interrupt cuts or blocks a target for a while.
func (t *trial) interrupt(action lab.Action, target string, d time.Duration) {
	t.act(action, target)
	t.sleep(d)
	t.act(lab.Unblock, target) // this also plugs a cable in
}

// pause suspends a node for a while, like a VM during a snapshot.
func (t *trial) pause(node string, d time.Duration) {
	t.step(func() error { return t.lab.Pause(t.ctx, node, d) })
}

// signal sends a signal to a program. A node has its own PID namespace, so the name matches only its processes.
func (t *trial) signal(node, program, signal string) {
	t.sh(node, fmt.Sprintf("kill -%s $(pgrep -x %s)", signal, program))
}

// stall pauses a program for a while.
func (t *trial) stall(node, program string, d time.Duration) {
	t.signal(node, program, "STOP")
	t.sleep(d)
	t.signal(node, program, "CONT")
}

// owner returns the node that owns the l2Cluster VIP.
func (t *trial) owner() string { return t.owners[l2Cluster] }

// ownerOf waits until exactly one node answers for an L2 VIP, and returns that node.
func (t *trial) ownerOf(v vip) string {
	var owners map[vip]string
	t.await(func() (err error) {
		owners, err = t.resolveOwners(v)
		return err
	})
	return owners[v]
}

// bystander returns a node that owns no VIP.
func (t *trial) bystander() string {
	owners := slices.Collect(maps.Values(t.owners))
	for _, node := range nodes() {
		if !slices.Contains(owners, node) {
			return node
		}
	}
	t.step(func() error { return fmt.Errorf("each node owns a VIP: %v", t.owners) })
	return ""
}

// speakers returns the speaker Pods by node.
func (t *trial) speakers() map[string]corev1.Pod { return t.daemonPods(namespace) }

func (t *trial) daemonPods(namespace string) map[string]corev1.Pod {
	byNode := map[string]corev1.Pod{}
	t.step(func() error {
		pods, err := t.cluster.Kube.CoreV1().Pods(namespace).List(t.ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, pod := range pods.Items {
			if owner := metav1.GetControllerOf(&pod); owner != nil && owner.Kind == "DaemonSet" {
				byNode[pod.Spec.NodeName] = pod
			}
		}
		return nil
	})
	return byNode
}

// deletePod starts the deletion of a Pod.
func (t *trial) deletePod(pod corev1.Pod) {
	t.step(func() error {
		return t.cluster.Kube.CoreV1().Pods(pod.Namespace).Delete(t.ctx, pod.Name, metav1.DeleteOptions{})
	})
}

// resetBackoff replaces the speakers that have been restarted, because the kubelet would delay their next restart.
func (t *trial) resetBackoff() {
	for _, pod := range t.speakers() {
		if slices.ContainsFunc(pod.Status.ContainerStatuses, restarted) {
			t.deletePod(pod)
			t.settle()
		}
	}
}

func restarted(status corev1.ContainerStatus) bool { return status.RestartCount > 0 }

// podNetns returns the path of the network namespace of a node's web Pod.
func (t *trial) podNetns(node string) string {
	return t.netns(t.daemonPods(metav1.NamespaceDefault)[node].Name)
}

// netns returns the path of the network namespace of a Pod.
func (t *trial) netns(pod string) (path string) {
	t.step(func() error {
		processes, _ := filepath.Glob(filepath.Join(t.lab.ProcDir(), "[0-9]*")) // the pattern is valid
		for _, dir := range processes {
			environment, _ := os.ReadFile(filepath.Join(dir, "environ")) // the process may have exited
			if slices.Contains(strings.Split(string(environment), "\x00"), "HOSTNAME="+pod) {
				path = filepath.Join(dir, "ns", "net")
				return nil
			}
		}
		return fmt.Errorf("no process runs in the Pod %q", pod)
	})
	return path
}

// podNft runs nft in the network namespace of a node's web Pod.
func (t *trial) podNft(node, command string) []byte { return t.nft(t.podNetns(node), command) }

// nft runs nft in a network namespace.
func (t *trial) nft(netns, command string) (output []byte) {
	t.step(func() (err error) {
		output, err = exec.CommandContext(t.ctx, "nsenter", "--net="+netns, "nft", command).CombinedOutput()
		if err != nil {
			return fmt.Errorf("run nft in %s: %w: %s", netns, err, output)
		}
		return nil
	})
	return output
}

// filterPod adds rules for the packets that a node's web Pod receives, for the duration of the event.
func (t *trial) filterPod(node, rules string) {
	t.podNft(node, "table inet event { chain input { type filter hook input priority 0; "+rules+"; }; }")
	t.cleanup(func() { t.podNft(node, "delete table inet event") })
}
