// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/core/readiness"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// nodePortInterval is the pause between two requests to a port that does not serve yet.
	nodePortInterval = 20 * time.Millisecond
	// nodePortTimeout limits one request.
	nodePortTimeout = 500 * time.Millisecond
	// endpointsHeader has the number of local endpoints in a response of kube-proxy.
	endpointsHeader = "X-Load-Balancing-Endpoint-Weight"
)

// NodeIPs are the IPs of one node, in the order in which to try them.
type NodeIPs []netip.Addr

// NodePorts polls health check node ports. Its methods are safe for concurrent use.
//
// A Service with externalTrafficPolicy Local has such a port. kube-proxy reports there how many endpoints of the
// Service the node has. It counts an endpoint only after it has written its rules, so the node is ready for traffic
// then. NodePorts polls a port until it reports an endpoint, and then leaves it alone.
type NodePorts struct {
	client       *http.Client
	portsChanged latest.Signal // wakes Run
	changed      latest.Signal // see Changed

	mu     sync.Mutex // guards the rest
	ports  map[uint16][]NodeIPs
	health map[uint16]readiness.PortState // the last result for each port
}

// NewNodePorts returns a NodePorts that does nothing until Run.
func NewNodePorts() *NodePorts {
	return &NodePorts{
		client: &http.Client{
			Timeout: nodePortTimeout,
			// Each port gets only a few requests. This transport uses no HTTP proxy.
			Transport: &http.Transport{DisableKeepAlives: true},
			// A redirect would lead to another node.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		portsChanged: latest.NewSignal(),
		changed:      latest.NewSignal(),
		health:       map[uint16]readiness.PortState{},
	}
}

// Set replaces the ports to poll, each with the nodes to query: this node, or those that are to take over its BGP
// traffic. A port's result is the best answer from any of its nodes, in the order Serving, NotServing, Unresponsive,
// NoAnswer. Set discards the results of all other ports, and does not block.
func (n *NodePorts) Set(ports map[uint16][]NodeIPs) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ports = ports
	for port := range n.health {
		if _, wanted := ports[port]; !wanted {
			delete(n.health, port)
		}
	}
	n.portsChanged.Notify()
}

// Health returns the last result for a port, or readiness.NoAnswer if there is none.
func (n *NodePorts) Health(port uint16) readiness.PortState {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.health[port]
}

// Changed receives a value when Health has changed for a port. It has one reader.
func (n *NodePorts) Changed() <-chan struct{} { return n.changed }

// Run polls until ctx ends. It always returns nil.
func (n *NodePorts) Run(ctx context.Context) error {
	for {
		var again <-chan time.Time
		if n.checkPending(ctx) {
			again = time.After(nodePortInterval)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-n.portsChanged:
		case <-again:
		}
	}
}

// checkPending checks each port that does not serve yet, once. It reports whether such ports remain.
func (n *NodePorts) checkPending(ctx context.Context) (pending bool) {
	n.mu.Lock()
	ports := n.ports
	n.mu.Unlock()
	for port, nodes := range ports {
		before := n.Health(port)
		if before == readiness.Serving {
			continue
		}
		health := n.checkNodes(ctx, nodes, port)
		if health != readiness.Serving {
			pending = true
		}
		if health != before {
			n.record(port, health)
		}
	}
	return pending
}

// record stores a new result, unless Set has removed the port meanwhile.
func (n *NodePorts) record(port uint16, health readiness.PortState) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, wanted := n.ports[port]; wanted {
		n.health[port] = health
		n.changed.Notify()
	}
}

// checkNodes returns the best answer of the nodes at a port.
func (n *NodePorts) checkNodes(ctx context.Context, nodes []NodeIPs, port uint16) (best readiness.PortState) {
	for _, ips := range nodes {
		best = max(best, n.check(ctx, ips, port))
		if best == readiness.Serving {
			break
		}
	}
	return best
}

// check tries a port at each IP of the node, and returns the first answer. kube-proxy may listen on some of the IPs
// only (--nodeport-addresses).
func (n *NodePorts) check(ctx context.Context, hosts NodeIPs, port uint16) readiness.PortState {
	for _, host := range hosts {
		url := "http://" + net.JoinHostPort(host.String(), strconv.Itoa(int(port))) + "/healthz"
		var connected atomic.Bool
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
		req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodGet, url, nil)
		if err != nil {
			continue
		}
		resp, err := n.client.Do(req)
		if os.IsTimeout(err) && connected.Load() {
			return readiness.Unresponsive
		}
		if err != nil {
			continue
		}
		_ = resp.Body.Close() // only the status and the header matter
		// The status is also 503 if kube-proxy is unhealthy for any reason, such as a failure in the other IP family.
		endpoints, _ := strconv.Atoi(resp.Header.Get(endpointsHeader))
		if resp.StatusCode == http.StatusOK || endpoints > 0 {
			return readiness.Serving
		}
		return readiness.NotServing
	}
	return readiness.NoAnswer
}
