// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// requestLines describes what a Service requests, and its endpoints.
func requestLines(svc *model.Service, obj *corev1.Service) []string {
	lines := []string{"needs " + describeFamilies(svc)}
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	r := &svc.Request
	if len(r.Addresses) > 0 {
		add("requests %s", render.Enumerate(r.Addresses, model.MaxRequestedIPs))
	}
	if len(r.ExternalIPs) > 0 {
		add("lists %s in spec.externalIPs", render.Enumerate(r.ExternalIPs, model.MaxRequestedIPs))
	}
	if r.Pool != "" {
		add("requests pool %q (annotation %s)", r.Pool, api.AnnotationAddressPool)
	}
	if key, annotation := snapshot.SharingKey(obj); key != "" {
		add("shares addresses with Services that have the same key (annotation %s)", annotation)
	}
	if svc.DifferentPods {
		add("allows these Services to have different Pods, which then influence its node")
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
	return fmt.Sprintf("has %s: %s", render.Plural(total, "serving endpoint"), render.Enumerate(places, 5))
}

// ruleLines says whether the Service's Pods use its VIP as their egress IP, if it requests that, and adds advice.
func (e *explanation) ruleLines() []string {
	why := e.view.Announce.Egress(e.svc, e.view.Speakers)
	if why.Code == "" {
		return nil
	}
	e.adviseFor(why.Code)
	return []string{why.String()}
}

// returnPathLines lists the routing problems that affect clients behind a router, and adds advice on them.
func (e *explanation) returnPathLines() (lines []string) {
	for _, ip := range e.svc.Assigned {
		for _, o := range e.view.Owners(e.view.Announce.PartWith(e.key, ip)) {
			if problem, fix := e.view.ReturnPathProblem(e.key, ip, model.NodeName(o.Node)); problem != "" {
				lines = append(lines, problem)
				e.advise(fix)
			}
		}
	}
	return lines
}

// reservationLines describes the IPReservations that the Service may use, and adds advice on their problems.
func (e *explanation) reservationLines() []string {
	var lines []string
	for i := range e.view.Snapshot.Reservations {
		r := &e.view.Snapshot.Reservations[i]
		if r.Key.Namespace != e.key.Namespace || !r.Admits(e.key.Name, e.svc.Labels) {
			continue
		}
		j := slices.IndexFunc(e.view.IPAM.Reservations, func(h ipam.Holding) bool { return h.Key == r.Key })
		h := &e.view.IPAM.Reservations[j]
		lines = append(lines, fmt.Sprintf("IPReservation %s\t%s", r.Key, describeReservation(h)))
		if h.Reason.Code != reason.ObjectValid {
			lines = append(lines, "\t"+h.Reason.String())
		}
		if !h.Reason.Good() {
			e.adviseFor(h.Reason.Code)
		}
	}
	return lines
}

// describeReservation lists the IPs of a reservation, and the Services that use them.
func describeReservation(h *ipam.Holding) string {
	if len(h.Addresses) == 0 {
		return "holds nothing"
	}
	parts := make([]string, len(h.Addresses))
	for i := range h.Addresses {
		held := &h.Addresses[i]
		switch {
		case len(held.UsedBy) > 0:
			parts[i] = fmt.Sprintf("%s (used by %s)", held.Address, render.Enumerate(held.UsedBy, 3))
		case len(held.Last) > 0:
			parts[i] = fmt.Sprintf("%s (free, last used by %s)", held.Address, render.Enumerate(held.Last, 3))
		default:
			parts[i] = fmt.Sprintf("%s (free)", held.Address)
		}
	}
	return "holds " + render.Enumerate(parts, 5)
}
