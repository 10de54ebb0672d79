// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"context"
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
func probeNode(ctx context.Context, node *corev1.Node, timeout time.Duration) bool {
	targets := snapshot.Kubelet(node)
	if len(targets) == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	delays := []time.Duration{0, timeout / 2}
	attempts := len(targets) * len(delays)
	answers := make(chan bool, attempts)
	for _, target := range targets {
		for _, delay := range delays {
			go func() {
				time.Sleep(delay)
				answers <- answersSYN(ctx, target)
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

// answersSYN reports whether a host accepts or refuses a TCP connection before ctx ends.
func answersSYN(ctx context.Context, target netip.AddrPort) bool {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "tcp", target.String())
	if err != nil {
		return errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, unix.ECONNRESET)
	}
	_ = conn.Close()
	return true
}
