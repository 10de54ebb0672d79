// SPDX-License-Identifier: Apache-2.0

//go:build linux

package script

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/wait"
)

// defaultWait is how long a command waits, unless the scenario says otherwise.
const defaultWait = time.Minute

// pause backs off between attempts, based on when the first one started, to leave CPU time for other labs.
func pause(ctx context.Context, begun time.Time) error {
	return wait.Sleep(ctx, min(200*time.Millisecond+time.Since(begun)/10, time.Second))
}

func waitCommands() map[string]command {
	return map[string]command{
		"retry": {
			usage: "[-for TIME] [-match REGEXP] [-not REGEXP] [!] COMMAND...",
			help: "Retry a command until it succeeds (with !: until it fails), its output matches " +
				"-match and does not match -not. After TIME (1m) it fails, and shows the last attempt.",
			run: retry,
		},
		"always": {
			usage: "[-for TIME] [-match REGEXP] [-not REGEXP] [!] COMMAND...",
			help:  "Like retry, but the expectation must hold on every attempt for TIME (5s).",
			run:   always,
		},
	}
}

// poll retries until try succeeds, and returns the last error on timeout.
func poll(ctx context.Context, limit time.Duration, try func() error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not within %v", limit))
	defer cancel()
	for begun := time.Now(); ; {
		err := try()
		if err == nil {
			return nil
		}
		if pause(ctx, begun) != nil {
			return fmt.Errorf("%w; the last try: %w", context.Cause(ctx), err)
		}
	}
}

// expectation is the command that retry or always runs, and the result that it must have.
type expectation struct {
	limit      time.Duration  // -for
	match, not *regexp.Regexp // what the output must and must not match; may be nil
	mustFail   bool
	argv       []string
}

// parseExpectation reads the arguments of retry or always. limit is the default of -for.
func parseExpectation(args []string, limit time.Duration) (expectation, error) {
	t := expectation{limit: limit}
	f, rest, err := parseFlags(args, "for", "match", "not")
	if err != nil {
		return t, err
	}
	if v, ok := f["for"]; ok {
		if t.limit, err = time.ParseDuration(v); err != nil {
			return t, fmt.Errorf("-for: %w", err)
		}
	}
	for name, re := range map[string]**regexp.Regexp{"match": &t.match, "not": &t.not} {
		if v, ok := f[name]; ok {
			if *re, err = regexp.Compile("(?m)" + v); err != nil {
				return t, fmt.Errorf("-%s: %w", name, err)
			}
		}
	}
	if len(rest) > 0 && rest[0] == "!" {
		t.mustFail = true
		rest = rest[1:]
	}
	if len(rest) == 0 {
		return t, errors.New("want a command")
	}
	t.argv = rest
	return t, nil
}

// errOutput indicates that a command ran, but printed unexpected output.
var errOutput = errors.New("wrong output")

// check returns an error unless the output and the error of the command are as expected.
func (t expectation) check(out string, err error) error {
	if err != nil && t.mustFail {
		// For an expected failure, also match against the error message.
		out += err.Error()
		err = nil
	} else if t.mustFail {
		return fmt.Errorf("%s succeeded: %s", t.argv[0], strings.TrimSpace(out))
	}
	switch {
	case err != nil:
		return err
	case t.match != nil && !t.match.MatchString(out):
		return fmt.Errorf("%w: it does not match %s:\n%s", errOutput, t.match, out)
	case t.not != nil && t.not.MatchString(out):
		return fmt.Errorf("%w: it matches %s:\n%s", errOutput, t.not, out)
	}
	return nil
}

func retry(ctx context.Context, s *session, args []string) (string, error) {
	t, err := parseExpectation(args, defaultWait)
	if err != nil {
		return "", err
	}
	var out string
	err = poll(ctx, t.limit, func() (err error) {
		out, err = s.dispatch(ctx, t.argv)
		return t.check(out, err)
	})
	return out, err
}

func always(ctx context.Context, s *session, args []string) (string, error) {
	t, err := parseExpectation(args, 5*time.Second)
	if err != nil {
		return "", err
	}
	for begun := time.Now(); ; {
		out, err := s.dispatch(ctx, t.argv)
		if err := t.check(out, err); err != nil {
			return out, fmt.Errorf("after %v: %w", time.Since(begun).Round(time.Millisecond), err)
		}
		if time.Since(begun) >= t.limit {
			return out, nil
		}
		if err := pause(ctx, begun); err != nil {
			return out, err
		}
	}
}
