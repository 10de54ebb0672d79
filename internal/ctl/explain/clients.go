// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/duration"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/internal/core/health"
	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/ctl/render"
)

// maxSpeakersAsked bounds the requests for a Service that hundreds of nodes advertise.
const maxSpeakersAsked = 32

// MetricsReader returns the metrics of one of Herald's Pods, in the text format of Prometheus.
type MetricsReader func(ctx context.Context, pod string) ([]byte, error)

// ClientReport counts the TCP connection attempts to a Service that one speaker has seen since it started. An attempt
// counts as answered if the client did not retransmit its SYN.
type ClientReport struct {
	node                 model.NodeName
	answered, unanswered int64
	lastAnswered         time.Time
	// skipped counts the SYNs, for any Service, that the speaker has not examined.
	skipped int64
	// err says why the speaker could not be asked. The counts are not valid then.
	err error
}

// AskSpeakers reads what the nodes that announce a Service have seen of its clients, so that [Service] can show it.
// That is not in the API server, because it changes all the time.
func AskSpeakers(ctx context.Context, v *ctl.View, key model.ServiceKey, read MetricsReader) []ClientReport {
	svc, ok := v.Service(key)
	if !ok || svc.NoHealthChecks || !ctl.HasTCPPort(svc) {
		return nil
	}
	announcing := announcingNodes(v, key)
	speakers := slices.DeleteFunc(slices.Clone(v.Cluster.Pods), func(p cluster.ComponentPod) bool {
		return p.Component != api.ComponentSpeaker || p.NoHealthChecks || !announcing[model.NodeName(p.Node)]
	})
	speakers = speakers[:min(len(speakers), maxSpeakersAsked)]

	// A firewall may drop the API server's connections.
	ctx, cancel := context.WithTimeout(ctx, cluster.BestEffortTimeout)
	defer cancel()
	reports := make([]ClientReport, len(speakers))
	labels := fmt.Sprintf("{service=%q}", key)
	var requests sync.WaitGroup
	for i, pod := range speakers {
		requests.Go(func() {
			metrics, err := read(ctx, pod.Pod)
			reports[i] = ClientReport{
				node:         model.NodeName(pod.Node),
				answered:     sample(metrics, health.MetricAnswered+labels),
				unanswered:   sample(metrics, health.MetricUnanswered+labels),
				lastAnswered: time.Unix(sample(metrics, health.MetricLastAnswered+labels), 0),
				skipped:      sample(metrics, health.MetricSkipped),
				err:          err,
			}
		})
	}
	requests.Wait()
	return reports
}

// announcingNodes returns the nodes that answer for a Service or advertise it.
func announcingNodes(v *ctl.View, key model.ServiceKey) map[model.NodeName]bool {
	nodes := map[model.NodeName]bool{}
	for _, id := range v.Announce.Parts(key) {
		for _, o := range v.Owners(id) {
			nodes[model.NodeName(o.Node)] = true
		}
		for _, p := range v.BGPPaths[id] {
			nodes[p.Node] = nodes[p.Node] || p.Announces()
		}
	}
	return nodes
}

// sample returns the value of a series, which is the name of a metric with its labels, or 0 if there is none.
func sample(metrics []byte, series string) int64 {
	_, rest, _ := bytes.Cut(metrics, []byte("\n"+series+" "))
	text, _, _ := bytes.Cut(rest, []byte("\n"))
	value, _ := strconv.ParseFloat(string(text), 64)
	return int64(value)
}

// clientLines describes the TCP connection attempts that the speakers have seen.
func (e *explanation) clientLines() (lines []string) {
	var total, latest ClientReport
	var asked []model.NodeName
	for _, r := range e.clients {
		if r.err != nil {
			total.node = r.node
			total.err = r.err
			continue
		}
		asked = append(asked, r.node)
		total.answered += r.answered
		total.unanswered += r.unanswered
		total.skipped += r.skipped
		if r.answered > 0 && r.lastAnswered.After(latest.lastAnswered) {
			latest = r
		}
	}
	counts := fmt.Sprintf("%d attempts answered and %d unanswered on %s, since the speaker started",
		total.answered, total.unanswered, render.Enumerate(asked, 5))
	switch {
	case total.answered > 0:
		age := max(0, e.view.Cluster.Taken.Sub(latest.lastAnswered))
		last := fmt.Sprintf("a connection attempt was last answered %s ago, through %s",
			duration.HumanDuration(age), latest.node)
		lines = append(lines, last, counts, "answered means that the SYN was not retransmitted: "+
			"the connection was accepted or refused, or the client gave up")
	case total.unanswered > 0:
		lines = append(lines, "client packets arrive, but get no answer", counts)
	case len(asked) > 0 && total.skipped > 0:
		lines = append(lines, counts)
	case len(asked) > 0:
		lines = append(lines,
			fmt.Sprintf("no client packets have arrived on %s since the speaker started", render.Enumerate(asked, 5)))
		if len(e.causes) == 0 {
			lines = append(lines,
				"if a client tried to connect more than a few seconds ago, check the network upstream of the node")
		}
		if len(e.svc.SourceRanges) > 0 {
			lines = append(lines, "clients outside loadBalancerSourceRanges are not counted")
		}
	}
	if total.skipped > 0 {
		lines = append(lines, fmt.Sprintf(
			"the counts are incomplete: %d SYNs for all Services arrived too fast to be examined", total.skipped))
	}
	if total.err != nil {
		lines = append(lines, fmt.Sprintf("unknown for %s: cannot read its speaker's metrics: %v",
			total.node, total.err))
	}
	return lines
}
