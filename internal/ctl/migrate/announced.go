// SPDX-License-Identifier: Apache-2.0

package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1alpha1"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/bgp"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/reason"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/poll"
	"github.com/heraldlb/herald/internal/ctl/render"
	"github.com/heraldlb/herald/internal/ctl/status"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// announceTimeout is how long Herald has to announce the VIPs after MetalLB's speakers have stopped.
const announceTimeout = 30 * time.Second

// ErrUnannounced means that the takeover has cost a VIP its announcement.
var ErrUnannounced = errors.New("VIPs that MetalLB announced are no longer announced")

// announcement is a VIP that is advertised to a BGPPeer or, if peer is empty, announced with either protocol.
type announcement struct {
	ip   netip.Addr
	peer string
}

func (a announcement) isRoute() bool { return a.peer != "" }

func (a announcement) compare(b announcement) int {
	return cmp.Or(a.ip.Compare(b.ip), cmp.Compare(a.peer, b.peer))
}

// String returns, for example, "192.0.2.1 to BGPPeer tor".
func (a announcement) String() string {
	if a.isRoute() {
		return fmt.Sprintf("%s to BGPPeer %s", a.ip, a.peer)
	}
	return a.ip.String()
}

// announcementCheck verifies that Herald announces the VIPs that MetalLB would, and to the same routers. Neither L2
// mode nor another router makes up for a lost route, because the clients may be behind the router that lost it.
//
// It applies the current plan to two sets of reports: MetalLB's last ones, and Herald's. So a VIP does not count if
// MetalLB had no session for it, or if a tenant has since removed its endpoints or moved them to a node without one.
type announcementCheck struct {
	found   Found
	metallb announce.Reports
}

// record notes MetalLB's L2 owners and BGP sessions. It must run while both load balancers do.
func (a *announcementCheck) record(ctx context.Context, c Cluster) error {
	v, err := c.View(ctx, a.found)
	if err != nil {
		return err
	}
	objects := snapshot.Objects{L2Statuses: v.Cluster.L2Statuses}
	for _, s := range v.Cluster.BGPSessions {
		// MetalLB does not publish the state of its sessions, but Herald's speakers see its sockets. A speaker does not
		// look for them while its own session is Idle, so assume that MetalLB's is up.
		if s.Status.InUse || s.Status.State == v1alpha1.SessionState(bgp.Idle) {
			s = s.DeepCopy()
			s.Status.State = v1alpha1.SessionEstablished
		}
		objects.BGPSessions = append(objects.BGPSessions, s)
	}
	a.metallb = snapshot.Reports(objects)
	return nil
}

// await returns ErrUnannounced, and prints the status, if an announcement stays lost for announceTimeout. Each
// passes once it is seen, so Services that keep changing cannot prolong the wait.
//
// In L2 mode, each Service has a report of its own, which Herald writes only after the garbage collector has deleted
// MetalLB's. With many Services that takes minutes, so the time for those VIPs counts from the last progress.
func (a *announcementCheck) await(ctx context.Context, c Cluster) error {
	var pending sets.Set[announcement] // nil before the first successful read
	start := time.Now()
	lastProgress := start
	return poll.Until(ctx, defaultTimeout, func() (string, error) {
		v, err := c.View(ctx, a.found)
		if err != nil { // the speakers cannot report while the API server is down, so start over
			start = time.Now()
			lastProgress = start
			return "the API server", nil //nolint:nilerr // it may be restarting
		}
		lost := a.findLost(v)
		if pending != nil {
			lost = lost.Intersection(pending)
		}
		if len(lost) == 0 {
			return "", nil
		}
		if len(lost) < len(pending) || a.hasMetalLBReports(ctx, c, v) {
			lastProgress = time.Now()
		}
		pending = lost
		since := lastProgress
		missing := slices.SortedFunc(maps.Keys(lost), announcement.compare)
		if slices.ContainsFunc(missing, announcement.isRoute) {
			since = start
		}
		if time.Since(since) < announceTimeout {
			return "Herald to announce the VIPs", nil
		}
		report := status.New(v)
		_ = status.Print(c.out, &report, render.Format{}) // a closed terminal must not prevent the rollback
		return "", fmt.Errorf("%w: %s", ErrUnannounced, render.Enumerate(missing, 5))
	})
}

