// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// polled lists the file descriptors that an epoll of this process watches, as that of the Go runtime does for those
// that package net has opened.
func polled(tb testing.TB) (fds []int) {
	tb.Helper()
	links, err := filepath.Glob("/proc/self/fd/*")
	if err != nil {
		tb.Fatal(err)
	}
	for _, link := range links {
		if what, err := os.Readlink(link); err != nil || what != "anon_inode:[eventpoll]" {
			continue // closed meanwhile, or something else
		}
		info, err := os.ReadFile(filepath.Join("/proc/self/fdinfo", filepath.Base(link)))
		if err != nil {
			tb.Fatal(err)
		}
		for line := range strings.Lines(string(info)) {
			var fd int
			if n, _ := fmt.Sscanf(line, "tfd: %d", &fd); n == 1 {
				fds = append(fds, fd)
			}
		}
	}
	return fds
}

// TestSocketBypassesNetpoller: a request wakes up the thread that answers it, and not that of Go's network poller as
// well.
func TestSocketBypassesNetpoller(t *testing.T) {
	t.Parallel()
	netns.Host(t) // a packet socket needs a capability
	p, err := openSocket(arp)
	if err != nil {
		t.Fatal(err)
	}
	go p.serve(func(int, []byte) []byte { return nil })
	defer p.close()
	if fds := polled(t); slices.Contains(fds, p.fd) {
		t.Errorf("the poller watches socket %d (and all of %v)", p.fd, fds)
	}

	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv6loopback})
	if err != nil {
		netns.Skip(t, fmt.Sprintf("no socket to compare with: %v", err))
	}
	defer udp.Close()
	raw, err := udp.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			if fds := polled(t); !slices.Contains(fds, int(fd)) {
				t.Errorf("the poller is said to watch %v, and not socket %d of package net, which it does", fds, fd)
			}
		})
	}
	if err != nil {
		t.Error(err)
	}
}

// TestStuckInterface: while one interface queues packets and does not send them, others go on.
func TestStuckInterface(t *testing.T) {
	t.Parallel()
	host, _ := vethPair(t, "stuck0")
	connect(t, host, "stuck1", netns.New(t))
	well := localInterface(t, "stuck0")
	stuck := localInterface(t, "stuck1")
	host.Throttle(t, "stuck1")
	p, err := openSocket(arp)
	if err != nil {
		t.Fatal(err)
	}
	go p.serve(func(int, []byte) []byte { return nil })
	defer p.close()
	frame := frameOf(
		&l2.Packet{
			Kind:      l2.ARPRequest,
			Src:       well.MAC,
			Dst:       otherMAC,
			SenderMAC: well.MAC,
			SenderIP:  vip4,
			TargetIP:  far4.Addr(),
		},
	)
	for err == nil {
		err = p.write(stuck.Index, frame)
	}
	if !errors.Is(err, unix.EAGAIN) {
		t.Fatalf("the interface is not stuck: %v", err)
	}
	if err := p.write(well.Index, frame); err != nil {
		t.Errorf("nothing can be sent on another interface: %v", err)
	}
}
