// SPDX-License-Identifier: Apache-2.0

package election

import (
	"testing"

	"github.com/heraldlb/herald/internal/core/l2"
	"github.com/heraldlb/herald/internal/core/replication"
)

// A node on a balance-tlb or balance-alb bond sends from the MAC addresses of all members. An ARP reply from one of
// them must not be taken for that of a foreign host.
func TestMemberMACsBelongToTheNode(t *testing.T) {
	t.Parallel()
	m, _, others := afterTakeover()
	member := l2.MAC{2, 0, 0, 0, 1, 1}
	record := replication.NodeRecord{Node: others[1], Version: 1 << 50}
	for _, macs := range [][]l2.MAC{nil, {member}} { // the second record differs only in them
		record.Version++
		record.Interfaces = []replication.NICRecord{{Name: "bond0", MAC: l2.MAC{2, 0, 0, 0, 0, 1}, MemberMACs: macs}}
		m.Receive(&replication.Message{Sender: record.Node, Records: []replication.NodeRecord{record}})
		m.responder.updateSettings(nil)
	}
	if got := m.responder.peerMACs[member]; got != record.Node {
		t.Errorf("got %q, want %q", got, record.Node)
	}
}
