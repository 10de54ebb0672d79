// SPDX-License-Identifier: Apache-2.0

package announce_test

import (
	"testing"

	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/testing/fields"
)

// The election always takes over the new version of a group, but re-examines its owner only if the group differs.
func TestGroupComparerCoversAllFields(t *testing.T) {
	t.Parallel()
	differ := func(a, b *announce.Group) bool { return new(announce.GroupComparer).Differ(a, b) }
	fields.CheckCompared(t, differ, "Siblings", "Parts", "Services", "Local", "HealthPort", "Terminating")
}
