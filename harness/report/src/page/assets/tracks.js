// The tracks of the diagram: one for each node, service and client, and what was the matter with it.

import { canvasFont, color, fitted, hatch, strokeLine, write } from "./canvas.js";
import { faultsOf } from "./faults.js";
import { visible } from "./text.js";
import { spanIn } from "./timeline.js";
import { endName } from "./words.js";

/** How many clients get a track each before anybody asks. */
const FEW_CLIENTS = 6;

/** What clients get as long as nobody has chosen: a track each, or one together. */
export function clientsByDefault(run) {
  const clients = run.ends.filter((end) => end.role === "client").length;
  return clients <= FEW_CLIENTS && run.ends.length <= 16 ? "each" : "together";
}

/**
 * `{ tracks, trackOf, height }`: nodes, then services and strangers, then clients. A track is
 * `{ label, role, ends, middle, room }`, in pixels from the first one's upper edge.
 */
export function tracksOf(run, clients) {
  const order = { node: 0, service: 1, stranger: 2, client: 3 };
  const ends = run.ends.map((_, end) => end).sort((a, b) => order[run.ends[a].role] - order[run.ends[b].role] || a - b);
  const track = (label, these) => ({ label, role: run.ends[these[0]].role, ends: these });
  const callers = ends.filter((end) => run.ends[end].role === "client");
  const tracks = ends.filter((end) => !callers.includes(end)).map((end) => track(endName(run, end), [end]));
  const nodes = tracks.length;
  if (clients === "each") tracks.push(...callers.map((end) => track(endName(run, end), [end])));
  if (clients === "together" && callers.length > 0) tracks.push(track("clients", callers));
  const room = Math.max(6000 / Math.max(300, tracks.length), Math.min(64, 420 / nodes));
  let height = 4;
  for (const one of tracks) {
    one.room = one.role === "client" ? Math.min(room, clients === "together" ? 44 : 28) : room;
    one.middle = height + one.room / 2;
    height += one.room;
  }
  const trackOf = new Int32Array(run.ends.length).fill(-1);
  tracks.forEach((one, i) => one.ends.forEach((end) => (trackOf[end] = i)));
  return { tracks, trackOf, height: height + 4 };
}

const STATES = { down: ["rising", "--bad"], paused: ["dots", "--doubt"], deaf: ["level", "--bad"] };
const SIDES = [["falling", "--n4"], ["rising", "--n0"], ["level", "--n2"], ["dots", "--n3"]];

/** Draws the lines of the tracks, behind them the sides of partitions, on them when nodes were down, paused or cut off. */
export function drawTracks(context, frame, { tracks, trackOf }, chosen) {
  const { run, left, right, top } = frame;
  const { states } = faultsOf(run);
  for (const { end, side, label, from, to } of states.filter((state) => state.is === "side")) {
    const [track, span] = [tracks[trackOf[end]], spanIn(frame, { from, to })];
    if (!track || !span) continue;
    const [y, height] = [top + track.middle - track.room / 2, track.room];
    fillHatched(context, SIDES[side % SIDES.length], { x: span.x, y, width: span.width, height }, 0.26);
    if (span.width > 16 && height > 14) write(context, label, Math.max(span.x, left) + 4, y + 9, { font: canvasFont(11, "bold"), rim: true });
  }
  for (const track of tracks) {
    const y = Math.round(top + track.middle) + 0.5;
    context.fillStyle = color("--chosen");
    if (track.ends.includes(chosen)) context.fillRect(left, y - track.room / 2, right - left, track.room);
    context.strokeStyle = color(track.role === "node" ? "--ink" : "--quiet");
    context.lineWidth = 1;
    strokeLine(context, [left, y], [right, y]);
  }
  for (const state of states) {
    const [track, span] = [tracks[trackOf[state.end]], spanIn(frame, state)];
    if (track && span && STATES[state.is]) drawState(context, frame, top + track.middle, track.room, span, state);
  }
}

function fillHatched(context, [form, name], { x, y, width, height }, alpha) {
  context.globalAlpha = alpha;
  context.fillStyle = hatch(context, form, name);
  context.fillRect(x, y, width, height);
  context.globalAlpha = 1;
}

function drawState(context, frame, middle, room, { x, width }, { is, label, by, to }) {
  const height = Math.min(room * 0.62, 26);
  const box = { x, y: middle - height / 2, width, height };
  context.fillStyle = color("--paper");
  context.fillRect(x, box.y, width, height);
  fillHatched(context, STATES[is], box, 0.55);
  context.strokeStyle = color(STATES[is][1]);
  context.lineWidth = 1;
  context.strokeRect(x, box.y, width, height);
  const font = canvasFont(10.5, "bold");
  context.font = font;
  const text = fitted(context, by && is !== "deaf" ? `${label}: ${visible(by, 40)}` : label, width - 10);
  if (height > 12 && text) write(context, text, Math.max(x, frame.left) + 5, middle, { color: STATES[is][1], font, rim: true });
  if (is !== "down" || to >= frame.run.end) return;
  // It begins to live again.
  context.fillStyle = color("--good");
  context.fillRect(x + width - 1, middle - room * 0.4, 2.5, room * 0.8);
}

/** Draws the names to the left of the tracks; `marked` is the number of the one that keys go along. */
export function drawTrackNames(context, { left, top }, { tracks }, marked) {
  let free = -Infinity;
  tracks.forEach(({ label, role, middle }, i) => {
    if (middle < free) return;
    free = middle + 12;
    const font = canvasFont(role === "node" ? 12.5 : 11, role === "node" ? "bold" : "");
    context.font = font;
    const name = i === marked ? "--accent" : role === "node" ? "--ink" : "--quiet";
    write(context, fitted(context, label, left - 14), left - 8, top + middle, { color: name, font, align: "right" });
    if (i === marked) context.fillRect(0, top + middle - 8, 4, 16);
  });
}
