// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"strings"
	"testing"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/testing/fields"
)

// TestCompareAnnouncement changes each field of an advertisement in turn, so it fails if a new one is not compared.
func TestCompareAnnouncement(t *testing.T) {
	t.Parallel()
	checkAllFieldsCompared(t, (*model.L2Advertisement).CompareAnnouncement)
	checkAllFieldsCompared(t, (*model.BGPAdvertisement).CompareAnnouncement)
}

func checkAllFieldsCompared[T any](t *testing.T, compare func(a, b *T) int) {
	t.Helper()
	// These have no influence on how an IP is announced.
	ignored := []string{"Name", "Scope.AllPools", "Scope.Pools", "Scope.ServiceSelectors", "Unaggregated"}
	for c := range fields.Changes[T](t) {
		forward := compare(c.Before, c.After)
		backward := compare(c.After, c.Before)
		want := -1
		if c.In(ignored...) {
			want = 0
		}
		if forward != want || backward != -want {
			t.Errorf("%T.%s: compares as %d and %d, want %d and %d", *c.After, c.Path, forward, backward, want, -want)
		}
	}
}

// TestUsedNodeLabels checks each field named Key in a snapshot. It must count as a node label, unless it is known to
// be something else.
func TestUsedNodeLabels(t *testing.T) {
	t.Parallel()
	notAboutNodes := []string{
		"Pools.Pin",
		"Pools.Quotas",
		"Reservations",
		"L2Advertisements.Scope.ServiceSelectors",
		"BGPAdvertisements.Scope.ServiceSelectors",
	}
	for c := range fields.Changes[model.Snapshot](t) {
		if !strings.HasSuffix(c.Path, ".Key") {
			continue
		}
		used := len(c.After.UsedNodeLabels()) > len(c.Before.UsedNodeLabels())
		if want := !c.In(notAboutNodes...); used != want {
			t.Errorf("%s counts as a node label: %t, want %t", c.Path, used, want)
		}
	}
}
