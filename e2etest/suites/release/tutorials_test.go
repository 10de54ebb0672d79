// SPDX-License-Identifier: Apache-2.0

//go:build linux

package release_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/markdown"
	"github.com/heraldlb/herald/e2etest/internal/repo"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// outputLimit is how long a command is repeated until it prints what the page shows.
const outputLimit = time.Minute

// TestTutorialKind runs the kind tutorial with a private Docker daemon and locally built images.
func TestTutorialKind(t *testing.T) {
	needHost(t)
	before := readHost(t)
	t.Cleanup(func() { expectUnchanged(t, before) })
	sh := startShell(t, docker(t, "e2etest/third_party/kind/images.sh", "bash"), `
		PATH=$PWD/bin/kubernetes:$PATH
		unset KUBECONFIG
		kind() { [[ $1 != create ]] || set -- "$@" --image "$KIND_IMAGE"; command kind "$@"; }`)
	tutorial{T: t, shells: map[string]*shell{"cp": sh}}.follow("quickstart", "Try Herald on kind")
}

// TestTutorials runs each of the other tutorials in a new lab without Herald.
func TestTutorials(t *testing.T) {
	needHost(t)
	for name, tt := range map[string]struct {
		page, section string
		options       lab.Options
	}{
		"lan":           {"quickstart", "Try Herald on your LAN", lab.Options{}},
		"bgp":           {"bgp", "Tutorial: BGP with an FRR router", lab.Options{Routers: []lab.Router{{Daemon: "frr"}}}},
		"control-plane": {"control-plane", "Set it up with kubeadm", lab.Options{Kubeadm: true}},
	} {
		t.Run(name, func(t *testing.T) {
			newTutorial(t, tt.options).follow(tt.page, tt.section)
		})
	}
}

// tutorial runs the sh blocks of a section, with one shell per host. docs/development/testing.md explains the markers.
type tutorial struct {
	*testing.T
	lab    *lab.Lab
	shells map[string]*shell // by host
}

// newTutorial starts a lab without Herald, which ends with the test.
func newTutorial(t *testing.T, o lab.Options) tutorial {
	t.Helper()
	o.Name = "tutorial"
	o.NoInstall = true
	v := startLab(t, o)
	// Every lab has this namespace, but the reader's cluster does not.
	v.run("cp", "kubectl", "delete", "namespace", "metallb-system")
	return tutorial{T: t, lab: v.Lab, shells: map[string]*shell{}}
}

// follow runs a section of a page in docs.
func (u tutorial) follow(name, section string) {
	page, err := markdown.Read(repo.Path(), "docs/"+name+".md")
	if err != nil {
		u.Fatal(err)
	}
	blocks, err := page.Section(section)
	if err != nil {
		u.Fatal(err)
	}
	for i, block := range blocks {
		if block.Language != "sh" || block.Has("not run") {
			continue
		}
		if action, node, ok := strings.Cut(block.Marks["lab"], " "); ok {
			if err := u.lab.Act(u.Context(), lab.Action(action), node); err != nil {
				u.Fatalf("%s: %v", block, err)
			}
		}
		for host := range strings.FieldsSeq(cmp.Or(block.Marks["on"], "cp")) {
			if rest := blocks[i+1:]; len(rest) > 0 && rest[0].Language == "text" {
				u.expect(host, block, rest[0])
			} else {
				u.once(host, block)
			}
		}
	}
}

// once runs commands whose output the page does not show.
func (u tutorial) once(host string, commands markdown.Block) {
	out, err := u.shell(host).run(commands.Text)
	u.Logf("%s, on %s:\n%s%s", commands, host, commands.Text, out)
	if err != nil {
		u.Fatalf("%s: %v", commands, err)
	}
}

// expect repeats commands until they succeed and print what the page shows.
func (u tutorial) expect(host string, commands, want markdown.Block) {
	var out string
	err := wait.Within(u.Context(), outputLimit, 500*time.Millisecond, func(context.Context) (err error) {
		if out, err = u.shell(host).run(commands.Text); err != nil {
			return err
		}
		return compareOutput(want, out)
	})
	u.Logf("%s, on %s:\n%s%s", commands, host, commands.Text, out)
	if err != nil {
		u.Errorf("%s: %v", want, err)
	}
}

