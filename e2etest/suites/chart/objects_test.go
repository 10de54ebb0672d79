// SPDX-License-Identifier: Apache-2.0

package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func valuesFile(t *testing.T, values string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(path, []byte(values), 0o600); err != nil {
		t.Fatal(err)
	}
	return "--values=" + path
}

// objectsFlag returns the controller's --chart-objects argument.
func objectsFlag(t *testing.T, values string) string {
	t.Helper()
	controller, _ := pods(t, render(t, valuesFile(t, values)))
	args := controller.Containers[0].Args
	return args[slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--chart-objects=") })]
}

func requireRejected(t *testing.T, values, want string) {
	t.Helper()
	_, msg, err := command(t, binaryPath(t, "helm", "bin/helm"), "template", "rel", chart, valuesFile(t, values))
	if err == nil || !strings.Contains(msg, want) {
		t.Errorf("got error %v and message %q, want %q", err, msg, want)
	}
}

func TestRangeMistakesAreNamed(t *testing.T) {
	t.Parallel()
	const pool = "ipAddressPools: [{name: lan, spec: {addresses: %s}}]"
	for values, want := range map[string]string{
		"addresses: |\n  10.0.0.0/28\n  10.0.1.0/28\n":    `"10.0.0.0/28\n10.0.1.0/28" contains several ranges`,
		"addresses: >\n  fd00::/120\n  fd01::/120\n":      `"fd00::/120 fd01::/120" contains several ranges`,
		`addresses: "10.0.0.1\u201310.0.0.9"`:             `contains the character "\u2013"`,
		`addresses: ["10.0.0.0/28\u200b"]`:                `contains the character "\u200b"`,
		`addresses: "10.0.0.0/28\u00a010.0.1.0/28"`:       `contains the character "\u00a0"`,
		"addresses: 10.0.0.01-10.0.0.9":                   "leading zero",
		fmt.Sprintf(pool, `["10.0.0.0/28\n10.0.1.0/28"]`): `IPAddressPool lan: spec.addresses: "10.0.0.0/28\n`,
		fmt.Sprintf(pool, `["10.0.0.0/28, 10.0.1.0/28"]`): "contains several ranges",
		fmt.Sprintf(pool, `"10.0.0.0/28\n10.0.1.0/28"`):   "spec.addresses must be a list",
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			requireRejected(t, values, want)
		})
	}
}

func TestWhiteSpaceAroundRangesIsIgnored(t *testing.T) {
	t.Parallel()
	flag := objectsFlag(t, `addresses: "10.0.0.1 -\u00a010.0.0.9,\n  fd00::/120\u00a0,\n"`)
	if got := strings.Join(strings.Fields(flag), " "); !strings.Contains(got, `[ "10.0.0.1-10.0.0.9", "fd00::/120" ]`) {
		t.Errorf("got %s", flag)
	}
}

// An empty shell variable in --set addresses=$RANGE or addresses={$RANGE} must not delete the pool.
func TestOnlyEmptyListDeletesShorthandPool(t *testing.T) {
	t.Parallel()
	for addresses, deletes := range map[string]bool{
		`[]`: true, `"[]"`: true, `null`: false, `""`: false, `" , "`: false, `[""]`: false,
	} {
		flag := objectsFlag(t, "dhcp: true\naddresses: "+addresses)
		if got := strings.Contains(flag, `"addresses": []`); got != deletes {
			t.Errorf("addresses: %s deletes the pool: got %t, want %t", addresses, got, deletes)
		}
	}
}

// The chart accepts the longest argument with which Linux starts a program, and no more.
func TestObjectsFitInOneArgument(t *testing.T) {
	t.Parallel()
	const longest = 128*1024 - 1
	withPadding := func(n int) string {
		return fmt.Sprintf("l2Advertisements: [{name: a, spec: {interfaces: [%q]}}]", strings.Repeat("x", n))
	}
	room := longest - len(objectsFlag(t, withPadding(0)))
	if got := len(objectsFlag(t, withPadding(room))); got != longest {
		t.Errorf("the argument has %d bytes, want %d", got, longest)
	}
	requireRejected(t, withPadding(room+1), "l2Advertisements: the controller cannot start with 128 KiB")
}
