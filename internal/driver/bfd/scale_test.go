// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bfd

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/internal/core/bgp/bfd"
	"github.com/heraldlb/herald/internal/testing/netns"
)

const envMany = "HERALD_TEST_BFD_MANY"

// manySpec is what both ends of TestManySessions do.
type manySpec struct {
	Sessions int
	Interval time.Duration
	Packets  uint64 // that each session must receive; more than multiplier
	Far      bool
}

// manyResult is what one end says about the time in which the packets came.
type manyResult struct {
	Up, Failed     int
	Behind         int // sessions that have not received enough packets
	Sent, Received uint64
	CPU            time.Duration
	Failures       []string // the first ones, with when they came
}

// local is the address of one end of session i.
func (m manySpec) address(far bool, i int) netip.Addr {
	third := byte(i >> 8)
	if far {
		third += 128
	}
	return netip.AddrFrom4([4]byte{10, 5, third, byte(i)})
}

func (m manySpec) desired() []bfd.Session {
	var list []bfd.Session
	for i := range m.Sessions {
		list = append(list, bfd.Session{
			Key:      bfd.Key{Peer: m.address(!m.Far, i), Source: m.address(m.Far, i)},
			Settings: settings(m.Interval),
		})
	}
	return list
}

// run holds the sessions until in ends, and then prints the result.
func (m manySpec) run(ctx context.Context, in io.Reader, out io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d := New(slog.New(slog.DiscardHandler))
	done := make(chan error, 1)
	began := time.Now()
	var list []string // of failures
	go func() {
		done <- d.Run(ctx, func(e bfd.Event) {
			if e.Kind == bfd.Failed {
				list = append(list, fmt.Sprintf("%v: %v: %v", time.Since(began), e.Key, e))
			}
		})
	}()
	d.Set(m.desired())
	first := m.await(d, 1)
	last := m.await(d, m.Packets)
	last.Sent = last.Sent - first.Sent
	last.Received = last.Received - first.Received
	last.CPU = last.CPU - first.CPU
	if _, err := fmt.Fprintln(out, "measured"); err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, in); err != nil { // the other side has measured, too
		return err
	}
	cancel()
	err := <-done
	last.Failed = len(list)
	last.Failures = list[:min(3, len(list))]
	if err == nil {
		err = json.NewEncoder(out).Encode(last)
	}
	return err
}

// await returns the result when all sessions are up and have received so many packets, or when it is too late.
func (m manySpec) await(d *Driver, packets uint64) manyResult {
	for end := time.Now().Add(netns.Timeout); ; time.Sleep(50 * ms) {
		if r := result(d, packets); (r.Up == m.Sessions && r.Behind == 0) || time.Now().After(end) {
			return r
		}
	}
}

func result(d *Driver, packets uint64) manyResult {
	var r manyResult
	for _, s := range d.State() {
		if s.Received < packets {
			r.Behind++
		}
		if s.State == bfd.Up {
			r.Up++
		}
		r.Sent += s.Sent
		r.Received += s.Received
	}
	var usage unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &usage) == nil {
		r.CPU = time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return r
}

// end is one process of TestManySessions.
type end struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Scanner
}

func newEnd(t *testing.T, ns *netns.NS, spec manySpec) *end {
	t.Helper()
	text, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	e := &end{cmd: exec.Command("/proc/self/exe", "-test.run=^TestManySessions$")}
	e.cmd.Env = append(os.Environ(), envMany+"="+string(text))
	e.cmd.Stderr = os.Stderr
	if e.in, err = e.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := e.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	e.out = bufio.NewScanner(out)
	ns.Do(t, func() error { return e.cmd.Start() })
	t.Cleanup(func() { _ = e.cmd.Process.Kill() })
	return e
}

func (e *end) line(t *testing.T) string {
	t.Helper()
	if !e.out.Scan() {
		t.Fatalf("no output: %v", e.out.Err())
	}
	return e.out.Text()
}

// TestManySessions holds 300 sessions between two processes for longer than their detection time. None goes down.
//
//nolint:paralleltest // it keeps the host busy
func TestManySessions(t *testing.T) {
	if text := os.Getenv(envMany); text != "" {
		runEnd(t, text)
		return
	}
	left := netns.New(t)
	right := netns.New(t)
	netns.Veth(t, left, "eth0", right, "eth0")
	spec := manySpec{Sessions: 300, Interval: 100 * ms, Packets: multiplier + 10}
	if text := os.Getenv("HERALD_TEST_BFD_SPEC"); text != "" { // for measurements by hand
		if err := json.Unmarshal([]byte(text), &spec); err != nil {
			t.Fatal(err)
		}
	}
	var ends [2]*end
	for i, ns := range []*netns.NS{left, right} {
		spec.Far = i == 1
		for n := range spec.Sessions {
			ns.AddAddr(t, "eth0", netip.PrefixFrom(spec.address(spec.Far, n), 16))
		}
		ends[i] = newEnd(t, ns, spec)
	}
	for _, e := range ends {
		if got := e.line(t); got != "measured" {
			t.Fatalf("said %q", got)
		}
	}
	for _, e := range ends {
		if err := e.in.Close(); err != nil {
			t.Fatal(err)
		}
	}
	for i, e := range ends {
		checkEnd(t, i, e, spec)
	}
}

// runEnd is the child process of TestManySessions. text is its manySpec in JSON.
func runEnd(t *testing.T, text string) {
	t.Helper()
	var spec manySpec
	if err := json.Unmarshal([]byte(text), &spec); err != nil {
		t.Fatal(err)
	}
	if err := spec.run(t.Context(), os.Stdin, os.Stdout); err != nil {
		t.Fatal(err)
	}
}

// checkEnd reads the result of the end with number i, and checks that all its sessions have stayed up.
func checkEnd(t *testing.T, i int, e *end, spec manySpec) {
	t.Helper()
	var r manyResult
	if err := json.Unmarshal([]byte(e.line(t)), &r); err != nil {
		t.Fatal(err)
	}
	t.Logf("end %d: %+v; %v of processor time per packet", i, r, r.CPU/time.Duration(1+r.Sent+r.Received))
	if r.Up != spec.Sessions || r.Failed != 0 {
		t.Errorf("end %d: %d of %d sessions are up, failures: %d, first %v",
			i, r.Up, spec.Sessions, r.Failed, r.Failures)
	}
	if r.Behind > 0 {
		t.Errorf("end %d: %d sessions have received fewer than %d packets", i, r.Behind, spec.Packets)
	}
}
