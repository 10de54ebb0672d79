// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/checker"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

func labCommands() map[string]command {
	return map[string]command{
		"lab": {
			usage: "[strict] [kubeadm] [nodes=N] [clients=N] [proxy=nftables|iptables|ebpf] " +
				"[families=ipv4|ipv6|dual] " +
				"[subnets=2] [namespace=NS] [grace=10s] [set=KEY=VALUE] [router=NAME=frr|bird:FILE] " +
				"[behind=HOST=ROUTER] [link=NODE=ROUTER] [install=previous|none] [manifests=FILE] [image=NAME=BINARY]",
			help: "Get an empty lab, with Herald newly installed from its chart. Scenarios take turns in one lab " +
				"if nodes, proxy, families, subnets and grace are equal.\n" +
				"strict keeps Herald's default failover time, and runs the scenario alone.\n" +
				"kubeadm makes all nodes a control plane, whose VIP 192.168.2.9 Herald serves.\n" +
				"grace is --node-monitor-grace-period of kube-controller-manager. set is Helm's --set.\n" +
				"behind takes a client or a router off the LAN, which it then reaches only through that router. " +
				"Its IP is 10.99.N.2, where N would be the last byte of its IP on the LAN.\n" +
				"link adds a point-to-point link with link-local addresses only. At each end, the interface has " +
				"the name of the other end.\n" +
				"install=previous installs the previous release (make bin/previous), and none nothing. " +
				"manifests are installed instead of the chart. image packs a binary into the image of that name.",
			beforeLab: true,
			run:       startLab,
		},
		"node": {
			usage: "cut|plug|block|unblock|freeze|thaw|suspend|resume|kill|reboot|renumber NODE",
			help: "cut pulls the cable, and plug puts it back. block drops all frames while the link stays up. " +
				"freeze pauses all processes, and thaw resumes them. kill cuts the power, and reboot also starts " +
				"the node again. renumber is reboot with another MAC, and an IP that is 40 higher: node1 gets " +
				".51. suspend begins an open-ended pause-node, and resume ends it.\n" +
				"NODE-pub0 is the second NIC of a node. block switch blocks all ports. In a rack, " +
				"NODE-eth0 and NODE-eth1 are the cables of a bond.",
			run: func(ctx context.Context, s *session, args []string) (string, error) {
				if len(args) != 2 {
					return "", fmt.Errorf("want a verb and a node, got %q", args)
				}
				action := lab.Action(args[0])
				node := args[1]
				s.lastFault = time.Now()
				if action == lab.Plug || action == lab.Unblock || action == lab.Resume {
					s.reconnects = append(s.reconnects, reconnect{node: node, at: s.lastFault})
				}
				return "", s.lab.Act(ctx, action, node)
			},
		},
		"pause-node": {
			usage: "NODE TIME",
			help: "Pause a node like a VM during a snapshot: its processes stop, and its ports queue frames while " +
				"the links stay up. Returns when the node runs again.",
			run: pauseNode,
		},
		"split-brain": {
			usage: "limit TIME REASON... | expect REASON...",
			help: "A scenario fails when two hosts answer for one VIP for longer than 2 s, or 100 ms if it is " +
				"strict. limit allows a longer time, and expect demands that the checker sees two owners. Both " +
				"need a reason.",
			run: setSplitBrainPolicy,
		},
		"owner-history": {
			usage: "VIP",
			help: "Print the hosts that have answered ARP or NDP for the VIP so far, in order: node1 node2 node1 " +
				"means two moves.",
			run: ownerHistory,
		},
		"claimants": {
			usage: "",
			help:  "Print how many IPs each host has claimed so far, by reply or announcement: node1 (02:...) 3.",
			run: func(_ context.Context, s *session, _ []string) (string, error) {
				return s.watcher.Claimants()
			},
		},
		"break": {
			usage: "",
			help:  "Stop here until you press Enter, and print how to inspect the lab. Needs a terminal.",
			run: func(_ context.Context, s *session, _ []string) (string, error) {
				return "", s.prompt("break")
			},
		},
	}
}

// labSpec holds the arguments of the lab command.
type labSpec struct {
	lab.Options
	// strict keeps Herald's default failover time. Such a scenario runs alone.
	strict bool
}

// shareable reports whether other scenarios may use the same lab. Only Herald's chart can be removed without a trace.
func (w labSpec) shareable() bool {
	return w.Chart == "" && len(w.Manifests) == 0 && !w.Kubeadm && !w.NoInstall
}

