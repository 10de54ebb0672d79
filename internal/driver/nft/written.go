// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/userdata"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
)

// Written describes the tables that Write has installed. The zero value has no tables.
type Written struct {
	tables   []writtenTable
	settings Settings
}

// writtenTable is what is needed to check and replace one table. It lacks the elements of the sets.
type writtenTable struct {
	table       *nftables.Table
	family      model.Family
	fingerprint fingerprint
	counters    map[string]counter // by comment
	// countingChains are those that have a rule with one of the counters.
	countingChains []*nftables.Chain
	// limitChain has the rules that count the packets over Settings.ForwardRate, the limit for forwarding to other
	// nodes (connection handoff). It is nil if there is none.
	limitChain *nftables.Chain
	chains     []*nftables.Chain
	sets       []*nftables.Set
	// echoes has the IDs of echoed probes. It is nil if the table has no rules for probes.
	echoes *nftables.Set
}

// Tables returns how many tables were written.
func (w Written) Tables() int { return len(w.tables) }

// Intact reports whether the kernel has the rules that were written, and no others. Reloading a firewall may have
// deleted or flushed a table, or brought back an old copy.
func (w Written) Intact() bool {
	var byFamily [2]fingerprint
	for _, t := range w.tables {
		byFamily[t.family] = t.fingerprint
	}
	for _, t := range newSpeakerTables() {
		if !byFamily[t.family()].matches(t.table) {
			return false
		}
	}
	return true
}

// Counts returns how many packets have entered and left the node's firewall since the tables were written. The firewall
// is the rules of other programs; a lower count after it suggests that they drop Herald's traffic. It leaves out a
// table that it cannot read.
func (w Written) Counts() map[ruleset.Path]ruleset.Count {
	counts := map[ruleset.Path]ruleset.Count{}
	for _, t := range w.tables {
		for _, rule := range t.readCountingChains() {
			comment, _ := userdata.GetString(rule.UserData, userdata.TypeComment)
			c, counted := t.counters[comment]
			if !counted {
				continue
			}
			path := ruleset.Path{Traffic: c.traffic, Family: t.family}
			count := counts[path]
			if c.afterFirewall {
				count.AfterFirewall += packetsOf(rule)
			} else {
				count.BeforeFirewall += packetsOf(rule)
			}
			counts[path] = count
		}
	}
	return counts
}

// OverRate returns how many packets were dropped since the tables were written, because they exceeded
// Settings.ForwardRate. It leaves out a table that it cannot read.
func (w Written) OverRate() (packets uint64) {
	var conn nftables.Conn
	for _, t := range w.tables {
		if t.limitChain == nil {
			continue
		}
		rules, _ := conn.GetRules(t.table, t.limitChain)
		for _, rule := range rules {
			packets += packetsOf(rule)
		}
	}
	return packets
}

// readCountingChains returns the rules of all countingChains, or nil after an error.
func (t *writtenTable) readCountingChains() (all []*nftables.Rule) {
	var conn nftables.Conn
	for _, c := range t.countingChains {
		rules, err := conn.GetRules(t.table, c)
		if err != nil {
			return nil
		}
		all = append(all, rules...)
	}
	return all
}

// packetsOf returns the value of a rule's counter.
func packetsOf(rule *nftables.Rule) uint64 {
	for _, e := range rule.Exprs {
		if c, ok := e.(*expr.Counter); ok {
			return c.Packets
		}
	}
	return 0
}

// counter counts one kind of traffic on one side of the node's firewall.
type counter struct {
	traffic       ruleset.Traffic
	afterFirewall bool
}

func entering(traffic ruleset.Traffic) counter { return counter{traffic: traffic} }

func leaving(traffic ruleset.Traffic) counter { return counter{traffic: traffic, afterFirewall: true} }

// comment identifies the rules that have the counter, also in "nft list table".
func (c counter) comment() string {
	if c.afterFirewall {
		return string(c.traffic) + " after the firewall"
	}
	return string(c.traffic) + " before the firewall"
}

// addCounted appends a rule to a chain that counts the packets which match, and then applies some actions.
func (t *speakerTable) addCounted(to chain, c counter, match exprs, actions ...exprs) {
	to.addRule(match, exprs{&expr.Counter{}}, slices.Concat(actions...))
	t.rules[len(t.rules)-1].UserData = userdata.AppendString(nil, userdata.TypeComment, c.comment())
	t.counters[c.comment()] = c
	if !slices.Contains(t.countingChains, to.chain) {
		t.countingChains = append(t.countingChains, to.chain)
	}
}

// counting returns the chain for counters at a hook, which it adds if necessary. It comes before the chains of
// firewalls in the forward hook, and after them in postrouting.
func (t *speakerTable) counting(hook *nftables.ChainHook) chain {
	name := "count-leaving"
	priority := nftables.ChainPriority(afterFirewalls)
	if hook == nftables.ChainHookForward {
		name = "count-forward"
		priority = beforeFirewalls
	}
	return t.addFilter(name, hook, priority)
}
