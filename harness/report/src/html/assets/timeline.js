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
// Every timeline shows the window of its axis and supports the same gestures:
//
//   wheel, pinch, + -, double click   zoom            click, Enter   select
//   drag, ← →                         pan             Escape         deselect
//   Shift + drag                      zoom to range   0              show the whole run

import { TimeAxis } from "./axis.js";
import { canvasFont, withClip, color, fitText, hatch, onThemeChange, sizedContext, strokeLine, drawText } from "./canvas.js";
import { build, drawLazily, tooltip } from "./dom.js";
import { faultLines, faultModel } from "./faults.js";
import { escapeText } from "./text.js";
import { view } from "./view.js";

/** Width of the label area of timelines and grids, in pixels. */
export let leftMargin = 66;
/** The number of characters at the end of a name that stay visible, because they tell nodes apart. */
export const NAME_TAIL = 2;

/** Widens the margin for the names of the nodes, within reason. Call this before any plot is mounted. */
export function fitLeftMargin({ endpoints }) {
  const lengths = endpoints.filter(({ role }) => role === "node").map(({ name }) => name.length);
  leftMargin = Math.max(leftMargin, Math.min(8 * Math.max(...lengths) + 16, 130));
}

const [RIGHT_MARGIN, AXIS_HEIGHT, LANE_HEIGHT] = [14, 22, 15];
/** A pointer that moves farther than this many pixels is dragging, not clicking. */
const CLICK_TOLERANCE = 4;

/**
 * Returns the geometry of a timeline whose plot area is `plotHeight` pixels high. `from` and `to`
 * are positions on `axis`. `pixel` and `position` convert between positions and pixels, and `x` and
 * `time` between times and pixels.
 */
export function makeFrame(axis, width, plotHeight, { from, to } = axis.viewport.window) {
  const { run } = axis;
  const { lanes, milestoneMarks } = faultModel(run);
  const top = Math.max(lanes, Math.sign(milestoneMarks.length)) * LANE_HEIGHT + 5;
  const bottom = top + plotHeight;
  const left = leftMargin;
  const right = Math.max(leftMargin + 40, width - RIGHT_MARGIN);
  const scale = (right - left) / Math.max(1, to - from);

  const frame = {
    ...{ run, axis, from, to, width, left, right, top, bottom, height: bottom + AXIS_HEIGHT },
    pixel: (position) => left + (position - from) * scale,
    position: (x) => from + (x - left) / scale,
    x: (time) => frame.pixel(axis.positionOfTime(time)),
    time: (x) => axis.timeAt(frame.position(x)),
  };
  return frame;
}

/** Returns the visible part of an interval of time in pixels as `{ x, width }`, or null. */
export function visibleSpan(frame, interval) {
  const { from, to } = frame.axis.positionsOf(interval);
  const x = Math.max(frame.left - 20, frame.pixel(from));
  const right = Math.min(frame.right + 20, frame.pixel(to));
  return right < frame.left || x > frame.right ? null : { x, width: Math.max(1.5, right - x) };
}

