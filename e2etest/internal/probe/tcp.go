// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// TCP keeps opening independent connections to one or more addresses, round-robin, and records when each is accepted. A
// VIP accepts nothing by itself, so an accepted connection has reached a Pod.
type TCP struct {
	targets []netip.AddrPort
	every   time.Duration
	timeout time.Duration
	do      func(func() error) error

	mu                  sync.Mutex  // guards what follows
	answers             []time.Time // when connections were accepted, in order
	tried               int
	refused             int
	failed              int // refused, or timed out
	resetAfterHandshake int
	good                []time.Time // when the accepted connections were begun
	bad                 []time.Time // when the failed connections were begun
	lastBad             time.Time
}

// connectTimeout is how long a connection may take. It is short of the first retransmission of a SYN (1 s), so that an
// answer always belongs to a packet that was sent just before.
const connectTimeout = 500 * time.Millisecond

// NewTCP returns a prober that opens a connection every so often. do runs a function on a thread of the
// network namespace to probe from.
func NewTCP(target netip.AddrPort, every time.Duration, do func(func() error) error, more ...netip.AddrPort) *TCP {
	return &TCP{targets: append([]netip.AddrPort{target}, more...), every: every, timeout: connectTimeout, do: do}
}

// NewClients returns a prober that behaves like ordinary clients: it opens five connections a second, and lets each
// retransmit its SYN for five seconds.
func NewClients(target netip.AddrPort, do func(func() error) error) *TCP {
	return &TCP{targets: []netip.AddrPort{target}, every: 200 * time.Millisecond, timeout: 5 * time.Second, do: do}
}

// Counts returns how many connections were started, accepted and refused.
func (p *TCP) Counts() (tried, accepted, refused int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tried, len(p.answers), p.refused
}

// Run probes until ctx is done. It occupies one thread, and waits for all its connections at once with epoll: while
// nobody answers, a hundred of them are open.
func (p *TCP) Run(ctx context.Context) error {
	return p.do(func() error {
		ep, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
		if err != nil {
			return os.NewSyscallError("epoll_create", err)
		}
		defer unix.Close(ep)
		open := map[int]time.Time{} // socket -> begun
		defer func() {
			for fd := range open {
				_ = unix.Close(fd)
			}
		}()
		events := make([]unix.EpollEvent, 64)
		// The previous prober may have used the port of this interval.
		for next := time.Now().Add(p.every); ctx.Err() == nil; {
			now := time.Now()
			if !now.Before(next) {
				next = later(next.Add(p.every), now)
				if err := p.begin(ep, open, now, sourcePort(next, p.every)); err != nil {
					return err
				}
			}
			wait := max(time.Until(next)+time.Millisecond-1, 0) / time.Millisecond // rounded up: no spinning
			n, err := unix.EpollWait(ep, events, int(wait))
			if err != nil && !errors.Is(err, unix.EINTR) {
				return os.NewSyscallError("epoll_wait", err)
			}
			p.finish(ep, open, events[:max(n, 0)], time.Now())
			// Do not use the current time: if this thread stalled after EpollWait, it has missed responses.
			p.expire(ep, open, now)
		}
		return nil
	})
}

// later returns the later of two times.
func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// sourcePort returns the source port for a point in time. Each interval has the next port.
//
// The kernel would reuse ports within seconds. But a node keeps an unanswered connection in conntrack for two minutes,
// and sends new connections from that port to the same Pod, even if the Pod is gone. With an interval of 5 ms, a port
// is used again after 158 s, also by a later prober. Other programs get higher ports (ip_local_port_range).
func sourcePort(at time.Time, every time.Duration) uint16 {
	const first, end = 1024, 32768
	return uint16(first + at.UnixNano()/int64(every)%(end-first))
}

func (p *TCP) begin(ep int, open map[int]time.Time, now time.Time, port uint16) error {
	target := p.targets[p.tried%len(p.targets)] // only this goroutine changes tried
	family := unix.AF_INET6
	var from unix.Sockaddr = &unix.SockaddrInet6{Port: int(port)}
	var to unix.Sockaddr = &unix.SockaddrInet6{Port: int(target.Port()), Addr: target.Addr().As16()}
	if target.Addr().Is4() {
		family = unix.AF_INET
		from = &unix.SockaddrInet4{Port: int(port)}
		to = &unix.SockaddrInet4{Port: int(target.Port()), Addr: target.Addr().As4()}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	// Closing resets the connection: no port stays in TIME_WAIT, however many there were.
	if err := unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}); err != nil {
		_ = unix.Close(fd)
		return os.NewSyscallError("setsockopt SO_LINGER", err)
	}
	_ = unix.Bind(fd, from) // if the port is in use, the kernel chooses another one
	p.mu.Lock()
	p.tried++
	p.mu.Unlock()
	if err := unix.Connect(fd, to); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		p.fail(now)
		return unix.Close(fd) // no route or no neighbour right now: that is an answer missing, not a failure to probe
	}
	open[fd] = time.Now()
	ev := unix.EpollEvent{Events: unix.EPOLLOUT, Fd: int32(fd)}
	if err := unix.EpollCtl(ep, unix.EPOLL_CTL_ADD, fd, &ev); err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}
	return nil
}

func (p *TCP) fail(begun time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failedAt(begun)
}

