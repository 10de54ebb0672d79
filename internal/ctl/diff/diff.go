// SPDX-License-Identifier: Apache-2.0

// Package diff predicts how edits would affect objects, Services and BGP sessions, for heraldctl diff and for the
// checks of install and upgrade. It runs the planners of the controller and the speakers on a copy of the cluster,
// before and after the edits, and compares the outcomes.
package diff

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/manifest"
)

// Report is what would happen if edits were applied.
type Report struct {
	// Objects are the deleted objects, the problems of the edited ones, and the new problems of others.
	Objects []ObjectProblem `json:"objects"`
	// Sessions are sorted by peer.
	Sessions []SessionChange `json:"sessions"`
	// Services are sorted by Change, in the order of its constants, and then by namespace and name.
	Services []ServiceChange `json:"services"`
	// Unchecked describes the changes that can harm a Service, and whose effect cannot be predicted.
	Unchecked []string `json:"unchecked,omitempty"`
	// Notes say what was assumed, and what cannot be predicted.
	Notes []string `json:"-"`

	// Kept are the Services that keep all their IPs, sorted.
	Kept []model.ServiceKey `json:"-"`
	// NoPools means that no pool is left. Services keep their IPs only until there is one again.
	NoPools bool `json:"-"`
}

// HarmsServices reports whether any ServiceChange is Harmful.
func (r *Report) HarmsServices() bool {
	return slices.ContainsFunc(r.Services, func(c ServiceChange) bool { return c.Harmful })
}

// Change is the main effect on a Service.
type Change string

// The changes, from the most to the least harmful.
const (
	LosesIP     Change = "LosesIP"
	ChangesIP   Change = "ChangesIP"
	Unannounced Change = "Unannounced" // no node may announce one of its IPs
	LosesPort   Change = "LosesPort"
	Moves       Change = "Moves"       // the owner of a VIP stops answering ARP and NDP for it
	Rerouted    Change = "Rerouted"    // the routers get other next hops
	Interrupted Change = "Interrupted" // it loses an IP or a route, and should get it back
	Refused     Change = "Refused"     // it does not get what it requests, and keeps any IPs that it has
	GetsIP      Change = "GetsIP"
)

func (c Change) rank() int {
	order := []Change{LosesIP, ChangesIP, Unannounced, LosesPort, Moves, Rerouted, Interrupted, Refused, GetsIP}
	return slices.Index(order, c)
}

// ServiceChange is the effect on one Service.
type ServiceChange struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Change    Change `json:"change"`
	// Harmful means that clients would notice, or that a Service without a problem would not get what it requests.
	Harmful bool         `json:"harmful"`
	Before  []netip.Addr `json:"before,omitempty"`
	After   []netip.Addr `json:"after,omitempty"`
	// Unannounced are those of After that no node may announce.
	Unannounced []netip.Addr `json:"unannounced,omitempty"`
	// Message gives the causes, for people.
	Message string `json:"message,omitempty"`

	// LosesAnnouncement means that the Service had an announced IP, and has more Unannounced ones than before.
	LosesAnnouncement bool `json:"-"`
}

// Key returns the namespace and name of the Service.
func (c *ServiceChange) Key() model.ServiceKey {
	return model.ServiceKey{Namespace: c.Namespace, Name: c.Name}
}

// Predict returns the effects of the changes. It leaves out what would happen without them, and does not modify its
// arguments.
func Predict(c *cluster.State, changes *manifest.Changes) *Report {
	s := newSimulation(c)
	var before *outcome
	if installs := c.Absent && changes.Release != nil; installs {
		before = s.asIs() // without the release, no controller would act
	} else {
		before = s.settle(nil)
	}
	clear(s.losses)
	after := s.apply(changes)

	x := comparison{
		before:  before.allocations(),
		after:   after.allocations(),
		losses:  s.losses,
		network: compareNetworks(before, after, changes),

		objectsBefore: before.services(),
		objectsAfter:  after.services(),
	}
	r := &Report{
		Objects:  objectProblems(c.Namespace, changes.All(), before, after),
		Sessions: x.network.sessionChanges(),
		Services: []ServiceChange{},
		NoPools:  len(after.state.Pools) == 0,
	}
	keys := sets.KeySet(x.before).Union(sets.KeySet(x.after)).UnsortedList()
	slices.SortFunc(keys, model.ServiceKey.Compare)
	for _, key := range keys {
		if change := x.changeOf(key); change.Change != "" {
			r.Services = append(r.Services, change)
		}
		if ips := x.before[key].IPs; len(ips) > 0 && x.after[key].hasAll(ips) {
			r.Kept = append(r.Kept, key)
		}
	}
	slices.SortStableFunc(r.Services, func(a, b ServiceChange) int {
		return cmp.Compare(a.Change.rank(), b.Change.rank())
	})

	if slices.ContainsFunc(keys, x.hasClients) {
		r.Unchecked = slices.Concat(changes.Unchecked, x.uncheckedTargets(changes.Edits), x.uncheckedSources(keys))
	}
	r.Notes = slices.Concat(changes.Notes, x.network.notes())
	if s.batched {
		r.Notes = append(r.Notes, "There are many edits for a cluster of this size, "+
			"so diff assumes that the controller sees some of them together.")
	}
	return r
}

