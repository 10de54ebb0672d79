// SPDX-License-Identifier: Apache-2.0

//go:build linux

package scenario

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

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// keeperPause is the time between two requests on a connection of the keeper.
const keeperPause = 300 * time.Millisecond

// keeper holds a connection from client1 to each announced address of the scenario's Services, and notes those that break although
// their Pod and their Service are still there.
type keeper struct {
	kube      kubernetes.Interface
	namespace string
	dial      func(ctx context.Context, to netip.AddrPort) (net.Conn, error)
	cancel    context.CancelFunc
	running   sync.WaitGroup

	mu     sync.Mutex // guards what follows
	conns  map[netip.Addr]*kept
	spared []netip.Addr // are not held; the zero address stands for all
	broken []error
}

// kept is the connection to one address.
type kept struct {
	cancel context.CancelFunc
	asked  time.Time // when the last request was sent that was answered
}

func (s *session) startKeeper() {
	dial := func(ctx context.Context, to netip.AddrPort) (conn net.Conn, err error) {
		d := net.Dialer{Timeout: 2 * time.Second, LocalAddr: &net.TCPAddr{Port: s.sourcePort()}}
		err = s.lab.Do("client1", func() (err error) {
			conn, err = d.DialContext(ctx, "tcp", to.String())
			return err
		})
		return conn, err
	}
	ctx, cancel := context.WithCancel(s.ctx)
	k := &keeper{kube: s.kube, namespace: s.name, dial: dial, cancel: cancel, conns: map[netip.Addr]*kept{}}
	services := cache.NewSharedInformer(cache.NewListWatchFromClient(s.kube.CoreV1().RESTClient(), "services", s.name, fields.Everything()), &corev1.Service{}, 0)
	k.running.Go(func() { services.RunWithContext(ctx) })
	k.running.Go(func() {
		for wait.Sleep(ctx, keeperPause) == nil {
			k.follow(ctx, services.GetStore().List())
		}
	})
	s.keeper = k
}

// follow begins to hold the addresses that are announced, and ends that for those that no Service has any more.
func (k *keeper) follow(ctx context.Context, services []any) {
	k.mu.Lock()
	defer k.mu.Unlock()
	present := map[netip.Addr]bool{}
	for _, obj := range services {
		svc := obj.(*corev1.Service)
		port := slices.IndexFunc(svc.Spec.Ports, func(p corev1.ServicePort) bool { return p.Protocol == corev1.ProtocolTCP })
		for _, in := range svc.Status.LoadBalancer.Ingress {
			ip, err := netip.ParseAddr(in.IP)
			present[ip] = true
			if err != nil || port < 0 || k.conns[ip] != nil || slices.Contains(k.spared, ip) || slices.Contains(k.spared, netip.Addr{}) ||
				!meta.IsStatusConditionTrue(svc.Status.Conditions, "heraldlb.io/Announced") {
				continue
			}
			ctx, cancel := context.WithCancel(ctx)
			c := &kept{cancel: cancel}
			k.conns[ip] = c
			k.running.Go(func() { k.keep(ctx, c, netip.AddrPortFrom(ip, uint16(svc.Spec.Ports[port].Port))) })
		}
	}
	k.drop(func(ip netip.Addr) bool { return !present[ip] })
}

// drop closes connections. The caller holds mu.
func (k *keeper) drop(which func(netip.Addr) bool) {
	for ip, c := range k.conns {
		if which(ip) {
			c.cancel()
			delete(k.conns, ip)
		}
	}
}

// keep connects again and again until ctx ends.
func (k *keeper) keep(ctx context.Context, c *kept, to netip.AddrPort) {
	for ; ctx.Err() == nil; _ = wait.Sleep(ctx, time.Second) {
		name, err := k.talk(ctx, c, to)
		if name == "" || ctx.Err() != nil {
			continue
		}
		at := time.Now()
		pod, gone := k.kube.CoreV1().Pods(k.namespace).Get(ctx, name, metav1.GetOptions{})
		if apierrors.IsNotFound(gone) || gone == nil && pod.DeletionTimestamp != nil || ctx.Err() != nil {
			continue
		}
		k.mu.Lock()
		k.broken = append(k.broken, fmt.Errorf("the connection to %v broke at %s, and no command breaks allows that: %w", to, at.Format("15:04:05.000"), err))
		k.mu.Unlock()
	}
}

// talk uses one connection until it ends, and returns the Pod that has answered on it, if any. Silence does not end it.
func (k *keeper) talk(ctx context.Context, c *kept, to netip.AddrPort) (pod string, err error) {
	conn, err := k.dial(ctx, to)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	for in := bufio.NewReader(conn); err == nil; err = wait.Sleep(ctx, keeperPause) {
		asked := time.Now()
		_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: held\r\n\r\n") // an error comes up again below
		answer, err := http.ReadResponse(in, nil)
		if err != nil {
			return pod, err
		}
		body, _ := io.ReadAll(answer.Body)
		if m := podLine.FindSubmatch(body); answer.Body.Close() == nil && m != nil {
			pod = string(m[1])
		}
		k.mu.Lock()
		c.asked = asked
		k.mu.Unlock()
	}
	return pod, err
}

// spare replaces the addresses that are not held, and returns the former ones.
func (k *keeper) spare(addrs ...netip.Addr) []netip.Addr {
	k.mu.Lock()
	defer k.mu.Unlock()
	addrs, k.spared = k.spared, addrs
	k.drop(func(ip netip.Addr) bool {
		return slices.Contains(k.spared, ip) || slices.Contains(k.spared, netip.Addr{})
	})
	return addrs
}

// stop closes all connections, and says which have broken.
func (k *keeper) stop() error {
	k.cancel()
	k.running.Wait()
	return errors.Join(k.broken...)
}

func parseAddrs(args []string) (addrs []netip.Addr, err error) {
	for _, arg := range args {
		ip, bad := netip.ParseAddr(arg)
		addrs, err = append(addrs, ip), errors.Join(err, bad)
	}
	return addrs, err
}

func breaks(_ context.Context, s *session, args []string) (string, error) {
	if len(args) == 0 {
		return "", errors.New("want a reason")
	}
	addrs, err := parseAddrs(args[1:])
	if len(addrs) == 0 {
		addrs = []netip.Addr{{}}
	}
	s.keeper.spare(addrs...)
	return "", err
}

func holds(ctx context.Context, s *session, args []string) (string, error) {
	addrs, err := parseAddrs(args)
	if err != nil || len(addrs) == 0 {
		return "", errors.Join(err, errors.New("want addresses"))
	}
	k, begun := s.keeper, time.Now()
	k.spare()
	err = poll(ctx, defaultWait, func() error {
		k.mu.Lock()
		defer k.mu.Unlock()
		for _, ip := range addrs {
			if c := k.conns[ip]; c == nil || c.asked.Before(begun) {
				return fmt.Errorf("no answer on a connection to %v", ip)
			}
		}
		return nil
	})
	k.mu.Lock()
	defer k.mu.Unlock()
	return "", errors.Join(append(k.broken, err)...)
}
