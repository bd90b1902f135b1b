// The whole run in small, above the diagram, with the window in it. Dragging moves the window, or draws
// a new one beside it.

import { color, onThemeChange, sizedContext, write } from "./canvas.js";
import { build } from "./elements.js";
import { densityOf } from "./messages.js";
import { frameOf } from "./timeline.js";
import { view } from "./view.js";

const HEIGHT = 30;

/** `{ canvas, redraw(mask) }`: the mask says which messages count; without one it stays as it was. */
export function overview(run) {
  const canvas = build("canvas", { class: "overview", "aria-hidden": "true" });
  const whole = { from: 0, to: run.end };
  let [mask, counts, frame] = [null, null, null];
  const draw = () => {
    const width = Math.max(240, canvas.parentElement.clientWidth);
    if (width !== frame?.width) counts = null;
    frame = frameOf(run, width, HEIGHT, whole);
    counts ??= densityOf(run.messages, whole, mask, new Int32Array(run.ends.length), 1, Math.floor((frame.right - frame.left) / 3));
    drawOverview(sizedContext(canvas, width, HEIGHT), frame, counts);
  };
  let held = null;
  const timeAt = (event) => frame.time(event.clientX - canvas.getBoundingClientRect().left);
  canvas.addEventListener("pointerdown", (event) => {
    const at = timeAt(event);
    const { from, to } = view.window;
    canvas.setPointerCapture(event.pointerId);
    held = { at, from, to, moves: at > from && at < to && to - from < view.end };
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!held) return;
    const at = timeAt(event);
    if (held.moves) view.setWindow(held.from + at - held.at, held.to + at - held.at);
    else if (Math.abs(frame.x(at) - frame.x(held.at)) > 4) view.setWindow(held.at, at);
  });
  canvas.addEventListener("pointerup", () => (held = null));
  canvas.addEventListener("pointercancel", () => (held = null));
  onThemeChange(draw);
  return {
    canvas,
    redraw(...changed) {
      if (changed.length > 0) [mask, counts] = [changed[0], null];
      if (canvas.isConnected) draw();
    },
  };
}

function drawOverview(context, { left, right, x }, { sent, lost, bins }) {
  const width = (right - left) / bins;
  const most = sent.reduce((a, b) => Math.max(a, b), 1);
  for (const [counts, name] of [[sent, "--quiet"], [lost, "--bad"]]) {
    context.fillStyle = color(name);
    counts.forEach((count, bin) => {
      const height = (HEIGHT - 3) * Math.sqrt(count / most);
      if (count > 0) context.fillRect(left + bin * width, HEIGHT - height, Math.max(1, width - 0.5), height);
    });
  }
  const [from, to] = [x(view.window.from), Math.max(x(view.window.from) + 3, x(view.window.to))];
  context.fillStyle = color("--paper");
  context.globalAlpha = 0.6;
  context.fillRect(left, 0, from - left, HEIGHT);
  context.fillRect(to, 0, right - to, HEIGHT);
  context.globalAlpha = 1;
  context.strokeStyle = color("--accent");
  context.lineWidth = 2;
  context.strokeRect(from, 1, to - from, HEIGHT - 2);
  write(context, "whole run", left - 8, HEIGHT / 2, { color: "--quiet", align: "right" });
}
