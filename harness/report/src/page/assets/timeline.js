// The one time axis of the page: the diagram, operations and charts all stand on it.
//
//   ┌──────┬────────────────────────────┐
//   │      │ ▒ cut n0 | n1 n2 ▒ over    │   faults, side by side where they overlap; moments with a name
//   ├──────┼────────────────────────────┤ top
//   │ n0   │ what `paint` draws         │
//   ├──────┼────────────────────────────┤ bottom
//   │      │ 0 s       1 s       2 s    │
//   └──────┴────────────────────────────┘
//
// Every timeline shows `view.window` between the same pixels, and knows the same gestures:
//
//   wheel, pinch, + -, double click   zoom          click, Enter   choose what is there
//   drag, ← →                         move          Escape         let go of it
//   Shift and drag                    zoom into     0              the whole run

import { canvasFont, clipped, color, fitted, hatch, onThemeChange, sizedContext, strokeLine, write } from "./canvas.js";
import { build, lazily, tooltip } from "./elements.js";
import { roundValues } from "./bins.js";
import { faultLines, faultsOf } from "./faults.js";
import { visible } from "./text.js";
import { view } from "./view.js";

/** Where data begins, on timelines and grids. */
export const LEFT = 66;
const [RIGHT, AXIS, LANE] = [14, 22, 15];
/** Pixels that a pointer may move in a click. */
const STILL = 4;

/** Where times and things are on a timeline of this width, whose data is `body` pixels high. */
export function frameOf(run, width, body, { from, to } = view.window) {
  const { lanes, marks } = faultsOf(run);
  const top = Math.max(lanes, Math.sign(marks.length)) * LANE + 5;
  const [left, right] = [LEFT, Math.max(LEFT + 40, width - RIGHT)];
  const perNs = (right - left) / Math.max(1, to - from);
  return {
    ...{ run, from, to, width, left, right, top, bottom: top + body, height: top + body + AXIS },
    x: (time) => left + (time - from) * perNs,
    time: (x) => from + (x - left) / perNs,
  };
}

/** The part of `from..to` that is in sight, in pixels: `{ x, width }`, or null. */
export function spanIn(frame, { from, to }) {
  const [x, right] = [Math.max(frame.left - 20, frame.x(from)), Math.min(frame.right + 20, frame.x(to))];
  return right < frame.left || x > frame.right ? null : { x, width: Math.max(1.5, right - x) };
}

/**
 * Puts a timeline into `container`. `options`:
 * `label`, for those who do not see it; `height()`, of the data;
 * `paint(context, frame)` draws the data, `margin(context, frame)` what stands to the left of it;
 * `at(x, y, frame)` says what is there: `{ lines, paint(context), pick() }`, each if wanted, or null;
 * `keys`: what further keys do, by name; `bands`: false if faults are not to lie behind the data.
 * Gives `{ stage, frame, redraw }`; `frame` is what was drawn last.
 */
