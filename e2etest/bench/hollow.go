// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// largeRange is a part of the subnet of a hollowLab.
	largeRange = "10.60.64.0/18"
	// hollowRouter is the IP of the first router in a hollowLab.
	hollowRouter = "10.60.0.200"
	// speakerLabel marks the nodes that get a speaker Pod after stopDataPlane.
	speakerLabel = "bench-speaker"
	// startWindow is the time over which the speakers of hollow nodes start.
	startWindow = 5 * time.Second
)

// A hollowNode is a network namespace with a real speaker, a Node and a Pod object. It has no kubelet or kube-proxy, so
// one host can run many of them.
type hollowNode struct {
	name    string
	ip      netip.Addr
	speaker *exec.Cmd
}

func nodeIPs(nodes []hollowNode) []netip.Addr {
	var ips []netip.Addr
	for _, n := range nodes {
		ips = append(ips, n.ip)
	}
	return ips
}

// hollowLab has one real node for the controller, and room for hollow nodes, which it never marks as not ready.
func hollowLab() lab.Options {
	return lab.Options{Nodes: 1, Subnet: netip.MustParsePrefix("10.60.0.0/16"), MonitorGrace: "3h"}
}

func hollowIP(i int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf("10.60.%d.%d", 1+i/250, 1+i%250))
}

// stopDataPlane removes the speakers from the real nodes, and pauses kube-proxy, which would dominate the CPU usage
// with many Services.
func (c *cluster) stopDataPlane(ctx context.Context) error {
	daemonSets := c.Kube.AppsV1().DaemonSets(namespace)
	list, err := daemonSets.List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list DaemonSets: %w", err)
	}
	patch := fmt.Appendf(nil, `{"spec": {"template": {"spec": {"nodeSelector": {%q: "true"}}}}}`, speakerLabel)
	for _, ds := range list.Items {
		if _, err := daemonSets.Patch(ctx, ds.Name, types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			return fmt.Errorf("patch DaemonSet %s: %w", ds.Name, err)
		}
	}
	if err := await(ctx, func(context.Context) error { return c.checkSpeakers(0) }); err != nil {
		return err
	}
	for _, p := range c.processes("kube-proxy") {
		if err := p.pause(); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) checkSpeakers(want int) error {
	if got := len(c.processes("speaker")); got != want {
		return fmt.Errorf("%d speakers are running, want %d", got, want)
	}
	return nil
}

// addHollowNodes creates n nodes whose speakers are ready to start. They are killed when ctx ends.
func (c *cluster) addHollowNodes(ctx context.Context, n int) ([]hollowNode, error) {
	// All network namespaces share the host's neighbor table.
	limit, err := strconv.Atoi(strings.TrimSpace(readProc("/proc/sys/net/ipv4/neigh/default/gc_thresh3")))
	if need := 2 * n * n; err == nil && limit < need {
		return nil, fmt.Errorf("the neighbor table is too small for %d nodes: "+
			"run sysctl net.ipv4.neigh.default.gc_thresh3=%d", n, need)
	}
	nodes := make([]hollowNode, n)
	for i := range nodes {
		nodes[i] = hollowNode{name: fmt.Sprint("hollow", i), ip: hollowIP(i)}
		if err := c.createHollowNode(ctx, nodes[i]); err != nil {
			return nil, err
		}
	}
	for i := range nodes {
		if nodes[i].speaker, err = c.speakerCommand(ctx, nodes[i]); err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

func (c *cluster) createHollowNode(ctx context.Context, n hollowNode) error {
	script := fmt.Sprintf(`ip netns add %[1]s
		ip link add %[1]s up master lan type veth peer name eth0 netns %[1]s
		nsenter --net=/run/netns/%[1]s sh -ec '
			echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6
			ip link set lo up
			ip link set eth0 up
			ip address add %[2]s/16 dev eth0'`, n.name, n.ip)
	if _, err := c.Exec(ctx, "lan", "sh", "-ec", script); err != nil {
		return err
	}
	return c.createNodeObject(ctx, n.name, n.ip, map[string]string{corev1.LabelOSStable: "linux", speakerLabel: "true"})
}

// createNodeObject creates a ready Node, with a copy of node1's status.
func (c *cluster) createNodeObject(ctx context.Context, name string, ip netip.Addr, labels map[string]string) error {
	template, err := c.Kube.CoreV1().Nodes().Get(ctx, "node1", metav1.GetOptions{})
	if err != nil {
		return err
	}
	node := &corev1.Node{Name: name, Labels: labels, Status: template.Status}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: ip.String()}}
	_, err = c.Kube.CoreV1().Nodes().Create(ctx, node, metav1.CreateOptions{})
	return err
}

