// SPDX-License-Identifier: Apache-2.0

//go:build linux

package soak

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// apps are the workloads in testdata/cluster.yaml.
var apps = []string{"cluster", "local", "single"}

// fault disrupts one target. Its run function returns when the disruption ends, without waiting for recovery.
type fault struct {
	// at is the earliest start, relative to the start of the burst.
	at          time.Duration
	target      string
	description string
	run         func(context.Context) error
}

// planBurst returns four to eight faults, in the order in which they start.
func (s *soak) planBurst(r *rand.Rand, allowRestarts bool) []fault {
	// Repeating an entry makes it more likely.
	kinds := []func(*rand.Rand) fault{
		s.pause, s.pause, s.pause, s.cutCable, s.cutCable, s.hang,
		s.restartRouter, s.apiOutage, s.replaceService, s.replaceService, s.movePod,
	}
	if allowRestarts {
		kinds = append(kinds, s.killSpeaker, s.killSpeaker, s.rollOut, s.rollOut, s.reboot, s.reboot)
	}
	var faults []fault
	var at time.Duration
	for range 4 + r.IntN(5) {
		f := pick(r, kinds...)(r)
		f.at = at
		faults = append(faults, f)
		at += upTo(r, 3*time.Second)
	}
	return faults
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// upTo returns a positive multiple of 100 ms that does not exceed limit.
func upTo(r *rand.Rand, limit time.Duration) time.Duration {
	const step = 100 * time.Millisecond
	return step * time.Duration(1+r.IntN(int(limit/step)))
}

// outageLength favors short outages, which end while a failover is still in progress.
func outageLength(r *rand.Rand) time.Duration {
	return upTo(r, pick(r, time.Second, 4*time.Second, 14*time.Second, 14*time.Second))
}

// inject runs the faults of a burst. Those with the same target run one after another, and all others overlap.
func inject(ctx context.Context, faults []fault) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	queues := map[string][]fault{}
	for _, f := range faults {
		queues[f.target] = append(queues[f.target], f)
	}
	began := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	for _, queue := range queues {
		group.Go(func() error {
			for _, f := range queue {
				if err := wait.Sleep(ctx, f.at-time.Since(began)); err != nil {
					return err
				}
				if err := f.run(ctx); err != nil {
					return fmt.Errorf("%s: %s: %w", f.target, f.description, err)
				}
			}
			return nil
		})
	}
	return group.Wait()
}

func (s *soak) pause(r *rand.Rand) fault { return s.nodeOutage(r, lab.Suspend, lab.Resume) }
func (s *soak) cutCable(r *rand.Rand) fault {
	return s.nodeOutage(r, pick(r, lab.Cut, lab.Block), lab.Plug)
}
func (s *soak) hang(r *rand.Rand) fault   { return s.nodeOutage(r, lab.Freeze, lab.Thaw) }
func (s *soak) reboot(r *rand.Rand) fault { return s.nodeOutage(r, lab.Kill, lab.Reboot) }

func (s *soak) nodeOutage(r *rand.Rand, begin, end lab.Action) fault {
	node := pick(r, nodes...)
	length := outageLength(r)
	run := func(ctx context.Context) error {
		if err := s.act(ctx, begin, node); err != nil {
			return err
		}
		if err := wait.Sleep(ctx, length); err != nil {
			return err
		}
		return s.act(ctx, end, node)
	}
	return fault{target: node, description: fmt.Sprintf("%s, %s after %v", begin, end, length), run: run}
}

func (s *soak) act(ctx context.Context, action lab.Action, node string) error {
	if action == lab.Kill || action == lab.Reboot {
		s.power.Lock()
		defer s.power.Unlock()
	}
	return s.lab.Act(ctx, action, node)
}

// killSpeaker signals a speaker as soon as it is running. Each node has its own PID namespace.
func (s *soak) killSpeaker(r *rand.Rand) fault {
	node := pick(r, nodes...)
	signal := pick(r, "KILL", "TERM")
	script := fmt.Sprintf("until pkill -%s -x speaker; do sleep 0.5; done", signal)
	return fault{target: node, description: "send SIG" + signal + " to the speaker", run: s.script(node, script)}
}

func (s *soak) rollOut(r *rand.Rand) fault {
	workload := pick(r, "daemonset/herald-speaker", "deployment/herald-controller")
	// "kubectl rollout restart" would reject a second restart within a second.
	script := fmt.Sprintf("kubectl set env -n %s %s ROLLOUT=%d", s.cluster.Topology.Namespace, workload, r.Uint32())
	return fault{target: workload, description: "roll out", run: s.script("cp", script)}
}

