// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/heraldlb/herald/e2etest/internal/checker"
	"github.com/heraldlb/herald/e2etest/internal/rack"
)

// rackCommands are for the scenarios of make test-kernels, which run in a QEMU guest.
func rackCommands() map[string]command {
	return map[string]command{
		"rack": {
			usage: "[cluster] [nodes=N] [clients=N] [bond='OPTIONS'] [vlan] [bridge] [subnets=2] [without=MODULE,...]",
			help: "In make test-kernels, this takes the place of lab. Get 3 nodes, on which nothing runs yet, 2 " +
				"clients and a gateway. e2etest/suites/kernels/README.md explains the options.",
			beforeLab: true,
			run:       startRack,
		},
		"start": {
			usage: "[-on HOST,...] PROGRAM [ARGS...]",
			help: "Start a program on all nodes of the rack, or on these hosts. vip (speaker vip), speaker and " +
				"kube-proxy get the flags that a node needs. The scenario fails if the program ends by itself.",
			run: func(ctx context.Context, s *session, args []string) (string, error) {
				return "", s.onHosts(args, func(host string, argv []string) error {
					return s.rack.Start(ctx, host, argv[0], argv[1:]...)
				})
			},
		},
		"kill-program": {
			usage: "[-on HOST,...] PROGRAM",
			help:  "Kill a program that the start command launched.",
			run: func(_ context.Context, s *session, args []string) (string, error) {
				return "", s.onHosts(args, func(host string, argv []string) error { return s.rack.Stop(host, argv[0]) })
			},
		},
		"nodes": {
			usage: "COMMAND...",
			help:  "Run a command on each node of the rack.",
			run: func(ctx context.Context, s *session, args []string) (string, error) {
				var all strings.Builder
				err := s.onHosts(args, func(host string, argv []string) error {
					out, err := s.exec(ctx, host, argv...)
					all.WriteString(out)
					return err
				})
				return all.String(), err
			},
		},
	}
}

// rackSpec holds the arguments of the rack command.
type rackSpec struct {
	rack.Options
	cluster bool
}

func parseRack(args []string) (spec rackSpec, err error) {
	spec.Nodes = 3
	spec.Clients = 2
	for _, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		switch key {
		case "cluster":
			spec.cluster = true
		case "nodes":
			spec.Nodes, err = strconv.Atoi(value)
		case "clients":
			spec.Clients, err = strconv.Atoi(value)
		case "bond":
			spec.Bond = value
		case "vlan":
			spec.VLAN = true
		case "bridge":
			spec.Bridge = true
			spec.VLAN = true
		case "without":
			spec.Without = strings.Split(value, ",")
		case "subnets":
			spec.SecondSubnet = value == "2"
		default:
			err = errors.New("no such option")
		}
		if err != nil {
			return spec, fmt.Errorf("%q: %w", arg, err)
		}
	}
	return spec, nil
}

// rackTestbed adapts a rack to harness.Testbed.
type rackTestbed struct{ *rack.Rack }

// Kubectl implements harness.Testbed. The error includes stderr.
func (r rackTestbed) Kubectl(ctx context.Context, _ io.Reader, args ...string) (stdout, stderr []byte, err error) {
	stdout, err = r.Exec(ctx, "cp", append([]string{"kubectl"}, args...)...)
	return stdout, nil, err
}

func startRack(ctx context.Context, s *session, args []string) (string, error) {
	spec, err := parseRack(args)
	switch {
	case err != nil:
		return "", err
	case s.opts.ControlPlane == nil:
		return "", errors.New("only the scenarios of make test-kernels can have a rack")
	case s.lab != nil:
		return "", errors.New("a scenario has one rack")
	}
	spec.Root = s.opts.Root
	spec.Name = s.name
	if spec.cluster {
		spec.ControlPlane = s.opts.ControlPlane
	}
	if s.rack, err = rack.Build(ctx, spec.Options); err != nil {
		return "", err
	}
	s.lab = rackTestbed{s.rack}
	s.splitBrain.limit = checker.Limit
	if err := s.connect(ctx); err != nil {
		return "", err
	}
	if !spec.cluster {
		s.monitor = &connMonitor{cancel: func() {}} // there are no Services
		return "", s.watch(rack.FirstMAC)
	}
	if err := s.useNamespace(ctx); err != nil {
		return "", err
	}
	s.startMonitor()
	return "", s.watch(rack.FirstMAC)
}

// closeRack removes the rack. The scenario fails if one of its programs has exited unexpectedly.
func (s *session) closeRack() {
	if err := s.rack.Close(); err != nil {
		s.result.Log(err)
		s.result.Failed = true
	}
}

// onHosts calls do for each host of the -on flag, or else for each node. argv are the other arguments.
func (s *session) onHosts(args []string, do func(host string, argv []string) error) error {
	f, argv, err := parseFlags(args, "on")
	switch {
	case err != nil:
		return err
	case len(argv) == 0:
		return errors.New("want a program")
	case s.rack == nil:
		return errors.New("this needs the rack command")
	}
	var hosts []string
	for _, node := range s.cluster.Topology.Nodes {
		hosts = append(hosts, node.Name)
	}
	if list, ok := f["on"]; ok {
		hosts = strings.Split(list, ",")
	}
	for _, host := range hosts {
		if err := do(host, argv); err != nil {
			return err
		}
	}
	return nil
}
