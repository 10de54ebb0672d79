// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/api/v1beta1"
)

// readNamespaceAndPools reads the pools. Unless the options name Herald's namespace, it also searches the cluster for
// Herald, and for pools that were created in the wrong namespace.
func (r *reader) readNamespaceAndPools() {
	c := r.state
	pools := &v1beta1.IPAddressPoolList{}
	r.store(pools, r.list(pools, c.Namespace))
	var speakers []appsv1.DaemonSet
	if c.Namespace == "" && r.err == nil {
		speakers = r.listSpeakerDaemonSets()
		c.Namespace = r.chooseNamespace(speakers)
	}
	found := byName(c.Pools)
	c.Pools = nil
	for _, p := range found {
		servesPool := func(d appsv1.DaemonSet) bool { return d.Namespace == p.Namespace }
		if p.Namespace == c.Namespace {
			c.Pools = append(c.Pools, p)
		} else if len(speakers) > 0 && !slices.ContainsFunc(speakers, servesPool) {
			c.StrayPools = append(c.StrayPools, p.Namespace+"/"+p.Name)
		}
	}
}

// listSpeakerDaemonSets returns the speaker DaemonSets of all namespaces, including those of MetalLB's chart. The
// client filters the list by label; see kube.ViewSelection.
func (r *reader) listSpeakerDaemonSets() []appsv1.DaemonSet {
	var list appsv1.DaemonSetList
	err := r.from.List(r.ctx, &list)
	if apierrors.IsForbidden(err) {
		r.denied = append(r.denied, "daemonsets")
		return nil
	}
	r.fail("daemonsets", err)
	return list.Items
}

// chooseNamespace returns the namespace in which Herald is installed. A tenant can create a DaemonSet with any labels,
// so if the DaemonSets are missing, ambiguous or unreadable, the pools decide.
func (r *reader) chooseNamespace(speakers []appsv1.DaemonSet) string {
	withSpeakers := sets.New[string]()
	for i := range speakers {
		if HasHeraldLabels(speakers[i].Labels) {
			withSpeakers.Insert(speakers[i].Namespace)
		}
	}
	withPools := sets.New[string]()
	for _, p := range r.state.Pools {
		withPools.Insert(p.Namespace)
	}
	chosen := soleOrDefault(withSpeakers)
	switch {
	case slices.Contains(r.denied, "daemonsets"):
		chosen = soleOrDefault(withPools)
		r.noteAssumedNamespace("You are not allowed to list daemonsets", chosen)
	case len(withSpeakers) == 0: // the speakers may be disabled
		chosen = soleOrDefault(withPools)
	case len(withSpeakers) > 1:
		if !withSpeakers.Has(DefaultNamespace) {
			chosen = soleOrDefault(withSpeakers.Intersection(withPools))
		}
		all := strings.Join(sets.List(withSpeakers), ", ")
		r.noteAssumedNamespace("Herald is installed in the namespaces "+all, chosen)
	}
	return chosen
}

// soleOrDefault returns the only namespace in a set. If there are none or several, it returns the default namespace.
func soleOrDefault(namespaces sets.Set[string]) string {
	if len(namespaces) == 1 {
		return sets.List(namespaces)[0]
	}
	return DefaultNamespace
}

// HasHeraldLabels reports whether an object is from Herald's manifests or chart. The chart's nameOverride value changes
// the name label.
func HasHeraldLabels(labels map[string]string) bool {
	return labels["app.kubernetes.io/name"] == "herald" || strings.HasPrefix(labels["helm.sh/chart"], "herald-")
}

func (r *reader) noteAssumedNamespace(why, namespace string) {
	r.note("%s. heraldctl uses %s as Herald's namespace. To use another one, set --herald-namespace.", why, namespace)
}
