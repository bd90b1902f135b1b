// Who sent how much to whom within the window.

import { lowerBound, quantileOf, upperBound } from "./bins.js";
import { figureOf } from "./chart.js";
import { build, choice } from "./elements.js";
import { cellGrid } from "./grid.js";
import { countOf, formatBytes, formatCount, formatDuration, formatShare, formatTime } from "./text.js";
import { view } from "./view.js";
import { endName } from "./words.js";

/** What can be shown of a link: its name, its value, and how that reads. */
const MEASURES = {
  messages: ["messages", (link) => link.messages, formatCount],
  dropped: ["share dropped", (link) => link.dropped / link.messages, formatShare],
  bytes: ["bytes", (link) => link.bytes, formatBytes],
  median: ["median time to delivery", (link) => quantileOf(Float64Array.from(link.took).sort(), 0.5), formatDuration],
};

/** The links that had messages within a window, by `src * ends + dest`: `{ messages, dropped, bytes, took }`. Pure. */
export function linksWithin({ messages, ends }, { from, to }) {
  const { src, dest, sent, ended, size, fate } = messages;
  const links = new Map();
  const last = upperBound(sent, to);
  for (let row = lowerBound(sent, from); row < last; row += 1) {
    const key = src[row] * ends.length + dest[row];
    if (!links.has(key)) links.set(key, { messages: 0, dropped: 0, bytes: 0, took: [] });
    const link = links.get(key);
    link.messages += 1;
    link.bytes += size[row];
    if (fate[row] === 2) link.dropped += 1;
    if (fate[row] === 0) link.took.push(ended[row] - sent[row]);
  }
  return links;
}

/** Puts the map of links into `container`. */
export function mountLinks(run, container) {
  const all = run.ends.map((_, end) => end);
  let measure = MEASURES.messages;
  let withClients = false;
  const change = (act) => (value) => {
    act(value);
    grid.redraw();
  };
  const clients = build("input", { type: "checkbox", change: change(() => (withClients = clients.checked)) });
  const measures = Object.entries(MEASURES).map(([name, [label]]) => [name, label]);
  const controls = build(
    "div",
    { class: "controls" },
    choice("show", measures, change((name) => (measure = MEASURES[name]))),
    build("label", { class: "choice" }, clients, "with clients"),
  );
  const { figure, note } = figureOf("Messages by link", "from rows to columns", controls);
  container.append(figure);
  const grid = cellGrid(figure, "Messages by link: senders are rows, receivers are columns", () => {
    const links = linksWithin(run, view.window);
    const ends = all.filter((end) => run.ends[end].role === "node" || (withClients && run.ends[end].role !== "node"));
    const linkOf = (row, column) => links.get(ends[row] * all.length + ends[column]);
    const [, read, format] = measure;
    const valueOf = (link) => (link ? read(link) : NaN);
    const most = Math.max(...ends.flatMap((_, row) => ends.map((_, column) => valueOf(linkOf(row, column)) || 0)));
    const names = ends.map((end) => endName(run, end));
    note.textContent = `${formatTime(view.window.from)} to ${formatTime(view.window.to)}`;
    return {
      rows: names,
      columns: ends.length,
      names,
      widest: 64,
      cell(row, column) {
        const value = valueOf(linkOf(row, column));
        if (!(value > 0)) return { rank: -1, text: value === 0 ? "0" : "" };
        return { rank: value, shade: Math.min(4, Math.floor(Math.sqrt(value / most) * 5)), text: format(value) };
      },
      lines(row, column) {
        const link = linkOf(row, column);
        const about = link ? measures.map(([name, label]) => `${label}: ${MEASURES[name][2](MEASURES[name][1](link))}`) : ["no messages"];
        return [`${names[row]} → ${names[column]}`, ...about];
      },
      pick: (row) => view.select({ node: ends[row] }),
    };
  });
  view.on("window", grid.redraw);
}
