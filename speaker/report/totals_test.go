// SPDX-License-Identifier: Apache-2.0

package report

import (
	"reflect"
	"testing"

	"github.com/heraldlb/herald/internal/testing/fields"
)

// TestHostCoversAllFields fails for a new field of Node. If the report about a Service depends on it, add it to host.
func TestHostCoversAllFields(t *testing.T) {
	t.Parallel()
	fields.CheckCompared(t, func(a, b *Node) bool { return !reflect.DeepEqual(a.host(), b.host()) },
		// The reports about the node itself are computed in each round.
		"State", "Status", "HealthChecks", "Unanswered", "KubeProxyFault", "Sysctls", "Sessions",
		// The serviceTracker follows these by itself, or keeps their Services open.
		"L2", "NodesByMAC", "Routes", "BGPStatusLimit")
}
