// SPDX-License-Identifier: Apache-2.0

//go:build unix

package ui

import (
	"net/url"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

const (
	webLink = `#services [data-key="shop/web"] a`
	apiLink = `#services [data-key="shop/api"] a`
)

// wantStale waits until the page admits why it is stale. It checks that each part of the page has the time of the data,
// and that the data is still there. The details of shop/web must be open.
func (b *tab) wantStale(reason string) {
	b.Helper()
	banner := b.waitFor("#banner", reason)
	since := regexp.MustCompile(`\d\d:\d\d:\d\d`).FindString(banner)
	if since == "" {
		b.Fatalf("the banner has no time: %s", banner)
	}
	b.waitFor("title", "Stale since", since)
	b.waitFor("h1", "As of", since, "All 2 Services")
	b.waitFor("#freshness", "Stale since", since)
	b.waitFor("#details[open]", "Stale since", since, reason, "Service shop/web has 192.168.2.130")
	b.screenshot("")
}

// TestLiveMeansCurrent deletes a Service during an outage. The page must not be live again before it shows that.
func TestLiveMeansCurrent(t *testing.T) {
	for _, tc := range []struct {
		name, reason string
		begin, end   func(*tab, *apiServer)
	}{
		{
			name: "API server stops", reason: "The API server is unreachable: connection refused.",
			begin: func(_ *tab, a *apiServer) { a.stop() },
			end:   func(b *tab, a *apiServer) { a.restart(b.T) },
		},
		{
			name: "API server is silent", reason: "The API server is not responding.",
			begin: func(_ *tab, a *apiServer) { a.set(&a.isSilent, true) },
			end:   func(_ *tab, a *apiServer) { a.set(&a.isSilent, false) },
		},
		{
			// The watch stalls first, and then the list that replaces it. Neither ever gets an answer.
			name: "only Services stall", reason: "The API server is not responding.",
			begin: func(_ *tab, a *apiServer) { a.set(&a.servicesStall, true) },
			end:   func(_ *tab, a *apiServer) { a.set(&a.servicesStall, false) },
		},
		{
			name: "heraldctl is suspended", reason: "heraldctl is not responding.",
			begin: func(b *tab, _ *apiServer) { b.must(b.heraldctl.Process.Signal(syscall.SIGSTOP)) },
			end:   func(b *tab, _ *apiServer) { b.must(b.heraldctl.Process.Signal(syscall.SIGCONT)) },
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			api := startAPIServer(t)
			b := open(t, "--server", api.URL)
			b.click(webLink)
			b.waitFor(".live #details[open]", "Service shop/web has 192.168.2.130")

			tc.begin(b, api)
			b.wantStale(tc.reason)
			api.deleteFirstService()
			tc.end(b, api)

			page := b.waitFor("body.live")
			if strings.Contains(page, "192.168.2.130") || !strings.Contains(page, "there is no Service shop/web") {
				t.Errorf("the page is live, but has the deleted Service:\n%s", page)
			}
		})
	}
}

// A new heraldctl on the same port has another token, so the old tab stays stale, whatever the user does there.
func TestRestart(t *testing.T) {
	api := startAPIServer(t)
	b := open(t, "--server", api.URL)
	b.click(webLink)
	b.waitFor(".live #details[open]", "Service shop/web has 192.168.2.130")

	b.must(b.heraldctl.Process.Kill())
	b.wantStale("heraldctl ui has stopped")
	api.deleteFirstService()
	page, err := url.Parse(b.url)
	b.must(err)
	startUI(t, "--server", api.URL, "--port", page.Port())
	b.wantStale("Open the new URL")

	b.press("Escape")
	b.click(apiLink)
	b.waitFor(".stale #details[open]", "shop/api", "Stale since", "Waiting for heraldctl")
}

// The browser reports a closed dialog only with its next frame. That must not undo a click in between.
func TestClickRightAfterClosing(t *testing.T) {
	b := open(t, "--server", startAPIServer(t).URL)
	b.click(webLink)
	b.waitFor(".live #details[open]", "Service shop/web has 192.168.2.130")
	b.eval("document.querySelector('#details').close(); document.querySelector(`" + apiLink + "`).click()")
	b.waitFor(".live #details[open]", "Service shop/api has 192.168.2.131")
}

// An update reaches the page, with or without permission to watch, and leaves the keyboard focus where it is.
func TestUpdateKeepsFocus(t *testing.T) {
	for name, noWatch := range map[string]bool{"watch": false, "list only": true} {
		t.Run(name, func(t *testing.T) {
			api := startAPIServer(t)
			api.set(&api.noWatch, noWatch)
			b := open(t, "--server", api.URL)
			b.eval("document.querySelector(`" + apiLink + "`).focus()")
			api.deleteFirstService()
			b.waitFor(".live h1", "The Service is announced")
			if focused := b.eval("document.activeElement.innerText"); focused != "shop/api" {
				t.Errorf("the focus has moved to %q", focused)
			}
		})
	}
}

// Faulty rows move to the top of the list. The focused row stays in its place, and so does a later page.
func TestListKeepsItsPlace(t *testing.T) {
	const focusedRow = `document.activeElement.innerText + " in row " + document.activeElement.closest("tr")?.rowIndex`
	api := serve(t, objects(size{nodes: 3, services: 100}))
	b := open(t, "--server", api.URL)
	b.eval(`document.querySelectorAll("#services tbody a")[12].focus()`)
	want := b.eval(focusedRow)
	b.awaitPoll()
	check := func(headline, rows string) {
		t.Helper()
		b.waitFor("h1", headline)
		if got := b.eval(focusedRow); got != want {
			t.Errorf("the focus is on %.40q, want %q", got, want)
		}
		b.waitFor("#services .pager", rows)
	}
	reports := api.remove("serviceL2Statuses", 70, 90)
	check("21 of 100", "21–45")
	api.add("serviceL2Statuses", reports)
	b.waitFor("h1", "Services is unreachable")
	check("1 of 100", "1–25")

	b.click(`#services [aria-label^="Next"]`)
	b.waitFor("#services .pager", "26–50")
	want = b.text("#services tbody")
	api.remove("serviceL2Statuses", 79, 99)
	b.waitFor("#services .pager", "46–70")
	if got := b.text("#services tbody"); got != want {
		t.Errorf("the second page has changed to:\n%s", got)
	}
	b.click(`#services [aria-label^="Previous"]`)
	b.waitFor("#services .pager", "21–45")
}

// awaitPoll waits until the page has sent a new request, which tells heraldctl where the focus is.
func (b *tab) awaitPoll() {
	b.Helper()
	b.eval(`new Promise((resolve) => {
		const original = fetch;
		window.fetch = (...args) => {
			window.fetch = original;
			resolve();
			return original(...args);
		};
	})`)
}
