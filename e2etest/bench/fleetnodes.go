// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/frames"
)

// fleet is a lab with many more nodes. Each is a network namespace on the switch with a speaker, a Node and a Pod
// object. It has no kubelet and no kube-proxy.
type fleet struct {
	*cluster
	nodes  []fleetNode
	socket *frames.Socket // of the client
	others float64        // addresses that have moved although their cable was not cut
}

type fleetNode struct {
	name, ip     string
	prefixLength int
	mac          frames.MAC
	speaker      *exec.Cmd
}

// newFleetNode describes the node with the index i.
func newFleetNode(i int, ip string, prefixLength int) fleetNode {
	return fleetNode{
		name:         fmt.Sprint("n", i),
		ip:           ip,
		prefixLength: prefixLength,
		mac:          frames.MAC{2, 0, 0, 1, byte(i >> 8), byte(i)},
	}
}

// start starts the speaker. It ends with the context of addNodes.
func (n fleetNode) start() error {
	if err := n.speaker.Start(); err != nil {
		return err
	}
	go func() { _ = n.speaker.Wait() }()
	return nil
}

// newFleet makes the nodes and the Services. The speakers do not run yet.
func (c *cluster) newFleet(ctx context.Context, nodes, services int) (*fleet, error) {
	f := &fleet{cluster: c}
	// All network namespaces share one table of neighbours.
	limit, _ := os.ReadFile("/proc/sys/net/ipv4/neigh/default/gc_thresh3")
	if n, err := strconv.Atoi(strings.TrimSpace(string(limit))); err == nil && n < 2*nodes*nodes {
		return nil, fmt.Errorf(
			"%d nodes need more entries for neighbours than the %d of this machine: "+
				"sysctl net.ipv4.neigh.default.gc_thresh3=%d",
			nodes,
			n,
			2*nodes*nodes,
		)
	}
	// The API server reaches a webhook through kube-proxy of the node.
	if _, err := c.Exec(ctx, "cp", "ip", "route", "add", "10.96.0.0/16", "via", manyNode); err != nil {
		return nil, err
	}
	// a webhook may be late
	if err := await(ctx,
		func(ctx context.Context) error { return c.apply(ctx, pool(manyAddresses), byL2("")) }); err != nil {
		return nil, err
	}
	if err := errors.Join(c.onlyControllers(ctx), c.withEndpoints(ctx, services)); err != nil {
		return nil, err
	}
	for i := range nodes {
		f.nodes = append(f.nodes, newFleetNode(i, fmt.Sprintf("10.60.%d.%d", 1+i/250, 1+i%250), 16))
	}
	if err := f.addNodes(ctx); err != nil {
		return nil, err
	}
	return f, c.Do("client1", func() (err error) {
		f.socket, err = frames.Open("eth0", false)
		return err
	})
}

// addNodes creates the hosts and the objects of f.nodes. Their speakers get these flags, and do not run yet.
func (f *fleet) addNodes(ctx context.Context, speakerFlags ...string) error {
	var script strings.Builder
	for _, n := range f.nodes {
		fmt.Fprintf(
			&script,
			`ip netns add %[1]s; ip link add %[1]s up master lan type veth peer name eth0 address %[3]s netns %[1]s
			nsenter --net=/run/netns/%[1]s sh -ec 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6
				ip link set lo up; ip link set eth0 up; ip address add %[2]s/%[4]d dev eth0'
`,
			n.name,
			n.ip,
			n.mac,
			n.prefixLength,
		)
	}
	if _, err := f.Exec(ctx, "lan", "sh", "-ec", script.String()); err != nil {
		return err
	}
	err := burst.Each(ctx, len(f.nodes), func(ctx context.Context, i int) error {
		// see allowSpeakers
		return f.node(ctx, f.nodes[i].name, f.nodes[i].ip,
			map[string]string{"kubernetes.io/os": "linux", "bench": "no"})
	})
	return errors.Join(err, f.prepareSpeakers(ctx, speakerFlags))
}

// node creates a Node that is ready, and has no kubelet.
func (c *cluster) node(ctx context.Context, name, ip string, labels map[string]string) error {
	model, err := c.kube.CoreV1().Nodes().Get(ctx, ownerNode, metav1.GetOptions{})
	if err != nil {
		return err
	}
	model.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: ip}}
	_, err = c.kube.CoreV1().
		Nodes().
		Create(ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}, Status: model.Status},
			metav1.CreateOptions{})
	return err
}