// failedAt counts a connection that failed; p.mu is held.
func (p *TCP) failedAt(begun time.Time) {
	p.failed++
	p.bad = append(p.bad, begun)
	p.lastBad = later(begun, p.lastBad)
}

// Line draws a timeline with one character per step: '.' if all connections were accepted, and 'x' otherwise.
func (p *TCP) Line(since time.Time, step time.Duration) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var line []byte
	draw := func(all []time.Time, c byte) {
		for _, begun := range all {
			i := int(begun.Sub(since) / step)
			if begun.Before(since) {
				continue
			}
			for len(line) <= i {
				line = append(line, '.')
			}
			line[i] = c
		}
	}
	draw(p.good, '.')
	draw(p.bad, 'x')
	return string(line)
}

// Stable reports whether the last n connections after a moment, or more, were all accepted, and when the first of them
// was started. Connections of the last half second do not count: some of them may still fail.
func (p *TCP) Stable(after time.Time, n int) (since time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := time.Now().Add(-p.timeout)
	after = later(after, p.lastBad)
	row := 0
	for _, begun := range p.good {
		if begun.After(after) && begun.Before(known) {
			row++
			if row == 1 || begun.Before(since) {
				since = begun
			}
		}
	}
	return since, row >= n
}

// Failed returns how many connections were refused, or not accepted in time. Those still open when Run ended do not
// count.
func (p *TCP) Failed() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failed
}

// Failures returns when the failed connections were started, in order.
func (p *TCP) Failures() []time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.SortedFunc(slices.Values(p.bad), time.Time.Compare)
}

// ResetAfterHandshake returns the number of connections that were accepted and then reset immediately. This happens
// when a VIP moves mid-handshake, so that the next packet reaches a node that does not know the connection.
func (p *TCP) ResetAfterHandshake() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.resetAfterHandshake
}

func (p *TCP) finish(ep int, open map[int]time.Time, events []unix.EpollEvent, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ev := range events {
		fd := int(ev.Fd)
		code, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
		switch {
		case err == nil && code == 0:
			p.answers = append(p.answers, now)
			p.good = append(p.good, open[fd])
		case err == nil && code == int(unix.ECONNRESET):
			// A reset before the handshake would be ECONNREFUSED, so this connection was accepted.
			p.answers = append(p.answers, now)
			p.good = append(p.good, open[fd])
			p.resetAfterHandshake++
		case code == int(unix.ECONNREFUSED):
			p.refused++
			p.failedAt(open[fd])
		default:
			p.failedAt(open[fd])
		}
		forget(ep, open, fd)
	}
}

// forget closes a connection. It explicitly removes the socket from epoll, because a child process between fork and
// exec may hold a copy, which would keep generating events.
func forget(ep int, open map[int]time.Time, fd int) {
	delete(open, fd)
	_ = unix.EpollCtl(ep, unix.EPOLL_CTL_DEL, fd, nil)
	_ = unix.Close(fd)
}

func (p *TCP) expire(ep int, open map[int]time.Time, now time.Time) {
	for fd, begun := range open {
		if now.Sub(begun) > p.timeout {
			p.fail(begun)
			forget(ep, open, fd)
		}
	}
}

// Session is a TCP prober that is running.
type Session struct {
	*TCP
	ctx  context.Context // ends with the prober
	stop context.CancelCauseFunc
	done chan error
}

// Start begins to probe in the background.
func Start(ctx context.Context, p *TCP) *Session {
	s := &Session{TCP: p, done: make(chan error, 1)}
	s.ctx, s.stop = context.WithCancelCause(ctx)
	go func() {
		err := p.Run(s.ctx)
		s.stop(err)
		s.done <- err
	}()
	return s
}

// WaitAnswers waits until n more connections were accepted.
func (s *Session) WaitAnswers(ctx context.Context, n int) error {
	_, before, _ := s.Counts()
	return s.until(ctx, 5*time.Millisecond, func() bool {
		_, accepted, _ := s.Counts()
		return accepted >= before+n
	})
}

// WaitStable waits for n consecutive accepted connections after a given time, and returns when the first one started.
func (s *Session) WaitStable(ctx context.Context, after time.Time, n int) (since time.Time, err error) {
	err = s.until(ctx, 50*time.Millisecond, func() (ok bool) {
		since, ok = s.Stable(after, n)
		return ok
	})
	if err != nil {
		return time.Time{}, fmt.Errorf("waiting for %d consecutive accepted connections: %w", n, err)
	}
	return since, nil
}

func (s *Session) until(ctx context.Context, pause time.Duration, ok func() bool) error {
	for !ok() {
		if err := cmp.Or(context.Cause(s.ctx), wait.Sleep(ctx, pause)); err != nil {
			tried, accepted, refused := s.Counts()
			return fmt.Errorf("%v: of %d connections %d were accepted and %d refused: %w", s.targets, tried, accepted,
				refused, err)
		}
	}
	return nil
}

// Stop ends the probing.
func (s *Session) Stop() error {
	s.stop(nil)
	return <-s.done
}

// Longest returns the longest gap so far.
func (p *TCP) Longest() Gap {
	p.mu.Lock()
	defer p.mu.Unlock()
	return LongestGap(p.answers)
}
