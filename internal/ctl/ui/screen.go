// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"net/url"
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
//	page.ID=N                 the page of the list with that ID, counted from 1
type screen struct {
	Headline headline `json:"headline"`
	Cards    []card   `json:"cards"`
	// OtherProblems counts the problems that do not match the search.
	OtherProblems int `json:"otherProblems"`
	// Diagrams show the Services that match the search, if they are few.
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
		Services:      pageOf("services", found.services, servicesPerPage, params),
		Similar:       found.similar,
		Nodes:         pageOf("nodes", found.nodes, nodesPerPage, params),
		Pools:         pageOf("pools", found.pools, poolsPerPage, params),
		Events:        o.history.events,
		Notes:         o.notes,
	}
	if len(found.services) <= maxDrawnServices {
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

// page is a section of a list.
type page[T any] struct {
	ID    string `json:"id"`
	Items []T    `json:"items"`
	// Number counts from 1. Offset is the number of items on earlier pages.
	Number int `json:"number"`
	Offset int `json:"offset"`
	Total  int `json:"total"`
}

// pageOf returns the page that the parameters ask for. If the list has become too short for it, that is the last one.
func pageOf[T any](id string, items []T, length int, params url.Values) page[T] {
	wanted, _ := strconv.Atoi(params.Get("page." + id))
	pages := (len(items) + length - 1) / length
	p := page[T]{ID: id, Number: max(1, min(wanted, pages)), Total: len(items)}
	p.Offset = (p.Number - 1) * length
	p.Items = append([]T{}, items[p.Offset:min(p.Offset+length, len(items))]...)
	return p
}
