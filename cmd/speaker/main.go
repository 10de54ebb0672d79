// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command speaker runs on every node and announces LoadBalancer IPs with ARP, NDP and BGP.
package main

import (
	"context"
	"os"

	"github.com/heraldlb/herald/cmd/speaker/app"
	"github.com/heraldlb/herald/internal/program"
)

// version is set at build time.
var version = "dev"

func main() {
	os.Exit(program.Run(context.Background(), app.New(version)))
}
