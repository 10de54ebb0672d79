// SPDX-License-Identifier: Apache-2.0

//go:build linux

package demo

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/lab"
)

// controlPlane is the demo for Options.VIP.
func (d *demo) controlPlane(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 4*waitLimit)
	defer cancel()
	d.step("Look up the VIP's owner, without using the API server")
	var owner lab.VIPNode
	var others []lab.VIPNode
	err := poll(ctx, func(ctx context.Context) (err error) {
		owner, others, err = d.lab.VIP(ctx)
		return err
	})
	if err != nil {
		return err
	}
	if err := d.exec(ctx, others[0].Name, "heraldctl", "vip", "status"); err != nil {
		return err
	}

	d.step("Power off " + owner.Name + ", while a client watches an object through the VIP")
	config, err := d.lab.RESTConfig()
	if err != nil {
		return err
	}
	outside := d.cluster.From(client)
	api := probe.NewAPI(config, netip.AddrFrom4([4]byte{192, 168, 2, 9}), outside)
	resumed, err := api.Watch(ctx, probe.NewAPI(config, others[0].Addr, outside))
	if err != nil {
		return err
	}
	// After two seconds the other nodes know the connection.
	if _, err := resumed(ctx, time.Now().Add(2*time.Second)); err != nil {
		return err
	}
	begun := time.Now()
	// Killing the node's processes loads the CPU for a while, so that comes after the measurement.
	if err := d.lab.Act(ctx, lab.Cut, owner.Name); err != nil {
		return err
	}
	cut := time.Now()
	answered, err := api.Answered(ctx)
	if err != nil {
		return err
	}
	d.highlight(fmt.Sprintf("a new request is answered after %d ms", answered.Sub(begun).Milliseconds()))
	event, err := resumed(ctx, cut)
	if err != nil {
		return err
	}
	d.highlight(fmt.Sprintf("the open watch delivers the next event after %d ms. "+
		"etcd may have to elect a leader; without Herald, client-go waits 30 to 45 s", event.Sub(begun).Milliseconds()))
	if err := d.lab.Act(ctx, lab.Kill, owner.Name); err != nil {
		return err
	}

	d.step("Check the new owner")
	return poll(ctx, func(ctx context.Context) error {
		out, err := d.lab.Exec(ctx, others[0].Name, "heraldctl", "vip", "status") // its exit code reports the dead node
		if !strings.Contains(string(out), "unreachable") {
			return errors.Join(err, fmt.Errorf("%s is still reachable", owner.Name))
		}
		d.command(others[0].Name, "heraldctl vip status", string(out))
		return nil
	})
}
