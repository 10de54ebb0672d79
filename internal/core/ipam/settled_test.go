// SPDX-License-Identifier: Apache-2.0

package ipam

import (
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/fields"
)

func TestSameForSettledCoversAllFields(t *testing.T) {
	t.Parallel()
	fields.CheckCompared(t, func(a, b *model.Snapshot) bool { return !sameForSettled(a, b) },
		"Cluster", "Namespaces", "Services", "Reservations", "Remembered", "Listings", "Peers", "BFDProfiles",
		"Nodes.Name", "Nodes.Labels", "Nodes.Annotations", "Nodes.NetworkUnavailable", "Nodes.Excluded",
		"Nodes.Drained", "Nodes.Departure", "Nodes.ExternalAddresses", "Nodes.PodCIDRs")
}

func TestSameNamespaceCoversAllFields(t *testing.T) {
	t.Parallel()
	// LoadBalancers limits only new IPs.
	fields.CheckCompared(t, func(a, b *model.Namespace) bool { return !sameNamespace(*a, *b) }, "LoadBalancers")
}
