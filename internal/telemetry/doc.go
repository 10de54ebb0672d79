// SPDX-License-Identifier: Apache-2.0

// Package telemetry provides logs (log.go), metrics (metrics.go), health endpoints (health.go) and debug pages
// (debug.go). Herald's own metrics and loggers are passed to constructors; only the libraries have global ones.
package telemetry
