// SPDX-License-Identifier: Apache-2.0

// Package healthport asks kube-proxy of this node which Services it serves (Driver), and whether it works at all (Proxy).
//
// A Service with externalTrafficPolicy Local has a health check node port.
// kube-proxy answers there with HTTP: 200 if the node has endpoints of the Service,
// 503 if it has none. It answers 200 after it has made its rules, so traffic may
// come then.
//
// The Driver asks at a port until the answer is 200, or the port is not wanted any
// more. After that it does nothing.
package healthport

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	pause = 20 * time.Millisecond  // between two requests at a port
	limit = 500 * time.Millisecond // for one request
)

// Driver asks kube-proxy. Its methods are safe for concurrent use.
type Driver struct {
	client  *http.Client
	wake    latest.Signal
	changed latest.Signal

	mu     sync.Mutex // guards the rest
	hosts  []netip.Addr
	ports  []uint16
	health map[uint16]bgp.Health // the last answers
}

// New returns a Driver that does nothing until Run.
func New() *Driver {
	return &Driver{
		client: &http.Client{
			Timeout:   limit,
			Transport: &http.Transport{DisableKeepAlives: true}, // each port gets only a few requests; no proxy
			// A redirect would lead to another node.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		wake: latest.NewSignal(), changed: latest.NewSignal(), health: map[uint16]bgp.Health{},
	}
}

// Set gives the addresses of this node, in the order in which to try them, and the
// ports to ask. It returns at once.
func (d *Driver) Set(hosts []netip.Addr, ports []uint16) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hosts, d.ports = hosts, ports
	for port := range d.health {
		if !slices.Contains(ports, port) {
			delete(d.health, port)
		}
	}
	d.wake.Notify()
}

// Health returns the last answer at a port.
func (d *Driver) Health(port uint16) bgp.Health {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.health[port]
}

// Changed receives a value when an answer has changed. It has one reader.
func (d *Driver) Changed() <-chan struct{} { return d.changed }

// Run asks until ctx ends.
func (d *Driver) Run(ctx context.Context) error {
	for {
		var again <-chan time.Time
		if d.ask(ctx) {
			again = time.After(pause)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-d.wake:
		case <-again:
		}
	}
}

// ask asks once at each port that does not serve yet. It reports whether there are such ports.
func (d *Driver) ask(ctx context.Context) (some bool) {
	d.mu.Lock()
	hosts, ports := d.hosts, d.ports
	d.mu.Unlock()
	for _, port := range ports {
		before := d.Health(port)
		if before == bgp.HealthServing {
			continue
		}
		now := d.askOne(ctx, hosts, port)
		some = some || now != bgp.HealthServing
		if now == before {
			continue
		}
		d.mu.Lock()
		if slices.Contains(d.ports, port) {
			d.health[port] = now
			d.changed.Notify()
		}
		d.mu.Unlock()
	}
	return some
}

// askOne asks at one port and returns the first answer. kube-proxy may listen at some
// of the node's addresses only (--nodeport-addresses).
func (d *Driver) askOne(ctx context.Context, hosts []netip.Addr, port uint16) bgp.Health {
	for _, host := range hosts {
		url := "http://" + net.JoinHostPort(host.String(), strconv.Itoa(int(port))) + "/healthz"
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			continue
		}
		resp, err := d.client.Do(req)
		if err != nil {
			continue
		}
		_ = resp.Body.Close() // only the status matters
		if resp.StatusCode == http.StatusOK {
			return bgp.HealthServing
		}
		return bgp.HealthNotServing
	}
	return bgp.HealthUnknown
}
