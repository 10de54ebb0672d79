// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"log/slog"

	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/driver/healthcheck"
	"github.com/heraldlb/herald/internal/driver/netlink"
	"github.com/heraldlb/herald/internal/latest"
	"github.com/heraldlb/herald/speaker/routes"
)

// features holds the hooks through which optional features attach to a speaker. These are the alpha features: prefix
// pools, DHCP pools, and the kernel rules for connection handoff, gateways and egress IPs. Hooks must not block. They
// are called from several goroutines, so hooks of different kinds may run concurrently.
type features struct {
	// beforePlan may replace the Services from which the plan is made. afterPlan gets the finished plan.
	beforePlan, afterPlan []func(*planned)
	// dataPlane hooks are called with the node's data plane, such as kube-proxy or Cilium.
	dataPlane []func(model.DataPlane)
	// report adds to the node's ConfigurationState, and view to /debug/plan.
	report []func(*v1beta1.ConfigurationStateStatus)
	view   []func(map[string]any)
}

// featureHost provides the dependencies of the optional features. Each feature adds its hooks to drivers.features, and
// its goroutines to drivers.tasks.
type featureHost struct {
	opts    Options
	log     *slog.Logger
	notify  signals
	key     []byte // the speakers' shared secret
	drivers *drivers

	watcher   *netlink.Watcher
	routes    *routes.Routes // advertises VIPs over BGP
	dataPlane *healthcheck.DataPlane
	// responderChanged are notified when the state of the ARP/NDP responder has changed.
	responderChanged []latest.Signal
}
