// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/reason"
)

// The list of nodes in an explanation stays short in a large cluster.
func TestSummarizeNodes(t *testing.T) {
	t.Parallel()
	var all []nodeLine
	for i := range 60 {
		line := nodeLine{name: fmt.Sprintf("n%02d", i), eligible: i >= 30}
		switch {
		case i < 30:
			line.reason = reason.New(reason.NodeNotSelected, "node %q is not selected", line.name)
		case i < 40:
			line.reason = reason.New(reason.NoSession, "session %d is down", i)
		default:
			line.reason = reason.New(reason.NodeNotElected, "could take over")
		}
		all = append(all, line)
	}
	summarize := func(nodes []nodeLine) []string {
		lines, _ := summarizeNodes(nodes)
		return lines
	}
	want := []string{
		"n30\tNoSession\tsession 30 is down",
		"n31\tNoSession\tsession 31 is down",
		"n32\tNoSession\tsession 32 is down",
		"n33\tNoSession\tsession 33 is down",
		"n34\tNoSession\tsession 34 is down",
		"n35\tNoSession\tsession 35 is down",
		"n36\tNoSession\tsession 36 is down",
		"n37\tNoSession\tsession 37 is down",
		"and 52 more nodes",
	}
	if diff := cmp.Diff(want, summarize(all)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	want = []string{"n40,n41,n42,+17\tNotElected\tcould take over", "30 other nodes cannot announce it"}
	if diff := cmp.Diff(want, summarize(append(all[:30:30], all[40:]...))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	want = []string{"n00,n01,n02,+27\tNodeNotSelected\tis not selected"}
	if diff := cmp.Diff(want, summarize(all[:30])); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
