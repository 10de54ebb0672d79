// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// This file judges the edits of a Service's ports, selector and source ranges, which the planners do not act on.

// maxNamed is the number of Services that a message names.
const maxNamed = 5

// hasClients reports whether a Service has an IP and endpoints before the edits.
func (x *comparison) hasClients(key model.ServiceKey) bool {
	return len(x.before[key].IPs) > 0 && !x.network.before.idle.Has(key)
}

// lostPorts returns a disruption if a Service with clients stops serving a port.
func (x *comparison) lostPorts(key model.ServiceKey) disruption {
	before, after := x.objectsBefore[key], x.objectsAfter[key]
	if after == nil || !x.hasClients(key) {
		return disruption{}
	}
	var lost []string
	for _, port := range before.Spec.Ports {
		isKept := slices.ContainsFunc(after.Spec.Ports, func(other corev1.ServicePort) bool {
			return other.Port == port.Port && cluster.PortKey(other) == cluster.PortKey(port)
		})
		if !isKept {
			lost = append(lost, cluster.PortKey(port))
		}
	}
	if len(lost) == 0 {
		return disruption{}
	}
	return disruption{LosesPort, "it no longer serves " + strings.Join(lost, ", ")}
}

// uncheckedSources names the Services with clients that admit fewer source IPs than before.
func (x *comparison) uncheckedSources(keys []model.ServiceKey) []string {
	var names []string
	for _, key := range keys {
		before, after := x.objectsBefore[key], x.objectsAfter[key]
		if after != nil && x.hasClients(key) && !admitsAll(admittedNetworks(after), admittedNetworks(before)) {
			names = append(names, key.String())
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []string{
		"diff cannot tell whether the new loadBalancerSourceRanges exclude clients of " + prose.List(names, maxNamed),
	}
}

// admittedNetworks returns the networks that may connect to a Service.
func admittedNetworks(svc *corev1.Service) []netip.Prefix {
	if len(svc.Spec.LoadBalancerSourceRanges) == 0 {
		return []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}
	}
	return snapshot.SourceRanges(svc)
}

// admitsAll reports whether each of the networks lies within one of the ranges.
func admitsAll(ranges, networks []netip.Prefix) bool {
	for _, network := range networks {
		contains := func(r netip.Prefix) bool { return r.Bits() <= network.Bits() && r.Contains(network.Addr()) }
		if !slices.ContainsFunc(ranges, contains) {
			return false
		}
	}
	return true
}

// uncheckedTargets names the Services with clients whose traffic may go to other Pods or ports.
func (x *comparison) uncheckedTargets(edits []manifest.Edit) (unchecked []string) {
	names := map[manifest.TargetChange][]string{}
	for _, edit := range edits {
		key := model.ServiceKey{Namespace: edit.Namespace, Name: edit.Name}
		if edit.Target != manifest.SameTarget && x.hasClients(key) {
			names[edit.Target] = append(names[edit.Target], key.String())
		}
	}
	if changed := names[manifest.NewTarget]; len(changed) > 0 {
		unchecked = append(unchecked,
			"diff cannot tell whether Pods serve the new selector or targetPort of "+prose.List(changed, maxNamed))
	}
	if unknown := names[manifest.UnknownTarget]; len(unknown) > 0 {
		unchecked = append(unchecked,
			"the dump lacks the selector and targetPorts of "+prose.List(unknown, maxNamed)+": create a new one")
	}
	return unchecked
}
