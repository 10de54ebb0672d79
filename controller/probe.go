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

// reach reports whether a node answers at the port of its kubelet within the limit. A refusal is an answer, too: the kubelet
// may be stopped, but the node lives. A node without an address cannot be asked, and counts as reached.
//
// The kernel of the node answers, so it does not matter how busy the node is. There are two attempts, because one packet may
// be lost, and the kernel repeats it only after a second.
func reach(ctx context.Context, node *corev1.Node, limit time.Duration) bool {
	addresses := snapshot.Kubelet(node)
	if len(addresses) == 0 {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	answers := make(chan bool, 2*len(addresses))
	for _, a := range addresses {
		for _, wait := range []time.Duration{0, limit / 2} {
			go func() { answers <- dial(ctx, a, wait) }()
		}
	}
	for range cap(answers) {
		if <-answers {
			return true
		}
	}
	return false
}

func dial(ctx context.Context, to netip.AddrPort, wait time.Duration) bool {
	time.Sleep(wait)
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", to.String())
	if err == nil {
		_ = conn.Close()
	}
	return err == nil || errors.Is(err, unix.ECONNREFUSED) || errors.Is(err, unix.ECONNRESET)
}
