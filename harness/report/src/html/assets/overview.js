// A minimap of the whole run above the diagram, with the current window outlined. Dragging inside
// the window moves it, and dragging outside selects a new one.

import { color, onThemeChange, sizedContext, drawText } from "./canvas.js";
import { build } from "./dom.js";
import { messageDensity } from "./messages.js";
import { makeFrame } from "./timeline.js";
import { view } from "./view.js";

const HEIGHT = 30;

/**
 * Builds the minimap and returns `{ canvas, redraw(mask) }`. `mask` selects the messages to count.
 * Without an argument, `redraw` keeps the previous mask.
 */
export function overview(run) {
  const canvas = build("canvas", { class: "overview", "aria-hidden": "true" });
  const whole = { from: 0, to: run.end };
  let [mask, counts, frame] = [null, null, null];
  const draw = () => {
    const width = Math.max(240, canvas.parentElement.clientWidth);
    if (width !== frame?.width) counts = null;
    frame = makeFrame(run, width, HEIGHT, whole);
    counts ??= messageDensity(run.messages, whole, mask, new Int32Array(run.endpoints.length), 1, Math.floor((frame.right - frame.left) / 3));
    drawOverview(sizedContext(canvas, width, HEIGHT), frame, counts);
  };
  let drag = null;
  const timeAt = (event) => frame.time(event.clientX - canvas.getBoundingClientRect().left);
  canvas.addEventListener("pointerdown", (event) => {
    const time = timeAt(event);
    const { from, to } = view.window;
    canvas.setPointerCapture(event.pointerId);
    drag = { time, from, to, isMove: time > from && time < to && to - from < view.end };
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!drag) return;
    const time = timeAt(event);
    if (drag.isMove) view.setWindow(drag.from + time - drag.time, drag.to + time - drag.time);
    else if (Math.abs(frame.x(time) - frame.x(drag.time)) > 4) view.setWindow(drag.time, time);
  });
  canvas.addEventListener("pointerup", () => (drag = null));
  canvas.addEventListener("pointercancel", () => (drag = null));
  onThemeChange(draw);
  return {
    canvas,
    redraw(...args) {
      if (args.length > 0) [mask, counts] = [args[0], null];
      if (canvas.isConnected) draw();
    },
  };
}

function drawOverview(context, { left, right, x }, { sent, dropped, bins }) {
  const width = (right - left) / bins;
  const max = sent.reduce((a, b) => Math.max(a, b), 1);
  for (const [counts, colorName] of [[sent, "--muted"], [dropped, "--bad"]]) {
    context.fillStyle = color(colorName);
    counts.forEach((count, bin) => {
      const height = (HEIGHT - 3) * Math.sqrt(count / max);
      if (count > 0) context.fillRect(left + bin * width, HEIGHT - height, Math.max(1, width - 0.5), height);
    });
  }
  const [from, to] = [x(view.window.from), Math.max(x(view.window.from) + 3, x(view.window.to))];
  context.fillStyle = color("--bg");
  context.globalAlpha = 0.6;
  context.fillRect(left, 0, from - left, HEIGHT);
  context.fillRect(to, 0, right - to, HEIGHT);
  context.globalAlpha = 1;
  context.strokeStyle = color("--accent");
  context.lineWidth = 2;
  context.strokeRect(from, 1, to - from, HEIGHT - 2);
  drawText(context, "whole run", left - 8, HEIGHT / 2, { color: "--muted", align: "right" });
}
