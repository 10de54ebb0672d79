// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/lab"
)

// poolEdit: an administrator adds a range to each pool.
func poolEdit(t *trial) {
	t.serve()
	for pool, addresses := range map[string]string{"lan": "192.168.2.130/31", "routed": "198.18.1.0/28"} {
		patch := "kubectl patch -n " + namespace + " ipaddresspools.metallb.io " + pool + " --type=json -p "
		t.change("cp", patch+`'[{"op": "add", "path": "/spec/addresses/0", "value": "`+addresses+`"}]'`,
			patch+`'[{"op": "remove", "path": "/spec/addresses/0"}]'`)
	}
}

// serviceEdit: a team adds a port to its Services, and another team creates a Service.
func serviceEdit(t *trial) {
	const added vip = "192.168.2.144"
	t.serve()
	const patch = "kubectl patch service l2-cluster l2-local bgp-cluster bgp-local --type=json -p "
	t.change("cp", patch+`'[{"op": "add", "path": "/spec/ports/1", "value": {"name": "https", "port": 443}}]'`,
		patch+`'[{"op": "remove", "path": "/spec/ports/1"}]'`)
	t.addService("added", port80, added)
	t.expectResponse(added)
}

// restore: a backup is restored. It has the Services' annotations but not their status, and their pool comes last.
func restore(t *trial) {
	const poolDelay = 2 * time.Second
	const deleteAll = "delete --ignore-not-found service first second third; " +
		"kubectl delete --ignore-not-found -n " + namespace + " ipaddresspools.metallb.io original other"
	original := pool("original", "192.168.2.160/29")
	t.cleanup(func() { t.kubectl(deleteAll) })
	t.apply(original)
	var backup []*corev1.Service
	for _, name := range []string{"first", "second", "third"} {
		t.kubectl("create service loadbalancer --tcp=80 " + name)
		backup = append(backup, t.backUp(name))
	}
	t.kubectl(deleteAll)
	// Kubernetes timestamps have whole seconds, and no real backup is restored within the second in which it was made.
	t.sleep(time.Second)

	t.apply(pool("other", "192.168.2.168/29"))
	t.serve()
	for _, s := range slices.Backward(backup) {
		t.step(func() error {
			restored := &corev1.Service{
				ObjectMeta: metav1.ObjectMeta{Name: s.Name, Annotations: s.Annotations},
				Spec:       s.Spec,
			}
			_, err := t.cluster.Kube.CoreV1().Services(s.Namespace).Create(t.ctx, restored, metav1.CreateOptions{})
			return err
		})
	}
	t.sleep(poolDelay)
	t.apply(original)
	t.cleanup(func() { t.chargeRenumbered(backup) })
}

// pool returns the manifest of a pool that assigns its IPs automatically.
func pool(name, addresses string) string {
	return fmt.Sprintf(`
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: %s, namespace: %s}
spec: {addresses: [%s]}
`, name, namespace, addresses)
}

// backUp returns a Service as soon as it has an IP.
func (t *trial) backUp(name string) (s *corev1.Service) {
	t.await(func() (err error) {
		s, err = t.cluster.Kube.CoreV1().Services(metav1.NamespaceDefault).Get(t.ctx, name, metav1.GetOptions{})
		if err == nil && len(s.Status.LoadBalancer.Ingress) == 0 {
			return fmt.Errorf("the %s Service has no IP", name)
		}
		return err
	})
	return s
}

// chargeRenumbered counts the Services that do not have the IP that they have in a backup.
func (t *trial) chargeRenumbered(backup []*corev1.Service) {
	t.step(func() error {
		current, err := t.cluster.ServiceIPs(t.ctx, metav1.NamespaceDefault)
		for _, s := range backup {
			if !slices.Contains(current[s.Name], s.Status.LoadBalancer.Ingress[0].IP) {
				t.charge(changedIP, 1)
			}
		}
		return err
	})
}

// cordon: an administrator cordons the owner, and evicts nothing.
func cordon(t *trial) {
	t.serve()
	t.change("cp", "kubectl cordon "+t.owner(), "kubectl uncordon "+t.owner())
}

