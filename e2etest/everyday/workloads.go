// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"time"

	"golang.org/x/net/netutil"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/echo"
	"github.com/heraldlb/herald/e2etest/internal/wire"
	"github.com/heraldlb/herald/e2etest/lab"
)

const (
	// clientRanges contain the IPv4 addresses of all clients, and of no node.
	clientRanges = "192.168.2.96/27, " + lab.BehindRange4
	// learningTime lets a load balancer see a new Service work before the event breaks it.
	learningTime = 5 * time.Second
	// fewDials is below the limit of "ufw limit", which is 6 connections in 30 s.
	fewDials = 5
)

// quiet: no client connects. Servers that sleep until a SYN arrives must stay asleep.
func quiet(t *trial) {
	t.watch()
	for _, node := range nodes() {
		t.filterPod(node, "tcp flags == syn counter")
		t.cleanup(func() { t.chargeCounter(podSYNs, t.podNft(node, "list table inet event")) })
	}
}

// chargeCounter adds the packets of the counter in a listing of nft to the cost.
func (t *trial) chargeCounter(kind Kind, listing []byte) {
	t.step(func() error {
		match := regexp.MustCompile(`counter packets (\d+)`).FindSubmatch(listing)
		if match == nil {
			return fmt.Errorf("no counter in %q", listing)
		}
		packets, err := strconv.Atoi(string(match[1]))
		t.charge(kind, packets)
		return err
	})
}

// podRateLimit: the Pods limit new connections per source IP, and a client stays below the limit. With the Cluster
// policy, clients share the source IP of the node.
func podRateLimit(t *trial) {
	t.watch()
	for _, node := range nodes() {
		t.filterPod(node, "tcp dport 80 ct state new "+
			"meter sources { ip saddr limit rate over 12/minute burst 6 packets } reject with tcp reset")
	}
	t.sleep(reactionTime)
	for range fewDials {
		t.dialOnce(l2Cluster)
	}
}

// networkPolicy: a policy admits only clients and, as always, the Pod's own node. It takes effect on the owner first.
// The rules are written here, because a real controller needs the queue statement of nftables.
func networkPolicy(t *trial) {
	const head = 6 * time.Second
	admitClients := func(node string) {
		status, _ := t.status.Node(node)
		t.filterPod(node, fmt.Sprintf("ct state established accept; ip saddr { %s, %s, %s } accept; tcp dport 80 drop",
			status.IPs[0], clientRanges, lab.PodRange4))
	}
	t.serveOnly(l2Local, bgpLocal)
	t.watchAlarm("l2-local")
	first := t.owners[l2Local]
	admitClients(first)
	t.sleep(head)
	for _, node := range slices.DeleteFunc(nodes(), func(node string) bool { return node == first }) {
		admitClients(node)
	}
}

// fullServer: a server stops accepting at its connection limit, and more clients keep trying.
func fullServer(t *trial) {
	const full vip = "192.168.2.142"
	for _, node := range nodes() {
		t.listenInPod(node, 8080, heldPerVIP)
	}
	t.addService("full", localOnly+"ports: [{port: 80, targetPort: 8080}]", full)
	t.awaitResponse(full)
	t.sleep(learningTime)
	t.serve()
	t.hold(requestEvery, full)
	t.repeat(dialEvery, func() error {
		// These clients fail with any load balancer.
		t.observers.Go(func() { _ = t.request(full.client(), full.http()) })
		return nil
	})
	t.sleep(learningTime)
}

// ftpPassivePorts: a port of a Service listens only during a transfer. The Service still works afterwards.
func ftpPassivePorts(t *trial) {
	const ftp vip = "192.168.2.143"
	var transfers []*http.Server
	for _, node := range nodes() {
		transfers = append(transfers, t.listenInPod(node, 30010, heldPerVIP))
	}
	t.addService("ftp", "ports: [{name: control, port: 80}, {name: a, port: 30010}, {name: b, port: 30011}]", ftp)
	t.await(func() error { return t.request(ftp.client(), netip.AddrPortFrom(ftp.addr(), 30010)) })
	t.sleep(learningTime)
	t.serveOnly(ftp)
	t.watchAlarm("ftp")
	for _, transfer := range transfers {
		t.step(transfer.Close)
	}
	t.sleep(learningTime)
}

// listenInPod serves HTTP on another port of a node's web Pod. The server accepts at most limit connections at a time.
func (t *trial) listenInPod(node string, port, limit int) *http.Server {
	server := &http.Server{
		Handler:           echo.Handler(func() string { return "" }, strconv.Itoa(port)),
		ReadHeaderTimeout: dialTimeout,
	}
	netns := t.podNetns(node)
	t.step(func() error {
		return wire.Do(netns, func() error {
			listener, err := net.ListenTCP("tcp4", &net.TCPAddr{Port: port})
			if err != nil {
				return err
			}
			go func() { _ = server.Serve(netutil.LimitListener(listener, limit)) }() // it fails when it is closed
			return shortenBacklog(listener)
		})
	})
	t.cleanup(func() { _ = server.Close() }) // the event may have closed it
	return server
}

// shortenBacklog makes the kernel drop SYNs soon after the server stops accepting.
func shortenBacklog(listener *net.TCPListener) error {
	const backlog = heldPerVIP
	raw, err := listener.SyscallConn()
	if err != nil {
		return err
	}
	var listenErr error
	if err := raw.Control(func(fd uintptr) { listenErr = unix.Listen(int(fd), backlog) }); err != nil {
		return err
	}
	return listenErr
}

// podRollout: all Pods are replaced. Established connections end with their Pods, so only new ones count.
func podRollout(t *trial) {
	t.watch()
	t.dial(allVIPs()...)
	t.kubectl("rollout restart daemonset/web")
	t.kubectl("rollout status --timeout=1m daemonset/web")
}
