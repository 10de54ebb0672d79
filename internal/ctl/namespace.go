// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"

	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// checkStrayPools warns about pools that are in the wrong namespace.
func (s *Status) checkStrayPools(v *View) {
	for _, pool := range v.cluster.StrayPools {
		s.warning(named(snapshot.KindPool, pool), "",
			"it has no effect: recreate it and its advertisements in Herald's namespace, %s", v.cluster.Namespace)
	}
}

// adviseOnStrayPools points out the pools in the wrong namespace, if the Service lacks an IP that it requests.
func (e *explanation) adviseOnStrayPools() {
	if c := e.view.cluster; len(c.StrayPools) > 0 && !e.decision.Reason.Good() {
		e.advise(fmt.Sprintf("Herald ignores IPAddressPool %s. Recreate pools and advertisements in the %s namespace.",
			enumerate(c.StrayPools, 3), c.Namespace))
	}
}

// adviseOnNamespace names Herald's namespace if it is not the one that most examples use.
func (e *explanation) adviseOnNamespace() {
	if namespace := e.view.cluster.Namespace; namespace != cluster.DefaultNamespace {
		e.advise(fmt.Sprintf("Check that your advertisements are in Herald's namespace, %s.", namespace))
	}
}
