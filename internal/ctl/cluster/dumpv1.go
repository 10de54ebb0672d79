// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"encoding/json"
	"regexp"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/api/v1beta1"
	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// formatV1 has the same fields as Format, but some of them meant something else if they were absent:
//
//	                                   early builds   later builds
//	enableGracefulRestart              off            on, except with BFD or a hold time below 90 s
//	holdTime                           90 s           90 s
//	Cilium's sharing-cross-namespace   "*"            "*"
//
// The early builds are those up to commit b857e2fc.
const formatV1 = formatPrefix + "v1"

const holdTimeV1 = 90 * time.Second

// fillInV1Defaults sets the absent fields of a dump in formatV1 to what they meant, where that differs from today.
func (c *State) fillInV1Defaults(text []byte) {
	early := isFromEarlyBuild(text)
	for _, peer := range c.Peers {
		fillInV1Peer(&peer.Spec, early)
		// An earlier version of the spec stays in use while the current one is invalid.
		if accepted := &peer.Status.Accepted; accepted.Generation != peer.Generation {
			accepted.Spec = filledInV1Peer(accepted.Spec, early)
		}
	}
	for _, svc := range c.Services {
		if snapshot.HasCiliumSharingKey(svc) {
			svc.Annotations[api.AnnotationCiliumCrossNamespace] = "*"
		}
	}
}

// earlyJSON matches the beginning of a JSON dump from an early build.
var earlyJSON = regexp.MustCompile(`^\s*\{\s*"format":\s*"[^"]*",\s*"taken"`)

// isFromEarlyBuild tells the builds apart by the order of the fields, which is their only difference. Later builds
// wrote format first and taken last. Early ones wrote taken second in JSON, and sorted the fields in YAML.
func isFromEarlyBuild(text []byte) bool {
	beforeFormat, _, isYAML := bytes.Cut(text, []byte("\nformat: "))
	return earlyJSON.Match(text) || (isYAML && bytes.Contains(beforeFormat, []byte("bgpPeers:")))
}

func fillInV1Peer(spec *v1beta1.BGPPeerSpec, early bool) {
	if spec.HoldTime == nil {
		spec.HoldTime = &metav1.Duration{Duration: holdTimeV1}
	}
	shortHoldTime := spec.HoldTime.Duration > 0 && spec.HoldTime.Duration < holdTimeV1
	if spec.EnableGracefulRestart == nil && (early || shortHoldTime) {
		spec.EnableGracefulRestart = new(false)
	}
}

// filledInV1Peer is fillInV1Peer for a spec in JSON. It leaves a malformed one as it is.
func filledInV1Peer(encoded string, early bool) string {
	var spec v1beta1.BGPPeerSpec
	if json.Unmarshal([]byte(encoded), &spec) != nil {
		return encoded
	}
	fillInV1Peer(&spec, early)
	filledIn, _ := json.Marshal(spec) // it was just decoded
	return string(filledIn)
}
