// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
)

// VIPNode is a node in the output of "heraldctl vip status".
type VIPNode struct {
	Name   string
	Addr   netip.Addr
	Serves bool
	Worst  string
}

// VIP returns the node that serves the VIP of a control plane that kubeadm has made, and the other nodes. It returns an
// error unless the API servers of all nodes have been ready for some seconds.
func (l *Lab) VIP(ctx context.Context) (owner VIPNode, others []VIPNode, err error) {
	out, err := l.Exec(ctx, "node1", "heraldctl", "vip", "status", "-o", "json")
	var status struct{ Nodes []VIPNode }
	if err := errors.Join(err, json.Unmarshal(out, &status)); err != nil {
		return owner, nil, err
	}
	st, err := l.Status(ctx)
	for _, n := range status.Nodes {
		if n.Worst == "Ready" && n.Serves {
			owner = n
		} else if n.Worst == "Ready" {
			others = append(others, n)
		}
	}
	if err == nil && (owner.Name == "" || 1+len(others) != len(st.Nodes)) {
		err = fmt.Errorf("the control plane is not fully ready: %+v", status.Nodes)
	}
	return owner, others, err
}
