// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"bufio"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/browser"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

var shots = flag.String("shots", "", "write a screenshot of each case into this directory")

// patience is how long a test waits for the page.
const patience = time.Minute

// tab is the page of a running heraldctl ui, in Chromium.
type tab struct {
	*testing.T
	*browser.Page
	heraldctl *exec.Cmd
	url       string
}

// open runs heraldctl ui with these arguments, and waits until a browser shows its data.
func open(t *testing.T, args ...string) *tab {
	t.Helper()
	_, noChromium := exec.LookPath("chromium")
	_, noHeraldctl := os.Stat(repo.Path("bin/heraldctl"))
	if err := errors.Join(noChromium, noHeraldctl); err != nil && os.Getenv("CI") != "true" {
		t.Skip("SKIPPED: make test-ui provides what is missing: ", err)
	}
	b := &tab{T: t}
	b.heraldctl, b.url = startUI(t, append(args, "--port=0")...)
	chromium := browser.Args(t.TempDir())
	var err error
	if b.Page, err = browser.Open(exec.Command(chromium[0], chromium[1:]...), b.url); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, c := range b.ConsoleErrors() {
			if isFailedPoll := strings.Contains(c, "/updates?"); !isFailedPoll {
				t.Errorf("browser console error: %s", c)
			}
		}
		b.Close()
	})
	b.waitFor("#services", "Services")
	return b
}

// startUI runs heraldctl ui until the test ends, and returns the URL that it prints.
func startUI(t *testing.T, args ...string) (cmd *exec.Cmd, url string) {
	t.Helper()
	cmd = exec.CommandContext(t.Context(), repo.Path("bin/heraldctl"), append([]string{"ui"}, args...)...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull)
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // killed by the context
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return cmd, regexp.MustCompile(`http\S+`).FindString(line)
}

func (b *tab) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *tab) eval(script string) string {
	b.Helper()
	out, err := b.Eval(script)
	b.must(err)
	return out
}

// text returns the text of the first element that matches a selector, or "" if none does.
func (b *tab) text(selector string) string {
	b.Helper()
	return b.eval(fmt.Sprintf(`document.querySelector(%q)?.innerText ?? ""`, selector))
}

// waitFor waits until the element that a selector matches has the given texts in order, and returns its whole text.
func (b *tab) waitFor(selector string, want ...string) string {
	b.Helper()
	for begun := time.Now(); time.Since(begun) < patience; {
		if text := b.text(selector); text != "" && inOrder(text, want) {
			return text
		}
		b.eval("new Promise(requestAnimationFrame)") // the next frame
	}
	b.Fatalf("there is no %s with %q on the page:\n%s", selector, want, b.text("body"))
	return ""
}

func inOrder(text string, want []string) bool {
	for _, w := range want {
		var found bool
		if _, text, found = strings.Cut(text, w); !found {
			return false
		}
	}
	return true
}

func (b *tab) click(selector string) {
	b.Helper()
	b.eval(fmt.Sprintf(`document.querySelector(%q).click()`, selector))
}

// press presses Tab, Enter, Escape, or the key of a character.
func (b *tab) press(keys ...string) {
	b.Helper()
	for _, key := range keys {
		code, named := map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}[key]
		text := key
		if named {
			text = map[string]string{"Enter": "\r"}[key]
		}
		for _, kind := range []string{"keyDown", "keyUp"} {
			event := map[string]any{"type": kind, "key": key, "windowsVirtualKeyCode": code, "text": text}
			b.must(b.Do("Input.dispatchKeyEvent", event, nil))
		}
	}
}

// screenshot saves the window under the name of the test, if -shots is set.
func (b *tab) screenshot(suffix string) {
	b.Helper()
	if *shots == "" {
		return
	}
	png, err := b.Screenshot()
	b.must(err)
	b.must(os.WriteFile(filepath.Join(*shots, path.Base(b.Name())+suffix+".png"), png, 0o600))
}
