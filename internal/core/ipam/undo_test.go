// SPDX-License-Identifier: Apache-2.0

package ipam_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/internal/core/ipam"
	"github.com/heraldlb/herald/internal/core/model"
)

// planRemembering applies a plan, and remembers the IPs that it clears, as the controller does.
func (c *cluster) planRemembering() ipam.Result {
	snap := c.snapshot()
	r := ipam.Plan(snap)
	c.clock++
	c.remembered = append(c.remembered, givenUp(snap, r, time.Unix(int64(c.clock), 0))...)
	c.assign(r)
	return r
}

func TestUndo(t *testing.T) {
	t.Parallel()
	const (
		right = "pool a 192.0.2.0/29 2001:db8::/125\n"
		typo  = "pool a 198.51.100.0/29 2001:db8:1::/125\n"
		spare = "pool spare 203.0.113.0/29\n"
		web   = "service shop/web has=192.0.2.5 from=a"
		back  = "web [192.0.2.5]"
		stays = "web [203.0.113.0]"
	)
	for name, tc := range map[string]struct {
		edits []string // each is followed by a plan
		want  string
	}{
		"typo":         {[]string{web, typo, right}, back},
		"two typos":    {[]string{web, typo, "pool a 203.0.113.0/29", right}, back},
		"pool deleted": {[]string{spare + web, "delete pool a", right}, stays},
		"restricted":   {[]string{spare + web, "pool a 192.0.2.0/29 namespaces=bank", right}, stays},
		"parked":       {[]string{web, "pool a 203.0.113.0/29", "pool old 192.0.2.0/29 autoassign=false"}, stays},
		"dual stack": {
			[]string{"service shop/web families=4,6 policy=require has=192.0.2.5,2001:db8::6 from=a", typo, right},
			"web [192.0.2.5 2001:db8::6]",
		},
		"shared": {
			[]string{web + " key=k\nservice shop/dns has=192.0.2.5 from=a key=k ports=53", typo, right},
			"dns [192.0.2.5], " + back,
		},
		"beside an external IP": {[]string{web + " external=192.0.2.3", typo, right}, "web [192.0.2.3]"},
		"external IP alone":     {[]string{spare + web + " external=192.0.2.5", "delete pool a", right}, "web [203.0.113.0 192.0.2.5]"},
		"reserved by label": {
			[]string{web + " labels=a=b\nreservation shop/r pool=a 4=1 with=a=b", typo, right},
			"web [192.0.2.0], r 192.0.2.0",
		},
		"left the requested pool": {
			[]string{web + " askpool=a", typo + "pool b 192.0.2.0/29", right + "delete pool b"},
			back,
		},
		"requested by another": {
			[]string{web, typo + "service shop/old ask=192.0.2.5 born=0", right},
			"old [], " + back,
		},
		"requested by its previous user": {
			[]string{
				"service shop/old has=192.0.2.5 from=a born=0\nservice shop/web ask=192.0.2.5",
				"service shop/old ask=192.0.2.6", "service shop/old ask=192.0.2.5", typo, right,
			},
			"old [], " + back,
		},
		"handed over": {
			[]string{web + "\nservice shop/new ask=192.0.2.5", "service shop/web ask=192.0.2.6"},
			"new [192.0.2.5], web [192.0.2.6]",
		},
		"swapped": {
			[]string{web + "\nservice shop/api has=192.0.2.6 from=a", "service shop/web ask=192.0.2.6", "service shop/api ask=192.0.2.5"},
			"api [192.0.2.5], web [192.0.2.6]",
		},
		"renumbered, with a newcomer in the same plan": {
			[]string{"service shop/web has=192.0.2.0 from=a", "service shop/web ask=192.0.2.6\nservice shop/new"},
			"new [192.0.2.1], web [192.0.2.6]",
		},
		"mistaken request": {
			[]string{
				"service shop/web has=192.0.2.0 from=a\nservice shop/api has=192.0.2.1 from=a",
				"service shop/web ask=192.0.2.1", "service shop/new", "service shop/web",
			},
			"api [192.0.2.1], new [192.0.2.2], web [192.0.2.0]",
		},
		"forgotten":  {[]string{spare + web, "delete pool a", right + "forget shop/web"}, stays},
		"over quota": {[]string{spare + web, "delete pool a", "pool a 192.0.2.0/29 quota=*:0:0"}, stays},
		"replacement pinned": {
			[]string{spare + web, "delete pool a", right + "service shop/web ask=203.0.113.0"},
			stays,
		},
		"taken": {
			[]string{spare + web, "pool a 192.0.2.0/29 namespaces=bank\nservice bank/new ask=192.0.2.5", right},
			"new [192.0.2.5], " + stays,
		},
		"sharing key removed": {
			[]string{
				web + " key=k\nservice shop/dns has=192.0.2.5 from=a key=k ports=53",
				"service shop/web",
				"delete service shop/dns\npool a 192.0.2.4/30",
			},
			back,
		},
		"released on request": {[]string{spare + web, "service shop/web askpool=spare", "service shop/web"}, stays},
	} {
		var c cluster
		must(c.edit(right))
		var r ipam.Result
		for _, edit := range tc.edits {
			must(c.edit(edit))
			r = c.planRemembering()
		}
		var got []string
		for _, d := range r.Services {
			got = append(got, fmt.Sprint(d.Key.Name, " ", d.Addresses))
		}
		for _, h := range r.Reservations {
			got = append(got, fmt.Sprint(h.Key.Name, " ", h.Addresses[0].Address))
		}
		if strings.Join(got, ", ") != tc.want {
			t.Errorf("%s: got %q, want %s", name, got, tc.want)
		}
	}
}

// TestRandomUndo mistypes all ranges of a pool and reverts that. Every Service gets back what it had from that pool.
// There are no other pools, requests or reservations, because all of these outrank a former IP.
func TestRandomUndo(t *testing.T) {
	t.Parallel()
	for seed := range uint64(*clusters) * 4 {
		w := newWorld(seed)
		w.pools = w.pools[:1]
		w.reservations = nil
		for i := range w.pools {
			w.pools[i].Frozen = false
			w.pools[i].Quotas = nil
		}
		for i := range w.services { // an IP that a Service merely keeps cannot be assigned again
			w.services[i].Assigned = nil
			w.services[i].Request = model.Request{}
		}
		w.editListed()
		before := w.planRemembering()

		original := w.pools[0]
		w.pools[0].Ranges = []model.Range{mustRange("203.0.113.0/30"), mustRange("2001:db8:f::/126")}
		w.planRemembering()
		w.pools[0] = original
		w.editListed()
		snap := w.snapshot()
		r := ipam.Plan(snap)
		checkShuffled(t, w, snap, r)
		checkShared(t, snap, r)
		checkLists(t, snap, r)
		for i, d := range before.Services {
			for _, ip := range d.Addresses {
				if original.Contains(ip) && !slices.Contains(r.Services[i].Addresses, ip) {
					t.Errorf("%s does not get %s back", d.Key, ip)
				}
			}
		}
		if t.Failed() {
			t.Fatalf("seed %d; before:\n%safter:\n%s", seed, format(before), format(r))
		}
	}
}
