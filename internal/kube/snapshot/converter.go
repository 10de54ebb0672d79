// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/heraldlb/herald/internal/core/model"
)

// conversionLifetime is how long a Converter reuses its results. It is shorter than the period of a reconciler's
// resync, which therefore starts from scratch.
const conversionLifetime = 5 * time.Minute

// Converter builds a series of snapshots, and converts a Service only if it or one of its EndpointSlices has changed.
// It recognizes objects by their pointers: a cache replaces an object, and never modifies it. The snapshots share the
// slices and maps in their Services. The zero value is ready to use. It is not safe for concurrent use.
type Converter struct {
	// expires is when the conversions are discarded.
	expires time.Time
	// conversions are those of the last snapshot, oldest Service first.
	conversions []*conversion
	// slices are the EndpointSlices of the last snapshot, and endpoints has them by Service.
	slices    sets.Set[*discoveryv1.EndpointSlice]
	endpoints slicesByService
}

// conversion is a converted Service with the object that it was made from.
type conversion struct {
	obj     *corev1.Service
	service model.Service
}

func convert(obj *corev1.Service, endpoints slicesByService, localPods []*corev1.Pod) *conversion {
	s := service(obj)
	s.Egress = egressRequest(obj, endpoints[s.Key], localPods)
	setEndpoints(&s, obj, endpoints)
	return &conversion{obj: obj, service: s}
}

// compare orders conversions like oldestFirst.
func (c *conversion) compare(other *conversion) int {
	return cmp.Or(c.service.Created.Compare(other.service.Created), c.service.Key.Compare(other.service.Key))
}

// updateSlices brings c.endpoints up to date, and returns the Services whose EndpointSlices have changed. It reads only
// the objects that have come or gone, because thousands of others would miss the CPU cache.
func (c *Converter) updateSlices(objs []*discoveryv1.EndpointSlice) sets.Set[model.ServiceKey] {
	current := make(sets.Set[*discoveryv1.EndpointSlice], len(objs)).Insert(objs...)
	changed := sets.New[model.ServiceKey]()
	for s := range c.slices.SymmetricDifference(current) { // in any order, like the objects of a cache
		key := ServiceOf(s)
		changed.Insert(key)
		if i := slices.Index(c.endpoints[key], s); i >= 0 {
			c.endpoints[key] = slices.Delete(c.endpoints[key], i, i+1)
		} else {
			c.endpoints[key] = append(c.endpoints[key], s)
		}
	}
	c.slices = current
	return changed
}

// services returns the Services that Herald serves, oldest first.
func (c *Converter) services(o Objects, opt Options, now time.Time) []model.Service {
	if !now.Before(c.expires) {
		*c = Converter{expires: now.Add(conversionLifetime), endpoints: slicesByService{}}
	}
	changed := c.updateSlices(o.EndpointSlices)
	unconverted := make(sets.Set[*corev1.Service], len(o.Services)).Insert(o.Services...)
	c.conversions = slices.DeleteFunc(c.conversions, func(old *conversion) bool {
		dependsOnPods := old.service.Egress != nil
		return !unconverted.Has(old.obj) || changed.Has(old.service.Key) || dependsOnPods
	})
	for _, kept := range c.conversions {
		unconverted.Delete(kept.obj)
	}
	for obj := range unconverted { // in any order, because each is inserted in its place
		if opt.Serves(obj) {
			converted := convert(obj, c.endpoints, o.NodePods)
			i, _ := slices.BinarySearchFunc(c.conversions, converted, (*conversion).compare)
			c.conversions = slices.Insert(c.conversions, i, converted)
		}
	}

	out := make([]model.Service, 0, len(c.conversions))
	for _, converted := range c.conversions {
		// A Service that is being deleted counts only while it has an IP.
		if s := &converted.service; !s.Deleting || len(s.Assigned) > 0 {
			out = append(out, *s)
		}
	}
	return out
}
