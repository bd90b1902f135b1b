// The time axis that the diagram, the operations and all charts share.
//
//   ┌──────┬────────────────────────────┐
//   │      │ ▒ partition ▒ healed       │   faults, in lanes if they overlap, and milestones
//   ├──────┼────────────────────────────┤ top
//   │ n0   │ drawn by `paint`           │
//   ├──────┼────────────────────────────┤ bottom
//   │      │ 0 s       1 s       2 s    │
//   └──────┴────────────────────────────┘
//
// Every timeline maps `view.window` to the same pixel range and supports the same gestures:
//
//   wheel, pinch, + -, double click   zoom            click, Enter   select
//   drag, ← →                         pan             Escape         deselect
//   Shift + drag                      zoom to range   0              show the whole run

import { canvasFont, withClip, color, fitText, hatch, onThemeChange, sizedContext, strokeLine, drawText } from "./canvas.js";
import { build, drawLazily, tooltip } from "./dom.js";
import { niceTicks } from "./bins.js";
import { faultLines, faultModel } from "./faults.js";
import { escapeText } from "./text.js";
import { view } from "./view.js";

/** Width of the label area of timelines and grids, in pixels. */
export const LEFT_MARGIN = 66;
const [RIGHT_MARGIN, AXIS_HEIGHT, LANE_HEIGHT] = [14, 22, 15];
/** A pointer that moves farther than this many pixels is dragging, not clicking. */
const CLICK_TOLERANCE = 4;

/** Returns the geometry of a timeline whose plot area is `plotHeight` pixels high. */
export function makeFrame(run, width, plotHeight, { from, to } = view.window) {
  const { lanes, milestoneMarks } = faultModel(run);
  const top = Math.max(lanes, Math.sign(milestoneMarks.length)) * LANE_HEIGHT + 5;
  const [left, right] = [LEFT_MARGIN, Math.max(LEFT_MARGIN + 40, width - RIGHT_MARGIN)];
  const pixelsPerNs = (right - left) / Math.max(1, to - from);
  return {
    ...{ run, from, to, width, left, right, top, bottom: top + plotHeight, height: top + plotHeight + AXIS_HEIGHT },
    x: (time) => left + (time - from) * pixelsPerNs,
    time: (x) => from + (x - left) / pixelsPerNs,
  };
}

/** Returns the visible part of `from..to` in pixels as `{ x, width }`, or null if there is none. */
export function visibleSpan(frame, { from, to }) {
  const [x, right] = [Math.max(frame.left - 20, frame.x(from)), Math.min(frame.right + 20, frame.x(to))];
  return right < frame.left || x > frame.right ? null : { x, width: Math.max(1.5, right - x) };
}

/**
 * Appends a timeline to `container`. Returns `{ stage, frame, redraw }`, where `frame` is the
 * geometry of the most recent draw.
 *
 * Options:
 * - `label`: the accessible name.
 * - `height()`: returns the height of the plot area.
 * - `paint(context, frame)`: draws the plot area.
 * - `margin(context, frame)`: draws the label area to its left.
 * - `hitTest(x, y, frame)`: returns null, or an object with any of `lines` (the tooltip),
 *   `paint(context)` (the hover highlight) and `pick()` (the click handler).
 * - `keys`: additional key handlers, by key name.
 * - `bands`: false to omit the fault bands behind the data.
 */
