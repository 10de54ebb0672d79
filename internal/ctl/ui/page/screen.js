// SPDX-License-Identifier: Apache-2.0

// Lays out the main part of the page: problems first, then the diagrams, and then the lists.

import { card } from "./cards.js";
import { diagram } from "./diagram.js";
import { el, patch } from "./dom.js";
import * as format from "./format.js";
import { eventList, nodeList, poolList, serviceTable } from "./lists.js";
import * as route from "./route.js";

export function showScreen(screen) {
  const { cards, diagrams = [], services, nodes, pools, events = [], notes = [] } = screen;
  patch(
    document.getElementById("screen"),
    searchSummary(screen),
    cards.filter((c) => !c.warning).map(card),
    diagrams.map(diagram),
    el("div", { class: "columns", "data-key": "columns" },
      el("div", {},
        services.total > 0 && serviceTable(services),
        cards.filter((c) => c.warning).map(card)),
      el("div", {},
        events.length > 0 && eventList(events),
        nodes.total > 0 && nodeList(nodes),
        pools.total > 0 && poolList(pools))),
    notes.map((note) => el("p", { class: "note" }, note)),
  );
}

// searchSummary says what a search has found, and what it leaves out.
function searchSummary({ cards, services, nodes, pools, similar, otherProblems }) {
  const text = route.get("search").trim();
  if (!text) {
    return undefined;
  }
  const foundNothing = cards.length + services.total + nodes.total + pools.total === 0;
  const found = foundNothing ? "Nothing found" : `${format.count(services.total, "Service")} found`;
  const others = format.count(otherProblems, "other problem");
  return el("p", { class: "summary", role: "status", "data-key": "summary" },
    el("span", {}, `${found} for “${text}”.`),
    similar > 0 && el("a", { href: route.toSearch(`${text}*`) }, `Show ${format.number(similar)} similar`),
    el("a", { href: route.toSearch("") }, otherProblems > 0 ? `Show all, with ${others}` : "Show all"));
}
