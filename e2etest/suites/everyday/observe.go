// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/frames"
	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// heldPerVIP connections are established to each VIP. Busy ones send a request every requestEvery.
	heldPerVIP   = 20
	requestEvery = 500 * time.Millisecond
	// A client opens a new connection every dialEvery. dialTimeout allows for a few retransmissions.
	dialEvery   = 200 * time.Millisecond
	dialTimeout = 5 * time.Second
	// attemptTimeout ends a connection attempt before TCP retransmits its SYN, so the attempt tests one moment.
	attemptTimeout = 950 * time.Millisecond
	// stallTimeout is long enough for TCP, which backs off exponentially, to recover from the longest stall.
	stallTimeout = 30 * time.Second
	// arpLimit is the number of ARP packets per second above which Dynamic ARP Inspection disables a port by default.
	arpLimit = 15
	// replyWindow is how long a host collects ARP and NDP replies.
	replyWindow = 200 * time.Millisecond
)

// serve starts the usual observation: watch, and established and new connections to all VIPs.
func (t *trial) serve() { t.serveOnly(allVIPs()...) }

// serveOnly is serve for events that inherently harm the clients of the other VIPs.
func (t *trial) serveOnly(vips ...vip) {
	t.watch()
	t.hold(requestEvery, vips...)
	t.dial(vips...)
}

// watch starts the observers that send nothing: of the router's paths, the Services' IPs, and the nodes' ARP packets.
// The failing nodes may lose their paths.
func (t *trial) watch(failing ...string) {
	t.watchPaths(failing...)
	t.watchIPs()
	t.watchARP()
}

// observe runs an observer in the background. It must return when t.observing ends.
func (t *trial) observe(observer func() error) {
	if t.err != nil {
		return
	}
	t.observers.Go(func() {
		err := observer()
		t.mu.Lock()
		defer t.mu.Unlock()
		t.observerErrs = append(t.observerErrs, err)
	})
}

// repeat calls do at an interval, in the background, until the observation ends or do fails.
func (t *trial) repeat(every time.Duration, do func() error) {
	t.observe(func() error {
		for wait.Sleep(t.observing, every) == nil {
			if err := do(); err != nil {
				return err
			}
		}
		return nil
	})
}

// hold establishes connections to each VIP. They send a request at the interval, or stay idle if it is zero.
func (t *trial) hold(every time.Duration, vips ...vip) {
	for _, v := range vips {
		t.step(func() error {
			connections, err := probe.Connect(t.ctx, v.http(), heldPerVIP, every, t.cluster.From(v.client()))
			if err != nil {
				return fmt.Errorf("connect to %s: %w", v, err)
			}
			broken, _ := v.costKinds()
			t.held = append(t.held, heldConnections{connections, broken})
			return nil
		})
	}
}

// requestOnHeld sends one request on each established connection. Those that fail count when the event ends.
func (t *trial) requestOnHeld() {
	t.step(func() error {
		for _, held := range t.held {
			held.Check()
		}
		return nil
	})
}

// holdThroughStall establishes busy connections to a VIP that the event stalls. They wait for up to stallTimeout.
func (t *trial) holdThroughStall(v vip) {
	t.hold(requestEvery, v)
	t.step(func() error {
		t.held[len(t.held)-1].SetTimeout(stallTimeout)
		return nil
	})
}

// dialUncounted keeps opening new connections to a VIP whose clients fail with any load balancer.
func (t *trial) dialUncounted(v vip) {
	t.repeat(dialEvery, func() error {
		t.observers.Go(func() { _ = t.request(v.client(), v.http()) })
		return nil
	})
}

// dial keeps opening new connections to each VIP, and counts those that fail.
func (t *trial) dial(vips ...vip) {
	for _, v := range vips {
		t.repeat(dialEvery, func() error {
			t.observers.Go(func() { t.dialOnce(v) })
			return nil
		})
	}
}

// dialOnce opens one connection, and counts it if it fails.
func (t *trial) dialOnce(v vip) {
	if t.request(v.client(), v.http()) != nil {
		_, failed := v.costKinds()
		t.charge(failed, 1)
	}
}

// watchOutage keeps opening new connections to a VIP, and counts the time in which they fail.
func (t *trial) watchOutage(v vip) {
	var failures atomic.Int64
	t.repeat(dialEvery, func() error {
		t.observers.Go(func() {
			if t.attempt(v) != nil {
				failures.Add(1)
			}
		})
		return nil
	})
	t.cleanup(func() { t.chargeOutage(time.Duration(failures.Load()) * dialEvery) })
}

func (t *trial) chargeOutage(d time.Duration) { t.charge(outage, int(math.Round(d.Seconds()))) }

// attempt is a request to a VIP that fails unless the VIP works right now.
func (t *trial) attempt(v vip) error { return t.requestWithin(attemptTimeout, v.client(), v.http()) }

// request sends an HTTP request on a new connection, and waits for the response.
func (t *trial) request(client string, server netip.AddrPort) error {
	return t.requestWithin(dialTimeout, client, server)
}

