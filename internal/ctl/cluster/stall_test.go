// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// slowResponse is a transport and the body of its response. It pauses before the header, and before each byte.
type slowResponse struct {
	ctx    context.Context
	pauses []time.Duration
}

func (s *slowResponse) RoundTrip(req *http.Request) (*http.Response, error) {
	s.ctx = req.Context()
	if _, err := s.Read(nil); err != nil {
		return nil, err
	}
	return &http.Response{Body: io.NopCloser(s)}, nil
}

func (s *slowResponse) Read([]byte) (int, error) {
	if len(s.pauses) == 0 {
		return 0, io.EOF
	}
	select {
	case <-time.After(s.pauses[0]):
		s.pauses = s.pauses[1:]
		return 1, nil
	case <-s.ctx.Done():
		return 0, context.Cause(s.ctx)
	}
}

func TestAbortStalled(t *testing.T) {
	t.Parallel()
	const slow = 9 * time.Second
	for name, tc := range map[string]struct {
		pauses []time.Duration
		want   error
	}{
		"slow":           {pauses: []time.Duration{slow, slow, slow, slow}},
		"no header":      {pauses: []time.Duration{time.Hour}, want: context.DeadlineExceeded},
		"half of a body": {pauses: []time.Duration{0, 0, time.Hour}, want: context.DeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				resp, err := cluster.AbortStalled(&slowResponse{pauses: tc.pauses}).RoundTrip(&http.Request{})
				if err == nil {
					defer resp.Body.Close()
					_, err = io.Copy(io.Discard, resp.Body)
				}
				if !errors.Is(err, tc.want) {
					t.Errorf("got the error %v, want %v", err, tc.want)
				}
			})
		})
	}
}
