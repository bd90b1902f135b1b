// Shows the path of a followed value, both in the diagram and as text in a panel.

import { messageArrow, drawHighlighted } from "./arrows.js";
import { canvasFont, color, drawText, strokeLine } from "./canvas.js";
import { build, button } from "./dom.js";
import { selectMessage } from "./navigation.js";
import { nodesWith } from "./path.js";
import { pluralize, formatDuration, formatTime, escapeText } from "./text.js";
import { valueText, endpointName, messageType, describeDrop, describeRequest } from "./labels.js";

/** Maximum number of dropped messages to draw, and of items in a list. */
const MAX_DRAWN_DROPS = 1000;
const MAX_LIST_ITEMS = 60;

/** Draws the path of a value and the selected message on top of the faded diagram. */
export function drawPath(context, frame, layout, { value, steps, drops, unreached, missing, deadlines }, selectedRow) {
  const { run } = frame;
  const text = valueText(run, value);
  deadlines.forEach((deadline, i) => drawDeadline(context, frame, deadline, i));
  const dropArrows = drops.slice(0, MAX_DRAWN_DROPS).map((row) => messageArrow(frame, layout, row));
  for (const arrow of dropArrows) drawHighlighted(context, run, arrow, { width: dropArrows.length < 12 ? 2 : 1 });
  for (const { row } of steps) if (row >= 0) drawHighlighted(context, run, messageArrow(frame, layout, row));
  if (selectedRow >= 0) drawHighlighted(context, run, messageArrow(frame, layout, selectedRow), { width: 4 });
  const unreachedLabels = unreached.map((endpoint) => labelTrack(context, frame, layout, endpoint, `∅ ${text} never arrived`));
  const missingLabels = missing.map(({ endpoint }) => labelTrack(context, frame, layout, endpoint, `∅ ${text} is missing from the final read`));
  labelDrops(context, frame, dropArrows.filter(Boolean), [...unreachedLabels, ...missingLabels]);
  steps.forEach((step, i) => drawStepNumber(context, frame, layout, step, i + 1));
}

/** Draws a latency limit, and shades the time after it. `line` keeps the labels of several apart. */
function drawDeadline(context, frame, { condition, time }, line) {
  const x = frame.x(time);
  if (x > frame.right) return;

  context.fillStyle = context.strokeStyle = color("--bad");
  context.globalAlpha = 0.08;
  context.fillRect(x, frame.top, frame.right - x, frame.bottom - frame.top);
  context.globalAlpha = 1;
  context.lineWidth = 2;
  strokeLine(context, [x, frame.top], [x, frame.bottom]);

  const text = `limit: ${escapeText(condition, 80)}`;
  const style = { color: "--bad", font: canvasFont(11, "bold"), halo: true };
  context.font = style.font;
  const left = Math.max(frame.left + 4, Math.min(x + 6, frame.right - 4 - context.measureText(text).width));
  drawText(context, text, left, frame.top + 10 + 14 * line, style);
}

/** Labels dropped messages with their drop reason, avoiding the `occupied` boxes. */
function labelDrops(context, frame, arrows, occupied) {
  const drawn = [];
  context.font = canvasFont(11, "bold");
  for (const { row, x2, y2 } of arrows) {
    const text = describeDrop(frame.run, row);
    if (drawn.filter((label) => label === text).length > 2) continue;
    const width = context.measureText(text).width;
    const isFree = ({ left, y }) =>
      left > frame.left && left + width < frame.right && !occupied.some((box) => Math.abs(box.y - y) < 14 && box.left < left + width && left < box.right);
    // Try to the right of the cross, then below it.
    const position = [{ left: x2 + 12, y: y2 }, { left: x2 - width, y: y2 + 16 }].find(isFree);
    if (!position) continue;
    drawn.push(text);
    occupied.push({ ...position, right: position.left + width });
    drawText(context, text, position.left, position.y, { color: "--bad", font: canvasFont(11, "bold"), halo: true });
  }
}

function drawStepNumber(context, frame, { tracks, trackIndex }, { row, endpoint, time }, number) {
  const track = tracks[trackIndex[endpoint]];
  if (!track) return;

  const x = row >= 0 ? frame.pixel(frame.axis.messages.endTime[row]) : frame.x(time);
  const y = frame.top + track.middle;
  context.fillStyle = color("--accent");
  context.beginPath();
  context.arc(x, y, Math.min(9, Math.max(7.5, track.height / 3)), 0, 2 * Math.PI);
  context.fill();
  drawText(context, String(number), x, y + 0.5, { color: "--bg", font: canvasFont(number > 9 ? 8.5 : 10.5, "bold"), align: "center" });
}

