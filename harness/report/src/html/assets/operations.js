// The timeline of client operations, with one bar from invocation to completion for each.
//
//   n0  ├─0─┤ ├────────0────────┤  ├─5─┤      Each lane is one client of a node. After an
//   n1  ├─1─┤   ├─1─┤                         indeterminate (info) operation the process retires,
//   n2    ├──────2──────┤                     and a new process continues in the same lane.

import { lowerBound } from "./bins.js";
import { canvasFont, color, hatch, legend, seriesColor, strokeCross, strokeLine, drawText } from "./canvas.js";
import { buildFigure } from "./chart.js";
import { build, button } from "./dom.js";
import { selectOperation } from "./navigation.js";
import { pluralize, formatDuration, formatTime, escapeText, unescapeJson } from "./text.js";
import { leftMargin, visibleSpan, timeline } from "./timeline.js";
import { view } from "./view.js";
import { endpointName } from "./labels.js";

/** The names of operation outcomes, indexed by their code. */
export const OUTCOMES = ["ok", "fail", "info", "pending"];
const OUTCOME_COLORS = [null, "--bad", "--warn", "--muted"];

/** Returns the completion time of an operation, or the end of the run if it is pending. */
const operationEnd = ({ operations, end }, index) => (Number.isNaN(operations.completed[index]) ? end : operations.completed[index]);

/** Returns the horizontal extent of an operation as `{ x, width }`, or null if it is off screen. */
export function operationSpan(frame, index) {
  const { operations, events } = frame.run;
  const completion = events.operations.completed[index];
  return visibleSpan(frame, {
    from: operations.invoked[index],
    to: operationEnd(frame.run, index),
    fromEvent: events.operations.invoked[index],
    toEvent: Number.isNaN(completion) ? null : completion,
  });
}

