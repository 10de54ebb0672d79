// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/announce"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/balance"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Patcher changes an object of an API server: one JSON merge patch.
type Patcher interface {
	Source
	Patch(ctx context.Context, obj snapshot.Object, patch []byte) error
}

// Move moves the addresses of a Service from one node to another.
type Move struct {
	Service model.ServiceKey `json:"service"`
	From    string           `json:"from"`
	To      string           `json:"to"`
	// With are Services that share the addresses, one of each other namespace. Speakers
	// move addresses only if all namespaces ask for it.
	With []model.ServiceKey `json:"with,omitempty"`
}

// sharers returns one Service of each namespace that shares the group with a Service,
// but not of its own.
func sharers(g *announce.Group, of model.ServiceKey) []model.ServiceKey {
	var out []model.ServiceKey
	for _, key := range g.Services {
		if key.Namespace != of.Namespace && !slices.ContainsFunc(out, func(o model.ServiceKey) bool { return o.Namespace == key.Namespace }) {
			out = append(out, key)
		}
	}
	return out
}

// Move checks whether a Service's addresses can go to a node. Done means that
// they are there already.
func (v *View) Move(key model.ServiceKey, to string) (m Move, done bool, err error) {
	svc, ok := v.service(key)
	switch {
	case !ok:
		return Move{}, false, v.unserved(key)
	case len(svc.Assigned) == 0:
		return Move{}, false, fmt.Errorf("Service %s has no address yet: see heraldctl explain service %s", key, key) //nolint:staticcheck // a kind has a capital letter
	}
	g, ok := v.announce.Group(key)
	if !ok {
		return Move{}, false, fmt.Errorf("no L2Advertisement covers Service %s, so no node answers ARP or NDP requests for it", key)
	}
	o := v.ownership(g)
	m = Move{Service: key, From: strings.Join(o.Nodes, ","), To: to, With: sharers(g, key)}
	if slices.Equal(o.Nodes, []string{to}) {
		return m, true, nil
	}
	if len(o.Nodes) == 0 {
		return Move{}, false, fmt.Errorf("no node answers for Service %s now: see heraldctl explain service %s", key, key)
	}
	if !v.hasNode(to) {
		return Move{}, false, fmt.Errorf("there is no node %q", to)
	}
	if why := v.announce.Explain(announce.ProtocolL2, key, model.NodeName(to)); why.Code != "" {
		return Move{}, false, fmt.Errorf("node %q may not answer for Service %s: %s: %s", to, key, why.Code, withoutNode(why.Text, to))
	}
	if v.down(api.ComponentSpeaker, to) {
		return Move{}, false, fmt.Errorf("no speaker Pod is ready on node %q", to)
	}
	target, _ := g.Candidate(model.NodeName(to))
	if owner, ok := g.Candidate(model.NodeName(o.Nodes[0])); ok && owner.Score > target.Score {
		return Move{}, false, fmt.Errorf("the addresses of Service %s would move back at once: node %q has preference %d, and node %q has %d. "+
			"Change preferredNodeSelectors of the L2Advertisement instead", key, owner.Node, owner.Score, to, target.Score)
	}
	return m, false, nil
}

// unserved says why a Service is none of Herald's.
func (v *View) unserved(key model.ServiceKey) error {
	if v.objects[key] == nil {
		return fmt.Errorf("there is no Service %s of type LoadBalancer", key)
	}
	return fmt.Errorf("Herald does not serve Service %s: see heraldctl explain service %s", key, key) //nolint:staticcheck // a name has a capital letter
}

// How Carry waits.
const (
	carryPoll  = 100 * time.Millisecond
	carryLimit = 15 * time.Second
)

