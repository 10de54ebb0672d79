// SPDX-License-Identifier: Apache-2.0

package connreset

import "github.com/heraldlb/herald/internal/core/model"

const (
	// meanPageSize is the target for the average number of connections per page.
	meanPageSize = 14
	// MaxPageSize is the maximum number of connections in a page. A full page fits in one datagram, even with IPv6.
	MaxPageSize = 26
	// paginateAttempts bounds how often paginate tries again with more pages.
	paginateAttempts = 10
)

// Page is a subset of a node's TCP connections, which it reports so that another node can reset them after a failover:
// those whose client port modulo Count equals Index. The receiver replaces exactly that subset. For example, a page
// with Index 1 and Count 3 replaces the connections from ports 1, 4, 7 and so on. Each page is therefore usable on its
// own, even if other pages are lost, reordered or have a different Count. The zero value changes nothing.
type Page struct {
	Index, Count int
	Connections  []model.Connection
}

// covers reports whether a connection belongs to the part that the page replaces.
func (p *Page) covers(c model.Connection) bool {
	return p.Count > 0 && int(c.Client.Port())%p.Count == p.Index
}

// paginate divides connections into at least one page. If very many of them have the same client port, their page
// leaves some out.
func paginate(all []model.Connection) []Page {
	count := nextOdd(len(all) / meanPageSize)
	for attempt := 1; ; attempt++ {
		pages, complete := distribute(all, count)
		if complete || attempt == paginateAttempts {
			return pages
		}
		count = nextOdd(count + count/16 + 2)
	}
}

// nextOdd rounds up to an odd number. Linux prefers even client ports, which would leave half of an even number of
// pages empty.
func nextOdd(n int) int { return n | 1 }

// distribute puts connections on count pages. complete is false if a page had no room for all of its connections.
func distribute(all []model.Connection, count int) (pages []Page, complete bool) {
	pages = make([]Page, count)
	for i := range pages {
		pages[i] = Page{Index: i, Count: count}
	}
	complete = true
	for _, c := range all {
		page := &pages[int(c.Client.Port())%count]
		if len(page.Connections) == MaxPageSize {
			complete = false
			continue
		}
		page.Connections = append(page.Connections, c)
	}
	return pages, complete
}
