// A chart of the time that each value took to reach all nodes, and a table of the slowest values.

import { chart } from "./chart.js";
import { build, button, drawLazily, table } from "./dom.js";
import { followValue } from "./navigation.js";
import { nodesWith } from "./path.js";
import { formatDuration, formatTime, escapeText } from "./text.js";
import { view } from "./view.js";
import { valueText, endpointName } from "./labels.js";

const SLOWEST_COUNT = 5;

/** Appends the propagation chart and table to `container`. */
export function mountPropagation(run, container) {
  const { values, ambiguous, carriers, recipients, timing } = run.propagation;
  const isMissing = (value) => nodesWith(run, value, "missing").length > 0;
  const timeToAll = values.timeToAll.map((time, value) => (Number.isNaN(time) && isMissing(value) ? Infinity : time));
  // Skip the values that have no time and are not missing either, such as rejected ones.
  const delivered = Uint32Array.from(timeToAll.keys()).filter((value) => !Number.isNaN(timeToAll[value]));
  const outcome = (value) => (timeToAll[value] === Infinity ? `missing on ${lackingNodes(run, value)}` : formatDuration(timeToAll[value]));
  const fields = carriers.map((field) => escapeText(field, 60)).join(", ") || "(none found)";
  const inWindow = () => delivered.filter((value) => values.invoked[value] >= view.charts.window.from && values.invoked[value] <= view.charts.window.to);
  chart(run, container, {
    title: `Time to reach ${recipients}`,
    unit: "until a message delivers it, per value",
    format: formatDuration,
    log: true,
    height: 180,
    series: [{ label: `reached ${recipients}`, color: "--n0", marker: "dot" }, ...(timeToAll.includes(Infinity) ? [{ label: "missing on some nodes", color: "--bad", marker: "cross" }] : [])],
    points: {
      times: Float64Array.from(delivered, (value) => values.invoked[value]),
      value: Float64Array.from(delivered, (value) => timeToAll[value]),
      kind: Uint8Array.from(delivered, (value) => (timeToAll[value] === Infinity ? 1 : 0)),
      lines: (i) => [`${valueText(run, delivered[i])}, invoked at ${formatTime(values.invoked[delivered[i]])}`, outcome(delivered[i])],
      pick: (i) => followValue(run, delivered[i]),
    },
    read: () => ({ x: [], columns: [], note: `in the whole run, ${timing}` }),
  });
  const host = build("div", { class: "slowest" });
  container.append(host);
  if (ambiguous) container.append(build("p", { class: "note" }, `Propagation is inferred from these message fields: ${fields}. A value that appears in them for another reason is also counted.`));
  const fill = () => {
    const slowest = Array.from(inWindow()).sort((a, b) => timeToAll[b] - timeToAll[a] || a - b).slice(0, SLOWEST_COUNT);
    const row = (value) => [
      button(valueText(run, value), () => followValue(run, value), { class: "link" }),
      formatTime(values.invoked[value]),
      outcome(value),
    ];
    const headers = ["value", "invoked at", `time to reach ${recipients}`];
    host.replaceChildren(table({ caption: "Slowest values", headers, rows: slowest.map(row) }));
  };
  fill();
  view.on("charts", drawLazily(host, fill));
}

/** Formats the list of nodes on which a value is missing. */
function lackingNodes(run, value) {
  const missed = nodesWith(run, value, "missing");
  const more = missed.length > 8 ? ` and ${missed.length - 8} more` : "";
  return missed.slice(0, 8).map((node) => endpointName(run, node)).join(", ") + more;
}
