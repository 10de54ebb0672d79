// SPDX-License-Identifier: Apache-2.0

//go:build linux

package vip

import (
	"context"
	"reflect"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/driver/localapi"
)

const (
	// lookInterval is the time between two questions on a node where nothing answers.
	lookInterval = time.Second
	// The last status counts for restartTime, so that a restart of the program changes no route. Its addresses count for forgetTime.
	restartTime = 15 * time.Second
	forgetTime  = 10 * time.Minute
)

// Follow is the speaker's end. It tells the program on this node the speaker's BGP sessions, and calls changed with each new status,
// or with nil when there is none any more. It works until ctx ends.
func Follow(ctx context.Context, held func() []controlplane.SpeakerSession, changed func(*controlplane.Status)) error {
	return follow(ctx, func() (controlplane.Status, error) { return localapi.Query(ctx, held) }, changed)
}

func follow(ctx context.Context, ask func() (controlplane.Status, error), changed func(*controlplane.Status)) error {
	var last *controlplane.Status
	var answered time.Time
	for {
		next, pause := last, controlplane.PollInterval
		switch s, err := ask(); {
		case err == nil:
			next, answered, s.Standby = &s, time.Now(), 0 // the speaker does not report that number
		case time.Since(answered) >= forgetTime:
			next, pause = nil, lookInterval
		case time.Since(answered) >= restartTime:
			self := controlplane.Node{Name: last.Nodes[0].Name, Problem: "speaker vip has ended on this node: look at its Pod or its unit"}
			next = &controlplane.Status{Addresses: last.Addresses, Nodes: []controlplane.Node{self}}
		}
		if !reflect.DeepEqual(next, last) {
			last = next
			changed(next)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(pause):
		}
	}
}
