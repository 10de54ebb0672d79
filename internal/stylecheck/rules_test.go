// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestCheckFile(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", maxColumns)
	for name, tc := range map[string]struct {
		body string
		want []string
	}{
		"long line":              {"// " + long, []string{longLine}},
		"tabs count":             {"\t// " + long[6:], []string{longLine}},
		"line at the limit":      {"\t// " + long[7:], nil},
		"marker":                 {"// +kubebuilder:" + long, nil},
		"raw string":             {"_ = `\n" + long + long + "\n`", nil},
		"two values":             {"a, b = 1, 2", []string{multipleAssign}},
		"two results":            {"a, b = f()", nil},
		"swap":                   {"a, b = b, a", nil},
		"loop":                   {"for i, j := 0, 1; i < j; i, j = i+1, j-1 {}", nil},
		"assignment in an if":    {"if a = 1; b {}", []string{sideEffect}},
		"call in a switch":       {"switch f(); {}", []string{sideEffect}},
		"declaration in an if":   {"if a := f(); a {}", nil},
		"error in an if":         {"if a, err = f(); err != nil {}", nil},
		"mixed":                  {"_ = a && b || c", []string{mixedOperators}},
		"parentheses":            {"_ = (a && b) || c", nil},
		"long condition":         {"if a && b &&\n!(c || d) {}", []string{longCondition}},
		"crowded line":           {"_ = a && b && c && d", []string{crowdedOperator}},
		"named, and a line each": {"_ = a &&\nb &&\nc &&\nd", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			findings, err := checkFile("x.go", []byte("package x\nfunc _() {\n"+tc.body+"\n}\n"))
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, f := range findings {
				got = append(got, f.problem)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}
