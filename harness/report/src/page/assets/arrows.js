// Messages in front of the tracks: as arrows, or as a picture of their density where there are too many.

import { canvasFont, color, strokeCross, strokeLine, write } from "./canvas.js";
import { labelOf, reasonOf } from "./words.js";

/** From how many on arrows are hairlines. */
const MANY = 500;

/** The line of a message in pixels: `{ row, x1, y1, x2, y2 }`, or null if a track is hidden. */
export function arrowOf(frame, { tracks, trackOf }, row) {
  const { src, dest, sent, ended, fate } = frame.run.messages;
  const [from, to] = [tracks[trackOf[src[row]]], tracks[trackOf[dest[row]]]];
  if (!from || !to) return null;
  // A dropped one ends on its way: one that was cut off or lost in the middle, else before its receiver.
  const share = fate[row] === 0 ? 1 : ["cut", "loss"].includes(reasonOf(frame.run, row)) ? 0.55 : 0.86;
  const [x1, y1] = [frame.x(sent[row]), frame.top + from.middle];
  const [x2, y2] = [frame.x(fate[row] === 1 ? frame.run.end : ended[row]), y1 + share * (to.middle - from.middle)];
  // Far outside, coordinates would lose their digits: the line is cut there, at the same slope.
  const [low, high] = [frame.left - 60, frame.right + 60];
  const y = (x) => (x2 === x1 ? y1 : y1 + ((x - x1) / (x2 - x1)) * (y2 - y1));
  return {
    row,
    ...(x1 < low ? { x1: low, y1: y(low) } : { x1, y1 }),
    ...(x2 > high ? { x2: high, y2: y(high) } : { x2, y2 }),
  };
}

const LOOKS = {
  reply: { name: "--quiet", alpha: 0.5, dash: [] },
  request: { name: "--quiet", alpha: 0.8, dash: [] },
  flying: { name: "--ink", alpha: 0.5, dash: [1, 4] },
  message: { name: "--ink", alpha: 0.72, dash: [] },
  copy: { name: "--ink", alpha: 0.72, dash: [6, 4] },
  lost: { name: "--bad", alpha: 0.95, dash: [] },
};

function lookOf(run, row) {
  const { fate, copy, cause, src, dest } = run.messages;
  if (fate[row] > 0) return fate[row] === 2 ? "lost" : "flying";
  if (copy[row]) return "copy";
  if (cause[row] >= 0) return "reply";
  return [src[row], dest[row]].some((end) => run.ends[end].role === "client") ? "request" : "message";
}

/** Draws arrows; `fade` (0 to 1) lets them step back behind a path that is followed. */
export function drawArrows(context, { run, left, right }, arrows, fade) {
  const many = arrows.length > MANY;
  const crowd = Math.max(0.3, Math.min(1, 700 / arrows.length));
  const groups = new Map();
  for (const arrow of arrows) {
    // Of many, those that only pass through the window step back behind those that begin or end in it.
    const passes = many && arrow.x1 < left && arrow.x2 > right;
    const key = `${passes ? "passes" : "here"} ${lookOf(run, arrow.row)}`;
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(arrow);
  }
  for (const key of [...groups.keys()].sort().reverse()) {
    const [where, look] = key.split(" ");
    const { name, alpha, dash } = LOOKS[look];
    const list = groups.get(key);
    context.strokeStyle = context.fillStyle = color(name);
    context.globalAlpha = alpha * fade * crowd * (where === "passes" ? 0.35 : 1);
    context.lineWidth = many ? 1 / (devicePixelRatio || 1) : 1.2;
    context.setLineDash(dash);
    strokeArrows(context, list, many);
    context.setLineDash([]);
    if (look === "lost") for (const arrow of list) drawDrop(context, run, arrow, many ? 2.5 : 4);
    else if (look !== "flying") for (const arrow of arrows.length < 2000 ? list : []) fillHead(context, arrow, many ? 4.5 : 6.5);
  }
  context.globalAlpha = 1;
}

/**
 * Without a graphics card, Chromium draws hairlines ten times as fast as wider lines, and fastest many in
 * one path; wider ones six times as fast if each is a path of its own.
 */
function strokeArrows(context, arrows, many) {
  const batch = many ? 256 : 1;
  for (let i = 0; i < arrows.length; i += batch) {
    context.beginPath();
    for (const arrow of arrows.slice(i, i + batch)) traceArrow(context, arrow);
    context.stroke();
  }
}

/** A line, or an arc for somebody who sends to its own track. */
function traceArrow(context, { x1, y1, x2, y2 }) {
  context.moveTo(x1, y1);
  if (y1 === y2) context.quadraticCurveTo((x1 + x2) / 2, y1 - 18, Math.max(x2, x1 + 6), y2);
  else context.lineTo(x2, y2);
}

