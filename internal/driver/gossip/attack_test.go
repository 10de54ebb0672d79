// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip_test

import (
	"encoding/binary"
	"net"
	"runtime"
	"testing"
)

// heapMB is the memory that is in use now.
func heapMB() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapInuse+m.StackInuse) >> 20
}

// TestUnauthenticatedFlood floods a speaker with nearly complete maximum-size messages over TCP, and with maximum-size
// datagrams. Memory must stay bounded, and speakers must still join each other.
func TestUnauthenticatedFlood(t *testing.T) { //nolint:paralleltest // it measures memory
	const (
		connections = 400
		size        = 20 << 20
		most        = 20 // MB
	)
	a := run(t, "a")
	attacker := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 66)}}
	encrypted := binary.BigEndian.AppendUint32([]byte{10}, size) // encryptMsg of memberlist
	chunk := make([]byte, 1<<20)
	before := heapMB()
	for range connections {
		c, err := attacker.DialContext(t.Context(), "tcp", a.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		_, err = c.Write(encrypted)
		for sent := 0; err == nil && sent < size-len(chunk); sent += len(chunk) {
			_, err = c.Write(chunk) // until the speaker closes the connection
		}
	}
	datagrams, err := net.Dial("udp", a.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = datagrams.Close() }()
	for i := range 4000 {
		large := make([]byte, 60_000)
		large[0] = []byte{'M', 10}[i%2]
		_, _ = datagrams.Write(large)
	}
	if more := heapMB() - before; more > most {
		t.Errorf("the attack takes %d MB, want at most %d", more, most)
	} else {
		t.Logf("the attack takes %d MB", more)
	}
	b := run(t, "b")
	b.setPeers(a)
	b.await(t, "+a")
}
