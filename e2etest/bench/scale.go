// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/probe"
)

const (
	// present is how many Services there are while the latency of single ones is measured.
	present = 5_000
	// A /18 of the LAN, which is larger than what is needed.
	manyAddresses = "10.60.64.0/18"
	leaseName     = "herald-controller"
)

// tenThousand measures the controller with 10,000 Services. They select no Pods, there is one node, no speaker runs on
// it, and its kube-proxy is stopped after it has made the rules that the controllers need: giving addresses needs none
// of these, and they would be busy with the same Services.
func tenThousand(ctx context.Context, c *cluster) ([]Result, error) {
	if err := c.onlyControllers(ctx); err != nil {
		return nil, err
	}
	rs, err := c.allocateMany(ctx) // all others need its Services
	if err != nil {
		return nil, err
	}
	more, err := c.measureAll(ctx, []measurement{
		c.memory("controller_rss_mb_10k", "controller"),
		{c.wantsAny("leader_takeover_ms", "leader_takeover_over_lease_ms"), c.takeover},
		{
			c.wantsAny("alloc_latency_p99_ms", "alloc_latency_p50_ms", "api_write_p99_ms",
				"alloc_latency_p99_over_api_ms"),
			c.latency,
		},
	})
	return append(rs, more...), err
}

// tenThousandAddresses measures one speaker that answers for 10,000 addresses, and then announces them to a router
// instead. kube-proxy is stopped, as above: nothing is sent to the addresses. The speaker starts when all Services have
// an address and an endpoint: what it does while they come is not measured here, and on two cores the API server needs
// most of the time for what is written. For that reason, too, the endpoints are made by this program, without the
// controllers that would look for Pods.
func tenThousandAddresses(ctx context.Context, c *cluster) ([]Result, error) {
	if err := c.onlyControllers(ctx); err != nil {
		return nil, err
	}
	if err := c.withEndpoints(ctx, c.Many); err != nil {
		return nil, err
	}
	l2 := c.wantsAny("arp_reply_ratio_p50", "arp_reply_ratio_p99", "arp_awake_ratio_p50", "arp_awake_ratio_p99",
		"speaker_rss_mb_10k")
	manifest := manyByBGP
	if l2 {
		manifest = byL2("")
	}
	if err := errors.Join(c.apply(ctx, manifest), c.allowSpeakers(ctx, true)); err != nil {
		return nil, err
	}
	return c.measureAll(ctx, []measurement{
		{l2, c.arpReplies},
		c.memory("speaker_rss_mb_10k", "speaker"),
		{c.wantsAny("bgp_full_table_10k_ms", "speaker_rss_mb_bgp_10k"), c.fullTable},
		c.memory("speaker_rss_mb_bgp_10k", "speaker"),
	})
}

// withEndpoints creates Services, and an endpoint for each.
func (c *cluster) withEndpoints(ctx context.Context, n int) error {
	if _, _, err := c.burst(ctx, n, ""); err != nil {
		return err
	}
	c.say("make %d EndpointSlices", n)
	return burst.Each(ctx, n, func(ctx context.Context, i int) error { return c.endpoint(ctx, c.services[i].Name) })
}

// onlyControllers ends the speakers, stops kube-proxy, and creates the pool.
func (c *cluster) onlyControllers(ctx context.Context) error {
	if err := c.allowSpeakers(ctx, false); err != nil {
		return err
	}
	err := await(ctx, func(context.Context) error {
		if left := c.processes("speaker"); len(left) > 0 {
			return fmt.Errorf("%d speakers run", len(left))
		}
		return nil
	})
	if err != nil {
		return err
	}
	proxies := c.processes("kube-proxy")
	if len(proxies) != len(c.status.Nodes) {
		return fmt.Errorf("found kube-proxy %d times, want it on each node", len(proxies))
	}
	for _, p := range proxies {
		err = errors.Join(err, p.signal(unix.SIGSTOP))
	}
	return errors.Join(err, c.apply(ctx, pool(manyAddresses)))
}

// allowSpeakers asks for speakers on all nodes, or on nodes that do not exist.
func (c *cluster) allowSpeakers(ctx context.Context, yes bool) error {
	sets := c.kube.AppsV1().DaemonSets(c.Namespace)
	list, err := sets.List(ctx, metav1.ListOptions{})
	if err != nil {
		return fmt.Errorf("list DaemonSets: %w", err)
	}
	where := `"no"`
	if yes {
		where = "null"
	}
	for i := range list.Items {
		patch := []byte(`{"spec":{"template":{"spec":{"nodeSelector":{"bench":` + where + `}}}}}`)
		if _, err := sets.Patch(ctx, list.Items[i].Name, types.StrategicMergePatchType, patch,
			metav1.PatchOptions{}); err != nil {
			return fmt.Errorf("patch DaemonSet %s: %w", list.Items[i].Name, err)
		}
	}
	return nil
}

// allocateMany is the burst of 10,000. No speaker runs, so whoever writes to Services is the controller.
func (c *cluster) allocateMany(ctx context.Context) ([]Result, error) {
	before, err := probe.Writes(ctx, c.kube)
	if err != nil {
		return nil, err
	}
	created, addressed, err := c.burst(ctx, c.Many, "")
	if err != nil {
		return nil, err
	}
	after, err := probe.Writes(ctx, c.kube)
	if err != nil {
		return nil, err
	}
	_, what := probe.WritesBetween(before, after)
	c.say("writes: %s", strings.Join(what, ", "))
	writes := 0.0
	for _, kind := range []string{"PATCH services", "PATCH services/status", "PUT services", "PUT services/status"} {
		writes += after[kind] - before[kind]
	}
	return []Result{
		{"alloc_10k_create_seconds", created.Seconds(), "s"},
		{"alloc_10k_seconds", addressed.Seconds(), "s"},
		{"alloc_10k_ratio", addressed.Seconds() / created.Seconds(), "ratio"},
		{"writes_per_service", writes / float64(c.Many), "writes"},
	}, nil
}

// takeover kills the leading controller without warning, creates a Service, and waits until that has an address.
func (c *cluster) takeover(ctx context.Context) ([]Result, error) {
	if len(c.Manifests) > 0 {
		c.say("leader_takeover_ms: only for Herald's own Lease")
		return nil, nil
	}
	lease, err := c.kube.CoordinationV1().Leases(c.Namespace).Get(ctx, leaseName, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("find the leader: %w", err)
	}
	leader, _, _ := strings.Cut(*lease.Spec.HolderIdentity, "_") // the identity begins with the host's name
	c.say("kill the leader, %s, with %d Services", leader, c.Many)
	ctx, cancel := context.WithTimeout(ctx, readyLimit)
	defer cancel()
	if _, err := c.signal(leader, "controller", unix.SIGKILL); err != nil {
		return nil, err
	}
	begun := time.Now()
	if _, err := (burst.Plan{N: 1, Namespace: "default", Prefix: "after"}).Run(ctx, c.kube); err != nil {
		return nil, err
	}
	took := time.Since(begun)
	over := took - time.Duration(*lease.Spec.LeaseDurationSeconds)*time.Second
	return []Result{
		{"leader_takeover_ms", milliseconds(took), "ms"},
		{"leader_takeover_over_lease_ms", milliseconds(over), "ms"},
	}, nil
}
