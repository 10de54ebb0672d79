// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"slices"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Kind is something that users name on the command line.
type Kind int

// The kinds of names.
const (
	Services Kind = iota // of type LoadBalancer
	Namespaces
	Nodes
	Pools
	Peers
)

// Names lists the names of one kind, sorted, with a single list of the API server. The
// namespace is for Services. If it is empty, their names have the form NAMESPACE/NAME.
func Names(ctx context.Context, from Source, kind Kind, namespace string) ([]string, error) {
	k := kindOf([]string{Services: "services", Namespaces: "namespaces", Nodes: "nodes", Pools: resourcePools, Peers: "bgppeers"}[kind])
	if kind == Services {
		k = k.In(namespace)
	}
	var o snapshot.Objects
	err := from.List(ctx, k, &o)
	out := slices.Concat(names(o.Namespaces), names(o.Nodes), names(o.Pools), names(o.Peers), names(o.Services)) // all but one are empty
	for i, s := range o.Services {
		if namespace == "" {
			out[i] = s.Namespace + "/" + s.Name
		}
	}
	slices.Sort(out)
	return out, err
}

func names[T snapshot.Object](objs []T) (out []string) {
	for _, o := range objs {
		out = append(out, o.GetName())
	}
	return out
}
