// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/labtest"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/lab"
)

const birdConfig = `router id 192.168.2.200;
protocol device {}
protocol bgp frr { local as 65001; neighbor 192.168.2.201 as 65002; ipv4 { import all; export all; }; }
`

const frrConfig = `router bgp 65002
 bgp router-id 192.168.2.201
 no bgp ebgp-requires-policy
 neighbor 192.168.2.200 remote-as 65001
`

// routers checks that BIRD and FRR load their configurations and peer with each other.
func routers(t *testing.T, l *lab.Lab, o lab.Options) {
	ctx := t.Context()
	o.Routers = []lab.Router{{Daemon: "bird", Config: birdConfig}, {Daemon: "frr", Config: frrConfig}}
	if err := l.Reset(ctx, o); err != nil {
		t.Fatal(err)
	}
	labtest.Eventually(t, func() (bool, string) {
		// As in the help of the program.
		cmd := exec.CommandContext(ctx, repo.Path("bin/lab"), "--name", l.Name(), "exec", "router1",
			"birdc", "-s", lab.RouterDir+"/router1/bird.ctl", "show", "protocols")
		cmd.Env = append(cmd.Environ(), "HERALD_LAB_DIR="+filepath.Dir(filepath.Dir(l.Kubeconfig())))
		bird, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, bird)
		}
		return strings.Contains(string(bird), "Established"), string(bird)
	})
	labtest.Eventually(t, func() (bool, string) {
		frr := run(t, l, "router2", "vtysh -N router2 -c 'show bgp neighbors 192.168.2.200'")
		return strings.Contains(frr, "BGP state = Established"), frr
	})
}

// cables checks a client behind two routers, and a link between a node and a router, before and after a reboot.
func cables(t *testing.T, l *lab.Lab, o lab.Options) {
	ctx := t.Context()
	o.Routers = []lab.Router{
		{Name: "tor", Daemon: "bird", Config: "protocol device {}\n"},
		{Name: "far", Daemon: "bird", Config: "protocol device {}\n"},
	}
	o.Behind = map[string]string{"far": "tor", "client1": "far"}
	o.Links = []lab.Link{{Node: "node1", Router: "tor"}}
	if err := l.Reset(ctx, o); err != nil {
		t.Fatal(err)
	}
	ping := func(from string, args ...string) {
		t.Helper()
		labtest.Eventually(t, func() (bool, string) {
			out, err := l.Exec(ctx, from, append([]string{"ping", "-c1", "-W1"}, args...)...)
			return err == nil, string(out)
		})
	}
	for _, reboot := range []bool{true, false} {
		ping("client1", "192.168.2.11")
		ping("client1", "fd00:2::b")
		ping("node1", "10.99.201.2")
		out, err := l.Exec(ctx, "tor", "ip", "link", "show", "node1")
		if err != nil || !strings.Contains(string(out), "LOWER_UP") {
			t.Fatalf("the cable between tor and node1: %v\n%s", err, out)
		}
		ping("node1", "ff02::1%tor")
		if !reboot {
			break
		}
		if err := l.Act(ctx, lab.Reboot, "node1"); err != nil {
			t.Fatal(err)
		}
	}
}
