// SPDX-License-Identifier: Apache-2.0

// Package ui tests heraldctl ui in Chromium, at several window sizes. It reads cluster dumps, so it needs no lab. The
// ui scenario covers live updates during a node failure.
package ui

import (
	"bufio"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/heraldlb/herald/e2etest/internal/browser"
	"github.com/heraldlb/herald/e2etest/internal/repo"
)

var shots = flag.String("shots", "", "write a screenshot of each case into this directory")

func TestPage(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("chromium"); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatal(err)
		}
		t.Skip("SKIPPED: ", err)
	}
	for _, tc := range []struct {
		name          string
		size          size
		width, height int
		dark          bool
		want          []string // in this order
	}{
		{
			name: "one", size: size{nodes: 1, services: 1}, width: 1000, height: 500,
			want: []string{"The Service is reachable", "192.168.2.130", "shop/web", "node1", "1 address", "node1"},
		},
		{ // make pictures saves this case as docs/ui.png
			name: "docs", size: size{nodes: 3, services: 4}, width: 900, height: 540,
			want: []string{"1 of 4 Services is unreachable", "shop/search"},
		},
		{
			name: "few", size: size{nodes: 3, services: 5}, width: 1600, height: 900,
			want: []string{
				"1 of 5 Services is unreachable", "192.168.2.132", "has no serving endpoints", "Check Pod readiness",
				"Clients connect to", "192.168.2.134",
			},
		},
		{
			name: "few on a phone", size: size{nodes: 3, services: 5}, width: 400, height: 900, dark: true,
			want: []string{"1 of 5 Services is unreachable", "192.168.2.132", "has no serving endpoints", "192.168.2.134"},
		},
		{
			name: "routers", size: size{nodes: 3, services: 4, routers: 2}, width: 1600, height: 900, dark: true,
			want: []string{"through router", "tor1", "tor2", "node1", "3 addresses"},
		},
		{
			name: "routers on a phone", size: size{nodes: 3, services: 4, routers: 2}, width: 400, height: 900,
			want: []string{"Clients connect to", "node1", "3 addresses"},
		},
		{
			name: "many", size: size{nodes: 30, services: 1000}, width: 1600, height: 1000,
			want: []string{
				"10 of 1,000 Services are unreachable", "192.168.2.132", "and 7 more", "has no serving endpoints",
				"990 Services", "node30", "Pods",
			},
		},
		{
			name: "many on a phone", size: size{nodes: 30, services: 1000}, width: 400, height: 900, dark: true,
			want: []string{"10 of 1,000 Services are unreachable", "and 7 more", "990 Services", "node30", "Pods"},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := open(t, dump(t, tc.size))
			if err := p.Show(tc.width, tc.height, tc.dark); err != nil {
				t.Fatal(err)
			}
			until(t, p, `document.querySelectorAll("#map .box").length > 0`, "true")
			inOrder(t, eval(t, p, "document.body.innerText"), tc.want)
			if got := eval(t, p, "document.documentElement.scrollWidth <= innerWidth"); got != "true" {
				t.Error("the page is wider than the window")
			}
			if tc.size.services < 10 || tc.width > 600 { // else one is below the other
				until(t, p, `document.querySelectorAll("#map path").length > 1`, "true")
			}
			screenshot(t, p, tc.name)
		})
	}
}

// TestKeyboard finds a Service and opens its explanation, using only the keyboard.
func TestKeyboard(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("chromium"); err != nil {
		t.Skip("SKIPPED: ", err) // TestPage fails in CI
	}
	p := open(t, dump(t, size{nodes: 30, services: 1000}))
	until(t, p, `document.querySelectorAll("#map .box").length > 0`, "true")
	press := func(key, text string) {
		t.Helper()
		for _, kind := range []string{"keyDown", "keyUp"} {
			k := map[string]any{
				"type":                  kind,
				"key":                   key,
				"code":                  key,
				"windowsVirtualKeyCode": map[string]int{"Tab": 9, "Enter": 13, "Escape": 27}[key],
			}
			if kind == "keyDown" {
				k["text"] = text
			}
			if err := p.Do("Input.dispatchKeyEvent", k, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	press("Tab", "")
	for _, c := range "web777" {
		press(string(c), string(c))
	}
	until(t, p, `document.querySelector("#map").innerText.includes("shop/web777")`, "true")
	press("Tab", "")
	press("Enter", "\r")
	until(t, p, `document.querySelector("#more[open]")?.innerText`+
		`.includes("Service shop/web777 has 192.168.5.156. Node") ?? false`, "true")
	press("Escape", "")
	until(t, p, `document.querySelector("#more[open]") === null && document.activeElement.id`, "a:shop/web777")
}

// open shows the dump in a browser.
func open(t *testing.T, dump string) *browser.Page {
	t.Helper()
	heraldctl := repo.Path("bin/heraldctl")
	if _, err := os.Stat(heraldctl); err != nil && os.Getenv("CI") != "true" {
		t.Skip("bin/heraldctl is missing: run make build")
	}
	ctl := exec.CommandContext(t.Context(), heraldctl, "ui", "--from", dump)
	out, err := ctl.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := ctl.Start(); err != nil {
		t.Fatalf("%v (run make build)", err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	args := browser.Args(t.TempDir())
	p, err := browser.Open(
		exec.CommandContext(t.Context(), args[0], args[1:]...),
		regexp.MustCompile(`http\S+`).FindString(line),
	)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		for _, c := range p.ConsoleErrors() {
			t.Errorf("browser console error: %s", c)
		}
		p.Close()
		_ = ctl.Wait() // killed by the context
	})
	return p
}

func eval(t *testing.T, p *browser.Page, script string) string {
	t.Helper()
	out, err := p.Eval(script)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// until waits up to 20 seconds for a script to return want.
func until(t *testing.T, p *browser.Page, script, want string) {
	t.Helper()
	for begun := time.Now(); ; {
		got := eval(t, p, script)
		if got == want {
			return
		}
		if time.Since(begun) > 20*time.Second {
			t.Fatalf("%s is %s, want %s; the page:\n%s", script, got, want, eval(t, p, "document.body.innerText"))
		}
		eval(t, p, "new Promise(requestAnimationFrame)") // the next frame
	}
}

func inOrder(t *testing.T, text string, want []string) {
	t.Helper()
	rest := text
	for _, w := range want {
		_, after, ok := strings.Cut(rest, w)
		if !ok {
			t.Errorf("there is no %q after what comes before it in %q:\n%s", w, want, text)
			return
		}
		rest = after
	}
}

func screenshot(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	if *shots == "" {
		return
	}
	// After a resize, the page redraws its lines in the next frame, and then animates them into place.
	eval(t, p, "new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))")
	until(t, p, "document.getAnimations().length", "0")
	png, err := p.Screenshot()
	if err == nil {
		err = os.WriteFile(filepath.Join(*shots, strings.ReplaceAll(name, " ", "-")+".png"), png, 0o600)
	}
	if err != nil {
		t.Error(err)
	}
}
