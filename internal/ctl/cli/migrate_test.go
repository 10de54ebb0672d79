// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"

	"github.com/heraldlb/herald/internal/ctl/migrate"
)

func TestMigrateChecksHelmArguments(t *testing.T) {
	t.Parallel()
	const accepted = "missing-kubeconfig" // the next error
	pipe := filepath.Join(t.TempDir(), "values")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	for args, want := range map[string]string{
		"-f v.yaml --dry-run":              "--dry-run is a heraldctl flag",
		"--dry-run=server":                 "--dry-run is a heraldctl flag",
		"--context other":                  "--context is a heraldctl flag",
		"--back":                           "--back is a heraldctl flag",
		"-n lb":                            "-n is a heraldctl flag",
		"-nlb":                             "-n is a heraldctl flag",
		"-f -":                             "standard input",
		"-f /dev/stdin":                    "standard input",
		"--values=-":                       "standard input",
		"--values v.yaml,-":                "standard input",
		"-f " + pipe:                       "from pipe",
		"-f back --set a=- --reset-values": accepted,
		"--insecure-skip-tls-verify":       accepted,
	} {
		_, _, err := run(t, strings.Fields("migrate --kubeconfig missing-kubeconfig --chart c --finish -y -- "+args)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got error %v, want %q", args, err, want)
		}
	}
}

func TestMigratePromptNamesServer(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetIn(strings.NewReader("n\n"))
	cmd.SetOut(&out)
	target, err := migrationTarget(cmd, &rest.Config{Host: "https://api.example"})
	if err != nil {
		t.Fatal(err)
	}
	err = new(migration).run(cmd, &migrate.MetalLB{Cluster: target}, []migrate.Step{{Title: "Stop MetalLB"}}, adviceResume)
	if err == nil || !strings.Contains(out.String(), "https://api.example.\nContinue?") {
		t.Errorf("got error %v and output %q, want a declined prompt that names the server", err, out.String())
	}
}
