// SPDX-License-Identifier: Apache-2.0

// Package controlplane provides the credentials and flags for a test cluster's etcd and kube-apiserver.
package controlplane

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/heraldlb/herald/e2etest/internal/pki"
)

// User is a user of the API server.
type User struct {
	Name   string
	Groups string
}

// Credentials are the keys of a control plane, written to files.
type Credentials struct {
	Authority *pki.Authority
	// Tokens maps client names to bearer tokens.
	Tokens map[string]string

	dir string
}

// File returns the path of one of the files, such as ca.crt.
func (c *Credentials) File(name string) string { return filepath.Join(c.dir, name) }

// Kubeconfig returns the path of a user's kubeconfig.
func (c *Credentials) Kubeconfig(name string) string { return c.File(name + ".kubeconfig") }

// NewCredentials writes keys, tokens and kubeconfigs to dir. server is the API server's HOST:PORT, and ips are the SANs
// of its certificate. users is keyed by client name.
func NewCredentials(dir, server string, ips []netip.Addr, users map[string]User) (*Credentials, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("credentials: %w", err)
	}
	now := time.Now()
	authority, err := pki.NewAuthority("lab", now)
	if err != nil {
		return nil, err
	}
	names := []string{
		"kubernetes",
		"kubernetes.default",
		"kubernetes.default.svc",
		"kubernetes.default.svc.cluster.local",
	}
	cert, key, err := authority.Serving("kube-apiserver", names, ips, now)
	if err != nil {
		return nil, err
	}
	_, serviceAccountKey, err := pki.NewKey()
	if err != nil {
		return nil, err
	}
	c := &Credentials{Authority: authority, Tokens: map[string]string{}, dir: dir}
	var tokens strings.Builder
	var errs []error
	for name, user := range users {
		c.Tokens[name] = pki.Token()
		fmt.Fprintf(&tokens, "%s,%s,%s,%q\n", c.Tokens[name], user.Name, name, user.Groups)
		errs = append(errs, c.writeKubeconfig(name, user, server))
	}
	errs = append(errs,
		os.WriteFile(c.File("ca.crt"), authority.PEM, 0o600),
		os.WriteFile(c.File("apiserver.crt"), cert, 0o600),
		os.WriteFile(c.File("apiserver.key"), key, 0o600),
		os.WriteFile(c.File("service-account.key"), serviceAccountKey, 0o600),
		os.WriteFile(c.File("tokens.csv"), []byte(tokens.String()), 0o600),
	)
	return c, errors.Join(errs...)
}

func (c *Credentials) writeKubeconfig(name string, user User, server string) error {
	config := clientcmdapi.NewConfig()
	config.Clusters["lab"] = &clientcmdapi.Cluster{
		Server:                   "https://" + server,
		CertificateAuthorityData: c.Authority.PEM,
	}
	config.AuthInfos[user.Name] = &clientcmdapi.AuthInfo{Token: c.Tokens[name]}
	config.Contexts["lab"] = &clientcmdapi.Context{Cluster: "lab", AuthInfo: user.Name}
	config.CurrentContext = "lab"
	if err := clientcmd.WriteToFile(*config, c.Kubeconfig(name)); err != nil {
		return fmt.Errorf("kubeconfig %s: %w", c.Kubeconfig(name), err)
	}
	return nil
}

// EtcdFlags returns the flags of an etcd that keeps its data below dir. It needs a network namespace of its own.
func EtcdFlags(dir string) []string {
	return []string{
		"--data-dir=" + filepath.Join(dir, "etcd"),
		"--unsafe-no-fsync", "--logger=zap", "--log-level=warn", "--listen-client-urls=http://127.0.0.1:2379",
		"--advertise-client-urls=http://127.0.0.1:2379", "--listen-peer-urls=http://127.0.0.1:2380",
		"--initial-advertise-peer-urls=http://127.0.0.1:2380", "--initial-cluster=default=http://127.0.0.1:2380",
	}
}

// APIServerFlags returns the flags of a kube-apiserver beside that etcd. services are the Service CIDRs, with commas.
func (c *Credentials) APIServerFlags(dir string, ip netip.Addr, services string) []string {
	return []string{
		"--etcd-servers=http://127.0.0.1:2379",
		"--advertise-address=" + ip.String(), "--secure-port=6443",
		"--tls-cert-file=" + c.File("apiserver.crt"), "--tls-private-key-file=" + c.File("apiserver.key"),
		"--cert-dir=" + filepath.Join(dir, "apiserver"),
		"--token-auth-file=" + c.File("tokens.csv"), "--client-ca-file=" + c.File("ca.crt"),
		"--authorization-mode=Node,RBAC", "--enable-admission-plugins=NodeRestriction", "--allow-privileged",
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=" + c.File("service-account.key"),
		"--service-account-signing-key-file=" + c.File("service-account.key"),
		"--service-cluster-ip-range=" + services,
		"--kubelet-certificate-authority=" + c.File("ca.crt"), "--kubelet-preferred-address-types=InternalIP",
		// Disable background work that no test needs.
		"--profiling=false", "--enable-priority-and-fairness=false", "--etcd-count-metric-poll-period=0",
	}
}