func (t *trial) requestWithin(timeout time.Duration, client string, server netip.AddrPort) error {
	deadline := time.Now().Add(timeout)
	conn, err := t.cluster.Dial(t.ctx, client, &net.Dialer{Deadline: deadline}, server.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	if _, err := io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n"); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err
}

func (t *trial) awaitResponse(vips ...vip) {
	for _, v := range vips {
		t.await(func() error { return t.request(v.client(), v.http()) })
	}
}

// expectResponse counts one failed connection unless a new VIP responds within reactionTime.
func (t *trial) expectResponse(v vip) {
	t.step(func() error {
		err := wait.Within(t.ctx, reactionTime, pollEvery, func(context.Context) error {
			return t.request(v.client(), v.http())
		})
		if err != nil {
			_, failed := v.costKinds()
			t.charge(failed, 1)
		}
		return nil
	})
}

// path is one next hop of the router for a VIP.
type path struct {
	vip     vip
	nextHop string
}

// paths reads the router's paths from its kernel.
func (t *trial) paths() (paths []path, err error) {
	var routes []netlink.Route
	err = t.lab.Do(router, func() error {
		for {
			routes, err = netlink.RouteList(nil, netlink.FAMILY_V4)
			if !errors.Is(err, netlink.ErrDumpInterrupted) {
				return err
			}
		}
	})
	for _, route := range routes {
		if route.Dst == nil {
			continue
		}
		v := vip(route.Dst.IP.String())
		if !slices.Contains(bgpVIPs(), v) {
			continue
		}
		if route.Gw != nil {
			paths = append(paths, path{v, route.Gw.String()})
		}
		for _, hop := range route.MultiPath {
			paths = append(paths, path{v, hop.Gw.String()})
		}
	}
	return paths, err
}

// watchPaths counts the router's current paths that disappear, except those through the nodes that are about to fail.
func (t *trial) watchPaths(failing ...string) {
	var kept []path
	t.step(func() (err error) {
		kept, err = t.paths()
		return err
	})
	for _, node := range failing {
		status, _ := t.cluster.Topology.Node(node)
		kept = slices.DeleteFunc(kept, func(p path) bool { return p.nextHop == status.IPs[0].String() })
	}
	t.repeat(pollEvery/4, func() error {
		current, err := t.paths()
		before := len(kept)
		kept = slices.DeleteFunc(kept, func(p path) bool { return !slices.Contains(current, p) })
		t.charge(lostPaths, before-len(kept))
		return err
	})
}

// watchIPs counts the current Services whose IPs change.
func (t *trial) watchIPs() {
	var kept map[string][]string
	t.step(func() (err error) {
		kept, err = t.cluster.ServiceIPs(t.ctx, metav1.NamespaceDefault)
		return err
	})
	t.repeat(requestEvery, func() error {
		current, err := t.cluster.ServiceIPs(t.ctx, metav1.NamespaceDefault)
		for name, ips := range kept {
			if !slices.Equal(ips, current[name]) {
				t.charge(changedIP, 1)
				delete(kept, name)
			}
		}
		return err
	})
}

// watchAlarm counts an alarm if a Service is reported as not announced. MetalLB reports nothing.
func (t *trial) watchAlarm(name string) {
	raised := false
	t.repeat(requestEvery, func() error {
		s, err := t.cluster.Kube.CoreV1().Services(metav1.NamespaceDefault).Get(t.ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if !raised && notAnnounced(s) {
			raised = true
			t.charge(alarms, 1)
		}
		return nil
	})
}

func notAnnounced(s *corev1.Service) bool {
	return meta.IsStatusConditionFalse(s.Status.Conditions, harness.AnnouncedCondition)
}

func (t *trial) openSocket(host, nic string) (socket *frames.Socket, err error) {
	err = t.lab.Do(host, func() error {
		socket, err = frames.Open(nic, false)
		return err
	})
	return socket, err
}

// watchARP counts by how much the nodes' switch ports exceed arpLimit, each in its busiest second.
func (t *trial) watchARP() {
	for _, node := range nodes() {
		var socket *frames.Socket
		t.step(func() (err error) {
			socket, err = t.openSocket("lan", node)
			return err
		})
		t.observe(func() error {
			context.AfterFunc(t.observing, socket.Close)
			var arrivals []time.Time
			for {
				at, err := socket.NextARP()
				switch {
				case t.observing.Err() != nil:
					t.charge(excessARP, max(0, busiestSecond(arrivals)-arpLimit))
					return nil //nolint:nilerr // the socket was closed on purpose
				case err == nil:
					arrivals = append(arrivals, at)
				case !errors.Is(err, syscall.ENETDOWN): // an event may cut the cable
					return err
				}
			}
		})
	}
}

// busiestSecond returns the largest number of sorted times that lie within one second.
func busiestSecond(times []time.Time) (most int) {
	first := 0
	for last, at := range times {
		for at.Sub(times[first]) >= time.Second {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

// resolveOwners sends an ARP or NDP request for each VIP. The replies must name exactly one node for each.
func (t *trial) resolveOwners(vips ...vip) (map[vip]string, error) {
	socket, err := t.openSocket("client2", "eth0")
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	for _, v := range vips {
		sender := netip.MustParseAddr("192.168.2.102")
		if v.addr().Is6() {
			sender = frames.LinkLocal(socket.MAC())
		}
		if err := socket.Solicit(sender, v.addr()); err != nil {
			return nil, err
		}
	}
	owners := map[vip]string{}
	deadline := time.Now().Add(replyWindow)
	for {
		answer, _, err := socket.Next(deadline)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		if err != nil {
			return nil, err
		}
		v := vip(answer.Addr.String())
		if !slices.Contains(vips, v) {
			continue
		}
		node := t.nodeWithMAC(answer.MAC)
		if other, ok := owners[v]; ok && other != node {
			return nil, fmt.Errorf("%s and %s both answer for %s", other, node, v)
		}
		owners[v] = node
	}
	if len(owners) != len(vips) {
		return nil, fmt.Errorf("only these VIPs have an owner: %v", owners)
	}
	return owners, nil
}

// nodeWithMAC returns the name of a node, or the MAC address itself if it belongs to none.
func (t *trial) nodeWithMAC(mac frames.MAC) string {
	for _, node := range t.cluster.Topology.Nodes {
		if node.MAC == mac.String() {
			return node.Name
		}
	}
	return mac.String()
}
