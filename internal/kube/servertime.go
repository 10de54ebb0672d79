// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"net/http"
	"time"
)

type serverTimeKey struct{}

// WithServerTime returns a context for one request of a view client, which stores the time on the API server's clock
// in t. A workstation's own clock may be wrong.
func WithServerTime(ctx context.Context, t *time.Time) context.Context {
	return context.WithValue(ctx, serverTimeKey{}, t)
}

// NoteServerTime stores the time of a response, if the context is from WithServerTime.
func NoteServerTime(ctx context.Context, served time.Time) {
	if t, isWanted := ctx.Value(serverTimeKey{}).(*time.Time); isWanted {
		*t = served
	}
}

// dateReader passes the Date header of each response to NoteServerTime.
type dateReader struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (d dateReader) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := d.next.RoundTrip(req)
	if err == nil {
		served, _ := http.ParseTime(resp.Header.Get("Date")) // zero if there is none
		NoteServerTime(req.Context(), served)
	}
	return resp, err
}