// ApplyMove carries out a move: it sets the annotation for the speakers, waits until
// only the new node reports that it answers, and removes the annotation.
func ApplyMove(ctx context.Context, p Patcher, namespace string, m Move, now time.Time) error {
	all := append([]model.ServiceKey{m.Service}, m.With...)
	var err error
	for i, key := range all {
		if err = annotate(ctx, p, key, m.To+" "+now.UTC().Format(time.RFC3339)); err != nil {
			err, all = allowed(fmt.Errorf("move Service %s: %w", key, err)), all[:i]
			break
		}
	}
	if err == nil {
		err = arrives(ctx, p, namespace, m)
	}
	// Also when interrupted, although the speakers soon ignore the annotation.
	clean, cancel := context.WithTimeout(context.WithoutCancel(ctx), carryLimit)
	defer cancel()
	for _, key := range all {
		if e := annotate(clean, p, key, nil); e != nil && err == nil && !apierrors.IsNotFound(e) {
			err = fmt.Errorf("remove the annotation %s from Service %s: %w", api.AnnotationL2MoveTo, key, e)
		}
	}
	return err
}

func annotate(ctx context.Context, p Patcher, key model.ServiceKey, value any) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]any{api.AnnotationL2MoveTo: value}}})
	if err != nil {
		return err
	}
	return p.Patch(ctx, &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name}}, patch)
}

// arrives waits until the node alone reports the Service.
func arrives(ctx context.Context, from Source, namespace string, m Move) error {
	ctx, cancel := context.WithTimeout(ctx, carryLimit)
	defer cancel()
	tick := time.NewTicker(carryPoll)
	defer tick.Stop()
	var nodes []string
	reports := kindOf("servicel2statuses").In(namespace).
		Labelled(labels.SelectorFromSet(labels.Set{api.LabelServiceName: m.Service.Name, api.LabelServiceNamespace: m.Service.Namespace}))
	for {
		r := &reader{cluster: &Cluster{Namespace: namespace}}
		r.listed(reports, from.List(ctx, reports, &r.objs))
		r.cluster.L2Statuses = r.objs.L2Statuses
		if r.err != nil && ctx.Err() == nil {
			return r.err
		}
		if r.err == nil {
			nodes = nil
			for _, o := range r.cluster.owners()[m.Service] {
				nodes = append(nodes, o.node)
			}
			if slices.Equal(nodes, []string{m.To}) {
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("Service %s has not moved to node %q after %s: node %s answers. Check whether an interface that the L2Advertisement allows is up on node %q, and whether the clocks of the nodes agree", //nolint:staticcheck // a kind has a capital letter
				m.Service, m.To, carryLimit, orDash(strings.Join(nodes, " and ")), m.To)
		case <-tick.C:
		}
	}
}

func allowed(err error) error {
	if apierrors.IsForbidden(err) {
		return fmt.Errorf("%w (you need a role that allows patch for Services)", err)
	}
	return err
}

// Balance returns the moves, one after the other, that make the nodes answer for
// about as many addresses each. Only the most preferred nodes of an address get it.
func (v *View) Balance() []Move {
	holdings := make([]balance.Assignment, 0, len(v.announce.Groups))
	services := map[netip.Addr]Move{}
	for i := range v.announce.Groups {
		g := &v.announce.Groups[i]
		o := v.ownership(g)
		if len(o.Nodes) != 1 { // nobody, or a move is under way
			continue
		}
		services[g.Key] = Move{Service: o.key, With: sharers(g, o.key)}
		holdings = append(holdings, balance.Assignment{Key: g.Key, Owner: model.NodeName(o.Nodes[0]), Candidates: v.preferred(g)})
	}
	var out []Move
	for _, m := range balance.Plan(holdings) {
		move := services[m.Key]
		move.From, move.To = string(m.From), string(m.To)
		out = append(out, move)
	}
	return out
}

// preferred lists the candidates with the highest score that have a speaker.
func (v *View) preferred(g *announce.Group) []model.NodeName {
	var out []model.NodeName
	best := 0
	for _, c := range g.Candidates {
		if v.down(api.ComponentSpeaker, string(c.Node)) || len(out) > 0 && c.Score < best {
			continue
		}
		if c.Score > best {
			out = nil
		}
		best = c.Score
		out = append(out, c.Node)
	}
	return out
}
