// SPDX-License-Identifier: Apache-2.0

package api

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/e2etest/internal/repo"
)

// vitalValues are values whose omission can make Services unreachable, in the order in which the chart reports them.
var vitalValues = []string{
	`loadBalancerClass="example.com/lb"`,
	`nameOverride="lb"`,
	`fullnameOverride="edge"`,
	`speaker.ignoreExcludeLB=true`,
	`speaker.netAdmin=true`,
	`speaker.l2RateLimit=15`,
	`speaker.tolerations=[{"key":"edge","operator":"Exists"}]`,
	`speaker.excludeInterfaces.patterns=["^lo$"]`,
}

// TestHelmUpgrade tests that an upgrade does no harm by omitting a value, with each major version of Helm.
func TestHelmUpgrade(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"helm3", "helm"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			r := newRelease(t, binaryPath(t, program, "bin/"+program))
			r.runHelm(t, "install", append(setJSON(vitalValues), chartDir)...)
			r.refusesOmittedValues(t)
			r.acceptsHarmlessOmissions(t)
			r.keepsPoolOfEarlyBuild(t)
		})
	}
}

func setJSON(values []string) (flags []string) {
	for _, value := range values {
		flags = append(flags, "--set-json="+value)
	}
	return flags
}

// refusal returns the values that the chart suggests when it refuses an upgrade.
func (r *release) refusal(t *testing.T, flags ...string) (toKeep, toReset []string) {
	t.Helper()
	args := append([]string{"upgrade", "herald", chartDir, "--namespace=" + heraldNamespace}, flags...)
	_, err := r.run(t, r.helm, args...)
	r.must(t, matches(fmt.Sprint(err), "This upgrade omits values"))
	var values []string
	for _, match := range regexp.MustCompile(`--set-json '(.*)'`).FindAllStringSubmatch(err.Error(), -1) {
		values = append(values, match[1])
	}
	return values[:len(values)/2], values[len(values)/2:]
}

// refusesOmittedValues checks that the chart names each omitted value, and that both of its suggestions work.
func (r *release) refusesOmittedValues(t *testing.T) {
	t.Helper()
	toKeep, toReset := r.refusal(t, valuesFlag(t, "{loadBalancerClass: null, controller: {logLevel: debug}}"))
	if diff := cmp.Diff(vitalValues, toKeep); diff != "" {
		t.Errorf("omitted values (-want +got):\n%s", diff)
	}
	r.runHelm(t, "upgrade", append(setJSON(toKeep), chartDir, "--dry-run=server")...)
	for _, reuse := range []string{"--reuse-values", "--reset-then-reuse-values"} {
		r.runHelm(t, "upgrade", chartDir, reuse, "--set=controller.logLevel=debug", "--dry-run=server")
	}
	r.runHelm(t, "template", chartDir, "--is-upgrade") // it does not see the cluster, like Argo CD
	r.runHelm(t, "upgrade", append(setJSON(toReset), chartDir)...)
}

// acceptsHarmlessOmissions omits values that are at their defaults, or that no VIP depends on.
func (r *release) acceptsHarmlessOmissions(t *testing.T) {
	t.Helper()
	const classByFlag = "--set=controller.extraArgs={--lb-class=lb},speaker.extraArgs={--lb-class=lb}"
	r.runHelm(t, "upgrade", chartDir, classByFlag, "--set=speaker.logLevel=debug,speaker.tolerateMaster=false")
	r.runHelm(t, "upgrade", chartDir, classByFlag, "--dry-run=server")
}

// keepsPoolOfEarlyBuild upgrades from the objects of b857e2fc, which labeled those of a shorthand as list entries.
func (r *release) keepsPoolOfEarlyBuild(t *testing.T) {
	t.Helper()
	objects, err := os.ReadFile(repo.Path("internal/kube/chartobject/testdata/b857e2fc.yaml"))
	r.must(t, err)
	r.apply(t, string(objects))
	upgrade := func(values ...string) *replica {
		r.runHelm(t, "upgrade", chartDir, "--set=loadBalancerClass=", valuesFlag(t, strings.Join(values, "\n")))
		return r.rollOut(t)
	}

	controller := upgrade("ipAddressPools: []", "l2Advertisements: []")
	r.waitForNames(t, pools, "default dhcp")
	r.waitForNames(t, l2Advertisements, "default dhcp")
	controller.stop(t)

	// Once a list has defined the same objects, they belong to it.
	controller = upgrade("ipAddressPools: [{name: default, spec: {addresses: [192.0.2.0/28]}}]",
		"l2Advertisements: [{name: default, spec: {ipAddressPools: [default]}}]")
	r.waitForField(t, l2Advertisements, heraldNamespace, "default", "{.metadata.labels}", "chart-listed")
	controller.stop(t)
	defer upgrade("ipAddressPools: []", "l2Advertisements: []").stop(t)
	r.waitForNames(t, pools, "dhcp")
	r.waitForNames(t, l2Advertisements, "dhcp")
}