/** Draws an operation: filled if ok, crossed if failed, hatched if info, and hollow if pending. */
export function drawOperation(context, run, index, { x, y, width, height }) {
  const { outcome, fIndex, f } = run.operations;
  const code = outcome[index];
  drawBar(context, { x, y, width, height }, code, OUTCOME_COLORS[code] ?? seriesColor(fIndex[index]));
  if (view.selection.operation === index) {
    context.strokeStyle = color("--fg");
    context.lineWidth = 2;
    context.strokeRect(x - 2, y - 2, width + 4, height + 4);
  }
  context.font = canvasFont(10);
  const text = escapeText(f[fIndex[index]], 20);
  if (height < 8 || width < context.measureText(text).width + 10) return;
  drawText(context, text, Math.max(x, leftMargin) + 4, y + height / 2 + 0.5, { color: code === 0 ? "--bg" : "--fg", font: canvasFont(10) });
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

/** Returns the legend entries for the functions and outcomes that occur in the run. */
export function operationLegend(run) {
  const { f, outcome } = run.operations;
  const sample = (code, name) => (context) => drawBar(context, { x: 4, y: 3, width: 20, height: 8 }, code, name);
  const labels = ["", "fail: did not take effect", "info: indeterminate", "pending: no reply by the end of the run"];
  const occurs = [1, 2, 3].filter((code) => outcome.includes(code));
  return [
    ...f.map((name, i) => [escapeText(name, 30), sample(0, seriesColor(i))]),
    ...occurs.map((code) => [labels[code], sample(code, OUTCOME_COLORS[code])]),
  ];
}

/** Returns the tooltip lines for an operation. */
export function operationLines(run, index) {
  const { outcome, invoked, completed, node, client, f, fIndex, input, output, error, recovery } = run.operations;
  const isPresent = (text) => text && text !== "null";
  const duration = outcome[index] === 3 ? "no reply by the end of the run" : `took ${formatDuration(completed[index] - invoked[index])}`;
  return [
    `${escapeText(f[fIndex[index]], 40)}${isPresent(input(index)) ? ` ${escapeText(unescapeJson(input(index)), 120)}` : ""}: ${OUTCOMES[outcome[index]]}`,
    `operation ${index}, ${endpointName(run, client[index])} at ${endpointName(run, node[index])}, ${formatTime(invoked[index])}, ${duration}`,
    isPresent(output(index)) && output(index) !== input(index) ? `result: ${escapeText(unescapeJson(output(index)), 200)}` : null,
    isPresent(error(index)) ? `error: ${escapeText(error(index), 200)}` : null,
    recovery[index] ? "part of the final recovery phase" : null,
  ].filter(Boolean);
}

/**
 * Assigns the operations to lanes, sorted by node. A lane is `{ node, rows, starts }`, and its
 * operations are in order and do not overlap.
 */
export function operationLanes(run) {
  const { operations } = run;
  const clients = new Map();
  for (let index = 0; index < operations.count; index += 1) {
    const client = operations.process[index];
    if (clients.has(client)) clients.get(client).push(index);
    else clients.set(client, [index]);
  }
  const nodeFor = (rows) => operations.node[rows[0]];
  const lanes = [];
  for (const rows of [...clients.values()].sort((a, b) => nodeFor(a) - nodeFor(b) || a[0] - b[0])) {
    const isFree = (lane) => lane.node === nodeFor(rows) && operationEnd(run, lane.rows.at(-1)) <= operations.invoked[rows[0]];
    const lane = lanes.find(isFree);
    if (lane) lane.rows.push(...rows);
    else lanes.push({ node: nodeFor(rows), rows });
  }
  return lanes.map((lane) => ({ ...lane, starts: Float64Array.from(lane.rows, (index) => operations.invoked[index]) }));
}

/** Counts the operations as the summary does, and separately the requests that it leaves out. */
function describeCount({ operations, report }) {
  const counted = Math.min(operations.count, report.metrics?.["ops.count"] ?? Infinity);
  const extra = operations.count - counted;
  const text = pluralize(counted, "operation");
  return extra > 0 ? `${text}, and ${pluralize(extra, "extra request")} with which Swelkie checked the nodes` : text;
}

/** Appends the timeline of operations to `container`. */
export function mountOperations(run, container) {
  const { operations } = run;
  const lanes = operationLanes(run);
  const height = Math.max(1, Math.min(18, Math.floor(480 / lanes.length)));
  const announcement = build("p", { class: "announcement", role: "status" });
  const { figure } = buildFigure("Clients", `${describeCount(run)}; one lane per client, grouped by node`, legend(operationLegend(run)));
  const next = (direction) => {
    const { operation } = view.selection;
    const lane = lanes.find((candidate) => candidate.rows.includes(operation)) ?? lanes[0];
    const row = lane.rows[lane.rows.indexOf(operation) + direction];
    if (row !== undefined) selectOperation(run, row);
  };
  const unsuccessful = Array.from(operations.outcome, (outcome, index) => (outcome > 0 ? index : -1)).filter((index) => index >= 0);
  const nextUnsuccessful = () => selectOperation(run, unsuccessful.find((index) => index > view.selection.operation) ?? unsuccessful[0]);
  if (unsuccessful.length > 0) figure.append(button("next unsuccessful operation", nextUnsuccessful));
  container.append(figure);
  timeline(run, figure, {
    label: "Operations over time. Left and right step through the operations of the selected client",
    height: () => lanes.length * height,
    paint(context, frame) {
      lanes.forEach((lane, i) => drawLane(context, frame, lane, frame.top + i * height, height));
    },
    margin(context, { left, top }) {
      lanes.forEach(({ node }, i) => {
        if (lanes[i - 1]?.node === node) return;
        const y = top + i * height;
        context.strokeStyle = color("--grid");
        strokeLine(context, [0, y], [left, y]);
        drawText(context, endpointName(run, node).slice(0, 9), left - 8, y + Math.max(height, 12) / 2, { align: "right" });
      });
    },
    hitTest(x, y, frame) {
      const lane = lanes[Math.floor((y - frame.top) / height)];
      const index = lane && operationAt(frame, lane, x);
      return index === undefined ? null : { lines: operationLines(run, index), pick: () => selectOperation(run, index) };
    },
    keys: { ArrowLeft: () => next(-1), ArrowRight: () => next(1) },
  });
  figure.append(announcement);
  view.on("select", () => {
    const { operation } = view.selection;
    announcement.textContent = operation >= 0 ? operationLines(run, operation).join(" · ") : "";
  });
}

/** Returns the operations of a lane that may overlap the window. */
function rowsWithin({ from, to }, { rows, starts }) {
  return rows.slice(Math.max(0, lowerBound(starts, from) - 1), lowerBound(starts, to));
}

function drawLane(context, frame, lane, y, height) {
  let last = -1;
  for (const index of rowsWithin(frame, lane)) {
    const span = operationSpan(frame, index);
    // Of the successful operations that share a pixel, draw only the first.
    const pixel = span && Math.floor(span.x);
    if (!span || (span.width < 2 && pixel === last && frame.run.operations.outcome[index] === 0)) continue;
    last = pixel;
    drawOperation(context, frame.run, index, { ...span, y: y + 1, height: Math.max(1, height - 3) });
  }
}

function operationAt(frame, lane, x) {
  return rowsWithin(frame, lane).findLast((index) => {
    const span = operationSpan(frame, index);
    return span && x >= span.x - 4 && x <= span.x + span.width + 4;
  });
}
