// SPDX-License-Identifier: Apache-2.0

//go:build linux

package kubelet

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

const (
	containerdConfig = run + "/containerd.toml"
	kubeletConfig    = run + "/kubelet/lab.conf"
	kubeconfig       = run + "/kubeconfig"
	certificate      = run + "/tls.crt"
	key              = run + "/tls.key"
	plugins          = run + "/cni"
	registries       = run + "/registries"
	runtime          = run + "/crun"
)

func writeFiles(cfg Config) error {
	network, err1 := networkConfig(cfg.PodCIDRs)
	kubelet, err2 := configuration(cfg)
	errs := []error{err1, err2, cfg.writeKubeconfig(kubeconfig, cfg.Token)}
	for path, data := range map[string][]byte{
		containerdConfig:                    []byte(containerd(cfg.Containerd)),
		kubeletConfig:                       kubelet,
		certificate:                         cfg.ServingCert,
		key:                                 cfg.ServingKey,
		plugins + "/10-lab.conflist":        network,
		registries + "/_default/hosts.toml": fmt.Appendf(nil, "server = %q\n[host]\n", cfg.Registry),
	} {
		errs = append(errs, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o600))
	}
	return errors.Join(append(errs, os.WriteFile(runtime, fmt.Appendf(nil, crun, cfg.Containerd), 0o700))...)
}

// crun starts containers much faster than runc. They get no cgroups, because that requires raising a resource limit,
// which some hosts forbid.
const crun = `#!/bin/sh
LD_LIBRARY_PATH=$(echo '%[1]s'/usr/lib/*-linux-*) exec '%[1]s/usr/bin/crun' --cgroup-manager=disabled "$@"
`

// containerd returns the configuration of containerd 1.6, whose programs are below dir.
//
// The lab's cgroups have no controllers, so disable_cgroup turns off limits. Some hosts forbid lowering OOM scores.
func containerd(dir string) string {
	const cri = `plugins."io.containerd.grpc.v1.cri"`
	return fmt.Sprintf(`version = 2
[plugins."io.containerd.internal.v1.opt"]
  path = "/var/lib/containerd/opt"
[plugins."io.containerd.gc.v1.scheduler"]
  pause_threshold = 0.001 # otherwise it looks for garbage many times a second
[%[1]s]
  sandbox_image = "lab/pause"
  disable_cgroup = true
  restrict_oom_score_adj = true
[%[1]s.containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
[%[1]s.containerd.runtimes.runc.options]
  BinaryName = "%[5]s"
[%[1]s.cni]
  bin_dir = "%[2]s/usr/lib/cni"
  conf_dir = "%[3]s"
[%[1]s.registry]
  config_path = "%[4]s"
`, cri, dir, plugins, registries, runtime)
}

// networkConfig connects each Pod to its node with a veth pair. The nodes route to each other's Pods.
func networkConfig(pods []netip.Prefix) ([]byte, error) {
	type object = map[string]any
	var ranges [][]object
	var routes []object
	for _, p := range pods {
		everything := "0.0.0.0/0"
		if p.Addr().Is6() {
			everything = "::/0"
		}
		ranges = append(ranges, []object{{"subnet": p}})
		routes = append(routes, object{"dst": everything})
	}
	return json.Marshal(object{"cniVersion": "0.4.0", "name": "lab", "plugins": []object{
		{"type": "ptp", "ipam": object{"type": "host-local", "ranges": ranges, "routes": routes}},
	}})
}

// configuration is a KubeletConfiguration.
func configuration(cfg Config) ([]byte, error) {
	taints := cfg.Taints
	if taints == nil {
		taints = []corev1.Taint{}
	}
	return json.Marshal(map[string]any{
		"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
		"containerRuntimeEndpoint": "unix://" + socket,
		"podLogsDir":               cfg.PodLogDir,
		"tlsCertFile":              certificate, "tlsPrivateKeyFile": key,
		"volumePluginDir":     run + "/volume-plugins",
		"registerWithTaints":  taints,
		"serializeImagePulls": false,
		// Only the conformance tests run this server. Without an address, the kubelet writes an event for each Pod
		// every minute.
		"clusterDNS": []string{"10.96.0.10"}, "clusterDomain": "cluster.local",
		// The port is only reachable from inside the lab.
		"authentication": map[string]any{
			"anonymous": map[string]any{"enabled": true},
			"webhook":   map[string]any{"enabled": false},
		},
		"authorization": map[string]any{"mode": "AlwaysAllow"},
		// The cgroups have no controllers.
		"cgroupDriver": "cgroupfs", "cgroupsPerQOS": false, "enforceNodeAllocatable": []string{},
		// The host is shared: ignore its memory and disk pressure, and leave its kernel settings alone.
		"failSwapOn": false, "protectKernelDefaults": true, "oomScoreAdj": 0, "makeIPTablesUtilChains": false,
		"imageGCHighThresholdPercent": 100, "imageGCLowThresholdPercent": 99,
		"evictionHard": map[string]string{
			"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%", "nodefs.inodesFree": "0%",
		},
	})
}

func join(ips []netip.Addr) string {
	out := make([]string, len(ips))
	for i, ip := range ips {
		out[i] = ip.String()
	}
	return strings.Join(out, ",")
}
