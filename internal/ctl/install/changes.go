// SPDX-License-Identifier: Apache-2.0

package install

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/core/prose"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/diff"
	"github.com/heraldlb/herald/internal/ctl/helm"
	"github.com/heraldlb/herald/internal/ctl/manifest"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// prediction is what heraldctl diff reports for the rendered chart. Its methods turn that into the results of checks.
type prediction struct {
	*diff.Report
	live *ctl.View
}

// predict runs heraldctl diff on a rendered chart.
func predict(ctx context.Context, live *cluster.State, rendered []byte) (*prediction, error) {
	objects, err := helm.ParseManifest(rendered)
	if err != nil {
		return nil, err
	}
	options := manifest.Options{DefaultNamespace: live.Namespace}
	changes, err := manifest.NewPreviewer().Preview(ctx, live, objects, options)
	if err != nil {
		return nil, err
	}
	if changes.Release != nil {
		changes.Release.RestartsSpeakers = false // checkRestart warns about that, with its own advice
	}
	return &prediction{Report: diff.Predict(live, changes), live: ctl.NewView(live)}, nil
}

// inPools reports whether an IP is in an existing pool as the allocator sees it, including DHCP leases and IPv6
// prefixes.
func (p *prediction) inPools(ip netip.Addr) bool {
	return slices.ContainsFunc(p.live.Snapshot.Pools, func(pool model.Pool) bool { return pool.Contains(ip) })
}

// services names the Services whose change passes a test.
func (p *prediction) services(test func(*diff.ServiceChange) bool) (names []string) {
	for i := range p.Services {
		if change := &p.Services[i]; test(change) {
			names = append(names, change.Key().String())
		}
	}
	slices.Sort(names)
	return names
}

// checkObjects fails if the API server or the controller would reject an object. The other predictions then leave out
// the chart values.
func (p *prediction) checkObjects() preflight.Result {
	var problems []string
	for _, object := range p.Objects {
		if object.Result == diff.Rejected {
			problems = append(problems, object.Kind+" "+object.Name+": "+object.Message)
		}
	}
	if len(problems) == 0 {
		return preflight.Pass("no object would be rejected")
	}
	return preflight.Result{
		Severity: preflight.Failure,
		Message:  strings.Join(problems, "; "),
		Fix:      "Correct the values. The controller applies none of their objects while one is invalid.",
	}
}

// checkDeletions warns about pools, advertisements and peers that earlier values defined, and that the new ones delete.
func (p *prediction) checkDeletions() preflight.Result {
	var deleted []string
	for _, object := range p.Objects {
		// The objects that refer to a deleted BFDProfile or Community keep working.
		isHarmless := object.Kind == snapshot.KindBFDProfile || object.Kind == snapshot.KindCommunity
		if object.Result == diff.Deleted && !isHarmless {
			deleted = append(deleted, object.Kind+" "+object.Name)
		}
	}
	if len(deleted) == 0 {
		return preflight.Pass("no pool, advertisement or peer is deleted")
	}
	return preflight.Result{
		Severity: preflight.Warning,
		Message:  "the new values delete " + preflight.List(deleted),
		Fix:      "To keep an object, keep its list entry, or the addresses or dhcp value that created it.",
	}
}

// isAdopted reports whether a Service gets an IP from a pool in place of those that another load balancer has left.
// IPs are another load balancer's if no annotation names their pool, and no current pool contains them.
func (p *prediction) isAdopted(change *diff.ServiceChange) bool {
	svc, isServed := p.live.Service(change.Key())
	isLeftover := isServed && len(svc.AssignedPools) == 0 && !slices.ContainsFunc(svc.Assigned, p.inPools)
	return isLeftover && change.Change == diff.ChangesIP
}

// kept names the Services whose IPs all remain in a pool.
func (p *prediction) kept() []string {
	if p.NoPools {
		return nil
	}
	return prose.Strings(p.Kept)
}

// checkRenumbering fails if a Service would lose an IP that it has from a pool. It only warns if the IP is from another
// load balancer, and Herald would replace it.
func (p *prediction) checkRenumbering() preflight.Result {
	dropped := p.services(func(c *diff.ServiceChange) bool {
		return (c.Change == diff.LosesIP || c.Change == diff.ChangesIP) && !p.isAdopted(c)
	})
	if p.NoPools && len(p.live.Cluster.Pools) > 0 {
		dropped = append(dropped, prose.Strings(p.Kept)...)
	}
	adopted := p.services(p.isAdopted)
	switch {
	case len(dropped) > 0:
		return preflight.Result{
			Severity: preflight.Failure,
			Message:  "no pool would keep the IPs of " + preflight.List(dropped),
			Fix: "Include their ranges or DHCP pool in the values: a new list replaces the old one.\n" +
				"If you ignore this check, these Services get other IPs, or become unreachable.",
		}
	case len(adopted) > 0:
		return preflight.Result{
			Severity: preflight.Warning,
			Message:  "Herald will replace the IPs that another load balancer gave " + preflight.List(adopted),
			Fix:      "To keep these IPs, add them to a pool.",
		}
	case len(p.kept()) == 0:
		return preflight.Pass("no Service has an IP from a pool")
	}
	return preflight.Pass("unchanged for %s", preflight.List(p.kept()))
}

// checkAdvertisements fails if a Service would no longer be announced. It warns if one would be announced from other
// nodes, or over new BGP sessions.
func (p *prediction) checkAdvertisements() preflight.Result {
	if silent := p.services(func(c *diff.ServiceChange) bool { return c.LosesAnnouncement }); len(silent) > 0 {
		return preflight.Result{
			Severity: preflight.Failure,
			Message:  "with the new configuration, no node would announce " + preflight.List(silent),
			Fix: "Check the pool names and selectors in l2Advertisements and bgpAdvertisements, " +
				"the bgpPeers, and speaker.enabled.",
		}
	}
	isDisrupted := func(c diff.ServiceChange) bool {
		return c.Change == diff.Moves || c.Change == diff.Rerouted || c.Change == diff.Interrupted
	}
	i := slices.IndexFunc(p.Services, isDisrupted)
	if i < 0 {
		return preflight.Pass("no Service loses its advertisement")
	}
	disrupted := p.services(func(c *diff.ServiceChange) bool { return isDisrupted(*c) })
	return preflight.Result{
		Severity: preflight.Warning,
		Message:  "the new configuration can break the connections to " + preflight.List(disrupted),
		Fix:      "For " + p.Services[i].Key().String() + ", " + p.Services[i].Message + ".",
	}
}
