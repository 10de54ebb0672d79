// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package labtest adapts the lab and harness packages to Go tests. Its helpers fail the test instead of returning
// errors.
package labtest

import (
	"context"
	"errors"
	"flag"
	"os"
	"testing"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/harness"
	"github.com/heraldlb/herald/e2etest/internal/wait"
	"github.com/heraldlb/herald/e2etest/lab"
)

// Require skips the test unless this host can start a lab, which takes root and "make lab-programs". It also skips the
// test unless -run is set: a plain "go test ./..." would start the labs of all suites in parallel, and time out. With
// CI=true, it fails the test instead.
func Require(t *testing.T) {
	t.Helper()
	if flag.Lookup("test.run").Value.String() == "" {
		skip(t, "this test starts a lab: use its make target, or select it with -run")
	}
	if err := lab.Check(lab.Options{}); err != nil {
		skip(t, err.Error())
	}
}

func skip(t *testing.T, reason string) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatalf("tests must not be skipped in CI: %s", reason)
	}
	t.Skip(reason)
}

// Up starts a lab in a temporary directory, and stops it when the test ends.
func Up(t *testing.T, o lab.Options) *lab.Lab {
	t.Helper()
	o.StateDir = t.TempDir()
	o.Progress = t.Output()
	l, err := lab.Up(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := l.Down(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
	return l
}

// Connect returns the lab's Cluster.
func Connect(t *testing.T, l *lab.Lab) *harness.Cluster {
	t.Helper()
	cluster, err := harness.Connect(t.Context(), l)
	if err != nil {
		t.Fatal(err)
	}
	return cluster
}

// SaveLogsOnFailure replaces dir with a copy of the lab's logs if the test fails. Cleanups run in reverse order, so
// call it after registering the one that stops the lab.
func SaveLogsOnFailure(t *testing.T, l *lab.Lab, dir string) {
	t.Cleanup(func() {
		if !t.Failed() {
			return
		}
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
		if err := os.CopyFS(dir, os.DirFS(l.LogDir())); err != nil {
			t.Errorf("save the logs: %v", err)
		}
		t.Logf("the logs are in %s", dir)
	})
}

// Run runs a command on a host, and returns its standard output.
func Run(t *testing.T, l *lab.Lab, host string, argv ...string) string {
	t.Helper()
	out, err := l.Exec(t.Context(), host, argv...)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return string(out)
}

// Eventually polls a condition for up to a minute. The condition also describes what it observed, for the failure
// message.
func Eventually(t *testing.T, condition func() (ok bool, observed string)) {
	t.Helper()
	err := wait.Within(t.Context(), time.Minute, 200*time.Millisecond, func(context.Context) error {
		if ok, observed := condition(); !ok {
			return errors.New(observed)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
