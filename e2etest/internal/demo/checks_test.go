// SPDX-License-Identifier: Apache-2.0

//go:build linux

package demo

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// response is the body of a download that ends after size bytes.
type response struct{ size, sent int }

func (r *response) Read(p []byte) (int, error) {
	if r.sent == r.size {
		return 0, io.EOF
	}
	n := min(len(p), r.size-r.sent)
	r.sent += n
	return n, nil
}

func TestReadDownload(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		size    int
		wantErr bool
	}{
		"complete":                {size: downloadSize},
		"broken during the event": {size: megabyte, wantErr: true},
		"broken after the event":  {size: downloadSize - 1, wantErr: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				eventDone := make(chan struct{})
				timer := time.AfterFunc(eventLimit, func() { close(eventDone) })
				defer timer.Stop()
				begun := time.Now()
				err := readDownload(&response{size: tc.size}, eventDone)
				if (err != nil) != tc.wantErr {
					t.Errorf("got error %v, want an error: %t", err, tc.wantErr)
				}
				if took := time.Since(begun); err == nil && took != eventLimit {
					t.Errorf("the download took %v, want it to end with the event, after %v", took, eventLimit)
				}
			})
		})
	}
}
