// SPDX-License-Identifier: Apache-2.0

// Draws the updates that heraldctl ui sends: see Overview in internal/ctl. Data from the cluster is only ever set as
// text, never as HTML.

const maxRows = 14; // up to this many Services have a row each; more are drawn as one box
const hues = [250, 165, 305, 130, 215, 335, 95]; // colours of Services; red is reserved for problems
const eventLifetime = 30_000; // ms for which an event is shown
const map = document.getElementById("map");
const search = document.querySelector("#find input");
const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
svg.setAttribute("aria-hidden", "true");
const paths = new Map(); // SVG paths by the key of their link; they are reused, so that they animate when a VIP moves
const previous = new Map(); // each Service as it was before its current move, or else in the last update
let overview; // the last update
let events = []; // what has changed recently: { text, at }
let links = []; // the lines between the boxes of the map

const el = (tag, cls, ...inside) => {
  const e = document.createElement(tag);
  e.className = cls;
  e.append(...inside.filter(Boolean));
  return e;
};
const box = (id, cls, click, ...inside) => {
  const e = el(click ? "button" : "div", "box " + cls, ...inside);
  e.id = id;
  e.onclick = click;
  return e;
};
const style = (e, name, value) => {
  e.style.setProperty(name, value);
  return e;
};
const count = (n, thing) => `${n.toLocaleString("en")} ${thing}${n === 1 ? "" : thing.endsWith("s") ? "es" : "s"}`;
const sentence = (text) => text[0].toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? "" : ".");
const sum = (list) => list.reduce((a, b) => a + b, 0);
const byName = (a, b) => a.localeCompare(b, "en", { numeric: true });
const add = (list, more) => more?.forEach((x) => list.includes(x) || list.push(x));

const aboutService = (finding) => finding.kind === "Service";

// rowID identifies a row of the map: a Service, or one of its IPs if these are announced separately.
const rowID = (name, ip) => (ip ? `${name}@${ip}` : name);

// servicesOf groups the IPs of an overview into rows. A row that clients do not reach has a problem.
function servicesOf(p) {
  const all = new Map();
  const hueOf = new Map();
  const get = (name, ip) => {
    if (!hueOf.has(name)) hueOf.set(name, hues[hueOf.size % hues.length]);
    const id = rowID(name, ip);
    const s = all.get(id) ?? { id, name, hue: hueOf.get(name), ips: [], nodes: [], routers: [], pods: p.pods[name] ?? {} };
    all.set(id, s);
    return s;
  };
  for (const a of p.addresses.filter((a) => a.service)) {
    const s = get(`${a.namespace}/${a.service}`, a.separate && a.address);
    s.ips.push(a.address);
    add(s.nodes, a.nodes);
    add(s.routers, a.routers);
  }
  for (const finding of p.status.problems.filter(aboutService)) get(finding.name, finding.address).problem = finding;
  return all;
}

// serviceOf returns the row that a finding is about, if it is about a Service.
const serviceOf = (finding, all) => (aboutService(finding) ? all.get(rowID(finding.name, finding.address)) : undefined);

// recordEvents compares the Services with their previous state, and adds an event for each change.
function recordEvents(services) {
  const record = (text) => events.push({ text, at: Date.now() });
  const moved = [];
  for (const s of services.values()) {
    const old = previous.get(s.id);
    const from = old?.nodes.filter((n) => !s.nodes.includes(n)) ?? [];
    const to = s.nodes.filter((n) => !old?.nodes.includes(n));
    s.moved = old?.moved;
    if (old && !old.problem && s.problem) record(`${s.id} became unreachable`);
    if (old?.problem && !s.problem) record(`${s.id} is reachable again`);
    if (from.length && to.length) {
      s.moved = { from, at: Date.now() };
      moved.push(`${s.ips.join(", ")} has moved from ${from.join(", ")} to ${to.join(", ")}`);
    }
    // During an L2 switchover, both nodes may report the Service, or none. Keep the old owner until it is over.
    const hadL2Owner = old?.nodes.length && !s.routers.length;
    const noneOrBoth = !s.nodes.length || (to.length && !from.length);
    const moving = hadL2Owner && !s.problem && noneOrBoth;
    previous.set(s.id, moving ? { ...s, nodes: old.nodes } : s);
  }
  if (moved.length > 3) record(`${moved.length} Services have moved to another node`);
  else moved.forEach(record);
}

