// How elements spread over the nodes: how long each took to reach all of them, and which were slowest.

import { quantileOf } from "./bins.js";
import { chart } from "./chart.js";
import { build, button, lazily, table } from "./elements.js";
import { followElement } from "./focus.js";
import { reachOf } from "./reach.js";
import { formatCount, formatDuration, formatTime, visible } from "./text.js";
import { view } from "./view.js";
import { elementText, endName } from "./words.js";

const SLOWEST = 10;

/** Puts the propagation of elements into `container`. */
export function mountPropagation(run, container) {
  const { elements, exact, carriers } = run.spread;
  const { nodes, reached, toAll } = reachOf(run);
  // What never got into a node, such as what a client could not hand over, has no path.
  const came = Uint32Array.from(reached, (_, element) => element).filter((element) => reached[element] > 0);
  const fields = carriers.map((one) => visible(one, 60)).join(", ") || "(none found)";
  if (!exact) container.append(build("p", { class: "about guess" }, `A guess: elements were looked for in the fields ${fields}. A value that stands there for another reason is counted too.`));
  const within = () => came.filter((element) => elements.invoked[element] >= view.window.from && elements.invoked[element] <= view.window.to);
  chart(run, container, {
    title: "Time to reach all nodes",
    unit: "of each message, by when a client gave it",
    format: formatDuration,
    log: true,
    height: 150,
    series: [{ label: "reached all", color: "--n0", sign: "dot" }, { label: "never reached some", color: "--bad", sign: "cross" }],
    points: {
      at: Float64Array.from(came, (element) => elements.invoked[element]),
      value: Float64Array.from(came, (element) => toAll[element]),
      kind: Uint8Array.from(came, (element) => (toAll[element] === Infinity ? 1 : 0)),
      lines: (i) => linesOfElement(run, came[i]),
      pick: (i) => followElement(run, came[i]),
    },
    read: () => ({ x: [], columns: [], note: summary(within(), toAll) }),
  });
  const host = build("div", { class: "slowest" });
  container.append(host);
  const fill = () => {
    const slowest = Array.from(within()).sort((a, b) => reached[a] - reached[b] || toAll[b] - toAll[a] || a - b).slice(0, SLOWEST);
    const row = (element) => [
      button(elementText(run, element), () => followElement(run, element), { class: "link" }),
      formatTime(elements.invoked[element]),
      `${reached[element]} of ${nodes}`,
      toAll[element] === Infinity ? "never" : formatDuration(toAll[element]),
      missedBy(run, element),
    ];
    const heads = ["message", "given at", "nodes reached", "time to all", "never reached"];
    host.replaceChildren(table({ caption: "Slowest of the window, those that did not get everywhere first", heads, rows: slowest.map(row) }));
  };
  fill();
  view.on("window", lazily(host, fill));
}

function summary(elements, toAll) {
  const times = Float64Array.from(elements, (element) => toAll[element]).sort();
  const never = times.filter((time) => time === Infinity).length;
  const of = (q) => (quantileOf(times, q) === Infinity ? "never" : formatDuration(quantileOf(times, q)));
  return `${formatCount(times.length)} in this window: median ${of(0.5)}, slowest ${of(1)}; ${formatCount(never)} did not reach all`;
}

/** The nodes that an element never reached. */
function missedBy(run, element) {
  const { nodes, after } = reachOf(run);
  const missed = Array.from({ length: nodes }, (_, node) => node).filter((node) => Number.isNaN(after[element * nodes + node]));
  const more = missed.length > 8 ? ` and ${missed.length - 8} more` : "";
  return missed.slice(0, 8).map((node) => endName(run, node)).join(", ") + more;
}

function linesOfElement(run, element) {
  const { toAll } = reachOf(run);
  const text = `${elementText(run, element)}, given at ${formatTime(run.spread.elements.invoked[element])}`;
  return [text, toAll[element] === Infinity ? `never reached ${missedBy(run, element)}` : `reached all nodes after ${formatDuration(toAll[element])}`];
}
