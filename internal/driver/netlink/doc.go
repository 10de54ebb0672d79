// SPDX-License-Identifier: Apache-2.0

// Package netlink reads and changes the kernel's network configuration through netlink(7). Its main parts are:
//
//   - Watcher and DefaultGateways report the node's interfaces, their IP addresses and its default routes.
//   - SetPolicyRoutes routes marked packets through a gateway, for symmetric routing.
//   - SetLocalRoutes makes the kernel accept packets for the control-plane VIP.
//   - WatchRules signals that another program may have removed Herald's routes, routing rules or nftables tables.
//   - VisitConnections and DeleteFlows list and delete conntrack entries.
//
// The rest of Herald sees all of these as plain values, and so can be tested without a kernel.
package netlink
