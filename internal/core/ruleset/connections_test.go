// SPDX-License-Identifier: Apache-2.0

package ruleset_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

func connections(server, client netip.Addr, n uint16) (out []connreset.Connection) {
	for i := range n {
		out = append(out, connreset.Connection{
			Client: netip.AddrPortFrom(client, 30000+2*i),
			Server: netip.AddrPortFrom(server, 80),
		})
	}
	return out
}

// pair is an owner and its backup.
type pair struct {
	t                         *testing.T
	owner, backup             *connreset.Tracker
	ownerPolicy, backupPolicy ruleset.ResetPolicy
	now                       time.Time
}

// run lets time pass, and returns the connections that the backup tickles first.
func (p *pair) run(d time.Duration) (first []connreset.Connection) {
	for end := p.now.Add(d); p.now.Before(end); p.now = p.now.Add(ruleset.ResetInterval) {
		reports := p.owner.NextReports(p.ownerPolicy.Backups, ruleset.ReportsPerStep)
		for _, e := range reports {
			p.backup.Receive(p.now, e.Report)
			size := len(e.Page.Connections)
			if e.To != "backup" || size > connreset.MaxPageSize || len(reports) > 10 {
				p.t.Fatalf("%d reports, one to %s with %d connections", len(reports), e.To, size)
			}
		}
		if own := p.owner.Step(p.now, p.ownerPolicy.Action); own != nil {
			p.t.Fatalf("the owner tickles %d of its own connections", len(own))
		}
		if tickled := p.backup.Step(p.now, p.backupPolicy.Action); first == nil {
			first = tickled
		}
	}
	return first
}

func TestResetPolicy(t *testing.T) {
	t.Parallel()
	for _, vip := range list(first, addr("2001:db8::80")) {
		in := &ruleset.Inputs{ResetConnections: map[netip.Addr]bool{vip: true}}
		policy := func(self model.NodeName, role ruleset.Role) ruleset.ResetPolicy {
			role.VIP = vip
			role.Interfaces = []int{1}
			return ruleset.NewResetPolicy(self, in, []ruleset.Role{role})
		}
		p := &pair{
			t:           t,
			owner:       connreset.NewTracker("owner", ruleset.ReportRetention),
			backup:      connreset.NewTracker("backup", ruleset.ReportRetention),
			ownerPolicy: policy("owner", ruleset.Role{Backups: []model.NodeName{"backup"}}),
			now:         time.Unix(1, 0),
		}
		all := connections(vip, vip.Next(), ruleset.MaxReported)
		p.owner.SetLocal(all)
		if tickled := p.run(4 * time.Second); tickled != nil || p.backup.Standby() != len(all) {
			t.Fatalf("the backup knows %d connections, and has tickled %d", p.backup.Standby(), len(tickled))
		}
		p.owner.SetLocal(all[:100])
		p.backupPolicy = policy("backup", ruleset.Role{PreviousOwners: []model.NodeName{"owner"}})
		if tickled := p.run(time.Minute); tickled != nil {
			t.Fatalf("%d connections are tickled although they are draining", len(tickled))
		}
		p.backupPolicy = policy("backup", ruleset.Role{})
		if diff := cmp.Diff(all[:100], p.run(connreset.SeriesDuration), equal); diff != "" {
			t.Errorf("tickled (-want +got):\n%s", diff)
		}
		if tickled := p.run(10 * time.Minute); tickled != nil || !p.backup.Idle() || !p.owner.Idle() {
			t.Errorf("it goes on for ever: %d connections", len(tickled))
		}
	}
}

func TestCensus(t *testing.T) {
	t.Parallel()
	in := &ruleset.Inputs{
		ResetConnections: map[netip.Addr]bool{first: true, second: true},
		Inside:           []netip.Prefix{prefix("10.244.0.0/16")},
	}
	c := ruleset.NewCensus("n1", in, []ruleset.Role{
		{VIP: first, Owner: true},
		{VIP: second, PreviousOwners: []model.NodeName{"n2", "n1"}},
	})
	client := addr("198.51.100.7")
	for _, some := range [][]connreset.Connection{
		connections(first, client, 10_000),
		connections(second, client, 3),
		connections(second, pod, 5),
		connections(second.Next(), client, 7),
	} {
		for _, one := range some {
			c.Add(one)
		}
	}
	if c.Draining != 3 || len(c.Reportable) != ruleset.MaxReported/2+3 {
		t.Errorf("%d are draining, and %d would be reported", c.Draining, len(c.Reportable))
	}
	if c.IsDraining(connections(first, client, 1)[0]) || !c.IsDraining(connections(second, client, 1)[0]) {
		t.Error("the kernel must forget the ended connections of the second VIP, and only these")
	}
	if ruleset.NewCensus("n1", &ruleset.Inputs{}, []ruleset.Role{{VIP: first, Owner: true}}).Needed() {
		t.Error("a mere owner lists its connections")
	}
}
