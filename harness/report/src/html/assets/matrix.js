// A matrix of the checker's decision for each value on each node. Wrong states have the highest
// ranks, so merging columns never hides them.

import { legend } from "./canvas.js";
import { buildFigure } from "./chart.js";
import { followValue } from "./navigation.js";
import { cellGrid, drawCell } from "./grid.js";
import { build } from "./dom.js";
import { firstDelivery, hasPaths } from "./path.js";
import { pluralize, formatDuration } from "./text.js";
import { view } from "./view.js";
import { describeRequest, valueText, endpointName } from "./labels.js";

/** The states of a cell. When cells are merged, the one with the highest rank is shown. */
export const CELLS = {
  notRequired: { rank: 0, text: "not required on this node" },
  present: { rank: 1, shade: 1, text: "present in the node's last read" },
  notChecked: { rank: 2, marker: "slash", text: "not checked" },
  lapsed: { rank: 3, marker: "slash", shade: "--bad", text: "MISSING from a read during the run" },
  wronglyPresent: { rank: 4, marker: "dot", shade: "--bad", text: "returned WRONGLY or more than once" },
  missing: { rank: 5, marker: "cross", shade: "--bad", text: "MISSING from the final read" },
};

/** Returns the entry of `CELLS` for a node and a value. */
export const cellState = (run, node, value) => CELLS[run.propagation.values.presence(value, node)];

/** Appends the matrix to `container`. */
export function mountMatrix(run, container) {
  const { values, doubt } = run.propagation;
  const nodes = run.uptimes.length;
  const states = new Set();
  const missing = new Set();
  for (let node = 0; node < nodes; node += 1) {
    for (let value = 0; value < values.count; value += 1) {
      const state = cellState(run, node, value);
      states.add(state);
      if (state === CELLS.missing) missing.add(value);
    }
  }

  const occurring = Object.values(CELLS).filter((cell) => states.has(cell));
  const sample = (cell) => (context) => drawCell(context, { ...cell, text: "" }, { x: 8, y: 0, width: 14, height: 14 });
  const hint = hasPaths(run) ? "select a cell to follow its value" : "according to the reads";
  const { figure, note } = buildFigure("Values on each node", hint, legend(occurring.map((cell) => [cell.text, sample(cell)])));
  container.append(figure);
  if (doubt) container.append(build("p", { class: "note" }, `The routes of the values are not shown, because ${doubt}.`));

  const isWrong = occurring.some((cell) => cell.shade === "--bad");
  if (missing.size > 0) note.textContent = `${pluralize(missing.size, "value")} missing`;
  else if (isWrong) note.textContent = "some reads were wrong";
  else note.textContent = states.has(CELLS.notChecked) ? "no value is known to be missing" : "no value is missing";
  note.classList.toggle("bad", isWrong);

  const names = Array.from({ length: nodes }, (_, node) => endpointName(run, node));
  const pick = (node, value) => followValue(run, value, node);
  const grid = cellGrid(figure, "Values on each node", () => ({
    rows: names,
    columns: values.count,
    name: (value) => valueText(run, value),
    maxCellWidth: 44,
    cell: (node, value) => ({ ...cellState(run, node, value), text: "" }),
    lines(node, value) {
      const delay = firstDelivery(run, value, node) - values.invoked[value];
      return [
        `${valueText(run, value)} at ${names[node]}: ${cellState(run, node, value).text}`,
        Number.isNaN(delay) ? null : `first delivered ${formatDuration(delay)} after the invocation`,
        describeRequest(run, value),
      ].filter(Boolean);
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
