// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bench

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/internal/burst"
	"github.com/heraldlb/herald/e2etest/internal/probe"
)

const (
	paceEvery  = 50 * time.Millisecond // 20 a second
	latencyRun = 600
)

// latency creates single Services, 20 a second, with 5,000 present. The latency of one is the time from the API
// server's answer to its creation until a watch shows its address; beside it stands how long the creation itself took,
// which is what a write costs there.
func (c *cluster) latency(ctx context.Context) ([]Result, error) {
	ctx, cancel := context.WithTimeout(ctx, manyLimit)
	defer cancel()
	surplus := c.services[min(present, c.Many):]
	c.say("delete %d Services", len(surplus))
	err := burst.Each(ctx, len(surplus), func(ctx context.Context, i int) error {
		return c.kube.CoreV1().Services("default").Delete(ctx, surplus[i].Name, metav1.DeleteOptions{})
	})
	if err != nil {
		return nil, err
	}
	c.rest(ctx, longRest)
	c.say("create %d Services, one every %v", latencyRun, paceEvery)
	var times []burst.Created
	err = c.spent(func() (err error) {
		times, err = burst.Plan{
			N:         latencyRun,
			Namespace: "default",
			Prefix:    "single",
			Every:     paceEvery,
		}.Run(ctx, c.kube)
		return err
	})
	if err != nil {
		return nil, err
	}
	var writes, addressed []float64
	for _, t := range times {
		writes = append(writes, milliseconds(t.Answered.Sub(t.Begun)))
		addressed = append(addressed, milliseconds(max(0, t.Allocated.Sub(t.Answered))))
	}
	p99 := probe.Percentile(addressed, 99)
	api := probe.Percentile(writes, 99)
	c.say("creation p50 %.1f ms, p99 %.1f ms, max %.1f ms; then to the address p50 %.1f ms, p99 %.1f ms, max %.1f ms",
		probe.Percentile(writes, 50), api, probe.Percentile(writes, 100),
		probe.Percentile(addressed, 50), p99, probe.Percentile(addressed, 100))
	return []Result{
		{"alloc_latency_p50_ms", probe.Percentile(addressed, 50), "ms"},
		{"alloc_latency_p99_ms", p99, "ms"},
		{"api_write_p99_ms", api, "ms"},
		{"alloc_latency_p99_over_api_ms", p99 - api, "ms"},
	}, nil
}
