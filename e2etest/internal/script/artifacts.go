// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/harness"
)

// keptKinds are the resources that are saved when a scenario fails.
const keptKinds = "nodes,services,endpointslices,pods,deployments,replicasets,daemonsets,configmaps,leases," +
	"ipaddresspools,l2advertisements,bgpadvertisements,bgppeers,bfdprofiles,communities,servicel2statuses," +
	"servicebgpstatuses,configurationstates,bgpsessions,ipreservations"

// collect saves the objects, events, plans and logs of a failed scenario. For what it cannot get, it saves the error.
func (s *session) collect(ctx context.Context) {
	keep := func(name string, data []byte, err error) {
		if err != nil {
			data = append(data, []byte(fmt.Sprintf("\ncould not be collected: %v\n", err))...)
		}
		path := filepath.Join(s.dir, name)
		if os.MkdirAll(filepath.Dir(path), 0o755) == nil {
			_ = os.WriteFile(path, data, 0o600)
		}
	}
	kubectl := func(name string, args ...string) {
		out, errOut, err := s.lab.Kubectl(ctx, nil, args...)
		keep(name, append(out, errOut...), err)
	}
	kubectl("objects.yaml", "get", keptKinds, "-A", "-o", "yaml", "--ignore-not-found")
	kubectl("objects.txt", "get", keptKinds, "-A", "-o", "wide", "--ignore-not-found")
	kubectl("events.txt", "get", "events", "-A", "--sort-by=.lastTimestamp")
	if s.watcher != nil {
		if os, err := s.watcher.Overlaps(); len(os) > 0 || err != nil {
			var b strings.Builder
			for _, o := range os {
				b.WriteString(s.watcher.Explain(o))
			}
			keep("split-brain.txt", []byte(b.String()), err)
		}
	}
	if s.cluster != nil {
		s.collectPlans(ctx, keep)
	}
	if err := os.CopyFS(filepath.Join(s.dir, "logs"), os.DirFS(s.lab.LogDir())); err != nil {
		keep("logs-incomplete.txt", nil, err)
	}
}

// collectPlans fetches the last plan of every Pod of Herald. It connects from the Pod's own network namespace:
// /debug/plan refuses other clients.
func (s *session) collectPlans(ctx context.Context, keep func(string, []byte, error)) {
	pods, err := s.cluster.Kube.CoreV1().Pods(s.cluster.Topology.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		keep("plans-incomplete.txt", nil, err)
		return
	}
	for _, pod := range pods.Items {
		url := "http://localhost:" + harness.MetricsPort + "/debug/plan"
		curl := []string{"curl", "-sS", "-f", "-m", "5", url}
		if !pod.Spec.HostNetwork {
			curl = append([]string{"sh", "-c", `nsenter --net --target=$(pidof -s controller) "$@"`, "sh"}, curl...)
		}
		out, err := s.lab.Exec(ctx, pod.Spec.NodeName, curl...)
		keep(filepath.Join("plans", pod.Name+".json"), out, err)
	}
}
