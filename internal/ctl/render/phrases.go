// SPDX-License-Identifier: Apache-2.0

package render

import (
	"fmt"
	"strings"
	"time"

	"github.com/heraldlb/herald/internal/core/prose"
)

// ShellQuote quotes a word for a POSIX shell, if it needs that.
func ShellQuote(s string) string {
	const safe = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_=./:,@+"
	if s != "" && strings.Trim(s, safe) == "" {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Timestamp formats a time in RFC 3339 and UTC, so that the texts sort by time. It returns "" for the zero time.
func Timestamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// UpOrDown returns "up" or "down".
func UpOrDown(up bool) string {
	if up {
		return "up"
	}
	return "down"
}

// TrimNodeName removes the node's name from the start of a sentence that is printed next to that name. It affects only
// the layout: a sentence that begins otherwise is printed whole.
func TrimNodeName(text, node string) string {
	text = strings.TrimPrefix(text, fmt.Sprintf("node %q", node))
	return strings.TrimLeft(text, ": ")
}

// DescribeClass completes the sentence "The Service has ...".
func DescribeClass(class string) string {
	if class == "" {
		return "no spec.loadBalancerClass"
	}
	return fmt.Sprintf("spec.loadBalancerClass %q", class)
}

// WithClass completes the sentence "Recreate the Service ...".
func WithClass(class string) string {
	if class == "" {
		return "without spec.loadBalancerClass"
	}
	return "with spec.loadBalancerClass " + class
}

// Enumerate returns "a, b and c" or, if there are more than limit items, "a, b and 3 more".
func Enumerate[T any](items []T, limit int) string {
	if len(items) > limit {
		return prose.List(items, limit-1)
	}
	if len(items) < 2 {
		return prose.List(items, limit)
	}
	last := len(items) - 1
	return fmt.Sprintf("%s and %v", prose.List(items[:last], limit), items[last])
}

// Plural returns "1 thing" or "n things".
func Plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// UnreachableCauses lists why a node of the control plane may be unreachable for the others. "speaker vip" is the
// command that serves the control-plane VIP.
const UnreachableCauses = "the node is down, speaker vip has stopped, or a firewall blocks it"
