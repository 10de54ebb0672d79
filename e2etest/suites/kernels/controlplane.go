// SPDX-License-Identifier: Apache-2.0

//go:build linux

package kernels

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/heraldlb/herald/e2etest/internal/background"
	"github.com/heraldlb/herald/e2etest/internal/controlplane"
	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/internal/rack"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// startTimeout limits the start of a control plane, which takes some ten seconds of CPU time.
const startTimeout = 5 * time.Minute

// controlPlane is the RPC service of the host. Each scenario with a cluster gets a new etcd, kube-apiserver,
// EndpointSlice controller and Herald controller from it. They run in the network namespace of the guest's tap device.
type controlPlane struct {
	cfg Config

	mu         sync.Mutex // guards what follows
	kubeconfig string
	processes  []*background.Process
}

func (c *controlPlane) dir() string    { return filepath.Join(c.cfg.workDir(), "cp") }
func (c *controlPlane) logDir() string { return filepath.Join(c.dir(), "logs") }

// Start starts the control plane for the nodes of a rack.
func (c *controlPlane) Start(status lab.Status, kubeconfig *string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout) //nolint:forbidigo // net/rpc has no context
	defer cancel()
	client, err := c.startAPIServer(ctx)
	if err != nil {
		return err
	}
	*kubeconfig = c.kubeconfig
	crds := filepath.Join(c.cfg.Root, "config", "crd")
	if _, err := c.run("kubectl", "create", "--validate=false", "--kustomize", crds); err != nil {
		return err
	}
	if err := createObjects(ctx, client, status); err != nil {
		return err
	}
	err = c.spawn("kubernetes/kube-controller-manager", "--kubeconfig="+c.kubeconfig,
		"--controllers=endpointslice-controller", "--leader-elect=false", "--secure-port=0")
	return errors.Join(err, c.spawn("controller", "--kubeconfig="+c.kubeconfig, "--namespace="+status.Namespace))
}

// startAPIServer returns when the API server is ready.
func (c *controlPlane) startAPIServer(ctx context.Context) (kubernetes.Interface, error) {
	ip := netip.MustParsePrefix(rack.ControlPlaneIP).Addr()
	users := map[string]controlplane.User{"admin": {Name: "admin", Groups: "system:masters"}}
	creds, err := controlplane.NewCredentials(c.dir(), ip.String()+":6443", []netip.Addr{ip}, users)
	if err := errors.Join(err, os.MkdirAll(c.logDir(), 0o755)); err != nil {
		return nil, err
	}
	c.kubeconfig = creds.Kubeconfig("admin")
	flags := creds.APIServerFlags(c.dir(), ip, lab.ServiceRange4+","+lab.ServiceRange6)
	// No controller makes ServiceAccounts, or removes the taints of new Nodes.
	flags = append(flags, "--disable-admission-plugins=ServiceAccount,TaintNodesByCondition")
	err = c.spawn("kubernetes/etcd", controlplane.EtcdFlags(c.dir())...)
	if err := errors.Join(err, c.spawn("kubernetes/kube-apiserver", flags...)); err != nil {
		return nil, err
	}
	config, err := clientcmd.BuildConfigFromFlags("", c.kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	config.Dial = netdev.Dialer(netdev.Path(c.cfg.Name))
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return client, wait.Until(ctx, 200*time.Millisecond, func() error {
		return client.RESTClient().Get().AbsPath("/readyz").Do(ctx).Error()
	})
}

// command prepares a program of the control plane, or one of its administrator.
func (c *controlPlane) command(argv ...string) *exec.Cmd {
	if argv[0] == "kubectl" {
		argv = slices.Concat([]string{filepath.Join(c.cfg.Root, "bin/kubernetes/kubectl")}, argv[1:])
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+c.kubeconfig, "KUBECACHEDIR="+filepath.Join(c.dir(), "cache"),
		"GOGC=400", "GOMAXPROCS=1")
	return cmd
}

// spawn starts a program of the directory bin.
func (c *controlPlane) spawn(program string, args ...string) error {
	cmd := c.command(append([]string{filepath.Join(c.cfg.Root, "bin", program)}, args...)...)
	return netdev.Do(netdev.Path(c.cfg.Name), func() error {
		process, err := background.Start(cmd, filepath.Join(c.logDir(), filepath.Base(program)+".log"))
		if err == nil {
			c.processes = append(c.processes, process)
		}
		return err
	})
}

func (c *controlPlane) run(argv ...string) (stdout []byte, err error) {
	err = netdev.Do(netdev.Path(c.cfg.Name), func() error {
		stdout, err = rack.Output(c.command(argv...))
		return err
	})
	return stdout, err
}

// ExecResult is the result of a command on the host. It holds the error, because a call that fails has no output.
type ExecResult struct {
	Stdout []byte
	Error  string
}

// Exec runs a command as the administrator of the cluster.
func (c *controlPlane) Exec(argv []string, result *ExecResult) error {
	if len(argv) == 0 {
		return errors.New("want a command")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	stdout, err := c.run(argv...)
	result.Stdout = stdout
	if err != nil {
		result.Error = err.Error()
	}
	return nil
}

// keepLogs copies the logs into a directory, if there is a control plane.
func (c *controlPlane) keepLogs(dir string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.processes) == 0 {
		return nil
	}
	return os.CopyFS(dir, os.DirFS(c.logDir()))
}

// stop removes the control plane, if there is one. It is an error if a part of it has exited unexpectedly.
func (c *controlPlane) stop() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, process := range slices.Backward(c.processes) {
		errs = append(errs, process.Kill())
	}
	c.processes = nil
	return errors.Join(append(errs, os.RemoveAll(c.dir()))...)
}