export function timeline(run, container, options) {
  const canvas = build("canvas", { "aria-hidden": "true" });
  const overlay = build("canvas", { class: "overlay", "aria-hidden": "true" });
  const label = `${options.label}. Arrow keys pan, + and − zoom, 0 shows the whole run.`;
  const stage = build("div", { class: "timeline", tabindex: 0, role: "application", "aria-label": label }, canvas, overlay);
  container.append(stage);
  const tip = tooltip(stage);
  const self = { stage, frame: null };
  const measure = () => {
    self.frame = makeFrame(run, Math.max(240, stage.clientWidth), options.height());
    stage.style.height = `${self.frame.height}px`;
    return self.frame;
  };
  // Reserve the height before the first lazy draw, so that links to later sections land correctly.
  measure();
  const draw = () => {
    const frame = measure();
    const context = sizedContext(canvas, frame.width, frame.height);
    drawAxis(context, frame);
    drawFaults(context, frame, options.bands !== false);
    withClip(context, frame, () => options.paint(context, frame));
    withClip(context, frame, () => drawSelectedTime(context, frame));
    options.margin?.(context, frame);
    hover(null);
  };
  self.redraw = drawLazily(stage, draw);
  const targetAt = (x, y) => faultAt(self.frame, x, y) ?? options.hitTest(x, y, self.frame);
  const hover = (point) => {
    const { frame } = self;
    const context = sizedContext(overlay, frame.width, frame.height);
    const target = point && targetAt(point.x, point.y);
    stage.classList.toggle("clickable", Boolean(target?.pick));
    if (target?.paint) withClip(context, frame, () => target.paint(context));
    if (target?.lines?.length > 0) tip.show(target.lines, point.x, point.y);
    else tip.hide();
  };
  const brush = (x1, x2, done) => {
    const { frame } = self;
    const clamp = (x) => Math.max(frame.left, Math.min(frame.right, x));
    const [left, right] = [clamp(Math.min(x1, x2)), clamp(Math.max(x1, x2))];
    const context = sizedContext(overlay, frame.width, frame.height);
    context.globalAlpha = 0.18;
    context.fillStyle = color("--accent");
    if (!done) context.fillRect(left, frame.top, right - left, frame.bottom - frame.top);
    else if (right - left > 5) view.setWindow(frame.time(left), frame.time(right));
  };
  const click = ({ x, y }) => {
    stage.focus({ preventScroll: true });
    const { frame } = self;
    const target = targetAt(x, y);
    if (target?.pick) target.pick();
    else if (x > frame.left && y > frame.top && y < frame.bottom) view.select({ time: frame.time(x) });
  };
  listenToPointer(stage, { frame: () => self.frame, hover, brush, click });
  listenToKeys(stage, options.keys ?? {});
  view.on("window", self.redraw);
  view.on("select", self.redraw);
  onThemeChange(self.redraw);
  return self;
}

function drawAxis(context, frame) {
  const { left, right, top, bottom, width } = frame;
  const { step, ticks } = niceTicks(frame.from / 1e9, frame.to / 1e9, (right - left) / 100);
  const digits = Math.max(0, -Math.floor(Math.log10(step) + 1e-9));
  context.strokeStyle = color("--grid");
  context.lineWidth = 1;
  context.strokeRect(left + 0.5, top + 0.5, right - left - 1, bottom - top - 1);
  for (const seconds of ticks) {
    const x = Math.round(frame.x(seconds * 1e9)) + 0.5;
    strokeLine(context, [x, top], [x, bottom + 3]);
    const label = `${seconds.toFixed(digits)} s`;
    const half = context.measureText(label).width / 2 + 4;
    drawText(context, label, Math.min(x, width - half), bottom + 6, { color: "--muted", align: "center", baseline: "top" });
  }
}

/** Draws the fault lanes, the fault bands behind the data, and the milestones. */
function drawFaults(context, frame, bands) {
  const { all, milestoneMarks } = faultModel(frame.run);
  withClip(context, { ...frame, top: 0 }, () => {
    for (const fault of all) {
      const span = visibleSpan(frame, fault);
      if (!span) continue;
      const [y, height] = [fault.lane * LANE_HEIGHT + 1, LANE_HEIGHT - 3];
      context.fillStyle = color("--band");
      // The bands are translucent, and more than three on top of each other would be too dark.
      if (bands && fault.lane < 3) context.fillRect(span.x, frame.top, span.width, frame.bottom - frame.top);
      context.fillStyle = color("--band-head");
      context.fillRect(span.x, y, span.width, height);
      // The pattern distinguishes link faults from node faults.
      context.fillStyle = hatch(context, fault.on_links ? "rising" : "dots", "--band-line");
      context.fillRect(span.x, y, span.width, height);
      const x = Math.max(span.x, frame.left) + 4;
      context.font = canvasFont();
      const text = fault.overflow ? "" : fitText(context, escapeText(fault.summary ?? fault.name), span.x + span.width - x - 4);
      context.fillStyle = color("--band-head");
      if (text) context.fillRect(x - 3, y, context.measureText(text).width + 6, height);
      drawText(context, text, x, y + height / 2 + 0.5);
    }
    let nextFree = -Infinity;
    for (const { time, label } of milestoneMarks) {
      const x = Math.round(frame.x(time)) + 0.5;
      if (x < frame.left || x > frame.right) continue;
      context.strokeStyle = color("--muted");
      context.lineWidth = 1;
      context.setLineDash([2, 4]);
      strokeLine(context, [x, frame.top], [x, frame.bottom]);
      context.setLineDash([]);
      const width = context.measureText(label).width + 5;
      const left = x + width > frame.right ? x - width : x + 4;
      if (left < nextFree) continue;
      nextFree = left + width;
      // Milestones come after the faults have healed, so the first lane is free for their labels.
      drawText(context, label, left, LANE_HEIGHT / 2, { color: "--muted", halo: true });
    }
  });
}

