// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package main

import (
	"github.com/spf13/cobra"
)

// speakerCommand returns nil, because the speaker compiles only on Linux.
func speakerCommand() *cobra.Command { return nil }
