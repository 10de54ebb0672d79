// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// monitorInterval is the interval between requests on a monitored connection.
const monitorInterval = 300 * time.Millisecond

// connMonitor holds a connection from client1 to each announced VIP of the scenario's Services. It records those that
// break while their Pod and their Service still exist.
type connMonitor struct {
	kube      kubernetes.Interface
	namespace string
	dial      func(ctx context.Context, to netip.AddrPort) (net.Conn, error)
	cancel    context.CancelFunc
	running   sync.WaitGroup

	mu     sync.Mutex // guards what follows
	conns  map[netip.Addr]*monitoredConn
	exempt exemption
	broken []error
}

// exemption lists the VIPs whose connections may break, and are therefore not monitored.
type exemption struct {
	all  bool
	vips []netip.Addr
}

func (e exemption) covers(vip netip.Addr) bool { return e.all || slices.Contains(e.vips, vip) }

// monitoredConn is the connection to one VIP.
type monitoredConn struct {
	cancel context.CancelFunc
	// lastSuccess is when the latest request that got a response was sent.
	lastSuccess time.Time
}

// startMonitor starts the connMonitor of the scenario.
func (s *session) startMonitor() {
	dial := func(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
		d := net.Dialer{Timeout: 2 * time.Second, LocalAddr: &net.TCPAddr{Port: s.sourcePort()}}
		return s.cluster.Dial(ctx, defaultClient, &d, to.String())
	}
	ctx, cancel := context.WithCancel(s.ctx)
	m := &connMonitor{
		kube:      s.cluster.Kube,
		namespace: s.name,
		dial:      dial,
		cancel:    cancel,
		conns:     map[netip.Addr]*monitoredConn{},
	}
	client := s.cluster.Kube.CoreV1().RESTClient()
	source := cache.NewListWatchFromClient(client, "services", s.name, fields.Everything())
	services := cache.NewSharedInformer(source, &corev1.Service{}, 0)
	m.running.Go(func() { services.RunWithContext(ctx) })
	m.running.Go(func() {
		for wait.Sleep(ctx, monitorInterval) == nil {
			m.reconcile(ctx, services.GetStore().List())
		}
	})
	s.monitor = m
}

// reconcile connects to the VIPs that are announced, and disconnects from those that no Service has any more.
func (m *connMonitor) reconcile(ctx context.Context, services []any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	present := map[netip.Addr]bool{}
	for _, obj := range services {
		svc := obj.(*corev1.Service)
		port, hasTCP := firstTCPPort(svc)
		reachable := hasTCP && meta.IsStatusConditionTrue(svc.Status.Conditions, harness.AnnouncedCondition)
		for _, ingress := range svc.Status.LoadBalancer.Ingress {
			vip, err := netip.ParseAddr(ingress.IP)
			if err != nil {
				continue
			}
			present[vip] = true
			if !reachable || m.conns[vip] != nil || m.exempt.covers(vip) {
				continue
			}
			ctx, cancel := context.WithCancel(ctx)
			c := &monitoredConn{cancel: cancel}
			m.conns[vip] = c
			m.running.Go(func() { m.stayConnected(ctx, c, netip.AddrPortFrom(vip, port)) })
		}
	}
	m.drop(func(vip netip.Addr) bool { return !present[vip] })
}

func firstTCPPort(svc *corev1.Service) (uint16, bool) {
	for _, p := range svc.Spec.Ports {
		if p.Protocol == corev1.ProtocolTCP {
			return uint16(p.Port), true
		}
	}
	return 0, false
}

// drop closes the connections to the VIPs that which selects. The caller holds mu.
func (m *connMonitor) drop(which func(netip.Addr) bool) {
	for vip, c := range m.conns {
		if which(vip) {
			c.cancel()
			delete(m.conns, vip)
		}
	}
}

// stayConnected connects repeatedly until ctx is done, and records each connection that breaks.
func (m *connMonitor) stayConnected(ctx context.Context, c *monitoredConn, to netip.AddrPort) {
	for ; ctx.Err() == nil; _ = wait.Sleep(ctx, time.Second) {
		pod, err := m.useConnection(ctx, c, to)
		if pod == "" || ctx.Err() != nil {
			continue
		}
		at := time.Now().Format("15:04:05.000")
		if m.podDeleted(ctx, pod) || m.vipReleased(ctx, to.Addr()) || ctx.Err() != nil {
			continue
		}
		err = fmt.Errorf("the connection to %v broke at %s, and no allow-disconnect covers it: %w", to, at, err)
		m.mu.Lock()
		m.broken = append(m.broken, err)
		m.mu.Unlock()
	}
}

// podDeleted reports whether the Pod is known to be gone or terminating.
func (m *connMonitor) podDeleted(ctx context.Context, name string) bool {
	pod, err := m.kube.CoreV1().Pods(m.namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return apierrors.IsNotFound(err)
	}
	return pod.DeletionTimestamp != nil
}

// vipReleased reports whether it is known that no Service has the VIP any more. It asks the API server, because
// kube-proxy may have removed its rules before reconcile has noticed.
func (m *connMonitor) vipReleased(ctx context.Context, vip netip.Addr) bool {
	services, err := m.kube.CoreV1().Services(m.namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return false
	}
	for _, svc := range services.Items {
		for _, ingress := range svc.Status.LoadBalancer.Ingress {
			if ip, _ := netip.ParseAddr(ingress.IP); ip == vip {
				return false
			}
		}
	}
	return true
}

// useConnection sends requests on one connection until it ends, and returns the Pod that has responded, if any. There
// is no timeout: a connection that hangs has not ended.
func (m *connMonitor) useConnection(ctx context.Context, c *monitoredConn, to netip.AddrPort) (pod string, err error) {
	conn, err := m.dial(ctx, to)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	in := bufio.NewReader(conn)
	for {
		sent := time.Now()
		_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: held\r\n\r\n") // the read reports an error, too
		response, err := http.ReadResponse(in, nil)
		if err != nil {
			return pod, err
		}
		body, _ := io.ReadAll(response.Body)
		name, parseErr := harness.RespondingPod(string(body))
		if err := response.Body.Close(); err == nil && parseErr == nil {
			pod = name
		}
		m.mu.Lock()
		c.lastSuccess = sent
		m.mu.Unlock()
		if err := wait.Sleep(ctx, monitorInterval); err != nil {
			return pod, err
		}
	}
}

// setExemption replaces the exemption, closes the connections that the new one covers, and returns the previous one.
func (m *connMonitor) setExemption(e exemption) exemption {
	m.mu.Lock()
	defer m.mu.Unlock()
	previous := m.exempt
	m.exempt = e
	m.drop(e.covers)
	return previous
}

// respondedSince returns an error unless each of the VIPs has responded to a request that was sent after t.
func (m *connMonitor) respondedSince(t time.Time, vips []netip.Addr) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, vip := range vips {
		if c := m.conns[vip]; c == nil || c.lastSuccess.Before(t) {
			return fmt.Errorf("no response on a connection to %v", vip)
		}
	}
	return nil
}

// brokenSoFar returns an error for the connections that have broken, or nil.
func (m *connMonitor) brokenSoFar() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return errors.Join(m.broken...)
}

// stop closes all connections, and returns an error for those that broke before.
func (m *connMonitor) stop() error {
	m.cancel()
	m.running.Wait()
	return m.brokenSoFar()
}
