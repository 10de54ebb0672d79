// SPDX-License-Identifier: Apache-2.0

package ctltest

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
)

// Now returns the time at which Read takes its snapshots.
func Now() time.Time { return time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC) }

// ThreeNodes returns the manifests of a three-node cluster that runs Herald. Like Healthy, it reads the test data of
// internal/ctl/cli, so the calling test must be in a sibling of that package.
func ThreeNodes(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile("../cli/testdata/three-nodes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// Read returns the state of a cluster with the given objects.
func Read(t *testing.T, objects string) *cluster.State {
	t.Helper()
	options := cluster.ReadOptions{Now: Now(), LeaderAndKubeProxy: true}
	c, err := cluster.Read(t.Context(), NewServer(t, objects), options)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// ReadCase returns the state of a cluster with three nodes and the objects in a txtar file's cluster section.
func ReadCase(t *testing.T, file string) *cluster.State {
	t.Helper()
	return Read(t, ThreeNodes(t)+"---\n"+ReadSection(t, file, "cluster"))
}

// ReadSection returns the named section of a txtar file.
func ReadSection(t *testing.T, file, name string) string {
	t.Helper()
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(archive.Files, func(f txtar.File) bool { return f.Name == name })
	if i < 0 {
		t.Fatalf("%s has no %q section", file, name)
	}
	return string(archive.Files[i].Data)
}

// Healthy returns a cluster in which node2 announces shop/web.
func Healthy(t *testing.T) *cluster.State {
	t.Helper()
	return ReadCase(t, "../cli/testdata/healthy.txtar")
}

// Key parses NAMESPACE/NAME.
func Key(text string) model.ServiceKey {
	ns, name, _ := strings.Cut(text, "/")
	return model.ServiceKey{Namespace: ns, Name: name}
}
