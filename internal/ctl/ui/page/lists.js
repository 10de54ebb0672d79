// SPDX-License-Identifier: Apache-2.0

// Shows the lists of Services, nodes, pools and recent changes.

import { classes, el } from "./dom.js";
import * as format from "./format.js";
import { pager } from "./pager.js";
import * as route from "./route.js";

export function serviceTable(page) {
  const titles = ["Service", "IP", "Announced by", "Served by"];
  const table = el("table", {},
    el("thead", {}, el("tr", {}, titles.map((title) => el("th", { scope: "col" }, title)))),
    el("tbody", {}, page.items.map(serviceRow)));
  return panel("Services", page, table);
}

export function nodeList(page) {
  return panel("Nodes", page, el("ul", {}, page.items.map(nodeRow)));
}

export function poolList(page) {
  return panel("Pools", page, el("ul", {}, page.items.map(poolRow)));
}

export function eventList(events) {
  return panel("Recent changes", undefined, el("ol", { "aria-live": "polite" }, events.map(eventRow)));
}

function panel(title, page, content) {
  return el("section", { class: "panel", id: page?.id ?? "events", "data-key": title, "data-list": page?.id },
    el("div", { class: "heading" }, el("h2", {}, title), page && pager(page, title)),
    content);
}

function serviceRow({ key, name, ips = [], owners = [], bgp, pods, podPlaces = "", problem }) {
  const announcement = (protocol, text) => text && el("div", {}, el("span", { class: "tag" }, protocol), ` ${text}`);
  return el("tr", { class: classes({ faulty: problem }), "data-key": key },
    el("th", { scope: "row" }, el("a", { href: route.toService(name) }, name)),
    el("td", {}, ips.length > 0 ? ips.map((ip) => el("code", {}, ip)) : "no IP"),
    el("td", {},
      announcement("L2", owners.join(", ")),
      announcement("BGP", bgp),
      problem && el("div", { class: "problem" }, problem)),
    el("td", { class: "pods" }, `${pods} ${podPlaces}`));
}

function nodeRow({ key, name, load, problem, drained }) {
  return el("li", { class: classes({ faulty: problem, drained }), "data-key": key },
    el("a", { href: route.toSearch(name) }, name),
    el("span", {}, load),
    problem && el("div", { class: "problem" }, problem));
}

function poolRow({ key, name, usage, fill }) {
  return el("li", { "data-key": key },
    el("a", { href: route.toSearch(name) }, name),
    el("span", {}, usage),
    el("meter", { value: fill, high: 0.9, "aria-label": `Use of pool ${name}` }));
}

function eventRow({ time, text }) {
  return el("li", { "data-key": `${time} ${text}` }, el("time", { datetime: time }, format.time(time)), text);
}
