// A minimap of the whole run above the diagram, with its faults, and the diagram's window outlined.
// It is always in time, whatever the diagram's axis or excerpt. Dragging inside the window moves it,
// and dragging outside selects a new one.

import { diagramAxis, TimeAxis } from "./axis.js";
import { color, onThemeChange, sizedContext, drawText } from "./canvas.js";
import { build } from "./dom.js";
import { faultModel } from "./faults.js";
import { messageDensity } from "./messages.js";
import { showExcerpt } from "./navigation.js";
import { makeFrame, visibleSpan } from "./timeline.js";
import { view } from "./view.js";

const HEIGHT = 26;
/** The width of the narrowest window that the pointer can grab, in pixels. */
const MIN_GRAB_WIDTH = 12;

/** Builds the minimap. Returns `{ canvas, redraw() }`. */
export function overview(run) {
  const canvas = build("canvas", { class: "overview", "aria-hidden": "true" });
  const axis = new TimeAxis(run);
  const whole = { from: 0, to: run.end };
  let counts = null;
  let frame = null;

  const redraw = () => {
    const width = Math.max(240, canvas.parentElement.clientWidth);
    if (width !== frame?.width) counts = null;

    frame = makeFrame(axis, width, HEIGHT, whole);
    const bins = Math.floor((frame.right - frame.left) / 3);
    counts ??= messageDensity(run.messages, whole, null, new Int32Array(run.endpoints.length), 1, bins);
    drawOverview(sizedContext(canvas, width, HEIGHT), frame, counts);
  };

  let drag = null;
  const timeAt = (event) => frame.time(event.clientX - canvas.getBoundingClientRect().left);
  canvas.addEventListener("pointerdown", (event) => {
    const start = timeAt(event);
    const { from, to } = shownPeriod(run);
    // A narrow window is too small to grab, so it jumps to the pointer.
    const isNarrow = frame.x(to) - frame.x(from) < MIN_GRAB_WIDTH;
    const isInside = start > from && start < to && to - from < run.end;
    const { window } = diagramAxis(run).viewport;
    canvas.setPointerCapture(event.pointerId);
    drag = { start, offset: isNarrow ? 0 : from - start, span: window.to - window.from, isMove: isNarrow || isInside };
    if (isNarrow) dragTo(frame, drag, start);
  });
  canvas.addEventListener("pointermove", (event) => drag && dragTo(frame, drag, timeAt(event)));
  canvas.addEventListener("pointerup", () => (drag = null));
  canvas.addEventListener("pointercancel", () => (drag = null));
  onThemeChange(redraw);
  return { canvas, redraw };
}

/** Returns the period that the diagram shows. */
function shownPeriod(run) {
  const axis = diagramAxis(run);
  const { from, to } = axis.viewport.window;
  const { mask } = run.events.excerpt;
  // Start at the excerpt's first event. The column of padding before it stands for all earlier
  // events, and would stretch the period back to them.
  const start = mask ? run.events.time[mask.indexOf(1)] : 0;
  const end = axis.timeAt(to);
  return { from: Math.min(end, Math.max(start, axis.timeAt(from))), to: end };
}

/** Moves the window with the pointer, or spans a new one from the start of the drag. */
function dragTo(frame, { start, offset, span, isMove }, time) {
  if (!isMove && Math.abs(frame.x(time) - frame.x(start)) <= 4) return;

  // Leave the excerpt, because it omits the events in the part of the run that the user is moving
  // to.
  showExcerpt(frame.run, -1);
  if (!isMove) {
    view.setWindow(start, time);
    return;
  }

  const axis = diagramAxis(frame.run);
  const from = axis.positionOfTime(time + offset);
  axis.viewport.setWindow(from, from + span);
}

function drawOverview(context, frame, { sent, dropped, bins }) {
  const { run, left, right } = frame;
  context.fillStyle = color("--band-head");
  for (const fault of faultModel(run).all) {
    const span = visibleSpan(frame, fault);
    if (span) context.fillRect(span.x, 0, span.width, HEIGHT);
  }

  const width = (right - left) / bins;
  const max = sent.reduce((a, b) => Math.max(a, b), 1);
  for (const [counts, colorName] of [[sent, "--muted"], [dropped, "--bad"]]) {
    context.fillStyle = color(colorName);
    counts.forEach((count, bin) => {
      const height = (HEIGHT - 3) * Math.sqrt(count / max);
      if (count > 0) context.fillRect(left + bin * width, HEIGHT - height, Math.max(1, width - 0.5), height);
    });
  }

  const period = shownPeriod(run);
  const from = frame.x(period.from);
  const to = Math.max(from + 3, frame.x(period.to));
  context.fillStyle = color("--bg");
  context.globalAlpha = 0.45;
  context.fillRect(left, 0, from - left, HEIGHT);
  context.fillRect(to, 0, right - to, HEIGHT);
  context.globalAlpha = 1;
  context.strokeStyle = color("--accent");
  context.lineWidth = 2;
  context.strokeRect(from, 1, to - from, HEIGHT - 2);
  drawText(context, "whole run", left - 8, HEIGHT / 2, { color: "--muted", align: "right" });
}
