// SPDX-License-Identifier: Apache-2.0

package telemetry

import (
	"fmt"
	"io"
	"log/slog"
	"strings"
)

// Common log attribute keys. The controller and the speaker share them, so that the same query works on both logs.
const (
	KeyComponent = "component" // subsystem of the binary, such as bgp
	KeyNode      = "node"
	KeyAddress   = "ip"
	KeyService   = "service" // namespace/name
	KeyProtocol  = "protocol"
	KeyPeer      = "peer"
	KeyKind      = "kind"   // of a Kubernetes object
	KeyObject    = "object" // namespace/name of a Kubernetes object
	KeyReason    = "reason" // a code of docs/reference/reasons.md or docs/monitoring.md#find-out-who-had-an-ip
	KeyError     = "error"
	KeyCount     = "count"
	KeyDuration  = "duration"
	KeyVersion   = "version"
)

// ComponentAudit is the KeyComponent of the lines that record which Service and which node had an IP. Users search for
// these lines, so their messages and keys must stay as docs/monitoring.md#find-out-who-had-an-ip describes them.
const ComponentAudit = "audit"

// ParseLevel reads the value of --log-level. The names are MetalLB's: all,
// debug, info, warn, error, none.
func ParseLevel(s string) (slog.Level, error) {
	level, known := map[string]slog.Level{
		"all":   slog.LevelDebug,
		"debug": slog.LevelDebug,
		"info":  slog.LevelInfo,
		"":      slog.LevelInfo,
		"warn":  slog.LevelWarn,
		"error": slog.LevelError,
		"none":  slog.Level(100), // above every level in use
	}[strings.ToLower(s)]
	if !known {
		return 0, fmt.Errorf("log level %q is not one of all, debug, info, warn, error, none", s)
	}
	return level, nil
}

// NewLogger returns a logger that writes one JSON object per line.
func NewLogger(w io.Writer, level slog.Level) *slog.Logger {
	return slog.New(slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level}))
}
