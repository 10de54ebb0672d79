// SPDX-License-Identifier: Apache-2.0

package diff

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/manifest"
)

// This file judges the edits of a Service's ports and selector, which the planners do not act on.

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

// uncheckedTargets names the Services with clients whose traffic may go to other Pods or ports.
func (x *comparison) uncheckedTargets(edits []manifest.Edit) (unchecked []string) {
	const maxNamed = 5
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
