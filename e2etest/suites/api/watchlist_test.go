// SPDX-License-Identifier: Apache-2.0

package api

import (
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/watchlist"
)

// TestStreamingLists: the controller reads the API server of these tests as it reads a real one.
func TestStreamingLists(t *testing.T) {
	t.Parallel()
	watchlist.MustServe(t, sharedCluster(t).config)
}
