// SPDX-License-Identifier: Apache-2.0

package install

import (
	"fmt"
	"slices"
	"strings"
)

// check is the name of a check, which users pass to --ignore-checks.
type check string

const (
	advertisementsCheck check = "advertisements"
	announcementCheck   check = "announcement"
	assignedIPsCheck    check = "assigned-ips"
	bgpCheck            check = "bgp"
	dataPlaneCheck      check = "data-plane"
	deletionsCheck      check = "deletions"
	freeIPsCheck        check = "free-ips"
	imagesCheck         check = "images"
	nodesCheck          check = "nodes"
	othersCheck         check = "other-load-balancers"
	portsCheck          check = "ports"
	rangesCheck         check = "ranges"
	statusCheck         check = "status"
	strictARPCheck      check = "strict-arp"
	subnetCheck         check = "subnet"
	testServiceCheck    check = "test-service"
	valuesCheck         check = "values"
	versionCheck        check = "version"

	// kubernetesCheck cannot be ignored, because the chart requires the same version.
	kubernetesCheck check = "kubernetes"
)

// IgnorableChecks returns the sorted names that --ignore-checks accepts.
func IgnorableChecks() (names []string) {
	for _, name := range []check{
		advertisementsCheck, announcementCheck, assignedIPsCheck, bgpCheck, dataPlaneCheck, deletionsCheck,
		freeIPsCheck, imagesCheck, nodesCheck, othersCheck, portsCheck, rangesCheck, statusCheck, strictARPCheck,
		subnetCheck, testServiceCheck, valuesCheck, versionCheck,
	} {
		names = append(names, string(name))
	}
	return names
}

// ValidateIgnored returns an error for a name that is not among IgnorableChecks.
func ValidateIgnored(names []string) error {
	known := IgnorableChecks()
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("unknown check %q; the checks are %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}
