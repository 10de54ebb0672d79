// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Options are the settings that change what a cluster looks like to Herald.
type Options struct {
	// Namespace is Herald's own, where all its objects are. Configuration elsewhere
	// does not count. Required.
	Namespace string
	// LBClass: empty serves Services without a class, else only those of that
	// class.
	LBClass string
	// IgnoreExcludeLB lets nodes announce that carry the label
	// node.kubernetes.io/exclude-from-external-load-balancers.
	IgnoreExcludeLB bool
}

// The kinds that Problems name.
const (
	KindPool             = "IPAddressPool"
	KindL2Advertisement  = "L2Advertisement"
	KindBGPAdvertisement = "BGPAdvertisement"
	KindPeer             = "BGPPeer"
	KindBFDProfile       = "BFDProfile"
	KindCommunity        = "Community"
)

// Problem is one thing that is wrong with one configuration object, or that its user should
// know: then the Reason is good.
type Problem struct {
	Kind   string
	Name   string
	Reason reason.Reason // its text begins with the field, such as spec.addresses[2], and its value; never a secret
}

func (p Problem) compare(o Problem) int {
	return cmp.Or(strings.Compare(p.Kind, o.Kind), strings.Compare(p.Name, o.Name), strings.Compare(p.Reason.Text, o.Reason.Text))
}

// Build makes a snapshot of the objects and says what is wrong with which,
// sorted by kind, name and field. It never fails: an invalid pool is frozen,
// any other invalid object is left out, and all others work.
func Build(o Objects, opt Options) (model.Snapshot, []Problem) {
	b := &builder{opt: opt, records: o.Records}
	pools := own(o.Pools, opt.Namespace)
	var s model.Snapshot
	s.Nodes = b.nodes(o.Nodes)
	s.Namespaces = namespaces(o.Namespaces, o.ResourceQuotas)
	s.Services = b.services(o.Services, o.EndpointSlices, o.NodePods)
	s.Pools = b.pools(pools)
	if slices.ContainsFunc(s.Pools, func(p model.Pool) bool { return p.DHCP != nil }) {
		s.Cluster = clusterID(o.Namespaces)
	}
	s.Occupied = occupied(o, s.Pools)
	s.Reservations = reservations(o.Reservations)
	profiles := own(o.BFDProfiles, opt.Namespace)
	s.BFDProfiles = bfdProfiles(profiles)
	s.Peers = b.peers(own(o.Peers, opt.Namespace), names(profiles))
	aliases := b.communities(own(o.Communities, opt.Namespace))
	s.L2Advertisements = b.l2Advertisements(own(o.L2Advertisements, opt.Namespace), pools)
	s.BGPAdvertisements = b.bgpAdvertisements(own(o.BGPAdvertisements, opt.Namespace), pools, aliases, &s)
	b.idle(o, &s)
	slices.SortFunc(b.problems, Problem.compare)
	return s, b.problems
}

// Concerning leaves out the problems of peers and advertisements that do not select a node.
func Concerning(node model.NodeName, problems []Problem, o Objects) []Problem {
	i := slices.IndexFunc(o.Nodes, func(n *corev1.Node) bool { return n.Name == string(node) })
	if i < 0 {
		return problems
	}
	others := map[[2]string]bool{}
	note := func(kind string, obj Object, selectors []v1beta1.LabelSelector) {
		sub := (&builder{}).subject(kind, obj)
		scope := model.Scope{NodeSelectors: sub.selectors("", selectors)}
		others[[2]string{kind, obj.GetName()}] = !sub.bad && !scope.SelectsNode(o.Nodes[i].Labels)
	}
	for _, x := range o.Peers {
		note(KindPeer, x, x.Spec.NodeSelectors)
	}
	for _, x := range o.L2Advertisements {
		note(KindL2Advertisement, x, x.Spec.NodeSelectors)
	}
	for _, x := range o.BGPAdvertisements {
		note(KindBGPAdvertisement, x, x.Spec.NodeSelectors)
	}
	return slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool { return others[[2]string{p.Kind, p.Name}] })
}

// builder collects the problems of one Build.
type builder struct {
	opt      Options
	records  *RecordCache
	problems []Problem
}

// subject is the object under examination.
type subject struct {
	b    *builder
	kind string
	name string
	bad  bool // it cannot be used
}

func (b *builder) subject(kind string, obj Object) *subject {
	s := &subject{b: b, kind: kind, name: obj.GetName()}
	if why := api.DecodeErrorsOf(obj).SpecError; why != "" {
		s.fail(reason.BadField, "spec", "", "it cannot be read: %s", why)
	}
	return s
}

// fail records that a field of the object is wrong and that the object is not
// used. The text says what is wrong and how to repair it; field and value are
// put in front of it.
func (s *subject) fail(code reason.Code, field, value, format string, args ...any) {
	s.bad = true
	s.note(code, field, value, format, args...)
}

// note is fail for an object that stays in use as far as possible.
func (s *subject) note(code reason.Code, field, value, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if value != "" {
		field = fmt.Sprintf("%s %q", field, value)
	}
	s.b.problems = append(s.b.problems, Problem{Kind: s.kind, Name: s.name, Reason: reason.New(code, "%s: %s", field, text)})
}

// own returns the objects of the namespace, oldest first. Where two contradict
// each other, the younger one is at fault.
func own[T Object](objs []T, namespace string) []T {
	out := make([]T, 0, len(objs))
	for _, o := range objs {
		if o.GetNamespace() == namespace {
			out = append(out, o)
		}
	}
	slices.SortFunc(out, older)
	return out
}

// older compares by creation time, then namespace and name.
func older[T Object](a, b T) int {
	if c := a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time); c != 0 {
		return c
	}
	return cmp.Or(strings.Compare(a.GetNamespace(), b.GetNamespace()), strings.Compare(a.GetName(), b.GetName()))
}

// names returns the names of the objects, sorted.
func names[T Object](objs []T) []string {
	out := make([]string, len(objs))
	for i, o := range objs {
		out[i] = o.GetName()
	}
	slices.Sort(out)
	return out
}

// among ends a sentence about an unknown name with the names there are.
func among(kind string, have []string) string {
	if len(have) == 0 {
		return fmt.Sprintf("there is no %s at all: create it", kind)
	}
	const most = 10
	more := ""
	if len(have) > most {
		more = fmt.Sprintf(" and %d more", len(have)-most)
		have = have[:most]
	}
	return fmt.Sprintf("no %s has this name: create it, or use one of %s%s", kind, strings.Join(have, ", "), more)
}

// either returns the value of an optional field, or its default.
func either[T any](value *T, def T) T {
	if value == nil {
		return def
	}
	return *value
}

// sorted returns a sorted copy without duplicates; nil stays nil.
func sorted(in []string) []string {
	out := slices.Clone(in)
	slices.Sort(out)
	return slices.Compact(out)
}
