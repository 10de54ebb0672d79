// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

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

// PageReader returns a page from the metrics port of one of Herald's Pods.
type PageReader func(ctx context.Context, pod cluster.ComponentPod, path string) ([]byte, error)

// ClientReport counts the TCP connection attempts to a Service that one speaker has seen since it started. An attempt
// counts as answered if the client did not retransmit its SYN.
type ClientReport struct {
	health.Report
	node model.NodeName
	// err says why the speaker could not be asked. The counts are not valid then.
	err error
}

// AskSpeakers reads what the nodes that announce a Service have seen of its clients, so that [Service] can show it.
// That is not in the API server, because it changes all the time.
func AskSpeakers(ctx context.Context, v *ctl.View, key model.ServiceKey, read PageReader) []ClientReport {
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
	path := fmt.Sprint(health.ReportPath, svc.ID)
	var requests sync.WaitGroup
	for i, pod := range speakers {
		requests.Go(func() {
			report := &reports[i]
			report.node = model.NodeName(pod.Node)
			page, err := read(ctx, pod, path)
			if err == nil {
				err = json.Unmarshal(page, &report.Report)
			}
			report.err = err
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
		total.Answered += r.Answered
		total.Unanswered += r.Unanswered
		total.Skipped += r.Skipped
		if r.Answered > 0 && r.LastAnswered.After(latest.LastAnswered) {
			latest = r
		}
	}
	counts := fmt.Sprintf("%d attempts answered and %d unanswered on %s, since the speaker started",
		total.Answered, total.Unanswered, render.Enumerate(asked, 5))
	switch {
	case total.Answered > 0:
		age := max(0, e.view.Cluster.Taken.Sub(latest.LastAnswered))
		last := fmt.Sprintf("a connection attempt was last answered %s ago, through %s",
			duration.HumanDuration(age), latest.node)
		lines = append(lines, last, counts, "answered means that the SYN was not retransmitted: "+
			"the connection was accepted or refused, or the client gave up")
	case total.Unanswered > 0:
		lines = append(lines, "client packets arrive, but get no answer", counts)
	case len(asked) > 0 && total.Skipped > 0:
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
	if total.Skipped > 0 {
		lines = append(lines, fmt.Sprintf(
			"the counts are incomplete: %d SYNs for all Services arrived too fast to be examined", total.Skipped))
	}
	if total.err != nil {
		lines = append(lines, fmt.Sprintf("unknown for %s: cannot query its speaker: %v", total.node, total.err))
	}
	return lines
}
