// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/kube"
)

// inspectNodes records the ports that MetalLB's speakers hold, and the nodes where a rollback could not restart a Pod.
func (f *Found) inspectNodes(ctx context.Context, api client.Client) error {
	nodes, err := list[corev1.Node](ctx, api, allNamespaces, kindNode)
	if err != nil {
		return err
	}
	f.heldPorts = preflight.NodePorts{}
	for _, w := range f.stoppedByTakeover() {
		pods, err := list[object](ctx, api, w.namespace, kindPod)
		if err != nil {
			return err
		}
		for _, node := range nodes {
			runsHere := func(pod object) bool { return pod.Spec.NodeName == node.Name && w.selects(&pod) }
			if !slices.ContainsFunc(pods, runsHere) {
				continue
			}
			f.heldPorts[node.Name] = append(f.heldPorts[node.Name], w.hostPorts()...)
			if err := w.checkTaints(&node); err != nil {
				f.unsupported = append(f.unsupported, err)
			}
		}
	}
	return nil
}

// checkTaints fails if a taint would keep a stopped DaemonSet from returning to the node. The DaemonSet's
// numberMisscheduled cannot replace this check: it lags behind the taints, and also counts dead nodes.
func (w Workload) checkTaints(node *corev1.Node) error {
	for _, taint := range node.Spec.Taints {
		// These reflect the state of the node. DaemonSets tolerate them implicitly, unless the node is down.
		builtIn := strings.HasPrefix(taint.Key, "node.kubernetes.io/")
		blocks := !builtIn && taint.Effect != corev1.TaintEffectPreferNoSchedule
		tolerates := func(t corev1.Toleration) bool { return t.ToleratesTaint(logr.Discard(), &taint, true) }
		if blocks && !slices.ContainsFunc(w.template.Spec.Tolerations, tolerates) {
			return fmt.Errorf("%s does not tolerate the %s taint of node %s, so a rollback could not restart its Pod "+
				"there: add the taint to its tolerations, or delete the Pod", w.ref, taint.ToString(), node.Name)
		}
	}
	return nil
}

// hostPorts returns the ports on which one of MetalLB's DaemonSets listens. A speaker does not declare its health port,
// and need not declare the memberlist port that it really uses, so those come from its settings.
func (w Workload) hostPorts() (ports []preflight.Port) {
	add := func(network, port string) {
		number, _ := strconv.Atoi(port) // 0 matches no port
		ports = append(ports, preflight.Port{Network: network, Number: number})
	}
	for _, c := range w.template.Spec.Containers {
		for _, p := range c.Ports {
			if !kube.IsGossipPort(p) {
				ports = append(ports, preflight.Port{Network: "tcp", Number: int(p.ContainerPort)})
			}
		}
		s := settingsOf(&c)
		if strings.HasSuffix(c.Name, "speaker") {
			health, _ := s.args.Value("health-probe-port")
			add("tcp", cmp.Or(health, "17472"))
		}
		if s.value("ml-labels", "METALLB_ML_LABELS") != "" { // otherwise, memberlist is disabled
			gossip := cmp.Or(s.value("ml-bindport", "METALLB_ML_BIND_PORT"), "7946")
			add("tcp", gossip)
			add("udp", gossip)
		}
	}
	return ports
}
