// SPDX-License-Identifier: Apache-2.0

//go:build linux

package demo

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

// narrator writes the output of the demo: numbered steps with the elapsed time, and their results below them.
type narrator struct {
	mu    sync.Mutex // guards out: the lab's progress comes from elsewhere
	out   io.Writer
	begun time.Time
	steps int
}

func newNarrator(out io.Writer) *narrator { return &narrator{out: out, begun: time.Now()} }

const margin = "            "

func (n *narrator) title(text string) {
	n.printf("%s\n", text)
}

func (n *narrator) step(text string) {
	n.steps++
	n.printf("\n%6.1f s %2d  %s\n", time.Since(n.begun).Seconds(), n.steps, text)
}

// say prints an event, with the elapsed time.
func (n *narrator) say(text string) {
	n.printf("%6.1f s     %s\n", time.Since(n.begun).Seconds(), text)
}

func (n *narrator) highlight(text string) {
	n.printf("\n%s==> %s\n", margin, text)
}

// command shows a command and its output. where is empty for the operator's own host.
func (n *narrator) command(where, line, output string) {
	prompt := "$ "
	if where != "" {
		prompt = where + "$ "
	}
	n.printf("\n%s%s%s\n%s", margin, prompt, line, indent(output))
}

func (n *narrator) end() {
	n.printf("%6.1f s     done\n", time.Since(n.begun).Seconds())
}

func (n *narrator) printf(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fmt.Fprintf(n.out, format, args...)
}

func indent(text string) string {
	var b strings.Builder
	for line := range strings.Lines(strings.TrimRight(text, "\n") + "\n") {
		if line != "\n" {
			b.WriteString(margin)
		}
		b.WriteString(line)
	}
	return b.String()
}

// lines returns a writer that passes each line to say.
func (n *narrator) lines() io.Writer { return &lineWriter{say: n.say} }

type lineWriter struct {
	mu   sync.Mutex // guards rest
	rest []byte
	say  func(string)
}

func (w *lineWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rest = append(w.rest, p...)
	for {
		line, rest, ok := bytes.Cut(w.rest, []byte("\n"))
		if !ok {
			return len(p), nil
		}
		w.say(string(line))
		w.rest = rest
	}
}