// taint: the owner gets taints that do not mean that it is leaving. The autoscaler sets the second one on a node that
// it might remove later.
func taint(t *trial) {
	t.serve()
	command := "kubectl taint node " + t.owner() + " "
	taints := []string{"example.com/gpu:NoSchedule", "DeletionCandidateOfClusterAutoscaler:PreferNoSchedule"}
	for _, key := range taints {
		t.change("cp", command+key, command+key+"-")
	}
}

// kubeletRestart: the owner's kubelet restarts.
func kubeletRestart(t *trial) {
	t.serve()
	t.signal(t.owner(), "kubelet", "TERM")
}

// proxyRestart: kube-proxy restarts on one node after the other.
func proxyRestart(t *trial) {
	t.serve()
	for _, node := range nodes() {
		t.signal(node, "kube-proxy", "TERM")
		t.sleep(time.Second)
	}
}

// proxyStall: the owner's kube-proxy stalls. No endpoint changes, so its rules stay correct.
func proxyStall(t *trial) {
	t.serve()
	t.signal(t.owner(), "kube-proxy", "STOP")
	t.cleanup(func() { t.signal(t.owner(), "kube-proxy", "CONT") })
	t.sleep(reactionTime)
}

// proxyGone: kube-proxy has stopped on all nodes, and its rules still work. Then a speaker restarts.
func proxyGone(t *trial) {
	const kubeconfig = "/run/lab-node/kube-proxy.kubeconfig" // kube-proxy cannot start without it
	t.resetBackoff()
	t.serve()
	for _, node := range nodes() {
		t.change(node, "mv "+kubeconfig+" /run/hidden", "mv /run/hidden "+kubeconfig)
		t.signal(node, "kube-proxy", "TERM")
	}
	t.sleep(reactionTime)
	t.signal(t.bystander(), "speaker", "KILL")
	t.sleep(warmUpTime)
}

// controllerRestart: the load balancer's controller is rolled out.
func controllerRestart(t *trial) {
	t.serve()
	t.restart(namespace, "deployment", 2*time.Minute)
}

// apiOutage: the API server is unreachable for the nodes, as during its upgrade.
func apiOutage(t *trial) {
	t.serve()
	t.sh("cp", `nft 'table inet event { chain input {
		type filter hook input priority 0; iifname != lo tcp dport 6443 reject with tcp reset; }; }'`)
	t.sleep(reactionTime)
	t.sh("cp", "nft delete table inet event")
}

// speakerStall: the owner's speaker gets no CPU time for 3 s.
func speakerStall(t *trial) {
	t.serve()
	t.stall(t.owner(), "speaker", 3*time.Second)
}

// speakerKill: the owner's speaker is killed, and the kubelet restarts it.
func speakerKill(t *trial) {
	t.resetBackoff()
	t.serve()
	t.signal(t.owner(), "speaker", "KILL")
}

// speakerRollout: all speakers are replaced, as in an upgrade.
func speakerRollout(t *trial) {
	t.serve()
	t.restart(namespace, "daemonset", 3*time.Minute)
}

// cordonedRollout: all speakers are replaced while the owner is cordoned.
func cordonedRollout(t *trial) {
	cordon(t)
	t.restart(namespace, "daemonset", 3*time.Minute)
}

// lateSpeaker: after a cold start, one speaker starts when the others already serve clients. The router rehashes its
// connections when it gets another path, so only L2 counts.
func lateSpeaker(t *trial) {
	late := t.firstOwner
	t.signal(late, "kubelet", "STOP")
	t.cleanup(func() { t.signal(late, "kubelet", "CONT") })
	t.signal(late, "speaker", "KILL")
	old := t.speakers()
	for _, pod := range old {
		t.deletePod(pod)
	}
	t.await(func() error {
		for node, pod := range t.speakers() {
			replaced := pod.UID != old[node].UID && harness.PodReady(pod)
			if node != late && !replaced {
				return fmt.Errorf("the speaker of %s has not been replaced", node)
			}
		}
		return t.ownersStable()
	})
	t.awaitResponse(l2VIPs()...)
	t.serveOnly(l2VIPs()...)
	t.signal(late, "kubelet", "CONT")
	t.await(func() error { return t.podsReady(namespace) })
}