function headline(p, all) {
  const { good, total } = p.status.services;
  const others = p.status.problems.filter((x) => !aboutService(x)).length;
  let text = total === 1 ? "The Service is reachable" : `All ${count(total, "Service")} are reachable`;
  if (total === 0) text = "There is no Service of type LoadBalancer yet";
  const unreachable = total === 1 ? "The Service" : `${total - good} of ${count(total, "Service")}`;
  const working = new Set([...all.values()].filter((s) => !s.problem).map((s) => s.name));
  const partly = [...all.values()].some((s) => s.problem && working.has(s.name));
  if (good < total) text = `${unreachable} ${total - good === 1 ? "is" : "are"} ${partly ? "not fully reachable" : "unreachable"}`;
  else if (others) text += `, but there ${others === 1 ? "is" : "are"} ${count(others, "problem")}`;
  document.title = `${good < total || others ? "✕ " : ""}${text} – Herald`;
  const h1 = document.getElementById("headline");
  h1.textContent = text;
  h1.className = good < total ? "bad" : "";
  document.getElementById("find").hidden = all.size <= maxRows && !search.value;
  live(p.readError ? `Possibly stale: ${p.readError}` : "live", p.readError);
}

function live(text, bad) {
  const e = document.getElementById("live");
  if (e.textContent !== text) e.textContent = text;
  e.className = bad ? "bad" : "";
}

// problem draws findings that have the same reason: what is affected, and beside it why, and what to do.
function problem(list, all) {
  const what = list.map((x) => {
    const s = serviceOf(x, all);
    if (!s?.problem) return el("b", "", x.about);
    const e = el("button", "box bad ip", el("b", "", s.ips.join(" ") || "no address"), el("small", "", s.name));
    e.onclick = () => explain(s.name);
    return e;
  });
  const { text, fix, about } = list[0];
  const rest = what.splice(3);
  if (rest.length) what.push(el("details", "", el("summary", "", `and ${rest.length} more`), ...rest));
  const why = sentence(list.some((x) => x.text !== text) ? `For example ${about}: ${text}` : text);
  return el("li", "", el("div", "", ...what), el("div", "", el("p", "", why), fix && el("p", "", fix)));
}

// problems shows Services that clients do not reach above the map, and the rest below it.
function problems(p, all, matches) {
  const groups = new Map();
  for (const x of p.status.problems) {
    const s = serviceOf(x, all);
    if (!matches(s ?? { name: x.about, ips: [], nodes: [], routers: [] })) continue;
    const key = x.kind + (x.reason ?? x.text);
    groups.set(key, [...(groups.get(key) ?? []), x]);
  }
  // Two findings with different texts are shown separately. Otherwise a group shares one entry.
  const entries = (l) => (l.length > 2 || l.every((x) => x.text === l[0].text) ? [l] : l.map((x) => [x]));
  const show = (id, lists) =>
    document.getElementById(id).replaceChildren(...lists.flatMap(entries).map((l) => problem(l, all)));
  show("problems", [...groups.values()].filter((l) => aboutService(l[0])));
  show("others", [...groups.values()].filter((l) => !aboutService(l[0])));
}

const dots = (n) => (n > 6 ? [`${n} Pods`] : Array.from({ length: n }, () => el("i", "")));

// pods draws the nodes on which the Pods of a Service run.
function pods(s) {
  const on = Object.entries(s.pods).sort();
  const shown = on.slice(0, on.length > 4 ? 3 : 4);
  const e = box("p:" + s.id, "pods", null,
    ...shown.map(([node, n]) => el("span", "", ...dots(n), ` ${node || "outside"}`)),
    on.length > shown.length && `and ${on.length - shown.length} more nodes`);
  e.title = count(sum(on.map(([, n]) => n)), "Pod");
  return style(e, "--hue", s.hue);
}

function address(s) {
  const movedRecently = s.moved && Date.now() - s.moved.at < eventLifetime;
  const from = movedRecently && s.moved.from.filter((n) => !s.nodes.includes(n)).join(", ");
  const e = box("a:" + s.id, from ? "ip moved" : "ip", () => explain(s.name),
    ...s.ips.map((ip) => el("b", "", ip)), el("small", "", s.name), from && el("small", "", `was on ${from}`));
  return style(e, "--hue", s.hue);
}

