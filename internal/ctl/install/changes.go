// SPDX-License-Identifier: Apache-2.0

package install

import (
	"encoding/json"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/heraldlb/herald/internal/core/preflight"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/chartobject"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// chartLists predicts what the controller will do with the objects in the chart values.
type chartLists struct{ chartobject.Values }

// appliedTo returns the cluster as it will be once the controller has applied the lists.
func (l chartLists) appliedTo(live *cluster.State) (*cluster.State, error) {
	next := *live
	for _, list := range next.Configuration() {
		if err := l.applyList(list, live); err != nil {
			return nil, err
		}
	}
	for _, pool := range next.Pools {
		if i := indexOfName(live.Pools, pool.Name); i >= 0 {
			pool.Status = live.Pools[i].Status // it has the DHCP leases and IPv6 prefixes
		}
	}
	return &next, nil
}

// applyList creates, updates and deletes the objects of one kind. Created and updated objects have no status.
func (l chartLists) applyList(list snapshot.List, live *cluster.State) error {
	isDeleted := func(object snapshot.Object) bool { return l.Deletes(list.ChartValue, object, live.Pools) }
	objects := slices.DeleteFunc(list.Items(), isDeleted)
	for _, defined := range l.Objects(list.ChartValue) {
		want, err := objectOf(defined, list)
		if err != nil {
			return fmt.Errorf("%s: %s: %w", list.ChartValue, defined.GetName(), err)
		}
		want.SetNamespace(live.Namespace)
		switch i := indexOfName(objects, want.GetName()); {
		case i < 0:
			want.SetCreationTimestamp(live.Taken)
			objects = append(objects, want)
		case !chartobject.IsCurrent(objects[i], want): // the entry has changed; until then, manual edits are kept
			want.SetCreationTimestamp(objects[i].GetCreationTimestamp())
			objects[i] = want
		}
	}
	list.Set(objects)
	return nil
}

func indexOfName[T metav1.Object](objects []T, name string) int {
	return slices.IndexFunc(objects, func(object T) bool { return object.GetName() == name })
}

func objectOf(defined *unstructured.Unstructured, list snapshot.List) (snapshot.Object, error) {
	encoded, err := json.Marshal(defined.Object)
	if err != nil {
		return nil, err
	}
	object := list.New()
	return object, json.Unmarshal(encoded, object)
}

// checkDeletions warns about pools, advertisements and peers that earlier values defined, and that the new ones delete.
func (l chartLists) checkDeletions(live *cluster.State) preflight.Result {
	var deleted []string
	for _, list := range live.Configuration() {
		if list.Kind == snapshot.KindBFDProfile || list.Kind == snapshot.KindCommunity {
			continue // the objects that refer to them keep working
		}
		for _, object := range list.Items() {
			if l.Deletes(list.ChartValue, object, live.Pools) {
				deleted = append(deleted, list.Kind+" "+object.GetName())
			}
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

// checkRenumbering fails if a Service would lose an IP that it has from a pool. It only warns if the IP is from another
// load balancer, and Herald would replace it.
func checkRenumbering(r renumbering) preflight.Result {
	switch {
	case len(r.Dropped) > 0:
		return preflight.Result{
			Severity: preflight.Failure,
			Message:  "no pool would keep the IPs of " + preflight.List(r.Dropped),
			Fix: "Include their ranges or DHCP pool in the values: a new list replaces the old one.\n" +
				"If you ignore this check, these Services get other IPs, or become unreachable.",
		}
	case len(r.Adopted) > 0:
		return preflight.Result{
			Severity: preflight.Warning,
			Message:  "Herald will replace the IPs that another load balancer gave " + preflight.List(r.Adopted),
			Fix:      "To keep these IPs, add them to a pool.",
		}
	case len(r.Kept) == 0:
		return preflight.Pass("no Service has an IP from a pool")
	}
	return preflight.Pass("unchanged for %s", preflight.List(r.Kept))
}

// checkAdvertisements fails if there are Services that would lose their advertisement.
func checkAdvertisements(losing []string) preflight.Result {
	if len(losing) == 0 {
		return preflight.Pass("no Service loses its advertisement")
	}
	return preflight.Result{
		Severity: preflight.Failure,
		Message:  "no valid advertisement in the new configuration covers " + preflight.List(losing),
		Fix:      "Check the pool names and selectors in l2Advertisements and bgpAdvertisements, and speaker.enabled.",
	}
}
