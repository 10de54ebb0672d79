// SPDX-License-Identifier: Apache-2.0

package drain

import (
	"fmt"
	"time"

	"github.com/heraldlb/herald/api"
)

// Progress is the state of a node that is being drained.
type Progress struct {
	// Remaining counts the L2 VIPs that the node still answers for.
	Remaining int
	// Withdrawn means that the node has given up its VIPs and routes.
	Withdrawn bool
	// Done means that there is nothing more to wait for.
	Done bool
	// Text describes the state in a sentence.
	Text string
}

// Progress returns the state of the node after SetDrained. With wait, the drain is done only when the node has no
// connections left. It returns an error if the node is no longer drained, or if wait is set and connection handoff does
// not work on the node.
func (d Drain) Progress(wait bool) (Progress, error) {
	node := string(d.node)
	if !d.started() {
		return Progress{}, fmt.Errorf("node %q was deleted, or its %s annotation was removed",
			node, api.AnnotationDrain)
	}
	if wait {
		if err := checkCountsConnections(d.view, node); err != nil {
			return Progress{}, err
		}
	}
	state := d.view.States[node]
	if state == nil || d.view.Dead[d.node] {
		text := fmt.Sprintf("No speaker is reporting from node %s. "+
			"Any BGP peers keep its routes until their timers expire.", node)
		return Progress{Done: true, Text: text}, nil
	}
	if remaining := d.ownedVIPs(); remaining > 0 {
		text := fmt.Sprintf("Node %s is releasing its VIPs and routes. Remaining L2 VIPs: %d.", node, remaining)
		return Progress{Remaining: remaining, Text: text}, nil
	}
	// Until the report has Drained set, it may predate the annotation, so Rules.Idle cannot be trusted.
	if !state.Drained {
		return Progress{Text: fmt.Sprintf("Node %s is releasing its VIPs and routes.", node)}, nil
	}
	p := Progress{Withdrawn: true, Done: !wait, Text: fmt.Sprintf("Node %s announces nothing.", node)}
	switch {
	case state.Rules == nil, d.view.WhyDataPlanePreventsHandoff(d.node) != "":
		// Its connections are not known.
	case state.Rules.Idle:
		p.Done = true
		p.Text = fmt.Sprintf("Node %s announces nothing and has no connections left.", node)
	case state.Rules.Connections > 0:
		p.Text += fmt.Sprintf(" Remaining connections: %d.", state.Rules.Connections)
	}
	return p, nil
}

// ownedVIPs counts the VIPs of ownedGroups.
func (d Drain) ownedVIPs() (count int) {
	for _, g := range d.ownedGroups() {
		count += len(g.Addresses)
	}
	return count
}

// StallTimeout is how long a node may take to release its next VIP. The reports for thousands of VIPs take longer than
// that in total.
const StallTimeout = time.Minute

// Watchdog detects that a drain has stalled. The zero value is ready to use.
type Watchdog struct {
	// fewest is the lowest Progress.Remaining so far, and deadline is when it must have fallen again.
	fewest   int
	deadline time.Time
	// withdrawn is never reset: a restarted speaker may briefly report that it is not drained.
	withdrawn bool
}

// Stalled records the latest progress, and reports whether the node has released nothing for StallTimeout.
func (w *Watchdog) Stalled(p Progress, now time.Time) bool {
	if w.deadline.IsZero() || p.Remaining < w.fewest {
		w.fewest = p.Remaining
		w.deadline = now.Add(StallTimeout)
	}
	w.withdrawn = w.withdrawn || p.Withdrawn
	return !w.withdrawn && now.After(w.deadline)
}
