// SPDX-License-Identifier: Apache-2.0

package api

import (
	"strings"
	"testing"
)

// TestFirstPool: values of the chart make pools in a cluster that has no CRDs yet, and an upgrade changes them in
// place.
func TestFirstPool(t *testing.T) {
	t.Parallel()
	helm := binaryPath(t, "helm", "bin/helm")
	kubectl := kubeProgram(t, "kubectl")
	c := &controllers{server: startServer(t)}
	c.config = c.server.config
	with := func(verb, addresses string) (uids, specs string) {
		_, err := c.run(t, helm, verb, "herald", root+"/charts/herald", "--namespace=default",
			"--set=dhcp=true,addresses="+addresses)
		c.must(t, err)
		text, err := c.run(t, kubectl, "get", "ipaddresspools,l2advertisements",
			"--output=jsonpath={.items[*].metadata.uid}|{.items[*].spec}")
		c.must(t, err)
		uids, specs, _ = strings.Cut(text, "|")
		return uids, specs
	}
	first, specs := with("install", "192.168.2.130-192.168.2.140")
	for _, want := range []string{`"addresses":["192.168.2.130-192.168.2.140"]`, `"dhcp":{"maxLeases":32}`,
		`"ipAddressPools":["default"]`, `"ipAddressPools":["dhcp"]`} {
		if !strings.Contains(specs, want) {
			t.Errorf("%s is not in %s", want, specs)
		}
	}
	if second, specs := with("upgrade", "{192.168.2.128/28,fd00::/120}"); second != first ||
		!strings.Contains(specs, `["192.168.2.128/28","fd00::/120"]`) {
		t.Errorf("the objects %s have become %s: %s", first, second, specs)
	}
	notes, err := c.run(t, helm, "upgrade", "herald", root+"/charts/herald", "--namespace=default", "--set=dhcp=true")
	c.must(t, err)
	if !strings.Contains(notes, `the pool "default" is still there`) {
		t.Errorf("without the value addresses, the notes are:\n%s", notes)
	}
}
