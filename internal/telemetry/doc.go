// SPDX-License-Identifier: Apache-2.0

// Package telemetry provides logs (log.go), metrics (metrics.go), health endpoints (health.go) and debug pages
// (debug.go). Everything is passed to constructors; there is no global registry and no global logger.
package telemetry
