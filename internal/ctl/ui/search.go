// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"net/netip"
	"slices"
	"strings"
)

// search compares the text of the search field with names and IPs. It ignores case.
type search struct {
	text string // in lower case
	// exact requires equality. Otherwise a substring matches too.
	exact bool
	// sets caches the results of matchesNodes.
	sets map[*nodeSet]bool
}

func newSearch(text string, exact bool) *search {
	return &search{text: strings.ToLower(text), exact: exact, sets: map[*nodeSet]bool{}}
}

// matches reports whether any of the names matches.
func (q *search) matches(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		if q.exact {
			return strings.EqualFold(name, q.text)
		}
		return strings.Contains(strings.ToLower(name), q.text)
	})
}

func (q *search) matchesIP(ips []netip.Addr) bool {
	return slices.ContainsFunc(ips, func(ip netip.Addr) bool { return q.matches(ip.String()) })
}

func (q *search) matchesNodes(set *nodeSet) bool {
	result, known := q.sets[set]
	if !known {
		result = q.matches(set.names...)
		q.sets[set] = result
	}
	return result
}

// results are the rows that a search has found.
type results struct {
	findings []*finding
	services []*service
	nodes    []*node
	pools    []*pool
	// similar counts the Services that are left out because they match only in part.
	similar int
	// inexact and reservation are as in screen.
	inexact     bool
	reservation string
}

// find returns the rows that match the text exactly or, if there are none, those that contain it. So 10.0.0.1 does not
// drown among 10.0.0.10 to 10.0.0.199. A trailing * asks for all rows that contain the text.
func (o *overview) find(text string) results {
	text, wantsPartial := strings.CutSuffix(strings.TrimSpace(text), "*")
	ip := parseIP(text)
	if ip.IsValid() {
		text = ip.String() // IPv6 has many spellings
	}
	partial := o.results(newSearch(text, false))
	if wantsPartial || text == "" {
		return partial
	}
	exact := o.results(newSearch(text, true))
	exact.reservation = o.reservations[ip]
	if exact.isEmpty() {
		partial.inexact = !partial.isEmpty()
		return partial
	}
	exact.similar = len(partial.services) - len(exact.services)
	return exact
}

// parseIP parses an IP with or without a port, as in a client's error message. It returns the zero Addr for other text.
func parseIP(text string) netip.Addr {
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		return withPort.Addr()
	}
	ip, _ := netip.ParseAddr(text)
	return ip
}

func (r *results) isEmpty() bool {
	return len(r.findings)+len(r.services)+len(r.nodes)+len(r.pools) == 0 && r.reservation == ""
}

func (o *overview) results(q *search) results {
	return results{
		findings: matching(o.findings, q),
		services: matching(o.services, q),
		nodes:    matching(o.nodes, q),
		pools:    matching(o.pools, q),
	}
}

func matching[T interface{ matches(*search) bool }](rows []T, q *search) []T {
	return filter(rows, func(row T) bool { return row.matches(q) })
}
