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
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/core/reason"
)

// Options are the flags that change how Herald sees a cluster.
type Options struct {
	// Namespace is Herald's own. Configuration objects in other namespaces are ignored. Required.
	Namespace string
	// LBClass is the spec.loadBalancerClass of the Services to serve. If it is empty, Herald serves the Services
	// without a class.
	LBClass string
	// IgnoreExcludeLB lets nodes announce even if they have the node.kubernetes.io/exclude-from-external-load-balancers
	// label.
	IgnoreExcludeLB bool
	// DrainOnCordon makes a cordon count as a model.Departure.
	DrainOnCordon bool
	// FollowController defers an edit of an L2Advertisement that selects other interfaces until the controller has
	// accepted it. Speakers set it, because they cannot see the interfaces of other nodes.
	FollowController bool
}

// The kinds of configuration objects, as Problem.Kind names them.
const (
	KindPool             = "IPAddressPool"
	KindL2Advertisement  = "L2Advertisement"
	KindBGPAdvertisement = "BGPAdvertisement"
	KindPeer             = "BGPPeer"
	KindBFDProfile       = "BFDProfile"
	KindCommunity        = "Community"
	KindReservation      = "IPReservation"
)

// Problem is an error or a warning about one configuration object. It is a warning if Reason.Good is true.
type Problem struct {
	Kind string
	Name string
	// Reason.Text starts with the field, such as spec.addresses[2], and its value. It never contains a secret.
	Reason reason.Reason
	// FellBack means that the object's last valid version is in effect instead of its current spec.
	FellBack bool
}

func (p Problem) compare(other Problem) int {
	return cmp.Or(
		strings.Compare(p.Kind, other.Kind),
		strings.Compare(p.Name, other.Name),
		strings.Compare(p.Reason.Text, other.Reason.Text),
	)
}

// Build converts the objects to a snapshot, and returns their problems, sorted by kind, name and field. It never fails:
// if a spec is unusable, the last valid version, which the controller records in status.accepted, stays in effect. If
// there is none, a pool is frozen (it allocates no IPs, but Services keep theirs), and any other object is left out.
func Build(o Objects, opt Options) (model.Snapshot, []Problem) {
	s, problems, _ := BuildAndAccept(o, opt)
	return s, problems
}

// Accepted contains the status.accepted field of each object whose current spec is in effect.
type Accepted map[ObjectID]v1beta1.AcceptedVersion

// BuildAndAccept is like Build, but also returns the versions that it accepts, which the controller records.
func BuildAndAccept(o Objects, opt Options) (model.Snapshot, []Problem, Accepted) {
	b := &builder{opt: opt, facts: nodeFactsOf(o), accepted: Accepted{}, fellBack: map[ObjectID]bool{}}
	b.deletedPools = o.DeletedPools
	pools := inNamespace(o.Pools, opt.Namespace)
	profiles := inNamespace(o.BFDProfiles, opt.Namespace)

	var s model.Snapshot
	s.Nodes = b.nodes(o.Nodes)
	s.Namespaces = namespaces(o.Namespaces, o.ResourceQuotas)
	s.Services = services(o, opt)
	s.Pools = untilSettled(b, func() []model.Pool { return b.pools(pools) })
	if slices.ContainsFunc(s.Pools, func(p model.Pool) bool { return p.DHCP != nil }) {
		s.Cluster = clusterID(o.Namespaces)
	}
	s.Occupied, s.Listings = occupied(o, &s, opt)
	s.Reservations = reservations(o.Reservations)
	s.BFDProfiles = b.bfdProfiles(profiles)
	s.Peers = b.peers(inNamespace(o.Peers, opt.Namespace), names(profiles))
	communities := inNamespace(o.Communities, opt.Namespace)
	aliases := untilSettled(b, func() aliasTable { return b.communities(communities) })
	s.L2Advertisements = b.l2Advertisements(inNamespace(o.L2Advertisements, opt.Namespace), pools, s.Nodes)
	s.BGPAdvertisements = b.bgpAdvertisements(inNamespace(o.BGPAdvertisements, opt.Namespace), pools, aliases, &s)
	b.noteIneffective(&s)
	b.noteListings(&s)

	slices.SortFunc(b.problems, Problem.compare)
	return s, b.problems, b.accepted
}

