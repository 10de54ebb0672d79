// SPDX-License-Identifier: Apache-2.0

// Formats numbers, times and sentences.

export function number(n) {
  return n.toLocaleString("en");
}

// count returns "1 thing" or "1,000 things".
export function count(n, thing) {
  return `${number(n)} ${thing}${n === 1 ? "" : "s"}`;
}

// sentence adds a capital letter and a full stop. It leaves a first word alone if that may be a name, as in "node1".
export function sentence(text) {
  const capitalized = text.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
  return /[.!?]$/.test(text) ? capitalized : `${capitalized}.`;
}

// date returns a timestamp in full, in the browser's time zone.
export function date(timestamp) {
  return new Date(timestamp).toLocaleString("en-GB", { dateStyle: "medium", timeStyle: "long" });
}

// time returns the time of day, or the full date if that is not today.
export function time(timestamp) {
  const at = new Date(timestamp);
  return at.toDateString() === new Date().toDateString() ? at.toLocaleTimeString("en-GB") : date(timestamp);
}
