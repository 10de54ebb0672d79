// SPDX-License-Identifier: Apache-2.0

//go:build linux

package rack

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/background"
	"github.com/heraldlb/herald/e2etest/internal/echo"
	"github.com/heraldlb/herald/e2etest/internal/pki"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	heraldNamespace = "metallb-system"
	keyFile         = dir + "/secretkey"
)

// SpeakerName returns the name of the speaker's Pod on a node.
func SpeakerName(node string) string { return "speaker-" + node }

// program names a program that runs on a host.
type program struct{ host, name string }

// Start starts a program on a host. The names "vip" (for "speaker vip"), "speaker" and "kube-proxy" bring the flags
// that a node needs. Any other name is looked up in PATH.
func (r *Rack) Start(ctx context.Context, host, name string, args ...string) error {
	key := program{host: host, name: name}
	if r.programs[key] != nil {
		return fmt.Errorf("%s is already running on %s", name, host)
	}
	cmd, err := r.Command(context.WithoutCancel(ctx), host, append(r.commandLine(key), args...)...)
	if err != nil {
		return err
	}
	cmd.Env = append(os.Environ(), "GOGC=400")
	// The program keeps a copy of the host name.
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWUTS}
	if err := unix.Sethostname([]byte(host)); err != nil {
		return fmt.Errorf("host name: %w", err)
	}
	process, err := background.Start(cmd, filepath.Join(r.LogDir(), host+"-"+filepath.Base(name)+".log"))
	if err != nil {
		return err
	}
	r.programs[key] = process
	return nil
}

func (r *Rack) commandLine(p program) []string {
	i := slices.IndexFunc(r.nodes, func(h host) bool { return h.name == p.host })
	if i < 0 {
		return []string{p.name}
	}
	speaker := filepath.Join(r.opts.Root, "bin", "speaker")
	switch p.name {
	case "vip":
		vips := lanSubnet().ips(vipHost)
		return []string{
			speaker, "vip", fmt.Sprintf("--address=%s,%s", vips[0], vips[1]), "--key-file=" + keyFile,
			"--failover-after=250ms", // the default would outlast most bond failovers, and hide whether Herald waits
		}
	case "speaker":
		return []string{
			speaker, "--kubeconfig=" + r.kubeconfig, "--namespace=" + heraldNamespace, "--node-name=" + p.host,
			"--pod-name=" + SpeakerName(p.host), "--ml-bindaddr=" + r.nodes[i].status().IPs[0].String(),
			"--ml-labels=app.kubernetes.io/component=speaker", "--ml-secret-key-path=" + dir,
		}
	case "kube-proxy":
		return []string{
			filepath.Join(r.opts.Root, "bin", "kubernetes", "kube-proxy"), "--kubeconfig=" + r.kubeconfig,
			"--hostname-override=" + p.host, "--cluster-cidr=" + lab.PodRange4 + "," + lab.PodRange6,
			"--conntrack-max-per-core=0", "--ipvs-sync-period=1h", "--iptables-sync-period=1h",
		}
	}
	return []string{p.name}
}

// Stop kills a program that Start has started.
func (r *Rack) Stop(host, name string) error {
	key := program{host: host, name: name}
	process := r.programs[key]
	if process == nil {
		return fmt.Errorf("%s does not run on %s", name, host)
	}
	delete(r.programs, key)
	return process.Kill()
}

func (r *Rack) stopAll(host string) error {
	var errs []error
	for p := range r.programs {
		if p.host == host {
			errs = append(errs, r.Stop(host, p.name))
		}
	}
	return errors.Join(errs...)
}

func (r *Rack) signal(host string, signal os.Signal) error {
	var errs []error
	for p, process := range r.programs {
		if p.host == host {
			errs = append(errs, process.Signal(signal))
		}
	}
	if len(errs) == 0 {
		return fmt.Errorf("no program runs on %s", host)
	}
	return errors.Join(errs...)
}

// serveOnNodes starts the echo server on port 80 of each node, and with TLS on port 6443. To "speaker vip", the latter
// is an API server that is ready.
func (r *Rack) serveOnNodes() error {
	authority, err := pki.NewAuthority("rack", time.Now())
	if err != nil {
		return err
	}
	cert, err := tls.X509KeyPair(authority.PEM, authority.KeyPEM)
	if err != nil {
		return err
	}
	secure := &tls.Config{Certificates: []tls.Certificate{cert}}
	var errs []error
	for _, node := range r.nodes {
		who := fmt.Sprintf("node=%s\n", node.name)
		errs = append(errs, r.serve(node.name, who, "80", nil), r.serve(node.name, who, "6443", secure))
	}
	return errors.Join(errs...)
}

// serveInPods starts the echo server on port 80 of each Pod.
func (r *Rack) serveInPods() error {
	var errs []error
	for _, node := range r.nodes {
		pod := PodName(node.name)
		who := fmt.Sprintf("pod=%s\nnamespace=%s\nnode=%s\n", pod, r.opts.Name, node.name)
		errs = append(errs, r.serve(pod, who, "80", nil))
	}
	return errors.Join(errs...)
}

// serve starts an echo server in a namespace, with TLS unless secure is nil. It is a part of this process.
func (r *Rack) serve(namespace, who, port string, secure *tls.Config) error {
	var listener net.Listener
	err := r.Do(namespace, func() (err error) {
		listener, err = net.Listen("tcp", "[::]:"+port)
		return err
	})
	if err != nil {
		return err
	}
	if secure != nil {
		listener = tls.NewListener(listener, secure)
	}
	server := &http.Server{
		Handler:  echo.Handler(func() string { return who }, port),
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError), // probes connect, and send nothing
	}
	r.servers = append(r.servers, server)
	go func() { _ = server.Serve(listener) }() // until Close
	return nil
}
