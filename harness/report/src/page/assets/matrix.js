// Which node had which element in the end. What is missing is the evidence: no neighbour hides it.

import { quantileOf, upperBound } from "./bins.js";
import { legend } from "./canvas.js";
import { figureOf } from "./chart.js";
import { followElement } from "./focus.js";
import { cellGrid, drawCell } from "./grid.js";
import { reachOf } from "./reach.js";
import { countOf, formatDuration, formatTime } from "./text.js";
import { view } from "./view.js";
import { elementText, endName } from "./words.js";

/** What a cell may say. Where cells are drawn as one, the highest rank is seen. */
export const CELLS = {
  shown: { rank: 0, text: "shown in the final read" },
  noRead: { rank: 1, sign: "slash", text: "no final read of this node" },
  unseen: { rank: 2, sign: "dot", text: "not seen to arrive in the messages" },
  allowed: { rank: 3, sign: "cross", text: "missing, but never acknowledged: allowed" },
  missing: { rank: 4, sign: "cross", shade: "--bad", text: "MISSING from the final read" },
};

/** What the cell of a node and an element says. Pure. */
export function cellOf(run, node, element) {
  const { shown, elements } = run.spread;
  const { nodes, after } = reachOf(run);
  if (!shown) return Number.isNaN(after[element * nodes + node]) ? CELLS.unseen : CELLS.shown;
  const state = shown.at(element, node);
  if (state > 0) return state === 1 ? CELLS.shown : CELLS.noRead;
  return Number.isNaN(elements.acked[element]) || elements.failed[element] ? CELLS.allowed : CELLS.missing;
}

/** Puts the matrix into `container`. */
export function mountMatrix(run, container) {
  const { elements, shown } = run.spread;
  const { nodes, after } = reachOf(run);
  const times = after.filter((time) => !Number.isNaN(time)).sort();
  // Shown ones are shaded by the time of their arrival, a fifth of them each.
  const bounds = [0.2, 0.4, 0.6, 0.8].map((q) => quantileOf(times, q));
  const cells = Array.from({ length: nodes }, (_, node) => Array.from({ length: elements.count }, (_, element) => cellOf(run, node, element)));
  const shaded = (cell, took) => (cell === CELLS.shown ? { rank: 0, shade: took > 0 ? upperBound(bounds, took - 1) : 0 } : { ...cell, text: "" });
  const missing = Array.from(elements.acked, (_, element) => element).filter((element) => cells.some((row) => row[element] === CELLS.missing));
  const sample = (cell, took) => (context) => drawCell(context, shaded(cell, took), { x: 8, y: 0, width: 14, height: 14 });
  const occurs = Object.values(CELLS).filter((cell) => cell.rank > 0 && cells.some((row) => row.includes(cell)));
  const signs = occurs.map((cell) => [cell.text, sample(cell)]);
  if (times.length > 0) signs.unshift([bounds[0] > 0 ? `arrived within ${formatDuration(bounds[0])}` : "arrived at once", sample(CELLS.shown, 0)], [`later than ${formatDuration(bounds[3])}`, sample(CELLS.shown, Infinity)]);
  const { figure, note } = figureOf("Nodes by messages, in the end", `${countOf(nodes, "node")} × ${countOf(elements.count, "message")}, by time`, legend(signs));
  container.append(figure);
  note.textContent = shown ? (missing.length > 0 ? `${countOf(missing.length, "message")} missing somewhere, though acknowledged` : "nothing that was acknowledged is missing") : "no final reads: told from messages alone";
  note.classList.toggle("bad", missing.length > 0);
  const names = Array.from({ length: nodes }, (_, node) => endName(run, node));
  const pick = (node, element) => followElement(run, element, node);
  const grid = cellGrid(figure, "Nodes by messages", () => ({
    rows: names,
    columns: elements.count,
    widest: 18,
    cell: (node, element) => shaded(cells[node][element], after[element * nodes + node]),
    lines(node, element) {
      const took = after[element * nodes + node];
      const acked = elements.acked[element];
      return [
        `${elementText(run, element)} at ${names[node]}: ${cells[node][element].text}`,
        Number.isNaN(took) ? "no arrival seen in the messages" : `arrived ${formatDuration(took)} after the invocation`,
        `given at ${formatTime(elements.invoked[element])}, ${Number.isNaN(acked) ? "never acknowledged" : `acknowledged at ${formatTime(acked)}`}`,
      ];
    },
    pick,
  }));
  // What is chosen elsewhere is pointed out here.
  view.on("select", () => {
    const { element, node } = view.selection;
    if (element >= 0) grid.moveTo(Math.min(Math.max(0, node), nodes - 1), element);
  });
}