// parseLab reads the arguments of the lab command.
func parseLab(args []string) (w labSpec, err error) {
	for _, arg := range args {
		k, v, _ := strings.Cut(arg, "=")
		switch {
		case arg == "strict":
			w.strict = true
		case arg == "kubeadm":
			w.Kubeadm = true
		case arg == "install=none":
			w.NoInstall = true
		case v == "":
			err = errors.New("want KEY=VALUE")
		default:
			err = w.set(k, v)
		}
		if err != nil {
			return w, fmt.Errorf("%q: %w", arg, err)
		}
	}
	return w, nil
}

// set applies one KEY=VALUE argument.
func (w *labSpec) set(key, v string) (err error) {
	switch key {
	case "nodes":
		w.Nodes, err = strconv.Atoi(v)
	case "clients":
		w.Clients, err = strconv.Atoi(v)
	case "proxy":
		w.ProxyMode = v
	case "families":
		w.Families = v
	case "subnets":
		w.SecondSubnet = v == "2"
	case "namespace":
		w.Namespace = v
	case "grace":
		_, err = time.ParseDuration(v)
		w.MonitorGrace = v
	case "set":
		w.ChartValues = append(w.ChartValues, v)
	case "router":
		err = addRouter(&w.Options, v)
	case "behind":
		err = w.ParseBehind(v)
	case "link":
		err = w.ParseLink(v)
	case "manifests":
		w.Manifests = append(w.Manifests, v)
	case "image":
		err = w.ParseImage(v)
	case "install":
		w.Chart = v
		if v != previousRelease { // startLab finds the chart
			err = fmt.Errorf("want %s or none", previousRelease)
		}
	default:
		err = errors.New("no such option")
	}
	return err
}

// addRouter notes a router; Config is the name of its file until the lab starts.
func addRouter(o *lab.Options, text string) error {
	name, rest, _ := strings.Cut(text, "=")
	daemon, file, ok := strings.Cut(rest, ":")
	knownDaemon := daemon == "frr" || daemon == "bird"
	complete := ok && name != "" && file != ""
	if !complete || !knownDaemon {
		return fmt.Errorf("want NAME=frr:FILE or NAME=bird:FILE")
	}
	o.Routers = append(o.Routers, lab.Router{Name: name, Daemon: daemon, Config: file})
	return nil
}

func startLab(ctx context.Context, s *session, args []string) (string, error) {
	w, err := parseLab(args)
	if err != nil || s.lab != nil {
		return "", cmp.Or(err, errors.New("a scenario has one lab"))
	}
	w.K3s = s.opts.K3s
	for i, r := range w.Routers {
		w.Routers[i].Config = s.script.ReadFile(r.Config)
	}
	s.splitBrain.limit = checker.Limit
	var relaxed []string
	if !w.strict {
		s.splitBrain.limit = relaxedOverlap
		relaxed = []string{"speaker.failoverAfter=3s"}
	}
	if w.Chart == previousRelease {
		installPrevious(&w.Options, s.opts.Root) // its chart does not know these values
	} else {
		w.ChartValues = slices.Concat(relaxed, w.ChartValues) // of two values, Helm takes the last
	}
	return "", s.enter(ctx, w)
}

func pauseNode(ctx context.Context, s *session, args []string) (string, error) {
	if len(args) != 2 {
		return "", fmt.Errorf("want a node and a duration, got %q", args)
	}
	node := args[0]
	d, err := time.ParseDuration(args[1])
	if err != nil {
		return "", err
	}
	s.lastFault = time.Now()
	if err := s.lab.Act(ctx, lab.Suspend, node); err != nil {
		return "", err
	}
	if err := wait.Sleep(ctx, d); err != nil {
		return "", err
	}
	s.reconnects = append(s.reconnects, reconnect{node: node, at: time.Now()})
	return "", s.lab.Act(ctx, lab.Resume, node)
}

func ownerHistory(_ context.Context, s *session, args []string) (string, error) {
	addr, err := netip.ParseAddr(strings.Join(args, " "))
	if err != nil {
		return "", err
	}
	macs, err := s.watcher.Owners(addr)
	names := make([]string, len(macs))
	for i, mac := range macs {
		names[i] = cmp.Or(s.hosts.names[mac.String()], mac.String())
	}
	return strings.Join(names, " ") + "\n", err
}

func setSplitBrainPolicy(_ context.Context, s *session, args []string) (string, error) {
	switch {
	case len(args) >= 3 && args[0] == "limit":
		d, err := time.ParseDuration(args[1])
		if err != nil {
			return "", fmt.Errorf("limit: %w", err)
		}
		s.splitBrain.limit = d
		s.splitBrain.why = strings.Join(args[2:], " ")
	case len(args) >= 2 && args[0] == "expect":
		s.splitBrain.expected = true
		s.splitBrain.why = strings.Join(args[1:], " ")
	default:
		return "", fmt.Errorf("want: limit TIME REASON... or expect REASON..., got %q", args)
	}
	return "", nil
}
