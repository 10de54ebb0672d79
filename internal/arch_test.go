// SPDX-License-Identifier: Apache-2.0

// Package internal_test checks the architecture rules over the whole source tree: who may import whom, what a pure
// package may not do, and what every file and package must have. Each finding says why the rule exists.
//
// The files are opened here, not listed by the go command: go test remembers which files a test has opened and runs it
// again when one of them changes, so a violation is noticed although the result of the test was cached before.
package internal_test

import (
	"os"
	"testing"
)

func TestArchitecture(t *testing.T) {
	t.Parallel()
	files, err := load(os.DirFS(".."))
	if err != nil {
		t.Fatal(err)
	}
	if len(files) < 10 {
		t.Fatalf("only %d Go files found: the tree is not read from its top", len(files))
	}
	for _, f := range check(files, repositoryRules()) {
		t.Error(f)
	}
}

// repositoryRules are the rules of this repository.
func repositoryRules() rules {
	return rules{
		layers:    layers(),
		libraries: libraries(),
		pure:      []string{"internal/core", "internal/ctl/balance", "internal/kube/snapshot", "internal/kube/status"},
	}
}

// layers say for every directory which directories of this repository its packages may import. The longest match
// counts.
//
//	cmd -> controller | speaker -> internal/kube, internal/driver/*, internal/telemetry -> internal/core/*
func layers() []layer {
	return []layer{
		{dir: "api", may: []string{"api"},
			why: "the API is what others import: it must not pull in the binaries"},
		{dir: "charts", may: []string{"charts"}, stdOnly: true, why: "it only embeds the chart; Helm renders it"},
		{dir: "cmd", may: []string{"cmd", "controller", "speaker", "internal/core", "internal/driver", "internal/program"},
			why: "main packages only turn flags into options, and the daemons must not link heraldctl's libraries"},
		{dir: "cmd/heraldctl", may: []string{"charts", "internal/ctl/cli", "internal/program"},
			why: "the commands are in internal/ctl/cli, where tests and docgen can import them"},
		{
			dir: "controller",
			may: []string{
				"api",
				"controller",
				"internal/core",
				"internal/kube",
				"internal/latest",
				"internal/sleep",
				"internal/telemetry",
			},
			why: "the controller and the speaker share code through internal/ only, " +
				"and the controller has no network of its own",
		},
		{
			dir: "speaker",
			may: []string{
				"api",
				"speaker",
				"internal/core",
				"internal/kube",
				"internal/telemetry",
				"internal/driver",
				"internal/latest",
				"internal/sleep",
			},
			why: "the controller and the speaker share code through internal/ only",
		},
		{dir: "internal/core", may: []string{"internal/core"}, stdOnly: true,
			why: "core decides: a decision that needs nothing but its arguments can be tested a million " +
				"times a second"},
		{
			dir: "internal/driver",
			may: []string{"internal/core", "internal/latest", "internal/listener", "internal/sleep"},
			not: []string{"k8s.io/", "sigs.k8s.io/"},
			why: "a driver does one job with one technology; what combines drivers, or knows of Kubernetes, " +
				"is the speaker",
		},
		{
			dir: "internal/kube",
			may: []string{
				"api", "internal/core", "internal/kube", "internal/latest", "internal/sleep", "internal/telemetry",
			},
			why: "reading and writing objects is one thing, what is done on the network is another",
		},
		{
			dir: "internal/kube/snapshot",
			may: []string{"api", "internal/core", "internal/kube/snapshot"},
			not: []string{"k8s.io/client-go/", "sigs.k8s.io/controller-runtime"},
			why: "snapshot is pure: objects in, snapshot out",
		},
		{
			dir: "internal/kube/status",
			may: []string{"api", "internal/core", "internal/kube/snapshot", "internal/kube/status"},
			not: []string{"k8s.io/client-go/", "sigs.k8s.io/controller-runtime"},
			why: "status is pure: plan and problems in, desired statuses out",
		},
		{dir: "internal/ctl",
			may: []string{"api", "charts", "internal/core", "internal/kube", "internal/ctl", "internal/sleep"},
			why: "heraldctl reads the cluster as the components do, and shows what their planners decide; " +
				"it runs nowhere near them"},
		{
			dir: "internal/ctl/cli",
			may: []string{
				"api", "charts", "internal/core", "internal/ctl", "internal/driver/localapi", "internal/driver/netcheck",
				"internal/kube", "internal/latest", "internal/program", "internal/sleep",
			},
			why: "the commands connect heraldctl's packages to the terminal, the cluster and the local network",
		},
		{dir: "internal/ctl/cluster", may: []string{"api", "internal/core", "internal/testing/ctltest", "internal/kube"},
			why: "it reads objects, and leaves their interpretation to the View"},
		{dir: "internal/program", may: []string{"internal/core", "internal/kube", "internal/telemetry"},
			why: "all binaries link it, so it must not depend on any one of them"},
		{dir: "internal/ctl/ui", may: []string{"internal/core", "internal/ctl"},
			why: "the page draws what ctl says, and decides nothing"},
		{dir: "internal/telemetry", may: []string{"internal/core", "internal/listener", "internal/telemetry"},
			why: "metrics and logs are given to constructors; they know none of their users"},
		{
			dir:     "internal/latest",
			stdOnly: true,
			why:     "drivers pass on values of every kind with it: it knows none of them",
		},
		{
			dir:     "internal/listener",
			stdOnly: true,
			why:     "every port of both components is behind it: it knows none of them",
		},
		{dir: "internal/sleep", stdOnly: true, why: "every layer that does I/O imports it"},
		{dir: "internal/testing/netns", why: "helpers of tests need nothing of what is tested"},
		{
			dir: "internal/testing/router",
			may: []string{"internal/testing/netns"},
			why: "routers in namespaces know nothing of what is tested against them",
		},
		{
			dir: "internal/testing/sim",
			may: []string{"internal/core", "internal/driver/gossip"},
			why: "the simulation runs the real state machines, and counts real datagrams",
		},
		{
			dir: "internal/docgen",
			may: []string{"charts", "cmd", "internal/core", "internal/ctl/cli", "internal/telemetry"},
			why: "it walks the command trees and the lists of reasons and metrics, and reads the rest from files",
		},
		{dir: "internal", why: "this test reads files and imports nothing"},
		{dir: "tools/release"},
		{dir: "e2etest", may: []string{"e2etest"},
			why: "the lab sees Herald as a user does: through the API, the network and the binaries' output"},
	}
}

