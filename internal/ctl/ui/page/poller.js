// SPDX-License-Identifier: Apache-2.0

// Polls heraldctl for updates, and notices when it stops answering.

import { keepParams } from "./position.js";
import * as route from "./route.js";

const pollInterval = 500; // all times are in ms
// After this long without an answer, the page is stale. It is no shorter than maxAge in freshness.go, so a heraldctl
// that resumes does not call its old data live.
const maxSilence = 10_000;
const requestTimeout = 30_000;

export class Poller {
  // screen is the last one that heraldctl has sent. It is undefined at first.
  screen;

  #listeners;
  #reported; // the freshness in the last answer
  #answeredAt = Date.now();
  #failure = ""; // why the last request has failed
  #stop = new AbortController();

  // onScreen is called when the screen has changed, and onFreshness whenever the freshness may have.
  constructor(listeners) {
    this.#listeners = listeners;
    setInterval(listeners.onFreshness, pollInterval);
    document.addEventListener("visibilitychange", listeners.onFreshness); // a hidden tab's timers may have stopped
  }

  // freshness returns what heraldctl has last reported, unless that report is itself out of date.
  freshness() {
    const isSilent = Date.now() - this.#answeredAt > maxSilence;
    const reason = this.#failure || (isSilent ? "heraldctl is not responding." : "");
    if (!reason) {
      return this.#reported;
    }
    const state = this.#reported?.state === "dump" ? "dump" : "stale";
    return { state, time: this.#reported?.time, reason };
  }

  // follow polls for the screen that the URL asks for, until it is called again.
  async follow() {
    this.#stop.abort();
    this.#stop = new AbortController();
    const stopped = this.#stop.signal;
    let version; // of the screen, once it matches the URL
    while (!stopped.aborted) {
      const fragment = location.hash;
      const params = version ? [...route.params(), ["have", version], ...keepParams(this.screen)] : route.params();
      const { update, failure } = await fetchUpdate(new URLSearchParams(params), stopped);
      if (stopped.aborted) {
        return;
      }
      this.#failure = failure;
      if (update && location.hash === fragment) { // otherwise a hashchange event is about to arrive
        version = update.version;
        this.#accept(update);
      }
      this.#listeners.onFreshness();
      await new Promise((resolve) => setTimeout(resolve, pollInterval));
    }
  }

  #accept(update) {
    if (update.screen) {
      this.screen = update.screen;
      this.#listeners.onScreen();
    }
    this.#reported = update.freshness;
    this.#answeredAt = Date.now();
  }
}

// fetchUpdate returns either an update, or a sentence that says why there is none.
async function fetchUpdate(params, stopped) {
  try {
    const signal = AbortSignal.any([stopped, AbortSignal.timeout(requestTimeout)]);
    const response = await fetch(`updates?${params}`, { signal });
    if (response.status === 403) {
      return { failure: "heraldctl ui was restarted. Open the new URL that it printed." };
    }
    return { update: await response.json() };
  } catch (error) {
    const timedOut = error.name === "TimeoutError";
    return { failure: timedOut ? "heraldctl is not responding." : "heraldctl ui has stopped, or is unreachable." };
  }
}
