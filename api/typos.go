// SPDX-License-Identifier: Apache-2.0

package api

// AddressTypo is a mistake in an IP address, CIDR or range that is hard to see. The CRDs' validation rules and the
// controller report the same ones.
type AddressTypo struct {
	// Pattern is an RE2 expression that matches a part of the malformed text.
	Pattern string
	// Problem continues a sentence whose subject is the text, and ends with the fix.
	Problem string
}

// AddressTypos returns the known typos. The first one that matches applies.
func AddressTypos() []AddressTypo {
	return []AddressTypo{
		{
			Pattern: `\S\s*\n\s*\S|[.:].*[0-9a-fA-F:][\s,;]+[0-9a-fA-F:]`,
			Problem: "has several values: make each one a separate list item",
		},
		{
			Pattern: `[\x{2010}-\x{2015}\x{2212}]`,
			Problem: "has a typographic dash: replace it with a hyphen (-)",
		},
		{
			Pattern: `[^ -~]`,
			Problem: "has an invisible or non-ASCII character: retype it instead of pasting it",
		},
		{
			Pattern: `[./]0[0-9]|\b0[0-9]+\.`,
			Problem: "has a number with a leading zero: remove the zero",
		},
	}
}
