// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package harness drives the cluster in a running lab. The test suites, the demo and the benchmarks share it.
//
// Queries return the current state and never retry. To wait for a state, poll them with the wait package.
package harness

import (
	"context"
	"io"
	"net"
	"os/exec"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/e2etest/lab"
)

// Testbed is a lab, or a rack in a QEMU guest. See lab.Lab for the methods.
type Testbed interface {
	Name() string
	LogDir() string
	ProcDir() string
	Status(ctx context.Context) (lab.Status, error)
	RESTConfig() (*rest.Config, error)
	Kubectl(ctx context.Context, stdin io.Reader, args ...string) (stdout, stderr []byte, err error)
	Do(host string, fn func() error) error
	Command(ctx context.Context, host string, argv ...string) (*exec.Cmd, error)
	Exec(ctx context.Context, host string, argv ...string) ([]byte, error)
	Act(ctx context.Context, action lab.Action, target string) error
}

// Cluster gives access to the API server and the hosts of a Testbed. It is safe for concurrent use.
type Cluster struct {
	// Topology lists the hosts and their addresses as of Connect.
	Topology lab.Status
	// Kube and Dynamic are clients with administrator privileges.
	Kube    kubernetes.Interface
	Dynamic dynamic.Interface

	testbed Testbed
}

// Connect returns the Cluster of a running testbed. It does not contact the API server.
func Connect(ctx context.Context, testbed Testbed) (*Cluster, error) {
	topology, err := testbed.Status(ctx)
	if err != nil {
		return nil, err
	}
	config, err := testbed.RESTConfig()
	if err != nil {
		return nil, err
	}
	return &Cluster{
		Topology: topology,
		Kube:     kubernetes.NewForConfigOrDie(config),
		Dynamic:  dynamic.NewForConfigOrDie(config),
		testbed:  testbed,
	}, nil
}

// From returns a function that runs its argument in a host's network namespace. The probe package opens its sockets
// through such a function.
func (c *Cluster) From(host string) func(func() error) error {
	return func(fn func() error) error { return c.testbed.Do(host, fn) }
}

// Dial opens a TCP connection from a host to an IP:PORT address.
func (c *Cluster) Dial(ctx context.Context, host string, d *net.Dialer, address string) (conn net.Conn, err error) {
	err = c.testbed.Do(host, func() (err error) {
		conn, err = d.DialContext(ctx, "tcp", address)
		return err
	})
	return conn, err
}

// Listen opens a TCP listener on a host.
func (c *Cluster) Listen(ctx context.Context, host, address string) (listener net.Listener, err error) {
	err = c.testbed.Do(host, func() (err error) {
		listener, err = new(net.ListenConfig).Listen(ctx, "tcp", address)
		return err
	})
	return listener, err
}
