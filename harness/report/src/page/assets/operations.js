// What clients did: a bar from invocation to completion for each operation.
//
//   n0  ├─0─┤ ├────────0────────┤  ├─5─┤      A line is a client of a node. When an operation stays
//   n1  ├─1─┤   ├─1─┤                         without an answer (info), its client retires, and
//   n2    ├──────2──────┤                     another goes on in its line.

import { lowerBound } from "./bins.js";
import { canvasFont, color, hatch, legend, seriesColor, strokeCross, strokeLine, write } from "./canvas.js";
import { figureOf } from "./chart.js";
import { build, button } from "./elements.js";
import { chooseOperation } from "./focus.js";
import { countOf, formatDuration, formatTime, visible } from "./text.js";
import { LEFT, spanIn, timeline } from "./timeline.js";
import { view } from "./view.js";
import { endName } from "./words.js";

/** Outcomes by number. */
export const OUTCOMES = ["ok", "fail", "info", "pending"];
const OUTCOME_COLORS = [null, "--bad", "--doubt", "--quiet"];

/** When an operation ended; a pending one goes on until the end of the run. */
const endOf = ({ operations, end }, one) => (Number.isNaN(operations.completed[one]) ? end : operations.completed[one]);

/** Where an operation is on a timeline: `{ x, width }`. */
export function spanOfOperation(frame, one) {
  return spanIn(frame, { from: frame.run.operations.invoked[one], to: endOf(frame.run, one) });
}

/** Draws an operation: ok is full, fail is crossed, info hatched, and pending empty. */
export function drawOperation(context, run, one, { x, y, width, height }) {
  const { outcome, fIndex, f } = run.operations;
  const number = outcome[one];
  drawBar(context, { x, y, width, height }, number, OUTCOME_COLORS[number] ?? seriesColor(fIndex[one]));
  if (view.selection.operation === one) {
    context.strokeStyle = color("--ink");
    context.lineWidth = 2;
    context.strokeRect(x - 2, y - 2, width + 4, height + 4);
  }
  context.font = canvasFont(10);
  const text = visible(f[fIndex[one]], 20);
  if (height < 8 || width < context.measureText(text).width + 10) return;
  write(context, text, Math.max(x, LEFT) + 4, y + height / 2 + 0.5, { color: number === 0 ? "--paper" : "--ink", font: canvasFont(10) });
}

function drawBar(context, { x, y, width, height }, outcome, name) {
  context.fillStyle = context.strokeStyle = color(name);
  context.lineWidth = 1.2;
  if (outcome === 0 || width < 4) context.fillRect(x, y, width, height);
  else context.strokeRect(x, y, width, height);
  if (outcome === 1) strokeCross(context, x + width, y + height / 2, Math.min(3, height / 2));
  if (outcome !== 2) return;
  context.fillStyle = hatch(context, "rising", name);
  context.fillRect(x, y, width, height);
}

/** What the bars mean, as far as they occur in the run: for a legend. */
export function operationSamples(run) {
  const { f, outcome } = run.operations;
  const sample = (number, name) => (context) => drawBar(context, { x: 4, y: 3, width: 20, height: 8 }, number, name);
  const words = ["", "failed: it did not happen", "info: nobody knows whether it happened", "pending: no answer until the end"];
  const occurs = [1, 2, 3].filter((number) => outcome.includes(number));
  return [
    ...f.map((name, i) => [visible(name, 30), sample(0, seriesColor(i))]),
    ...occurs.map((number) => [words[number], sample(number, OUTCOME_COLORS[number])]),
  ];
}

/** What there is to say about an operation, line by line. */
export function operationLines(run, one) {
  const { outcome, invoked, completed, node, client, f, fIndex, input, output, error, recovery } = run.operations;
  const has = (text) => text && text !== "null";
  const took = outcome[one] === 3 ? "no answer until the end" : `took ${formatDuration(completed[one] - invoked[one])}`;
  return [
    `${visible(f[fIndex[one]], 40)}${has(input(one)) ? ` ${visible(input(one), 120)}` : ""}: ${OUTCOMES[outcome[one]]}`,
    `${endName(run, client[one])} at ${endName(run, node[one])}, ${formatTime(invoked[one])}, ${took}`,
    has(output(one)) && output(one) !== input(one) ? `result: ${visible(output(one), 200)}` : null,
    has(error(one)) ? `error: ${visible(error(one), 200)}` : null,
    recovery[one] ? "part of the recovery at the end" : null,
  ].filter(Boolean);
}

