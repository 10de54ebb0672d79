// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// An incompatible speaker sends many messages a second, and the decoder's error differs with their length.
func TestDecodeWarningsAreRateLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		d := &Driver{cfg: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, decoder: NewDecoder()}
		for length := range 90 {
			d.receive(bytes.Repeat([]byte{4}, 2+length))
			time.Sleep(time.Second)
		}
		if got := strings.Count(log.String(), "cannot decode"); got != 2 {
			t.Errorf("%d warnings in 90 seconds, want 2:\n%s", got, &log)
		}
	})
}