export function timeline(run, container, options) {
  const base = build("canvas", { "aria-hidden": "true" });
  const over = build("canvas", { class: "over", "aria-hidden": "true" });
  const label = `${options.label}. Arrow keys move, + and − zoom, 0 shows the whole run.`;
  const stage = build("div", { class: "timeline", tabindex: 0, role: "application", "aria-label": label }, base, over);
  container.append(stage);
  const tip = tooltip(stage);
  const self = { stage, frame: null };
  const measure = () => {
    self.frame = frameOf(run, Math.max(240, stage.clientWidth), options.height());
    stage.style.height = `${self.frame.height}px`;
    return self.frame;
  };
  // What is drawn later has its room already: links to parts of the page lead there.
  measure();
  const draw = () => {
    const frame = measure();
    const context = sizedContext(base, frame.width, frame.height);
    drawAxis(context, frame);
    drawFaults(context, frame, options.bands !== false);
    clipped(context, frame, () => options.paint(context, frame));
    clipped(context, frame, () => drawMoment(context, frame));
    options.margin?.(context, frame);
    hover(null);
  };
  self.redraw = lazily(stage, draw);
  const thingAt = (x, y) => faultAt(self.frame, x, y) ?? options.at(x, y, self.frame);
  const hover = (point) => {
    const { frame } = self;
    const context = sizedContext(over, frame.width, frame.height);
    const thing = point && thingAt(point.x, point.y);
    stage.classList.toggle("picks", Boolean(thing?.pick));
    if (thing?.paint) clipped(context, frame, () => thing.paint(context));
    if (thing?.lines?.length > 0) tip.show(thing.lines, point.x, point.y);
    else tip.hide();
  };
  const brush = (x1, x2, done) => {
    const { frame } = self;
    const inside = (x) => Math.max(frame.left, Math.min(frame.right, x));
    const [left, right] = [inside(Math.min(x1, x2)), inside(Math.max(x1, x2))];
    const context = sizedContext(over, frame.width, frame.height);
    context.globalAlpha = 0.18;
    context.fillStyle = color("--accent");
    if (!done) context.fillRect(left, frame.top, right - left, frame.bottom - frame.top);
    else if (right - left > 5) view.setWindow(frame.time(left), frame.time(right));
  };
  const click = ({ x, y }) => {
    stage.focus({ preventScroll: true });
    const { frame } = self;
    const thing = thingAt(x, y);
    if (thing?.pick) thing.pick();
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
  const { step, at } = roundValues(frame.from / 1e9, frame.to / 1e9, (right - left) / 100);
  const digits = Math.max(0, -Math.floor(Math.log10(step) + 1e-9));
  context.strokeStyle = color("--grid");
  context.lineWidth = 1;
  context.strokeRect(left + 0.5, top + 0.5, right - left - 1, bottom - top - 1);
  for (const seconds of at) {
    const x = Math.round(frame.x(seconds * 1e9)) + 0.5;
    strokeLine(context, [x, top], [x, bottom + 3]);
    const label = `${seconds.toFixed(digits)} s`;
    const half = context.measureText(label).width / 2 + 4;
    write(context, label, Math.min(x, width - half), bottom + 6, { color: "--quiet", align: "center", base: "top" });
  }
}

/** Faults in their lanes, as bands behind the data, and the moments that are named. */
function drawFaults(context, frame, bands) {
  const { all, marks } = faultsOf(frame.run);
  clipped(context, { ...frame, top: 0 }, () => {
    for (const fault of all) {
      const span = spanIn(frame, fault);
      if (!span) continue;
      const [y, height] = [fault.lane * LANE + 1, LANE - 3];
      context.fillStyle = color("--band");
      // Where many overlap, it is dark enough.
      if (bands && fault.lane < 3) context.fillRect(span.x, frame.top, span.width, frame.bottom - frame.top);
      context.fillStyle = color("--band-head");
      context.fillRect(span.x, y, span.width, height);
      // What acts on nodes is told from what acts on links by its form.
      context.fillStyle = hatch(context, fault.on_links ? "rising" : "dots", "--band-line");
      context.fillRect(span.x, y, span.width, height);
      const x = Math.max(span.x, frame.left) + 4;
      context.font = canvasFont();
      const text = fault.crowded ? "" : fitted(context, visible(fault.summary ?? fault.name), span.x + span.width - x - 4);
      context.fillStyle = color("--band-head");
      if (text) context.fillRect(x - 3, y, context.measureText(text).width + 6, height);
      write(context, text, x, y + height / 2 + 0.5);
    }
    let free = -Infinity;
    for (const { at, label } of marks) {
      const x = Math.round(frame.x(at)) + 0.5;
      if (x < frame.left || x > frame.right) continue;
      context.strokeStyle = color("--quiet");
      context.lineWidth = 1;
      context.setLineDash([2, 4]);
      strokeLine(context, [x, frame.top], [x, frame.bottom]);
      context.setLineDash([]);
      const width = context.measureText(label).width + 5;
      const left = x + width > frame.right ? x - width : x + 4;
      if (left < free) continue;
      free = left + width;
      // Once faults are over their first lane is free.
      write(context, label, left, LANE / 2, { color: "--quiet", rim: true });
    }
  });
}

function faultAt(frame, x, y) {
  const lane = Math.floor(y / LANE);
  const time = frame.time(x);
  const near = 3 * (frame.time(1) - frame.time(0));
  const isHere = (one) => one.lane === lane && time >= one.from - near && time <= one.to + near;
  const fault = x >= frame.left && y < frame.top && faultsOf(frame.run).all.findLast(isHere);
  return fault ? { lines: faultLines(fault, frame.run), pick: () => view.setWindow(fault.from, fault.to) } : null;
}

/** The moment that is selected. */
function drawMoment(context, frame) {
  const x = frame.x(view.selection.time);
  if (!(x >= frame.left && x <= frame.right)) return;
  context.strokeStyle = color("--accent");
  context.lineWidth = 1;
  context.setLineDash([4, 3]);
  strokeLine(context, [x, frame.top], [x, frame.bottom]);
  context.setLineDash([]);
}

function listenToPointer(stage, { frame, hover, brush, click }) {
  const fingers = new Map();
  let gesture = null;
  const place = (event) => {
    const box = stage.getBoundingClientRect();
    return { x: event.clientX - box.left, y: event.clientY - box.top };
  };
  const panBy = (pixels) => view.pan(-pixels / (frame().right - frame().left));
  const zoom = (factor, x) => view.zoom(factor, frame().time(x));
  const pinch = (id, x) => {
    const other = [...fingers].find(([one]) => one !== id)?.[1];
    const before = fingers.get(id);
    fingers.set(id, x);
    if (other === undefined) return;
    zoom(Math.max(8, Math.abs(before - other)) / Math.max(8, Math.abs(x - other)), (x + other) / 2);
    panBy((x - before) / 2);
  };
  stage.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    const { x, y } = place(event);
    stage.setPointerCapture(event.pointerId);
    fingers.set(event.pointerId, x);
    gesture = fingers.size === 2 ? { kind: "pinch" } : { kind: event.shiftKey ? "brush" : "press", x, y, last: x };
  });
  stage.addEventListener("pointermove", (event) => {
    const { x, y } = place(event);
    if (!gesture) return hover({ x, y });
    if (gesture.kind === "pinch") return pinch(event.pointerId, x);
    if (gesture.kind === "press" && Math.hypot(x - gesture.x, y - gesture.y) > STILL) gesture.kind = "pan";
    if (gesture.kind === "pan") panBy(x - gesture.last);
    if (gesture.kind === "brush") brush(gesture.x, x, false);
    gesture.last = x;
  });
  const end = (event) => {
    if (!fingers.delete(event.pointerId) || !gesture) return;
    if (gesture.kind === "press" && event.type === "pointerup") click(place(event));
    if (gesture.kind === "brush") brush(gesture.x, place(event).x, true);
    gesture = null;
  };
  stage.addEventListener("pointerup", end);
  stage.addEventListener("pointercancel", end);
  stage.addEventListener("pointerleave", () => !gesture && hover(null));
  stage.addEventListener("dblclick", (event) => zoom(0.4, place(event).x));
  stage.addEventListener("wheel", (event) => {
    // The wheel belongs to the page until somebody is in here or holds Ctrl, as a touchpad's pinch does.
    if (!stage.contains(document.activeElement) && !event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    const pixels = event.deltaMode === 1 ? 16 : event.deltaMode === 2 ? 400 : 1;
    const across = event.shiftKey ? event.deltaY || event.deltaX : event.deltaX;
    if (event.shiftKey || Math.abs(across) > Math.abs(event.deltaY)) return panBy(-across * pixels);
    zoom(Math.exp(Math.max(-250, Math.min(250, event.deltaY * pixels)) * 0.0022), place(event).x);
  }, { passive: false });
}

function listenToKeys(stage, own) {
  const keys = {
    "+": () => view.zoom(0.6),
    "=": () => view.zoom(0.6),
    "-": () => view.zoom(1.6),
    0: () => view.reset(),
    ArrowLeft: () => view.pan(-0.15),
    ArrowRight: () => view.pan(0.15),
    Escape: () => view.clear(),
    ...own,
  };
  stage.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || !keys[event.key]) return;
    event.preventDefault();
    keys[event.key](event);
  });
}
