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
	"github.com/heraldlb/herald/internal/core/ipspan"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/table"
	"github.com/heraldlb/herald/internal/core/tcpip"
	"github.com/heraldlb/herald/internal/latest"
)

const (
	// Each socket is read at most once in batchInterval, and then for at most batchSize packets. The kernel drops the
	// rest, so a flood costs no more than 1,000 packets a second.
	batchInterval = 50 * time.Millisecond
	batchSize     = 50
	// maxQueued is the number of SYNs that may wait for Take.
	maxQueued = 1024
	// maxHeaders is how many bytes of a packet are read: enough for the longest IPv4 header, and a TCP header.
	maxHeaders = 80
)

// TapConfig is the desired state of a Tap.
type TapConfig struct {
	// NICs are the indexes of the NICs on which to watch for SYNs to VIPs.
	NICs []int
	// MACs are the node's own addresses. A SYN counts if it is sent to one of them, or to the NIC on which it arrives.
	// There may be at most 253, which is how far a filter can jump.
	MACs []l2.MAC
	VIPs table.Map[netip.Addr, bool]
}

// Tap reads the SYNs of clients, with packet sockets whose filters run in the kernel. Package health takes a
// retransmitted SYN as a sign that the client got no answer. It sends nothing, and needs CAP_NET_RAW. Its methods are
// safe for concurrent use.
type Tap struct {
	log     *slog.Logger
	configs latest.Value[TapConfig]

	mu      sync.Mutex // guards traffic
	traffic health.Traffic

	// The rest belongs to the goroutine of Run.
	sockets map[int]*tapSocket // by the index of the NIC
	readers sync.WaitGroup
	vips    table.Map[netip.Addr, bool] // of the last configuration
	cover   ipspan.Cover                // of vips
}

// tapSocket is a packet socket with its current filter.
type tapSocket struct {
	*packet.Conn
	filter []bpf.RawInstruction
}

// NewTap returns a Tap. It does nothing until Run.
func NewTap(log *slog.Logger) *Tap {
	return &Tap{
		log:     log,
		configs: latest.New[TapConfig](),
		sockets: map[int]*tapSocket{},
		cover:   ipspan.Cover{Limit: maxSpans},
	}
}

// Set replaces the desired state, which the caller must not modify afterwards. It does not block.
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
	for c := range cfg.VIPs.Since(t.vips) {
		t.cover.Update(c.Key, c.After)
	}
	t.vips = cfg.VIPs
	wanted := map[int][]bpf.RawInstruction{}
	if cfg.VIPs.Len() > 0 {
		filter := tapFilter(t.cover.Spans(), cfg.MACs)
		for _, nic := range cfg.NICs {
			wanted[nic] = filter
		}
	}
	for nic, filter := range wanted { // in any order
		if err := t.ensure(nic, filter); err != nil && !errors.Is(err, unix.ENODEV) {
			t.log.Warn("cannot watch clients (the speaker needs the NET_RAW capability)", "error", err)
		}
	}
	for nic, socket := range t.sockets { // in any order
		if wanted[nic] == nil {
			delete(t.sockets, nic)
			_ = socket.Close()
		}
	}
}

// ensure opens a socket, or replaces its filter.
func (t *Tap) ensure(nic int, filter []bpf.RawInstruction) error {
	if socket := t.sockets[nic]; socket != nil {
		if slices.Equal(socket.filter, filter) {
			return nil
		}
		socket.filter = filter
		return socket.SetBPF(filter)
	}
	// ETH_P_ALL sees a packet before tc does, where an eBPF data plane may redirect it.
	iface := &net.Interface{Index: nic}
	conn, err := packet.Listen(iface, packet.Datagram, unix.ETH_P_ALL, &packet.Config{Filter: filter})
	if err != nil {
		return fmt.Errorf("open a packet socket: %w", err)
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return errors.Join(err, conn.Close())
	}
	// The kernel would otherwise clone each outgoing packet for the filter. Linux before 4.20 does so anyway.
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1)
	})
	t.sockets[nic] = &tapSocket{Conn: conn, filter: filter}
	t.readers.Go(func() {
		readBatch := func(fd uintptr) bool { return t.readBatch(nic, int(fd)) }
		for raw.Read(readBatch) == nil { // until the socket is closed
			t.recordDrops(conn)
			time.Sleep(batchInterval)
		}
	})
	return nil
}

// readBatch reads the packets that are waiting at a socket, and reports whether there were any.
func (t *Tap) readBatch(nic int, fd int) bool {
	var buf [maxHeaders]byte
	for count := range batchSize {
		n, err := unix.Read(fd, buf[:])
		if errors.Is(err, unix.EAGAIN) {
			return count > 0
		}
		if err == nil { // ENETDOWN is reported once each time that the NIC goes down
			t.record(nic, buf[:n])
		}
	}
	return true
}

// record queues a SYN for Take.
func (t *Tap) record(nic int, headers []byte) {
	segment, ok := tcpip.Parse(headers)
	if !ok {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.traffic.SYNs) == maxQueued {
		t.traffic.Skipped++
		return
	}
	t.traffic.SYNs = append(t.traffic.SYNs, health.SYN{Segment: segment, NIC: nic, At: time.Now()})
}

// recordDrops counts the SYNs that the kernel has dropped at a socket since the last call.
func (t *Tap) recordDrops(conn *packet.Conn) {
	stats, err := conn.Stats()
	if err != nil {
		return // the socket is closed
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.traffic.Skipped += uint64(stats.Drops)
}
