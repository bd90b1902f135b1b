// Navigation: selects a value, message, operation, event or time, and moves the window to it.

import { anomalyEvent, firstAnomaly } from "./anomalies.js";
import { diagramAxis, hasEventOrder } from "./axis.js";
import { lowerBound } from "./bins.js";
import { EVENT, assignColumns, excerptMask, isMessageEvent, isOperationEvent } from "./events.js";
import { valuePath, mostRelevantRow, pathWindow } from "./path.js";
import { view } from "./view.js";

/** The number of columns in event order that are legible in a diagram of the usual width. */
const LEGIBLE_COLUMNS = 48;
/** A path's window is extended to related events only if that keeps it within this many columns. */
const MAX_PATH_COLUMNS = 4 * LEGIBLE_COLUMNS;

/** Follows a value and shows its whole path. `node` is the node of interest, or -1. */
export function followValue(run, value, node = -1) {
  showExcerpt(run, -1);
  const path = valuePath(run, value);
  const row = node >= 0 ? mostRelevantRow(run, path, node) : -1;
  const { sent, endTime } = run.messages;
  const { from, to } = pathWindow(run, path, row >= 0 ? [sent[row], endTime[row]] : []);

  view.select({ value, node, row, operation: -1, event: -1, time: NaN });
  view.setWindow(from, to);
  showPathInOrder(run, path, row);
  scrollToDiagram();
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
  view.select({ anomaly });
  if (anomaly === events.excerpt.anomaly) return;

  const { from, to } = view.order.window;
  const [first, last] = [from, Math.min(to, view.order.end - 1)].map((position) => lowerBound(events.column, position));
  events.excerpt = { anomaly, mask };
  Object.assign(events, assignColumns(events));
  view.setColumnTimes(events.columnTimes);
  view.order.setWindow(events.column[first], events.column[last] + 1);
}

/** Selects the event of an anomaly or violation, and shows what led up to it. */
export function showAnomaly(run, anomaly, node) {
  const time = anomaly.time_ns ?? 0;
  const event = anomalyEvent(run, anomaly);

  showExcerpt(run, run.report.anomalies?.indexOf(anomaly) ?? -1);
  if (run.events.excerpt.mask) view.setAxis("order");
  view.reset();
  view.zoom(0.2, time);
  centerOnTime(time);
  if (event >= 0) {
    showLeadUp(run, event);
    selectEvent(run, event);
  }
  view.select({ node });
  scrollToDiagram();
}

/**
 * Sets the first window in event order, because the arrows of a whole run would be as steep as
 * they are in time. It shows the excerpt of the first anomaly, or else the first operations.
 * Returns the event that the list should show, or -1.
 */
export function showOpeningEvents(run) {
  const index = firstAnomaly(run);
  if (index < 0) {
    const { column, operations } = run.events;
    const start = (column[operations.invoked[0]] ?? 0) - 1;
    view.order.setWindow(start, start + LEGIBLE_COLUMNS);
    return -1;
  }

  const event = anomalyEvent(run, run.report.anomalies[index]);
  showExcerpt(run, index);
  showLeadUp(run, event);
  const { kind, excerpt } = run.events;
  if (excerpt.mask) {
    view.setAxis("order");
    // What precedes the first fault is mostly the startup.
    return kind.findIndex((code, other) => code === EVENT.faultStart && excerpt.mask[other] === 1);
  }

  const value = run.anomalyValue(index);
  if (value >= 0) showPathInOrder(run, valuePath(run, value), -1);
  // The list starts where the path does, unless the diagram shows the whole run in time.
  return value >= 0 && view.axis === "order" ? -1 : event;
}

/** Scrolls the diagram to the top of the viewport, which leaves room for the panel below it. */
export function scrollToDiagram() {
  const section = document.getElementById("diagram");
  section.querySelector("details").open = true;

  const minimap = section.querySelector(".overview");
  const { top } = minimap.getBoundingClientRect();
  if (top > 0 && top < innerHeight / 3) return;

  minimap.scrollIntoView({ block: "start" });
  const title = document.getElementById("diagram-title");
  title.tabIndex = -1;
  title.focus({ preventScroll: true });
}

/** Selects a message, and moves or widens the diagram's window if needed to show it. */
export function selectMessage(run, row) {
  const { viewport, messages } = diagramAxis(run);
  view.select({ row, operation: -1, event: -1 });
  ensureVisible(viewport, messages.sent[row], messages.endTime[row]);
}

/** Selects an operation, and moves or widens the diagram's window if needed to show it. */
export function selectOperation(run, operation) {
  const { invoked, node } = run.operations;
  const { viewport, operations } = diagramAxis(run);
  view.select({ operation, node: node[operation], row: -1, event: -1, time: invoked[operation] });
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

/** Selects `time` and centers the window on it without zooming. */
function centerOnTime(time) {
  const half = (view.window.to - view.window.from) / 2;
  view.select({ time });
  view.setWindow(time - half, time + half);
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
