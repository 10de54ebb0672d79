// SPDX-License-Identifier: Apache-2.0

package migrate

import (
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

// announcementCheck verifies that Herald announces the VIPs that MetalLB would.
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
	for _, s := range v.Cluster.Sessions {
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

// await returns ErrUnannounced, and prints the status, if a VIP stays unannounced for announceTimeout. A VIP passes
// once it is announced, so Services that keep changing cannot prolong the wait.
//
// In L2 mode, each Service has a report of its own, which Herald writes only after the garbage collector has deleted
// MetalLB's. With many Services that takes minutes, so the time for those VIPs counts from the last progress.
func (a *announcementCheck) await(ctx context.Context, c Cluster) error {
	var pending sets.Set[netip.Addr] // nil before the first successful read
	start := time.Now()
	lastProgress := start
	return poll.Until(ctx, defaultTimeout, func() (string, error) {
		v, err := c.View(ctx, a.found)
		if err != nil { // the speakers cannot report while the API server is down, so start over
			start = time.Now()
			lastProgress = start
			return "the API server", nil //nolint:nilerr // it may be restarting
		}
		lost := announcedIPs(v, a.metallb).Difference(announcedIPs(v, heraldReports(v)))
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
		routed := announcedIPs(v, announce.Reports{Sessions: a.metallb.Sessions})
		if routed.HasAny(lost.UnsortedList()...) {
			since = start
		}
		if time.Since(since) < announceTimeout {
			return "Herald to announce the VIPs", nil
		}
		report := status.New(v)
		_ = status.Print(c.out, &report, render.Format{}) // a closed terminal must not prevent the rollback
		ips := slices.SortedFunc(maps.Keys(pending), netip.Addr.Compare)
		return "", fmt.Errorf("%w: %s", ErrUnannounced, render.Enumerate(ips, 5))
	})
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
		BGPSessions: v.Cluster.Sessions,
	})
}

// announcedIPs returns the VIPs that are announced with either protocol, according to the reports. It ignores a report
// that a change to the Service has made obsolete.
func announcedIPs(v *ctl.View, reports announce.Reports) sets.Set[netip.Addr] {
	ips := sets.New[netip.Addr]()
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
				routes := func(p announce.Path) bool { return p.Reached[model.FamilyOf(ip)] }
				if answered || kernelAnswers || slices.ContainsFunc(paths[part.ID], routes) {
					ips.Insert(ip)
				}
			}
		}
	}
	return ips
}
