// SPDX-License-Identifier: Apache-2.0

package snapshot

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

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
}

// conversion is a converted Service with the objects that it was made from.
type conversion struct {
	obj       *corev1.Service
	endpoints []*discoveryv1.EndpointSlice
	service   model.Service
}

func convert(obj *corev1.Service, endpoints slicesByService, localPods []*corev1.Pod) *conversion {
	s := service(obj)
	s.Egress = egressRequest(obj, endpoints[s.Key], localPods)
	setEndpoints(&s, obj, endpoints)
	return &conversion{obj: obj, endpoints: endpoints[s.Key], service: s}
}

// isCurrent reports whether the conversion of an unchanged Service is still valid. One with egress never is, because
// it also depends on Pods.
func (c *conversion) isCurrent(endpoints slicesByService) bool {
	current := endpoints[c.service.Key]
	isNew := func(s *discoveryv1.EndpointSlice) bool { return !slices.Contains(c.endpoints, s) }
	return c.service.Egress == nil && len(current) == len(c.endpoints) && !slices.ContainsFunc(current, isNew)
}

// compare orders conversions like oldestFirst.
func (c *conversion) compare(other *conversion) int {
	return cmp.Or(c.service.Created.Compare(other.service.Created), c.service.Key.Compare(other.service.Key))
}

// services returns the Services that Herald serves, oldest first.
func (c *Converter) services(o Objects, opt Options, now time.Time) []model.Service {
	if !now.Before(c.expires) {
		c.conversions = nil
		c.expires = now.Add(conversionLifetime)
	}
	endpoints := groupSlices(o.EndpointSlices)
	unconverted := make(map[*corev1.Service]bool, len(c.conversions))
	for _, obj := range o.Services {
		if opt.Serves(obj) {
			unconverted[obj] = true
		}
	}
	c.conversions = slices.DeleteFunc(c.conversions, func(old *conversion) bool {
		return !unconverted[old.obj] || !old.isCurrent(endpoints)
	})
	for _, kept := range c.conversions {
		delete(unconverted, kept.obj)
	}
	for obj := range unconverted { // sorted below
		c.conversions = append(c.conversions, convert(obj, endpoints, o.NodePods))
	}
	slices.SortFunc(c.conversions, (*conversion).compare) // fast, because nearly all are in order

	out := make([]model.Service, 0, len(c.conversions))
	for _, converted := range c.conversions {
		// A Service that is being deleted counts only while it has an IP.
		if s := &converted.service; !s.Deleting || len(s.Assigned) > 0 {
			out = append(out, *s)
		}
	}
	return out
}
