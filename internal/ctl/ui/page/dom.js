// SPDX-License-Identifier: Apache-2.0

// Creates elements, and updates the document in place. Strings only ever become text nodes, never HTML.

// el creates an element. Attributes and children that are undefined, false or "" are left out.
export function el(tag, attributes, ...children) {
  return fill(document.createElement(tag), attributes, children);
}

// svg is el for SVG.
export function svg(tag, attributes, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

// classes returns a class attribute with the names whose value is truthy.
export function classes(names) {
  return Object.keys(names).filter((name) => names[name]).join(" ");
}

// patch gives parent these children. It keeps the existing nodes where it can, so that the keyboard focus, selected
// text and scroll positions survive an update. A data-key attribute identifies an element among its siblings.
export function patch(parent, ...children) {
  const focused = document.activeElement;
  patchChildren(parent, [...el("div", {}, ...children).childNodes]);
  if (focused.isConnected && focused !== document.activeElement) {
    focused.focus({ preventScroll: true }); // moving an element blurs it
  }
}

function isPresent(value) {
  return value !== undefined && value !== false && value !== "";
}

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (isPresent(value)) {
      element.setAttribute(name, value);
    }
  }
  element.append(...children.flat().filter(isPresent));
  return element;
}

function identity(node) {
  return `${node.nodeName} ${node.dataset?.key}`;
}

function patchChildren(parent, wanted) {
  const unused = Map.groupBy(parent.childNodes, identity);
  const nodes = wanted.map((node) => {
    const existing = unused.get(identity(node))?.shift();
    return existing ? patchNode(existing, node) : node;
  });
  for (const node of [...unused.values()].flat()) {
    node.remove();
  }
  nodes.forEach((node, i) => {
    if (parent.childNodes[i] !== node) {
      parent.insertBefore(node, parent.childNodes[i] ?? null);
    }
  });
}

// patchNode makes an existing node equal to the wanted one, and returns it.
function patchNode(existing, wanted) {
  if (existing.isEqualNode(wanted)) {
    return existing;
  }
  if (existing.nodeType === Node.TEXT_NODE) {
    existing.data = wanted.data;
    return existing;
  }
  for (const name of existing.getAttributeNames()) {
    if (!wanted.hasAttribute(name)) {
      existing.removeAttribute(name);
    }
  }
  for (const { name, value } of wanted.attributes) {
    existing.setAttribute(name, value);
  }
  patchChildren(existing, [...wanted.childNodes]);
  return existing;
}
