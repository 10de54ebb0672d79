// SPDX-License-Identifier: Apache-2.0

package healthport

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/heraldlb/herald/internal/latest"
)

// ProxyURL is where kube-proxy says by default whether it keeps its rules up to date.
const ProxyURL = "http://127.0.0.1:10256/healthz"

const (
	proxyInterval = 2 * time.Second        // between two requests
	proxyRest     = 200 * time.Millisecond // the shortest time between two requests
	proxyLimit    = 800 * time.Millisecond // for one request: less than a new address is probed
)

// Proxy finds out whether kube-proxy of this node works. Where nothing has ever listened, the cluster has no kube-proxy, and
// nothing is wrong.
type Proxy struct {
	url   string
	check latest.Signal
	sick  latest.Value[bool]
}

// NewProxy returns a Proxy that does nothing until Run.
func NewProxy(url string) *Proxy { return &Proxy{url, latest.NewSignal(), latest.New[bool]()} }

// Check asks kube-proxy soon. It returns at once.
func (p *Proxy) Check() { p.check.Notify() }

// Unhealthy receives true when kube-proxy stops working, and false when it works again. It has one reader.
func (p *Proxy) Unhealthy() <-chan bool { return p.sick }

// Run asks until ctx ends.
func (p *Proxy) Run(ctx context.Context) error {
	client := &http.Client{Timeout: proxyLimit, Transport: &http.Transport{}} // no HTTP proxy
	defer client.CloseIdleConnections()
	var seen atomic.Bool // only a connection proves it: on a busy node, a request may time out before it is refused
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { seen.Store(true) }}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodHead, p.url, nil)
	if err != nil {
		return err
	}
	for was := false; ctx.Err() == nil; {
		resp, err := client.Do(req)
		if err == nil {
			_ = resp.Body.Close() // only the status matters
		}
		if sick := seen.Load() && (err != nil || resp.StatusCode == http.StatusServiceUnavailable); sick != was && ctx.Err() == nil {
			was = sick
			p.sick.Put(sick)
		}
		rested := time.Now().Add(proxyRest)
		select {
		case <-ctx.Done():
		case <-time.After(proxyInterval):
		case <-p.check:
			time.Sleep(time.Until(rested))
		}
	}
	return nil
}