/** Draws a label above the right end of a node's track. Returns the box that it occupies. */
function labelTrack(context, frame, { tracks, trackIndex }, endpoint, text) {
  const { middle, height } = tracks[trackIndex[endpoint]];
  // Stay above the bar of a state, which reaches up to 13 pixels from the middle.
  const [right, y] = [frame.right - 8, frame.top + middle - Math.min(22, 0.42 * height)];
  drawText(context, text, right, y, { color: "--bad", font: canvasFont(height > 24 ? 12 : 10, "bold"), align: "right", halo: true });
  return { left: right - context.measureText(text).width, right, y };
}

/** Builds the panel that describes the path of a value. */
export function pathPanel(run, path) {
  const { value, steps, drops, unreached, missing } = path;
  const text = valueText(run, value);
  const time = run.propagation.values.timeToAll[value];
  const holders = nodesWith(run, value, "present").length;
  const share = `${holders === run.uptimes.length ? "all" : `${holders} of`} ${pluralize(run.uptimes.length, "node")}`;
  const names = (endpoints) => endpoints.map((endpoint) => endpointName(run, endpoint)).join(", ");
  const sentence = (start, nodes, style) => (nodes.length > 0 ? build("p", { class: style }, `${start} ${names(nodes)}.`) : null);
  // Omit the duration if the run missed a limit on stable latency. The report then already shows a
  // duration, which was measured differently, by reads. Also omit it if the deliveries do not prove it.
  const hasFigure = run.latencyLimits.some((limit) => limit.from_acknowledgment);
  const duration = hasFigure || !run.propagation.hasExactTimes ? "" : ` after ${formatDuration(time)}`;
  return build(
    "section",
    { class: "path", "aria-label": `Path of value ${text}` },
    build("h3", { tabindex: -1 }, `Path of value ${text}`),
    Number.isNaN(time) ? null : build("p", {}, `The value reached ${share}${duration}.`),
    sentence("∅ The value never reached", unreached, "bad"),
    sentence("∅ The value is missing from the final read of", missing.map(({ endpoint }) => endpoint), "bad"),
    sentence("During the run, the value was missing from a read of", nodesWith(run, value, "lapsed"), "bad"),
    sentence("The value was returned wrongly or more than once by", nodesWith(run, value, "wronglyPresent"), "bad"),
    sentence("It is not required on", nodesWith(run, value, "notRequired"), "note"),
    sentence("It was not checked on", nodesWith(run, value, "notChecked"), "note"),
    build("p", {}, describeRequest(run, value)),
    build("ol", {}, ...truncateList(steps.map((step) => stepLine(run, step)))),
    drops.length > 0 ? build("h4", {}, "Dropped messages") : null,
    build("ul", {}, ...truncateList(dropLines(run, drops))),
    run.propagation.drops.complete ? null : build("p", { class: "note" }, "The list of dropped messages is incomplete."),
    run.propagation.ambiguous ? build("p", { class: "note" }, "The values in each message are inferred, and may be wrong.") : null,
  );
}

function truncateList(lines) {
  const more = lines.length - MAX_LIST_ITEMS;
  return more > 0 ? [...lines.slice(0, MAX_LIST_ITEMS), build("li", {}, `and ${pluralize(more, "more line")}`)] : lines;
}

function stepLine(run, { row, endpoint, time, source, isRepeat }) {
  const from = source >= 0 ? `${endpointName(run, source)} → ` : "→ ";
  const text = `${from}${endpointName(run, endpoint)} at ${formatTime(time)}${isRepeat ? " (again)" : ""}`;
  return row >= 0 ? build("li", {}, messageLink(run, row, text), ` ${messageType(run, row)}`) : build("li", {}, `${text} (the message is not included in this report)`);
}

function groupBy(list, keyFor) {
  const groups = new Map();
  for (const item of list) groups.set(keyFor(item), [...(groups.get(keyFor(item)) ?? []), item]);
  return [...groups];
}

/**
 * Lists dropped messages, grouped by destination and reason, as in
 * `× to n4, blocked by partition-1: from n1 at 1.809 s …`.
 */
function dropLines(run, drops) {
  const { src, dest, endTime } = run.messages;
  const titleFor = (row) => `× to ${endpointName(run, dest[row])}, ${describeDrop(run, row)}:`;
  return groupBy(drops.slice(0, MAX_DRAWN_DROPS), titleFor).map(([title, rows]) => {
    const links = rows.slice(0, 12).flatMap((row, i) => [i === 0 ? " " : ", ", messageLink(run, row, `from ${endpointName(run, src[row])} at ${formatTime(endTime[row])}`)]);
    return build("li", {}, title, ...links, rows.length > 12 ? ` and ${pluralize(rows.length - 12, "more message")}` : null);
  });
}

/** Builds a link that selects a message. */
export function messageLink(run, row, text) {
  return button(text, () => selectMessage(run, row), { class: "link" });
}
