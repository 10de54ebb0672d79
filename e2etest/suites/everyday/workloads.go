// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/echo"
	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// clientRanges contain the IPv4 addresses of all clients, and of no node.
	clientRanges = "192.168.2.96/27, " + lab.BehindRange4
	// warmUpTime lets a load balancer see a new Service work before the event breaks it.
	warmUpTime = 5 * time.Second
	// fewDials is below the limit of "ufw limit", which is 6 connections in 30 s.
	fewDials = 5
)

// quiet: no client connects. Servers that sleep until a SYN arrives must stay asleep.
func quiet(t *trial) {
	t.watch()
	for _, node := range nodes() {
		t.filterPod(node, "tcp flags == syn counter")
		t.cleanup(func() { t.chargeCounter(podSYNs, t.podNft(node, "list table inet event")) })
	}
}

// chargeCounter adds the packets of the counter in a listing of nft to the cost.
func (t *trial) chargeCounter(kind Kind, listing []byte) {
	t.step(func() error {
		match := regexp.MustCompile(`counter packets (\d+)`).FindSubmatch(listing)
		if match == nil {
			return fmt.Errorf("no counter in %q", listing)
		}
		packets, err := strconv.Atoi(string(match[1]))
		t.charge(kind, packets)
		return err
	})
}

// podRateLimit: the Pods limit new connections per source IP, and a client stays below the limit. With the Cluster
// policy, clients share the source IP of the node.
func podRateLimit(t *trial) {
	t.watch()
	for _, node := range nodes() {
		t.filterPod(node, "tcp dport 80 ct state new "+
			"meter sources { ip saddr limit rate over 12/minute burst 6 packets } reject with tcp reset")
	}
	t.sleep(reactionTime)
	for range fewDials {
		t.dialOnce(l2Cluster)
	}
}

// networkPolicy: a policy admits only clients and, as always, the Pod's own node. It takes effect on the owner first.
// The rules are written here, because a real controller needs the queue statement of nftables.
func networkPolicy(t *trial) {
	const headStart = 6 * time.Second
	admitClients := func(node string) {
		status, _ := t.cluster.Topology.Node(node)
		t.filterPod(node, fmt.Sprintf("ct state established accept; ip saddr { %s, %s, %s } accept; tcp dport 80 drop",
			status.IPs[0], clientRanges, lab.PodRange4))
	}
	t.serveOnly(l2Local, bgpLocal)
	t.watchAlarm("l2-local")
	first := t.owners[l2Local]
	admitClients(first)
	t.sleep(headStart)
	for _, node := range slices.DeleteFunc(nodes(), func(node string) bool { return node == first }) {
		admitClients(node)
	}
}

// fullServer: a server stops accepting at its connection limit, and more clients keep trying.
func fullServer(t *trial) {
	const full vip = "192.168.2.142"
	for _, node := range nodes() {
		t.listenInPod(node, 8080, heldPerVIP)
	}
	t.addService("full", localOnly+"ports: [{port: 80, targetPort: 8080}]", full)
	t.awaitResponse(full)
	t.sleep(warmUpTime)
	t.serve()
	t.hold(requestEvery, full)
	t.dialUncounted(full)
	t.sleep(warmUpTime)
}

// podPause: the owner's Pod pauses for 12 s, as in a long garbage collection, and its backlog fills.
func podPause(t *trial) {
	const paused vip = "192.168.2.146"
	const noLimit = 1000
	servers := map[string]*podServer{}
	for _, node := range nodes() {
		servers[node] = t.listenInPod(node, 8080, noLimit)
	}
	t.addService("paused", localOnly+"ports: [{port: 80, targetPort: 8080}]", paused)
	t.awaitResponse(paused)
	owner := t.ownerOf(paused)
	t.serve()
	t.watchAlarm("paused")
	t.holdThroughStall(paused)
	t.dialUncounted(paused)
	t.sleep(warmUpTime)
	t.step(func() error { return servers[owner].pause(t.ctx, 12*time.Second) })
}

