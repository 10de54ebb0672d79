// SPDX-License-Identifier: Apache-2.0

// Package browser drives a page in Chromium, as a user does. It speaks the DevTools protocol over two pipes, so the
// browser may run in the network namespace of the page.
package browser

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
)

// Args is the command line of a browser that keeps its files in dir.
func Args(dir string) []string {
	return []string{
		"chromium", "--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
		"--disable-background-networking", "--no-first-run",
		"--hide-scrollbars", "--user-data-dir=" + dir, "--remote-debugging-pipe", "about:blank",
	}
}

// Page is an open page. It is not safe for concurrent use.
type Page struct {
	cmd     *exec.Cmd
	to      *os.File
	from    *os.File
	answers *bufio.Reader
	session string
	lastID  int // of the last command

	consoleErrors []string
	closed        sync.Once
}

// message is a command, its answer, or an event.
type message struct {
	ID      int             `json:"id,omitempty"`
	Session string          `json:"sessionId,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  any             `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *struct {
		Message string `json:"message"`
	} `json:"error,omitempty"`
}

// Open starts the browser, which must be an unstarted command built from Args, and opens a page.
func Open(cmd *exec.Cmd, url string) (*Page, error) {
	in, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	from, out, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer out.Close()
	cmd.ExtraFiles = []*os.File{in, out} // its descriptors 3 and 4
	cmd.Stderr = io.MultiWriter()        // a pipe, so that Wait waits for all its processes
	p := &Page{cmd: cmd, to: to, from: from, answers: bufio.NewReader(from)}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the browser: %w", err)
	}
	if err := p.open(url); err != nil {
		p.Close()
		return nil, fmt.Errorf("open %s: %w", url, err)
	}
	return p, nil
}

// OpenUI starts heraldctl ui, and opens its page as Open does. The command ui must have a context, which ends it.
func OpenUI(cmd, ui *exec.Cmd) (*Page, error) {
	out, err := ui.StdoutPipe()
	if err != nil {
		return nil, err
	}
	var complaint strings.Builder
	ui.Stderr = &complaint
	if err := ui.Start(); err != nil {
		return nil, err
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		err = errors.Join(err, ui.Wait())
		return nil, fmt.Errorf("heraldctl ui: %w: %s", err, complaint.String())
	}
	go func() { _ = ui.Wait() }() // killed by the context
	return Open(cmd, regexp.MustCompile(`http\S+`).FindString(line))
}

func (p *Page) open(url string) error {
	var target struct {
		ID string `json:"targetId"`
	}
	var session struct {
		ID string `json:"sessionId"`
	}
	err := errors.Join(
		p.Do("Target.createTarget", map[string]any{"url": "about:blank"}, &target),
		p.Do("Target.attachToTarget", map[string]any{"targetId": target.ID, "flatten": true}, &session))
	p.session = session.ID
	return errors.Join(
		err,
		p.Do("Runtime.enable", nil, nil),
		p.Do("Log.enable", nil, nil),
		p.Do("Page.enable", nil, nil),
		p.Do("Page.navigate", map[string]any{"url": url}, nil),
	)
}

// Do sends a command of the protocol and waits for its answer. Params and into may be nil.
func (p *Page) Do(method string, params, into any) error {
	p.lastID++
	data, err := json.Marshal(message{ID: p.lastID, Session: p.session, Method: method, Params: params})
	if err != nil {
		return err
	}
	if _, err := p.to.Write(append(data, 0)); err != nil {
		return fmt.Errorf("%s: %w", method, err)
	}
	for {
		data, err := p.answers.ReadBytes(0)
		if err != nil {
			return fmt.Errorf("%s: the browser has ended: %w", method, err)
		}
		var m message
		if err := json.Unmarshal(data[:len(data)-1], &m); err != nil {
			return fmt.Errorf("%s: %w", method, err)
		}
		switch {
		case m.ID == 0:
			p.recordError(m.Method, data)
		case m.ID != p.lastID:
		case m.Error != nil:
			return fmt.Errorf("%s: %s", method, m.Error.Message)
		case into != nil:
			return json.Unmarshal(m.Result, into)
		default:
			return nil
		}
	}
}

// recordError records an event if it is an error: an exception, or a request that the browser has refused.
func (p *Page) recordError(method string, data []byte) {
	loggedError := method == "Log.entryAdded" && strings.Contains(string(data), `"level":"error"`)
	if method == "Runtime.exceptionThrown" || loggedError {
		p.consoleErrors = append(p.consoleErrors, string(data[:len(data)-1]))
	}
}

// ConsoleErrors returns the errors in the browser's console.
func (p *Page) ConsoleErrors() []string { return p.consoleErrors }

// Eval runs JavaScript in the page, and returns its value as text.
func (p *Page) Eval(script string) (string, error) {
	var out struct {
		Result struct {
			Value any `json:"value"`
		} `json:"result"`
		Exception *struct {
			Exception struct {
				Description string `json:"description"`
			} `json:"exception"`
		} `json:"exceptionDetails"`
	}
	params := map[string]any{"expression": script, "returnByValue": true, "awaitPromise": true}
	if err := p.Do("Runtime.evaluate", params, &out); err != nil {
		return "", err
	}
	if out.Exception != nil {
		return "", fmt.Errorf("%s: %s", script, out.Exception.Exception.Description)
	}
	return fmt.Sprint(out.Result.Value), nil
}

// Show sets the size of the window in CSS pixels, and the preferred colour scheme.
func (p *Page) Show(width, height int, dark bool) error {
	scheme := "light"
	if dark {
		scheme = "dark"
	}
	return errors.Join(
		p.Do(
			"Emulation.setDeviceMetricsOverride",
			map[string]any{"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600},
			nil,
		),
		p.Do(
			"Emulation.setEmulatedMedia",
			map[string]any{"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}}},
			nil,
		),
	)
}

// Screenshot returns what is in the window as PNG.
func (p *Page) Screenshot() ([]byte, error) {
	var shot struct {
		Data []byte `json:"data"`
	}
	err := p.Do("Page.captureScreenshot", map[string]any{"format": "png"}, &shot)
	return shot.Data, err
}

// Close ends the browser.
func (p *Page) Close() {
	p.closed.Do(func() {
		_ = p.Do("Browser.close", nil, nil) // it may have ended already
		p.to.Close()
		p.from.Close()
		_ = p.cmd.Wait()
	})
}
