// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"

	"github.com/heraldlb/herald/internal/core/connreset"
	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// checkInterval is the time between two checks of the table. Reloading a firewall may have removed it.
	checkInterval = time.Second
	// renewInterval is the time after which the same table is written again, to renew its lease.
	renewInterval = 30 * time.Second
)

// Report is the result of one check of the table.
type Report struct {
	// Connections are the open connections to the VIPs that pass this node.
	Connections []connreset.Connection
	// Err says why the table could not be written. It is nil if the table is as desired.
	Err error
}

// Driver keeps the table for the control-plane VIP as desired. Its methods are safe for concurrent use.
type Driver struct {
	desired latest.Value[[]controlplane.Translation]
	reports latest.Value[Report]
}

// New returns a Driver that does nothing until Run, or an error if this process cannot create a table.
func New() (*Driver, error) {
	var conn nftables.Conn
	conn.AddTable(newControlPlaneTable(nil).table)
	if err := conn.Flush(); err != nil {
		return nil, explain(err, controlPlaneNeeds)
	}
	return &Driver{desired: latest.New[[]controlplane.Translation](), reports: latest.New[Report]()}, nil
}

// Serves reports whether the kernel has the table of a node that serves a VIP, with a lease that has not expired.
func Serves(vip netip.Addr) bool {
	var conn nftables.Conn
	t := newControlPlaneTable([]controlplane.Translation{{From: vip, To: vip}})
	resets, _ := conn.GetRules(t.table, &nftables.Chain{Name: resetOutChain})
	leases, _ := conn.GetSetElements(t.vips[0].lease)
	return len(resets) > 0 && len(leases) > 0 && slices.Equal(leases[0].Key, vip.AsSlice())
}

// Set gives the whole desired state. It is idempotent and does not block. Until the first call, the table stays as it
// is.
func (d *Driver) Set(desired []controlplane.Translation) { d.desired.Put(desired) }

// Reports receives the result of each check: about once a second, after the first Set.
func (d *Driver) Reports() <-chan Report { return d.reports }

// Run works until ctx ends, and leaves the table in place. It always returns nil.
func (d *Driver) Run(ctx context.Context) error {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	var desired []controlplane.Translation
	var written time.Time // when desired was last written; zero if it never was
	for {
		select {
		case <-ctx.Done():
			return nil
		case next := <-d.desired:
			if desired != nil && slices.Equal(next, desired) {
				continue
			}
			desired = next
			written = time.Time{}
		case <-ticker.C:
		}
		if desired != nil {
			written = d.reconcile(desired, written)
		}
	}
}

// reconcile writes the table if it is missing or its lease needs renewal, and sends a Report. It takes and returns the
// time of the last successful write.
func (d *Driver) reconcile(desired []controlplane.Translation, written time.Time) time.Time {
	var report Report
	t := newControlPlaneTable(desired)
	if time.Since(written) >= renewInterval || !t.present() {
		report.Err = explain(t.write(), controlPlaneNeeds)
		if report.Err == nil {
			written = time.Now()
		}
	}
	report.Connections = t.readConnections()
	d.reports.Put(report)
	return written
}
