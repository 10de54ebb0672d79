// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/kube/snapshot"
	"github.com/heraldlb/herald/internal/testing/stored"
)

func snapshotOf(t *testing.T, dump string) model.Snapshot {
	t.Helper()
	c, err := cluster.Load(strings.NewReader(dump))
	if err != nil {
		t.Fatal(err)
	}
	snap, _ := snapshot.Build(c.Objects, c.SnapshotOptions())
	return snap
}

// These are the layouts of a dump with one BGPPeer, which takes the place of %s.
const (
	earlyYAML = "bgpPeers: [%s]\nformat: heraldlb.io/dump/v1\nnamespace: lb\ntaken: '2026-03-01T12:00:00Z'\n"
	laterYAML = "format: heraldlb.io/dump/v1\nnamespace: lb\nbgpPeers: [%s]\ntaken: '2026-03-01T12:00:00Z'\n"
	earlyJSON = `{"format": "heraldlb.io/dump/v1", "taken": "2026-03-01T12:00:00Z", "namespace": "lb", "bgpPeers": [%s]}`
	laterJSON = `{"format": "heraldlb.io/dump/v1", "namespace": "lb", "bgpPeers": [%s], "taken": "2026-03-01T12:00:00Z"}`
	// The order of the fields has no meaning in the current format.
	sortedYAML = "bgpPeers: [%s]\nformat: " + cluster.Format + "\nnamespace: lb\ntaken: '2026-03-01T12:00:00Z'\n"
)

func TestAbsentPeerFieldsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		layout, fields      string
		wantGracefulRestart bool
	}{
		{earlyYAML, "", false},
		{earlyJSON, "", false},
		{earlyYAML, `, "enableGracefulRestart": true`, true},
		{laterYAML, "", true},
		{laterJSON, "", true},
		{"# prod\n" + laterYAML, "", true},
		{laterYAML, `, "holdTime": "30s"`, false},
		{laterYAML, `, "holdTime": "0s"`, true},
		{laterYAML, `, "holdTime": "30s", "enableGracefulRestart": true`, true},
		{sortedYAML, "", true},
	} {
		const metadata = `"metadata": {"name": "tor", "namespace": "lb", "generation": 2}`
		spec := `{"myASN": 64512, "peerASN": 64600, "peerAddress": "192.0.2.1"` + tc.fields + "}"
		for _, peer := range []string{
			fmt.Sprintf(`{%s, "spec": %s}`, metadata, spec),
			fmt.Sprintf(`{%s, "spec": {"peerAddress": "typo"}, "status": {"accepted": {"generation": 1, "spec": %q}}}`,
				metadata, spec),
		} {
			dump := fmt.Sprintf(tc.layout, peer)
			if got := snapshotOf(t, dump).Peers; len(got) != 1 || got[0].GracefulRestart != tc.wantGracefulRestart {
				t.Errorf("%s\nhas peers %+v, want one with GracefulRestart %t", dump, got, tc.wantGracefulRestart)
			}
		}
	}
}

func TestAbsentHoldTimeKeepsItsMeaning(t *testing.T) {
	t.Parallel()
	const peer = `{"metadata": {"name": "tor"}, "spec": {}}`
	old := must(cluster.Load(strings.NewReader(fmt.Sprintf(laterYAML, peer))))
	if got := old.Peers[0].Spec.HoldTime; got == nil || got.Duration != 90*time.Second {
		t.Errorf("the old format: holdTime is %v, want 90s", got)
	}
	current := must(cluster.Load(strings.NewReader(fmt.Sprintf(sortedYAML, peer))))
	if got := current.Peers[0].Spec.HoldTime; got != nil {
		t.Errorf("the current format: holdTime is %v, want none", got)
	}
}

func TestCiliumKeyKeepsItsScope(t *testing.T) {
	t.Parallel()
	const dump = `{format: %s, taken: '2026-03-01T12:00:00Z', services: [{spec: {type: LoadBalancer},
metadata: {name: web, namespace: shop, annotations: {lbipam.cilium.io/sharing-key: key-1}}}]}`
	for format, want := range map[string]bool{"heraldlb.io/dump/v1": true, cluster.Format: false} {
		if got := snapshotOf(t, fmt.Sprintf(dump, format)).Services[0].SharesWith("other"); got != want {
			t.Errorf("%s: the Service shares with other namespaces: %t, want %t", format, got, want)
		}
	}
}

// The BGPPeer named plain has no enableGracefulRestart in any stored dump.
func TestStoredDumpsKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	stored.ForEachBuild(t, func(t *testing.T, b stored.Build) {
		isEarly := slices.Contains([]string{"4ef029b4", "b857e2fc"}, path.Base(t.Name()))
		want := map[string]bool{"bfd": false, "plain": !isEarly, "tor": true}
		for _, name := range []string{"dump.yaml", "dump.json"} {
			got := map[string]bool{}
			for _, peer := range snapshotOf(t, string(b.File(t, name))).Peers {
				got[peer.Name] = peer.GracefulRestart
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("%s: graceful restart (-want +got):\n%s", name, diff)
			}
		}
	})
}
