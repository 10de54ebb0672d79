// SPDX-License-Identifier: Apache-2.0

//go:build linux

package supervisor

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/netdev"
	"github.com/heraldlb/herald/e2etest/lab"
)

// startRouters starts the routing daemons.
func (s *Supervisor) startRouters(ctx context.Context) error {
	for _, r := range s.opts.Routers {
		dir := filepath.Join(lab.RouterDir, r.Name)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return fmt.Errorf("router %s: %w", r.Name, err)
		}
		config := filepath.Join(dir, r.Daemon+".conf")
		if err := os.WriteFile(config, []byte(r.Config), 0o644); err != nil {
			return fmt.Errorf("router %s: %w", r.Name, err)
		}
		if err := enableRouting(r.Name); err != nil {
			return fmt.Errorf("router %s: %w", r.Name, err)
		}
		start := s.startBIRD
		if r.Daemon == "frr" {
			start = s.startFRR
		}
		if err := start(ctx, r.Name, dir, config); err != nil {
			return err
		}
	}
	return nil
}

// enableRouting makes a host forward packets. Like a real router, it chooses an ECMP path by their headers alone.
//
// That takes the custom hash policy, 3. The usual policy for ports, 1, prefers the random hash of the sender's socket,
// which a veth pair passes on. Packets with the same IPs and ports would then take different paths without any rehash.
func enableRouting(host string) error {
	const fiveTuple = "0x37" // the source and destination IPs, the protocol, and both ports
	return netdev.Sysctl(netdev.Path(host),
		"ipv4.ip_forward=1",
		"-ipv4.fib_multipath_hash_policy=3",
		"-ipv4.fib_multipath_hash_fields="+fiveTuple,
		"-ipv6.conf.all.forwarding=1",
		"-ipv6.fib_multipath_hash_policy=3",
		"-ipv6.fib_multipath_hash_fields="+fiveTuple,
	)
}

func (s *Supervisor) startBIRD(ctx context.Context, name, dir, config string) error {
	socket := filepath.Join(dir, "bird.ctl")
	return s.startDaemon(ctx, name, socket, "bird", "-f", "-c", config, "-s", socket)
}

// frrDir has a directory for each router, with the sockets of its daemons.
const frrDir = "/run/frr"

// startFRR starts the daemons unconfigured and then loads the file, because each daemon would reject the lines that are
// meant for the others.
func (s *Supervisor) startFRR(ctx context.Context, name, _, config string) error {
	for _, daemon := range []string{"zebra", "bfdd", "bgpd"} {
		socket := filepath.Join(frrDir, name, daemon+".vty")
		err := s.startDaemon(ctx, name, socket, daemon, "-N", name, "-f", "/dev/null", "-A", "127.0.0.1", "--log",
			"stdout")
		if err != nil {
			return err
		}
	}
	return s.runIn(ctx, name+"-vtysh", name, s.program("vtysh"), "-N", name, "-f", config)
}

// startDaemon starts a program of a router, and waits until it has made its socket.
func (s *Supervisor) startDaemon(ctx context.Context, router, socket, program string, args ...string) error {
	argv := append([]string{s.program(program)}, args...)
	c, err := s.startComponent(router+"-"+program, netdev.Path(router), argv...)
	if err != nil {
		return err
	}
	s.daemons = append(s.daemons, c)
	return awaitFile(ctx, socket, c)
}

// awaitFile waits until a component has made a file.
func awaitFile(ctx context.Context, path string, c *component) error {
	err := until(ctx, 20*time.Millisecond, []*component{c}, func() (bool, error) {
		_, err := os.Stat(path)
		return err == nil, nil
	})
	if ctx.Err() != nil {
		return c.failure(fmt.Errorf("no %s in time", path))
	}
	return err
}
