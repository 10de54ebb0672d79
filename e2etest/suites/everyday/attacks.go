// SPDX-License-Identifier: Apache-2.0

//go:build linux

package everyday

import (
	"encoding/binary"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/checksum"
)

const usualTTL = 64

// forgedSYNs: SYNs with forged sources arrive, each several times as if it were retransmitted. The real clients are
// idle, so the forged SYNs are all the traffic that the VIPs get.
func forgedSYNs(t *trial) { t.forgeRetransmissions(80, usualTTL) }

// expiringSYNs: the same with SYNs whose TTL expires on the node, so they really get no answer.
func expiringSYNs(t *trial) { t.forgeRetransmissions(80, 1) }

// closedPortSYNs: the same for a port that the Services do not have.
func closedPortSYNs(t *trial) { t.forgeRetransmissions(81, usualTTL) }

func (t *trial) forgeRetransmissions(port uint16, ttl byte) {
	const flows = 20
	t.watch()
	t.watchAlarm("l2-cluster")
	t.hold(0, allVIPs()...)
	round := 0
	t.repeat(time.Second, func() error {
		// A flow is repeated in three rounds.
		first := round / 3 * flows
		round++
		return t.sendSYNs(flows, func(i int) syn { return syn{flow: first + i, port: port, ttl: ttl} })
	})
	t.sleep(warmUpTime)
}

// synFlood: each IPv4 VIP gets about 500 SYNs a second from forged sources.
func synFlood(t *trial) {
	const burst = 50
	t.serve()
	sent := 0
	t.repeat(100*time.Millisecond, func() error {
		sent += burst
		return t.sendSYNs(burst, func(i int) syn { return syn{flow: sent + i, port: 80, ttl: usualTTL} })
	})
}

// portScan: a scanner sends SYNs to the well-known ports of the VIPs twice, and connects to the ports of the nodes.
func portScan(t *trial) {
	const wellKnownPorts, lastNodePort = 1023, 10300
	t.serve()
	for range 2 {
		t.step(func() error {
			return t.sendSYNs(wellKnownPorts, func(i int) syn { return syn{port: uint16(i + 1), ttl: usualTTL} })
		})
		t.sleep(time.Second)
	}
	for _, node := range t.cluster.Topology.Nodes {
		t.step(func() error {
			return t.lab.Do("client2", func() error {
				dialer := net.Dialer{Timeout: time.Second}
				for port := uint16(1); port <= lastNodePort; port++ {
					target := netip.AddrPortFrom(node.IPs[0], port)
					if conn, err := dialer.DialContext(t.ctx, "tcp", target.String()); err == nil {
						conn.Close()
					}
				}
				return nil
			})
		})
	}
}

// syn describes a forged SYN.
type syn struct {
	// flow determines the source IP, the source port and the sequence number.
	flow int
	port uint16
	// ttl is the TTL on arrival at the node.
	ttl byte
}

// sendSYNs sends n SYNs to each IPv4 VIP.
func (t *trial) sendSYNs(n int, nth func(i int) syn) error {
	for _, v := range []vip{l2Cluster, l2Local, bgpCluster, bgpLocal} {
		err := t.lab.Do(v.client(), func() error {
			fd, err := unix.Socket(unix.AF_INET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
			if err != nil {
				return err
			}
			defer unix.Close(fd)
			for i := range n {
				if err := unix.Sendto(fd, nth(i).packet(v), 0, &unix.SockaddrInet4{Addr: v.addr().As4()}); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// packet returns the IPv4 packet. The kernel fills in the length and the checksum of the IP header (raw(7)).
func (s syn) packet(to vip) []byte {
	const headerSize, synFlag = 20, 0x02
	source := [4]byte{203, 0, 113, byte(1 + s.flow%250)}
	destination := to.addr().As4()
	packet := make([]byte, 2*headerSize)
	ip := packet[:headerSize]
	tcp := packet[headerSize:]

	ip[0] = 4<<4 | headerSize/4
	ip[8] = s.ttl
	if to.routed() {
		ip[8]++
	}
	ip[9] = unix.IPPROTO_TCP
	copy(ip[12:], source[:])
	copy(ip[16:], destination[:])

	binary.BigEndian.PutUint16(tcp[0:], uint16(1024+s.flow%60000))
	binary.BigEndian.PutUint16(tcp[2:], s.port)
	binary.BigEndian.PutUint32(tcp[4:], uint32(s.flow))
	tcp[12] = headerSize / 4 << 4
	tcp[13] = synFlag
	binary.BigEndian.PutUint16(tcp[14:], 64240) // the window

	// RFC 9293, section 3.1: the checksum covers both IPs, the protocol, the length, and the segment.
	sum := checksum.Internet(source[:], destination[:], []byte{0, unix.IPPROTO_TCP, 0, headerSize}, tcp)
	binary.BigEndian.PutUint16(tcp[16:], sum)
	return packet
}
