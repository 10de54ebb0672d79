// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"reflect"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
)

// restoreBurst is how often removed rules are restored immediately. After that it is once a second, so that a fight
// with another program costs little.
const restoreBurst = 10

// kernel keeps the nftables tables and the policy routes as desired: it writes, renews and restores them. The nftables
// rules have a lease: they stop working Config.Lease after the last write, so that a dead speaker's rules expire.
type kernel struct {
	cfg     *Config
	desired ruleset.Desired
	// rewrite makes the next call of set write the rules even if they have not changed.
	rewrite bool

	written   time.Time // of the last attempt to write the rules; zero before the first one
	tables    nft.Written
	tablesErr error
	writeErr  error // tablesErr, or that of the policy routes

	// damaged means that another program has removed rules, and they are not restored yet.
	damaged bool
	// restores limits how often that is done, and lastThrottled is when it last made a restore wait.
	restores      pace.TokenBucket
	lastThrottled time.Time

	// firewall infers from packet counters whether the node's firewall drops Herald's traffic. limits tracks which
	// limits of connection handoff, such as Config.ForwardRate, have been reached.
	firewall ruleset.Firewall
	limits   ruleset.Limits
}

func newKernel(cfg *Config) *kernel {
	return &kernel{cfg: cfg, restores: pace.TokenBucket{Rate: 1, Size: restoreBurst}}
}

// set writes the policy routes, and then the rules that send packets there, unless nothing has changed.
func (k *kernel) set(desired ruleset.Desired) {
	if !k.rewrite && !k.written.IsZero() && reflect.DeepEqual(k.desired, desired) {
		return
	}
	k.desired = desired
	k.limits.ObserveDrops(time.Now(), k.tables.OverRate())
	routesErr := netlink.SetPolicyRoutes(desired.Gateways)
	k.tables, k.tablesErr = k.tables.Update(&desired, nft.Settings{
		Lease:       k.cfg.Lease,
		ForwardRate: k.cfg.ForwardRate,
		ProbeToken:  probeToken(k.cfg.Secret),
	})
	k.writeErr = cmp.Or(k.tablesErr, routesErr)
	k.written = time.Now()
	k.rewrite = false
	k.damaged = false
	if k.tables.Tables() == 0 {
		k.firewall = ruleset.Firewall{}
	}
}

// probeToken returns the number by which the nodes recognize each other's path probes.
func probeToken(secret []byte) uint32 {
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("herald path probe"))
	return binary.BigEndian.Uint32(mac.Sum(nil))
}

// lacksRules reports whether the desired rules may not be in effect.
func (k *kernel) lacksRules() bool {
	return k.damaged || k.writeErr != nil || nft.LeaseAge(k.written) >= k.cfg.Lease
}

// tick asks for a rewrite after damage, after an error, or to renew the lease.
func (k *kernel) tick() {
	switch {
	case k.damaged:
		k.restore()
	case k.writeErr != nil:
		k.rewrite = true
	case k.tables.Tables() > 0 && nft.LeaseAge(k.written) >= renewInterval:
		// Each write clears the counters. Other writes do not read them first, because a switchover may be waiting.
		k.firewall.Observe(k.tables.Counts())
		k.rewrite = true
	}
}

// interfacesChanged asks for a rewrite if routes may be missing: an interface that was down has lost them.
func (k *kernel) interfacesChanged() {
	if len(k.desired.Gateways) > 0 {
		k.rewrite = true
	}
}

// inspect requests a rewrite if another program has removed rules. It does nothing before this process has written any,
// or if tick is already going to retry.
func (k *kernel) inspect() {
	if k.written.IsZero() || k.writeErr != nil || k.damaged {
		return
	}
	if !k.tables.Intact() || !netlink.HasPolicyRoutes(k.desired.Gateways) {
		k.damaged = true
		k.restore()
	}
}

// restore asks for a rewrite, unless that has happened too often.
func (k *kernel) restore() {
	if !k.restores.Take(time.Now(), 1) {
		k.lastThrottled = time.Now()
		return
	}
	if !k.contended() {
		k.cfg.Logger.Info("restoring rules that another program has removed")
	}
	k.rewrite = true
}

// contended reports whether another program keeps removing the rules: a restore was throttled within the last lease.
func (k *kernel) contended() bool { return time.Since(k.lastThrottled) < k.cfg.Lease }

// addStatus reports what keeps installed rules from working: firewalls, handoff limits, and programs that remove them.
func (k *kernel) addStatus(status *v1beta1.RulesStatus) {
	status.Firewall = k.firewall.Problems()
	for _, reached := range k.limits.Reached(time.Now()) {
		limit := v1beta1.HandoffLimit{Limit: string(reached.Limit), Problem: reached.Problem}
		status.Limits = append(status.Limits, limit)
	}
	if k.contended() {
		status.Problem = "another program keeps removing Herald's rules: configure it to preserve the herald-speaker " +
			"nftables table and the routing rules with priorities 32000 and 32001"
		status.Firewall = append(status.Firewall, status.Problem)
	}
}