// comparison holds the state of the Services before and after the edits.
type comparison struct {
	before, after map[model.ServiceKey]allocation
	losses        map[model.ServiceKey][]loss
	network       *networkChange
	// objectsBefore and objectsAfter have the Services that exist.
	objectsBefore, objectsAfter map[model.ServiceKey]*corev1.Service
}

// changeOf returns the effect on a Service. Its Change is empty if there is none.
func (x *comparison) changeOf(key model.ServiceKey) ServiceChange {
	before, after := x.before[key], x.after[key]
	c := ServiceChange{Namespace: key.Namespace, Name: key.Name, Before: before.IPs, After: after.IPs}
	loses := !after.hasAll(before.IPs)
	awaitsLease := after.Reason.Code == reason.LeasePending
	gets := !before.hasAll(after.IPs) || (awaitsLease && before.Reason.Code != reason.LeasePending)
	silentBefore, silentAfter := x.network.silences(key)
	disruption := x.disruptionOf(key)
	switch {
	case loses && gets:
		c.Change = ChangesIP
	case loses:
		c.Change = LosesIP
	case !sets.New(silentBefore.ips...).HasAll(silentAfter.ips...):
		c.Change = Unannounced
	case disruption.change != "":
		c.Change = disruption.change
	case gets:
		c.Change = GetsIP
	case after.hasProblem() && after.Reason.Code != before.Reason.Code:
		c.Change = Refused
	default:
		return c
	}
	isNewlyRefused := after.hasProblem() && !awaitsLease && !before.hasProblem()
	c.Harmful = c.Change.rank() < Refused.rank() || isNewlyRefused
	c.Unannounced = silentAfter.ips
	c.LosesAnnouncement = len(before.IPs) > len(silentBefore.ips) && len(silentAfter.ips) > len(silentBefore.ips)

	var causes []string
	if loses {
		causes = append(causes, x.whyLost(key))
	} else if c.Change == disruption.change {
		causes = append(causes, disruption.why)
	}
	if after.hasProblem() {
		causes = append(causes, after.Reason.Text)
	}
	causes = append(causes, silentAfter.why)
	c.Message = strings.Join(slices.DeleteFunc(causes, func(text string) bool { return text == "" }), "; ")
	return c
}

// disruption is what clients would notice of an IP that a Service keeps. The zero value is nothing.
type disruption struct {
	change Change
	why    string
}

// worse returns the more harmful of two disruptions.
func (d disruption) worse(other disruption) disruption {
	if d.change == "" || (other.change != "" && other.change.rank() < d.change.rank()) {
		return other
	}
	return d
}

// disruptionOf returns the worst disruption among the IPs that a Service has both before and after the edits.
func (x *comparison) disruptionOf(key model.ServiceKey) (worst disruption) {
	for _, ip := range x.before[key].IPs {
		if !slices.Contains(x.after[key].IPs, ip) {
			continue
		}
		worst = worst.worse(x.lostPorts(key))
		worst = worst.worse(x.network.disruptionOf(key, ip))
		if i := slices.IndexFunc(x.losses[key], func(l loss) bool { return l.Address == ip }); i >= 0 {
			worst = worst.worse(disruption{Interrupted, x.losses[key][i].String() + "; a later object restores it"})
		}
	}
	return worst
}

// whyLost explains why a Service has lost an IP. It returns "" if its allocation does.
func (x *comparison) whyLost(key model.ServiceKey) string {
	if _, isServed := x.after[key]; !isServed {
		return x.whyUnserved(key)
	}
	if losses := x.losses[key]; len(losses) > 0 {
		return losses[0].String()
	}
	return ""
}

// whyUnserved explains why Herald no longer serves a Service.
func (x *comparison) whyUnserved(key model.ServiceKey) string {
	switch svc := x.objectsAfter[key]; {
	case svc == nil:
		return "it is deleted"
	case svc.Spec.Type != corev1.ServiceTypeLoadBalancer:
		return "it is no longer a LoadBalancer Service"
	}
	return "Herald no longer serves its loadBalancerClass"
}
