// The two horizontal axes of the diagram. A position is a coordinate along an axis.
//
//   time         │   ┃         ┃      ┃    A position is in nanoseconds. Simultaneous events
//                                          share it, so an exchange without latency is one line.
//   event order  │ ╱╲ ╱╲╱╲  ╱╲ ╱╲ ╱╲╱╲     A position is the column of an event, as in Lamport's
//                                          diagrams. Every arrow points to the right.

import { lowerBound, niceTicks, upperBound } from "./bins.js";
import { INSTANT_NS } from "./events.js";
import { formatDuration, formatTimes, pluralize } from "./text.js";
import { view } from "./view.js";

/** The distance between the labels of an axis, in pixels. */
const TICK_SPACING = 100;

/** The axis in time, which all charts use. */
export class TimeAxis {
  constructor(run, viewport = view) {
    this.run = run;
    this.viewport = viewport;
    this.end = run.end;
    /** The messages and operations, with positions in `sent` and `endTime`. */
    this.messages = run.messages;
    this.operations = { count: run.operations.count, sent: run.operations.invoked, endTime: run.operations.completed };
  }

  positionOfTime(time) {
    return time;
  }

  /**
   * Returns an event's position, capped at the end of the run. A node can still log while it shuts
   * down.
   */
  positionOfEvent(event) {
    return Math.min(this.run.events.time[event], this.end);
  }

  timeAt(position) {
    return position;
  }

  /** Returns the positions of an interval of time. */
  positionsOf({ from, to }) {
    return { from, to };
  }

  /** Returns the indices of the events in a window. `end` is exclusive. */
  eventsIn({ from, to }) {
    const { time, count } = this.run.events;
    return { first: lowerBound(time, from), end: to >= this.end ? count : upperBound(time, to) };
  }

  /** Describes a window. The axis in event order also takes the ascending events that it shows. */
  describe({ from, to }) {
    return `${formatTimes([from, to]).join(" to ")} (${formatDuration(to - from)})`;
  }

  /** Returns the grid lines of a window that is `width` pixels wide, as `{ position, label }`. */
  ticks({ from, to }, width) {
    const { step, ticks } = niceTicks(from / 1e9, to / 1e9, width / TICK_SPACING);
    const digits = Math.max(0, -Math.floor(Math.log10(step) + 1e-9));
    return ticks.map((seconds) => ({ position: seconds * 1e9, label: `${seconds.toFixed(digits)} s` }));
  }
}

/** The axis in event order. It has the same members as `TimeAxis`. */
export class OrderAxis {
  viewport = view.order;

  constructor(run) {
    const { column, columnTimes, messages, operations } = run.events;
    this.run = run;
    this.end = columnTimes.length;
    this.messages = { ...run.messages, sent: columnsOf(column, messages.sent), endTime: columnsOf(column, messages.endTime) };
    this.operations = { count: run.operations.count, sent: columnsOf(column, operations.invoked), endTime: columnsOf(column, operations.completed) };
  }

  /** Returns the position just before the first column at `time` or later. */
  positionOfTime(time) {
    return lowerBound(this.run.events.columnTimes, time) - 0.5;
  }

  positionOfEvent(event) {
    return this.run.events.column[event];
  }

  timeAt(position) {
    const column = Math.max(0, Math.min(Math.round(position), this.end - 1));
    return this.run.events.columnTimes[column];
  }

  /**
   * Returns the positions of an interval. Prefers the events at its edges to its times, because
   * many events can share a time.
   */
  positionsOf({ from, to, fromEvent, toEvent }) {
    const { column } = this.run.events;
    const fallbackEnd = to >= this.run.end ? this.end : this.positionOfTime(to);
    return { from: column[fromEvent] ?? this.positionOfTime(from), to: column[toEvent] ?? fallbackEnd };
  }

  eventsIn({ from, to }) {
    const { column } = this.run.events;
    return { first: lowerBound(column, from), end: upperBound(column, to) };
  }

  /**
   * Returns the columns of a window that the caption and the ticks describe. `end` is exclusive.
   * Leaves out the empty margins around an excerpt, unless the window has nothing else.
   */
  #describedColumns({ from, to }) {
    const { column, excerpt } = this.run.events;
    const all = { first: Math.max(0, Math.ceil(from)), end: Math.min(Math.floor(to) + 1, this.end) };
    if (!excerpt.mask) return all;

    const first = Math.max(all.first, column[excerpt.mask.indexOf(1)]);
    const end = Math.min(all.end, column[excerpt.mask.lastIndexOf(1)] + 1);
    return first < end ? { first, end } : all;
  }

  describe(window, events) {
    const { first, end } = this.#describedColumns(window);
    return `${formatTimes([this.timeAt(first), this.timeAt(end - 1)]).join(" to ")} (${pluralize(events.length, "event")})`;
  }

  /** Puts grid lines where the time changes, each labeled with the time of the events after it. */
  ticks(window, width) {
    const time = this.run.events.columnTimes;
    const { first, end } = this.#describedColumns(window);
    const minDistance = Math.ceil(((window.to - window.from) * TICK_SPACING * 0.7) / width);

    const ticks = [];
    let column = first;
    while (column < end) {
      // A label here would cover the next `minDistance` columns. If a long run of simultaneous
      // events starts within them, label that run instead.
      const instant = time[Math.min(column + minDistance, end) - 1];
      const instantStart = Math.max(column, lowerBound(time, instant));
      const instantEnd = upperBound(time, instant);
      if (instantEnd - instantStart >= minDistance) column = instantStart;

      ticks.push({ position: Math.max(column - 0.5, window.from), time: time[column] });
      column = instantEnd;
    }

    const labels = formatTimes(ticks.map((tick) => tick.time));
    return ticks.map(({ position }, i) => ({ position, label: labels[i], align: "left" })).filter((_, i) => labels[i] !== labels[i - 1]);
  }
}

/** Maps events to their columns, and NaN to NaN. */
function columnsOf(column, events) {
  return events.map((event) => column[event] ?? NaN);
}

const axesByColumns = new WeakMap();

/** Returns the axis that the diagram currently uses. Memoized. */
export function diagramAxis(run) {
  const { column } = run.events;
  if (!axesByColumns.has(column)) axesByColumns.set(column, { time: new TimeAxis(run), order: new OrderAxis(run) });
  return axesByColumns.get(column)[view.axis];
}

/** Returns true if the order of all messages and operations is known. */
export function hasEventOrder({ events }) {
  return events.count > 0 && !events.messages.sent.includes(NaN) && !events.operations.invoked.includes(NaN);
}

/**
 * Returns `order` if most messages arrive at the time at which they are sent, or else `time`.
 * Messages of clients have no latency, so they count only if there are no others.
 */
export function defaultAxisName(run) {
  if (!hasEventOrder(run)) return "time";

  const { count, src, dest, sent, endTime } = run.messages;
  const isClient = run.endpoints.map(({ role }) => role === "client");
  let instantaneous = 0;
  let delayed = 0;
  for (let row = 0; row < count; row += 1) {
    if (isClient[src[row]] || isClient[dest[row]]) continue;
    if (endTime[row] - sent[row] < INSTANT_NS) instantaneous += 1;
    else delayed += 1;
  }
  return instantaneous >= delayed ? "order" : "time";
}
