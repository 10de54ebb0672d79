// SPDX-License-Identifier: Apache-2.0

package healthcheck

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
)

// lastSyncMetric is when kube-proxy last wrote its rules, in every mode. Until it has, the metric is 0 or, in the
// versions that label it with the IP family, missing.
const lastSyncMetric = "kubeproxy_sync_proxy_rules_last_timestamp_seconds"

// hasSynced reports whether kube-proxy has written its rules since it started. known is false if its metrics cannot be
// read. Only they tell: the health endpoint returns 200 and a current lastUpdated from the start.
func (d *DataPlane) hasSynced(ctx context.Context) (synced, known bool) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, d.metricsServer+"/metrics", nil)
	if err != nil {
		return false, false
	}
	resp, err := d.client.Do(req)
	if err != nil {
		return false, false
	}
	defer resp.Body.Close()
	otherFamily := d.otherFamilyLabel()
	lines := bufio.NewScanner(resp.Body) // k3s serves the metrics of all its components here, which take megabytes
	for lines.Scan() {
		sample, found := strings.CutPrefix(lines.Text(), lastSyncMetric)
		labels, value, _ := strings.Cut(sample, " ")
		if !found || strings.Contains(labels, otherFamily) {
			continue
		}
		if seconds, _ := strconv.ParseFloat(value, 64); seconds > 0 {
			return true, true
		}
	}
	return false, resp.StatusCode == http.StatusOK && lines.Err() == nil
}

// otherFamilyLabel returns the label of the IP family that the API server's ClusterIP does not have. kube-proxy syncs
// that family even in a single-stack cluster, where it has no Services and may finish long before the other one.
func (d *DataPlane) otherFamilyLabel() string {
	host, _, _ := net.SplitHostPort(d.clusterIPAddress())
	if ip, _ := netip.ParseAddr(host); ip.Is6() {
		return `ip_family="IPv4"`
	}
	return `ip_family="IPv6"`
}
