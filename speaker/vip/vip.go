// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package vip is the program that serves the address of the control plane. It runs on the nodes of the control plane, beside the
// speaker or before there is one, and never talks to the cluster.
//
//	API server --readyz-->  +----------+ --plan--> failover.Engine --> ARP, NDP      (or BGP sessions)
//	other nodes <-beacons-> | core/controlplane | --rules-> nftables --clients--> tickle
//	speaker <---vipsock---> +----------+ <--vipsock--- heraldctl vip status
package vip

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/driver/localapi"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// retryInterval is the time between two tries of what has failed.
	retryInterval = time.Second
	// minKey is the length of a key that cannot be guessed from a recorded beacon.
	minKey = 16
)

var errSecrets = errors.New("the key or the password has changed")

// program is what outlives a try to serve.
type program struct {
	cfg     controlplane.Config
	name    string
	log     *slog.Logger
	network *netlink.Watcher
	held    latest.Value[[]controlplane.SpeakerSession]
	status  atomic.Pointer[controlplane.Status]
}

// Run works until ctx ends. It returns an error only for a Config that is not valid. Whatever else is wrong may be mended while it
// runs, so it shows that in its status, and tries again.
func Run(ctx context.Context, cfg controlplane.Config, log *slog.Logger) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	p := &program{cfg: cfg, log: log, network: netlink.NewWatcher(log.With(telemetry.KeyComponent, "links")), held: latest.New[[]controlplane.SpeakerSession]()}
	p.name, _ = os.Hostname() // only people read it
	var g errgroup.Group
	g.Go(func() error { return p.network.Run(ctx) })
	g.Go(func() error {
		return p.retry(ctx, "status", func() error {
			return localapi.Serve(ctx, p.status.Load, p.held.Put)
		})
	})
	select {
	case <-p.network.Changed():
	case <-ctx.Done():
	}
	return errors.Join(p.retry(ctx, "vip", func() error { return p.show(p.serve(ctx)) }), g.Wait())
}

// retry calls a function until ctx ends, and logs each new error.
func (p *program) retry(ctx context.Context, component string, try func() error) error {
	for said := ""; ctx.Err() == nil; {
		if err := try(); err != nil && err.Error() != said {
			said = err.Error()
			p.log.Error("trying again each second", telemetry.KeyComponent, component, telemetry.KeyError, err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryInterval):
		}
	}
	return nil
}

// show makes an error the status, and returns it.
func (p *program) show(err error) error {
	if errors.Is(err, errSecrets) { // as in any restart, the speaker keeps the last status
		p.status.Store(nil)
	} else if err != nil {
		p.status.Store(&controlplane.Status{Addresses: p.cfg.Sorted(), Nodes: []controlplane.Node{{Name: p.name, Problem: err.Error()}}})
	}
	return err
}

// links returns the interfaces that can have the address.
func (p *program) links() (out []controlplane.Interface) {
	for _, l := range p.network.Snapshot() {
		if len(l.Addrs) > 0 || l.Name == p.cfg.Interface {
			out = append(out, controlplane.Interface{Name: l.Name, MAC: l.MAC, Addrs: l.Addrs, Default: l.Gateway.IsValid()})
		}
	}
	return out
}

// secrets reads the key and the password of BGP. The error never holds them.
func (p *program) secrets() (key, password []byte, err error) {
	if key, err = os.ReadFile(p.cfg.KeyFile); err != nil {
		return nil, nil, fmt.Errorf("read the key: %w. Copy it from another node of the control plane; on the first one, heraldctl vip manifest makes it", err)
	}
	if key = bytes.TrimSpace(key); len(key) < minKey {
		return nil, nil, fmt.Errorf("the key in %s has %d bytes, and needs at least %d: copy it again from another node of the control plane", p.cfg.KeyFile, len(key), minKey)
	}
	if p.cfg.PasswordFile != "" {
		if password, err = os.ReadFile(p.cfg.PasswordFile); err != nil {
			return nil, nil, fmt.Errorf("read the password of BGP: %w", err)
		}
	}
	return key, bytes.TrimSpace(password), nil
}

// followSecrets returns an error when the files have other secrets, and nil when ctx ends. Files that are gone change nothing.
func (p *program) followSecrets(ctx context.Context, key, password []byte) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(retryInterval):
		}
		if k, pw, err := p.secrets(); err == nil && !(bytes.Equal(k, key) && bytes.Equal(pw, password)) {
			return errSecrets
		}
	}
}
