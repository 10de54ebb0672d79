// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl/cluster"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

// now is the time of the snapshot.
var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func threeNodes(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile("cli/testdata/three-nodes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// read returns the state of a cluster with the given objects.
func read(t *testing.T, objects string) *cluster.State {
	t.Helper()
	c, err := cluster.Read(t.Context(), ctltest.NewServer(t, objects), cluster.ReadOptions{Now: now, Operations: true})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// readCase returns the state of a cluster with three nodes and the objects in a txtar file's cluster section.
func readCase(t *testing.T, file string) *cluster.State {
	t.Helper()
	return read(t, threeNodes(t)+"---\n"+readSection(t, file, "cluster"))
}

func readSection(t *testing.T, file, name string) string {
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

// healthy returns a cluster in which node2 announces shop/web.
func healthy(t *testing.T) *cluster.State {
	t.Helper()
	return readCase(t, "cli/testdata/healthy.txtar")
}

// reload dumps the state and loads it again.
func reload(t *testing.T, c *cluster.State, format string) *cluster.State {
	t.Helper()
	var b bytes.Buffer
	if err := cluster.Write(&b, c, format); err != nil {
		t.Fatal(err)
	}
	out, err := cluster.Load(&b)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func key(text string) model.ServiceKey {
	ns, name, _ := strings.Cut(text, "/")
	return model.ServiceKey{Namespace: ns, Name: name}
}
