// The view state that all sections share: one time window and one selection.
//
//   view.setWindow(…) ─┐                   ┌─► view.on("window", …)  sections redraw
//   view.select(…) ────┴─► on next frame ──┴─► view.on("select", …)  sections and URL update
//
// Times are in nanoseconds since the start of the run.

const EMPTY_SELECTION = { row: -1, value: -1, node: -1, operation: -1, time: NaN };

// The narrowest window is one microsecond.
const MIN_SPAN_NS = 1000;

export function makeView(requestFrame = (callback) => requestAnimationFrame(callback)) {
  const listeners = { window: new Set(), select: new Set() };
  let end = 1;
  let pending = null;

  const notify = (event) => {
    if (pending) {
      pending.add(event);
      return;
    }
    pending = new Set([event]);
    requestFrame(() => {
      const changed = pending;
      pending = null;
      for (const name of changed) {
        for (const callback of listeners[name]) {
          // A listener that throws must not prevent the others from running.
          try {
            callback(self);
          } catch (error) {
            console.error(error);
          }
        }
      }
    });
  };

  const self = {
    window: { from: 0, to: 1 },
    selection: { ...EMPTY_SELECTION },

    /** Sets the end of the run, which bounds the window, and shows the whole run. */
    setEnd(ns) {
      end = Math.max(ns, MIN_SPAN_NS);
      self.window = { from: 0, to: end };
      notify("window");
    },
    get end() {
      return end;
    },
    /** Sets the window, clamped to the run. */
    setWindow(from, to) {
      if (!(Number.isFinite(from) && Number.isFinite(to))) return;
      const span = Math.min(Math.max(Math.abs(to - from), MIN_SPAN_NS), end);
      const start = Math.min(Math.max(Math.min(from, to), 0), end - span);
      if (start === self.window.from && start + span === self.window.to) return;
      self.window = { from: start, to: start + span };
      notify("window");
    },
    /** Scales the window's span by `factor`, keeping the time `around` at the same position. */
    zoom(factor, around = (self.window.from + self.window.to) / 2) {
      const { from, to } = self.window;
      const span = Math.min(Math.max((to - from) * factor, MIN_SPAN_NS), end);
      const fraction = (around - from) / (to - from);
      self.setWindow(around - fraction * span, around + (1 - fraction) * span);
    },
    /** Moves the window by a fraction of its span. A negative fraction moves it back in time. */
    pan(fraction) {
      const { from, to } = self.window;
      const offset = (to - from) * fraction;
      const start = Math.min(Math.max(from + offset, 0), end - (to - from));
      self.setWindow(start, start + (to - from));
    },
    reset() {
      self.setWindow(0, end);
    },
    /** Updates the given fields of the selection. */
    select(change) {
      const next = { ...self.selection, ...change };
      if (Object.keys(next).every((key) => Object.is(next[key], self.selection[key]))) return;
      self.selection = next;
      notify("select");
    },
    clear() {
      self.select(EMPTY_SELECTION);
    },
    /**
     * Subscribes to the `window` or `select` event, which fires at most once per frame. Returns a
     * function that unsubscribes.
     */
    on(event, callback) {
      listeners[event].add(callback);
      return () => listeners[event].delete(callback);
    },
  };
  return self;
}

/** The view of this report. */
export const view = makeView();

/** Formats a view as a URL fragment without `#`, such as `t=5.1-7.25&row=12`, in seconds. */
export function formatHash({ window, selection, end }) {
  const parts = [];
  const seconds = (ns) => String(Math.round(ns) / 1e9);
  if (window.from > 0 || window.to < end) parts.push(`t=${seconds(window.from)}-${seconds(window.to)}`);
  for (const key of ["row", "value", "node", "operation"]) {
    if (selection[key] >= 0) parts.push(`${key}=${selection[key]}`);
  }
  if (Number.isFinite(selection.time)) parts.push(`time=${seconds(selection.time)}`);
  return parts.join("&");
}

/**
 * Parses a URL fragment into `{ window, selection }`. `window` is null if the fragment has none.
 * Returns null if the fragment is not in the format of `formatHash`.
 */
export function parseHash(text) {
  let window = null;
  const selection = {};
  const pattern = /^(?:(t)=(\d+(?:\.\d+)?)-(\d+(?:\.\d+)?)|(row|value|node|operation|time)=(\d+(?:\.\d+)?))$/;
  for (const part of text.replace(/^#/, "").split("&")) {
    const match = pattern.exec(part);
    if (!match) return null;
    if (match[1]) window = { from: Number(match[2]) * 1e9, to: Number(match[3]) * 1e9 };
    else if (match[4] === "time") selection.time = Number(match[5]) * 1e9;
    else selection[match[4]] = Math.trunc(Number(match[5]));
  }
  return { window, selection };
}
