// SPDX-License-Identifier: Apache-2.0

package ctl_test

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/heraldlb/herald/internal/core/model"
	"github.com/heraldlb/herald/internal/ctl"
)

var update = flag.Bool("update", false, "write the actual output into the cases")

// now is the time of the snapshot.
var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// TestCases runs testdata/*.txtar. Each file has a sentence on top, then
// sections: one or more named cluster, whose objects are in an API server, and
// for each command a section named as on the command line, with its output:
//
//	-- three nodes --               stands for the objects of three-nodes.yaml
//	-- cluster --                   YAML, as kubectl apply takes it
//	-- explain service shop/web --
//	-- addresses -o wide --
//
// Each command also runs on a dump in both formats, and must give the same output.
func TestCases(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			t.Parallel()
			runCase(t, file)
		})
	}
}

func runCase(t *testing.T, file string) {
	t.Helper()
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if strings.TrimSpace(string(archive.Comment)) == "" {
		t.Error("the case has no sentence on top")
	}
	var objects strings.Builder
	commands := 0
	for i := range archive.Files {
		f := &archive.Files[i]
		if f.Name == "cluster" || f.Name == "three nodes" {
			objects.WriteString("---\n" + string(f.Data))
			if f.Name == "three nodes" {
				objects.WriteString(threeNodes(t))
			}
			continue
		}
		commands++
		args := strings.Fields(f.Name)
		live := read(t, objects.String(), args)
		got := runCommand(t, live, args)
		checkDumps(t, live, args, got)
		if *update {
			f.Data = []byte(got)
		} else if diff := cmp.Diff(string(f.Data), got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", f.Name, diff)
		}
	}
	if commands == 0 {
		t.Error("the case has no command")
	}
	if *update {
		if err := os.WriteFile(file, txtar.Format(archive), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// checkDumps runs a command on dumps of the cluster in both formats, and expects the output for the live cluster.
func checkDumps(t *testing.T, live *ctl.Cluster, args []string, want string) {
	t.Helper()
	for _, format := range []string{"yaml", "json"} {
		if diff := cmp.Diff(want, runCommand(t, reload(t, live, format), args)); diff != "" {
			t.Errorf("%s: a dump in %s gives other output (-live +dump):\n%s", args, format, diff)
		}
	}
}

func threeNodes(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile("testdata/three-nodes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// read reads the cluster as the command of that name does.
func read(t *testing.T, objects string, args []string) *ctl.Cluster {
	t.Helper()
	opt := ctl.ReadOptions{Now: now, Operations: args[0] == "status"}
	if args[0] == "explain" {
		opt.Also = key(args[2])
	}
	c, err := ctl.Read(t.Context(), newFakeServer(t, objects), opt)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// reload sends the cluster through a file.
func reload(t *testing.T, c *ctl.Cluster, format string) *ctl.Cluster {
	t.Helper()
	var b bytes.Buffer
	if err := ctl.Write(&b, c, format); err != nil {
		t.Fatal(err)
	}
	out, err := ctl.Load(&b)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func key(text string) model.ServiceKey {
	ns, name, _ := strings.Cut(text, "/")
	return model.ServiceKey{Namespace: ns, Name: name}
}

// runCommand returns the output of a command, or its error.
func runCommand(t *testing.T, c *ctl.Cluster, args []string) string {
	t.Helper()
	var b bytes.Buffer
	var err error
	switch args[0] {
	case "explain":
		err = ctl.NewView(c).Explain(&b, key(args[2]))
	case "addresses":
		f := ctl.Filter{}
		output := "table"
		for i := 1; i+1 < len(args); i += 2 {
			switch args[i] {
			case "-n":
				f.Namespace = args[i+1]
			case "--pool":
				f.Pool = args[i+1]
			case "-o":
				output = args[i+1]
			}
		}
		var list []ctl.Address
		if list, err = ctl.NewView(c).Addresses(f); err == nil {
			err = ctl.PrintAddresses(&b, list, output)
		}
	case "status":
		output := "table"
		if len(args) > 1 {
			output = args[2]
		}
		s := ctl.NewView(c).Status()
		err = ctl.PrintStatus(&b, &s, output)
	case "bgp":
		err = runBGP(&b, ctl.NewView(c), args[1:])
	case "drain":
		err = runDrain(&b, ctl.NewView(c), args[1], len(args) > 2)
	case "migrate":
		for _, warning := range ctl.NewView(c).TakeoverWarnings() {
			printWarning(&b, warning)
		}
	case "l2":
		err = runL2(&b, ctl.NewView(c), args[1:])
	default:
		t.Fatalf("no such command: %s", args[0])
	}
	if err != nil {
		return "error: " + err.Error() + "\n"
	}
	return b.String()
}

// runDrain says whether heraldctl drain NODE [--wait] may begin or, if the node is drained already, how far it is.
func runDrain(w io.Writer, v *ctl.View, node string, wait bool) error {
	if err := v.Drain(node).Check(wait); err != nil {
		return err
	}
	if !v.Drain(node).Started() {
		for _, warning := range v.Drain(node).Warnings() {
			printWarning(w, warning)
		}
		_, err := fmt.Fprintln(w, "may begin")
		return err
	}
	progress, err := v.Drain(node).Progress(wait)
	if err == nil {
		fmt.Fprintf(w, "%s Withdrawn: %v. Done: %v\n", progress.Text, progress.Withdrawn, progress.Done)
	}
	return err
}

func printWarning(w io.Writer, warning string) {
	if warning != "" {
		fmt.Fprintln(w, "warning:", warning)
	}
}

// runL2 runs heraldctl l2 owners [--node N] [-n NS] [-o FORMAT], and says
// what l2 move NS/NAME --to NODE [--ip IP] and l2 balance would do.
func runL2(w io.Writer, v *ctl.View, args []string) error {
	switch args[0] {
	case "move":
		var ip netip.Addr
		if len(args) > 4 {
			ip = netip.MustParseAddr(args[5])
		}
		moves, err := v.Moves(key(args[1]), ip, args[3])
		printWarning(w, v.MoveWarning(moves...))
		for _, m := range moves {
			fmt.Fprintf(w, "%s from %s to %s\n", m.Subject(), m.From, m.To)
		}
		if err == nil && len(moves) == 0 {
			fmt.Fprintln(w, "nothing to move")
		}
		return err
	case "balance":
		printWarning(w, v.MoveWarning(v.Balance()...))
		for _, m := range v.Balance() {
			fmt.Fprintf(w, "%s from %s to %s\n", m.Service, m.From, m.To)
		}
		return nil
	}
	f := ctl.OwnersFilter{}
	output := "table"
	for i := 1; i+1 < len(args); i += 2 {
		switch args[i] {
		case "-n":
			f.Namespace = args[i+1]
		case "--node":
			f.Node = args[i+1]
		case "-o":
			output = args[i+1]
		}
	}
	list, err := v.Owners(f)
	if err != nil {
		return err
	}
	return ctl.PrintOwners(w, list, v.Shares(), output)
}

// runBGP runs heraldctl bgp sessions, routes and explain.
func runBGP(w io.Writer, v *ctl.View, args []string) error {
	f := ctl.BGPFilter{}
	output := "table"
	command := args[0]
	if len(args)%2 == 0 { // NAMESPACE/NAME
		f.Service = key(args[1])
		args = args[1:]
	}
	for i := 1; i+1 < len(args); i += 2 {
		switch args[i] {
		case "--node":
			f.Node = args[i+1]
		case "--peer":
			f.Peer = args[i+1]
		case "-o":
			output = args[i+1]
		}
	}
	switch command {
	case "sessions":
		list, err := v.BGPSessions(f)
		if err != nil {
			return err
		}
		return ctl.PrintSessions(w, list, output)
	case "explain":
		explanation, err := v.ExplainBGP(f)
		if err != nil {
			return err
		}
		return ctl.PrintBGPExplanation(w, explanation, output)
	}
	list, err := v.BGPRoutes(f)
	if err != nil {
		return err
	}
	return ctl.PrintRoutes(w, list, output)
}
