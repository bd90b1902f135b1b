// Making elements, and drawing them only when somebody looks.
//
// Text goes through `textContent` alone: what a node wrote can never become markup.

import { onPaper } from "./canvas.js";

/** An element with attributes and children. A function as attribute listens to the event of that name. */
export function build(tag, attributes = {}, ...children) {
  return furnish(document.createElement(tag), attributes, children);
}

/** The same for SVG. */
export function buildSvg(tag, attributes = {}, ...children) {
  return furnish(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

function furnish(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name, value);
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value != null) element.setAttribute(name, String(value));
  }
  element.append(...children.filter((child) => child != null));
  return element;
}

/** A drawing that takes longer than this (ms) waits until things have come to rest. */
const SLOW = 60;

/**
 * Calls `draw` when it is wanted and `element` is near the visible part of the page, at most once a
 * frame, and before paper. Gives a function that says that what is drawn is out of date.
 */
export function lazily(element, draw) {
  // The first time takes longer and says nothing of the next.
  let [near, stale, asked, cost, width] = [false, true, 0, -1, -1];
  const run = () => {
    asked = 0;
    if (!near || !stale) return;
    stale = false;
    const began = performance.now();
    draw();
    cost = cost < 0 ? 0 : performance.now() - began;
  };
  const ask = () => {
    if (!near || !stale) return;
    if (cost > SLOW) {
      clearTimeout(asked);
      asked = setTimeout(run, 120);
    } else {
      asked ||= requestAnimationFrame(run);
    }
  };
  const redraw = () => {
    stale = true;
    ask();
  };
  const look = (entries) => {
    near = entries[entries.length - 1].isIntersecting;
    ask();
  };
  new IntersectionObserver(look, { rootMargin: "400px" }).observe(element);
  new ResizeObserver(() => {
    if (element.clientWidth !== width) redraw();
    width = element.clientWidth;
  }).observe(element);
  onPaper(draw);
  return redraw;
}

/** A list of choices of which one holds: `choices` is `[[value, label], …]`. */
export function choice(label, choices, change) {
  const select = build("select", { change: () => change(select.value) });
  select.append(...choices.map(([value, text]) => build("option", { value }, text)));
  return build("label", { class: "choice" }, label, select);
}

/** A button; `more` are further attributes. */
export function button(text, click, more = {}) {
  return build("button", { type: "button", click, ...more }, text);
}

/** A little text next to the pointer. */
export function tooltip(host) {
  const box = build("div", { class: "tip", role: "status", hidden: true });
  host.append(box);
  return {
    hide: () => (box.hidden = true),
    /** Shows lines of text near a point of the host, in CSS pixels. */
    show(lines, x, y) {
      box.replaceChildren(...lines.filter(Boolean).map((line) => build("div", {}, line)));
      box.hidden = false;
      const room = Math.max(0, host.clientWidth - box.offsetWidth - 4);
      const left = x + 14 > room ? x - box.offsetWidth - 10 : x + 14;
      box.style.left = `${Math.max(0, Math.min(left, room))}px`;
      box.style.top = `${y + 14}px`;
    },
  };
}

/** How many rows a table has at most. */
const MOST_ROWS = 200;

/** A table of texts and elements: `{ caption, heads, rows }`. */
export function table({ caption, heads, rows }) {
  const more = rows.length > MOST_ROWS ? ` (the first ${MOST_ROWS} of ${rows.length})` : "";
  const cells = (row) => build("tr", {}, ...row.map((cell) => build("td", {}, cell)));
  return build(
    "div",
    { class: "scroll" },
    build(
      "table",
      {},
      build("caption", {}, caption + more),
      build("thead", {}, build("tr", {}, ...heads.map((head) => build("th", { scope: "col" }, head)))),
      build("tbody", {}, ...rows.slice(0, MOST_ROWS).map(cells)),
    ),
  );
}

/** What a picture shows as a table, for those who want the very numbers: `{ box, refresh }`. It is made while it is open. */
export function tableOnDemand(summary, read) {
  const refresh = () => box.open && box.replaceChildren(box.firstChild, table(read()));
  const box = build("details", { class: "numbers", toggle: () => refresh() }, build("summary", {}, summary));
  return { box, refresh };
}