// speakerCommand does the kubelet's work for a node's speaker Pod, short of starting the process.
func (c *cluster) speakerCommand(ctx context.Context, n hollowNode) (*exec.Cmd, error) {
	pod, err := c.markPodRunning(ctx, n)
	if err != nil {
		return nil, err
	}
	kubeconfig, err := c.writeKubeconfig(ctx, pod)
	if err != nil {
		return nil, err
	}
	speaker, err := newContainer(pod, filepath.Join(c.Dir(), pod.Name))
	if err != nil {
		return nil, err
	}
	args, env, err := speaker.invocation()
	if err != nil {
		return nil, err
	}
	// The controller creates one of the Secrets.
	if err := await(ctx, func(ctx context.Context) error { return c.writeVolumes(ctx, speaker) }); err != nil {
		return nil, err
	}
	logFile := filepath.Join(c.LogDir(), "speaker-"+n.name+".log")
	argv := []string{"sh", "-c", `exec "$@" >"$0" 2>&1`, logFile, c.speakerBinary}
	argv = append(argv, args...)
	if c.profiling() {
		argv = append(argv, pprofFlag)
	}
	cmd, err := c.Command(ctx, n.name, argv...)
	if err != nil {
		return nil, err
	}
	// The kernel divides CPU time among sessions (autogroup in sched(7)). In a session of its own, a speaker has the
	// weight of a container.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	// The first two variables replace the service account's volume. Nothing is inherited, since GOGC or GOMAXPROCS
	// would change the results.
	cmd.Env = append([]string{"KUBECONFIG=" + kubeconfig, "METALLB_NAMESPACE=" + namespace}, env...)
	return cmd, nil
}

// markPodRunning waits for the node's speaker Pod, and reports it as running and ready.
func (c *cluster) markPodRunning(ctx context.Context, n hollowNode) (pod *corev1.Pod, err error) {
	pods := c.Kube.CoreV1().Pods(namespace)
	// Only the Pods of a DaemonSet have this label.
	speaker := metav1.ListOptions{LabelSelector: "pod-template-generation", FieldSelector: "spec.nodeName=" + n.name}
	status := fmt.Appendf(nil, `{"status": {"phase": "Running", "podIP": %[1]q, "podIPs": [{"ip": %[1]q}],
		"hostIP": %[1]q, "conditions": [{"type": "Ready", "status": "True"}]}}`, n.ip)
	err = await(ctx, func(ctx context.Context) error {
		list, err := pods.List(ctx, speaker)
		if err != nil {
			return err
		}
		if len(list.Items) == 0 {
			return fmt.Errorf("node %s has no speaker Pod", n.name)
		}
		pod, err = pods.Patch(ctx, list.Items[0].Name, types.MergePatchType, status, metav1.PatchOptions{}, "status")
		return err
	})
	return pod, err
}

// writeKubeconfig returns the path of a kubeconfig with a token that is bound to the Pod, as Herald's admission policy
// requires.
func (c *cluster) writeKubeconfig(ctx context.Context, pod *corev1.Pod) (string, error) {
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{
		BoundObjectRef: &authenticationv1.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: pod.Name},
	}}
	accounts := c.Kube.CoreV1().ServiceAccounts(namespace)
	response, err := accounts.CreateToken(ctx, pod.Spec.ServiceAccountName, request, metav1.CreateOptions{})
	if err != nil {
		return "", fmt.Errorf("create a token for Pod %s: %w", pod.Name, err)
	}
	config, err := clientcmd.LoadFromFile(c.Kubeconfig())
	if err != nil {
		return "", err
	}
	for user := range config.AuthInfos {
		config.AuthInfos[user] = &clientcmdapi.AuthInfo{Token: response.Status.Token}
	}
	path := filepath.Join(c.Dir(), pod.Name+".conf")
	return path, clientcmd.WriteToFile(*config, path)
}

// startSpeakers starts the speakers at even intervals within startWindow.
func startSpeakers(ctx context.Context, nodes []hollowNode) error {
	next := time.Now()
	for _, n := range nodes {
		if err := wait.Sleep(ctx, time.Until(next)); err != nil {
			return err
		}
		if err := n.speaker.Start(); err != nil {
			return fmt.Errorf("start the speaker of %s: %w", n.name, err)
		}
		go func() { _ = n.speaker.Wait() }()
		next = next.Add(startWindow / time.Duration(len(nodes)))
	}
	return nil
}

// deployHollowServices applies the load balancer's configuration, stops the data plane, and creates n Services with a
// fake endpoint each.
func (c *cluster) deployHollowServices(ctx context.Context, n int, config ...string) ([]netip.Addr, error) {
	if err := c.configure(ctx, append(config, pool(largeRange))...); err != nil {
		return nil, err
	}
	if err := c.stopDataPlane(ctx); err != nil {
		return nil, err
	}
	return c.createServices(ctx, burst.Plan{N: n, Also: c.createFakeEndpoint})
}

func (c *cluster) createFakeEndpoint(ctx context.Context, service string) error {
	slice := endpointSlice(service, readyEndpoint("10.244.1.250", "node1"))
	_, err := c.Kube.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).Create(ctx, slice, metav1.CreateOptions{})
	return err
}

// endpointSlice returns the only EndpointSlice of a Service without a selector.
func endpointSlice(service string, endpoints ...discoveryv1.Endpoint) *discoveryv1.EndpointSlice {
	labels := map[string]string{discoveryv1.LabelServiceName: service}
	return &discoveryv1.EndpointSlice{
		Name:        service,
		Labels:      labels,
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Port: new(int32(80))}},
		Endpoints:   endpoints,
	}
}

func readyEndpoint(ip, node string) discoveryv1.Endpoint {
	return discoveryv1.Endpoint{
		Addresses:  []string{ip},
		NodeName:   new(node),
		Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
	}
}
