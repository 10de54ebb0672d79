// SPDX-License-Identifier: Apache-2.0

//go:build linux

package speaker

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/heraldlb/herald/internal/kube/snapshot"
)

// savingCluster converts and encodes a cluster as a speaker does.
type savingCluster struct {
	objs    snapshot.Objects
	encoder encoder
}

func (c *savingCluster) input() planInput {
	snap, _ := snapshot.Build(c.objs, snapshot.Options{Namespace: worldNamespace})
	return planInput{Node: "node1", Snapshot: &snap}
}

func mustEncode(tb testing.TB, e *encoder, input planInput) []byte {
	tb.Helper()
	file, err := e.encode(input)
	if err != nil {
		tb.Fatal(err)
	}
	return file
}

// changeAtRandom edits, deletes or restores one of the objects in all.
func (c *savingCluster) changeAtRandom(r *rand.Rand, all *snapshot.Objects) {
	i := r.IntN(len(all.Services))
	svc := all.Services[i].DeepCopy()
	c.objs.Services = slices.DeleteFunc(c.objs.Services, func(s *corev1.Service) bool { return s.Name == svc.Name })
	switch r.IntN(5) {
	case 0:
		return
	case 1:
		svc.Status.LoadBalancer.Ingress[0].IP = fmt.Sprint("10.100.9.", r.IntN(256))
	case 2:
		svc.CreationTimestamp = metav1.Unix(1_700_000_000+r.Int64N(3), 0)
	case 3:
		svc = all.Services[i]
		c.objs.EndpointSlices[i] = all.EndpointSlices[i].DeepCopy()
		c.objs.EndpointSlices[i].Endpoints[0].NodeName = new(fmt.Sprint("node", r.IntN(3)))
	}
	c.objs.Services = append(c.objs.Services, svc)
}

// TestEncoderEqualsFreshOne checks over random histories that reusing chunks never changes the file.
func TestEncoderEqualsFreshOne(t *testing.T) {
	t.Parallel()
	all := benchCluster(100, false)
	for seed := range uint64(3) {
		r := rand.New(rand.NewPCG(seed, 0))
		c := savingCluster{objs: benchCluster(100, false)}
		for step := range 40 {
			for range r.IntN(4) {
				c.changeAtRandom(r, &all)
			}
			input := c.input()
			file := mustEncode(t, &c.encoder, input)
			if !bytes.Equal(file, mustEncode(t, &encoder{}, input)) {
				t.Fatalf("seed %d, step %d: the file differs from that of a fresh encoder", seed, step)
			}
			decoded, err := decodeInput(bytes.NewReader(file), "node1", currentBoot())
			if err != nil {
				t.Fatal(err)
			}
			if got, want := len(decoded.Snapshot.Services), len(c.objs.Services); got != want {
				t.Fatalf("seed %d, step %d: the file has %d Services, want %d", seed, step, got, want)
			}
		}
	}
}

func TestEncoderReusesChunks(t *testing.T) {
	t.Parallel()
	c := savingCluster{objs: benchCluster(500, false)}
	mustEncode(t, &c.encoder, c.input())
	before := c.encoder.chunks
	c.objs.Services = c.objs.Services[1:]
	mustEncode(t, &c.encoder, c.input())
	encoded := 0
	for key, after := range c.encoder.chunks {
		if old, found := before[key]; !found || &old.stream[0] != &after.stream[0] {
			encoded++
		}
	}
	if encoded > 1 || len(before) < 5 {
		t.Errorf("deleting one Service encoded %d of %d chunks again, want at most 1 of many", encoded, len(before))
	}
}

// TestFileTruncatedBetweenChunks covers the truncations that leave a valid gzip file.
func TestFileTruncatedBetweenChunks(t *testing.T) {
	t.Parallel()
	c := savingCluster{objs: benchCluster(500, false)}
	file := mustEncode(t, &c.encoder, c.input())
	if _, err := decodeInput(bytes.NewReader(file), "node1", currentBoot()); err != nil {
		t.Fatalf("the complete file does not load: %v", err)
	}
	for key, lost := range c.encoder.chunks {
		truncated, _, _ := bytes.Cut(file, lost.stream)
		if _, err := decodeInput(bytes.NewReader(truncated), "node1", currentBoot()); err == nil {
			t.Errorf("the file loads although it ends before Service %s", key)
		}
	}
}
