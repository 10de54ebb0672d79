// SPDX-License-Identifier: Apache-2.0

// Package healthcheck polls the HTTP health endpoints of Kubernetes components. None of them needs credentials.
//
//	checker     endpoint                              tells
//	KubeProxy   /healthz of this node's kube-proxy    whether kube-proxy keeps its rules up to date
//	NodePorts   a Service's health check node port    whether this node's kube-proxy serves that Service yet
//	APIServers  /readyz of control-plane nodes        whether their API servers are ready
package healthcheck
