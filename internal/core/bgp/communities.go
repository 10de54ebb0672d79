// SPDX-License-Identifier: Apache-2.0

package bgp

import (
	"slices"

	"github.com/heraldlb/herald/internal/core/sorted"
)

// Limits for the standard and the large communities of a route. One UPDATE must hold them all, and some prefixes.
const (
	maxCommunities = 250
	maxLarge       = 200
)

// Well-known communities.
const (
	// GracefulShutdown is the GRACEFUL_SHUTDOWN community of RFC 8326.
	GracefulShutdown uint32 = 0xFFFF0000

	blackhole         uint32 = 0xFFFF029A // RFC 7999
	noExport          uint32 = 0xFFFFFF01 // RFC 1997
	noAdvertise       uint32 = 0xFFFFFF02 // RFC 1997
	noExportSubconfed uint32 = 0xFFFFFF03 // RFC 1997
	noPeer            uint32 = 0xFFFFFF04 // RFC 3765
)

// limitCommunities sorts the standard communities of a route, removes duplicates, and drops the highest ones if there
// are too many. It never drops a well-known one: without NO_EXPORT, for example, the route would leak.
func limitCommunities(communities []uint32) []uint32 {
	communities = sorted.Set(communities)
	for i := len(communities) - 1; len(communities) > maxCommunities; i-- {
		if !isWellKnown(communities[i]) {
			communities = slices.Delete(communities, i, i+1)
		}
	}
	return communities
}

func isWellKnown(community uint32) bool {
	switch community {
	case GracefulShutdown, blackhole, noExport, noAdvertise, noExportSubconfed, noPeer:
		return true
	}
	return false
}
