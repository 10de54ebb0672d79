// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"hash/fnv"
	"net/netip"
	"net/url"
	"strings"

	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/status"
)

// card shows the findings that have the same kind, reason and fix.
type card struct {
	Kind    string      `json:"kind"`
	Reason  reason.Code `json:"reason,omitempty"`
	Warning bool        `json:"warning,omitempty"`
	Fix     string      `json:"fix,omitempty"`

	Subjects page[subject] `json:"subjects"`
}

// subject is one finding on a card.
type subject struct {
	row
	Name string `json:"name"`
	// Service is the same as Name if that names a Service, and otherwise empty.
	Service string       `json:"service,omitempty"`
	IPs     []netip.Addr `json:"ips,omitempty"`
	Text    string       `json:"text"`
}

// cardsOf puts each finding on a card. The number of cards is bounded by the number of reasons.
func cardsOf(findings []*finding, params url.Values) []card {
	var order []string
	groups := map[string][]*finding{}
	for _, f := range findings {
		id := f.cardID()
		if groups[id] == nil {
			order = append(order, id)
		}
		groups[id] = append(groups[id], f)
	}
	cards := make([]card, len(order))
	for i, id := range order {
		cards[i] = newCard(id, groups[id], params)
	}
	return cards
}

// cardID is equal for the findings that share a card. It is short, because it appears in the page's URL.
func (f *finding) cardID() string {
	digest := fnv.New64a()
	fmt.Fprintln(digest, f.Kind, f.Reason, f.isWarning, f.Fix)
	return fmt.Sprintf("%x", digest.Sum64())
}

func newCard(id string, findings []*finding, params url.Values) card {
	subjects := make([]subject, len(findings))
	for i, f := range findings {
		subjects[i] = f.subject()
	}
	f := findings[0]
	c := card{Kind: f.Kind, Reason: f.Reason, Warning: f.isWarning, Fix: f.Fix}
	c.Subjects = pageOf(id, subjects, subjectsPerPage, params)
	if example := c.Subjects.Items[0].Service; example != "" {
		c.Fix = strings.ReplaceAll(c.Fix, "NAMESPACE/NAME", example)
	}
	return c
}

func (f *finding) subject() subject {
	s := subject{row: row{Key: keyWithIP(f.Name, f.Address)}, Name: f.Name, Text: f.Text}
	if status.OfServices(f.Finding) {
		s.Service = f.Name
	}
	for _, row := range f.services {
		s.IPs = append(s.IPs, row.IPs...)
	}
	return s
}
