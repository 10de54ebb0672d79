// SPDX-License-Identifier: Apache-2.0

package model_test

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/heraldlb/herald/internal/core/model"
)

// Digests are stored in clusters, so the bytes that are hashed must not change.
func TestSharingPropertiesDigestIsStable(t *testing.T) {
	t.Parallel()
	selective := model.Scope{ServiceSelectors: []model.Selector{{}}}
	s := model.Snapshot{
		L2Advertisements:  []model.L2Advertisement{{Name: "some", Scope: selective}, {Name: "all"}},
		BGPAdvertisements: []model.BGPAdvertisement{{Name: "tor", Scope: selective}},
	}
	dns := model.Port{Protocol: "UDP", Number: 53}
	web := model.Port{Protocol: "TCP", Number: 80}
	got := s.SharingProperties(
		&model.Service{SharingKey: "k", Local: true, BackendKey: "a=b", Ports: []model.Port{dns, web}})

	sum := sha256.Sum256([]byte("key=6b\nlocal=true\nselector=613d62\nport=TCP/80\nport=UDP/53\nl2=some\nbgp=tor\n"))
	want := model.SharingProperties{
		Digest: hex.EncodeToString(sum[:16]),
		Description: `externalTrafficPolicy Local, selector a=b, ports TCP/80 UDP/53, ` +
			"selected by BGPAdvertisement tor, selected by L2Advertisement some",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A tenant chooses the size of a Service. The record must still fit into a condition, and notice every change.
func TestSharingPropertiesOfHugeService(t *testing.T) {
	t.Parallel()
	svc := model.Service{SharingKey: strings.Repeat("k", 100_000)}
	for port := range uint16(5000) {
		svc.Ports = append(svc.Ports, model.Port{Protocol: "TCP", Number: port})
	}
	var s model.Snapshot
	before := s.SharingProperties(&svc)
	if len(before.Description) > 2000 {
		t.Errorf("a description of %d bytes", len(before.Description))
	}
	svc.Ports[len(svc.Ports)-1].Number++
	if !before.ChangedTo(s.SharingProperties(&svc)) {
		t.Error("a change of the last port goes unnoticed")
	}
}