// ftpPassivePorts: a port of a Service listens only during a transfer. The Service still works afterwards.
func ftpPassivePorts(t *trial) {
	const ftp vip = "192.168.2.143"
	var transfers []*podServer
	for _, node := range nodes() {
		transfers = append(transfers, t.listenInPod(node, 30010, heldPerVIP))
	}
	t.addService("ftp", "ports: [{name: control, port: 80}, {name: a, port: 30010}, {name: b, port: 30011}]", ftp)
	t.await(func() error { return t.request(ftp.client(), netip.AddrPortFrom(ftp.addr(), 30010)) })
	t.sleep(warmUpTime)
	t.serveOnly(ftp)
	t.watchAlarm("ftp")
	for _, transfer := range transfers {
		t.step(transfer.Close)
	}
	t.sleep(warmUpTime)
}

// podServer is an HTTP server that can be paused.
type podServer struct {
	http.Server
	paused sync.Mutex // held during a pause
}

// pause keeps the server from accepting connections and from responding for a while.
func (s *podServer) pause(ctx context.Context, d time.Duration) error {
	s.paused.Lock()
	defer s.paused.Unlock()
	return wait.Sleep(ctx, d)
}

// waitWhilePaused is the ConnState hook, which the server calls in its accept loop and before each request.
func (s *podServer) waitWhilePaused(net.Conn, http.ConnState) {
	s.paused.Lock()
	defer s.paused.Unlock()
}

// listenInPod serves HTTP on another port of a node's web Pod. The server accepts at most limit connections at a time.
func (t *trial) listenInPod(node string, port, limit int) *podServer {
	server := &podServer{}
	server.Handler = echo.Handler(func() string { return "" }, strconv.Itoa(port))
	server.ReadHeaderTimeout = stallTimeout
	server.ConnState = server.waitWhilePaused
	netns := t.podNetns(node)
	t.step(func() error {
		return netdev.Do(netns, func() error {
			listener, err := net.ListenTCP("tcp4", &net.TCPAddr{Port: port})
			if err != nil {
				return err
			}
			go func() { _ = server.Serve(netutil.LimitListener(listener, limit)) }() // it fails when it is closed
			return shortenBacklog(listener)
		})
	})
	t.cleanup(func() { _ = server.Close() }) // the event may have closed it
	return server
}

// shortenBacklog makes the kernel drop SYNs soon after the server stops accepting.
func shortenBacklog(listener *net.TCPListener) error {
	const backlog = heldPerVIP
	raw, err := listener.SyscallConn()
	if err != nil {
		return err
	}
	var listenErr error
	if err := raw.Control(func(fd uintptr) { listenErr = unix.Listen(int(fd), backlog) }); err != nil {
		return err
	}
	return listenErr
}

// podRollout: all Pods are replaced. Established connections end with their Pods, so only new ones count.
func podRollout(t *trial) {
	t.watch()
	t.dial(allVIPs()...)
	t.restart(metav1.NamespaceDefault, "daemonset/web", time.Minute)
}

// lingerSeconds is how long a Pod of ingressRollout keeps running after it has closed its port.
const lingerSeconds = 8

// ingressRollout: the only Pod of a Local Service is replaced by one on another node, and back. The old Pod closes its
// port immediately, as nginx does, and then takes a while to finish its work.
func ingressRollout(t *trial) {
	const ingress vip = "192.168.2.142"
	t.cleanup(func() { t.kubectl("delete pods -l app=ingress --grace-period=1") })
	t.startIngressPod("first", "node1", lingerSeconds)
	t.expose("ingress", localOnly+port80, ingress)
	t.awaitResponse(ingress)
	t.watchOutage(ingress)
	t.startIngressPod("second", "node2", lingerSeconds)
	t.stopIngressPod("first")
	t.startIngressPod("third", "node1", lingerSeconds)
	t.stopIngressPod("second")
}

