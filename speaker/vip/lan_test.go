// SPDX-License-Identifier: Apache-2.0

//go:build linux

package vip

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/controlplane"
	"github.com/heraldlb/herald/internal/driver/localapi"
	"github.com/heraldlb/herald/internal/testing/netns"
)

// configVariable makes the test binary act as speaker vip: each node needs a process in its own namespace.
const configVariable = "HERALD_TEST_VIP"

func TestMain(m *testing.M) {
	if text := os.Getenv(configVariable); text != "" {
		var cfg controlplane.Config
		fmt.Println(json.Unmarshal([]byte(text), &cfg), Run(context.Background(), cfg, slog.Default()))
		os.Exit(1)
	}
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

var addresses = []netip.Addr{netip.MustParseAddr("192.0.2.9"), netip.MustParseAddr("2001:db8::9")}

// lan is a switch with hosts.
type lan struct {
	t   *testing.T
	ns  *netns.NS
	cfg controlplane.Config
}

// host is on the lan, or is a Pod.
type host struct {
	*lan
	name   string
	ns     *netns.NS
	cmd    *exec.Cmd
	server *httptest.Server
	hangs  atomic.Bool
	// frozen is locked while the API server is paused. Only the kernel accepts connections then.
	frozen sync.RWMutex
}

func newLAN(t *testing.T) *lan {
	t.Helper()
	netns.RequirePacketRewriting(t)
	l := &lan{t: t, ns: netns.New(t)}
	l.cfg = controlplane.Config{
		Addresses:     addresses,
		Port:          controlplane.DefaultPort,
		APIPort:       controlplane.DefaultAPIPort,
		NodePorts:     controlplane.DefaultNodePorts(),
		KeyFile:       l.key("right"),
		FailoverAfter: 2 * time.Second,
	}
	return l
}

func (l *lan) key(word string) string {
	path := filepath.Join(l.t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(strings.Repeat(word, 4)), 0o600); err != nil {
		l.t.Fatal(err)
	}
	return path
}

// hosts connects hosts with these last parts of their addresses.
func (l *lan) hosts(numbers ...int) (all []*host) {
	var ports []string
	for _, n := range numbers {
		m := &host{lan: l, name: fmt.Sprint("m", n), ns: netns.New(l.t)}
		netns.Veth(l.t, l.ns, m.name, m.ns, "eth0")
		m.ns.Up(l.t, "lo")
		m.ns.AddAddr(l.t, "eth0", netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/24", n)))
		m.ns.AddAddr(l.t, "eth0", netip.MustParsePrefix(fmt.Sprintf("2001:db8::%d/64", n)))
		all = append(all, m)
		ports = append(ports, m.name)
	}
	l.ns.Bridge(l.t, "switch", ports...)
	return all
}

// pod gives a host a Pod. Only IPv4 works there, and others reach it through the host.
func (m *host) pod(others ...*host) *host {
	p := &host{lan: m.lan, name: "the Pod of " + m.name, ns: netns.New(m.t)}
	subnet := "10.0." + m.name[1:]
	netns.Veth(m.t, m.ns, "veth0", p.ns, "eth0")
	m.ns.Sysctl(m.t, "net/ipv4/ip_forward", "1")
	m.ns.AddAddr(m.t, "veth0", netip.MustParsePrefix(subnet+".1/24"))
	p.ns.AddAddr(m.t, "eth0", netip.MustParsePrefix(subnet+".2/24"))
	p.ns.AddRoute(m.t, "eth0", netip.MustParsePrefix("0.0.0.0/0"), netip.MustParseAddr(subnet+".1"))
	for _, other := range others {
		other.ns.AddRoute(
			m.t,
			"eth0",
			netip.MustParsePrefix(subnet+".0/24"),
			netip.MustParseAddr("192.0.2."+m.name[1:]),
		)
	}
	return p
}

// start starts speaker vip. It ends with the test.
func (m *host) start(cfg controlplane.Config) {
	self, err1 := os.Executable()
	text, err2 := json.Marshal(cfg)
	if err := errors.Join(err1, err2); err != nil {
		m.t.Fatal(err)
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(m.t.Context(), self)
	cmd.Env = []string{configVariable + "=" + string(text), "GORACE=halt_on_error=1"}
	cmd.Stdout = &out
	cmd.Stderr = &out
	m.ns.Do(m.t, cmd.Start)
	m.cmd = cmd
	m.t.Cleanup(func() {
		_ = cmd.Wait()
		if m.t.Failed() || cmd.ProcessState.Exited() {
			m.t.Errorf("%s: %v\n%s", m.name, cmd.ProcessState, out.String())
		}
	})
}

// listen starts what stands for an API server. It answers with the name of the host. At /watch, it then stays silent.
func (m *host) listen() {
	m.server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m.hangs.Load() {
			<-r.Context().Done()
		}
		_, _ = io.WriteString(w, m.name)
		if r.URL.Path == "/watch" {
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}
	}))
	m.server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
	_ = m.server.Listener.Close()
	m.ns.Do(m.t, func() (err error) {
		m.server.Listener, err = (&net.ListenConfig{KeepAlive: -1}).Listen(m.t.Context(), "tcp", ":6443")
		return err
	})
	m.server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		m.frozen.RLock()
		defer m.frozen.RUnlock()
		return m.server.TLS, nil
	}}
	m.server.StartTLS()
	m.t.Cleanup(m.unlisten)
}

