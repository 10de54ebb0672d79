// SPDX-License-Identifier: Apache-2.0

// Package ui tests heraldctl ui in Chromium. It uses dumps and a fake API server, so it needs no lab. The ui scenario
// covers a real cluster during a node failure.
package ui

import (
	"fmt"
	"strings"
	"testing"
)

// overlapsScript counts the pairs of visible blocks that cover each other.
const overlapsScript = `(() => {
	const blocks = [...document.querySelectorAll(".box, .card, .panel")].map((e) => e.getBoundingClientRect());
	const overlap = (a, b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
	return blocks.flatMap((a, i) => blocks.slice(0, i).filter((b) => overlap(a, b))).length;
})()`

// TestPage shows clusters of several sizes on a desktop and on a phone.
func TestPage(t *testing.T) {
	for _, tc := range []struct {
		name  string
		size  size
		lines string   // the number of lines in the diagram
		want  []string // in this order
	}{
		{
			name: "one", size: size{nodes: 1, services: 1}, lines: "2",
			want: []string{"The Service is announced", "Dump of 1 Mar 2026", "192.168.2.130", "node1", "1 VIP", "1 Pod"},
		},
		{ // make pictures saves this case as docs/ui.png
			name: "docs", size: size{nodes: 3, services: 4}, lines: "6",
			want: []string{
				"1 of 4 Services is unreachable", "shop/search", "192.168.2.132", "has no serving endpoints",
				"Check Pod readiness", "shop/mail", "4 of 2,048 in use",
			},
		},
		{
			name: "routers", size: size{nodes: 16, services: 2, routers: 2, idle: 2}, lines: "12",
			want: []string{"there are 4 problems", "node15 to tor1", "node16 to tor2", "14 nodes to tor1 and tor2"},
		},
		{
			name: "many", size: size{nodes: 30, services: 1000}, lines: "0",
			want: []string{
				"10 of 1,000 Services are unreachable", "shop/search", "shop/web903", "has no serving endpoints",
				"1–25 of 1,000", "shop/search", "shop/api", "1–12 of 30",
			},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			b := open(t, "--from", dump(t, objects(tc.size)))
			if got := b.eval(`document.querySelectorAll("path[d]").length`); got != tc.lines {
				t.Errorf("the diagram has %s lines, want %s", got, tc.lines)
			}
			for _, window := range []struct {
				suffix        string
				width, height int
				dark          bool
			}{{"", 1100, 700, false}, {"-phone", 390, 900, true}} {
				b.must(b.Show(window.width, window.height, window.dark))
				b.eval("new Promise(requestAnimationFrame)") // after the resize event
				b.waitFor("body", tc.want...)
				if b.eval(fmt.Sprint("document.documentElement.scrollWidth > ", window.width)) == "true" {
					t.Errorf("the page is wider than %d pixels", window.width)
				}
				if n := b.eval(overlapsScript); n != "0" {
					t.Errorf("%s blocks overlap at %d pixels", n, window.width)
				}
				b.screenshot(window.suffix)
			}
		})
	}
}

// TestKeyboard finds a Service among a thousand and opens its details, using only the keyboard.
func TestKeyboard(t *testing.T) {
	b := open(t, "--from", dump(t, objects(size{nodes: 30, services: 1000})))
	b.must(b.Show(1100, 700, false))
	b.press(strings.Split("/nowhere", "")...)
	b.waitFor("main", "Nothing found for “nowhere”", "10 other problems")

	b.press("Tab")
	b.press(strings.Split("/web7", "")...)
	b.waitFor("main", "1 Service found for “web7”", "Show 110 similar", "192.168.2.136")
	b.press("Tab", "Tab", "Tab", "Enter")
	b.waitFor("#details[open]", "shop/web7", "Dump of 1 Mar 2026", "Service shop/web7 has 192.168.2.136. Node")
	b.press("Escape")
	b.waitFor("main .box:focus", "192.168.2.136")
}

// TestMarkupIsText shows a cluster whose names are HTML.
func TestMarkupIsText(t *testing.T) {
	const markup = `<img src=x>&amp;#?%"`
	lists := objects(size{nodes: 1, services: 1})
	lists["services"][0]["metadata"].(object)["name"] = markup
	b := open(t, "--from", dump(t, lists))
	b.click("#services tbody a")
	b.waitFor("#details[open]", "shop/"+markup, "Service shop/"+markup+" has 192.168.2.130")
	if n := b.eval("document.images.length"); n != "0" {
		t.Errorf("the page has %s images", n)
	}
}

// TestSearch looks for what people copy from error messages, and for a Service that does not exist.
func TestSearch(t *testing.T) {
	lists := objects(size{nodes: 3, services: 2})
	lists["ipReservations"] = []object{
		{"metadata": meta("shop", "spare", nil), "spec": object{"addresses": []string{"192.168.2.200"}}},
	}
	b := open(t, "--from", dump(t, lists))
	for text, want := range map[string]string{
		"192.168.2.130:443": "1 Service found for “192.168.2.130:443”.",
		"10.1.0.2":          "1 node found for “10.1.0.2”.",
		"192.168.2.200":     "No Service found for “192.168.2.200”. IPReservation shop/spare holds this IP.",
		"shop/we":           "No exact match for “shop/we”.",
	} {
		b.eval(fmt.Sprintf("location.hash = '?search=%s'", text))
		if got := b.waitFor(".summary", "“"+text+"”"); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Closing the details is a step in the history, like opening them.
func TestBackAfterClosing(t *testing.T) {
	b := open(t, "--from", dump(t, objects(size{nodes: 1, services: 1})))
	b.click("#services tbody a")
	b.waitFor("#details[open]", "Service shop/web has")
	b.eval(`new Promise((resolve) => {
		addEventListener("hashchange", () => resolve());
		document.querySelector("#details").close();
	})`)
	b.eval("history.back()")
	b.waitFor("#details[open]", "Service shop/web has")
}

// With all nodes down, no speaker is left to correct the last reports.
func TestAllNodesDown(t *testing.T) {
	lists := objects(size{nodes: 3, services: 2})
	for i, node := range lists["nodes"] {
		node["status"].(object)["conditions"] = []object{{"type": "Ready", "status": "Unknown"}}
		labels := object{"metallb.io/component-type": "speaker", "metallb.io/node-name": fmt.Sprint("node", i+1)}
		state := object{"metadata": meta(herald, fmt.Sprint("speaker-node", i+1), labels)}
		lists["configurationStates"] = append(lists["configurationStates"], state)
	}
	for _, pod := range lists["pods"] {
		pod["ready"] = false
	}
	b := open(t, "--from", dump(t, lists))
	b.must(b.Show(1100, 1000, false))
	b.screenshot("")
	if got, want := b.text("h1"), "2 of 2 Services are unreachable"; got != want {
		t.Errorf("got the headline %q, want %q", got, want)
	}
	b.waitFor("#nodes", "node1", "0 VIPs", "Kubernetes has lost contact with the node")
}
