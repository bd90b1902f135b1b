// The view state that all parts of the report share: the current tab, the selection, the settings
// of the controls, and the windows. The diagram has a window in time and one in event order. The
// charts have their own, because the diagram opens on a few milliseconds, which are no use to a chart.
//
//   view.setWindow(…) ────────┐                   ┌─► view.on("window", …)
//   view.order.setWindow(…) ──┤                   ├─► view.on("diagram", …)
//   view.charts.setWindow(…) ─┼─► on next frame ──┼─► view.on("charts", …)
//   view.select(…) ───────────┤                   ├─► view.on("select", …)
//   view.set(…) ──────────────┤                   ├─► view.on("settings", …)
//   view.setTab(…) ───────────┘                   └─► view.on("tab", …)
//
// Times are in nanoseconds since the start of the run. The window in event order follows the time
// window, but not the reverse: a screenful of events often takes no time at all.

import { lowerBound, upperBound } from "./bins.js";

/** The diagram can be limited to the events of one anomaly, `excerpt`, or of one value, `isolated`. */
const EMPTY_SELECTION = { row: -1, value: -1, node: -1, operation: -1, event: -1, anomaly: -1, excerpt: -1, isolated: -1, time: NaN };
/** The fields of the selection that are indices, or -1 if nothing is selected. */
const SELECTED_INDICES = ["row", "value", "node", "operation", "event", "anomaly", "excerpt", "isolated"];

/** The filter of the diagram: a text, and the indices of an endpoint and of a message type. */
const EMPTY_FILTER = { search: "", endpoint: -1, type: -1 };
/** The filter, and the controls of the heat map of links. All settings but `search` are integers. */
const DEFAULT_SETTINGS = { ...EMPTY_FILTER, linkMetric: 0, linkClients: 0 };

/** The narrowest windows: one microsecond, and a few events. */
const MIN_SPAN_NS = 1000;
const MIN_SPAN_COLUMNS = 8;

/** A window on an axis from 0 to `end`. */
class Viewport {
  window = { from: 0, to: 1 };
  end = 1;

  constructor(minSpan, onChange) {
    this.minSpan = minSpan;
    this.onChange = onChange;
  }

  /** True if the window shows only a part of the axis. */
  get isZoomed() {
    return this.window.from > 0 || this.window.to < this.end;
  }

  /** Sets the end of the axis, which bounds the window, and shows the whole axis. */
  setEnd(end) {
    this.end = Math.max(end, this.minSpan);
    this.window = { from: 0, to: this.end };
    this.onChange();
  }

  /** Sets the window, clamped to the axis. */
  setWindow(from, to) {
    if (!(Number.isFinite(from) && Number.isFinite(to))) return;

    const span = this.#clampSpan(Math.abs(to - from));
    const start = Math.min(Math.max(Math.min(from, to), 0), this.end - span);
    if (start === this.window.from && start + span === this.window.to) return;

    this.window = { from: start, to: start + span };
    this.onChange();
  }

  /** Scales the window's span by `factor`, keeping the position `around` at the same pixel. */
  zoom(factor, around = (this.window.from + this.window.to) / 2) {
    const { from, to } = this.window;
    const span = this.#clampSpan((to - from) * factor);
    const fraction = (around - from) / (to - from);
    this.setWindow(around - fraction * span, around + (1 - fraction) * span);
  }

  /** Moves the window by a fraction of its span. A negative fraction moves it back. */
  pan(fraction) {
    const { from, to } = this.window;
    const offset = (to - from) * fraction;
    this.setWindow(from + offset, to + offset);
  }

  reset() {
    this.setWindow(0, this.end);
  }

  #clampSpan(span) {
    return Math.min(Math.max(span, this.minSpan), this.end);
  }
}

