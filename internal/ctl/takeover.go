// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"errors"
	"fmt"
	"slices"
)

// CheckTakeover predicts what would break if Herald took over a cluster that MetalLB serves. It returns an error for
// each object that Herald considers invalid, and for each IP that a Service would lose.
func (v *View) CheckTakeover() error {
	var errs []error
	for _, p := range v.problems {
		if !p.Reason.Good() {
			errs = append(errs, fmt.Errorf("invalid %s %s: %s", p.Kind, p.Name, p.Reason.Text))
		}
	}
	for i := range v.snap.Services {
		key := v.snap.Services[i].Key
		decision := v.decision(key)
		for _, c := range decision.Cleared {
			if !slices.Contains(decision.Addresses, c.Address) {
				errs = append(errs, fmt.Errorf("the %s Service would lose %s: %s", key, c.Address, c.Why))
			}
		}
	}
	return errors.Join(errs...)
}
