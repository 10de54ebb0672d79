// SPDX-License-Identifier: Apache-2.0

package status

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
)

// BFD is the state of the BFD session with a peer, and in words what keeps it
// from coming up (empty: nothing is known).
type BFD struct {
	State   v1alpha1.BFDState
	Problem string
}

// mostWaiting is how many Services a BGPSession names. Others count as announced a moment too early.
const mostWaiting = 1000

// Sessions is what a speaker says of its routers.
type Sessions struct {
	States []bgp.SessionState
	BFD    map[string]BFD // by peer
	// Waiting are the Services whose routes are held back, sorted.
	Waiting []model.ServiceKey
	// Rough means that the cluster is large: not all nodes may write because there is one more route.
	Rough bool
}

// BGPStatuses returns the writes that keep exactly one object for each Service that routers get routes
// for, and none for the others.
func BGPStatuses(who Speaker, have []*v1beta1.ServiceBGPStatus, announced []bgp.ServicePeers) []Write {
	var want []*v1beta1.ServiceBGPStatus
	for i := range announced {
		p := &announced[i]
		if len(p.Peers) == 0 {
			continue
		}
		peers := make([]string, len(p.Peers))
		for j, session := range p.Peers {
			peers[j], _ = bgp.SplitName(session)
		}
		slices.Sort(peers)
		want = append(want, &v1beta1.ServiceBGPStatus{
			ObjectMeta: who.metaOf(api.GenerateNameBGPStatus, p.Service.Namespace, p.Service.Name),
			Status: v1beta1.ServiceBGPStatusStatus{
				Node: string(who.Node), ServiceName: p.Service.Name, ServiceNamespace: p.Service.Namespace, Peers: slices.Compact(peers), Message: uncarried(p),
			},
		})
	}
	return perService(who, have, want, func(s *v1beta1.ServiceBGPStatus) any { return s.Status })
}

// uncarried names the addresses of a Service that no session carries.
func uncarried(p *bgp.ServicePeers) string {
	if len(p.Uncarried) == 0 {
		return ""
	}
	return "not " + strings.Join(ipStrings(p.Uncarried), ", ") + ": no session with a router carries that family"
}

// BGPSessions returns the writes that keep exactly one object for each wanted session.
func BGPSessions(who Speaker, have []*v1alpha1.BGPSession, now Sessions) []Write {
	mine := map[string]*v1alpha1.BGPSession{}
	for _, h := range have {
		if h.Labels[api.LabelNode] == string(who.Node) {
			mine[h.Name] = h
		}
	}
	var out []Write
	for i := range now.States {
		want := who.bgpSession(&now.States[i], now.BFD[now.States[i].Peer])
		for _, key := range now.Waiting[:min(len(now.Waiting), mostWaiting)] {
			want.Status.Waiting = append(want.Status.Waiting, key.String())
		}
		obj, exists := mine[want.Name]
		if exists && !sameOwner(obj.OwnerReferences, want.OwnerReferences) {
			continue // made anew once it is gone
		}
		delete(mine, want.Name)
		if exists && now.Rough && Roughly(int(obj.Status.PrefixesSent), int(want.Status.PrefixesSent)) {
			want.Status.PrefixesSent = obj.Status.PrefixesSent
		}
		if !exists {
			w, _ := statusPatch(want, v1alpha1.BGPSessionStatus{}, want.Status)
			w.Create = true
			out = append(out, w)
		} else if w, ok := statusPatch(obj, obj.Status, want.Status); ok {
			out = append(out, w)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(mine)) {
		out = append(out, Write{Object: mine[name], Delete: true})
	}
	return out
}

// Roughly reports whether a count that was written is at most a tenth off.
func Roughly(written, now int) bool { return 10*max(written-now, now-written) <= now }

func (who Speaker) bgpSession(s *bgp.SessionState, bfd BFD) *v1alpha1.BGPSession {
	since := metav1.NewTime(s.Since.Truncate(time.Second))
	peer, gateway := bgp.SplitName(s.Peer)
	out := &v1alpha1.BGPSession{
		ObjectMeta: metav1.ObjectMeta{
			Name:            who.sessionName(s.Peer),
			Namespace:       who.Namespace,
			Labels:          map[string]string{api.LabelNode: string(who.Node)},
			OwnerReferences: who.Owners,
		},
		Status: v1alpha1.BGPSessionStatus{
			Node: string(who.Node), Peer: peer, Gateway: gateway, State: v1alpha1.SessionState(s.State), Since: &since,
			LastError: truncate(s.LastError), PrefixesSent: int32(s.Prefixes), BFDState: bfd.State,
		},
	}
	// A current problem of the session is more useful than the reason why it was last down.
	switch {
	case s.Notice != "":
		out.Status.LastError = truncate(s.Notice)
	case bfd.Problem != "" && s.State == bgp.Established:
		out.Status.LastError = truncate(NoBFD + bfd.Problem)
	}
	for family, unsent := range s.Unsent {
		if unsent {
			out.Status.UnsentFamilies = append(out.Status.UnsentFamilies, model.Family(family).String())
		}
	}
	if s.Address.IsValid() {
		out.Status.PeerAddress = s.Address.String()
	}
	if len(validation.IsValidLabelValue(peer)) == 0 {
		out.Labels[api.LabelPeer] = peer
	}
	return out
}

// sessionName is "node.peer", or begins so if that would be too long, or if the session is with a default gateway.
func (who Speaker) sessionName(session string) string {
	whole := string(who.Node) + "." + session
	name, gateway := bgp.SplitName(whole)
	if gateway == "" && len(name) <= validation.DNS1123SubdomainMaxLength {
		return name
	}
	sum := sha256.Sum256([]byte(whole))
	return fmt.Sprintf("%s-%x", strings.TrimRight(name[:min(len(name), validation.DNS1123SubdomainMaxLength-17)], ".-"), sum[:8])
}

// NoBFD begins the lastError of a BGPSession while BFD does not work.
const NoBFD = "BFD is not up: "
