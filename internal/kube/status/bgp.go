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
	"github.com/heraldlb/herald/internal/core/prose"
)

// BFD is the state of the BFD session with one peer.
type BFD struct {
	State v1alpha1.BFDState
	// Problem is a human-readable explanation of why the session is not up, or empty if the cause is unknown.
	Problem string
}

// maxListedServices is how many waiting Services a BGPSession lists. Any others count as announced.
const maxListedServices = 1000

// Sessions is what a speaker reports about its BGP sessions.
type Sessions struct {
	States []bgp.SessionState
	BFD    map[string]BFD // by session name
	// Waiting are the Services whose routes are held back until the node can forward their traffic, sorted.
	Waiting []model.ServiceKey
	// Rough allows the reported number of sent prefixes to be off by up to 10%. Otherwise each new Service in a large
	// cluster would cause a write from every node.
	Rough bool
}

// BGPStatuses returns the writes that leave this node with exactly one ServiceBGPStatus for each Service that it
// advertises to a peer.
func BGPStatuses(speaker Speaker, current []*v1beta1.ServiceBGPStatus, announced bgp.Services) []Write {
	desired := make([]v1beta1.ServiceBGPStatusStatus, 0, announced.Len())
	for p := range announced.Values() {
		if len(p.Peers) == 0 {
			continue
		}
		peers := make([]string, len(p.Peers))
		for j, session := range p.Peers {
			peers[j], _ = bgp.SplitName(session)
		}
		slices.Sort(peers)
		desired = append(desired, v1beta1.ServiceBGPStatusStatus{
			Node:             string(speaker.Node),
			ServiceName:      p.Service.Name,
			ServiceNamespace: p.Service.Namespace,
			Peers:            slices.Compact(peers),
			Message:          uncarriedMessage(p),
		})
	}
	kind := reportKind[*v1beta1.ServiceBGPStatus, v1beta1.ServiceBGPStatusStatus]{
		statusOf: func(obj *v1beta1.ServiceBGPStatus) *v1beta1.ServiceBGPStatusStatus { return &obj.Status },
		partOf: func(s *v1beta1.ServiceBGPStatusStatus) model.Part {
			return model.ServiceKey{Namespace: s.ServiceNamespace, Name: s.ServiceName}.Whole()
		},
		newObject: func(s *v1beta1.ServiceBGPStatusStatus) *v1beta1.ServiceBGPStatus {
			meta := speaker.reportMeta(api.GenerateNameBGPStatus, s.ServiceNamespace, s.ServiceName)
			return &v1beta1.ServiceBGPStatus{ObjectMeta: meta, Status: *s}
		},
	}
	return kind.sync(speaker, current, desired)
}

// uncarriedMessage names the IPs of a Service whose family no session carries. It is empty if there are none.
func uncarriedMessage(p *bgp.ServicePeers) string {
	if len(p.Uncarried) == 0 {
		return ""
	}
	ips := strings.Join(prose.Strings(p.Uncarried), ", ")
	return "cannot advertise " + ips + ": no BGP session carries that IP family"
}