// createObjects does the work of the kubelets: it creates the Nodes, and a speaker and a server Pod on each.
func createObjects(ctx context.Context, client kubernetes.Interface, status lab.Status) error {
	var errs []error
	for _, name := range []string{status.Namespace, status.Name} {
		namespace := &corev1.Namespace{Name: name}
		_, err := client.CoreV1().Namespaces().Create(ctx, namespace, metav1.CreateOptions{})
		errs = append(errs, err)
	}
	for _, node := range status.Nodes {
		_, err := client.CoreV1().Nodes().Create(ctx, nodeObject(node), metav1.CreateOptions{})
		errs = append(errs, err,
			createPod(ctx, client, speakerPod(node, status.Namespace)),
			createPod(ctx, client, serverPod(node, status.Name)))
	}
	return errors.Join(errs...)
}

func nodeObject(node lab.NodeStatus) *corev1.Node {
	obj := &corev1.Node{}
	obj.Name = node.Name
	obj.Labels = map[string]string{corev1.LabelHostname: node.Name}
	for _, cidr := range node.Pods {
		obj.Spec.PodCIDRs = append(obj.Spec.PodCIDRs, cidr.String())
	}
	for _, ip := range node.IPs {
		address := corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: ip.String()}
		obj.Status.Addresses = append(obj.Status.Addresses, address)
	}
	obj.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
	return obj
}

func speakerPod(node lab.NodeStatus, namespace string) *corev1.Pod {
	pod := readyPod(node.Name, node.IPs)
	pod.Name = rack.SpeakerName(node.Name)
	pod.Namespace = namespace
	pod.Labels = map[string]string{"app.kubernetes.io/name": "herald", "app.kubernetes.io/component": "speaker"}
	pod.Spec.HostNetwork = true
	return pod
}

func serverPod(node lab.NodeStatus, namespace string) *corev1.Pod {
	var ips []netip.Addr
	for _, cidr := range node.Pods {
		ips = append(ips, cidr.Addr().Next().Next())
	}
	pod := readyPod(node.Name, ips)
	pod.Name = rack.PodName(node.Name)
	pod.Namespace = namespace
	pod.Labels = map[string]string{"app": "web", "node": node.Name}
	return pod
}

func readyPod(node string, ips []netip.Addr) *corev1.Pod {
	pod := &corev1.Pod{}
	pod.Spec.NodeName = node
	pod.Spec.Containers = []corev1.Container{{Name: "main", Image: "none"}}
	pod.Status.Phase = corev1.PodRunning
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	for _, ip := range ips {
		pod.Status.PodIPs = append(pod.Status.PodIPs, corev1.PodIP{IP: ip.String()})
	}
	return pod
}

// createPod creates a Pod with its status.
func createPod(ctx context.Context, client kubernetes.Interface, pod *corev1.Pod) error {
	pods := client.CoreV1().Pods(pod.Namespace)
	created, err := pods.Create(ctx, pod, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create the Pod %s: %w", pod.Name, err)
	}
	pod.Status.QOSClass = created.Status.QOSClass
	created.Status = pod.Status
	_, err = pods.UpdateStatus(ctx, created, metav1.UpdateOptions{})
	return err
}
