// SPDX-License-Identifier: Apache-2.0

//go:build linux

package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/e2etest/internal/controlplane"
	"github.com/heraldlb/herald/e2etest/internal/netdev"
)

// makeCredentials writes the keys of the control plane to files below dir.
func makeCredentials(dir string, p plan) (*controlplane.Credentials, error) {
	users := map[string]controlplane.User{
		"admin":                   {Name: "admin", Groups: "system:masters"},
		"kube-controller-manager": {Name: "system:kube-controller-manager"},
		"kube-scheduler":          {Name: "system:kube-scheduler"},
		"kube-proxy":              {Name: "system:kube-proxy"},
	}
	for _, n := range p.nodes {
		users[n.name] = controlplane.User{Name: "system:node:" + n.name, Groups: "system:nodes"}
	}
	ips := append(addrs(p.cp.ips), netip.MustParseAddr("127.0.0.1"), netip.IPv6Loopback())
	ips = append(ips, p.kubernetesService()...)
	return controlplane.NewCredentials(dir, p.apiServer(), ips, users)
}

// restConfig returns an admin client configuration for the supervisor, which is not on the LAN.
func (s *Supervisor) restConfig() *rest.Config {
	return &rest.Config{
		Host:            "https://" + s.plan.apiServer(),
		BearerToken:     s.creds.Tokens["admin"],
		TLSClientConfig: rest.TLSClientConfig{CAData: s.creds.Authority.PEM},
		Dial:            netdev.Dialer(netdev.Path(s.plan.cp.name)),
		QPS:             -1,
		WarningHandler:  rest.NoWarnings{},
	}
}

// startControlPlane starts etcd and the API server, waits for them, then starts the others.
func (s *Supervisor) startControlPlane(ctx context.Context) error {
	s.progress("starting etcd and kube-apiserver")
	ns := netdev.Path(s.plan.cp.name)
	creds := s.creds
	etcd, err := s.startDatastore(ns)
	if err != nil {
		return err
	}
	api, err := s.startComponent("kube-apiserver", ns, s.apiServerFlags()...)
	if err != nil {
		return err
	}
	s.client, err = kubernetes.NewForConfig(s.restConfig())
	if err != nil {
		return fmt.Errorf("client: %w", err)
	}
	err = until(ctx, 50*time.Millisecond, []*component{etcd, api}, func() (bool, error) {
		return s.client.Discovery().RESTClient().Get().AbsPath("/readyz").Do(ctx).Error() == nil, nil
	})
	if ctx.Err() != nil {
		return errors.Join(api.failure(errors.New("not ready in time")), etcd.failure(errors.New("for comparison")))
	}
	if err != nil {
		return err
	}
	manager := []string{
		s.program("kube-controller-manager"), "--kubeconfig=" + creds.Kubeconfig("kube-controller-manager"),
		"--service-account-private-key-file=" + creds.File("service-account.key"),
		"--root-ca-file=" + creds.File("ca.crt"),
		"--use-service-account-credentials", "--leader-elect=false", "--bind-address=127.0.0.1",
		"--allocate-node-cidrs=false", "--cluster-cidr=" + join(s.plan.pods), "--kube-api-qps=500",
		"--kube-api-burst=500",
		"--cert-dir=" + filepath.Join(s.private, "kcm"),
	}
	if s.opts.MonitorGrace != "" {
		manager = append(manager, "--node-monitor-grace-period="+s.opts.MonitorGrace)
	}
	if _, err := s.startComponent("kube-controller-manager", ns, manager...); err != nil {
		return err
	}
	s.scheduler, err = s.startComponent("kube-scheduler", ns, s.program("kube-scheduler"),
		"--kubeconfig="+creds.Kubeconfig("kube-scheduler"), "--leader-elect=false", "--bind-address=127.0.0.1",
		"--kube-api-qps=500", "--kube-api-burst=500", "--cert-dir="+filepath.Join(s.private, "scheduler"))
	return err
}

// startDatastore starts etcd, or kine in its place, in the network namespace ns.
func (s *Supervisor) startDatastore(ns string) (*component, error) {
	if s.opts.K3s {
		return s.startComponent("kine", ns, s.program("kine"), filepath.Join(s.private, "state.db"))
	}
	flags := controlplane.EtcdFlags(s.private)
	return s.startComponent("etcd", ns, append([]string{s.program("etcd")}, flags...)...)
}

func (s *Supervisor) apiServerFlags() []string {
	flags := s.creds.APIServerFlags(s.private, s.plan.cp.ips[0].Addr(), join(s.plan.services))
	if s.opts.K3s {
		flags = append(flags, "--anonymous-auth=false")
	}
	return append([]string{s.program("kube-apiserver")}, flags...)
}