// freeze pauses speaker vip and the TLS handshakes of the API server, until thaw is called.
func (m *host) freeze() (thaw func()) {
	m.frozen.Lock()
	_ = m.cmd.Process.Signal(syscall.SIGSTOP)
	thaw = sync.OnceFunc(func() {
		m.frozen.Unlock()
		_ = m.cmd.Process.Signal(syscall.SIGCONT)
	})
	m.t.Cleanup(thaw)
	return thaw
}

func (m *host) unlisten() { _ = m.server.Config.Close() }

// open connects to an address, and returns the name of the server and the connection. It sends no keep-alives.
func (m *host) open(to netip.Addr, path string) (server string, conn net.Conn, err error) {
	m.ns.Do(m.t, func() error {
		conn, err = (&net.Dialer{Timeout: time.Second, KeepAlive: -1}).DialContext(
			m.t.Context(),
			"tcp",
			netip.AddrPortFrom(to, 6443).String(),
		)
		return nil
	})
	if err != nil {
		return "", nil, err
	}
	raw := conn
	m.t.Cleanup(func() { _ = raw.Close() })
	conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // the certificate of httptest
	_ = conn.SetDeadline(time.Now().Add(2 * time.Second))
	_, _ = fmt.Fprintf(conn, "GET %s HTTP/1.0\r\n\r\n", path)
	buf := make([]byte, 1024)
	n, err := conn.Read(buf)
	_, server, _ = strings.Cut(string(buf[:n]), "\r\n\r\n")
	if server != "" {
		err = nil
	}
	return server, conn, err
}

// reaches waits until clients reach a server, and returns their watches, by a description.
func reaches(server *host, clients ...*host) map[string]net.Conn {
	server.t.Helper()
	watches := map[string]net.Conn{}
	for _, c := range clients {
		for _, to := range c.cfg.Addresses {
			if what := fmt.Sprint(c.name, " to ", to); to.Is4() || !strings.Contains(c.name, "Pod") {
				netns.Eventually(c.t, func() error {
					got, conn, err := c.open(to, "/watch")
					watches[what] = conn
					if got != server.name {
						return fmt.Errorf("%s: reaches %q, want %s: %w", what, got, server.name, err)
					}
					return nil
				})
			}
		}
	}
	return watches
}

// expectReset checks that watches are reset, although they only read.
func expectReset(t *testing.T, watches map[string]net.Conn) {
	t.Helper()
	deadline := time.Now().Add(netns.Timeout)
	for what, conn := range watches {
		_ = conn.SetDeadline(deadline)
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: got %v, want a reset", what, err)
		}
	}
}

// await waits for a status.
func (m *host) await(what string, check func(*controlplane.Status) bool) {
	m.t.Helper()
	netns.Eventually(m.t, func() (err error) {
		var s controlplane.Status
		m.ns.Do(m.t, func() error { s, err = localapi.Query(m.t.Context(), nil); return nil })
		if err != nil || !check(&s) {
			return fmt.Errorf("%s: not %s: %+v: %w", m.name, what, s, err)
		}
		return nil
	})
}

func (m *host) awaitProblem(text string) {
	m.t.Helper()
	m.await("a problem with "+text, func(s *controlplane.Status) bool { return strings.Contains(s.Problem(), text) })
}