// compareOutput ignores spacing, the order of lines, and what matches the regular expression in the mark "varies".
// A line "..." in the page allows further lines.
func compareOutput(want markdown.Block, out string) error {
	varies := regexp.MustCompile(cmp.Or(want.Marks["varies"], "^$"))
	normalize := func(text string) (lines []string) {
		for line := range strings.Lines(text) {
			if words := strings.Fields(line); len(words) > 0 {
				lines = append(lines, varies.ReplaceAllString(strings.Join(words, " "), "*"))
			}
		}
		return lines
	}
	got := normalize(out)
	wanted := normalize(want.Text)
	for _, line := range wanted {
		if i := slices.Index(got, line); i >= 0 {
			got = slices.Delete(got, i, i+1)
		} else if line != "..." {
			return fmt.Errorf("the output lacks %q", line)
		}
	}
	if len(got) > 0 && !slices.Contains(wanted, "...") {
		return fmt.Errorf("the page lacks %q", got)
	}
	return nil
}

// helmWithLocalChart replaces the published chart with the one in this source tree. Helm ignores --version for a
// directory. The lab's registry already serves the local binaries under the published image names.
const helmWithLocalChart = `helm() { command helm "${@/#oci:*\/herald/charts/herald}"; }`

// shell returns the shell on a host of the lab, and starts it on first use.
func (u tutorial) shell(host string) *shell {
	if u.shells[host] == nil {
		cmd, err := u.lab.Command(u.Context(), host, "bash")
		if err != nil {
			u.Fatal(err)
		}
		cmd.Stderr = u.Output()
		// The routers of a lab share a file system, so vtysh needs the name of one.
		vtysh := `vtysh() { command vtysh -N ` + host + ` "$@"; }`
		u.shells[host] = startShell(u.T, cmd, fmt.Sprintf("cd %q\n%s\n%s", repo.Path(), helmWithLocalChart, vtysh))
	}
	return u.shells[host]
}

// shell is a running bash. It keeps its variables from one block to the next.
type shell struct {
	in  io.Writer
	out *bufio.Scanner
}

// startShell starts cmd, which must run bash, and runs setup in it. The shell ends with the test.
func startShell(t *testing.T, cmd *exec.Cmd, setup string) *shell {
	t.Helper()
	cmd.WaitDelay = waitLimit
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context of the test has killed it
	sh := &shell{in: in, out: bufio.NewScanner(out)}
	if out, err := sh.run("set -u; trap 'status=$?' ERR\n" + setup); err != nil {
		t.Fatalf("start a shell: %v\n%s", err, out)
	}
	return sh
}

// run returns the standard output and standard error of a script. It is an error if any of its commands fails.
func (sh *shell) run(script string) (string, error) {
	const end = "end of script: "
	_, err := fmt.Fprintf(sh.in, "status=0\n{ %s\n} </dev/null 2>&1\necho; echo %s$status\n", script, end)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	for sh.out.Scan() {
		switch status, ended := strings.CutPrefix(sh.out.Text(), end); {
		case !ended:
			fmt.Fprintln(&out, sh.out.Text())
		case status == "0":
			return out.String(), nil
		default:
			return out.String(), fmt.Errorf("exit status %s", status)
		}
	}
	return out.String(), fmt.Errorf("the shell has ended: %w", cmp.Or(sh.out.Err(), io.EOF))
}

// TestTutorialChecks makes sure that a wrong page would fail.
func TestTutorialChecks(t *testing.T) {
	t.Parallel()
	sh := startShell(t, exec.CommandContext(t.Context(), "bash"), "owner=node1")
	for _, test := range []struct {
		script, page, varies string
		passes               bool
	}{
		{script: `printf "b\n  a   $owner"`, page: "a node1\nb\n", passes: true},
		{script: "false\necho a", page: "a\n"},
		{script: "echo a; echo b", page: "a\n"},
		{script: "echo a; echo b", page: "a\n...\n", passes: true},
		{script: "echo b", page: "a\n...\n"},
		{script: "echo node3", page: "node1\n", varies: "node[13]", passes: true},
		{script: "echo node2", page: "node1\n", varies: "node[13]"},
	} {
		out, err := sh.run(test.script)
		if err == nil {
			err = compareOutput(markdown.Block{Text: test.page, Marks: map[string]string{"varies": test.varies}}, out)
		}
		if (err == nil) != test.passes {
			t.Errorf("%+v: got error %v", test, err)
		}
	}
}
