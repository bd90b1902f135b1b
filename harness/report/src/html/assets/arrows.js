// Draws the messages of the diagram, as arrows or, if there are too many, as a density plot.

import { canvasFont, color, strokeCross, strokeLine, drawText } from "./canvas.js";
import { arrowLabel, dropReason } from "./labels.js";

/**
 * Returns the line of a message in pixels as `{ row, x1, y1, x2, y2 }`, or null if the track of
 * its sender or receiver is hidden.
 */
export function messageArrow(frame, { tracks, trackIndex }, row) {
  const { src, dest, sent, endTime, outcome } = frame.axis.messages;
  const [from, to] = [tracks[trackIndex[src[row]]], tracks[trackIndex[dest[row]]]];
  if (!from || !to) return null;
  // The arrow of a dropped message ends between its receiver and the track before it, so that no other
  // node seems to be cut off. It ends about halfway for a partition or packet loss, and otherwise just
  // before the receiver.
  const shortfall = outcome[row] === 0 ? 0 : ["partition", "loss"].includes(dropReason(frame.run, row)) ? 0.45 : 0.14;
  const before = tracks[trackIndex[dest[row]] + Math.sign(from.middle - to.middle)];
  const [x1, y1] = [frame.pixel(sent[row]), frame.top + from.middle];
  const [x2, y2] = [frame.pixel(Number.isNaN(endTime[row]) ? frame.axis.end : endTime[row]), frame.top + to.middle + shortfall * (before.middle - to.middle)];
  // Clip the line near the viewport, because coordinates far outside it lose precision.
  const [low, high] = [frame.left - 60, frame.right + 60];
  const y = (x) => (x2 === x1 ? y1 : y1 + ((x - x1) / (x2 - x1)) * (y2 - y1));
  return {
    row,
    ...(x1 < low ? { x1: low, y1: y(low) } : { x1, y1 }),
    ...(x2 > high ? { x2: high, y2: y(high) } : { x2, y2 }),
  };
}

const ARROW_STYLES = {
  reply: { colorName: "--muted", alpha: 0.5, dash: [] },
  request: { colorName: "--muted", alpha: 0.8, dash: [] },
  inFlight: { colorName: "--fg", alpha: 0.5, dash: [1, 4] },
  message: { colorName: "--fg", alpha: 0.72, dash: [] },
  duplicate: { colorName: "--fg", alpha: 0.72, dash: [6, 4] },
  lost: { colorName: "--bad", alpha: 0.95, dash: [] },
};

function arrowStyleName(run, row) {
  const { outcome, duplicate, request, src, dest } = run.messages;
  if (outcome[row] > 0) return outcome[row] === 2 ? "lost" : "inFlight";
  if (duplicate[row]) return "duplicate";
  if (request[row] >= 0) return "reply";
  return [src[row], dest[row]].some((endpoint) => run.endpoints[endpoint].role === "client") ? "request" : "message";
}

/** Draws arrows. `fade` (0 to 1) scales their opacity, so that a followed path stands out. */
export function drawArrows(context, { run }, arrows, fade) {
  const groups = new Map();
  for (const arrow of arrows) {
    const style = arrowStyleName(run, arrow.row);
    if (!groups.has(style)) groups.set(style, []);
    groups.get(style).push(arrow);
  }
  for (const style of [...groups.keys()].sort().reverse()) {
    const { colorName, alpha, dash } = ARROW_STYLES[style];
    const list = groups.get(style);
    context.strokeStyle = context.fillStyle = color(colorName);
    context.globalAlpha = alpha * fade;
    context.lineWidth = 1.2;
    context.setLineDash(dash);
    for (const arrow of list) strokeArrow(context, arrow);
    context.setLineDash([]);
    if (style === "lost") for (const arrow of list) drawDrop(context, run, arrow, 4);
    else if (style !== "inFlight") for (const arrow of list) fillArrowhead(context, arrow, 6.5);
  }
  context.globalAlpha = 1;
}

/** Strokes a line, or an arc if the sender and receiver share a track. */
function strokeArrow(context, { x1, y1, x2, y2 }) {
  context.beginPath();
  context.moveTo(x1, y1);
  if (y1 === y2) context.quadraticCurveTo((x1 + x2) / 2, y1 - 18, Math.max(x2, x1 + 6), y2);
  else context.lineTo(x2, y2);
  context.stroke();
}

function fillArrowhead(context, { x1, y1, x2, y2 }, size) {
  const angle = Math.atan2(y2 - (y1 === y2 ? y1 - 12 : y1), x2 - x1);
  const corner = (offset) => [x2 - size * Math.cos(angle + offset), y2 - size * Math.sin(angle + offset)];
  context.beginPath();
  context.moveTo(x2, y2);
  context.lineTo(...corner(0.42));
  context.lineTo(...corner(-0.42));
  context.fill();
}

/**
 * Draws the end of a dropped message as a cross. A partition adds a wall behind the cross, and a
 * receiver that was down adds a box around it.
 */
