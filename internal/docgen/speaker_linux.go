// SPDX-License-Identifier: Apache-2.0

package main

import (
	"github.com/spf13/cobra"

	"github.com/heraldlb/herald/cmd/speaker/app"
)

func speakerCommand() *cobra.Command { return app.New("") }
