// SPDX-License-Identifier: Apache-2.0

//go:build linux

package vip

import (
	"context"
	"reflect"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/driver/localapi"
	"github.com/heraldlb/herald/internal/sleep"
)

// Follow runs in the speaker, and polls the "speaker vip" process on the same node, which serves the control-plane VIP.
// Each poll reports the speaker's BGP sessions. Follow calls changed with each new status, and with nil once the
// process has been gone for controlplane.Retention. It returns nil when ctx ends.
func Follow(
	ctx context.Context, sessions func() []controlplane.SpeakerSession, changed func(*controlplane.Status),
) error {
	query := func() (controlplane.Status, error) { return localapi.Query(ctx, sessions) }
	return follow(ctx, query, changed)
}

// ReleaseSessions tells the "speaker vip" process that the speaker has withdrawn its routes, so that the process does
// not wait for a graceful restart before it reconnects to the routers.
func ReleaseSessions(ctx context.Context) error {
	_, err := localapi.Query(ctx, func() []controlplane.SpeakerSession { return []controlplane.SpeakerSession{} })
	return err
}

func follow(ctx context.Context, query func() (controlplane.Status, error), changed func(*controlplane.Status)) error {
	var last *controlplane.Status
	var answered time.Time
	for {
		next := last
		period := controlplane.HelloInterval
		status, err := query()
		switch {
		case err == nil:
			status.Standby = 0 // the speaker does not report that number, so ignore changes to it
			next = &status
			answered = time.Now()
		case time.Since(answered) >= controlplane.Retention:
			next = nil
			period = controlplane.DiscoveryInterval
		case time.Since(answered) >= controlplane.RestartGrace: // until then, a restart changes no route
			next = endedStatus(last)
		}
		if !reflect.DeepEqual(next, last) {
			last = next
			changed(next)
		}
		if !sleep.UntilTick(ctx, period) {
			return nil
		}
	}
}

// endedStatus returns what replaces the last status when speaker vip no longer answers.
func endedStatus(last *controlplane.Status) *controlplane.Status {
	self := controlplane.Node{
		Name:    last.Nodes[0].Name,
		Problem: "speaker vip has stopped on this node: check its Pod or systemd unit",
	}
	return &controlplane.Status{Addresses: last.Addresses, Nodes: []controlplane.Node{self}}
}
