// SPDX-License-Identifier: Apache-2.0

package election_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/election"
	"github.com/heraldlb/herald/internal/core/model"
)

var vip = netip.MustParseAddr("192.0.2.1")

func nodes(names string) (out []announce.Candidate) {
	for n := range strings.FieldsSeq(names) {
		out = append(out, announce.Candidate{Node: model.NodeName(n), Score: 50})
	}
	return out
}

func local(candidates, terminating string) announce.Group {
	return announce.Group{
		Key:         vip,
		Addresses:   []netip.Addr{vip},
		Local:       true,
		Candidates:  nodes(candidates),
		Terminating: nodes(terminating),
	}
}

// format writes the ready candidates, and after a bar those with a negative score.
func format(cs []announce.Candidate) string {
	var ready, terminating []string
	for _, c := range cs {
		if c.Score >= 0 {
			ready = append(ready, string(c.Node))
		} else {
			terminating = append(terminating, string(c.Node))
		}
	}
	return strings.Join(ready, " ") + "|" + strings.Join(terminating, " ")
}

func TestTerminatingEndpoints(t *testing.T) {
	t.Parallel()
	var m election.TerminatingEndpoints
	plan := []announce.Group{local("n2", "n1")}
	out := m.Apply(election.GroupsOf(plan...))
	if got, want := format(out.Get(vip).Candidates), "n2|n1"; got != want {
		t.Errorf("candidates = %s, want %s", got, want)
	}
	if diff := cmp.Diff(nodes("n2"), plan[0].Candidates); diff != "" {
		t.Errorf("the plan was changed (-want +got):\n%s", diff)
	}
}

func TestTerminatingPorts(t *testing.T) {
	t.Parallel()
	var m election.TerminatingEndpoints
	ports := []netip.AddrPort{netip.MustParseAddrPort("10.1.0.1:80"), netip.MustParseAddrPort("10.1.0.1:443")}
	plan := []announce.Group{local("n2", "n1")}
	plan[0].KeepsTerminating = true
	plan[0].TerminatingPorts = ports
	expect := func(what string, state election.State, kept bool, probed []netip.AddrPort) {
		t.Helper()
		out := m.Apply(election.GroupsOf(plan...))
		if got := out.Get(vip).KeepsTerminating; got != kept {
			t.Errorf("%s: KeepsTerminating is %t, want %t", what, got, kept)
		}
		if got := m.PortsToProbe(func(netip.Addr) election.State { return state }); !slices.Equal(got, probed) {
			t.Errorf("%s: %v are probed, want %v", what, got, probed)
		}
	}
	expect("a backup", election.Backup, true, nil)
	expect("the owner", election.Owner, true, ports)
	m.ProbeFailed(ports[1])
	expect("after a failure", election.Owner, false, nil)
	expect("with the next plan", election.Owner, false, nil)
	m.Apply(election.GroupsOf(local("n1 n2", "")))
	expect("another Pod with the same IP", election.Owner, true, ports)
}