// prepareSpeakers does what kubelets would do with the Pods of the DaemonSet, but for starting them.
func (f *fleet) prepareSpeakers(ctx context.Context, flags []string) error {
	pods := map[string]corev1.Pod{}
	err := await(ctx, func(ctx context.Context) error {
		list, err := f.kube.CoreV1().
			Pods(f.Namespace).
			List(ctx, metav1.ListOptions{LabelSelector: "pod-template-generation", FieldSelector: "spec.nodeName!="})
		for i := 0; err == nil && i < len(list.Items); i++ {
			pods[list.Items[i].Spec.NodeName] = list.Items[i]
		}
		if slices.ContainsFunc(f.nodes, func(n fleetNode) bool { return pods[n.name].Name == "" }) {
			return errors.Join(err, fmt.Errorf("%d of %d nodes have a speaker Pod", len(pods), len(f.nodes)))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i := range f.nodes {
		n := &f.nodes[i]
		pod := pods[f.nodes[i].name].Name
		env, err := f.credentials(ctx, pods[n.name])
		if err != nil {
			return err
		}
		running := fmt.Sprintf(
			`{"status": {"phase": "Running", "podIP": %[1]q, "podIPs": [{"ip": %[1]q}], "conditions": [{"type": `+
				`"Ready", "status": "True"}]}}`,
			n.ip,
		)
		if _, err := f.kube.CoreV1().Pods(f.Namespace).Patch(ctx, pod, types.MergePatchType, []byte(running),
			metav1.PatchOptions{}, "status"); err != nil {
			return err
		}
		log := filepath.Join(f.LogDir(), "speaker-"+n.name+".log")
		argv := []string{"sh", "-c", `exec "$@" >"$0" 2>&1`, log, f.programPath("speaker")}
		n.speaker, err = f.Command(ctx, n.name, slices.Concat(argv, flags)...)
		if err != nil {
			return err
		}
		// As in a container. The kernel shares the processors among sessions (sched(7), autogroup): in one session, all
		// speakers together would get as much as the API server does.
		n.speaker.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		n.speaker.Env = slices.Concat(
			n.speaker.Env,
			env,
			[]string{
				"METALLB_NODE_NAME=" + n.name,
				"METALLB_POD_NAME=" + pod,
				"METALLB_ML_BIND_ADDR=" + n.ip,
				"METALLB_HOST=" + n.ip,
			},
		)
	}
	return nil
}

// credentials writes the token and the key of a speaker into the lab's directory, and returns its environment.
func (f *fleet) credentials(ctx context.Context, pod corev1.Pod) ([]string, error) {
	kubeconfig := filepath.Join(f.Dir(), pod.Name+".conf")
	env := []string{
		"KUBECONFIG=" + kubeconfig,
		"METALLB_NAMESPACE=" + f.Namespace,
		"METALLB_ML_SECRET_KEY_PATH=" + f.Dir(),
		"GOGC=",
	}
	for _, v := range pod.Spec.Containers[0].Env {
		if v.Name == "METALLB_ML_LABELS" {
			env = append(env, v.Name+"="+v.Value)
		}
	}
	token, _, err := f.Kubectl(ctx, nil, "create", "token", "-n", f.Namespace, pod.Spec.ServiceAccountName,
		"--bound-object-kind=Pod", "--bound-object-name="+pod.Name)
	config, unread := clientcmd.LoadFromFile(f.Kubeconfig())
	if err := errors.Join(err, unread); err != nil {
		return nil, err
	}
	for name := range config.AuthInfos {
		config.AuthInfos[name] = &clientcmdapi.AuthInfo{Token: strings.TrimSpace(string(token))}
	}
	return env, errors.Join(clientcmd.WriteToFile(*config, kubeconfig),
		os.WriteFile(filepath.Join(f.Dir(), "secretkey"), []byte("the key of a lab"), 0o600))
}

// programPath returns the program of the image whose name says that it plays a part, or Herald's own.
func (o Options) programPath(part string) string {
	for _, name := range slices.Sorted(maps.Keys(o.Images)) {
		if path := o.Images[name]; strings.Contains(filepath.Base(name), part) && filepath.Ext(path) != ".tar" {
			return path
		}
	}
	return filepath.Join(o.Root, "bin", part)
}

// cables sets the ports of nodes "down" or "up".
func (f *fleet) cables(ctx context.Context, nodes []fleetNode, state string) error {
	cmd, err := f.Command(ctx, "lan", "ip", "-batch", "-")
	if err != nil {
		return err
	}
	var batch strings.Builder
	for _, n := range nodes {
		fmt.Fprintln(&batch, "link set", n.name, state)
	}
	cmd.Stdin = strings.NewReader(batch.String())
	return cmd.Run()
}

// withMetalLB builds MetalLB, and returns the options that install it.
func (o Options) withMetalLB(ctx context.Context) (Options, error) {
	const module = "go.universe.tf/metallb"
	bin := filepath.Join(o.Root, "bin", "metallb")
	dir := filepath.Join(o.Root, "e2etest", "third_party", "metallb")
	build := exec.CommandContext(ctx, "go", "build", "-C", dir, "-ldflags=-s -w", "-o", bin+"/",
		module+"/controller", module+"/speaker")
	build.Env = append(build.Environ(), "CGO_ENABLED=0") // the images have no C library
	if out, err := build.CombinedOutput(); err != nil {
		return o, fmt.Errorf("build MetalLB: %w: %s", err, out)
	}
	source, err := exec.CommandContext(ctx, "go", "list", "-C", dir, "-m", "-f", "{{.Dir}}", module).Output()
	o.Manifests = []string{
		filepath.Join(strings.TrimSpace(string(source)), "config", "manifests", "metallb-native.yaml"),
	}
	o.Images = map[string]string{
		"metallb/controller": filepath.Join(bin, "controller"),
		"metallb/speaker":    filepath.Join(bin, "speaker"),
	}
	o.Namespace = "metallb-system"
	return o, err
}
