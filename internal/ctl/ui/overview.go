// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/addresses"
	"github.com/heraldlb/herald/internal/ctl/status"
)

// overview is everything that the page can show about one View. It is immutable. Each list has its faults first.
type overview struct {
	view    *ctl.View
	version int // increases with each View

	headline headline
	findings []*finding
	services []*service
	nodes    []*node
	pools    []*pool
	history  history
	notes    []string
	// reservations names the IPReservation that holds each reserved IP.
	reservations map[netip.Addr]string
}

// headline sums up the cluster in one sentence.
type headline struct {
	Text   string `json:"text"`
	Faulty bool   `json:"faulty"`
}

// newOverview describes a view that was read at the given time. previous is the overview that it replaces, or nil.
func newOverview(v *ctl.View, previous *overview, at time.Time) (*overview, error) {
	ips, err := addresses.List(v, addresses.Filter{})
	if err != nil {
		return nil, err
	}
	if previous == nil {
		previous = &overview{}
	}
	health := status.New(v)
	o := &overview{view: v, version: previous.version + 1, notes: v.Cluster.Notes}
	o.services = listServices(v, ips)
	o.findings = listFindings(&health, o.services)
	o.nodes = listNodes(v, o.services, o.findings)
	o.pools = listPools(v)
	o.reservations = reservationsByIP(ips)
	o.headline = o.summarize()
	o.history = previous.history.next(o.services, at)
	if health.ControlPlane != nil {
		o.notes = append(slices.Clip(o.notes), "Control plane: "+health.ControlPlane.Text)
	}
	return o, nil
}

func reservationsByIP(ips []addresses.Address) map[netip.Addr]string {
	reservations := map[netip.Addr]string{}
	for i := range ips {
		if a := &ips[i]; a.Reservation != "" {
			reservations[a.Address] = a.Reservation
		}
	}
	return reservations
}

// summarize counts the unreachable Services or, if there are none, the other problems.
func (o *overview) summarize() headline {
	working, broken := map[string]bool{}, map[string]bool{}
	for _, s := range o.services {
		if s.Problem == "" {
			working[s.Name] = true
		} else {
			broken[s.Name] = true
		}
	}
	total := len(o.view.Snapshot.Services)
	if len(broken) > 0 {
		partly := slices.ContainsFunc(o.services, func(s *service) bool { return working[s.Name] && broken[s.Name] })
		return headline{Text: describeBroken(len(broken), total, partly), Faulty: true}
	}
	text := describeWorking(total, o.view.Cluster.NoSpeakers)
	problems := countProblems(o.findings)
	if problems > 0 {
		text += fmt.Sprintf(", but there %s %s", isOrAre(problems), count(problems, "problem"))
	}
	return headline{Text: text, Faulty: problems > 0}
}

// describeBroken returns the headline for unreachable Services. partly means that one of them has an IP that works.
func describeBroken(broken, total int, partly bool) string {
	state := "unreachable"
	if partly {
		state = "partly unreachable"
	}
	if total == 1 {
		return "The Service is " + state
	}
	return fmt.Sprintf("%s of %s %s %s", number(broken), count(total, "Service"), isOrAre(broken), state)
}

// describeWorking returns the headline if no Service has a known problem. Herald observes announcements, and cannot
// tell whether clients get through.
func describeWorking(total int, noSpeakers bool) string {
	state := "announced"
	if noSpeakers {
		state = "assigned an IP"
	}
	switch total {
	case 0:
		return "There is no Service of type LoadBalancer yet"
	case 1:
		return "The Service is " + state
	}
	return fmt.Sprintf("All %s are %s", count(total, "Service"), state)
}

func isOrAre(n int) string {
	if n == 1 {
		return "is"
	}
	return "are"
}

// count returns "1 thing" or "1,000 things".
func count(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return number(n) + " " + thing + "s"
}

// number formats a count with thousands separators.
func number(n int) string {
	if n < 1000 {
		return strconv.Itoa(n)
	}
	return fmt.Sprintf("%s,%03d", number(n/1000), n%1000)
}

// filter returns a new slice with the items to keep.
func filter[T any](items []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !keep(item) })
}
