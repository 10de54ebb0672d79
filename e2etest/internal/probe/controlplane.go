// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1apply "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

const (
	// A new request begins each requestEvery, and may take requestTimeout: less than the first retransmission of a SYN.
	requestEvery   = 20 * time.Millisecond
	requestTimeout = 900 * time.Millisecond
	// writeEvery is the interval between changes of the object that is watched.
	writeEvery = 50 * time.Millisecond
)

// API is a client of the API servers at one address.
type API struct{ config *rest.Config }

// NewAPI returns one with the credentials of a config. do runs a function on a thread of the network namespace to
// connect from.
func NewAPI(config *rest.Config, server netip.Addr, do func(func() error) error) API {
	c := rest.CopyConfig(config)
	c.Host = "https://" + netip.AddrPortFrom(server, 6443).String()
	c.ServerName = "kubernetes"
	c.Dial = func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
		err = do(func() (err error) {
			conn, err = (&net.Dialer{KeepAlive: 30 * time.Second}).DialContext(ctx, network, addr) // as client-go dials
			return err
		})
		return conn, err
	}
	return API{config: c}
}

// Answered makes requests, each on a new connection, and returns when the first one is answered.
func (a API) Answered(ctx context.Context) (time.Time, error) {
	secure, err := rest.TLSConfigFor(a.config)
	if err != nil {
		return time.Time{}, err
	}
	client := http.Client{
		Timeout:   requestTimeout,
		Transport: &http.Transport{DialContext: a.config.Dial, TLSClientConfig: secure, DisableKeepAlives: true},
	}
	var requests sync.WaitGroup
	defer requests.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.config.Host+"/version", nil)
	if err != nil {
		return time.Time{}, err
	}
	answered := make(chan time.Time)
	for {
		requests.Go(func() {
			if answer, err := client.Do(request); err == nil && answer.Body.Close() == nil {
				select {
				case answered <- time.Now():
				case <-ctx.Done():
				}
			}
		})
		select {
		case at := <-answered:
			return at, nil
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("no answer from %s: %w", a.config.Host, ctx.Err())
		case <-time.After(requestEvery):
		}
	}
}

// Watch runs an informer on a ConfigMap that another client keeps updating, until ctx is done. It returns once events
// are flowing. The returned function waits for an update that started after a given time, and reports when its event
// arrived.
func (a API) Watch(
	ctx context.Context,
	writer API,
) (resumed func(context.Context, time.Time) (time.Time, error), err error) {
	const name, layout = "watched", time.RFC3339Nano
	changes := kubernetes.NewForConfigOrDie(writer.config).CoreV1().ConfigMaps("default")
	go func() {
		for wait.Sleep(ctx, writeEvery) == nil {
			soon, cancel := context.WithTimeout(ctx, 4*writeEvery) // etcd loses a write while it has no leader
			change := corev1apply.ConfigMap(name, "default").
				WithData(map[string]string{"at": time.Now().Format(layout)})
			_, _ = changes.Apply(soon, change, metav1.ApplyOptions{FieldManager: "probe"})
			cancel()
		}
	}()
	var events sync.Map // when each change arrived, by when it was begun
	client := kubernetes.NewForConfigOrDie(a.config).CoreV1().RESTClient()
	byName := func(o *metav1.ListOptions) { o.FieldSelector = "metadata.name=" + name }
	source := cache.NewFilteredListWatchFromClient(client, "configmaps", "default", byName)
	informer := cache.NewSharedInformer(source, &corev1.ConfigMap{}, 0)
	// AddEventHandler fails only after the informer has stopped.
	_, _ = informer.AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, obj any) {
		begun, _ := time.Parse(layout, obj.(*corev1.ConfigMap).Data["at"])
		events.LoadOrStore(begun, time.Now())
	}})
	go informer.RunWithContext(ctx)
	resumed = func(ctx context.Context, after time.Time) (first time.Time, err error) {
		for first.IsZero() && err == nil {
			err = wait.Sleep(ctx, writeEvery)
			for begun, arrived := range events.Range {
				at := arrived.(time.Time)
				earliest := first.IsZero() || at.Before(first)
				if earliest && begun.(time.Time).After(after) {
					first = at
				}
			}
		}
		return first, err
	}
	_, err = resumed(ctx, time.Now())
	return resumed, err
}