// Concerning returns the problems that concern a node: it omits those of peers and advertisements that do not select
// it.
func Concerning(node model.NodeName, problems []Problem, o Objects) []Problem {
	i := slices.IndexFunc(o.Nodes, func(n *corev1.Node) bool { return n.Name == string(node) })
	if i < 0 {
		return problems
	}
	nodeLabels := o.Nodes[i].Labels
	unrelated := map[ObjectID]bool{}
	check := func(kind string, obj Object, selectors []v1beta1.LabelSelector) {
		var scratch builder
		v := scratch.newValidator(kind, obj)
		scope := model.Scope{NodeSelectors: v.selectors("", selectors)}
		unrelated[ObjectID{Kind: kind, Name: obj.GetName()}] = !v.invalid && !scope.SelectsNode(nodeLabels)
	}
	for _, x := range o.Peers {
		check(KindPeer, x, x.Spec.NodeSelectors)
	}
	for _, x := range o.L2Advertisements {
		check(KindL2Advertisement, x, x.Spec.NodeSelectors)
	}
	for _, x := range o.BGPAdvertisements {
		check(KindBGPAdvertisement, x, x.Spec.NodeSelectors)
	}
	return slices.DeleteFunc(slices.Clone(problems), func(p Problem) bool {
		return unrelated[ObjectID{Kind: p.Kind, Name: p.Name}]
	})
}

// builder is the state of one call of Build.
type builder struct {
	opt      Options
	facts    nodeFacts
	problems []Problem
	accepted Accepted
	// fellBack are the objects that have fallen back on their accepted version. See untilSettled.
	fellBack map[ObjectID]bool

	deletedPools []*v1beta1.IPAddressPool
}

// validator converts the fields of one object, and adds any problems to the builder. There are three severities, which
// differ in the version of the object that takes effect:
//
//	method  example                   with an accepted version  without one
//	fail    malformed selector        the accepted version      none; a pool is frozen
//	reject  unknown BFDProfile        the accepted version      the current spec
//	report  selector matches no node  the current spec          the current spec
type validator struct {
	b    *builder
	kind string
	name string
	// invalid is set once fail has been called: the object cannot be used.
	invalid bool
	// errors are the problems recorded by fail and reject.
	errors []errorID
	// aggregates is the value for status.accepted.aggregates.
	aggregates []string
}

// errorID identifies an error across versions of an object.
type errorID struct {
	code  reason.Code
	value string
}

// newValidator returns a validator for an object. It starts out invalid if the spec could not be decoded.
func (b *builder) newValidator(kind string, obj Object) *validator {
	v := b.validatorFor(kind, obj.GetName())
	if why := api.DecodeErrorsOf(obj).SpecError; why != "" {
		v.fail(reason.BadField, "spec", "", "it cannot be read: %s", why)
	}
	return v
}

// validatorFor returns a validator that adds problems to an object that was converted before.
func (b *builder) validatorFor(kind, name string) *validator {
	return &validator{b: b, kind: kind, name: name}
}

// fail records a problem that makes the spec unusable. The formatted text says what is wrong and how to fix it. The
// field and its value, unless that is empty, are put in front.
func (v *validator) fail(code reason.Code, field, value, format string, args ...any) {
	v.invalid = true
	v.reject(code, field, value, format, args...)
}

// reject records an error that leaves the spec usable. The spec still takes effect if there is no accepted version, or
// if the accepted version has the same error.
func (v *validator) reject(code reason.Code, field, value, format string, args ...any) {
	v.errors = append(v.errors, errorID{code: code, value: value})
	v.report(code, field, value, format, args...)
}

// report records an error or a warning without affecting which version of the object is used.
func (v *validator) report(code reason.Code, field, value, format string, args ...any) {
	if value != "" {
		field = fmt.Sprintf("%s %q", field, value)
	}
	why := reason.New(code, "%s: %s", field, fmt.Sprintf(format, args...))
	v.b.problems = append(v.b.problems, Problem{Kind: v.kind, Name: v.name, Reason: why})
}

// inNamespace returns the objects in a namespace. They are sorted oldest first, so that the older of two conflicting
// new objects wins.
func inNamespace[T Object](objs []T, namespace string) []T {
	out := make([]T, 0, len(objs))
	for _, o := range objs {
		if o.GetNamespace() == namespace {
			out = append(out, o)
		}
	}
	slices.SortFunc(out, oldestFirst)
	return out
}

// oldestFirst compares by creation time, then by namespace and name.
func oldestFirst[T Object](a, b T) int {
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

// unknownName returns the text for a reference to an object that does not exist. It lists some that do.
func unknownName(kind string, existing []string) string {
	if len(existing) == 0 {
		return fmt.Sprintf("no %s exists: create it", kind)
	}
	const maxListed = 10
	return fmt.Sprintf("no %s has this name: create it, or use one of %s", kind, prose.List(existing, maxListed))
}
