// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"bytes"
	"testing"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/testing/stored"
)

func TestStoredDumps(t *testing.T) {
	t.Parallel()
	stored.ForEachBuild(t, func(t *testing.T, b stored.Build) {
		for _, name := range []string{"dump.yaml", "dump.json"} {
			dump := b.File(t, name)
			state, err := cluster.Load(bytes.NewReader(dump))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			stored.WantWhole(t, dump, state)
		}
	})
}
