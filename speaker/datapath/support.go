// SPDX-License-Identifier: Apache-2.0

//go:build linux

package datapath

import (
	"errors"
	"slices"
	"time"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/ruleset"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/driver/nft"
	"github.com/heraldlb/herald/internal/telemetry"
)

// support tracks which features the kernel lacks. It keeps retrying them, because on hosts where a container cannot
// trigger the loading of modules, another program may load them later.
type support struct {
	cfg     *Config
	missing []ruleset.Unsupported
	// reported is the part of missing that matters on this node.
	reported []v1beta1.UnsupportedFeature
	// retry fires when probe should be called again. The pause doubles each time.
	retry <-chan time.Time
	pause time.Duration
}

func newSupport(cfg *Config) *support {
	s := &support{cfg: cfg, pause: checkInterval}
	s.probe()
	return s
}

func (s *support) probe() {
	s.missing = s.cfg.Probe(s.missing)
	if len(s.missing) > 0 {
		s.pause *= 2
		s.retry = time.After(s.pause)
	}
}

// report updates s.reported, and logs what is new in it.
func (s *support) report(interfaces []ruleset.HostNIC) {
	before := s.reported
	s.reported = nil
	for _, u := range s.missing {
		if !u.AffectsNode(interfaces) {
			continue
		}
		report := v1beta1.UnsupportedFeature{Feature: string(u.Feature), Problem: u.Problem()}
		s.reported = append(s.reported, report)
		if !slices.Contains(before, report) {
			s.cfg.Logger.Warn("the kernel lacks a feature", telemetry.KeyError, report.Problem)
		}
	}
}

// ProbeKernel tests each feature in each IP family, and returns those that the kernel does not support. If a test is
// inconclusive, the feature keeps its state from before, which is the previous result.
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
	if feature == model.PolicyRouting {
		return netlink.ProbePolicyRoutes(family)
	}
	return nil
}
