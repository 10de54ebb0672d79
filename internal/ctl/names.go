// SPDX-License-Identifier: Apache-2.0

package ctl

import (
	"context"
	"slices"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// Kind is a kind of object that users name on the command line.
type Kind int

// The kinds whose names the shell can complete.
const (
	Services Kind = iota // of type LoadBalancer
	Namespaces
	Nodes
	Pools
	Peers
)

// resource returns the kind's name in the paths of the API server.
func (k Kind) resource() string {
	return [...]string{
		Services:   "services",
		Namespaces: "namespaces",
		Nodes:      "nodes",
		Pools:      resourcePools,
		Peers:      "bgppeers",
	}[k]
}

// Names returns the sorted names of all objects of one kind, from a single list request. The namespace applies only to
// Services. If it is empty, their names have the form NAMESPACE/NAME.
func Names(ctx context.Context, from Source, kind Kind, namespace string) ([]string, error) {
	k := kindOf(kind.resource())
	if kind == Services {
		k = k.In(namespace)
	}
	var o snapshot.Objects
	err := from.List(ctx, k, &o)

	// List has filled only one of the fields.
	out := slices.Concat(names(o.Namespaces), names(o.Nodes), names(o.Pools), names(o.Peers))
	for _, s := range o.Services {
		if namespace == "" {
			out = append(out, keyOf(s).String())
		} else {
			out = append(out, s.Name)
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
