// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package nft keeps Herald's tables of nftables as they are wanted: "herald" for the address of the control plane (Driver), and
// "herald-speaker" for the addresses of Services (Write). It touches no other table.
//
// A table outlives its process, so that a restart breaks no connection. Its rules only match addresses that have a lease, so
// they end by themselves after an uninstallation. It needs CAP_NET_ADMIN and Linux 5.4.
package nft

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/google/nftables"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// lookInterval is the time between two looks at the table. A firewall that is loaded anew may have removed it.
	lookInterval = time.Second
	// The table is written again each renewInterval. It works for leaseTime: longer than other nodes stand in for this one.
	renewInterval = 30 * time.Second
	leaseTime     = 3 * time.Minute
	// needs is the kernel that the table needs.
	needs = "5.4 with nft_nat, nft_ct and nft_reject_inet"
)

// Report is the result of a look at the table.
type Report struct {
	// Clients have connections to the addresses through this node.
	Clients []controlplane.Client
	// Err says why the table is not as wanted.
	Err error
}

// Driver keeps the table.
type Driver struct {
	set   latest.Value[[]controlplane.Translation]
	found latest.Value[Report]
}

// New returns a Driver that does nothing until Run, or an error if this process cannot have a table.
func New() (*Driver, error) {
	var c nftables.Conn
	c.AddTable(table())
	return &Driver{latest.New[[]controlplane.Translation](), latest.New[Report]()}, explain(c.Flush(), needs)
}

// Serves reports whether the table is that of a node that serves an address, and its lease lasts.
func Serves(address netip.Addr) bool {
	var c nftables.Conn
	r := render([]controlplane.Translation{{From: address, To: address}})
	resets, _ := c.GetRules(r.table, &nftables.Chain{Name: resetOutName})
	leases, _ := c.GetSetElements(r.addresses[0].lease)
	return len(resets) > 0 && len(leases) > 0 && slices.Equal(leases[0].Key, address.AsSlice())
}

// Set gives the whole wanted state. It is idempotent and returns at once. Until the first call, the table stays as it is.
func (d *Driver) Set(wanted []controlplane.Translation) { d.set.Put(wanted) }

// Reports receives the result of each look.
func (d *Driver) Reports() <-chan Report { return d.found }

// Run works until ctx ends.
func (d *Driver) Run(ctx context.Context) error {
	look := time.NewTicker(lookInterval)
	defer look.Stop()
	var wanted []controlplane.Translation
	var written time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case next := <-d.set:
			if wanted != nil && slices.Equal(next, wanted) {
				continue
			}
			wanted, written = next, time.Time{}
		case <-look.C:
		}
		if wanted == nil {
			continue
		}
		var found Report
		rules := render(wanted)
		if time.Since(written) >= renewInterval || !rules.present() {
			if found.Err = explain(rules.write(), needs); found.Err == nil {
				written = time.Now()
			}
		}
		found.Clients = rules.readClients()
		d.found.Put(found)
	}
}

func explain(err error, linux string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrPermission):
		return errors.New("this process may not change nftables: give it the capability NET_ADMIN")
	}
	return fmt.Errorf("write the table of nftables (it needs Linux %s): %w", linux, err)
}

// present reports whether the kernel has rules in the first chain, if it should.
func (r *transaction) present() bool {
	var c nftables.Conn
	have, err := c.GetRules(r.table, r.chains[0])
	return err == nil && (len(have) > 0 || len(r.rules) == 0)
}

// write replaces all rules and leases in one transaction. The clients stay.
func (r *transaction) write() error {
	var c nftables.Conn
	c.AddTable(r.table)
	c.FlushTable(r.table)
	var errs []error
	for _, a := range r.addresses {
		errs = append(errs, c.AddSet(a.clients, nil), c.AddSet(a.lease, nil))
		c.FlushSet(a.lease)
		errs = append(errs, c.SetAddElements(a.lease, []nftables.SetElement{{Key: a.From.AsSlice(), Timeout: leaseTime}}))
	}
	r.add(&c)
	return errors.Join(append(errs, c.Flush())...)
}

// add adds the chains and the rules to a transaction.
func (r *transaction) add(c *nftables.Conn) {
	for _, chain := range r.chains {
		c.AddChain(chain)
	}
	for _, rule := range r.rules {
		c.AddRule(rule)
	}
}

// readClients returns what it can read.
func (r *transaction) readClients() (out []controlplane.Client) {
	var c nftables.Conn
	for _, a := range r.addresses {
		elements, _ := c.GetSetElements(a.clients)
		for _, e := range elements {
			if n := int(a.size); len(e.Key) == n+2*word {
				ip, _ := netip.AddrFromSlice(e.Key[:n])
				out = append(out, controlplane.Client{From: netip.AddrPortFrom(ip, binary.BigEndian.Uint16(e.Key[n:])), Port: binary.BigEndian.Uint16(e.Key[n+word:])})
			}
		}
	}
	return out
}
