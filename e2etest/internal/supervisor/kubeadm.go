// SPDX-License-Identifier: Apache-2.0

//go:build linux

package supervisor

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"k8s.io/client-go/kubernetes"
)

// kubeadmConfig configures kubeadm init and join. It reuses the lab's CA and tokens, so that the usual clients work.
// The lab configures the kubelet itself, and does not run kube-proxy as a Pod.
const kubeadmConfig = `apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $version
controlPlaneEndpoint: "$endpoint"
encryptionAlgorithm: ECDSA-P256
networking: {serviceSubnet: "$services"}
etcd: {local: {imageTag: $etcd, extraArgs: [{name: unsafe-no-fsync, value: "true"}]}}
apiServer: {extraArgs: [{name: token-auth-file, value: /etc/kubernetes/pki/tokens.csv}]}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# kubeadm join waits a minute for the mirror Pod of etcd. Without probes, that is made at the next sync.
syncFrequency: 10s
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration: {taints: [], ignorePreflightErrors: [all]}
localAPIEndpoint: {advertiseAddress: "$node"}
bootstrapTokens: [{token: $token}]
certificateKey: $key
skipPhases: [addon]
patches: {directory: /etc/kubernetes/patches}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
nodeRegistration: {taints: [], ignorePreflightErrors: [all]}
discovery: {bootstrapToken: {apiServerEndpoint: "$endpoint", token: $token, unsafeSkipCAVerification: true}}
controlPlane: {certificateKey: $key, localAPIEndpoint: {advertiseAddress: "$node"}}
patches: {directory: /etc/kubernetes/patches}
`

// etcdPatch removes the probes: an etcd that the user supplies may be older than their paths.
const etcdPatch = `spec: {containers: [{name: etcd, livenessProbe: null, readinessProbe: null, startupProbe: null}]}`

// disk returns the directory that outlives a reboot of a node; empty: it has none.
func (s *Supervisor) disk(node string) string {
	if !s.opts.Kubeadm {
		return ""
	}
	return filepath.Join(s.dir, "disks", node)
}

// kubeadm makes a control plane of the nodes, as docs/control-plane.md says.
func (s *Supervisor) kubeadm(ctx context.Context) (err error) {
	if s.client, err = kubernetes.NewForConfig(s.restConfig()); err != nil {
		return fmt.Errorf("client: %w", err)
	}
	for _, name := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
		err = errors.Join(err, s.registry.AddProgram(name, s.program(name)))
	}
	if err := errors.Join(err, s.addImages()); err != nil {
		return err
	}
	manifest := fmt.Sprintf("%s vip manifest --address %s > /etc/kubernetes/manifests/herald-vip.yaml",
		s.program("heraldctl"), join(s.plan.vip()))
	firstKey := os.DirFS(filepath.Join(s.disk("node1"), "herald"))
	for i, n := range s.plan.nodes {
		command := "kubeadm join"
		if i == 0 {
			command = "kubeadm init --upload-certs"
		} else if err := os.CopyFS(filepath.Join(s.disk(n.name), "herald"), firstKey); err != nil {
			return fmt.Errorf("copy the key: %w", err)
		}
		if err := s.kubeadmFiles(ctx, n); err != nil {
			return err
		}
		s.progress("%s: heraldctl vip manifest, and %s through %s", n.name, command, s.plan.apiServer())
		err := s.runIn(ctx, "kubeadm-"+n.name, n.name, "nsenter", "--mount", "--pid", "--uts",
			fmt.Sprint("--target=", s.nodes[n.name].machine.cmd.Process.Pid), "sh", "-ec",
			manifest+"; "+s.program("")+"/"+command+" --config /etc/kubernetes/kubeadm.yaml")
		if err != nil {
			return err
		}
	}
	return nil
}

// kubeadmFiles fills /etc/kubernetes of a node.
func (s *Supervisor) kubeadmFiles(ctx context.Context, n host) error {
	version, err1 := exec.CommandContext(ctx, s.program("kubeadm"), "version", "--output=short").Output()
	etcd, err2 := exec.CommandContext(ctx, s.program("etcd"), "--version").Output() // etcd Version: 3.7.0 ...
	tokens, err3 := os.ReadFile(s.creds.File("tokens.csv"))
	if err := errors.Join(err1, err2, err3); err != nil {
		return fmt.Errorf("ask kubeadm and etcd for their versions: %w", err)
	}
	secret := s.creds.Tokens["admin"] // 32 hexadecimal digits
	config := strings.NewReplacer(
		"$version", string(bytes.TrimSpace(version)),
		"$etcd", string(bytes.Fields(etcd)[2])+"-0",
		"$endpoint", s.plan.apiServer(),
		"$services", join(s.plan.services),
		"$node", n.ips[0].Addr().String(),
		"$token", "herald."+secret[:16],
		"$key", `"`+secret+secret+`"`,
	).Replace(kubeadmConfig)
	var errs []error
	for name, data := range map[string][]byte{
		"kubeadm.yaml": []byte(config), "patches/etcd.yaml": []byte(etcdPatch), "manifests/.keep": nil,
		"pki/tokens.csv": tokens, "pki/ca.crt": s.creds.Authority.PEM, "pki/ca.key": s.creds.Authority.KeyPEM,
	} {
		path := filepath.Join(s.disk(n.name), "kubernetes", name)
		errs = append(errs, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o600))
	}
	return errors.Join(errs...)
}
