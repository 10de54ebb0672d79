// SPDX-License-Identifier: Apache-2.0

// Connects the parts of the page. heraldctl does all searching, sorting and paging; see the screen type in screen.go.
//
//   route.js (the URL's fragment) --> poller.js --screen--> screen.js, details.js
//                                               --freshness--> header.js

import { showDetails, onDetailsClosed } from "./details.js";
import { drawLines } from "./diagram.js";
import { showHeader } from "./header.js";
import { Poller } from "./poller.js";
import { pagesOf } from "./position.js";
import * as route from "./route.js";
import { showScreen } from "./screen.js";

const searchField = document.getElementById("search");
const poller = new Poller({ onScreen: showAll, onFreshness: showFreshness });

function showAll() {
  route.recordOffsets(pagesOf(poller.screen));
  showScreen(poller.screen);
  showDetails(route.get("service"), poller.screen);
  drawLines();
}

function showFreshness() {
  showHeader(poller.screen?.headline, poller.freshness());
}

function followRoute() {
  if (searchField.value !== route.get("search")) {
    searchField.value = route.get("search");
    scrollTo(0, 0);
  }
  showDetails(route.get("service"), poller.screen);
  drawLines();
  poller.follow();
}

function leaveService(name) {
  if (route.get("service") === name) {
    location.assign(route.toService("")); // replacing the entry would leave two equal ones in the history
  }
}

function focusSearchOnSlash(event) {
  if (event.key === "/" && event.target !== searchField) {
    event.preventDefault();
    searchField.select();
    searchField.focus();
  }
}

searchField.addEventListener("input", () => location.replace(route.toSearch(searchField.value)));
onDetailsClosed(leaveService);
addEventListener("hashchange", followRoute);
addEventListener("keydown", focusSearchOnSlash);
addEventListener("resize", drawLines);
followRoute();
