// SPDX-License-Identifier: Apache-2.0

package api

import (
	"testing"

	"github.com/heraldlb/herald/e2etest/internal/watchlist"
)

// TestStreamingLists checks that the test API server supports streaming lists, so that the controller syncs its caches
// as in production.
func TestStreamingLists(t *testing.T) {
	t.Parallel()
	watchlist.MustServe(t, sharedCluster(t).config)
}