// linksOf returns the lines between the boxes of the map: for each Service or, if there are many, for all together.
function linksOf(p, good, routers, many) {
  const out = [];
  const link = (key, from, to, more) => out.push({ key, from, to, of: [from, to], ...more });
  if (many) {
    const viaRouters = routers.flatMap((r) => [["a:", "r:" + r], ["r:" + r, "nodes"]]);
    const boxes = routers.length ? viaRouters : [["a:", "nodes"]];
    for (const [from, to] of [...boxes, ["nodes", "p:"]]) link(`${from} ${to}`, from, to, { wide: true });
    return out;
  }
  const down = p.sessions.filter((x) => x.state !== "Established" || x.problem);
  for (const s of good) {
    const [a, pod] = ["a:" + s.id, "p:" + s.id];
    s.nodes.forEach((n, i) => {
      const via = s.routers.filter((r) => p.sessions.some((x) => x.node === n && x.peer === r && !down.includes(x)));
      const route = { of: [a, "n:" + n, pod, ...via.map((r) => "r:" + r)], hue: s.hue, bad: p.nodes[n] };
      for (const r of via) {
        link(`a ${s.id} ${r}`, a, "r:" + r, route);
        link(`r ${r} ${n}`, "r:" + r, "n:" + n, { of: route.of });
      }
      link(`a ${s.id} ${i}`, a, "n:" + n, { ...route, unless: via.length && "r:" + via[0] });
      link(`p ${s.id} ${i}`, "n:" + n, pod, route);
    });
  }
  for (const x of down) link(`r ${x.peer} ${x.node}`, "r:" + x.peer, "n:" + x.node, { bad: true });
  return out;
}

// nodes draws all nodes, or only those with VIPs, connections or problems, and the number of the others.
function nodes(p, good, many) {
  const load = new Map(Object.keys(p.nodes).sort(byName).map((n) => [n, 0]));
  good.forEach((s) => s.nodes.forEach((n) => load.set(n, (load.get(n) ?? 0) + s.ips.length)));
  const most = Math.max(...load.values());
  const shown = [...load].filter(([n, has]) => load.size <= 6 || many || has || p.nodes[n] || p.connections?.[n]);
  const boxes = shown.map(([n, has]) => {
    const find = () => {
      search.value = n;
      render();
    };
    const left = p.connections?.[n] ? `, ${count(p.connections[n], "handed-off connection")}` : "";
    const state = el("small", "", p.nodes[n] || count(has, "address") + left);
    const e = box("n:" + n, p.nodes[n] ? "bad" : has ? "" : "idle", find, el("b", "", n), state);
    return style(e, "--load", `${(100 * has) / most}%`);
  });
  if (load.size > shown.length) boxes.push(box("n:", "idle", null, `${load.size - shown.length} more nodes`));
  return boxes;
}

// draw puts the boxes of the map in their places: a column for each step on the path from the client to the Pods.
function draw(p, good, rows) {
  const many = good.length > rows;
  const routers = [...new Set(p.sessions.map((x) => x.peer))].sort(byName);
  links = linksOf(p, good, routers, many);
  const answering = el("div", "stack", ...nodes(p, good, many));
  answering.id = "nodes";
  const whole = (id, ...texts) => [box(id, "", null, el("b", "", texts[0]), texts[1] && el("small", "", texts[1]))];
  const ips = sum(good.map((s) => s.ips.length));
  const services = [...new Set(good.map((s) => s.name))];
  const running = sum(services.flatMap((name) => Object.values(p.pods[name] ?? {})));
  const columns = [
    [el("h2", "", "Clients connect to"),
      ...(many ? whole("a:", count(services.length, "Service"), count(ips, "address")) : good.map(address))],
    [el("h2", "routers", "through router"), el("div", "stack routers", ...routers.flatMap((r) => whole("r:" + r, r)))],
    [el("h2", "", "answered by node"), answering],
    [el("h2", "", many ? "served by" : "served by Pods on"),
      ...(many ? whole("p:", count(running, "Pod")) : good.map(pods))],
  ];
  if (!routers.length) columns.splice(1, 1);
  columns.forEach((cells, x) => cells.forEach((e, y) => {
    e.style.gridArea = `${y + 1} / ${x + 1} / span ${e.classList.contains("stack") && !many ? good.length : 1}`;
  }));
  map.className = (routers.length ? "bgp" : "") + (many ? " many" : "");
  map.replaceChildren(...(good.length ? [svg, ...columns.flat()] : []));
}

