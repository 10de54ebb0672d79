// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command speaker runs on every node and announces LoadBalancer IPs with ARP, NDP and BGP.
package main

import (
	"context"
	"os"
	"runtime/debug"

	"github.com/heraldlb/herald/cmd/speaker/app"
	"github.com/heraldlb/herald/internal/program"
)

// version is set at build time.
var version = "dev"

func main() {
	if os.Getenv("GOGC") == "" {
		// The speaker is mostly idle and runs on every node: collecting garbage four times as often costs
		// little, and saves a third of the heap (docs/development/decisions/0026).
		debug.SetGCPercent(25)
	}
	os.Exit(program.Run(context.Background(), app.New(version)))
}
