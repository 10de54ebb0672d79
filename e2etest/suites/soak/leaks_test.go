// SPDX-License-Identifier: Apache-2.0

//go:build linux

package soak

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/e2etest/lab"
)

// tolerance is how far each metric may drift, for idle connections and requests in flight.
var tolerance = map[string]int{"go_goroutines": 10, "process_open_fds": 4}

// gauge identifies a metric of the speaker or the controller.
type gauge struct{ component, metric string }

// usage holds the highest value among a component's Pods. Unlike the value of one Pod, that stays comparable when Pods
// are replaced or the leader changes.
type usage map[gauge]int

func (s *soak) measureUsage(ctx context.Context) (usage, error) {
	pods, err := s.cluster.Kube.CoreV1().Pods(s.cluster.Topology.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	highest := usage{}
	for _, pod := range pods.Items {
		page, err := s.cluster.Metrics(ctx, &pod)
		if err != nil {
			return nil, err
		}
		for metric := range tolerance {
			_, rest, _ := strings.Cut(page, "\n"+metric+" ")
			var value int
			if _, err := fmt.Sscanln(rest, &value); err != nil {
				return nil, fmt.Errorf("read %s of Pod %s: %w", metric, pod.Name, err)
			}
			g := gauge{component: pod.Spec.Containers[0].Name, metric: metric}
			highest[g] = max(highest[g], value)
		}
	}
	return highest, nil
}

// checkGrowth requires that usage is back at its initial level. A lower value could hide a leak: after an API server
// outage, dozens of goroutines are missing until the watches resume.
func checkGrowth(before, after usage) error {
	for g, value := range after {
		if growth := value - before[g]; max(growth, -growth) > tolerance[g.metric] {
			return fmt.Errorf("resource usage has changed: %s", describeGrowth(before, after))
		}
	}
	return nil
}

func describeGrowth(before, after usage) string {
	var changes []string
	for g, value := range after {
		changes = append(changes, fmt.Sprintf("%s %s %d -> %d", g.component, g.metric, before[g], value))
	}
	slices.Sort(changes)
	return strings.Join(changes, ", ")
}

var (
	// temporaryState matches Herald's probe tables, and the priorities of its routing rules.
	temporaryState = regexp.MustCompile(`table \w+ herald-probe|^3200[01]:`)
	possibleIP     = regexp.MustCompile(`[0-9a-f:.]+`)
)

// checkLeftovers requires that no rule, route or address remains of the Services, which must all have been deleted.
func (s *soak) checkLeftovers(ctx context.Context) error {
	const dump = "nft list ruleset; ip rule; ip -6 rule; ip route show table all; ip address"
	for _, node := range nodes {
		out, err := s.lab.Exec(ctx, node, "sh", "-ec", dump)
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(out)) {
			if temporaryState.MatchString(line) || slices.ContainsFunc(possibleIP.FindAllString(line, -1), isPoolIP) {
				return fmt.Errorf("left over on %s: %s", node, strings.TrimSpace(line))
			}
		}
	}
	return nil
}

func isPoolIP(word string) bool {
	ip, err := netip.ParseAddr(word)
	return err == nil && slices.Contains(poolIPs, ip)
}

var (
	// fatalLine matches what the Go runtime prints on a crash, and what a daemon prints when it exits with an error.
	fatalLine = regexp.MustCompile(`stderr F (panic|fatal error|SIG[A-Z]+|speaker|controller): .*`)
	// A controller that loses the leadership exits by design.
	lostLeadership = regexp.MustCompile(`controller: .*(leader election lost|no longer the leader)`)
	// planDifference is the only trace of a difference in a process that has been replaced since.
	planDifference = regexp.MustCompile(`the full plan differs.*`)
)

// checkLogs searches the logs of all of Herald's containers, including those of deleted Pods, for crashes and for
// differences that a full plan has found.
func (s *soak) checkLogs() error {
	pattern := filepath.Join(s.lab.LogDir(), lab.PodLogsDir, s.cluster.Topology.Namespace+"_*", "*", "*.log")
	files, _ := filepath.Glob(pattern) // the pattern is valid
	if len(files) == 0 {
		return fmt.Errorf("no logs match %s", pattern)
	}
	for _, file := range files {
		log, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(file, s.lab.LogDir()+"/")
		if line := fatalLine.Find(log); line != nil && !lostLeadership.Match(line) {
			return fmt.Errorf("crash in %s: %s", name, line)
		}
		if line := planDifference.Find(log); line != nil {
			return fmt.Errorf("wrong plan in %s: %s", name, line)
		}
	}
	return nil
}