/**
 * Appends a timeline to `container`. Returns `{ stage, frame, redraw }`, where `frame` is the
 * geometry of the most recent draw.
 *
 * Options:
 * - `label`: the accessible name.
 * - `axis()`: returns the horizontal axis. The default is time, in the window of the charts.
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
    self.frame = makeFrame(options.axis?.() ?? new TimeAxis(run, view.charts), Math.max(240, stage.clientWidth), options.height());
    stage.style.height = `${self.frame.height}px`;
    return self.frame;
  };
  // The pointer can arrive before the first lazy draw.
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
    else if (right - left > 5) frame.axis.viewport.setWindow(frame.position(left), frame.position(right));
  };
  const click = ({ x, y }) => {
    stage.focus({ preventScroll: true });
    const { frame } = self;
    const target = targetAt(x, y);
    if (target?.pick) target.pick();
    else if (x > frame.left && y > frame.top && y < frame.bottom) view.select({ time: frame.time(x) });
  };
  listenToPointer(stage, { frame: () => self.frame, hover, brush, click });
  listenToKeys(stage, () => self.frame.axis.viewport, options.keys ?? {});
  view.on("charts", self.redraw);
  view.on("select", self.redraw);
  onThemeChange(self.redraw);
  return self;
}

function drawAxis(context, frame) {
  const { left, right, top, bottom, width } = frame;
  context.strokeStyle = color("--grid");
  context.lineWidth = 1;
  context.strokeRect(left + 0.5, top + 0.5, right - left - 1, bottom - top - 1);

  context.font = canvasFont();
  for (const { position, label, align = "center" } of frame.axis.ticks(frame, right - left)) {
    const x = Math.round(frame.pixel(position)) + 0.5;
    strokeLine(context, [x, top], [x, bottom + 3]);

    const labelWidth = context.measureText(label).width;
    const style = { color: "--muted", align, baseline: "top" };
    if (align === "center") drawText(context, label, Math.min(x, width - labelWidth / 2 - 4), bottom + 6, style);
    else if (x + labelWidth <= width) drawText(context, label, x, bottom + 6, style);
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
      // The label of a brief fault extends beyond its bar, up to whatever follows in its lane.
      const next = fault.next ? frame.pixel(frame.axis.positionsOf(fault.next).from) : Infinity;
      const milestones = fault.lane === 0 ? milestoneMarks.map(({ time }) => frame.x(time)).filter((mark) => mark > x) : [];
      const end = Math.max(span.x + span.width, Math.min(next, frame.right, ...milestones));
      const text = fault.overflow ? "" : fitText(context, faultLabel(fault), end - x - 4);
      context.fillStyle = color("--band-head");
      if (text) context.fillRect(x - 3, y, Math.min(context.measureText(text).width + 6, span.x + span.width - x + 3), height);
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

/**
 * Returns the label of a fault's bar, which may get cut off. Explanations cite a fault by its name.
 * That name comes first for a node fault, because the tracks already show which nodes it hit.
 */
function faultLabel({ name, summary, on_links: isOnLinks }) {
  if (!summary) return escapeText(name);
  return escapeText(isOnLinks ? `${summary} (${name})` : `${name}: ${summary}`);
}

function faultAt(frame, x, y) {
  if (x < frame.left || y >= frame.top) return null;

  const lane = Math.floor(y / LANE_HEIGHT);
  const fault = faultModel(frame.run).all.findLast((candidate) => {
    const span = candidate.lane === lane && visibleSpan(frame, candidate);
    return span && x >= span.x - CLICK_TOLERANCE && x <= span.x + span.width + CLICK_TOLERANCE;
  });
  if (!fault) return null;

  const { from, to } = frame.axis.positionsOf(fault);
  return { lines: faultLines(fault, frame.run), pick: () => frame.axis.viewport.setWindow(from, to) };
}

function drawSelectedTime(context, frame) {
  const { time } = view.selection;
  if (Number.isFinite(time)) drawCursor(context, frame, frame.axis.positionOfTime(time), "--accent");
}

/** Draws a dashed vertical line at a position on the axis. */
export function drawCursor(context, frame, position, colorName) {
  const x = frame.pixel(position);
  if (x < frame.left || x > frame.right) return;

  context.strokeStyle = color(colorName);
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
  const panBy = (pixels) => frame().axis.viewport.pan(-pixels / (frame().right - frame().left));
  const zoom = (factor, x) => frame().axis.viewport.zoom(factor, frame().position(x));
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

function listenToKeys(stage, viewport, extraKeys) {
  const keys = {
    "+": () => viewport().zoom(0.6),
    "=": () => viewport().zoom(0.6),
    "-": () => viewport().zoom(1.6),
    0: () => viewport().reset(),
    ArrowLeft: () => viewport().pan(-0.15),
    ArrowRight: () => viewport().pan(0.15),
    Escape: () => view.clear(),
    ...extraKeys,
  };
  stage.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !keys[event.key]) return;
    event.preventDefault();
    keys[event.key](event);
  });
}
