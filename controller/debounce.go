// SPDX-License-Identifier: Apache-2.0

package controller

import (
	"time"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/core/pace"
	"github.com/heraldlb/herald/internal/core/reason"
)

// subject is something whose state is debounced: a condition of a Service, or the liveness of a node. With both
// a Service and a node, it is the graceful restart of the speaker that advertises the Service.
type subject struct {
	service model.ServiceKey
	// condition is the type of the Service's condition.
	condition string
	node      model.NodeName
}

// observation is the state of a subject, and when it entered that state.
type observation struct {
	code  reason.Code
	since time.Time
}

// debouncer distinguishes lasting states from transient ones. Each reconcile creates a new debouncer from the previous
// one's observations. If a reconcile does not observe a subject, that subject's timer is reset.
type debouncer struct {
	now time.Time
	// previous holds the observations of the previous reconcile, and current those of this one.
	previous, current map[subject]observation
	// requeueAfter is how long it is until the next observed state has lasted long enough, or 0 if none is waiting.
	requeueAfter time.Duration
}

func newDebouncer(previous map[subject]observation, now time.Time) *debouncer {
	return &debouncer{now: now, previous: previous, current: map[subject]observation{}}
}

// observe records the state of a subject, and reports whether the subject has been in it for at least delay.
func (d *debouncer) observe(id subject, code reason.Code, delay time.Duration) (lasted bool) {
	o, known := d.previous[id]
	if !known || o.code != code {
		o = observation{code: code, since: d.now}
	}
	d.current[id] = o
	remaining := delay - d.now.Sub(o.since)
	if remaining <= 0 {
		return true
	}
	d.requeueAfter = pace.Sooner(d.requeueAfter, remaining)
	return false
}

// wasObserved reports whether the previous reconcile observed a subject.
func (d *debouncer) wasObserved(id subject) bool {
	_, known := d.previous[id]
	return known
}

// services returns the Services that this reconcile has observed.
func (d *debouncer) services() serviceSet {
	keys := serviceSet{}
	for id := range d.current { // in any order
		if id.condition != "" {
			keys[id.service] = true
		}
	}
	return keys
}
