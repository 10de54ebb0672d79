// SPDX-License-Identifier: Apache-2.0

//go:build linux

package kubelet

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/heraldlb/herald/e2etest/internal/boot"
	"github.com/heraldlb/herald/e2etest/internal/ebpfagent"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// Config configures a node.
type Config struct {
	Node      string
	IPs       []netip.Addr
	PodCIDRs  []netip.Prefix
	Taints    []corev1.Taint
	APIServer string
	CA        []byte
	Token     string
	// ServingCert and ServingKey are for the kubelet port, where the API server fetches logs.
	ServingCert, ServingKey []byte
	// Root is the repository root.
	Root string
	// Programs is the directory with the kubelet and kube-proxy.
	Programs    string
	ProxyMode   string
	ProxyToken  string
	ClusterCIDR string
	// ProxyHealthOnLoopback makes kube-proxy serve its health check on 127.0.0.1 only.
	ProxyHealthOnLoopback bool
	// LogDir takes the logs of the node's programs, and PodLogDir those of its Pods. Both are below StateDir, the only
	// directory of the host that the node may write to.
	StateDir, LogDir, PodLogDir string
	// Containerd is the directory with containerd, crun and the CNI plugins, and Registry the URL of the lab's
	// registry.
	Containerd, Registry string
	// Disk is a directory below StateDir for what outlives a reboot. With it, the kubelet waits for kubeadm.
	Disk string
	// Volumes is a file system below StateDir for the volumes of Pods. It outlives a reboot, and a test can fill it.
	Volumes string
}

// readConfig reads the only argument of the role.
func readConfig(args []string) (Config, error) {
	var c Config
	if len(args) != 1 {
		return c, fmt.Errorf("want one argument, the configuration file, got %d", len(args))
	}
	data, err := os.ReadFile(args[0])
	if err != nil {
		return c, fmt.Errorf("configuration: %w", err)
	}
	if err := json.Unmarshal(data, &c); err != nil {
		return c, fmt.Errorf("configuration: %w", err)
	}
	return c, nil
}

// writeKubeconfig writes a kubeconfig that authenticates with a token.
func (c Config) writeKubeconfig(path, token string) error {
	config := clientcmdapi.NewConfig()
	config.Clusters["lab"] = &clientcmdapi.Cluster{Server: c.APIServer, CertificateAuthorityData: c.CA}
	config.AuthInfos["user"] = &clientcmdapi.AuthInfo{Token: token}
	config.Contexts["lab"] = &clientcmdapi.Context{Cluster: "lab", AuthInfo: "user"}
	config.CurrentContext = "lab"
	return clientcmd.WriteToFile(*config, path)
}

// runProxy keeps kube-proxy or its replacement running; dir is a directory for its files.
func (c Config) runProxy(ctx context.Context, log *slog.Logger, dir string) error {
	path := filepath.Join(dir, "kube-proxy.kubeconfig")
	if err := c.writeKubeconfig(path, c.ProxyToken); err != nil {
		return fmt.Errorf("kube-proxy: %w", err)
	}
	if c.ProxyMode == "ebpf" {
		return c.keepRunning(ctx, log, "kube-proxy", boot.Self, ebpfagent.Role, c.Node, path)
	}
	// After a reboot, the Node may still have the node's old address: name the one for node ports.
	var own []string
	for _, ip := range c.IPs {
		own = append(own, netip.PrefixFrom(ip, ip.BitLen()).String())
	}
	argv := []string{
		filepath.Join(c.Programs, "kube-proxy"), "--kubeconfig=" + path, "--proxy-mode=" + c.ProxyMode,
		"--hostname-override=" + c.Node, "--cluster-cidr=" + c.ClusterCIDR,
		"--nodeport-addresses=" + strings.Join(own, ","),
		// Connection tracking limits belong to the whole host: leave them alone.
		"--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0",
	}
	if c.ProxyHealthOnLoopback {
		argv = append(argv, "--healthz-bind-address=127.0.0.1")
	}
	return c.keepRunning(ctx, log, "kube-proxy", argv...)
}

// keepRunning runs a program, and restarts it a second after it exits. Its output goes to NAME-NODE.log.
func (c Config) keepRunning(ctx context.Context, log *slog.Logger, name string, argv ...string) error {
	output, err := os.OpenFile(filepath.Join(c.LogDir, name+"-"+c.Node+".log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND,
		0o644)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	defer output.Close()
	for ctx.Err() == nil {
		cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
		cmd.Stdout = output
		cmd.Stderr = output
		cmd.Env = append(os.Environ(), "GOGC=400") // a lab is short of CPU time, not of memory
		log.Error("program ended", "program", name, "err", cmd.Run())
		_ = wait.Sleep(ctx, time.Second) // the loop checks ctx
	}
	return ctx.Err()
}
