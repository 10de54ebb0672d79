// SPDX-License-Identifier: Apache-2.0

//go:build linux

package probe

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/client-go/kubernetes"
)

var (
	sampleLine = regexp.MustCompile(`^apiserver_request_total\{(.*)\} (\S+)$`)
	labelPair  = regexp.MustCompile(`(\w+)="([^"]*)"`)
)

// Writes reads the API server's metrics, and returns how many requests have changed objects so far, by "VERB
// group/resource/subresource". It leaves out what the cluster itself keeps writing (heartbeats, the state of nodes and
// Pods, tokens, endpoints), so what is left in a converged cluster comes from the load balancer, whichever user it runs
// as.
func Writes(ctx context.Context, kube kubernetes.Interface) (map[string]float64, error) {
	text, err := kube.CoreV1().RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return nil, fmt.Errorf("read the API server's metrics: %w", err)
	}
	return parseWrites(string(text))
}

func parseWrites(metrics string) (map[string]float64, error) {
	out := map[string]float64{}
	for line := range strings.SplitSeq(metrics, "\n") {
		m := sampleLine.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		labels := map[string]string{}
		for _, p := range labelPair.FindAllStringSubmatch(m[1], -1) {
			labels[p[1]] = p[2]
		}
		switch labels["verb"] {
		case "GET", "LIST", "WATCH", "CONNECT":
			continue
		}
		what := labels["resource"]
		if g := labels["group"]; g != "" {
			what = g + "/" + what
		}
		if sub := labels["subresource"]; sub != "" {
			what += "/" + sub
		}
		if writtenByKubernetes(what) {
			continue
		}
		n, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			return nil, fmt.Errorf("apiserver_request_total of %s: %w", what, err)
		}
		out[labels["verb"]+" "+what] += n
	}
	return out, nil
}

func writtenByKubernetes(what string) bool {
	for _, prefix := range []string{
		"coordination.k8s.io/", "flowcontrol.apiserver.k8s.io/", "apiregistration.k8s.io/", "apiextensions.k8s.io/",
		"authentication.k8s.io/", "authorization.k8s.io/", "discovery.k8s.io/", "networking.k8s.io/",
		"nodes", "pods", "endpoints", "serviceaccounts",
	} {
		if strings.HasPrefix(what, prefix) {
			return true
		}
	}
	return false
}

// WritesBetween returns how many writes lie between two results of Writes, and a description of each kind.
func WritesBetween(before, after map[string]float64) (total float64, what []string) {
	for _, k := range slices.Sorted(maps.Keys(after)) {
		if d := after[k] - before[k]; d > 0 {
			total += d
			what = append(what, fmt.Sprintf("%g x %s", d, k))
		}
	}
	return total, what
}
