// DOM construction helpers and lazy drawing.
//
// Text is only ever inserted as text nodes, so node output cannot become markup.

import { onPrint } from "./canvas.js";

/** Creates an HTML element. An attribute whose value is a function becomes an event listener. */
export function build(tag, attributes = {}, ...children) {
  return populate(document.createElement(tag), attributes, children);
}

/** Creates an SVG element. See `build`. */
export function buildSvg(tag, attributes = {}, ...children) {
  return populate(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

function populate(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name, value);
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value != null) element.setAttribute(name, String(value));
  }
  element.append(...children.filter((child) => child != null));
  return element;
}

/** If drawing takes longer than this many milliseconds, redraws are debounced. */
const SLOW_DRAW_MS = 60;

/**
 * Calls `draw` when `element` is stale and near the viewport, at most once per frame, and always
 * before printing. Returns a function that marks the element as stale.
 */
export function drawLazily(element, draw) {
  // The first draw is slower than later ones, so its cost is ignored.
  let [near, stale, scheduled, cost, width] = [false, true, 0, -1, -1];
  const run = () => {
    scheduled = 0;
    if (!near || !stale) return;
    stale = false;
    const start = performance.now();
    draw();
    cost = cost < 0 ? 0 : performance.now() - start;
  };
  const schedule = () => {
    if (!near || !stale) return;
    if (cost > SLOW_DRAW_MS) {
      clearTimeout(scheduled);
      scheduled = setTimeout(run, 120);
    } else {
      scheduled ||= requestAnimationFrame(run);
    }
  };
  const redraw = () => {
    stale = true;
    schedule();
  };
  const onIntersection = (entries) => {
    near = entries[entries.length - 1].isIntersecting;
    schedule();
  };
  new IntersectionObserver(onIntersection, { rootMargin: "400px" }).observe(element);
  new ResizeObserver(() => {
    if (element.clientWidth !== width) redraw();
    width = element.clientWidth;
  }).observe(element);
  onPrint(draw);
  return redraw;
}

/** Builds a labeled `<select>`. `choices` is `[[value, label], …]`. */
export function dropdown(label, choices, change) {
  const select = build("select", { change: () => change(select.value) });
  select.append(...choices.map(([value, text]) => build("option", { value }, text)));
  return build("label", { class: "field" }, label, select);
}

/** Builds a button. */
export function button(text, click, attributes = {}) {
  return build("button", { type: "button", click, ...attributes }, text);
}

/** Adds a tooltip to `host`. Returns `{ show, hide }`. */
export function tooltip(host) {
  const box = build("div", { class: "tooltip", role: "status", hidden: true });
  host.append(box);
  return {
    hide: () => (box.hidden = true),
    /** Shows lines of text near a point of the host, given in CSS pixels. */
    show(lines, x, y) {
      box.replaceChildren(...lines.filter(Boolean).map((line) => build("div", {}, line)));
      box.hidden = false;
      const maxLeft = Math.max(0, host.clientWidth - box.offsetWidth - 4);
      const left = x + 14 > maxLeft ? x - box.offsetWidth - 10 : x + 14;
      box.style.left = `${Math.max(0, Math.min(left, maxLeft))}px`;
      box.style.top = `${y + 14}px`;
    },
  };
}

/** Maximum number of rows in a table. */
const MAX_ROWS = 200;

/** Builds a table. Each cell is a string or an element. */
export function table({ caption, headers, rows }) {
  const more = rows.length > MAX_ROWS ? ` (first ${MAX_ROWS} of ${rows.length})` : "";
  const cells = (row) => build("tr", {}, ...row.map((cell) => build("td", {}, cell)));
  return build(
    "div",
    { class: "scroll" },
    build(
      "table",
      {},
      build("caption", {}, caption + more),
      build("thead", {}, build("tr", {}, ...headers.map((header) => build("th", { scope: "col" }, header)))),
      build("tbody", {}, ...rows.slice(0, MAX_ROWS).map(cells)),
    ),
  );
}

/**
 * Builds a collapsible table with the exact numbers behind a chart. Returns `{ box, refresh }`.
 * `read` returns the argument of `table`, and is called only while the table is open.
 */
export function lazyTable(summary, read) {
  const refresh = () => box.open && box.replaceChildren(box.firstChild, table(read()));
  const box = build("details", { class: "data-table", toggle: () => refresh() }, build("summary", {}, summary));
  return { box, refresh };
}