// findLost returns the announcements that MetalLB would make, and Herald does not.
func (a *announcementCheck) findLost(v *ctl.View) sets.Set[announcement] {
	lost := announcements(v, a.metallb).Difference(announcements(v, heraldReports(v)))
	for l := range lost {
		if l.isRoute() {
			lost.Delete(announcement{ip: l.ip}) // the route is more specific
		}
	}
	return lost
}

// hasMetalLBReports reports whether one of MetalLB's ServiceL2Status or ServiceBGPStatus objects may be left.
func (a *announcementCheck) hasMetalLBReports(ctx context.Context, c Cluster, v *ctl.View) bool {
	if slices.ContainsFunc(v.Cluster.L2Statuses, ofMetalLB) {
		return true
	}
	statuses, err := list[*v1beta1.ServiceBGPStatus](ctx, c.Client, a.found.Namespace, kindServiceBGPStatus)
	return err != nil || slices.ContainsFunc(statuses, ofMetalLB)
}

// ofMetalLB reports whether a report is MetalLB's. Those belong to its Pods, and outlive them for a while.
func ofMetalLB[T metav1.Object](report T) bool {
	isPod := func(owner metav1.OwnerReference) bool { return owner.Kind == "Pod" }
	return slices.ContainsFunc(report.GetOwnerReferences(), isPod)
}

// heraldReports returns the reports of Herald's speakers.
func heraldReports(v *ctl.View) announce.Reports {
	statuses := slices.DeleteFunc(slices.Clone(v.Cluster.L2Statuses), ofMetalLB)
	return snapshot.Reports(snapshot.Objects{
		Nodes:       v.Cluster.Nodes,
		L2Statuses:  statuses,
		BGPSessions: v.Cluster.BGPSessions,
	})
}

// announcements returns what is announced according to the reports. It ignores a report that a change to the Service
// has made obsolete.
func announcements(v *ctl.View, reports announce.Reports) sets.Set[announcement] {
	all := sets.New[announcement]()
	paths := v.Announce.Paths(&reports)
	for i := range v.Snapshot.Services {
		for _, part := range v.Parts(v.Snapshot.Services[i].Key) {
			// Unless the policy is Local, it is not the tenant's doing if Herald finds no eligible node.
			ruledOut := !part.Local && v.Announce.Verdict(announce.ProtocolL2, part.ID).Code == reason.NoCandidate
			answers := func(r announce.Report) bool {
				eligible := v.Announce.Explain(announce.ProtocolL2, part.ID, r.Node).Code == ""
				return !r.Suppressed && (eligible || ruledOut)
			}
			answered := slices.ContainsFunc(reports.Services[part.ID], answers)
			kernelAnswers := v.Announce.KernelOwner(part.ID, &reports) != ""
			for _, ip := range part.Assigned {
				peers := reachedPeers(v, &reports, paths[part.ID], model.FamilyOf(ip))
				if answered || kernelAnswers || len(peers) > 0 {
					all.Insert(announcement{ip: ip})
				}
				for _, peer := range peers {
					all.Insert(announcement{ip: ip, peer: peer})
				}
			}
		}
	}
	return all
}

// reachedPeers returns the BGPPeers that get a route of one family over any of the paths.
func reachedPeers(v *ctl.View, reports *announce.Reports, paths []announce.Path, family model.Family) (names []string) {
	for _, peer := range v.Snapshot.Peers {
		reaches := func(p announce.Path) bool { // Up covers both families of a dual-stack Service
			return slices.Contains(p.Up, peer.Name) &&
				!slices.Contains(reports.Sessions[p.Node].Unsent[family], peer.Name)
		}
		if peer.Carries(family) && slices.ContainsFunc(paths, reaches) {
			names = append(names, peer.Name)
		}
	}
	return names
}
