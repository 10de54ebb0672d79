// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package rack builds servers and their switch in network namespaces, for the scenarios of make test-kernels. Unlike
// the nodes of a lab, these may have bonds, VLANs and bridges, and they run no kubelet, which is too slow in QEMU.
//
//	node1, node2, node3
//	     bond0.10
//	      bond0             client1, client2, gateway
//	   eth0   eth1                    eth0
//	     |      |                       |
//	======================= switch "lan" ===========================
//	  VLAN 10: 192.168.2.0/24, fd00:2::/64    VLAN 20: 203.0.113.0/24, 2001:db8:113::/64
//
// Hosts have the same names and IPs as in a lab. Building a rack modifies the machine, so only do it in a guest.
package rack

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/heraldlb/herald/e2etest/internal/background"
	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/lab"
)

// dir has the files of the rack. There is one rack at a time.
const dir = "/run/rack"

// Options describe a rack.
type Options struct {
	// Root is the repository root.
	Root string
	// Name is also the namespace of the Pods.
	Name           string
	Nodes, Clients int
	// Bond has the options of "ip link add bond0 type bond". If it is empty, a node has one NIC.
	Bond string
	// Bridge puts a VLAN-filtering bridge on the NIC or bond of each node. It needs VLAN.
	Bridge bool
	// VLAN makes the LAN a tagged VLAN on the cables of the nodes.
	VLAN bool
	// SecondSubnet gives each host the interface pub0. On a node, that is a tagged VLAN on the same cables.
	SecondSubnet bool
	// Without lists kernel modules to make unavailable. All hosts share the kernel.
	Without []string
	// ControlPlane makes the nodes a cluster. If it is nil, each has a stand-in for an API server, for "speaker vip".
	ControlPlane ControlPlane
}

// ControlPlane runs outside the guest, where it is much faster. Scenarios address it as "cp".
type ControlPlane interface {
	// Start starts an API server and Herald's controller, and creates the Nodes and their Pods. It returns the path of
	// a kubeconfig.
	Start(ctx context.Context, status lab.Status) (kubeconfig string, err error)
	// Exec runs a command as the administrator, and returns its standard output.
	Exec(ctx context.Context, argv ...string) ([]byte, error)
}

var errNoCluster = errors.New("this rack has no cluster: add the cluster option to the rack command")

// Rack is a running rack. It implements the subset of lab.Lab that scenarios use.
type Rack struct {
	opts           Options
	nodes, clients []host
	kubeconfig     string

	// moduleLoader is the kernel's usual one, if Options.Without has replaced it.
	moduleLoader string

	namespaces []string
	servers    []*http.Server
	programs   map[program]*background.Process
}

