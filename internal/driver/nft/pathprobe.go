// SPDX-License-Identifier: Apache-2.0

//go:build linux

package nft

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/core/tcpip"
)

// A ruleset.Probe tests whether connection handoff can forward a client's packets to another node, whose kernel echoes
// the probe. It is a TCP ACK for the discard port of a VIP. Its source port is the ID, its acknowledgment number is
// Settings.ProbeToken, which clients do not know, and its data is the sender's IP, the next hop for the echo.
const (
	discardPort = 9
	// probeTTL is the TTL of a probe. It is 1, so that a node without the echo rule discards the probe instead of
	// routing it. echoTTL is the TTL with which an echo arrives, after "dup" has decremented it.
	probeTTL = 1
	echoTTL  = 2
	// maxEchoes is the size of the set with the IDs of echoed probes.
	maxEchoes = 1 << 16
	// These are offsets in a TCP segment without options.
	tcpAcknowledgment = 8
	tcpData           = 20
)

// probeSource returns the source IP of probes. No host has it: RFC 7600 section 4.8, RFC 6666.
func probeSource(is4 bool) netip.Addr {
	if is4 {
		return netip.MustParseAddr("192.0.0.8")
	}
	return netip.MustParseAddr("100::1")
}

// addPathProbes adds the rules that echo other nodes' probes, and record the echoes of this node's probes. They use the
// same hook and priority as connection handoff, so the same firewall rules apply.
func (t *speakerTable) addPathProbes() {
	isProbe := slices.Concat(
		t.sourceIn(t.addLeasedSet("prober", []netip.Addr{probeSource(t.is4)})),
		matchTCP(),
		loadTCPHeader(tcpAcknowledgment, registerSize, unix.NFT_REG_1),
		equal(binary.BigEndian.AppendUint32(nil, t.settings.ProbeToken)),
	)
	request := slices.Concat(t.matchTTL(expr.CmpOpEq, probeTTL), isProbe)
	t.addFilter("probe-out", nftables.ChainHookOutput, beforeTracking).addRule(request, exprs{&expr.Notrack{}})

	sendBack := append(
		loadTCPHeader(tcpData, t.addrSize, unix.NFT_REG_1),
		&expr.Meta{Key: expr.MetaKeyIIF, Register: unix.NFT_REG_2},
		&expr.Dup{RegAddr: unix.NFT_REG_1, RegDev: unix.NFT_REG_2, IsRegDevSet: true},
	)
	t.echoes = t.addDynamicSet("echoes", nftables.TypeInetService, maxEchoes)
	record := slices.Concat(
		loadTCPHeader(tcpSourcePort, 2, unix.NFT_REG_1),
		changeSet(t.echoes, unix.NFT_DYNSET_OP_UPDATE),
	)
	handoff := t.addFilter("handoff", nftables.ChainHookPrerouting, beforeMangle)
	handoff.addRule(request, t.setTTL(echoTTL+1), sendBack, drop())
	handoff.addRule(t.matchTTL(expr.CmpOpEq, echoTTL), isProbe, record, drop())
}

// SendProbe sends a probe through this node's firewall, without blocking. It needs CAP_NET_RAW.
func (w Written) SendProbe(probe ruleset.Probe) error {
	hop := probe.To.Hop
	// A raw socket takes the address that it sends to as the next hop, whatever the IP header says.
	family := unix.AF_INET6
	var nextHop unix.Sockaddr = &unix.SockaddrInet6{Addr: hop.Addr.As16()}
	if hop.Addr.Is4() {
		family = unix.AF_INET
		nextHop = &unix.SockaddrInet4{Addr: hop.Addr.As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.IPPROTO_RAW)
	if err != nil {
		return fmt.Errorf("open a raw socket: %w", err)
	}
	defer func() { _ = unix.Close(fd) }()
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BINDTOIFINDEX, hop.Interface); err != nil {
		return fmt.Errorf("bind a raw socket to interface %d: %w", hop.Interface, err)
	}
	segment := tcpip.Segment{
		Source:      netip.AddrPortFrom(probeSource(hop.Addr.Is4()), probe.ID),
		Destination: netip.AddrPortFrom(probe.VIP, discardPort),
		Ack:         w.settings.ProbeToken,
		Flags:       tcpip.ACK,
	}
	packet := segment.PacketWith(probeTTL, probe.To.ReplyTo.AsSlice())
	return os.NewSyscallError("sendto", unix.Sendto(fd, packet, 0, nextHop))
}

// Echoes returns the IDs of the probes that have come back lately. It leaves out a table that it cannot read.
func (w Written) Echoes() map[uint16]bool {
	var conn nftables.Conn
	ids := map[uint16]bool{}
	for _, t := range w.tables {
		if t.echoes == nil {
			continue
		}
		elements, _ := conn.GetSetElements(t.echoes)
		for _, element := range elements {
			ids[binary.BigEndian.Uint16(element.Key)] = true
		}
	}
	return ids
}
