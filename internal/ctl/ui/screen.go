// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/explain"
)

// The lengths of the pages.
const (
	servicesPerPage = 25
	nodesPerPage    = 12
	poolsPerPage    = 12
	subjectsPerPage = 12
)

// screen is what one browser tab shows. It depends on these parameters of the request:
//
//	search=TEXT               the text of the search field
//	service=NAMESPACE/NAME    the Service whose details are open
//	from.ID=N                 the offset of the first visible row of the list with that ID
//	keep.ID=N,KEY             the row of that list that must stay at the visible position N, if it still exists
type screen struct {
	Headline headline `json:"headline"`
	Cards    []card   `json:"cards"`
	// OtherProblems counts the problems that do not match the search.
	OtherProblems int `json:"otherProblems"`
	// Inexact means that nothing matches the search exactly, so that all rows are partial matches.
	Inexact bool `json:"inexact,omitempty"`
	// Reservation names the IPReservation that holds the IP in the search, if any.
	Reservation string `json:"reservation,omitempty"`
	// Diagrams show the Services that the search asks for, if they are few.
	Diagrams []diagram      `json:"diagrams,omitempty"`
	Services page[*service] `json:"services"`
	// Similar counts the Services that match the search only in part, and are not listed.
	Similar int         `json:"similar"`
	Nodes   page[*node] `json:"nodes"`
	Pools   page[*pool] `json:"pools"`
	Events  []event     `json:"events,omitempty"`
	Notes   []string    `json:"notes,omitempty"`
	Details *details    `json:"details,omitempty"`
}

// details describe one Service.
type details struct {
	Name     string    `json:"name"`
	Diagrams []diagram `json:"diagrams,omitempty"`
	// Explanation is the output of heraldctl explain service.
	Explanation string `json:"explanation"`
}

// screen returns what a tab with these parameters shows.
func (o *overview) screen(params url.Values) *screen {
	found := o.find(params.Get("search"))
	s := &screen{
		Headline:      o.headline,
		Cards:         cardsOf(found.findings, params),
		OtherProblems: countProblems(o.findings) - countProblems(found.findings),
		Inexact:       found.inexact,
		Reservation:   found.reservation,
		Services:      pageOf("services", found.services, servicesPerPage, params),
		Similar:       found.similar,
		Nodes:         pageOf("nodes", found.nodes, nodesPerPage, params),
		Pools:         pageOf("pools", found.pools, poolsPerPage, params),
		Events:        o.history.events,
		Notes:         o.notes,
	}
	if !found.inexact && len(found.services) <= maxDrawnServices {
		s.Diagrams = o.diagrams(found.services)
	}
	if name := params.Get("service"); name != "" {
		s.Details = o.details(name)
	}
	return s
}

func (o *overview) details(fullName string) *details {
	namespace, name, _ := strings.Cut(fullName, "/")
	var text strings.Builder
	if err := explain.Service(&text, o.view, model.ServiceKey{Namespace: namespace, Name: name}, nil); err != nil {
		text.WriteString(err.Error())
	}
	rows := filter(o.services, func(s *service) bool { return s.Name == fullName })
	return &details{Name: fullName, Diagrams: o.diagrams(rows), Explanation: text.String()}
}

// row is embedded in the items of all lists.
type row struct {
	// Key identifies the item in its list, also after an update.
	Key string `json:"key"`
}

func (r row) rowKey() string { return r.Key }

type keyed interface{ rowKey() string }

// page is a section of a list.
type page[T keyed] struct {
	ID    string `json:"id"`
	Items []T    `json:"items"`
	// Offset is the number of items before the page, and Length the most that it can have.
	Offset int `json:"offset"`
	Length int `json:"length"`
	Total  int `json:"total"`
}

// pageOf returns the page that the parameters ask for. Faulty rows come first, so each new fault shifts the others.
// The page therefore follows the row that the user is looking at, rather than staying at its offset.
func pageOf[T keyed](id string, items []T, length int, params url.Values) page[T] {
	offset, _ := strconv.Atoi(params.Get("from." + id))
	if text, key, keep := strings.Cut(params.Get("keep."+id), ","); keep {
		position, _ := strconv.Atoi(text)
		if i := slices.IndexFunc(items, func(item T) bool { return item.rowKey() == key }); i >= 0 {
			offset = i - min(max(position, 0), length-1)
		}
	}
	switch {
	case offset < 0, len(items) <= length:
		offset = 0
	case offset >= len(items): // the list has shrunk
		offset = (len(items) - 1) / length * length
	}
	visible := items[offset:min(offset+length, len(items))]
	return page[T]{ID: id, Items: append([]T{}, visible...), Offset: offset, Length: length, Total: len(items)}
}

// keyWithIP returns the key of a row about a Service, or about one of its IPs if that is valid.
func keyWithIP(name string, ip netip.Addr) string {
	if !ip.IsValid() {
		return name
	}
	return name + " " + ip.String()
}
