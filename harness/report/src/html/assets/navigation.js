// Navigation: selects a value, message, operation, event or time, and moves the window to it.

import { anomalyEvent, exampleValue } from "./anomalies.js";
import { defaultAxisName, diagramAxis, hasEventOrder } from "./axis.js";
import { lowerBound } from "./bins.js";
import { assignColumns, excerptMask, isMessageEvent, isOperationEvent } from "./events.js";
import { hasPaths, valuePath, mostRelevantRow, pathWindow } from "./path.js";
import { view } from "./view.js";

/** The number of columns in event order that are legible in a diagram of the usual width. */
const LEGIBLE_COLUMNS = 48;
/** A path's window is extended to related events only if that keeps it within this many columns. */
const MAX_PATH_COLUMNS = 4 * LEGIBLE_COLUMNS;

/**
 * Opens the timeline on the path of a value, or on its anomaly if no paths are known. `node` is the
 * node of interest, or -1.
 */
export function followValue(run, value, node = -1) {
  const anomalies = run.report.anomalies ?? [];
  const about = anomalies.map((_, index) => index).filter((index) => run.anomalyValue(index) === value);
  const anomaly = about.find((index) => run.endpointIndex(anomalies[index].node) === node) ?? about[0];
  if (anomaly !== undefined) view.select({ anomaly });

  if (hasPaths(run)) showPath(run, value, node);
  else if (anomaly !== undefined) showAnomaly(run, anomaly);
  else return;
  view.setTab("timeline");
}

function showPath(run, value, node) {
  // Switch to the time axis if there are latency limits, which can only be drawn in time.
  // Otherwise, when leaving an excerpt, which uses event order, return to the default axis.
  const hasLimits = run.latencyLimits.length > 0;
  if (hasLimits || run.events.excerpt.mask) view.setAxis(hasLimits ? "time" : defaultAxisName(run));
  showExcerpt(run, -1);
  const path = valuePath(run, value);
  const row = node >= 0 ? mostRelevantRow(run, path, node) : -1;
  const { sent, endTime } = run.messages;
  const { from, to } = pathWindow(run, path, row >= 0 ? [sent[row], endTime[row]] : []);

  view.clear();
  view.select({ value, node });
  view.setWindow(from, to);
  showPathInOrder(run, path, row);
}

/**
 * Moves the window in event order to the messages of a path. The message in `row` and the crashes
 * that lost the value are included if they are near.
 */
function showPathInOrder(run, path, row) {
  const { column, messages } = run.events;
  const rows = [...path.steps.map((step) => step.row), ...path.firstDrops];
  const events = rows.flatMap((pathRow) => [messages.sent[pathRow], messages.endTime[pathRow]]);
  const columns = events.filter(Number.isFinite).map((event) => column[event]);
  if (columns.length === 0) return;

  const first = columns.reduce((a, b) => Math.min(a, b));
  const related = [messages.endTime[row], ...path.missing.map(({ down }) => down?.fromEvent)];
  const near = related.map((event) => column[event]).filter((position) => position - first < MAX_PATH_COLUMNS);
  const last = [...columns, ...near].reduce((a, b) => Math.max(a, b));

  const padding = Math.max(3, 0.1 * (last - first));
  view.order.setWindow(first - padding, last + 2 * padding);
}

/** Moves the window in event order to the whole excerpt, or else to the events before `event`. */
function showLeadUp(run, event) {
  const { column, excerpt } = run.events;
  if (excerpt.mask) {
    const [first, last] = [column[excerpt.mask.indexOf(1)], column[event]];
    const padding = Math.max(2, 0.04 * (last - first));
    view.order.setWindow(first - padding, last + padding);
    return;
  }

  const end = column[event] + LEGIBLE_COLUMNS / 8;
  view.order.setWindow(end - LEGIBLE_COLUMNS, end);
}

/**
 * Limits the diagram to the events that `swelkie show --timeline` selects for the anomaly with this
 * index, or shows all events if there is no such excerpt. The window keeps its period.
 */
export function showExcerpt(run, index) {
  const { events } = run;
  const mask = hasEventOrder(run) ? excerptMask(events, index) : null;
  const anomaly = mask ? index : -1;
  view.select({ excerpt: anomaly });
  if (anomaly === events.excerpt.anomaly) return;

  const { from, to } = view.order.window;
  const [first, last] = [from, Math.min(to, view.order.end - 1)].map((position) => lowerBound(events.column, position));
  events.excerpt = { anomaly, mask };
  Object.assign(events, assignColumns(events));
  view.setColumnTimes(events.columnTimes);
  view.order.setWindow(events.column[first], events.column[last] + 1);
}