// Build creates a rack in which no program runs yet. The caller must close it.
func Build(ctx context.Context, o Options) (*Rack, error) {
	r := &Rack{
		opts:     o,
		nodes:    numbered("node", firstNode, o.Nodes),
		clients:  numbered("client", firstClient, o.Clients),
		programs: map[program]*background.Process{},
	}
	if err := r.build(ctx); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Rack) build(ctx context.Context) (err error) {
	if err := os.MkdirAll(r.LogDir(), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(keyFile, []byte("the key of the speakers of one rack"), 0o600); err != nil {
		return err
	}
	if err := r.removeModules(ctx); err != nil {
		return err
	}
	if err := r.buildNetwork(ctx); err != nil {
		return err
	}
	if r.opts.ControlPlane == nil {
		return r.serveOnNodes()
	}
	if err := errors.Join(r.buildPodNetwork(ctx), r.serveInPods()); err != nil {
		return err
	}
	r.kubeconfig, err = r.opts.ControlPlane.Start(ctx, r.status())
	return err
}

// Close removes the rack, with its logs. It is an error if one of its programs has exited unexpectedly.
func (r *Rack) Close() error {
	var errs []error
	for _, p := range r.programs {
		errs = append(errs, p.Kill())
	}
	for _, server := range r.servers {
		errs = append(errs, server.Close())
	}
	for _, name := range r.namespaces {
		// A namespace may linger. The next rack needs the IP of this link.
		errs = append(errs, netdev.Remove(netdev.Path(name), apiLink), netdev.Delete(name))
	}
	return errors.Join(append(errs, r.restoreModules(), os.RemoveAll(dir))...)
}

// Name returns Options.Name.
func (r *Rack) Name() string { return r.opts.Name }

// LogDir returns the directory with the logs of the programs: HOST-PROGRAM.log.
func (*Rack) LogDir() string { return filepath.Join(dir, "logs") }

// ProcDir returns the path of /proc.
func (*Rack) ProcDir() string { return "/proc" }

// Status returns the names and addresses of the hosts.
func (r *Rack) Status(context.Context) (lab.Status, error) { return r.status(), nil }

func (r *Rack) status() lab.Status {
	st := lab.Status{
		Name:      r.opts.Name,
		Namespace: heraldNamespace,
		Others:    []lab.HostStatus{{Name: "cp"}, gateway().status()},
	}
	for _, n := range r.nodes {
		st.Nodes = append(st.Nodes, lab.NodeStatus{HostStatus: n.status(), Pods: n.pods().prefixes()})
	}
	for _, c := range r.clients {
		st.Clients = append(st.Clients, c.status())
	}
	return st
}

// RESTConfig returns the administrator's client configuration. Without a cluster, each request fails, and reports it.
func (r *Rack) RESTConfig() (*rest.Config, error) {
	if r.opts.ControlPlane == nil {
		refuse := func(context.Context, string, string) (net.Conn, error) { return nil, errNoCluster }
		return &rest.Config{Dial: refuse}, nil
	}
	config, err := clientcmd.BuildConfigFromFlags("", r.kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	return config, nil
}

// Do runs fn on a thread in the network namespace of a host.
func (*Rack) Do(where string, fn func() error) error { return netdev.Do(netdev.Path(where), fn) }

// Command prepares a command on a host, or on the switch "lan".
func (r *Rack) Command(ctx context.Context, where string, argv ...string) (*exec.Cmd, error) {
	if !slices.Contains(r.namespaces, where) {
		return nil, fmt.Errorf("no host %q; available: %s", where, strings.Join(r.namespaces, ", "))
	}
	// Unlike Do, ip also gives the command the /sys of the namespace.
	return exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", where}, argv...)...), nil
}

// Exec runs a command on a host, on the switch or at "cp", and returns its standard output.
func (r *Rack) Exec(ctx context.Context, where string, argv ...string) ([]byte, error) {
	if where == "cp" && r.opts.ControlPlane == nil {
		return nil, errNoCluster
	}
	if where == "cp" {
		return r.opts.ControlPlane.Exec(ctx, argv...)
	}
	cmd, err := r.Command(ctx, where, argv...)
	if err != nil {
		return nil, err
	}
	return Output(cmd)
}

// Output runs a command, and returns its standard output. The error holds its standard error.
func Output(cmd *exec.Cmd) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("%s: %w: %s", cmd, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}

// Act breaks or repairs a node, or the cable of one of its NICs: node1-eth0. It starts no program, so that the time of
// the fault is exact.
func (r *Rack) Act(_ context.Context, action lab.Action, target string) error {
	node, nic, oneCable := strings.Cut(target, "-")
	nics := r.nics()
	if oneCable {
		nics = []string{nic}
	}
	eachCable := func(act func(node, nic string) error) error {
		var errs []error
		for _, nic := range nics {
			errs = append(errs, act(node, nic))
		}
		return errors.Join(errs...)
	}
	switch action {
	case lab.Cut:
		return eachCable(cut)
	case lab.Plug:
		return errors.Join(eachCable(unblock), eachCable(plug))
	case lab.Block:
		return eachCable(block)
	case lab.Unblock:
		return eachCable(unblock)
	case lab.Freeze:
		return r.signal(target, unix.SIGSTOP)
	case lab.Thaw:
		return r.signal(target, unix.SIGCONT)
	case lab.Kill:
		// The cables come first: a node without power closes no connection.
		return errors.Join(eachCable(cut), r.stopAll(target))
	default:
		return fmt.Errorf("a rack cannot %s a node", action)
	}
}

func cut(node, nic string) error  { return netdev.Down(netdev.Path(switchName), port(node, nic)) }
func plug(node, nic string) error { return netdev.Up(netdev.Path(switchName), port(node, nic)) }

func block(node, nic string) error {
	return errors.Join(netdev.Mute(netdev.Path(switchName), port(node, nic)), netdev.Mute(netdev.Path(node), nic))
}

func unblock(node, nic string) error {
	return errors.Join(netdev.Unmute(netdev.Path(switchName), port(node, nic)), netdev.Unmute(netdev.Path(node), nic))
}
