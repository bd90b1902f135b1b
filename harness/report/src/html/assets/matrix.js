// A matrix of which nodes had which values at the end of the run. Missing values have the highest
// rank, so merging columns never hides them.

import { quantile, upperBound } from "./bins.js";
import { legend } from "./canvas.js";
import { buildFigure } from "./chart.js";
import { followValue } from "./navigation.js";
import { cellGrid, drawCell } from "./grid.js";
import { computeReach } from "./reach.js";
import { pluralize, formatDuration, formatTime } from "./text.js";
import { view } from "./view.js";
import { valueText, endpointName } from "./labels.js";

/** The states of a cell. When cells are merged, the one with the highest rank is shown. */
export const CELLS = {
  present: { rank: 0, text: "present in the final read" },
  noRead: { rank: 1, marker: "slash", text: "this node has no final read" },
  unseen: { rank: 2, marker: "dot", text: "no delivery was recorded" },
  allowed: { rank: 3, marker: "cross", text: "missing, which is allowed because its operation failed or is indeterminate" },
  missing: { rank: 4, marker: "cross", shade: "--bad", text: "MISSING from the final read" },
};

/** Returns the entry of `CELLS` for a node and a value. */
export function cellState(run, node, value) {
  const { finalReads, values } = run.propagation;
  const { nodes, delays } = computeReach(run);
  if (!finalReads) return Number.isNaN(delays[value * nodes + node]) ? CELLS.unseen : CELLS.present;
  const state = finalReads.status(value, node);
  if (state > 0) return state === 1 ? CELLS.present : CELLS.noRead;
  return Number.isNaN(values.acked[value]) || values.failed[value] ? CELLS.allowed : CELLS.missing;
}

/** Appends the matrix to `container`. */
export function mountMatrix(run, container) {
  const { values, finalReads } = run.propagation;
  const { nodes, delays } = computeReach(run);
  const times = delays.filter((time) => !Number.isNaN(time)).sort();
  // Shade the values that are present by the quintile of their arrival time.
  const bounds = [0.2, 0.4, 0.6, 0.8].map((q) => quantile(times, q));
  const cells = Array.from({ length: nodes }, (_, node) => Array.from({ length: values.count }, (_unused, value) => cellState(run, node, value)));
  const missing = Array.from(values.acked, (_, value) => value).filter((value) => cells.some((row) => row[value] === CELLS.missing));
  // Shade only if no value is missing, because dark shades would distract from the missing values.
  const isShaded = times.length > 0 && missing.length === 0;
  const shaded = (cell, delay) => (cell === CELLS.present ? { rank: 0, shade: isShaded && delay > 0 ? upperBound(bounds, delay - 1) : 0 } : { ...cell, text: "" });
  const sample = (cell, delay) => (context) => drawCell(context, shaded(cell, delay), { x: 8, y: 0, width: 14, height: 14 });
  const occurs = Object.values(CELLS).filter((cell) => cell.rank > 0 && cells.some((row) => row.includes(cell)));
  const entries = occurs.map((cell) => [cell.text, sample(cell)]);
  if (!isShaded) entries.unshift([CELLS.present.text, sample(CELLS.present, 0)]);
  else entries.unshift([bounds[0] > 0 ? `arrived within ${formatDuration(bounds[0])}` : "arrived immediately", sample(CELLS.present, 0)], [`later than ${formatDuration(bounds[3])}`, sample(CELLS.present, Infinity)]);
  const { figure, note } = buildFigure("Values on each node", "select a cell to follow its value", legend(entries));
  container.append(figure);
  note.textContent = finalReads ? (missing.length > 0 ? `${pluralize(missing.length, "acknowledged value")} missing` : "no acknowledged value is missing") : "no final reads: derived from messages only";
  note.classList.toggle("bad", missing.length > 0);
  const names = Array.from({ length: nodes }, (_, node) => endpointName(run, node));
  const pick = (node, value) => followValue(run, value, node);
  const grid = cellGrid(figure, "Values on each node", () => ({
    rows: names,
    columns: values.count,
    name: (value) => valueText(run, value),
    maxCellWidth: 44,
    cell: (node, value) => shaded(cells[node][value], delays[value * nodes + node]),
    lines(node, value) {
      const delay = delays[value * nodes + node];
      const acked = values.acked[value];
      const completion = Number.isNaN(acked) ? "never acknowledged" : `acknowledged at ${formatTime(acked)}`;
      return [
        `${valueText(run, value)} at ${names[node]}: ${cells[node][value].text}`,
        Number.isNaN(delay) ? "no delivery was recorded" : `arrived ${formatDuration(delay)} after the invocation`,
        `invoked at ${formatTime(values.invoked[value])}, ${values.failed[value] ? "and the operation failed" : completion}`,
      ];
    },
    pick,
  }));
  // Move the cursor to a value that is selected in another tab.
  const moveToSelection = () => {
    const { value, node } = view.selection;
    if (value >= 0) grid.moveTo(Math.min(Math.max(0, node), nodes - 1), value);
  };
  view.on("select", moveToSelection);
  moveToSelection();
}
