// SPDX-License-Identifier: Apache-2.0

// Keeps the user's place in each list. Faulty rows come first, so the others shift when faults come and go.

let lastFocused; // it is remembered while the details have the focus
document.getElementById("screen").addEventListener("focusin", (event) => {
  lastFocused = event.target;
});

// pagesOf returns the visible pages of all lists of a screen.
export function pagesOf({ cards, services, nodes, pools }) {
  return [services, nodes, pools, ...cards.map((card) => card.subjects)];
}

// keepParams returns the parameters that ask heraldctl to keep a row of each list in its place: the focused one, or
// else the first. A list that is at its start and has no focus stays there, to show new faults.
export function keepParams(screen) {
  return pagesOf(screen).flatMap(({ id, items, offset }) => {
    const key = focusedKey(id);
    const focused = items.findIndex((item) => item.key === key);
    if (focused < 0 && offset === 0) {
      return [];
    }
    const position = Math.max(focused, 0);
    return [[`keep.${id}`, `${position},${items[position].key}`]];
  });
}

function focusedKey(listID) {
  const isInList = lastFocused?.closest("[data-list]")?.dataset.list === listID;
  return isInList ? lastFocused.closest("[data-key]").dataset.key : undefined;
}
