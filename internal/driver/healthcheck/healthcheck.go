// SPDX-License-Identifier: Apache-2.0

// Package healthcheck sends the health checks of a speaker.
//
//	checker     asks                                  tells
//	Tap         nothing: it reads clients' SYNs       whether clients get an answer
//	DataPlane   a ClusterIP, and the local kube-proxy whether the node has Service rules, and they are up to date
//	NodePorts   a Service's health check node port    whether a node's kube-proxy serves that Service yet
//	PodPorts    terminating Pods on this node         whether they still accept connections
//	APIServer   /readyz of this node's API server     whether it is ready
//	UserSpace   daemons of other nodes                whether any process runs there
package healthcheck
