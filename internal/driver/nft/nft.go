// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package nft writes Herald's nftables tables: two named "herald" for the control-plane VIP (ControlPlaneTable and
// ARPTable), and "herald-speaker" for the VIPs of Services (Write). It also briefly creates "herald-probe" to test what
// the kernel supports. It never touches other tables.
//
// A table outlives its process, so that traffic keeps flowing during a restart. Its rules match only IPs in sets whose
// elements expire (a lease), so they stop working by themselves after an uninstallation. The package needs
// CAP_NET_ADMIN and Linux 5.4.
package nft

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/google/nftables"
)

// Base chain priorities. Conntrack runs at -200, and the iptables mangle table at -150. kube-proxy does its DNAT at
// -100, and kube-proxy and CNIs masquerade at 100.
const (
	beforeTracking   = -300
	beforeFirewalls  = -290
	beforeMangle     = -160
	beforeNAT        = -150
	beforeKubeProxy  = -110
	afterNAT         = -10
	beforeMasquerade = 90
	afterFirewalls   = 290
)

// transaction collects the chains and rules of one table, before they are sent to the kernel.
type transaction struct {
	table  *nftables.Table
	chains []*nftables.Chain
	rules  []*nftables.Rule
	// leasedSets are the names of the sets that expire. The rules that depend on them also stop matching at deadline, a
	// wall-clock time, because loading a saved ruleset restarts the timeouts of sets.
	leasedSets []string
	deadline   deadline
}

// chain is an nftables chain in a transaction.
type chain struct {
	tx    *transaction
	chain *nftables.Chain
}

// addChain returns the nftables chain with the given name, adding it if necessary. With a nil hook it is a regular
// chain, which packets reach only through a goto.
func (t *transaction) addChain(
	name string, kind nftables.ChainType, hook *nftables.ChainHook, priority nftables.ChainPriority,
) chain {
	name = namePrefix + name
	if i := slices.IndexFunc(t.chains, func(c *nftables.Chain) bool { return c.Name == name }); i >= 0 {
		return chain{tx: t, chain: t.chains[i]}
	}
	c := &nftables.Chain{Table: t.table, Name: name, Type: kind, Hooknum: hook, Priority: &priority}
	if hook != nil {
		c.Policy = new(nftables.ChainPolicyAccept) // otherwise an existing chain would keep a changed policy
	}
	t.chains = append(t.chains, c)
	return chain{tx: t, chain: c}
}

// addFilter adds a base chain of the type filter.
func (t *transaction) addFilter(name string, hook *nftables.ChainHook, priority nftables.ChainPriority) chain {
	return t.addChain(name, nftables.ChainTypeFilter, hook, priority)
}

// addRule appends a rule to the chain.
func (c chain) addRule(parts ...exprs) {
	c.tx.rules = append(c.tx.rules, &nftables.Rule{Table: c.tx.table, Chain: c.chain, Exprs: slices.Concat(parts...)})
}

// queue adds the chains and rules to the batch of a connection.
func (t *transaction) queue(conn *nftables.Conn) {
	for _, c := range t.chains {
		conn.AddChain(c)
	}
	for _, rule := range t.rules {
		conn.AddRule(t.withDeadline(rule)) // a copy: the library stores a handle in it, which prevents reuse
	}
}

// explain turns an error of the kernel into one that tells the user what to do. kernelNeeds names the version and the
// modules of Linux that the table needs.
func explain(err error, kernelNeeds string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrPermission):
		return errors.New("not permitted to change nftables: add the NET_ADMIN capability")
	default:
		return fmt.Errorf("write the nftables table (it needs %s): %w", kernelNeeds, err)
	}
}