// BGPSessions returns the writes that leave this node with one BGPSession for each configured session, and no others.
func BGPSessions(speaker Speaker, current []*v1alpha1.BGPSession, sessions Sessions) []Write {
	unmatched := map[string]*v1alpha1.BGPSession{}
	for _, obj := range current {
		if obj.Labels[api.LabelNode] == string(speaker.Node) {
			unmatched[obj.Name] = obj
		}
	}
	var out []Write
	for i := range sessions.States {
		state := &sessions.States[i]
		desired := speaker.bgpSession(state, sessions.BFD[state.Peer])
		desired.Status.Waiting = listedServices(sessions.Waiting)
		obj := unmatched[desired.Name]
		if obj != nil && !sameOwner(obj.OwnerReferences, desired.OwnerReferences) {
			continue // it is deleted below, and created again once it is gone
		}
		delete(unmatched, desired.Name)
		if w, needed := sessionWrite(obj, desired, sessions.Rough); needed {
			out = append(out, w)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(unmatched)) {
		out = append(out, Write{Object: unmatched[name], Delete: true})
	}
	return out
}

// listedServices returns the first maxListedServices of some Services, as "namespace/name".
func listedServices(keys []model.ServiceKey) []string {
	return prose.Strings(keys[:min(len(keys), maxListedServices)])
}

// sessionWrite returns the write that creates a BGPSession if current is nil, or else updates it, and whether it is
// needed. For rough, see Sessions.Rough.
func sessionWrite(current, desired *v1alpha1.BGPSession, rough bool) (Write, bool) {
	if current == nil {
		w, _ := statusPatch(desired, v1alpha1.BGPSessionStatus{}, desired.Status)
		w.Create = true
		return w, true
	}
	if rough && Roughly(int(current.Status.PrefixesSent), int(desired.Status.PrefixesSent)) {
		desired.Status.PrefixesSent = current.Status.PrefixesSent
	}
	return statusPatch(current, current.Status, desired.Status)
}

// Roughly reports whether a count that was written differs from the actual one by at most a tenth.
func Roughly(written, actual int) bool { return 10*max(written-actual, actual-written) <= actual }

// bgpSession returns the desired object for one session, without Status.Waiting. state.Peer is the session's name: that
// of its BGPPeer, or PEER/GATEWAY for a session with a default gateway.
func (s Speaker) bgpSession(state *bgp.SessionState, bfd BFD) *v1alpha1.BGPSession {
	since := metav1.NewTime(state.Since.Truncate(time.Second))
	peer, gateway := bgp.SplitName(state.Peer)
	out := &v1alpha1.BGPSession{
		ObjectMeta: metav1.ObjectMeta{
			Name:            s.sessionName(state.Peer),
			Namespace:       s.Namespace,
			Labels:          map[string]string{api.LabelNode: string(s.Node)},
			OwnerReferences: s.Owners,
		},
		Status: v1alpha1.BGPSessionStatus{
			Node:         string(s.Node),
			Peer:         peer,
			Gateway:      gateway,
			State:        v1alpha1.SessionState(state.State),
			Since:        &since,
			LastError:    truncate(lastError(state, bfd)),
			InUse:        state.Conflict,
			PrefixesSent: int32(state.Prefixes),
			BFDState:     bfd.State,
		},
	}
	for family, unsent := range state.Unsent {
		if unsent {
			out.Status.UnsentFamilies = append(out.Status.UnsentFamilies, model.Family(family).String())
		}
	}
	if state.State == bgp.Established {
		out.Status.HoldTime = &metav1.Duration{Duration: state.HoldTime}
	}
	if state.State == bgp.Established && state.RejectedHoldTime > 0 {
		out.Status.RejectedHoldTime = &metav1.Duration{Duration: state.RejectedHoldTime}
	}
	if state.RestartTime > 0 {
		out.Status.GracefulRestartTime = &metav1.Duration{Duration: state.RestartTime}
	}
	if state.Address.IsValid() {
		out.Status.PeerAddress = state.Address.String()
	}
	if len(validation.IsValidLabelValue(peer)) == 0 {
		out.Labels[api.LabelPeer] = peer
	}
	return out
}

// lastError returns a current problem of the session, or else the reason why it was last down.
func lastError(state *bgp.SessionState, bfd BFD) string {
	established := state.State == bgp.Established
	switch {
	case state.Notice != "":
		return state.Notice
	case established && bfd.Problem != "":
		return "BFD is not up: " + bfd.Problem
	case established && bfd.State.Connecting():
		return "BFD is not up: its state is " + string(bfd.State)
	default:
		return state.LastError
	}
}

// sessionName returns the name of a BGPSession: "node.peer". If that is too long, or if the session is with a default
// gateway, it returns as much of it as fits, followed by a hash.
func (s Speaker) sessionName(session string) string {
	const maxLength = validation.DNS1123SubdomainMaxLength
	whole := string(s.Node) + "." + session
	name, gateway := bgp.SplitName(whole)
	if gateway == "" && len(name) <= maxLength {
		return name
	}
	sum := sha256.Sum256([]byte(whole))
	suffix := fmt.Sprintf("-%x", sum[:8])
	return strings.TrimRight(name[:min(len(name), maxLength-len(suffix))], ".-") + suffix
}
