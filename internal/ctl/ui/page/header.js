// SPDX-License-Identifier: Apache-2.0

// Shows the headline, and says how current the data is: in the header, the tab's title, a banner and the open dialog.

import { classes, el, patch } from "./dom.js";
import * as format from "./format.js";

// showHeader takes undefined for what heraldctl has not sent yet.
export function showHeader(headline, freshness) {
  if (!freshness) {
    return;
  }
  const label = labelOf(freshness);
  const isLive = freshness.state === "live";
  const notice = isLive ? "" : `${label}. ${freshness.reason ?? ""}`;
  document.body.className = freshness.state;
  patch(document.getElementById("freshness"), label);
  patch(document.getElementById("banner"), freshness.reason && notice);
  patch(document.getElementById("details-banner"), notice);

  const text = headline?.text ?? "There is no data";
  patch(
    document.getElementById("headline"),
    freshness.state === "stale" && freshness.time && el("small", {}, `As of ${format.time(freshness.time)}: `),
    el("span", { class: classes({ faulty: headline?.faulty }) }, text),
  );
  const prefix = isLive ? "" : `${label}: `;
  const title = `${prefix}${headline?.faulty ? "✕ " : ""}${text} – Herald`;
  if (document.title !== title) {
    document.title = title;
  }
}

function labelOf({ state, time }) {
  if (state === "live") {
    return "Live";
  }
  if (state === "dump") {
    return time ? `Dump of ${format.date(time)}` : "Dump without a date";
  }
  return time ? `Stale since ${format.time(time)}` : "Stale";
}