/** The lines of the timeline, by node: `{ node, rows, begin }`; the operations of a line are in order and do not overlap. */
export function linesOf(run) {
  const { operations } = run;
  const clients = new Map();
  for (let one = 0; one < operations.count; one += 1) {
    const client = operations.process[one];
    if (clients.has(client)) clients.get(client).push(one);
    else clients.set(client, [one]);
  }
  const nodeOf = (rows) => operations.node[rows[0]];
  const lines = [];
  for (const rows of [...clients.values()].sort((a, b) => nodeOf(a) - nodeOf(b) || a[0] - b[0])) {
    const isFree = (line) => line.node === nodeOf(rows) && endOf(run, line.rows.at(-1)) <= operations.invoked[rows[0]];
    const line = lines.find(isFree);
    if (line) line.rows.push(...rows);
    else lines.push({ node: nodeOf(rows), rows });
  }
  return lines.map((line) => ({ ...line, begin: Float64Array.from(line.rows, (one) => operations.invoked[one]) }));
}

/** Puts the timeline of operations into `container`. */
export function mountOperations(run, container) {
  const { operations } = run;
  const lines = linesOf(run);
  const height = Math.max(1, Math.min(18, Math.floor(480 / lines.length)));
  const said = build("p", { class: "said", role: "status" });
  const { figure } = figureOf("Timeline", `${countOf(operations.count, "operation")}, a line for each client, by node`, legend(operationSamples(run)));
  const next = (by) => {
    const { operation } = view.selection;
    const line = lines.find((one) => one.rows.includes(operation)) ?? lines[0];
    const row = line.rows[line.rows.indexOf(operation) + by];
    if (row !== undefined) chooseOperation(run, row);
  };
  const troubles = Array.from(operations.outcome, (outcome, one) => (outcome > 0 ? one : -1)).filter((one) => one >= 0);
  const nextTrouble = () => chooseOperation(run, troubles.find((one) => one > view.selection.operation) ?? troubles[0]);
  if (troubles.length > 0) figure.append(button("next that was not ok", nextTrouble));
  container.append(figure);
  timeline(run, figure, {
    label: "Operations over time. Left and right go from operation to operation of the chosen client",
    height: () => lines.length * height,
    paint(context, frame) {
      lines.forEach((line, i) => drawLineOf(context, frame, line, frame.top + i * height, height));
    },
    margin(context, { left, top }) {
      lines.forEach(({ node }, i) => {
        if (lines[i - 1]?.node === node) return;
        const y = top + i * height;
        context.strokeStyle = color("--grid");
        strokeLine(context, [0, y], [left, y]);
        write(context, endName(run, node).slice(0, 9), left - 8, y + Math.max(height, 12) / 2, { align: "right" });
      });
    },
    at(x, y, frame) {
      const line = lines[Math.floor((y - frame.top) / height)];
      const one = line && operationAt(frame, line, x);
      return one === undefined ? null : { lines: operationLines(run, one), pick: () => chooseOperation(run, one) };
    },
    keys: { ArrowLeft: () => next(-1), ArrowRight: () => next(1) },
  });
  figure.append(said);
  view.on("select", () => {
    const { operation } = view.selection;
    said.textContent = operation >= 0 ? operationLines(run, operation).join(" · ") : "";
  });
}

/** The operations of a line that touch the window. */
function rowsWithin({ from, to }, { rows, begin }) {
  return rows.slice(Math.max(0, lowerBound(begin, from) - 1), lowerBound(begin, to));
}

function drawLineOf(context, frame, line, y, height) {
  let last = -1;
  for (const one of rowsWithin(frame, line)) {
    const span = spanOfOperation(frame, one);
    // Of those that share a pixel one is enough, if all went well.
    const pixel = span && Math.floor(span.x);
    if (!span || (span.width < 2 && pixel === last && frame.run.operations.outcome[one] === 0)) continue;
    last = pixel;
    drawOperation(context, frame.run, one, { ...span, y: y + 1, height: Math.max(1, height - 3) });
  }
}

function operationAt(frame, line, x) {
  return rowsWithin(frame, line).findLast((one) => {
    const span = spanOfOperation(frame, one);
    return span && x >= span.x - 4 && x <= span.x + span.width + 4;
  });
}
