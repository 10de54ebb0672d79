// SPDX-License-Identifier: Apache-2.0

// Draws the way from clients to Pods. CSS places the boxes, and drawLines connects them wherever they end up.

import { classes, el, svg } from "./dom.js";
import * as route from "./route.js";

// diagram returns the boxes, and lines that have no shape until drawLines is called.
export function diagram({ protocol, columns, links = [] }) {
  return el("figure", { class: "diagram", "aria-label": `${protocol} paths`, "data-key": protocol },
    svg("svg", { "aria-hidden": true }, links.map(line)),
    columns.map(({ title, boxes }, i) =>
      el("div", { class: "column" },
        el("h3", {}, i === 0 && el("span", { class: "tag" }, protocol), ` ${title}`),
        el("div", { class: "boxes" }, boxes.map(box)))));
}

// drawLines fits the lines of all diagrams to the current layout.
export function drawLines() {
  for (const figure of document.querySelectorAll(".diagram")) {
    const origin = figure.querySelector("svg").getBoundingClientRect();
    const boxes = new Map([...figure.querySelectorAll(".box")].map((b) => [b.dataset.key, edges(b, origin)]));
    const curve = getComputedStyle(figure).flexDirection === "column" ? curveDown : curveRight;
    for (const path of figure.querySelectorAll("path")) {
      path.setAttribute("d", curve(boxes.get(path.dataset.from), boxes.get(path.dataset.to)));
    }
  }
}

function box({ id, title, ips = [], note, color, faulty, service, search }) {
  const href = (service && route.toService(service)) || (search && route.toSearch(search));
  return el(href ? "a" : "div", { class: classes({ box: true, faulty }), href, "data-key": id, "data-color": color },
    ips.map((ip) => el("code", {}, ip)),
    title && el("b", {}, title),
    note && el("small", {}, note));
}

function line({ from, to, color, broken }) {
  return svg("path", { class: classes({ broken }), "data-from": from, "data-to": to, "data-color": color });
}

// edges returns the position of an element relative to origin. x and y are its centre.
function edges(element, origin) {
  const { x, y, width, height } = element.getBoundingClientRect();
  const left = x - origin.x;
  const top = y - origin.y;
  return { left, top, right: left + width, bottom: top + height, x: left + width / 2, y: top + height / 2 };
}

function curveRight(from, to) {
  const middle = (from.right + to.left) / 2;
  return `M ${from.right} ${from.y} C ${middle} ${from.y} ${middle} ${to.y} ${to.left} ${to.y}`;
}

function curveDown(from, to) {
  const middle = (from.bottom + to.top) / 2;
  return `M ${from.x} ${from.bottom} C ${from.x} ${middle} ${to.x} ${middle} ${to.x} ${to.top}`;
}