function faultAt(frame, x, y) {
  const lane = Math.floor(y / LANE_HEIGHT);
  const time = frame.time(x);
  const tolerance = 3 * (frame.time(1) - frame.time(0));
  const isHit = (candidate) => candidate.lane === lane && time >= candidate.from - tolerance && time <= candidate.to + tolerance;
  const fault = x >= frame.left && y < frame.top && faultModel(frame.run).all.findLast(isHit);
  return fault ? { lines: faultLines(fault, frame.run), pick: () => view.setWindow(fault.from, fault.to) } : null;
}

/** Draws a vertical line at the selected time. */
function drawSelectedTime(context, frame) {
  const x = frame.x(view.selection.time);
  if (!(x >= frame.left && x <= frame.right)) return;
  context.strokeStyle = color("--accent");
  context.lineWidth = 1;
  context.setLineDash([4, 3]);
  strokeLine(context, [x, frame.top], [x, frame.bottom]);
  context.setLineDash([]);
}

function listenToPointer(stage, { frame, hover, brush, click }) {
  const pointers = new Map();
  let gesture = null;
  const localPoint = (event) => {
    const box = stage.getBoundingClientRect();
    return { x: event.clientX - box.left, y: event.clientY - box.top };
  };
  const panBy = (pixels) => view.pan(-pixels / (frame().right - frame().left));
  const zoom = (factor, x) => view.zoom(factor, frame().time(x));
  const pinch = (id, x) => {
    const other = [...pointers].find(([pointerId]) => pointerId !== id)?.[1];
    const before = pointers.get(id);
    pointers.set(id, x);
    if (other === undefined) return;
    zoom(Math.max(8, Math.abs(before - other)) / Math.max(8, Math.abs(x - other)), (x + other) / 2);
    panBy((x - before) / 2);
  };
  stage.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    const { x, y } = localPoint(event);
    stage.setPointerCapture(event.pointerId);
    pointers.set(event.pointerId, x);
    gesture = pointers.size === 2 ? { kind: "pinch" } : { kind: event.shiftKey ? "brush" : "press", x, y, last: x };
  });
  stage.addEventListener("pointermove", (event) => {
    const { x, y } = localPoint(event);
    if (!gesture) return hover({ x, y });
    if (gesture.kind === "pinch") return pinch(event.pointerId, x);
    if (gesture.kind === "press" && Math.hypot(x - gesture.x, y - gesture.y) > CLICK_TOLERANCE) gesture.kind = "pan";
    if (gesture.kind === "pan") panBy(x - gesture.last);
    if (gesture.kind === "brush") brush(gesture.x, x, false);
    gesture.last = x;
  });
  const onRelease = (event) => {
    if (!pointers.delete(event.pointerId) || !gesture) return;
    if (gesture.kind === "press" && event.type === "pointerup") click(localPoint(event));
    if (gesture.kind === "brush") brush(gesture.x, localPoint(event).x, true);
    gesture = null;
  };
  stage.addEventListener("pointerup", onRelease);
  stage.addEventListener("pointercancel", onRelease);
  stage.addEventListener("pointerleave", () => !gesture && hover(null));
  stage.addEventListener("dblclick", (event) => zoom(0.4, localPoint(event).x));
  stage.addEventListener("wheel", (event) => {
    // Let the wheel scroll the page unless the timeline has focus or Ctrl is held. A touchpad pinch
    // arrives as a wheel event with Ctrl.
    if (!stage.contains(document.activeElement) && !event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    const pixels = event.deltaMode === 1 ? 16 : event.deltaMode === 2 ? 400 : 1;
    const deltaX = event.shiftKey ? event.deltaY || event.deltaX : event.deltaX;
    if (event.shiftKey || Math.abs(deltaX) > Math.abs(event.deltaY)) return panBy(-deltaX * pixels);
    zoom(Math.exp(Math.max(-250, Math.min(250, event.deltaY * pixels)) * 0.0022), localPoint(event).x);
  }, { passive: false });
}

function listenToKeys(stage, extraKeys) {
  const keys = {
    "+": () => view.zoom(0.6),
    "=": () => view.zoom(0.6),
    "-": () => view.zoom(1.6),
    0: () => view.reset(),
    ArrowLeft: () => view.pan(-0.15),
    ArrowRight: () => view.pan(0.15),
    Escape: () => view.clear(),
    ...extraKeys,
  };
  stage.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !keys[event.key]) return;
    event.preventDefault();
    keys[event.key](event);
  });
}
