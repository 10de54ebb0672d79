// SPDX-License-Identifier: Apache-2.0

//go:build linux

package conntrack_test

import (
	"os"
	"testing"

	"github.com/heraldlb/herald/internal/testing/netns"
)

func TestMain(m *testing.M) {
	if code, done := netns.Enter(); done {
		os.Exit(code)
	}
	os.Exit(m.Run())
}