// restartRouter restarts BIRD. After SIGKILL, its routes stay in the kernel in the meantime.
func (s *soak) restartRouter(r *rand.Rand) fault {
	signal := pick(r, "KILL", "TERM")
	length := outageLength(r)
	script := fmt.Sprintf(`cd %s/%s
		kill -%s $(pidof bird)
		while pidof bird; do sleep 0.1; done
		sleep %.1f
		bird -c bird.conf -s bird.ctl`, lab.RouterDir, router, signal, length.Seconds())
	description := fmt.Sprintf("send SIG%s to BIRD, start it after %v", signal, length)
	return fault{target: router, description: description, run: s.script(router, script)}
}

// apiOutage cuts the nodes off from the API server. The test can still reach it.
func (s *soak) apiOutage(r *rand.Rand) fault {
	verdict := pick(r, "drop", "reject with tcp reset")
	length := upTo(r, 22*time.Second) // can outlast the controller's lease
	script := fmt.Sprintf(`nft 'table inet outage { chain input {
			type filter hook input priority 0; iifname != lo tcp dport 6443 %s; }; }'
		sleep %.1f
		nft delete table inet outage`, verdict, length.Seconds())
	description := fmt.Sprintf("%s for %v", verdict, length)
	return fault{target: "API server", description: description, run: s.script("cp", script)}
}

// movePod moves the only endpoint of some Services, so their VIPs and routes must follow.
func (s *soak) movePod(r *rand.Rand) fault {
	const workload = "deployment/single"
	node := pick(r, nodes...)
	script := fmt.Sprintf(`kubectl patch %s -p '{"spec": {"template": {"spec": {"nodeName": %q}}}}'`, workload, node)
	return fault{target: workload, description: "move to " + node, run: s.script("cp", script)}
}

func (s *soak) script(host, script string) func(context.Context) error {
	return func(ctx context.Context) error { return s.shell(ctx, host, script) }
}

// replaceService deletes a Service if it exists, and creates a random one with the same name.
func (s *soak) replaceService(r *rand.Rand) fault {
	name := pick(r, "churn1", "churn2")
	pool := pick(r, "l2", "bgp")
	app := pick(r, apps...)
	run := func(ctx context.Context) error {
		err := s.cluster.Kube.CoreV1().Services(metav1.NamespaceDefault).Delete(ctx, name, metav1.DeleteOptions{})
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
		return s.createService(ctx, name, pool, app)
	}
	return fault{target: "service/" + name, description: fmt.Sprintf("replace (pool %s, app %s)", pool, app), run: run}
}

func (s *soak) createService(ctx context.Context, name, pool, app string) error {
	policy := corev1.ServiceExternalTrafficPolicyLocal
	if app == "cluster" {
		policy = corev1.ServiceExternalTrafficPolicyCluster
	}
	service := &corev1.Service{
		Name:        name,
		Annotations: map[string]string{poolAnnotation: pool},
		Spec: corev1.ServiceSpec{
			Type:                  corev1.ServiceTypeLoadBalancer,
			IPFamilyPolicy:        new(corev1.IPFamilyPolicyRequireDualStack),
			ExternalTrafficPolicy: policy,
			Selector:              map[string]string{"app": app},
			Ports:                 []corev1.ServicePort{{Port: 80}},
		},
	}
	_, err := s.cluster.Kube.CoreV1().Services(metav1.NamespaceDefault).Create(ctx, service, metav1.CreateOptions{})
	return err
}

// resetBackoff replaces Herald's Pods once they have restarted three times. Otherwise, the kubelet would eventually
// delay each restart by five minutes.
func (s *soak) resetBackoff() {
	namespace := s.cluster.Topology.Namespace
	pods, err := s.cluster.ReadyPods(s.t.Context(), namespace, "")
	s.must(err)
	for _, pod := range pods {
		if pod.Status.ContainerStatuses[0].RestartCount >= 3 {
			s.t.Logf("replacing Pod %s to reset its restart backoff", pod.Name)
			s.must(s.cluster.Kube.CoreV1().Pods(namespace).Delete(s.t.Context(), pod.Name, metav1.DeleteOptions{}))
			s.await(s.checkConverged)
		}
	}
}