/** The viewport in time, with all other view state. */
class View extends Viewport {
  selection = { ...EMPTY_SELECTION };
  settings = { ...DEFAULT_SETTINGS };
  /** The axis of the diagram: `time` or `order`. */
  axis = "time";
  order = new Viewport(MIN_SPAN_COLUMNS, () => this.#notify("diagram"));
  charts = new Viewport(MIN_SPAN_NS, () => this.#notify("charts"));
  /** The id of the current tab. */
  tab = "";

  #columnTimes = [];
  #listeners = { window: new Set(), diagram: new Set(), charts: new Set(), select: new Set(), settings: new Set(), tab: new Set() };
  /** The events to dispatch in the next frame. */
  #pending = new Set();

  constructor(requestFrame) {
    super(MIN_SPAN_NS, () => this.#onWindow());
    this.requestFrame = requestFrame;
  }

  /** Sets the ascending times of the columns in event order, which relate the two windows. */
  setColumnTimes(times) {
    this.#columnTimes = times;
    this.order.setEnd(times.length);
  }

  setTab(id) {
    if (id === this.tab) return;
    this.tab = id;
    this.#notify("tab");
  }

  setAxis(name) {
    if (name === this.axis) return;
    this.axis = name;
    this.#notify("diagram");
  }

  /** Changes the axis of the diagram, and keeps the same events in its window. */
  switchAxis(name) {
    if (name === "time") {
      const { from, to } = this.order.window;
      const first = this.#columnTimes[Math.floor(from)];
      const last = this.#columnTimes[Math.ceil(to)] ?? this.end;
      const padding = 0.05 * (last - first);
      this.setWindow(first - padding, last + padding);
    }
    this.setAxis(name);
  }

  /** Updates the given fields of the selection. */
  select(change) {
    const next = { ...this.selection, ...change };
    if (Object.keys(next).every((key) => Object.is(next[key], this.selection[key]))) return;
    this.selection = next;
    this.#notify("select");
  }

  /** Updates the given settings. */
  set(change) {
    if (Object.keys(change).every((key) => change[key] === this.settings[key])) return;
    this.settings = { ...this.settings, ...change };
    this.#notify("settings");
  }

  clearFilter() {
    this.set(EMPTY_FILTER);
  }

  /** Clears the selection except for the anomaly, which the tabs continue to explain. */
  clear() {
    this.select({ ...EMPTY_SELECTION, anomaly: this.selection.anomaly });
  }

  /**
   * Subscribes to an event, which fires at most once per frame.
   * Returns a function that unsubscribes.
   */
  on(event, callback) {
    this.#listeners[event].add(callback);
    return () => this.#listeners[event].delete(callback);
  }

  #onWindow() {
    const { from, to } = this.window;
    const end = to >= this.end ? this.order.end : upperBound(this.#columnTimes, to);
    this.order.setWindow(lowerBound(this.#columnTimes, from) - 1, end);
    this.#notify("window");
  }

  #notify(event) {
    if (this.#pending.size === 0) this.requestFrame(() => this.#dispatch());
    this.#pending.add(event);
  }

  #dispatch() {
    const callbacks = [...this.#pending].flatMap((event) => [...this.#listeners[event]]);
    this.#pending.clear();
    for (const callback of callbacks) {
      // A listener that throws must not prevent the others from running.
      try {
        callback(this);
      } catch (error) {
        console.error(error);
      }
    }
  }
}

export function makeView(requestFrame = (callback) => requestAnimationFrame(callback)) {
  return new View(requestFrame);
}

/** The view of this report. */
export const view = makeView();

/** Formats a view as a URL fragment without `#`, such as `tab=timeline&t=5.1-7.25&row=12`, in seconds. */
export function formatHash({ tab, window, isZoomed, selection, settings, axis, order, charts }) {
  const parts = tab ? [`tab=${tab}`] : [];
  if (isZoomed) parts.push(`t=${formatSeconds(window.from)}-${formatSeconds(window.to)}`);
  if (axis === "order") parts.push(`events=${order.window.from.toFixed(1)}-${order.window.to.toFixed(1)}`);
  if (charts.isZoomed) parts.push(`charts=${formatSeconds(charts.window.from)}-${formatSeconds(charts.window.to)}`);

  for (const key of SELECTED_INDICES) {
    if (selection[key] >= 0) parts.push(`${key}=${selection[key]}`);
  }
  if (Number.isFinite(selection.time)) parts.push(`time=${formatSeconds(selection.time)}`);

  for (const [key, value] of Object.entries(settings)) {
    if (value !== DEFAULT_SETTINGS[key]) parts.push(new URLSearchParams({ [key]: value }));
  }
  return parts.join("&");
}

function formatSeconds(ns) {
  return String(Math.round(ns) / 1e9);
}

/**
 * Parses a URL fragment into `{ tab, window, events, charts, selection, settings }`. The first four
 * are null if the fragment lacks them. Returns null if the fragment is not in the format of
 * `formatHash`.
 */
export function parseHash(text) {
  const parts = [...new URLSearchParams(text.replace(/^#/, ""))];
  if (parts.length === 0) return null;

  const parsed = { tab: null, window: null, events: null, charts: null, selection: {}, settings: { ...DEFAULT_SETTINGS } };
  for (const [key, value] of parts) {
    const range = /^(\d+(?:\.\d+)?)-(\d+(?:\.\d+)?)$/.exec(value);
    const scaledRange = (factor) => ({ from: Number(range[1]) * factor, to: Number(range[2]) * factor });
    const isNumber = /^\d+(?:\.\d+)?$/.test(value);

    if (key === "t" && range) parsed.window = scaledRange(1e9);
    else if (key === "events" && range) parsed.events = scaledRange(1);
    else if (key === "charts" && range) parsed.charts = scaledRange(1e9);
    else if (key === "tab") parsed.tab = value;
    else if (key === "time" && isNumber) parsed.selection.time = Number(value) * 1e9;
    else if (SELECTED_INDICES.includes(key) && isNumber) parsed.selection[key] = Math.trunc(Number(value));
    else if (key === "search") parsed.settings.search = value;
    else if (Object.hasOwn(DEFAULT_SETTINGS, key) && isNumber) parsed.settings[key] = Math.trunc(Number(value));
    else return null;
  }
  return parsed;
}
