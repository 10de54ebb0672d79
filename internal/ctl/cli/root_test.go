// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/heraldlb/herald/charts"
	"github.com/heraldlb/herald/internal/ctl/render"
)

const sampleDump = `
format: heraldlb.io/dump/v2
taken: "2026-03-01T12:00:00Z"
namespace: lb
notes: [something could not be read]
namespaces:
- metadata: {name: shop}
ipAddressPools:
- metadata: {name: main, namespace: lb}
  spec: {addresses: [192.0.2.0/28]}
services:
- metadata: {name: web, namespace: shop, annotations: {metallb.io/ip-allocated-from-pool: main}}
  spec: {type: LoadBalancer, clusterIP: 10.96.0.1, clusterIPs: [10.96.0.1]}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.0}]}}
`

func TestMain(m *testing.M) {
	ctrllog.SetLogger(logr.Discard()) // as in main; without a logger, controller-runtime prints a stack trace
	m.Run()
}

// command returns the root command of a development build.
func command() *cobra.Command { return New(charts.Build{}) }

// run runs heraldctl with the dump on standard input.
func run(t *testing.T, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	var out, errs bytes.Buffer
	cmd := command()
	cmd.SetArgs(args)
	cmd.SetIn(strings.NewReader(sampleDump))
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	err = cmd.ExecuteContext(t.Context())
	return out.String(), errs.String(), err
}

// All commands print through the filter for escape sequences.
func TestAllCommandsEscapeOutput(t *testing.T) {
	t.Parallel()
	for _, cmd := range command().Commands() {
		if cmd.OutOrStdout() != render.EscapeControls(os.Stdout) || cmd.ErrOrStderr() != render.EscapeControls(os.Stderr) {
			t.Errorf("%s does not escape control characters", cmd.Name())
		}
	}
}

func TestFromDump(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		args           string
		stdout, stderr string // parts of what is printed; stdout "": nothing
	}{
		{"addresses --from -", "192.0.2.0   shop/web   main", "note: something could not be read"},
		{"addresses --from - -o json --pool main -n shop", `"pool": "main"`, ""},
		{"addresses --from - -n bank", "ADDRESS", "No Service has an address in namespace bank."},
		{
			"explain service shop/web --from -",
			"Service shop/web has 192.0.2.0, but no node announces it: NoAdvertisement.", "",
		},
		{"explain svc -n shop web --from -", "something could not be read", ""},
		{"explain web -n shop --from -", "Service shop/web has 192.0.2.0", ""},
		{"version", "dev", ""},
		{"options", "--request-timeout", ""},
	} {
		t.Run(tc.args, func(t *testing.T) {
			t.Parallel()
			stdout, stderr, err := run(t, strings.Fields(tc.args)...)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(stdout, tc.stdout) || !strings.Contains(stderr, tc.stderr) {
				t.Errorf(
					"printed\n%s\nand to standard error\n%s\nwant %q and %q in them",
					stdout,
					stderr,
					tc.stdout,
					tc.stderr,
				)
			}
		})
	}
}

func TestUsageErrors(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"addresses --from - --as jane":              "--as cannot be used with --from",
		"addresses --from - --pool mian":            `no IPAddressPool "mian" in namespace lb: the only pool is main`,
		"addresses --from - --lb-class x":           "--lb-class cannot be used with --from",
		"addresses --from /nonexistent":             "no such file",
		"addresses --kubeconfig /nonexistent":       "find the cluster: ",
		"explain service --from -":                  "specify one Service",
		"explain service a/b/c --from -":            "use NAMESPACE/NAME",
		"explain service shop/web -n bank --from -": "specify only one",
		"explain service web --from -":              "there is no Service default/web; did you mean shop/web?",
		"explain web --from -":                      "did you mean shop/web?",
		"install --ignore-checks subnet,freeips":    `unknown check "freeips"; the checks are advertisements, `,
		"install --addresses 192.0.2.9-192.0.2.1":   "use 192.0.2.1-192.0.2.9",
		"upgrade --addresses 192.0.2.9":             "use 192.0.2.9/32",
		"explain pool main":                         `cannot explain "pool"`,
		"drain":                                     "specify one node",
		"drain node1 --wait --undo":                 "none of the others can be",
		"migrate --saved -":                         "--saved must name a file",
		"dump a b":                                  "accepts at most 1 arg",
	} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			if _, _, err := run(t, strings.Fields(args)...); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("error %v, want one with %q", err, want)
			}
		})
	}
}

// A dump of an empty cluster, found by --kubeconfig, goes to a file, and is
// read back.
func TestDumpToFile(t *testing.T) {
	t.Parallel()
	kubeconfig := serve(t, func(string) string { return "" })
	dir := t.TempDir()
	for _, name := range []string{"c.yaml", "c.json"} {
		file := filepath.Join(dir, name)
		if _, _, err := run(t, "dump", file, "--kubeconfig", kubeconfig, "--herald-namespace", "lb"); err != nil {
			t.Fatal(err)
		}
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if isJSON := strings.HasPrefix(string(data), "{"); isJSON != (name == "c.json") {
			t.Errorf("%s begins with %.20q", name, data)
		}
		if _, _, err := run(t, "addresses", "--from", file); err != nil {
			t.Errorf("read %s back: %v", name, err)
		}
		if _, _, err := run(t, "dump", file, "--kubeconfig", kubeconfig); err == nil {
			t.Errorf("%s was overwritten", name)
		}
	}
}

func TestDumpToStandardOutput(t *testing.T) {
	t.Parallel()
	kubeconfig := serve(t, func(string) string { return "" })
	stdout, _, err := run(t, "dump", "-", "--kubeconfig", kubeconfig)
	if err != nil || !strings.HasPrefix(stdout, "format: heraldlb.io/dump/v2\n") {
		t.Errorf("got error %v, and output %q", err, stdout)
	}
}

func TestFailedDumpLeavesNoFile(t *testing.T) {
	t.Parallel()
	kubeconfig := serve(t, func(string) string { return "" })
	file := filepath.Join(t.TempDir(), "cluster.xml")
	if _, _, err := run(t, "dump", file, "-o", "xml", "--kubeconfig", kubeconfig); err == nil {
		t.Error("an unknown format was accepted")
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("the file exists")
	}
}

// cobra lets a command's flag silently replace a global flag of the same name, and panics if shorthands collide.
func TestNoFlagShadowsGlobalFlag(t *testing.T) {
	t.Parallel()
	root := command()
	var check func(*cobra.Command)
	check = func(parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if root.PersistentFlags().Lookup(f.Name) != nil {
					t.Errorf("%s --%s shadows a global flag: rename it", cmd.CommandPath(), f.Name)
				}
			})
			check(cmd)
		}
	}
	check(root)
}
