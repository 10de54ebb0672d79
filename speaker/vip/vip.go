// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package vip is "speaker vip", the component that serves the control-plane VIP. It runs on the control-plane nodes,
// beside the speaker or before there is one, and never uses the Kubernetes API.
//
//	API server ---/readyz-->  +-------------------+ --plan---> failover.Engine --> ARP, NDP (or BGP sessions)
//	other nodes <--hellos-->  | core/controlplane | <-rules--> nftables, local routes
//	speaker <---localapi--->  |                   | ---------> clients: tickle ACKs
//	heraldctl <--localapi---  +-------------------+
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
	"github.com/heraldlb/herald/internal/sleep"
	"github.com/heraldlb/herald/internal/telemetry"
)

const (
	// retryInterval is the pause before a failed task is retried. It is short, since the VIP may depend on the task.
	retryInterval = time.Second
	// secretsInterval is how often the secrets are read again. They are small files, so polling is cheap.
	secretsInterval = time.Second
	// kernelSyncInterval is how often the state of the kernel is read, and repaired if necessary.
	kernelSyncInterval = time.Second
	// minKeySize is the minimum key length in bytes. A shorter key could be brute-forced from a captured hello.
	minKeySize = 16
)

var errSecretsChanged = errors.New("the key or the password has changed")

// daemon holds the state that is kept when its server is restarted.
type daemon struct {
	cfg      controlplane.Config
	hostname string
	log      *slog.Logger
	watcher  *netlink.Watcher
	// speakerSessions has the last report of the speaker on this node.
	speakerSessions latest.Value[[]controlplane.SpeakerSession]
	// status is what the local API serves. It is nil during startup.
	status atomic.Pointer[controlplane.Status]
}

// secrets are the contents of Config.KeyFile and Config.PasswordFile.
type secrets struct {
	key      []byte // authenticates the messages between the nodes
	password []byte // for TCP-MD5 of BGP; may be empty
}

// Run serves the VIPs until ctx ends. It only returns an error if the Config is invalid. Any other problem can be fixed
// without a restart, so Run reports it in its status and retries.
func Run(ctx context.Context, cfg controlplane.Config, log *slog.Logger) error {
	if err := cfg.Validate(); err != nil {
		return err
	}
	hostname, _ := os.Hostname() // only used for display
	d := &daemon{
		cfg:             cfg,
		hostname:        hostname,
		log:             log,
		watcher:         netlink.NewWatcher(log.With(telemetry.KeyComponent, "netlink")),
		speakerSessions: latest.New[[]controlplane.SpeakerSession](),
	}
	var g errgroup.Group
	g.Go(func() error { return d.watcher.Run(ctx) })
	g.Go(func() error {
		d.retry(ctx, "status", func() error { return localapi.Serve(ctx, d.status.Load, d.speakerSessions.Put) })
		return nil
	})
	select {
	case <-d.watcher.Changed(): // the interfaces have been listed
	case <-ctx.Done():
	}
	d.retry(ctx, "vip", func() error {
		err := d.serve(ctx)
		d.publishError(err)
		return err
	})
	return g.Wait()
}

// retry runs a task repeatedly until ctx ends. It logs errors, except for repeats of the previous one.
func (d *daemon) retry(ctx context.Context, component string, task func() error) {
	var logged string
	for ctx.Err() == nil {
		if err := task(); err != nil && err.Error() != logged {
			logged = err.Error()
			d.log.Error("retrying every second", telemetry.KeyComponent, component, telemetry.KeyError, err)
		}
		sleep.For(ctx, retryInterval)
	}
}

// publishError updates the status with the error that stopped the server. It does nothing if err is nil.
func (d *daemon) publishError(err error) {
	switch {
	case errors.Is(err, errSecretsChanged):
		d.status.Store(nil) // as during any restart, the speaker keeps the last status
	case err != nil:
		self := controlplane.Node{Name: d.hostname, Problem: err.Error()}
		d.status.Store(&controlplane.Status{Addresses: d.cfg.Sorted(), Nodes: []controlplane.Node{self}})
	}
}

// interfaces returns the interfaces that have an IP, and the configured one in any case.
func (d *daemon) interfaces() (out []controlplane.CandidateNIC) {
	for _, iface := range d.watcher.Snapshot() {
		if len(iface.Addrs) > 0 || iface.Name == d.cfg.Interface {
			out = append(out, controlplane.CandidateNIC{
				Name:         iface.Name,
				MAC:          iface.MAC,
				Addrs:        iface.Addrs,
				Default:      iface.Gateway.IsValid(),
				RecoveryTime: iface.Bond.RecoveryTime(),
			})
		}
	}
	return out
}

// readSecrets reads the key and the BGP password. The error never contains them.
func (d *daemon) readSecrets() (secrets, error) {
	key, err := os.ReadFile(d.cfg.KeyFile)
	if err != nil {
		return secrets{}, fmt.Errorf("read the key: %w. Copy it from another control-plane node; on the first one, "+
			"heraldctl vip manifest generates it", err)
	}
	key = bytes.TrimSpace(key)
	if len(key) < minKeySize {
		return secrets{}, fmt.Errorf("the key in %s has %d bytes, and needs at least %d: "+
			"copy it again from another control-plane node", d.cfg.KeyFile, len(key), minKeySize)
	}
	if d.cfg.PasswordFile == "" {
		return secrets{key: key}, nil
	}
	password, err := os.ReadFile(d.cfg.PasswordFile)
	if err != nil {
		return secrets{}, fmt.Errorf("read the BGP password: %w", err)
	}
	return secrets{key: key, password: bytes.TrimSpace(password)}, nil
}

// watchSecrets returns errSecretsChanged when the secrets on disk differ from those in use, and nil when ctx ends. It
// ignores read errors.
func (d *daemon) watchSecrets(ctx context.Context, inUse secrets) error {
	for {
		if !sleep.For(ctx, secretsInterval) {
			return nil
		}
		if current, err := d.readSecrets(); err == nil && !current.equal(inUse) {
			return errSecretsChanged
		}
	}
}

func (s secrets) equal(other secrets) bool {
	return bytes.Equal(s.key, other.key) && bytes.Equal(s.password, other.password)
}
