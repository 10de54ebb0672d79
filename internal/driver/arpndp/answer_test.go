// SPDX-License-Identifier: Apache-2.0

//go:build linux

package arpndp

import (
	"errors"
	"log/slog"
	"math"
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/ipspan"
	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// answering returns a driver without sockets that owns n addresses of each family, and the requests for the last ones.
func answering(n int) (d *Driver, requests [][]byte) {
	d = New(silent(), slog.New(slog.DiscardHandler))
	l := l2.Interface{Name: "eth0", Index: 7, MAC: l2.MAC{2, 0, 0, 0, 0, 1}}
	var ips []netip.Addr
	for i := range n {
		ips = append(ips, scattered4(i), scattered6(i))
	}
	d.set(own(l, ips...))
	d.Lease(time.Now().Add(time.Hour))
	last4 := scattered4(n - 1)
	last6 := scattered6(n - 1)
	ndp := ndpFrame(last6, far6.Addr())
	copy(ndp, l.MAC[:])
	return d, [][]byte{arpFrame(last4, far4.Addr()), ndp}
}

// Two apart, so that no two of them are in one span of the filter.
func scattered4(i int) netip.Addr { return ipv4(0x0a00_0000 + 2*uint32(i)) }
func scattered6(i int) netip.Addr { return ipv6(0x0a00_0000 + 2*uint32(i)) }

// TestAnswerCost: an answer costs the same whether this node has ten addresses or 20,000. Of many runs the fastest
// counts, which a busy host does not change.
func TestAnswerCost(t *testing.T) { //nolint:paralleltest // it measures time
	cost := func(n int) time.Duration {
		d, requests := answering(n)
		best := time.Duration(math.MaxInt64)
		for range 200 {
			begun := time.Now()
			for range 100 {
				for _, q := range requests {
					d.answer(7, q)
				}
			}
			best = min(best, time.Since(begun)/200)
		}
		return best
	}
	few := cost(10)
	many := cost(10_000)
	t.Logf("with 20 addresses %v, with 20,000 %v", few, many)
	if many > 4*few {
		t.Errorf("an answer takes %v with 20 addresses, %v with 20,000", few, many)
	}
}

// TestFilterCost counts the instructions that the kernel runs for one packet, whatever the number of addresses.
func TestFilterCost(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 64, 10_000} {
		var values []uint32
		for i := range n {
			values = append(values, ipspan.Tail(scattered4(i)))
		}
		spans := spansOf(values)
		programs := map[int][]bpf.Instruction{unix.ETH_P_ARP: filterARP(spans), unix.ETH_P_IPV6: filterNDP(spans)}
		for protocol, program := range programs {
			worst := 0
			values := []uint32{0, spans[0].Low, spans[len(spans)/2].Low, spans[len(spans)-1].High, math.MaxUint32}
			for _, at := range values {
				worst = max(worst, steps(t, program, at))
			}
			// Eight to come to the address, then twice a load and two for each span, and the verdict.
			if worst > 27 {
				t.Errorf("protocol %#x with %d addresses: %d instructions run", protocol, n, worst)
			}
		}
	}
}

// steps counts the instructions on the longest path through the program for one value in place of both addresses. It
// follows the jumps; all checks of the packet's kind before are taken to succeed.
func steps(t *testing.T, program []bpf.Instruction, value uint32) int {
	t.Helper()
	count := 0
	at := slices.IndexFunc(program, func(ins bpf.Instruction) bool {
		load, ok := ins.(bpf.LoadAbsolute)
		return ok && (load.Off == 38 || load.Off == 74)
	})
	count += at
	for ; at < len(program); at++ {
		count++
		switch ins := program[at].(type) {
		case bpf.RetConstant:
			return count
		case bpf.JumpIf:
			holds := map[bpf.JumpTest]bool{
				bpf.JumpLessThan: value < ins.Val, bpf.JumpGreaterThan: value > ins.Val,
				bpf.JumpGreaterOrEqual: value >= ins.Val,
			}[ins.Cond]
			if holds {
				at += int(ins.SkipTrue)
			} else {
				at += int(ins.SkipFalse)
			}
		}
	}
	t.Fatal("the program has no end")
	return 0
}

// TestLinkProbe: a driver without VIPs receives a link probe, and the prober gets the reply, although the kernel
// has no IPv6 on the interface.
func TestLinkProbe(t *testing.T) {
	t.Parallel()
	host, far := vethPair(t, "noip0")
	host.Sysctl(t, "net/ipv6/conf/noip0/disable_ipv6", "1")
	nic := localInterface(t, "noip0")
	d := running(t, silent())
	d.Set(l2.Desired{ProbeInterfaces: []int{nic.Index}})
	w := newWire(t, far, ip6)
	target := l2.LinkLocal(nic.MAC)
	probe := l2.NewRequest(l2.Interface{MAC: w.mac}, netip.Addr{}, target, nic.MAC)
	var received l2.Packet
	netns.Eventually(t, func() error {
		w.send(t, probe)
		select {
		case received = <-d.Received():
			return nil
		default:
			return errors.New("the driver has not received the probe")
		}
	})
	d.SendProbe(received.LinkProbeReply())
	reply, _ := w.receive(t, l2.Advertisement)
	if ip, mac := reply.Claim(); ip != target || mac != nic.MAC || !reply.IsUnicastReply() {
		t.Errorf("the reply is %+v", reply)
	}
}
