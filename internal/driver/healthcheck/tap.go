// SPDX-License-Identifier: Apache-2.0

//go:build linux

package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/packet"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// Each socket is read at most once in batchInterval, and then for at most batchSize packets. The kernel drops the
	// rest, so a flood costs no more than 1,000 packets a second.
	batchInterval = 50 * time.Millisecond
	batchSize     = 50
	// maxQueued is the number of packets of each kind that may wait for Take.
	maxQueued = 1024
)

// TapConfig is the desired state of a Tap.
type TapConfig struct {
	// NICs are the indexes of the NICs on which to watch for SYNs to VIPs.
	NICs []int
	VIPs []netip.Addr
	// Watch applies to all interfaces, because replies may leave by any.
	Watch health.Watch
}

// Tap reads the headers of a few packets of clients, with packet sockets whose filters run in the kernel. It sends
// nothing, and needs CAP_NET_RAW. Its methods are safe for concurrent use.
type Tap struct {
	log     *slog.Logger
	configs latest.Value[TapConfig]

	mu      sync.Mutex // guards traffic
	traffic health.Traffic

	// The rest belongs to the goroutine of Run.
	sockets map[tapID]*tapSocket
	readers sync.WaitGroup
}

// tapID names a socket of a Tap: what it reads, and on which NIC. The index 0 stands for all interfaces.
type tapID struct {
	kind packetKind
	nic  int
}

// tapSocket is a packet socket with its current filter.
type tapSocket struct {
	*packet.Conn
	filter []bpf.RawInstruction
}

// NewTap returns a Tap. It does nothing until Run.
func NewTap(log *slog.Logger) *Tap {
	return &Tap{log: log, configs: latest.New[TapConfig](), sockets: map[tapID]*tapSocket{}}
}

// Set gives the whole desired state, which must not change afterwards. It does not block.
func (t *Tap) Set(cfg TapConfig) { t.configs.Put(cfg) }

// Take returns what has been seen since the last call.
func (t *Tap) Take() health.Traffic {
	t.mu.Lock()
	defer t.mu.Unlock()
	traffic := t.traffic
	t.traffic = health.Traffic{}
	return traffic
}

// Run works until ctx ends. It may be called once, and always returns nil.
func (t *Tap) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			t.apply(TapConfig{})
			t.readers.Wait()
			return nil
		case cfg := <-t.configs:
			t.apply(cfg)
		}
	}
}

// apply opens, changes and closes sockets. One that cannot be opened is tried again with the next configuration.
func (t *Tap) apply(cfg TapConfig) {
	wanted := map[tapID][]bpf.RawInstruction{}
	if len(cfg.VIPs) > 0 {
		filter := tapFilter(incomingSYN, cfg.VIPs)
		for _, nic := range cfg.NICs {
			wanted[tapID{kind: incomingSYN, nic: nic}] = filter
		}
	}
	if len(cfg.Watch.Answers) > 0 {
		wanted[tapID{kind: outgoingAnswer}] = tapFilter(outgoingAnswer, cfg.Watch.Answers)
		wanted[tapID{kind: outgoingPayload}] = tapFilter(outgoingPayload, cfg.Watch.Payload)
	}
	for id, filter := range wanted { // in any order
		if err := t.ensure(id, filter); err != nil && !errors.Is(err, unix.ENODEV) {
			t.log.Warn("cannot watch clients (the speaker needs the NET_RAW capability)", "error", err)
		}
	}
	for id, socket := range t.sockets { // in any order
		if wanted[id] == nil {
			delete(t.sockets, id)
			_ = socket.Close()
		}
	}
}

// ensure opens a socket, or replaces its filter.
func (t *Tap) ensure(id tapID, filter []bpf.RawInstruction) error {
	if socket := t.sockets[id]; socket != nil {
		if slices.Equal(socket.filter, filter) {
			return nil
		}
		socket.filter = filter
		return socket.SetBPF(filter)
	}
	// ETH_P_ALL sees a packet before tc does, where an eBPF data plane may redirect it.
	nic := &net.Interface{Index: id.nic}
	conn, err := packet.Listen(nic, packet.Datagram, unix.ETH_P_ALL, &packet.Config{Filter: filter})
	if err != nil {
		return fmt.Errorf("open a packet socket: %w", err)
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	if id.kind == incomingSYN {
		// The kernel would otherwise clone each outgoing packet for the filter. Linux before 4.20 does so anyway.
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1)
		})
	}
	t.sockets[id] = &tapSocket{Conn: conn, filter: filter}
	t.readers.Go(func() {
		readBatch := func(fd uintptr) bool { return t.readBatch(id, int(fd)) }
		for raw.Read(readBatch) == nil { // until the socket is closed
			time.Sleep(batchInterval)
		}
	})
	return nil
}

// readBatch reads the packets that are waiting at a socket, and reports whether there were any.
func (t *Tap) readBatch(id tapID, fd int) bool {
	var buf [maxHeaders]byte
	for count := range batchSize {
		n, err := unix.Read(fd, buf[:])
		if errors.Is(err, unix.EAGAIN) {
			return count > 0
		}
		if err == nil { // ENETDOWN is reported once each time that the NIC goes down
			t.record(id, buf[:n])
		}
	}
	return true
}

// record queues a packet for Take.
func (t *Tap) record(id tapID, headers []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	seen := &t.traffic
	switch id.kind {
	case incomingSYN:
		if segment, ok := tcpip.Parse(headers); ok && len(seen.SYNs) < maxQueued {
			seen.SYNs = append(seen.SYNs, health.ClientSYN{Segment: segment, NIC: id.nic})
		}
	case outgoingAnswer:
		if segment, ok := tcpip.Parse(headers); ok && len(seen.Answers) < maxQueued {
			seen.Answers = append(seen.Answers, segment)
		}
	case outgoingPayload:
		if vip, ok := tcpip.Source(headers); ok && len(seen.Payload) < maxQueued {
			seen.Payload = append(seen.Payload, vip)
		}
	}
}
