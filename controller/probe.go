// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// probeNode reports whether a node answers a TCP SYN to its kubelet's port within the timeout. A refusal is an answer
// too: the kubelet may be stopped, but the node is alive. A node without an IP cannot be probed, and counts as reached.
//
// The node's kernel answers, so it does not matter how busy the node is. There are two attempts for each IP, because
// one packet may be lost, and the kernel retransmits a SYN only after a second.
//
// With needsKubelet, a connection that the kernel has accepted counts only if the kubelet responds on it, for which it
// gets handshakeTime more. This detects a hung node, whose kernel responds while its processes do not.
func probeNode(ctx context.Context, node *corev1.Node, timeout time.Duration, needsKubelet bool) bool {
	targets := snapshot.Kubelet(node)
	if len(targets) == 0 {
		return true
	}
	delays := []time.Duration{0, timeout / 2}
	if needsKubelet {
		timeout += handshakeTime
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	attempts := len(targets) * len(delays)
	answers := make(chan bool, attempts)
	for _, target := range targets {
		for _, delay := range delays {
			go func() {
				time.Sleep(delay)
				answers <- probeOnce(ctx, target, needsKubelet)
			}()
		}
	}
	for range attempts {
		if <-answers {
			return true
		}
	}
	return false
}

// probeOnce reports whether a host accepts or refuses a TCP connection before ctx ends. With needsKubelet, a process
// must also respond to the TLS handshake on a connection that is accepted.
func probeOnce(ctx context.Context, target netip.AddrPort, needsKubelet bool) bool {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", target.String())
	if err != nil {
		return errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, unix.ECONNRESET)
	}
	defer func() { _ = conn.Close() }()
	if !needsKubelet {
		return true
	}
	// No request follows the handshake, so it does not matter who responds.
	err = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx) //nolint:gosec // see above
	// Any error before the timeout, such as a TLS alert, comes from a process too.
	return err == nil || ctx.Err() == nil
}
