// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"context"
	"errors"
	"net/url"
	"time"
)

// maxAge is how long data counts as live after it last matched the cluster.
const maxAge = 10 * time.Second

// source says where the data on the page comes from.
type source struct {
	at     time.Time // when the data last matched the cluster
	isDump bool
	err    error // why the last attempt to update the data has failed
}

// freshness tells the user how far to trust the page.
type freshness struct {
	// State is "live", "stale" or "dump".
	State string    `json:"state"`
	Time  time.Time `json:"time,omitzero"`
	// Reason says why the data is stale.
	Reason string `json:"reason,omitempty"`
}

func (s source) freshness(now time.Time) freshness {
	age := now.Round(0).Sub(s.at) // by the wall clock, because the monotonic one stops while a laptop sleeps
	switch {
	case s.isDump:
		return freshness{State: "dump", Time: s.at}
	case s.err != nil:
		return freshness{State: "stale", Time: s.at, Reason: describeError(s.err)}
	case age > maxAge:
		return freshness{State: "stale", Time: s.at, Reason: "heraldctl is still reading the cluster."}
	}
	return freshness{State: "live", Time: s.at}
}

// describeError returns a sentence for the page. It omits the URL and the sockets of a network error.
func describeError(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "The API server is not responding."
	}
	if !errors.As(err, new(*url.Error)) {
		return "heraldctl cannot update the page: " + err.Error() + "."
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return "The API server is unreachable: " + err.Error() + "."
}
