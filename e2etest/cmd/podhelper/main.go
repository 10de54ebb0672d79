// SPDX-License-Identifier: Apache-2.0

// Command podhelper is the binary in the images that the lab builds itself. Its argument selects a role:
//
//   - pause does nothing. containerd starts it first in each Pod, where it holds the Pod's namespaces.
//   - echo is the server that replaces every image that the lab does not know.
//   - linger is a preStop hook that lasts until the lab is reset, or the grace period ends. Unlike a sleep hook, it can
//     be cut short.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/heraldlb/herald/e2etest/internal/echo"
)

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	if len(os.Args) < 2 || os.Args[1] != "echo" {
		<-ctx.Done()
	} else if err := echo.Serve(ctx); err != nil {
		fmt.Fprintf(os.Stderr, "echo: %v\n", err)
		os.Exit(1)
	}
}
