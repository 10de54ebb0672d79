// SPDX-License-Identifier: Apache-2.0

// Package prose formats lists for messages. A message must stay short in a cluster of any size, so a long list ends
// in "and 3 more".
package prose

import (
	"fmt"
	"strings"
)

// List joins up to limit items with commas and counts the rest: "a, b, c", or "a, b and 3 more".
func List[T any](items []T, limit int) string {
	shown := items[:min(len(items), limit)]
	return Join(Strings(shown), ", ", len(items))
}

// Strings formats each item. It returns nil if there are none.
func Strings[T any](items []T) (texts []string) {
	for _, item := range items {
		texts = append(texts, fmt.Sprint(item))
	}
	return texts
}

// Truncate cuts a text after limit bytes, and marks the cut.
func Truncate(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + "..."
}

// Join joins the first items of a list that has total items, and counts the rest: "a; b; and 3 more". It is for
// callers that need another separator than List, or that format only the items that are shown.
func Join(shown []string, separator string, total int) string {
	text := strings.Join(shown, separator)
	if total <= len(shown) {
		return text
	}
	if separator == ", " {
		separator = " " // no serial comma
	}
	return fmt.Sprintf("%s%sand %d more", text, separator, total-len(shown))
}
