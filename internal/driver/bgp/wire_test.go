// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
	bgpdriver "github.com/heraldlb/herald/internal/driver/bgp"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// recordFirst starts a fake router that sends routerOpen, and closes each connection after the first UPDATE. For each
// connection in turn, next returns the body of the speaker's first message of a type.
func recordFirst(t *testing.T, kind bgp.MessageType, routerOpen []byte) (s bgp.Session, next func() []byte) {
	t.Helper()
	bodies := make(chan []byte, 16)
	at := listen(t, func(c *net.TCPConn) {
		_, _ = c.Write(slices.Concat(routerOpen, keepalive()))
		header := make([]byte, 19)
		for bgp.MessageType(header[18]) != bgp.TypeUpdate {
			if _, err := io.ReadFull(c, header); err != nil {
				return
			}
			body := make([]byte, int(binary.BigEndian.Uint16(header[16:]))-len(header))
			if _, err := io.ReadFull(c, body); err == nil && bgp.MessageType(header[18]) == kind {
				bodies <- body
			}
		}
	})
	return sessionAt("tor", at, route(prefix4)), func() []byte {
		select {
		case body := <-bodies:
			return body
		case <-time.After(netns.Timeout):
			t.Fatalf("the router received no %s", kind)
			return nil
		}
	}
}

// A malformed capability does not hide the four-byte AS capability that follows it.
func TestMalformedCapability(t *testing.T) {
	t.Parallel()
	fourByteAS := []byte{65, 4, 0, 0, 64600 >> 8, 64600 & 0xff}
	wantPath := []byte{0x40, 2, 6, 2, 1, 0, 0, 64512 >> 8, 64512 & 0xff}
	for name, capability := range map[string][]byte{
		"short multiprotocol":               {1, 2, 0, 2},
		"empty extended next hop":           {5, 0},
		"empty graceful restart":            {64, 0},
		"empty add-path":                    {69, 0},
		"hostname without a domain":         {73, 3, 2, 'r', '1'},
		"software version without a length": {75, 4, 'o', 's', '/', '1'},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, nextUpdate := recordFirst(t, bgp.TypeUpdate, open(90, slices.Concat(capability, fourByteAS)...))
			speak(t).Set(desired(s))
			if update := nextUpdate(); !bytes.Contains(update, wantPath) {
				t.Errorf("UPDATE %x lacks the AS_PATH %x", update, wantPath)
			}
		})
	}
}

// Only the first session of a process has the Restart State bit, and only the first after a boot lacks the Forwarding
// State bit. Without graceful restart, the capability is empty.
func TestRestartCapability(t *testing.T) {
	t.Parallel()
	s, nextOpen := recordFirst(t, bgp.TypeOpen, open(90))
	expect := func(when string, capability ...byte) {
		t.Helper()
		if body := nextOpen(); !bytes.HasSuffix(body, capability) {
			t.Errorf("%s: OPEN %x, want the capability %x", when, body, capability)
		}
	}
	s.Key.GracefulRestart = true
	speak(t).Set(desired(s))
	expect("first session", 64, 6, 0x80, 120, 0, 1, 1, 0x80)
	expect("second session", 64, 6, 0, 120, 0, 1, 1, 0x80)

	s, nextOpen = recordFirst(t, bgp.TypeOpen, open(90))
	s.Key.GracefulRestart = true
	booted, _ := speakWith(t, bgpdriver.Config{Booted: true})
	booted.Set(desired(s))
	expect("first session after a boot", 64, 6, 0x80, 120, 0, 1, 1, 0)
	expect("second session after a boot", 64, 6, 0, 120, 0, 1, 1, 0x80)

	s, nextOpen = recordFirst(t, bgp.TypeOpen, open(90))
	speak(t).Set(desired(s))
	expect("without graceful restart", 64, 2, 0, 0)
}
