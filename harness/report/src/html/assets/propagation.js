// A chart of the time that each value took to reach all nodes, and a table of the slowest values.

import { quantile } from "./bins.js";
import { chart } from "./chart.js";
import { build, button, drawLazily, table } from "./dom.js";
import { followValue } from "./navigation.js";
import { computeReach } from "./reach.js";
import { formatCount, formatDuration, formatTime, escapeText } from "./text.js";
import { view } from "./view.js";
import { valueText, endpointName } from "./labels.js";

const SLOWEST_COUNT = 5;

/** Appends the propagation chart and table to `container`. */
export function mountPropagation(run, container) {
  const { values, ambiguous, carriers } = run.propagation;
  const { reached, timeToAll } = computeReach(run);
  // Skip values that reached no node, for example because the client's request was dropped.
  const delivered = Uint32Array.from(reached, (_, value) => value).filter((value) => reached[value] > 0);
  const fields = carriers.map((field) => escapeText(field, 60)).join(", ") || "(none found)";
  const inWindow = () => delivered.filter((value) => values.invoked[value] >= view.charts.window.from && values.invoked[value] <= view.charts.window.to);
  chart(run, container, {
    title: "Time to reach all nodes",
    unit: "until a message delivers it, per value",
    format: formatDuration,
    log: true,
    height: 180,
    series: [{ label: "reached all nodes", color: "--n0", marker: "dot" }, { label: "missed some nodes", color: "--bad", marker: "cross" }],
    points: {
      times: Float64Array.from(delivered, (value) => values.invoked[value]),
      value: Float64Array.from(delivered, (value) => timeToAll[value]),
      kind: Uint8Array.from(delivered, (value) => (timeToAll[value] === Infinity ? 1 : 0)),
      lines: (i) => valueLines(run, delivered[i]),
      pick: (i) => followValue(run, delivered[i]),
    },
    read: () => ({ x: [], columns: [], note: summarize(inWindow(), timeToAll) }),
  });
  const host = build("div", { class: "slowest" });
  container.append(host);
  if (ambiguous) container.append(build("p", { class: "note" }, `Propagation is inferred from these message fields: ${fields}. A value that appears in them for another reason is also counted.`));
  const fill = () => {
    const slowest = Array.from(inWindow()).sort((a, b) => reached[a] - reached[b] || timeToAll[b] - timeToAll[a] || a - b).slice(0, SLOWEST_COUNT);
    const row = (value) => [
      button(valueText(run, value), () => followValue(run, value), { class: "link" }),
      formatTime(values.invoked[value]),
      timeToAll[value] === Infinity ? `never reached ${unreachedNodes(run, value)}` : formatDuration(timeToAll[value]),
    ];
    const headers = ["value", "invoked at", "time to reach all nodes"];
    host.replaceChildren(table({ caption: "Slowest values", headers, rows: slowest.map(row) }));
  };
  fill();
  view.on("charts", drawLazily(host, fill));
}

function summarize(values, timeToAll) {
  const times = Float64Array.from(values, (value) => timeToAll[value]).sort();
  const incomplete = times.filter((time) => time === Infinity).length;
  const complete = times.subarray(0, times.length - incomplete);
  const parts = [];
  if (complete.length > 0) {
    const [median, slowest] = [0.5, 1].map((q) => formatDuration(quantile(complete, q)));
    parts.push(`${formatCount(complete.length)} reached all nodes (median ${median}, slowest ${slowest})`);
  }
  if (incomplete > 0) parts.push(`${formatCount(incomplete)} did not reach all nodes`);
  return parts.join("; ") || "no values in this window";
}

/** Formats the list of nodes that a value never reached. */
function unreachedNodes(run, value) {
  const { nodes, delays } = computeReach(run);
  const missed = Array.from({ length: nodes }, (_, node) => node).filter((node) => Number.isNaN(delays[value * nodes + node]));
  const more = missed.length > 8 ? ` and ${missed.length - 8} more` : "";
  return missed.slice(0, 8).map((node) => endpointName(run, node)).join(", ") + more;
}

function valueLines(run, value) {
  const { timeToAll } = computeReach(run);
  const text = `${valueText(run, value)}, invoked at ${formatTime(run.propagation.values.invoked[value])}`;
  return [text, timeToAll[value] === Infinity ? `never reached ${unreachedNodes(run, value)}` : `reached all nodes after ${formatDuration(timeToAll[value])}`];
}
