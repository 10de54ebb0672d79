// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/heraldlb/herald/e2etest/internal/probe"
	"github.com/heraldlb/herald/e2etest/internal/rack"
	"github.com/heraldlb/herald/e2etest/internal/stall"
)

// Options configure how to run scenarios.
type Options struct {
	// Root is the repository root.
	Root string
	// Artifacts is the directory in which each failed scenario gets a subdirectory.
	Artifacts string
	// All is the [all] condition: also run the scenarios that only make test-all runs.
	All bool
	// K3s is the [k3s] condition: every lab is configured like k3s.
	K3s bool
	// Break pauses after every scenario, and BreakOnFailure after a failed one, until the user presses Enter.
	Break, BreakOnFailure bool
	// Trace receives every command as it runs.
	Trace io.Writer
	// ControlPlane is for the rack command. It is nil except in a guest of make test-kernels.
	ControlPlane rack.ControlPlane
}

const (
	// scenarioTimeout is the longest time that one scenario may take.
	scenarioTimeout = 10 * time.Minute
	// collectTimeout limits the collection of the artifacts of a failed scenario.
	collectTimeout = time.Minute
	// maxVoid is how many runs of a scenario may be void. On a host that stalls more often, it fails.
	maxVoid = 2
	// helpWidth is the column at which the manual of the commands is wrapped.
	helpWidth = 116
)

// Result is the outcome of a scenario.
type Result struct {
	Failed, Skipped bool
	// Log is the script with its output.
	Log string
	// Notes are lines for the summary of all tests: void runs, and labs that had to be replaced.
	Notes []string
}

// Run runs one scenario in the lab of its batch.
func (o Options) Run(ctx context.Context, shared *SharedLab, sc Scenario) Result {
	return repeatIfVoid(sc.Name, func(run int) (Result, time.Duration) {
		dir := filepath.Join(o.Artifacts, sc.Name)
		if run > 1 { // keep what the void run has left
			dir += fmt.Sprint("-run", run)
		}
		return o.runOnce(ctx, shared, sc, dir)
	})
}

// repeatIfVoid returns the result of run, which also reports the longest CPU stall that it has measured. A run that
// failed while a CPU stalled is void, and is repeated up to maxVoid times. No other failure is.
func repeatIfVoid(name string, run func(attempt int) (Result, time.Duration)) Result {
	var notes []string // one for each void run
	for {
		result, longestStall := run(len(notes) + 1)
		void := result.Failed && longestStall >= stall.Harmful
		if !void || len(notes) == maxVoid {
			result.Notes = append(notes, result.Notes...)
			return result
		}
		notes = append(notes, fmt.Sprintf("VOID RUN: %s: it failed, and a CPU stalled for %v\n%s",
			name, longestStall.Round(time.Millisecond), result.Log))
	}
}

// runOnce runs a scenario and keeps its artifacts in dir if it fails. It also returns the longest CPU stall during the
// run, which is measured only for strict scenarios.
func (o Options) runOnce(ctx context.Context, shared *SharedLab, sc Scenario, dir string) (Result, time.Duration) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timedOut := fmt.Errorf("the scenario took longer than %v", scenarioTimeout)
	s := &session{
		name:     sc.Name,
		opts:     o,
		shared:   shared,
		ctx:      ctx,
		timer:    time.AfterFunc(scenarioTimeout, func() { cancel(timedOut) }),
		dir:      dir,
		begun:    time.Now(),
		opened:   map[string]connectionGroup{},
		measured: map[string]*probe.Session{},
	}
	cmds := map[string]func(*testscript.TestScript, bool, []string){}
	for name := range commands() {
		cmds[name] = s.adapt(name)
	}
	setup := func(env *testscript.Env) error {
		env.Setenv("root", o.Root)
		env.Setenv("ns", s.name)
		env.Defer(s.finish)
		return errors.Join(os.RemoveAll(s.dir), os.MkdirAll(s.dir, 0o755))
	}
	s.result.Run("", func(t testscript.T) {
		testscript.RunT(
			t,
			testscript.Params{
				Files:              []string{sc.File},
				Cmds:               cmds,
				Condition:          o.condition,
				Setup:              setup,
				RequireUniqueNames: true,
			},
		)
	})
	return s.result.Result, s.longestStall
}

