// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/api"
	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/ctl/drain"
	"github.com/heraldlb/herald/internal/program"
	"github.com/heraldlb/herald/internal/testing/ctltest"
)

var update = flag.Bool("update", false, "rewrite the expected output in testdata")

// startTime is the fake clock's time when a command starts.
var startTime = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// interruptAfter is when a command that is still waiting gets a Ctrl-C, on the fake clock.
const interruptAfter = drain.StallTimeout + 5*time.Second

// TestGolden runs the command lines in testdata/*.txtar against a fake API server. A file starts with a description,
// followed by these sections:
//
//	-- three nodes --         adds the objects in three-nodes.yaml
//	-- cluster --             adds the objects in this section
//	-- addresses -o wide --   any other title is a command line, and the section is its expected output
//
// Command lines are split at spaces, without quoting. The output is stdout and stderr, plus the exit code unless it is
// 0. Each command gets a fresh cluster. A command that supports --from must print the same for a dump of that cluster.
func TestGolden(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txtar")
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			t.Parallel()
			runGoldenFile(t, file)
		})
	}
}

func runGoldenFile(t *testing.T, file string) {
	t.Helper()
	archive, err := txtar.ParseFile(file)
	if err != nil {
		t.Fatal(err)
	}
	objects, commands := splitGoldenFile(t, archive)
	dir := t.TempDir()
	dumps := []string{filepath.Join(dir, "dump.yaml"), filepath.Join(dir, "dump.json")}
	for _, dump := range dumps {
		execute(t, ctltest.NewServer(t, objects), "dump", dump)
	}
	for _, section := range commands {
		got := runGoldenCommand(t, objects, dumps, strings.Fields(section.Name))
		if *update {
			section.Data = []byte(got)
		} else if diff := cmp.Diff(string(section.Data), got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", section.Name, diff)
		}
	}
	if *update {
		if err := os.WriteFile(file, txtar.Format(archive), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// splitGoldenFile returns the cluster's objects as YAML, and the sections that are command lines.
func splitGoldenFile(t *testing.T, archive *txtar.Archive) (objects string, commands []*txtar.File) {
	t.Helper()
	var documents []string
	for i, section := range archive.Files {
		switch section.Name {
		case "three nodes":
			documents = append(documents, threeNodes(t))
		case "cluster":
			documents = append(documents, string(section.Data))
		default:
			commands = append(commands, &archive.Files[i])
		}
	}
	if len(commands) == 0 || len(bytes.TrimSpace(archive.Comment)) == 0 {
		t.Fatal("the file needs a description and at least one command")
	}
	return strings.Join(documents, "---\n"), commands
}

func threeNodes(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile("testdata/three-nodes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// clientsSection matches the part of explain's output that comes from the speakers, which a dump lacks.
var clientsSection = regexp.MustCompile(`\nClients\n(  .*\n)+`)

// runGoldenCommand returns the output of a command line, and checks that dumps give the same output.
func runGoldenCommand(t *testing.T, objects string, dumps, args []string) string {
	t.Helper()
	server := ctltest.NewServer(t, objects)
	server.OnPatch = fakeSpeakers{server}.onPatch
	live := execute(t, server, args...)
	if !acceptsDump(args) {
		return live
	}
	for _, file := range dumps {
		got := execute(t, server, slices.Concat(args, []string{"--from", file})...)
		if diff := cmp.Diff(clientsSection.ReplaceAllString(live, ""), got); diff != "" {
			t.Errorf("%s --from %s (-live +dump):\n%s", args, file, diff)
		}
	}
	return live
}

// acceptsDump reports whether --from can be added to a command line.
func acceptsDump(args []string) bool {
	s := newSource(charts.Build{})
	cmd, flags, err := rootCommand(s).Find(args)
	if err != nil || cmd.ParseFlags(flags) != nil {
		return false
	}
	return cmd.Flag("from") != nil && s.changedClusterFlag(cmd) == ""
}

// execute runs heraldctl against the server, on a fake clock, and returns its output and exit code as text.
func execute(t *testing.T, server *ctltest.Server, args ...string) string {
	t.Helper()
	s := newSource(charts.Build{})
	s.configFlags.WrapConfigFn = func(cfg *rest.Config) *rest.Config {
		cfg.Transport = ctltest.Handler(server.Handle)
		return cfg
	}
	cmd := rootCommand(s)
	*s.configFlags.KubeConfig = "testdata/kubeconfig.yaml"
	var out strings.Builder
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	var code int
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(startTime))
		ctx, cancel := context.WithTimeout(t.Context(), interruptAfter)
		defer cancel()
		code = program.Execute(ctx, cmd)
	})
	if out.Len() > 0 && !strings.HasSuffix(out.String(), "\n") {
		out.WriteString("\n[no newline]\n")
	}
	if code != 0 {
		fmt.Fprintf(&out, "[exit code %d]\n", code)
	}
	return out.String()
}

// fakeSpeakers completes moves and drains as soon as they are requested, by updating the speakers' reports.
type fakeSpeakers struct{ server *ctltest.Server }

func (f fakeSpeakers) onPatch(o *unstructured.Unstructured) {
	if request := o.GetAnnotations()[api.AnnotationL2MoveTo]; request != "" {
		f.move(o, request)
	}
	if o.GetAnnotations()[api.AnnotationDrain] != "" {
		f.drain(o.GetName())
	}
}

// move handles a request of the form "NODE TIME [IP]".
func (f fakeSpeakers) move(service *unstructured.Unstructured, request string) {
	words := strings.Fields(request)
	for _, o := range f.server.Objects {
		status := statusOf(o)
		isService := status["serviceNamespace"] == service.GetNamespace() && status["serviceName"] == service.GetName()
		isIP := len(words) < 3 || status["address"] == words[2]
		if isService && isIP {
			status["node"] = words[0]
		}
	}
}

func (f fakeSpeakers) drain(node string) {
	f.server.Objects = slices.DeleteFunc(f.server.Objects, func(o *unstructured.Unstructured) bool {
		return o.GetKind() == "ServiceL2Status" && statusOf(o)["node"] == node
	})
	for _, o := range f.server.Objects {
		status := statusOf(o)
		if status == nil || o.GetLabels()[api.LabelNodeName] != node {
			continue
		}
		status["drained"] = true
		if rules, ok := status["rules"].(map[string]any); ok {
			rules["idle"] = true
		}
	}
}

func statusOf(o *unstructured.Unstructured) map[string]any {
	status, _ := o.Object["status"].(map[string]any)
	return status
}
