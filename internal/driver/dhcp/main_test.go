// SPDX-License-Identifier: Apache-2.0

//go:build linux

package dhcp_test

import (
	"os"
	"testing"

	"github.com/heraldlb/herald/internal/netnstest"
)

func TestMain(m *testing.M) {
	if code, done := netnstest.Enter(); done {
		os.Exit(code)
	}
	os.Exit(m.Run())
}
