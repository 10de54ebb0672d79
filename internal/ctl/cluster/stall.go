// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"io"
	"net/http"
	"time"
)

// maxSilence is how long AbortStalled waits for the next byte of a response.
const maxSilence = 10 * time.Second

// AbortStalled wraps a transport so that a request fails with context.DeadlineExceeded when its response stops
// arriving. Unlike a timeout for the whole request, that lets a large list finish on a slow link.
func AbortStalled(next http.RoundTripper) http.RoundTripper { return stallGuard{next} }

type stallGuard struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (g stallGuard) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	body := &guardedBody{cancel: cancel}
	body.timer = time.AfterFunc(maxSilence, func() { cancel(context.DeadlineExceeded) })
	resp, err := g.next.RoundTrip(req.WithContext(ctx))
	if err != nil {
		body.release()
		return nil, err
	}
	body.ReadCloser = resp.Body
	resp.Body = body
	return resp, nil
}

// guardedBody is a response body whose timer cancels the request, unless it is restarted by a read.
type guardedBody struct {
	io.ReadCloser
	timer  *time.Timer
	cancel context.CancelCauseFunc
}

func (b *guardedBody) Read(p []byte) (int, error) {
	b.timer.Reset(maxSilence)
	return b.ReadCloser.Read(p)
}

// Close implements io.Closer.
func (b *guardedBody) Close() error {
	defer b.release()
	return b.ReadCloser.Close()
}

func (b *guardedBody) release() {
	b.timer.Stop()
	b.cancel(nil)
}
