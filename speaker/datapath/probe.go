// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"errors"
	"slices"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
)

// ProbeKernel tries each feature in each IP family, and returns those that the kernel does not support. before is its
// last result, which an inconclusive probe leaves as it is.
func ProbeKernel(before []ruleset.Unsupported) []ruleset.Unsupported { return probeAll(before, probe) }

func probeAll(
	before []ruleset.Unsupported, probe func(model.Feature, model.Family) error,
) (unsupported []ruleset.Unsupported) {
	for _, feature := range model.Features() {
		for _, family := range []model.Family{model.IPv4, model.IPv6} {
			err := probe(feature, family)
			switch {
			case errors.Is(err, nft.ErrInconclusive):
				isOther := func(u ruleset.Unsupported) bool { return u.Feature != feature || u.Family != family }
				unsupported = append(unsupported, slices.DeleteFunc(slices.Clone(before), isOther)...)
			case err != nil:
				u := ruleset.Unsupported{Feature: feature, Family: family, Cause: err.Error()}
				unsupported = append(unsupported, u)
			}
		}
	}
	return unsupported
}

// probe returns the first thing that the kernel lacks for a feature.
func probe(feature model.Feature, family model.Family) error {
	if err := nft.Probe(feature, family); err != nil {
		return err
	}
	switch feature {
	case model.PolicyRouting:
		return netlink.ProbePolicyRoutes(family)
	case model.ConnectionReset:
		return netlink.ProbeConntrack()
	case model.ConnectionDraining, model.Egress:
		// Their rules are useful without a list of connections. A scan that fails is reported by itself.
	}
	return nil
}
