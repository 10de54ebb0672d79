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

// toPage returns the link to the page of a list that starts at an offset.
export function toPage(listID, offset) {
  return link(params(), `from.${listID}`, offset);
}

// recordOffsets stores the offsets of these pages in the URL, without navigating.
export function recordOffsets(pages) {
  for (const { id, offset } of pages) {
    if (offset !== Number(get(`from.${id}`))) {
      history.replaceState(null, "", toPage(id, offset));
    }
  }
}

function link(base, name, value) {
  if (value) {
    base.set(name, value);
  } else {
    base.delete(name);
  }
  return `#?${base}`; // a bare "#" would scroll to the top
}
