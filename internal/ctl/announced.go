// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// announced is who announces a Service, or why no node does.
type announced struct {
	code  reason.Code // empty: not known
	who   string      // a sentence without its full stop, if a node does
	why   []string
	nodes []string
}

// announced tells by which protocols the Service is announced, or may be.
func (s *story) announced() announced {
	if len(s.svc.Assigned) == 0 {
		return announced{code: reason.NoAddress}
	}
	if !s.view.announce.CoveredByBGP(s.key) {
		return s.announcedL2()
	}
	routed := s.announcedBGP()
	if _, l2 := s.view.announce.Group(s.key); !l2 {
		return routed
	}
	a := s.announcedL2()
	a.nodes = append(a.nodes, routed.nodes...)
	switch {
	case routed.code != reason.Announcing:
	case a.code == reason.Announcing:
		a.who += ". " + routed.who
	case a.code != reason.AddressConflict:
		a.code, a.who = routed.code, routed.who
	}
	return a
}

// announcedL2 compares what the plan allows, what the nodes report, and what
// the condition heraldlb.io/Announced says.
func (s *story) announcedL2() announced {
	v := s.view
	verdict := v.announce.Verdict(announce.ProtocolL2, s.key)
	owners := v.owners(s.key)
	c := condition(s.obj, api.ConditionAnnounced)
	a := announced{code: verdict.Code}
	switch {
	case len(owners) > 0:
		a.code, a.who = reason.Announcing, fmt.Sprintf("Node %q answers for it", owners[0].node)
		if len(owners) > 1 {
			names := make([]string, len(owners))
			for i, o := range owners {
				names[i] = fmt.Sprintf("%q", o.node)
			}
			a.who = fmt.Sprintf("Nodes %s report that they answer for it", enumerate(names, 5))
			s.fix("Wait a few seconds: one node may be taking over from another. If several nodes still report the Service then, see the logs of their speakers.")
		}
		if c != nil && c.Reason == string(reason.AddressConflict) {
			a.code, a.why = reason.AddressConflict, []string{c.Message}
		}
	case verdict.Code == reason.NoCandidate: // the nodes tell why
	case verdict.Code != "":
		a.why = []string{verdict.Text}
	case v.speakerless(s.key):
		a.code = reason.NoSpeaker
	case c != nil && c.Status == metav1.ConditionFalse && known(c.Reason):
		a.code = reason.Code(c.Reason)
		if a.code != reason.NoCandidate { // that one is told node by node
			a.why = []string{c.Message}
		}
	default:
		s.fix("Wait a few seconds. If no node reports the Service then, see the logs of the speakers.")
	}
	if a.code == reason.NoAdvertisement || a.code == reason.NoCandidate {
		s.repair(snapshot.KindL2Advertisement, snapshot.KindBGPAdvertisement)
	}
	if len(a.why) == 0 || len(owners) > 0 {
		a.nodes = s.nodes(v.part(s.key), a.code == reason.NoCandidate)
	}
	if a.code != reason.NoCandidate { // else the nodes say what to do
		s.fixFor(a.code)
	}
	return a
}

func known(code string) bool {
	_, ok := reason.Lookup(reason.Code(code))
	return ok
}

// nodeLine says what part a node has in announcing a Service.
type nodeLine struct {
	name   string
	reason reason.Reason
	// may: the node may announce the Service, or does so although it may not.
	may bool
}

// nodes writes one line for all nodes of which the same is true. Nodes that may
// not announce the Service are only counted, unless no node may. With advise,
// it adds what to do about each obstacle.
func (s *story) nodes(all []nodeLine, advise bool) []string {
	const most = 8
	shown := slices.DeleteFunc(slices.Clone(all), func(n nodeLine) bool { return !n.may })
	if len(shown) == 0 {
		shown = all
	}
	var lines []string
	told := map[string]bool{}
	for len(shown) > 0 && len(lines) < most {
		why := shown[0].reason
		text := withoutNode(why.Text, shown[0].name)
		var names []string
		shown = slices.DeleteFunc(slices.Clone(shown), func(n nodeLine) bool {
			same := n.reason.Code == why.Code && withoutNode(n.reason.Text, n.name) == text
			if same {
				names = append(names, n.name)
				told[n.name] = true
			}
			return same
		})
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s", short(names, 3), why.Code, text))
		if advise && slices.ContainsFunc(names, s.couldServe) {
			s.fixFor(why.Code)
		}
	}
	if advise && s.svc.Local {
		s.fix(localFix)
		if s.couldServe("") {
			s.fix("An endpoint is on no node. If every node serves the Service, as with a Gateway of Cilium, set the annotation " +
				api.AnnotationWithoutEndpoints + ` to "true".`)
		}
	}
	rest := map[string]bool{}
	for _, n := range all {
		rest[n.name] = !told[n.name]
	}
	maps.DeleteFunc(rest, func(_ string, left bool) bool { return !left })
	switch {
	case len(shown) > 0:
		lines = append(lines, "and "+plural(len(rest), "more node"))
	case len(rest) > 0:
		lines = append(lines, plural(len(rest), "other node")+" may not announce it")
	case len(lines) == 0:
		lines = append(lines, "there are no nodes")
	}
	return lines
}

const localFix = "Run a Pod of the Service on a node that may announce it, or set externalTrafficPolicy to Cluster."

// couldServe reports whether it would help if a node might announce the Service.
func (s *story) couldServe(node string) bool {
	return !s.svc.Local || slices.ContainsFunc(s.svc.Endpoints, func(e model.NodeEndpoints) bool { return string(e.Node) == node })
}