// slowTermination: the owner's Pod of a Local Service keeps serving for 50 s after its deletion, so that downloads can
// finish. Another node has a ready Pod. The observation ends before the old Pod does.
func slowTermination(t *trial) {
	const ingress vip = "192.168.2.142"
	const preStopSeconds = 50
	t.cleanup(func() { t.kubectl("delete pods -l app=ingress --grace-period=1") })
	for _, node := range []string{"node1", "node2"} {
		t.startIngressPod("ingress-"+node, node, preStopSeconds)
	}
	t.expose("ingress", localOnly+port80, ingress)
	t.awaitResponse(ingress)
	owner := t.ownerOf(ingress)
	t.watch()
	t.hold(requestEvery, ingress)
	t.kubectl("delete --wait=false pod ingress-" + owner)
	t.sleep(30 * time.Second)
}

// expose creates a Service for the Pods with an app label, for the duration of the event.
func (t *trial) expose(app, spec string, ip vip) {
	t.apply(strings.Replace(service(app, spec, ip), "app: web", "app: "+app, 1))
	t.cleanup(func() { t.kubectl("delete service " + app) })
}

func (t *trial) startIngressPod(name, node string, preStopSeconds int) {
	t.apply(fmt.Sprintf(`
apiVersion: v1
kind: Pod
metadata: {name: %s, labels: {app: ingress}}
spec:
  nodeName: %s
  terminationGracePeriodSeconds: 60
  containers: [{name: web, image: example/web, lifecycle: {preStop: {sleep: {seconds: %d}}}}]
`, name, node, preStopSeconds))
	t.kubectl("wait --for=condition=Ready --timeout=1m pod " + name)
}

func (t *trial) stopIngressPod(name string) {
	t.kubectl("delete --wait=false pod " + name)
	t.nft(t.netns(name),
		"table inet event { chain input { type filter hook input priority 0; tcp flags syn reject with tcp reset; }; }")
	t.kubectl("wait --for=delete --timeout=1m pod " + name)
}

// stuckDaemonSet is the manifest of stuckRollout. Its Pods become ready only if the probe's port is 80.
const stuckDaemonSet = `
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: stuck}
spec:
  selector: {matchLabels: {app: stuck}}
  template:
    metadata: {labels: {app: stuck}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: web, image: example/web, readinessProbe: {tcpSocket: {port: %d}, periodSeconds: 2}}]
`

// stuckRollout: a DaemonSet's rollout has stopped at its first broken Pod, and a node with a healthy Pod pauses for
// 2 s. If that Pod is marked not ready, the DaemonSet controller replaces it with the broken version.
func stuckRollout(t *trial) {
	const openPort, closedPort = 80, 9
	t.apply(fmt.Sprintf(stuckDaemonSet, openPort))
	t.cleanup(func() { t.kubectl("delete daemonset stuck --cascade=foreground") })
	t.expose("stuck", port80, "192.168.2.142")
	t.kubectl("rollout status --timeout=1m daemonset/stuck")
	t.apply(fmt.Sprintf(stuckDaemonSet, closedPort))
	t.kubectl("wait --for=jsonpath={.status.updatedNumberScheduled}=1 --timeout=1m daemonset/stuck")

	healthy := t.readyPods("app=stuck")
	t.step(func() error {
		if len(healthy) != len(nodes())-1 {
			return fmt.Errorf("the rollout has left %d Pods ready", len(healthy))
		}
		return t.lab.Pause(t.ctx, healthy[0].Spec.NodeName, 2*time.Second)
	})
	t.cleanup(func() { t.charge(lostPods, len(healthy)-len(t.readyPods("app=stuck"))) })
}

func (t *trial) readyPods(selector string) (pods []corev1.Pod) {
	t.step(func() (err error) {
		pods, err = t.cluster.ReadyPods(t.ctx, metav1.NamespaceDefault, selector)
		return err
	})
	return pods
}
