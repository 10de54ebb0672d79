// SPDX-License-Identifier: Apache-2.0

// Keeps what the user has chosen in the URL's fragment. Every control is therefore a plain link, which works with the
// keyboard, the Back button and new tabs. The parameters are passed on to heraldctl.

export function params() {
  return new URLSearchParams(location.hash.slice(1));
}

export function get(name) {
  return params().get(name) ?? "";
}

// toSearch returns the link to a search. All lists start at their first page.
export function toSearch(text) {
  return link(new URLSearchParams(), "search", text);
}

// toService returns the link that opens the details of a Service or, if the name is empty, closes them.
export function toService(name) {
  return link(params(), "service", name);
}

// toPage returns the link to a page of a list.
export function toPage(listID, number) {
  return link(params(), `page.${listID}`, number);
}

function link(base, name, value) {
  if (value) {
    base.set(name, value);
  } else {
    base.delete(name);
  }
  return `#?${base}`; // a bare "#" would scroll to the top
}
