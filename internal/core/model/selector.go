// SPDX-License-Identifier: Apache-2.0

package model

import "slices"

// Operator is the relation of a Requirement.
type Operator string

// The operators of a Kubernetes label selector.
const (
	In           Operator = "In"
	NotIn        Operator = "NotIn"
	Exists       Operator = "Exists"
	DoesNotExist Operator = "DoesNotExist"
)

// Requirement is one condition on a label.
type Requirement struct {
	Key    string
	Op     Operator
	Values []string
}

// Selector is a Kubernetes label selector, already validated. All requirements
// must hold; without any it matches everything.
type Selector struct {
	Requirements []Requirement
}

// Matches reports whether labels fulfil the selector. As in Kubernetes, NotIn
// and DoesNotExist hold for a label that is absent.
func (s Selector) Matches(labels map[string]string) bool {
	for _, r := range s.Requirements {
		if !r.matches(labels) {
			return false
		}
	}
	return true
}

func (r Requirement) matches(labels map[string]string) bool {
	v, ok := labels[r.Key]
	switch r.Op {
	case In:
		return ok && slices.Contains(r.Values, v)
	case NotIn:
		return !ok || !slices.Contains(r.Values, v)
	case Exists:
		return ok
	case DoesNotExist:
		return !ok
	default:
		panic("model: selector with unknown operator " + string(r.Op))
	}
}

// MatchesAny reports whether one of the selectors matches. No selectors at all
// match nothing; a caller that treats "none" as "everything" must check that itself.
func MatchesAny(selectors []Selector, labels map[string]string) bool {
	return slices.ContainsFunc(selectors, func(s Selector) bool { return s.Matches(labels) })
}

// SelectsNode reports whether the scope includes a node with these labels.
func (s *Scope) SelectsNode(labels map[string]string) bool {
	return len(s.NodeSelectors) == 0 || MatchesAny(s.NodeSelectors, labels)
}

// SelectsService reports whether the scope includes a Service with these labels.
func (s *Scope) SelectsService(labels map[string]string) bool {
	return len(s.ServiceSelectors) == 0 || MatchesAny(s.ServiceSelectors, labels)
}

// SelectsPool reports whether the scope includes the pool.
func (s *Scope) SelectsPool(name string) bool {
	return s.AllPools || slices.Contains(s.Pools, name)
}

// Allows reports whether the pin, a pool's spec.serviceAllocation, admits a Service with these labels in the namespace.
func (p *Pin) Allows(namespace Namespace, serviceLabels map[string]string) bool {
	return p.AllowsNamespace(namespace) &&
		(len(p.ServiceSelectors) == 0 || MatchesAny(p.ServiceSelectors, serviceLabels))
}

// AllowsNamespace reports whether the pin admits the namespace.
func (p *Pin) AllowsNamespace(ns Namespace) bool {
	if len(p.Namespaces) == 0 && len(p.NamespaceSelectors) == 0 {
		return true
	}
	return slices.Contains(p.Namespaces, ns.Name) || MatchesAny(p.NamespaceSelectors, ns.Labels)
}

// UsedNodeLabels returns the keys of the node labels that advertisements and peers depend on.
func (s *Snapshot) UsedNodeLabels() map[string]bool {
	keys := map[string]bool{}
	var selectors []Selector
	for i := range s.L2Advertisements {
		selectors = append(selectors, s.L2Advertisements[i].NodeSelectors...)
		for _, p := range s.L2Advertisements[i].Preferred {
			selectors = append(selectors, p.Selector)
		}
	}
	for i := range s.BGPAdvertisements {
		selectors = append(selectors, s.BGPAdvertisements[i].NodeSelectors...)
	}
	for i := range s.Peers {
		selectors = append(selectors, s.Peers[i].NodeSelectors...)
		from := &s.Peers[i].FromNode
		for _, value := range []NodeValue{from.Address, from.SourceAddress, from.MyASN, from.PeerASN} {
			keys[value.Key] = true
		}
	}
	for _, selector := range selectors {
		for _, r := range selector.Requirements {
			keys[r.Key] = true
		}
	}
	return keys
}
