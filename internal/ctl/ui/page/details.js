// SPDX-License-Identifier: Apache-2.0

// Shows the dialog with the diagram and the explanation of one Service.

import { diagram } from "./diagram.js";
import { el, patch } from "./dom.js";

const dialog = document.getElementById("details");

// showDetails opens the dialog for the named Service or, if the name is empty, closes it. The screen may be undefined,
// or may not have that Service's details yet.
export function showDetails(name, screen) {
  if (!name) {
    dialog.close();
    return;
  }
  const loading = { explanation: "Waiting for heraldctl…" };
  const { diagrams = [], explanation } = screen?.details?.name === name ? screen.details : loading;
  patch(document.getElementById("details-name"), name);
  patch(document.getElementById("details-body"), diagrams.map(diagram), el("pre", { tabindex: 0 }, explanation));
  if (!dialog.open) {
    dialog.showModal();
  }
}

// onDetailsClosed calls the listener with the name of the Service that the dialog showed. The browser reports that only
// with its next frame, so the user may have chosen another Service by then.
export function onDetailsClosed(listener) {
  dialog.addEventListener("close", () => {
    if (!dialog.open) {
      listener(document.getElementById("details-name").textContent);
    }
  });
}