// reboot: a node reboots, and its speaker starts before kube-proxy has written any rules. The observation begins when
// the node's Pods run again, because the connections to the old ones are lost anyway.
func reboot(t *trial) {
	node := t.bystander()
	t.act(lab.Reboot, node)
	t.sh(node, "until pid=$(pgrep -x kube-proxy); do sleep 0.01; done; kill -STOP $pid; nft flush ruleset")
	t.cleanup(func() { t.signal(node, "kube-proxy", "KILL") })
	t.awaitBoot(node)
	t.watch()
	t.dial(allVIPs()...)
	t.sleep(warmUpTime)
}

// awaitBoot waits until the speaker and the web Pod of a node run again after a reboot.
func (t *trial) awaitBoot(node string) {
	status, _ := t.cluster.Topology.Node(node)
	// An orderly shutdown would have closed the session.
	t.sh(router, fmt.Sprintf("vtysh -N %s -c 'clear bgp %s'", router, status.IPs[0]))
	t.await(func() error {
		_, err := t.lab.Exec(t.ctx, node, "pgrep", "-x", "speaker")
		return err
	})
	t.await(func() error {
		pod := t.daemonPods(metav1.NamespaceDefault)[node]
		_, err := t.lab.Exec(t.ctx, "cp", "curl", "--max-time", "1", pod.Status.PodIP)
		return err
	})
	t.sleep(stableFor) // for the new endpoint to reach the other nodes
}

// allPodsDeleted: all speakers and controllers are deleted at the same time.
func allPodsDeleted(t *trial) {
	// For a moment, the router has no path to the VIPs. Without a discard route, it would send a few rate-limited ICMP
	// errors, and chance would decide whether one of them aborts a new connection.
	t.change(router, "ip route add blackhole "+routedRange, "ip route delete blackhole "+routedRange)
	t.serve()
	t.kubectl("delete pods --all -n " + namespace)
	t.await(func() error { return t.podsReady(namespace) })
}

// podCIDROverlap: a new Node gets the LAN as its podCIDR, which the CNI ignores. That happens with kubeadm and Calico's
// default of 192.168.0.0/16. Then a team creates a Service.
func podCIDROverlap(t *trial) {
	const added vip = "192.168.2.144"
	t.sh(added.client(), "ip neighbour flush to "+string(added)) // an earlier event has used the IP
	t.serve()
	t.apply(`
apiVersion: v1
kind: Node
metadata: {name: new}
spec: {podCIDR: 192.168.2.0/24, taints: [{key: new, effect: NoSchedule}]}
`)
	t.cleanup(func() {
		t.kubectl("delete node new")
		t.kubectl("delete pods --all-namespaces --field-selector spec.nodeName=new --force")
	})
	t.sleep(stableFor) // for the controller to see the Node first
	t.addService("added", port80, added)
	t.expectResponse(added)
}

// proxyIPv6Failure: kube-proxy cannot write IPv6 rules on any node, as when a kernel module is missing. A minute later
// it reports itself as unhealthy, although IPv4 works. Then a team creates an IPv4 Service.
func proxyIPv6Failure(t *trial) {
	const ipv4, ipv6 vip = "192.168.2.149", "fd00:2::1:3"
	// Only the process that has created a table with the owner flag can change it.
	const lockTable = `setsid sh -c '{
		echo "delete table ip6 kube-proxy; add table ip6 kube-proxy { flags owner; }"
		sleep infinity
	} | nft -i' >/dev/null 2>&1 & echo $! >/run/lock.pid`
	for _, node := range nodes() {
		t.change(node, lockTable, "kill -TERM -$(cat /run/lock.pid); pkill -x kube-proxy")
	}
	t.sleep(stableFor) // for nft to start
	t.addService("ipv6", "ipFamilies: [IPv6], "+port80, ipv6)
	for _, node := range nodes() {
		t.await(func() error {
			_, err := t.lab.Exec(t.ctx, node, "sh", "-c", "curl -si localhost:10256/livez | grep -q '^HTTP/1.1 503'")
			return err
		})
	}
	t.serveOnly(l2Cluster, l2Local, bgpCluster, bgpLocal)
	t.addService("added", port80, ipv4)
	t.expectResponse(ipv4)
}
