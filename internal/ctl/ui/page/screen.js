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
function searchSummary(screen) {
  const { similar, otherProblems } = screen;
  const text = route.get("search").trim();
  if (!text) {
    return undefined;
  }
  const others = format.count(otherProblems, "other problem");
  return el("p", { class: "summary", role: "status", "data-key": "summary" },
    el("span", {}, describeResults(screen, text)),
    similar > 0 && el("a", { href: route.toSearch(`${text}*`) }, `Show ${format.number(similar)} similar`),
    el("a", { href: route.toSearch("") }, otherProblems > 0 ? `Show all, with ${others}` : "Show all"));
}

function describeResults({ cards, services, nodes, pools, inexact, reservation }, text) {
  if (inexact) {
    return `No exact match for “${text}”. Showing partial matches.`;
  }
  const counts = Object.entries({ Service: services.total, node: nodes.total, pool: pools.total })
    .filter(([, total]) => total > 0)
    .map(([thing, total]) => format.count(total, thing));
  const nothingListed = cards.length > 0 || reservation ? "No Service" : "Nothing";
  const found = `${counts.join(" and ") || nothingListed} found for “${text}”.`;
  return reservation ? `${found} IPReservation ${reservation} holds this IP.` : found;
}
