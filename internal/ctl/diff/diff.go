// SPDX-License-Identifier: Apache-2.0

// Package diff implements heraldctl diff, which predicts how edits would affect objects and Services. It runs the
// controller's planner on a copy of the cluster, before and after the edits, and compares the outcomes.
package diff

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/manifest"
)

// Report is what would happen if edits were applied.
type Report struct {
	// Objects are the problems of the edited objects, and the new problems of others.
	Objects []ObjectProblem `json:"objects"`
	// Services are sorted by Change, in the order of its constants, and then by namespace and name.
	Services []ServiceChange `json:"services"`
}

// Change is the main effect on a Service.
type Change string

// The changes, from the most to the least harmful.
const (
	LosesIP     Change = "LosesIP"
	ChangesIP   Change = "ChangesIP"
	Unannounced Change = "Unannounced" // no node may announce one of its IPs
	Refused     Change = "Refused"     // it does not get what it requests, and keeps any IPs that it has
	GetsIP      Change = "GetsIP"
)

func (c Change) rank() int {
	return slices.Index([]Change{LosesIP, ChangesIP, Unannounced, Refused, GetsIP}, c)
}

// ServiceChange is the effect on one Service.
type ServiceChange struct {
	Namespace string       `json:"namespace"`
	Name      string       `json:"name"`
	Change    Change       `json:"change"`
	Before    []netip.Addr `json:"before,omitempty"`
	After     []netip.Addr `json:"after,omitempty"`
	// Unannounced are those of After that no node may announce.
	Unannounced []netip.Addr `json:"unannounced,omitempty"`
	// Message gives the causes, for people.
	Message string `json:"message,omitempty"`
}

// Predict returns the effects of applying the edits in order. It leaves out what would happen without them, and does
// not modify its arguments.
func Predict(c *cluster.State, edits []manifest.Edit) *Report {
	s := newSimulation(c)
	before := s.settle(nil)
	clear(s.losses)
	after := s.apply(edits)

	x := comparison{before: before.Allocations(), after: after.Allocations(), losses: s.losses}
	if !c.NoSpeakers {
		x.silentBefore, x.silentAfter = before.silences(), after.silences()
	}
	r := &Report{Objects: objectProblems(c.Namespace, edits, before, after), Services: []ServiceChange{}}
	for key := range sets.KeySet(x.before).Union(sets.KeySet(x.after)) { // sorted below
		if change := x.changeOf(key); change.Change != "" {
			r.Services = append(r.Services, change)
		}
	}
	slices.SortFunc(r.Services, func(a, b ServiceChange) int {
		return cmp.Or(
			cmp.Compare(a.Change.rank(), b.Change.rank()),
			cmp.Compare(a.Namespace, b.Namespace),
			cmp.Compare(a.Name, b.Name),
		)
	})
	return r
}

// comparison holds the state of the Services before and after the edits.
type comparison struct {
	before, after             map[model.ServiceKey]Allocation
	silentBefore, silentAfter map[model.ServiceKey]silence
	losses                    map[model.ServiceKey]loss
}

// changeOf returns the effect on a Service. Its Change is empty if there is none.
func (x *comparison) changeOf(key model.ServiceKey) ServiceChange {
	before, after := x.before[key], x.after[key]
	c := ServiceChange{Namespace: key.Namespace, Name: key.Name, Before: before.IPs, After: after.IPs}
	loses := !after.HasAll(before.IPs)
	awaitsLease := after.Reason.Code == reason.LeasePending && before.Reason.Code != reason.LeasePending
	gets := !before.HasAll(after.IPs) || awaitsLease
	isRefused := after.hasProblem() && after.Reason.Code != before.Reason.Code
	switch {
	case loses && gets:
		c.Change = ChangesIP
	case loses:
		c.Change = LosesIP
	case x.fallsSilent(key):
		c.Change = Unannounced
	case gets:
		c.Change = GetsIP
	case isRefused:
		c.Change = Refused
	default:
		return c
	}
	var causes []string
	if loses {
		causes = x.whyLost(key)
	}
	if after.hasProblem() {
		causes = append(causes, after.Reason.Text)
	}
	if silent, ok := x.silentAfter[key]; ok {
		c.Unannounced = silent.ips
		causes = append(causes, silent.why.Text)
	}
	c.Message = strings.Join(causes, "; ")
	return c
}

// fallsSilent reports whether a Service has an unannounced IP that was announced before, or that is new.
func (x *comparison) fallsSilent(key model.ServiceKey) bool {
	isNew := func(ip netip.Addr) bool { return !slices.Contains(x.silentBefore[key].ips, ip) }
	return slices.ContainsFunc(x.silentAfter[key].ips, isNew)
}

// whyLost explains why a Service has lost an IP, unless its Allocation does.
func (x *comparison) whyLost(key model.ServiceKey) []string {
	if _, isServed := x.after[key]; !isServed {
		return []string{"it is no longer a LoadBalancer Service"}
	}
	l, found := x.losses[key]
	if !found {
		return nil
	}
	if l.after == nil {
		return []string{fmt.Sprintf("%s is cleared: %s", l.Address, l.Why)}
	}
	return []string{fmt.Sprintf("%s is cleared as soon as %s %s is applied: %s",
		l.Address, l.after.Kind, l.after.Name, l.Why)}
}
