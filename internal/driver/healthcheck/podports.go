// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/internal/sleep"
)

const (
	// podPortInterval is the time between two probes of one port, unless there are too many ports for that.
	podPortInterval = 200 * time.Millisecond
	// podPortSpacing is the shortest time between any two probes. Tenants choose the ports, so the rate is bounded.
	podPortSpacing = 10 * time.Millisecond
	// podPortTimeout is how long a port has to accept a connection. It is the default of the kubelet's probes too.
	podPortTimeout = time.Second
)

// PodPorts probes TCP ports of Pods like a kubelet's tcpSocket probe: it opens a connection, and closes it again. The
// speaker probes terminating Pods, so that it gives up their VIPs as soon as they stop accepting connections.
type PodPorts struct {
	accepts func(context.Context, netip.AddrPort) bool
	ports   latest.Value[[]netip.AddrPort]
	failed  chan netip.AddrPort
}

// NewPodPorts returns a PodPorts that does nothing until Run.
func NewPodPorts() *PodPorts {
	return &PodPorts{
		accepts: acceptsConnection,
		ports:   latest.New[[]netip.AddrPort](),
		failed:  make(chan netip.AddrPort),
	}
}

// Set replaces the ports to probe, starting with the next round. The caller must not modify the slice afterwards. Set
// does not block.
func (p *PodPorts) Set(ports []netip.AddrPort) { p.ports.Put(ports) }

// Failed receives a port whenever it has not accepted a connection. It has one reader.
func (p *PodPorts) Failed() <-chan netip.AddrPort { return p.failed }

// Run probes until ctx ends. It always returns nil.
func (p *PodPorts) Run(ctx context.Context) error {
	var probes sync.WaitGroup
	defer probes.Wait()
	var ports []netip.AddrPort
	for {
		var nextRound <-chan time.Time
		if len(ports) > 0 {
			nextRound = time.After(podPortInterval)
		}
		for _, port := range ports {
			probes.Go(func() { p.probe(ctx, port) })
			if !sleep.For(ctx, podPortSpacing) {
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case ports = <-p.ports:
		case <-nextRound:
			select { // both may have been ready
			case ports = <-p.ports:
			default:
			}
		}
	}
}

// probe probes a port once, and reports a failure.
func (p *PodPorts) probe(ctx context.Context, port netip.AddrPort) {
	if p.accepts(ctx, port) || ctx.Err() != nil {
		return
	}
	select {
	case p.failed <- port:
	case <-ctx.Done():
	}
}

func acceptsConnection(ctx context.Context, port netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(ctx, podPortTimeout)
	defer cancel()
	return Probe(ctx, port.String(), NoRequest) == KernelAccepted
}
