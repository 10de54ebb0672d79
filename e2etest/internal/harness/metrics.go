// SPDX-License-Identifier: Apache-2.0

//go:build linux

package harness

import (
	"context"
	"net"

	corev1 "k8s.io/api/core/v1"
)

// MetricsPort is the chart's default for prometheus.metricsPort.
const MetricsPort = "9120"

// Metrics scrapes one of Herald's Pods from the control plane, over HTTPS and with the token of the lab's
// administrator.
func (c *Cluster) Metrics(ctx context.Context, pod *corev1.Pod) (string, error) {
	config, err := c.testbed.RESTConfig()
	if err != nil {
		return "", err
	}
	url := "https://" + net.JoinHostPort(pod.Status.PodIP, MetricsPort) + "/metrics"
	page, err := c.testbed.Exec(ctx, "cp",
		"curl", "-fsS", "--max-time", "10", "--insecure", "--oauth2-bearer", config.BearerToken, url)
	return string(page), err
}
