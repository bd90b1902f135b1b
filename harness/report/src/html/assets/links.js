// A heat map of the traffic between each pair of endpoints in the current window.

import { lowerBound, quantile, upperBound } from "./bins.js";
import { buildFigure } from "./chart.js";
import { build, dropdown } from "./dom.js";
import { cellGrid } from "./grid.js";
import { formatBytes, formatCount, formatDuration, formatPercent, formatTime } from "./text.js";
import { view } from "./view.js";
import { endpointName } from "./labels.js";

/** The selectable link metrics, as `[label, compute(link), format(value)]`. */
const LINK_METRICS = [
  ["messages", (link) => link.messages, formatCount],
  ["drop rate", (link) => link.dropped / link.messages, formatPercent],
  ["bytes", (link) => link.bytes, formatBytes],
  ["median time in transit", (link) => quantile(Float64Array.from(link.latencies).sort(), 0.5), formatDuration],
];

/** The roles whose messages count as being between nodes. */
const SERVER_ROLES = ["node", "service"];

/**
 * Returns `{ messages, dropped, bytes, latencies }` for each link on which a message was sent
 * within a window. The map's key is `src * endpoints.length + dest`.
 */
export function linksWithin({ messages, endpoints }, { from, to }) {
  const { src, dest, sent, endTime, size, outcome } = messages;
  const links = new Map();
  const last = upperBound(sent, to);
  for (let row = lowerBound(sent, from); row < last; row += 1) {
    const key = src[row] * endpoints.length + dest[row];
    if (!links.has(key)) links.set(key, { messages: 0, dropped: 0, bytes: 0, latencies: [] });
    const link = links.get(key);
    link.messages += 1;
    link.bytes += size[row];
    if (outcome[row] === 2) link.dropped += 1;
    if (outcome[row] === 0) link.latencies.push(endTime[row] - sent[row]);
  }
  return links;
}

/** Appends the heat map of links to `container`. */
export function mountLinks(run, container) {
  const all = run.endpoints.map((_, endpoint) => endpoint);
  const clients = build("input", { type: "checkbox", change: () => view.set({ linkClients: Number(clients.checked) }) });
  const metricField = dropdown("show", LINK_METRICS.map(([label], index) => [index, label]), (index) => view.set({ linkMetric: Number(index) }));
  const controls = build("div", { class: "controls" }, metricField, build("label", { class: "field" }, clients, "include clients"));
  const { figure, note } = buildFigure("Messages by link", "rows are senders, columns are receivers", controls);
  container.append(figure);
  const grid = cellGrid(figure, "Messages by link: senders are rows, receivers are columns", () => {
    const metric = view.settings.linkMetric < LINK_METRICS.length ? view.settings.linkMetric : 0;
    const withClients = view.settings.linkClients > 0;
    metricField.querySelector("select").value = metric;
    clients.checked = withClients;

    const links = linksWithin(run, view.charts.window);
    const endpoints = all.filter((endpoint) => withClients || SERVER_ROLES.includes(run.endpoints[endpoint].role));
    const linkAt = (row, column) => links.get(endpoints[row] * all.length + endpoints[column]);
    const [, read, format] = LINK_METRICS[metric];
    const metricValue = (link) => (link ? read(link) : NaN);
    const max = Math.max(...endpoints.flatMap((_sender, row) => endpoints.map((_, column) => metricValue(linkAt(row, column)) || 0)));
    const names = endpoints.map((endpoint) => endpointName(run, endpoint));
    note.textContent = `${formatTime(view.charts.window.from)} to ${formatTime(view.charts.window.to)}`;
    // State the highest value in the caption, because the cells of a large cluster have no room for
    // numbers.
    if (max > 0) note.textContent += `, highest: ${format(max)}`;
    return {
      rows: names,
      columns: endpoints.length,
      name: (column) => names[column],
      maxCellWidth: 64,
      cell(row, column) {
        const value = metricValue(linkAt(row, column));
        if (!(value > 0)) return { rank: -1, text: value === 0 ? "0" : "" };
        return { rank: value, shade: Math.min(4, Math.floor(Math.sqrt(value / max) * 5)), text: format(value) };
      },
      lines(row, column) {
        const link = linkAt(row, column);
        const details = link ? LINK_METRICS.map(([label, compute, formatValue]) => `${label}: ${formatValue(compute(link))}`) : ["no messages"];
        return [`${names[row]} → ${names[column]}`, ...details];
      },
      pick: (row) => view.select({ node: endpoints[row] }),
    };
  });
  for (const event of ["charts", "settings"]) view.on(event, grid.redraw);
}