// condition evaluates the prefix of a line. [all] and [k3s] are options. [argocd] and [flux] are true if that program
// is in bin. [previous] is true if there is a release to upgrade from. A clone without history has none, and no
// installation can change that, so even CI accepts it.
func (o Options) condition(name string) (bool, error) {
	switch name {
	case "all":
		return o.All, nil
	case "k3s":
		return o.K3s, nil
	case "argocd", "flux":
		_, err := os.Stat(filepath.Join(o.Root, "bin", name))
		return err == nil, nil
	case previousRelease:
		_, err := os.Stat(previousDir(o.Root))
		return err == nil, nil
	}
	return false, fmt.Errorf("unknown condition %q", name)
}

// recorder is a testscript.T that only notes the result. A testing.T could not take back the failure of a void run.
type recorder struct{ Result }

// Log adds a line to the result.
func (r *recorder) Log(args ...any) { r.Result.Log += fmt.Sprintln(args...) }

// Skip ends the script.
func (r *recorder) Skip(args ...any) {
	r.Log(args...)
	r.Skipped = true
	runtime.Goexit()
}

// Fatal is Log and FailNow.
func (r *recorder) Fatal(args ...any) {
	r.Log(args...)
	r.FailNow()
}

// FailNow ends the script.
func (r *recorder) FailNow() {
	r.Failed = true
	runtime.Goexit()
}

// Parallel does nothing: Each decides what runs side by side.
func (*recorder) Parallel() {}

// Verbose is false, so the log has the details only of the part that has failed.
func (*recorder) Verbose() bool { return false }

// Run calls f in a goroutine that Skip and FailNow can end.
func (r *recorder) Run(_ string, f func(testscript.T)) {
	var wg sync.WaitGroup
	wg.Go(func() { f(r) })
	wg.Wait()
}

// command is one command of the scenario language.
type command struct {
	usage     string // the arguments
	help      string // paragraphs for the manual, separated by newlines
	beforeLab bool   // it may run before the lab command
	// run returns the output that stdout and retry -match look at.
	run func(ctx context.Context, s *session, args []string) (string, error)
}

// adapt turns the named command into a command of testscript that traces its call.
func (s *session) adapt(name string) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		s.script = ts
		bang := ""
		if neg {
			bang = "! "
		}
		fmt.Fprintf(s.opts.Trace, "%7.1fs %s: %s%s %s\n", time.Since(s.begun).Seconds(), s.name, bang, name,
			strings.Join(args, " "))
		out, err := s.dispatch(s.ctx, append([]string{name}, args...))
		fmt.Fprint(ts.Stdout(), out)
		if err != nil {
			fmt.Fprintln(ts.Stderr(), err)
		}
		switch {
		case err != nil && !neg:
			ts.Fatalf("%s: %v", name, err)
		case err == nil && neg:
			ts.Fatalf("%s: succeeded, but must fail; output:\n%s", name, out)
		}
	}
}

// dispatch runs a command by name.
func (s *session) dispatch(ctx context.Context, argv []string) (string, error) {
	if len(argv) == 0 {
		return "", fmt.Errorf("want a command")
	}
	c, ok := commands()[argv[0]]
	if !ok {
		return "", fmt.Errorf("unknown command %q (testscript's built-in commands cannot be nested)", argv[0])
	}
	if s.lab == nil && !c.beforeLab {
		return "", errors.New("there is no lab yet: begin the scenario with the lab command")
	}
	return c.run(ctx, s, argv[1:])
}

// Commands writes a manual of all commands.
func Commands(w io.Writer) {
	cmds := commands()
	for _, name := range slices.Sorted(maps.Keys(cmds)) {
		c := cmds[name]
		fmt.Fprintf(w, "%s %s\n", name, c.usage)
		for paragraph := range strings.Lines(c.help) {
			writeWrapped(w, paragraph)
		}
	}
}

// writeWrapped writes a paragraph, indented, in lines of up to helpWidth columns.
func writeWrapped(w io.Writer, paragraph string) {
	const indent = "   "
	line := indent
	for word := range strings.FieldsSeq(paragraph) {
		if len(line)+len(word) >= helpWidth {
			fmt.Fprintln(w, line)
			line = indent
		}
		line += " " + word
	}
	fmt.Fprintln(w, line)
}

// commands returns all commands by name.
func commands() map[string]command {
	all := map[string]command{}
	for _, group := range []map[string]command{
		labCommands(), kubeCommands(), queryCommands(), waitCommands(), hostCommands(), measureCommands(),
		connectionCommands(), rackCommands(),
		serviceCommands(), eventCommands(), versionCommands(), uiCommands(), gitopsCommands(), monitoringCommands(),
	} {
		maps.Copy(all, group)
	}
	return all
}
