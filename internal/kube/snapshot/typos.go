// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"regexp"
	"strings"

	"github.com/heraldlb/herald/api"
)

// typoPatterns are the compiled patterns of api.AddressTypos, in the same order.
var typoPatterns = compileTypoPatterns() //nolint:gochecknoglobals // it is constant

func compileTypoPatterns() (patterns []*regexp.Regexp) {
	for _, typo := range api.AddressTypos() {
		patterns = append(patterns, regexp.MustCompile(typo.Pattern))
	}
	return patterns
}

// addressTypo names a mistake in a malformed IP, CIDR or range that is hard to see. The result continues a sentence
// whose subject is the text. It is empty if the text has no such mistake.
func addressTypo(text string) string {
	const maxExamined = 200 // a tenant's annotation may have 256 KiB
	text = strings.TrimSpace(text[:min(len(text), maxExamined)])
	for i, typo := range api.AddressTypos() {
		if typoPatterns[i].MatchString(text) {
			return typo.Problem
		}
	}
	return ""
}