// lines draws the links between the boxes, wherever these are now.
function lines() {
  const at = map.getBoundingClientRect();
  const used = new Set();
  for (const l of links) {
    const [from, to] = [l.from, l.to].map((id) => document.getElementById(id)?.getBoundingClientRect());
    if (!from?.width || !to?.width) continue; // a box is hidden
    if (l.unless && document.getElementById(l.unless).offsetWidth) continue; // the path through a router is shown
    const [x1, y1] = [from.right - at.left, (from.top + from.bottom) / 2 - at.top];
    const [x2, y2] = [to.left - at.left, (to.top + to.bottom) / 2 - at.top];
    const d = `M${x1} ${y1}C${(x1 + x2) / 2} ${y1} ${(x1 + x2) / 2} ${y2} ${x2} ${y2}`;
    const path = paths.get(l.key) ?? document.createElementNS("http://www.w3.org/2000/svg", "path");
    path.setAttribute("d", d);
    path.style.d = `path("${d}")`; // this one moves smoothly
    style(path, "--hue", l.hue);
    path.classList.toggle("wide", !!l.wide);
    path.classList.toggle("own", !!l.hue);
    path.classList.toggle("bad", !!l.bad);
    path.of = used.has(l.key) ? path.of.concat(l.of) : l.of;
    paths.set(l.key, path);
    used.add(l.key);
    if (!path.isConnected) svg.append(path);
  }
  for (const [key, path] of paths) {
    if (used.has(key)) continue;
    path.remove();
    paths.delete(key);
  }
}

// showEvents lists the last events that have not expired.
function showEvents() {
  events = events.filter((e) => Date.now() - e.at < eventLifetime).slice(-4);
  const list = document.getElementById("events");
  const texts = events.map((e) => `${new Date(e.at).toLocaleTimeString("en-GB")} ${e.text}`);
  const shown = [...list.children].map((e) => e.textContent);
  // Screen readers read out every change of the list, so it is replaced only if it differs.
  if (texts.join() !== shown.join()) list.replaceChildren(...texts.map((t) => el("li", "", t)));
}

// render redraws the whole page, with the Services that match the search field.
function render() {
  const focus = document.activeElement?.id;
  const text = search.value.trim().toLowerCase();
  const matches = (s) => Object.hasOwn(overview.nodes, text) ? s.nodes.includes(text)
    : [s.name, ...s.ips, ...s.nodes, ...s.routers].some((x) => x.toLowerCase().includes(text));
  const all = servicesOf(overview);
  recordEvents(all);
  headline(overview, all);
  problems(overview, all, matches);
  showEvents();
  const reachable = [...all.values()].filter((s) => !s.problem && s.nodes.length && matches(s));
  draw(overview, reachable, text ? 3 * maxRows : maxRows);
  footer(overview);
  lines();
  if (focus) document.getElementById(focus)?.focus();
}

function footer(p) {
  const pools = p.status.pools.flatMap(({ name, ipv4, ipv6 }) => [
    { name, family: "IPv4", ...ipv4 },
    { name, family: "IPv6", ...ipv6 },
  ]);
  const full = pools.filter((x) => x.total).sort((a, b) => a.free / a.total - b.free / b.total).slice(0, 6);
  const bar = (x) => {
    const m = el("meter", "");
    m.max = x.total;
    m.value = x.total - x.free;
    const total = count(x.total, `${x.family} address`);
    return el("label", "", `${x.name}: ${m.value.toLocaleString("en")} of ${total} used`, m);
  };
  const notes = [...p.status.warnings.map((w) => `${w.about}: ${w.text}`), ...(p.notes ?? [])];
  if (p.status.controlPlane) notes.unshift(`control plane: ${p.status.controlPlane.text}`);
  document.getElementById("pools").replaceChildren(...full.map(bar), ...notes.map((n) => el("small", "", sentence(n))));
}

async function explain(name) {
  const answer = await fetch("explain?service=" + encodeURIComponent(name));
  document.querySelector("#more pre").textContent = await answer.text();
  document.getElementById("more").showModal();
}

// follow highlights the links of the box that has the pointer or the keyboard focus.
function follow(event) {
  const id = event.target.closest?.("#map .box")?.id;
  map.classList.toggle("follow", !!id);
  for (const path of paths.values()) path.classList.toggle("on", path.of.includes(id));
}
map.addEventListener("pointerover", follow);
map.addEventListener("pointerleave", follow);
map.addEventListener("focusin", follow);
map.addEventListener("focusout", follow);
search.addEventListener("input", render);
new ResizeObserver(lines).observe(map);
setInterval(() => events.some((e) => Date.now() - e.at > eventLifetime) && render(), 1000);

const source = new EventSource("updates");
source.onmessage = (event) => {
  overview = JSON.parse(event.data);
  render();
};
source.onerror = () => live("Stale: heraldctl ui is no longer running", true);
