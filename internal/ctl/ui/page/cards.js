// SPDX-License-Identifier: Apache-2.0

// Shows problems and warnings: what is affected, why, and how to fix it.

import { classes, el } from "./dom.js";
import * as format from "./format.js";
import { pager } from "./pager.js";
import * as route from "./route.js";

export function card({ kind, reason, warning, fix, subjects }) {
  const byText = Map.groupBy(subjects.items, (subject) => subject.text);
  const title = subjects.total > 1 ? format.count(subjects.total, kind.replace(/s$/, "")) : kind;
  return el("section", { class: classes({ card: true, warning }), "data-key": subjects.id, "data-list": subjects.id },
    el("div", { class: "heading" },
      el("h2", {}, `${warning ? "Warning" : "Problem"}: ${title}`),
      reason && el("span", { class: "tag" }, reason),
      pager(subjects, "findings")),
    [...byText].map(([text, affected]) => cause(text, affected)),
    fix && el("p", { class: "fix" }, el("b", {}, "What to do: "), fix));
}

// cause shows the subjects that have the same text.
function cause(text, subjects) {
  const named = subjects.filter((subject) => subject.name);
  return el("div", { class: "cause" },
    named.length > 0 && el("ul", {}, named.map(chip)),
    el("p", {}, format.sentence(text)));
}

function chip({ key, name, service, ips = [] }) {
  const href = service ? route.toService(service) : route.toSearch(name);
  return el("li", { "data-key": key },
    el("a", { class: "chip", href }, el("b", {}, name), ips.map((ip) => el("code", {}, ` ${ip}`))));
}
