// Navigation: selects a value, message, operation, event or time, and moves the window to it.

import { anomalyEvent, exampleValue, violationEvent } from "./anomalies.js";
import { defaultAxisName, diagramAxis, hasEventOrder } from "./axis.js";
import { lowerBound } from "./bins.js";
import { assignColumns, excerptMask, isMessageEvent, isOperationEvent } from "./events.js";
import { causeOf, lossEvents, messageEvents, operationEvents } from "./evidence.js";
import { hasPaths, valuePath, mostRelevantRow, pathMask, pathWindow } from "./path.js";
import { view } from "./view.js";

/** The number of columns in event order that are legible in a diagram of the usual width. */
const LEGIBLE_COLUMNS = 48;
/**
 * Unrelated events are left out if a path and the events that explain it span more than this many
 * columns in event order, or this many times the duration of the path in time.
 */
const MAX_PATH_COLUMNS = 4 * LEGIBLE_COLUMNS;
const MAX_PATH_DURATIONS = 6;

/**
 * Opens the timeline on the path of a value, or on its anomaly if no paths are known. `node` is the
 * node of interest, or -1.
 */
export function followValue(run, value, node = -1) {
  const anomalies = run.report.anomalies ?? [];
  const about = anomalies.map((_, index) => index).filter((index) => run.anomalyValue(index) === value);
  const anomaly = about.find((index) => run.endpointIndex(anomalies[index].node) === node) ?? about[0] ?? run.examples.find((example) => example.value === value)?.anomaly;
  // A report lists only some of the lost values. Of several causes, none is known to explain the others.
  if (anomaly !== undefined || (hasPaths(run) && run.report.causes.length > 1)) view.select({ anomaly: anomaly ?? -1 });

  if (hasPaths(run)) showPath(run, value, node, causeOf(run, anomaly));
  else if (anomaly !== undefined) showAnomaly(run, anomaly);
  else return;
  view.setTab("timeline");
}

/**
 * Follows a value, in a window that holds its path and the events that explain its loss. `cause` is
 * the cause of that loss if it is known, and `proofs` are further events to show.
 */
function showPath(run, value, node, cause, proofs = []) {
  // Switch to the time axis if there are latency limits, which can only be drawn in time.
  // Otherwise, when leaving an excerpt, which uses event order, return to the default axis.
  const hasLimits = run.latencyLimits.length > 0;
  if (hasLimits || run.events.excerpt.mask) view.setAxis(hasLimits ? "time" : defaultAxisName(run));
  showExcerpt(run, -1);
  view.clear();
  view.clearFilter();
  view.select({ value, node });

  const path = valuePath(run, value);
  const spreading = messageEvents(run, [...path.steps.map((step) => step.row), ...path.firstDrops]);
  const row = node >= 0 ? mostRelevantRow(run, path, node) : -1;
  const events = [...spreading, ...messageEvents(run, [row]), ...lossEvents(run, path, cause), ...proofs].sort((a, b) => a - b);
  const { from, to } = pathWindow(run, path, events);
  view.setWindow(from, to);
  if (!hasEventOrder(run) || events.length === 0) return;

  const [first, last] = [events[0], events.at(-1)];
  const ofPath = pathWindow(run, path);
  const isTooWide =
    view.axis === "time"
      ? to - from > MAX_PATH_DURATIONS * (ofPath.to - ofPath.from)
      : run.events.column[last] - run.events.column[first] > MAX_PATH_COLUMNS;
  if (isTooWide) {
    showExcerpt(run, -1, value);
    view.setAxis("order");
  }

  const { column } = run.events;
  const padding = Math.max(3, 0.1 * (column[last] - column[first]));
  view.order.setWindow(column[first] - padding, column[last] + 2 * padding);
}

/**
 * Moves the window in event order to `event` and its `proofs`, and to what led up to them: the whole
 * excerpt, or else the events just before.
 */
function showLeadUp(run, event, proofs) {
  const { column, excerpt } = run.events;
  const columns = [event, ...proofs].map((shown) => column[shown]).sort((a, b) => a - b);
  const last = columns.at(-1);
  if (excerpt.mask) {
    const first = column[excerpt.mask.indexOf(1)];
    const padding = Math.max(2, 0.04 * (last - first));
    view.order.setWindow(first - padding, last + padding);
    return;
  }

  const margin = LEGIBLE_COLUMNS / 8;
  view.order.setWindow(Math.min(last + margin - LEGIBLE_COLUMNS, columns[0] - margin), last + margin);
}

/**
 * Limits the diagram to the events that `swelkie show --timeline` selects for the anomaly with this
 * index, or else to the path of `value`. Shows all events if there is neither. The window keeps its
 * period.
 */
export function showExcerpt(run, index, value = -1) {
  const { events } = run;
  const ofAnomaly = hasEventOrder(run) ? excerptMask(events, index) : null;
  const anomaly = ofAnomaly ? index : -1;
  const isolated = !ofAnomaly && hasEventOrder(run) && hasPaths(run) ? value : -1;
  view.select({ excerpt: anomaly, isolated });
  if (anomaly === events.excerpt.anomaly && isolated === events.excerpt.isolated) return;

  const { from, to } = view.order.window;
  const [first, last] = [from, Math.min(to, view.order.end - 1)].map((position) => lowerBound(events.column, position));
  events.excerpt = { anomaly, isolated, mask: isolated >= 0 ? pathMask(run, valuePath(run, isolated)) : ofAnomaly };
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
  else if (value >= 0 && hasPaths(run)) showPath(run, value, run.endpointIndex(anomaly.node), causeOf(run, index), operationEvents(run, anomaly));
  else if (anomaly.time_ns != null) showIncident(run, anomaly, index);
  else showFirstOperations(run);
}

/**
 * Like `showAnomaly`, but shows what the explanation of the anomaly's cause names, if it has one. That
 * explanation may use another value as its example.
 */
export function showCause(run, index) {
  const anomaly = run.report.anomalies[index];
  const value = exampleValue(run, index);
  if (value < 0 || !hasPaths(run) || anomaly.kind === "message-storm") {
    showAnomaly(run, index);
    return;
  }

  const cause = causeOf(run, index);
  view.select({ anomaly: index });
  showPath(run, value, run.endpointIndex(cause.example_node), cause);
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
  const event = index < 0 ? violationEvent(run, incident) : anomalyEvent(run, incident);
  const proofs = operationEvents(run, incident);
  const times = [time, ...proofs.map((proof) => run.events.time[proof])].sort((a, b) => a - b);

  view.clear();
  view.clearFilter();
  showExcerpt(run, index);
  if (run.events.excerpt.mask) view.setAxis("order");
  view.setWindow(times[0] - 0.1 * run.end, times.at(-1) + 0.1 * run.end);
  if (event >= 0) {
    showLeadUp(run, event, proofs);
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
  view.clearFilter();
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
  // The operation was picked in a chart, so leave any excerpt, path or filter, which might hide it
  // in the diagram.
  if (view.tab !== "timeline") {
    showAllEvents(run);
    view.clearFilter();
  }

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
