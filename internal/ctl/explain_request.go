// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// requestLines describes what a Service requests, and its endpoints.
func requestLines(svc *model.Service, obj *corev1.Service) []string {
	lines := []string{"wants " + describeFamilies(svc)}
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	r := &svc.Request
	if len(r.Addresses) > 0 {
		add("requests %s", enumerate(r.Addresses, model.MaxRequestedIPs))
	}
	if len(r.ExternalIPs) > 0 {
		add("lists %s in spec.externalIPs", enumerate(r.ExternalIPs, model.MaxRequestedIPs))
	}
	if r.Pool != "" {
		add("requests pool %q (annotation %s)", r.Pool, api.AnnotationAddressPool)
	}
	if key, annotation := snapshot.SharingKey(obj); key != "" {
		add("shares addresses with Services that have the same key (annotation %s)", annotation)
	}
	if svc.Everywhere {
		add("is announced regardless of its endpoints and externalTrafficPolicy (annotation %s)",
			api.AnnotationWithoutEndpoints)
	}
	if svc.Local {
		add("has externalTrafficPolicy Local: only nodes with a serving endpoint announce it")
	}
	return append(lines, describeEndpoints(svc))
}

// describeFamilies names the IP families that a Service requests, as the object of a sentence.
func describeFamilies(svc *model.Service) string {
	switch {
	case svc.Headless:
		return "no address: it is headless (clusterIP: None)"
	case len(svc.Families) == 0:
		return "an address, but it has no ClusterIP yet"
	case len(svc.Families) == 1:
		return fmt.Sprintf("an %s address", svc.Families[0])
	case svc.FamilyPolicy == model.RequireDualStack:
		return "an IPv4 and an IPv6 address, or none (RequireDualStack)"
	}
	return fmt.Sprintf("an IPv4 and an IPv6 address, or one of them (%s)", svc.FamilyPolicy)
}

// describeEndpoints says how many serving endpoints a Service has, and on which nodes.
func describeEndpoints(svc *model.Service) string {
	total := 0
	var places []string
	for _, e := range svc.Endpoints {
		if e.Count == 0 {
			continue
		}
		total += e.Count
		if e.Node == "" {
			places = append(places, fmt.Sprintf("%d outside the cluster", e.Count))
		} else {
			places = append(places, fmt.Sprintf("%d on %s", e.Count, e.Node))
		}
	}
	if total == 0 {
		return "has no serving endpoint"
	}
	return fmt.Sprintf("has %s: %s", plural(total, "serving endpoint"), enumerate(places, 5))
}
