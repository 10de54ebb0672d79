// SPDX-License-Identifier: Apache-2.0

// Command controller allocates IPs from pools to Services of type
// LoadBalancer. Several replicas may run; one of them leads.
package main

import (
	"context"
	"os"

	"github.com/heraldlb/herald/cmd/controller/app"
	"github.com/heraldlb/herald/internal/program"
)

// version is set at build time.
var version = "dev"

func main() { os.Exit(program.Run(context.Background(), app.New(version))) }
