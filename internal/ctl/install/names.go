// SPDX-License-Identifier: Apache-2.0

package install

import (
	"fmt"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/prose"
)

// checkName is the name of a check, which users pass to --ignore-checks.
type checkName string

const (
	advertisementsCheck checkName = "advertisements"
	announcementCheck   checkName = "announcement"
	assignedIPsCheck    checkName = "assigned-ips"
	bgpCheck            checkName = "bgp"
	dataPlaneCheck      checkName = "data-plane"
	deletionsCheck      checkName = "deletions"
	freeIPsCheck        checkName = "free-ips"
	imagesCheck         checkName = "images"
	nodesCheck          checkName = "nodes"
	othersCheck         checkName = "other-load-balancers"
	portsCheck          checkName = "ports"
	rangesCheck         checkName = "ranges"
	statusCheck         checkName = "status"
	strictARPCheck      checkName = "strict-arp"
	subnetCheck         checkName = "subnet"
	testServiceCheck    checkName = "test-service"
	valuesCheck         checkName = "values"
	versionCheck        checkName = "version"

	// kubernetesCheck cannot be ignored, because the chart requires the same version.
	kubernetesCheck checkName = "kubernetes"
)

// IgnorableChecks returns the sorted names that --ignore-checks accepts.
func IgnorableChecks() []string {
	return prose.Strings([]checkName{
		advertisementsCheck, announcementCheck, assignedIPsCheck, bgpCheck, dataPlaneCheck, deletionsCheck,
		freeIPsCheck, imagesCheck, nodesCheck, othersCheck, portsCheck, rangesCheck, statusCheck, strictARPCheck,
		subnetCheck, testServiceCheck, valuesCheck, versionCheck,
	})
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