function fillHead(context, { x1, y1, x2, y2 }, size) {
  const angle = Math.atan2(y2 - (y1 === y2 ? y1 - 12 : y1), x2 - x1);
  const corner = (turn) => [x2 - size * Math.cos(angle + turn), y2 - size * Math.sin(angle + turn)];
  context.beginPath();
  context.moveTo(x2, y2);
  context.lineTo(...corner(0.42));
  context.lineTo(...corner(-0.42));
  context.fill();
}

/** The end of a dropped message: a cross, before a wall if it was cut off, in a box if the receiver was down. */
function drawDrop(context, run, { row, x2: x, y2: y }, r) {
  strokeCross(context, x, y, r);
  const reason = reasonOf(run, row);
  if (reason === "cut") strokeLine(context, [x + r + 2.5, y - r - 2], [x + r + 2.5, y + r + 2]);
  if (reason === "node-down") context.strokeRect(x - r - 1.5, y - r - 1.5, 2 * r + 3, 2 * r + 3);
}

/** Draws one message thick, in front of others; `dash` if it is only related to the one that is chosen. */
export function drawChosen(context, run, arrow, { width = 3, dash = [] } = {}) {
  if (!arrow) return;
  const lost = run.messages.fate[arrow.row] === 2;
  for (const [name, more] of [["--paper", 4], [lost ? "--bad" : "--accent", 0]]) {
    context.strokeStyle = context.fillStyle = color(name);
    context.lineWidth = width + more;
    context.setLineDash(more ? [] : dash);
    strokeArrows(context, [arrow], false);
  }
  context.setLineDash([]);
  if (lost) drawDrop(context, run, arrow, width + 3);
  else fillHead(context, arrow, 5 + 2 * width);
}

/** Writes types and values along arrows that have room for it. */
export function drawArrowLabels(context, { run, left, right }, arrows) {
  const taken = [];
  context.font = canvasFont(10.5);
  for (const { x1, y1, x2, y2, row } of arrows) {
    const text = labelOf(run, row);
    const width = context.measureText(text).width;
    if (Math.hypot(x2 - x1, y2 - y1) < width + 26 || x2 - x1 < 24) continue;
    const [x, y] = [x1 + (x2 - x1) * 0.42, y1 + (y2 - y1) * 0.42];
    const angle = Math.atan2(y2 - y1, x2 - x1);
    const [across, down] = [(width * Math.cos(angle)) / 2 + 8, (width * Math.abs(Math.sin(angle))) / 2 + 7];
    const meets = (box) => Math.abs(box.x - x) < box.across + across && Math.abs(box.y - y) < box.down + down;
    if (x < left || x > right || taken.some(meets)) continue;
    taken.push({ x, y, across, down });
    context.save();
    context.translate(x, y);
    context.rotate(angle);
    const name = run.messages.fate[row] === 2 ? "--bad" : "--ink";
    write(context, text, 0, -2, { color: name, font: canvasFont(10.5), align: "center", base: "bottom", rim: true });
    context.restore();
  }
}

/** Draws how many messages each track sent (above its line), got (below it) and did not get (in front, red). */
export function drawDensity(context, { left, right, top }, { tracks }, density, fade) {
  const { bins } = density;
  const width = (right - left) / bins;
  // Nodes are compared with nodes: who plays many clients at once would dwarf them.
  const most = { node: 1, client: 1 };
  const group = (track) => (track.role === "client" ? "client" : "node");
  const countsOf = (list, i) => list.subarray(i * bins, (i + 1) * bins);
  tracks.forEach((track, i) => {
    for (const list of [density.sent, density.got]) most[group(track)] = countsOf(list, i).reduce((a, b) => Math.max(a, b), most[group(track)]);
  });
  tracks.forEach((track, i) => {
    const looks = [["sent", -1, "--ink", 0.5], ["got", 1, "--accent", 0.45], ["lost", 1, "--bad", 1]];
    for (const [name, sign, look, alpha] of looks) {
      context.fillStyle = color(look);
      context.globalAlpha = alpha * fade;
      countsOf(density[name], i).forEach((count, bin) => {
        // Logarithms let few messages be seen beside many.
        const height = sign * track.room * 0.46 * (Math.log1p(count) / Math.log1p(most[group(track)]));
        if (count > 0) context.fillRect(left + bin * width, top + track.middle, Math.max(width, 1), height);
      });
    }
  });
  context.globalAlpha = 1;
}

/** The nearest of `arrows` to a point, if it is near enough. */
export function arrowAt(arrows, x, y) {
  let [best, nearest] = [null, 49];
  for (const arrow of arrows) {
    const [dx, dy] = [arrow.x2 - arrow.x1, arrow.y2 - arrow.y1];
    const along = ((x - arrow.x1) * dx + (y - arrow.y1) * dy) / (dx * dx + dy * dy || 1);
    const share = Math.max(0, Math.min(1, along));
    const distance = (x - arrow.x1 - share * dx) ** 2 + (y - arrow.y1 - share * dy) ** 2;
    if (distance <= nearest) [best, nearest] = [arrow, distance];
  }
  return best;
}
