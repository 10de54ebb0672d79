// SPDX-License-Identifier: Apache-2.0

// Shows which section of a long list is visible, with links to the others.

import { el } from "./dom.js";
import * as format from "./format.js";
import * as route from "./route.js";

// pager returns undefined if the whole list fits on one page. things names its items for screen readers.
export function pager({ id, items, offset, length, total }, things) {
  if (items.length === total) {
    return undefined;
  }
  const last = offset + items.length;
  // At either end, the link stays and leads nowhere, so that it keeps the keyboard focus.
  const step = (symbol, label, by, possible) =>
    el("a", {
      href: route.toPage(id, possible ? Math.max(0, offset + by * length) : offset),
      "aria-label": `${label} ${things}`,
      "aria-disabled": !possible,
    }, symbol);
  return el("nav", { class: "pager", "aria-label": `Pages of ${things}` },
    el("span", {}, `${format.number(offset + 1)}–${format.number(last)} of ${format.number(total)}`),
    step("‹", "Previous", -1, offset > 0),
    step("›", "Next", 1, last < total));
}