/** Ends an excerpt, or stops following a value. The window keeps its period. */
export function showAllEvents(run) {
  showExcerpt(run, -1);
  view.select({ value: -1, node: -1 });
}

/** Selects the anomaly with this index, and moves the diagram, the list and the details to it. */
export function showAnomaly(run, index) {
  const anomaly = run.report.anomalies[index];
  const value = run.anomalyValue(index);
  view.select({ anomaly: index });
  if (anomaly.kind === "message-storm") showStorm(run);
  else if (value >= 0 && hasPaths(run)) showPath(run, value, run.endpointIndex(anomaly.node));
  else if (anomaly.time_ns != null) showIncident(run, anomaly, index);
  else showFirstOperations(run);
}

/**
 * Selects the anomaly with this index. If it is the first of a cause, follows the value that the
 * cause's explanation uses as its example.
 */
export function showCause(run, index) {
  showAnomaly(run, index);

  const value = exampleValue(run, index);
  if (value >= 0 && value !== run.anomalyValue(index) && hasPaths(run)) showPath(run, value, -1);
}

/** Shows all messages of the run. The path of the repeated value would leave out its copies. */
function showStorm(run) {
  showFirstOperations(run);
  view.order.reset();
}

/**
 * Selects the event of an anomaly or violation, and shows what led up to it. `index` is that of the
 * anomaly, or -1 for a violation.
 */
export function showIncident(run, incident, index) {
  const time = incident.time_ns;
  const event = anomalyEvent(run, incident);

  view.clear();
  showExcerpt(run, index);
  if (run.events.excerpt.mask) view.setAxis("order");
  view.setWindow(time - 0.1 * run.end, time + 0.1 * run.end);
  if (event >= 0) {
    showLeadUp(run, event);
    selectEvent(run, event);
  }
  view.select({ node: run.endpointIndex(incident.node) });
}

/**
 * Resets the time axis to the whole run, and the axis in event order to the first operations. If
 * the whole run were shown in event order, its arrows would be too steep to read.
 */
export function showFirstOperations(run) {
  view.clear();
  showExcerpt(run, -1);
  view.reset();

  const { column, operations } = run.events;
  const start = (column[operations.invoked[0]] ?? 0) - 1;
  view.order.setWindow(start, start + LEGIBLE_COLUMNS);
}

/** Selects a message, and moves or widens the diagram's window if needed to show it. */
export function selectMessage(run, row) {
  const { viewport, messages } = diagramAxis(run);
  view.select({ row, operation: -1, event: -1 });
  ensureVisible(viewport, messages.sent[row], messages.endTime[row]);
}

/** Selects an operation, and moves or widens the diagram's window if needed to show it. */
export function selectOperation(run, operation) {
  // The operation was picked in a chart, so leave any excerpt or path, which might hide it in the
  // diagram.
  if (view.tab !== "timeline") showAllEvents(run);

  const { invoked, completed } = run.events.operations;
  const event = [completed[operation], invoked[operation]].find(Number.isFinite) ?? -1;
  const { viewport, operations } = diagramAxis(run);
  view.select({ operation, node: run.operations.node[operation], row: -1, event, time: run.operations.invoked[operation] });
  ensureVisible(viewport, operations.sent[operation], operations.endTime[operation]);
}

/** Selects an event, or its message, and moves the diagram's window if needed to show it. */
export function selectEvent(run, event) {
  const kind = run.events.kind[event];
  const subject = run.events.subject[event];
  if (isMessageEvent(kind)) {
    selectMessage(run, subject);
    return;
  }

  view.select({ event, row: -1, operation: isOperationEvent(kind) ? subject : -1, time: NaN });
  showEvent(run, event);
}

/** Moves the diagram's window if needed to show an event. */
export function showEvent(run, event) {
  const axis = diagramAxis(run);
  const position = axis.positionOfEvent(event);
  ensureVisible(axis.viewport, position, position);
}

/** Moves or widens the window of `viewport` to include `from..end`. `end` is NaN if unknown. */
function ensureVisible(viewport, from, end) {
  const { window } = viewport;
  const to = Number.isNaN(end) ? from : end;
  if (from >= window.from && to <= window.to) return;

  const middle = (from + to) / 2;
  const half = Math.max(window.to - window.from, (to - from) * 1.6) / 2;
  viewport.setWindow(middle - half, middle + half);
}