// libraries say who may import an outside library. To replace one, or to guard against its bugs, there is then one
// place to look at. Only the product is bound by this, not e2etest.
func libraries() []library {
	return []library{
		{"github.com/osrg/gobgp", []string{"internal/driver/bgp"},
			"GoBGP is the protocol engine behind one package; it can be crashed by a peer and has to be kept on " +
				"a leash there"},
		{"github.com/hashicorp/memberlist", []string{"internal/driver/gossip"},
			"its settings decide how fast a dead node is noticed; they live in one place"},
		{
			"github.com/vishvananda/netlink",
			[]string{"internal/driver/netlink", "internal/driver/bgp", "internal/testing/netns"},
			"the rest of the code sees interfaces as values, and so can be tested without a kernel; " +
				"BGP looks for TCP connections of others",
		},
		{"github.com/fxamacker/cbor", []string{"internal/driver/gossip", "internal/testing/fake"},
			"the rest of the tree sees typed messages; the fake imitates a peer of a later version"},
		{"github.com/google/nftables", []string{"internal/driver/nft"}, "one driver writes all of Herald's tables"},
		{"github.com/vishvananda/netns", []string{"internal/testing/netns"},
			"network namespaces are for tests: the product works in the one it is started in"},
		{
			"github.com/mdlayher/arp",
			[]string{"internal/driver/arpndp", "internal/driver/netcheck"},
			"packets are decided on in core/l2 and sent by arpndp; heraldctl check asks as a client",
		},
		{
			"github.com/mdlayher/ethernet",
			[]string{"internal/driver/arpndp"},
			"packets are decided on in core/l2 and sent by arpndp",
		},
		{
			"github.com/mdlayher/packet",
			[]string{"internal/driver/arpndp", "internal/driver/dhcp", "internal/driver/healthcheck"},
			"packets are decided on in core/l2 and sent by arpndp; DHCP cannot have its port; probes bypass netfilter",
		},
		{
			"github.com/insomniacslk/dhcp",
			[]string{"internal/driver/dhcp"},
			"the rest of the code sees leases as values",
		},
		{
			"github.com/mdlayher/ndp",
			[]string{
				"internal/driver/arpndp",
				"internal/driver/bgp",
				"internal/driver/netcheck",
			},
			"packets are decided on in core/l2 and sent by arpndp; unnumbered BGP sends router advertisements",
		},
		{"github.com/spf13/cobra", []string{"cmd", "internal/ctl/cli", "internal/docgen", "internal/program"},
			"the rest of the code takes options, not flags"},
		{"k8s.io/cli-runtime", []string{"internal/ctl"},
			"it pulls in Kustomize, which the controller and the speaker must not link"},
	}
}