function drawDrop(context, run, { row, x2: x, y2: y }, r) {
  strokeCross(context, x, y, r);
  const reason = dropReason(run, row);
  if (reason === "partition") strokeLine(context, [x + r + 2.5, y - r - 2], [x + r + 2.5, y + r + 2]);
  if (reason === "node-down") context.strokeRect(x - r - 1.5, y - r - 1.5, 2 * r + 3, 2 * r + 3);
}

/** Draws one message as a thick, outlined arrow. `dash` marks a related message. */
export function drawHighlighted(context, run, arrow, { width = 3, dash = [] } = {}) {
  if (!arrow) return;
  const dropped = run.messages.outcome[arrow.row] === 2;
  for (const [colorName, outline] of [["--bg", 4], [dropped ? "--bad" : "--accent", 0]]) {
    context.strokeStyle = context.fillStyle = color(colorName);
    context.lineWidth = width + outline;
    context.setLineDash(outline ? [] : dash);
    strokeArrow(context, arrow);
  }
  context.setLineDash([]);
  if (dropped) drawDrop(context, run, arrow, width + 3);
  else fillArrowhead(context, arrow, 5 + 2 * width);
}

/** Labels each arrow that is long enough with its message type and values, except over `boxes`. */
export function drawArrowLabels(context, { run, left, right }, arrows, boxes) {
  const occupied = [...boxes];
  context.font = canvasFont(10.5);
  for (const { x1, y1, x2, y2, row } of arrows) {
    const text = arrowLabel(run, row);
    const width = context.measureText(text).width;
    if (Math.hypot(x2 - x1, y2 - y1) < width + 26 || x2 - x1 < 8) continue;
    const [x, y] = [x1 + (x2 - x1) * 0.42, y1 + (y2 - y1) * 0.42];
    const angle = Math.atan2(y2 - y1, x2 - x1);
    const [halfWidth, halfHeight] = [(width * Math.cos(angle)) / 2 + 8, (width * Math.abs(Math.sin(angle))) / 2 + 7];
    const overlaps = (box) => Math.abs(box.x - x) < box.halfWidth + halfWidth && Math.abs(box.y - y) < box.halfHeight + halfHeight;
    if (x < left || x > right || occupied.some(overlaps)) continue;
    occupied.push({ x, y, halfWidth, halfHeight });
    context.save();
    context.translate(x, y);
    context.rotate(angle);
    const colorName = run.messages.outcome[row] === 2 ? "--bad" : "--fg";
    drawText(context, text, 0, -2, { color: colorName, font: canvasFont(10.5), align: "center", baseline: "bottom", halo: true });
    context.restore();
  }
}

/**
 * Draws a histogram along each track: sent messages above the line, received messages below it,
 * and dropped messages in red on top of the received ones.
 */
export function drawDensity(context, { left, right, top }, { tracks }, density) {
  const { bins } = density;
  const width = (right - left) / bins;
  // Scale nodes and clients separately, because a track shared by many clients would dwarf the
  // nodes.
  const max = { node: 1, client: 1 };
  const group = (track) => (track.role === "client" ? "client" : "node");
  const trackCounts = (list, i) => list.subarray(i * bins, (i + 1) * bins);
  tracks.forEach((track, i) => {
    for (const list of [density.sent, density.received]) max[group(track)] = trackCounts(list, i).reduce((a, b) => Math.max(a, b), max[group(track)]);
  });
  tracks.forEach((track, i) => {
    const layers = [["sent", -1, "--fg", 0.5], ["received", 1, "--accent", 0.45], ["dropped", 1, "--bad", 1]];
    for (const [name, direction, colorName, alpha] of layers) {
      context.fillStyle = color(colorName);
      context.globalAlpha = alpha;
      trackCounts(density[name], i).forEach((count, bin) => {
        // A logarithmic scale keeps small counts visible next to large ones.
        const barHeight = direction * track.height * 0.46 * (Math.log1p(count) / Math.log1p(max[group(track)]));
        if (count > 0) context.fillRect(left + bin * width, top + track.middle, Math.max(width, 1), barHeight);
      });
    }
  });
  context.globalAlpha = 1;
}

/** Returns the arrow nearest to a point, or null if none is within 7 pixels. */
export function arrowAt(arrows, x, y) {
  let [best, nearest] = [null, 49];
  for (const arrow of arrows) {
    const [dx, dy] = [arrow.x2 - arrow.x1, arrow.y2 - arrow.y1];
    const along = ((x - arrow.x1) * dx + (y - arrow.y1) * dy) / (dx * dx + dy * dy || 1);
    const fraction = Math.max(0, Math.min(1, along));
    const distance = (x - arrow.x1 - fraction * dx) ** 2 + (y - arrow.y1 - fraction * dy) ** 2;
    if (distance <= nearest) [best, nearest] = [arrow, distance];
  }
  return best;
}
