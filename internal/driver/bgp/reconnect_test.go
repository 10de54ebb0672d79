// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bgp_test

import (
	"net"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/bgp"
)

// An edit that resets a session must leave the router time to forget the old connection.
func TestResetPausesBeforeReconnecting(t *testing.T) {
	t.Parallel()
	edits := map[string]func(*bgp.Session){
		"new AS number": func(s *bgp.Session) { s.Key.LocalAS++ },
		"renamed peer":  func(s *bgp.Session) { s.Peer += "-renamed" },
	}
	for name, edit := range edits {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if pause := timeToReconnect(t, edit); pause < bgp.MinWait {
				t.Errorf("it reconnected after %v, want at least %v", pause, bgp.MinWait)
			}
		})
	}
}

// timeToReconnect edits a session that has connected, and returns how long the next connection takes to arrive.
func timeToReconnect(t *testing.T, edit func(*bgp.Session)) time.Duration {
	t.Helper()
	router, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer router.Close()
	_ = router.SetDeadline(time.Now().Add(time.Minute))
	accept := func() net.Conn {
		conn, err := router.Accept()
		if err != nil {
			t.Fatal(err)
		}
		return conn
	}
	address := router.Addr().(*net.TCPAddr).AddrPort()
	s := session(address.Addr())
	s.Key.Port = address.Port()
	d := speak(t)
	d.Set(desired(s))
	old := accept()

	edited := time.Now()
	edit(&s)
	d.Set(desired(s))
	_ = skip(old, byte(bgp.TypeNotification)) // the speaker then waits for the router to close
	_ = old.Close()
	defer accept().Close()
	return time.Since(edited)
}
