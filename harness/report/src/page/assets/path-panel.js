// The path of an element in the diagram, and beside it as text.

import { arrowOf, drawChosen } from "./arrows.js";
import { canvasFont, color, write } from "./canvas.js";
import { build, button } from "./elements.js";
import { chooseMessage, followElement, lookAt } from "./focus.js";
import { countOf, formatTime, visible } from "./text.js";
import { view } from "./view.js";
import { elementText, endName, kindOf, whyDropped } from "./words.js";

/** How many dropped messages are drawn, and how many lines a list has. */
const MOST_DROPS = 1000;
const MOST_LINES = 60;

/** Draws a path in front of faded messages, and the message that is chosen. */
export function drawPath(context, frame, layout, { element, steps, drops, never, missing }, chosen) {
  const { run } = frame;
  const text = elementText(run, element);
  const lost = drops.slice(0, MOST_DROPS).map((row) => arrowOf(frame, layout, row));
  for (const arrow of lost) drawChosen(context, run, arrow, { width: lost.length < 12 ? 2 : 1 });
  for (const { row } of steps) if (row >= 0) drawChosen(context, run, arrowOf(frame, layout, row));
  if (chosen >= 0) drawChosen(context, run, arrowOf(frame, layout, chosen), { width: 4 });
  const absent = never.map((end) => tellOnTrack(context, frame, layout, end, `∅ ${text} never came here`));
  const gone = missing.map(({ end }) => tellOnTrack(context, frame, layout, end, `∅ ${text} came, and was not shown in the end`));
  tellWhy(context, frame, lost.filter(Boolean), [...absent, ...gone]);
  steps.forEach((step, i) => drawNumber(context, frame, layout, step, i + 1));
}

/** The reason beside a cross, where nothing else stands. */
function tellWhy(context, frame, arrows, taken) {
  const told = [];
  context.font = canvasFont(11, "bold");
  for (const { row, x2, y2 } of arrows) {
    const text = whyDropped(frame.run, row);
    if (told.filter((one) => one === text).length > 2) continue;
    const width = context.measureText(text).width;
    const isFree = ({ left, y }) =>
      left > frame.left && left + width < frame.right && !taken.some((box) => Math.abs(box.y - y) < 14 && box.left < left + width && left < box.right);
    // To the right of it, or below.
    const place = [{ left: x2 + 12, y: y2 }, { left: x2 - width, y: y2 + 16 }].find(isFree);
    if (!place) continue;
    told.push(text);
    taken.push({ ...place, right: place.left + width });
    write(context, text, place.left, place.y, { color: "--bad", font: canvasFont(11, "bold"), rim: true });
  }
}

function drawNumber(context, frame, { tracks, trackOf }, { end, at }, number) {
  const track = tracks[trackOf[end]];
  if (!track) return;
  const [x, y] = [frame.x(at), frame.top + track.middle];
  context.fillStyle = color("--accent");
  context.beginPath();
  context.arc(x, y, Math.min(9, Math.max(6, track.room / 3)), 0, 2 * Math.PI);
  context.fill();
  write(context, String(number), x, y + 0.5, { color: "--paper", font: canvasFont(number > 99 ? 8 : 10.5, "bold"), align: "center" });
}

/** Words at the right end of a node's track, above its line; gives the place they take. */
function tellOnTrack(context, frame, { tracks, trackOf }, end, text) {
  const { middle, room } = tracks[trackOf[end]];
  const [right, y] = [frame.right - 8, frame.top + middle - Math.min(14, room / 3)];
  write(context, text, right, y, { color: "--bad", font: canvasFont(room > 24 ? 12 : 10, "bold"), align: "right", rim: true });
  return { left: right - context.measureText(text).width, right, y };
}

/** The path as text. */
export function pathPanel(run, path) {
  const { element, steps, drops, never, missing } = path;
  const text = elementText(run, element);
  const nodes = run.ends.filter((end) => end.role === "node").length;
  const names = (ends) => ends.map((end) => endName(run, end)).join(", ");
  const stop = () => view.select({ element: -1, node: -1 });
  return build(
    "section",
    { class: "path", "aria-label": `The path of ${text}` },
    build("h3", {}, `The path of ${text} `, button("show all of it", () => followElement(run, element)), button("stop following", stop)),
    run.spread.exact ? null : build("p", { class: "guess" }, "What messages carry is a guess here: these nodes speak a protocol of their own."),
    build("p", {}, acknowledged(run, element)),
    build("ol", {}, ...firstOf(steps.map((step) => stepLine(run, step)))),
    drops.length > 0 ? build("h4", {}, "Where it stopped") : null,
    build("ul", {}, ...firstOf(dropLines(run, drops))),
    run.spread.drops.complete ? null : build("p", { class: "guess" }, "More dropped messages carried it than are listed here."),
    never.length > 0
      ? build("p", { class: "bad" }, `∅ It never came to ${names(never)}.`)
      : build("p", { class: "good" }, `✓ It came to all ${countOf(nodes, "node")}.`),
    missing.length > 0 ? build("h4", {}, "Not shown in the end by") : null,
    build("ul", {}, ...missingLines(run, missing, names)),
  );
}

function firstOf(lines) {
  const more = lines.length - MOST_LINES;
  return more > 0 ? [...lines.slice(0, MOST_LINES), build("li", {}, `and ${countOf(more, "more line")}`)] : lines;
}

function acknowledged(run, element) {
  const { invoked, acked, failed } = run.spread.elements;
  const began = Number.isNaN(invoked[element]) ? "No operation is known that brought it" : `A client gave it at ${formatTime(invoked[element])}`;
  if (!Number.isNaN(acked[element])) return `${began}, it was acknowledged at ${formatTime(acked[element])}.`;
  return failed[element] ? `${began}, and it was refused.` : `${began}, it was never acknowledged.`;
}

function stepLine(run, { row, end, at, source, again }) {
  const from = source >= 0 ? `${endName(run, source)} → ` : "→ ";
  const text = `${from}${endName(run, end)} at ${formatTime(at)}${again ? " (again)" : ""}`;
  return row >= 0 ? build("li", {}, messageLink(run, row, text), ` ${kindOf(run, row)}`) : build("li", {}, `${text} (its message is not in this page)`);
}

function groupedBy(list, keyOf) {
  const groups = new Map();
  for (const one of list) groups.set(keyOf(one), [...(groups.get(keyOf(one)) ?? []), one]);
  return [...groups];
}

/** Dropped messages by whom they were for and why: `× to n4, cut off by partition-1: from n1 at 1.809 s, …` */
function dropLines(run, drops) {
  const { src, dest, ended } = run.messages;
  const titleOf = (row) => `× to ${endName(run, dest[row])}, ${whyDropped(run, row)}:`;
  return groupedBy(drops.slice(0, MOST_DROPS), titleOf).map(([title, rows]) => {
    const links = rows.slice(0, 12).flatMap((row) => [" ", messageLink(run, row, `from ${endName(run, src[row])} at ${formatTime(ended[row])}`)]);
    return build("li", {}, title, ...links, rows.length > 12 ? ` and ${countOf(rows.length - 12, "more message")}` : null);
  });
}

/** Nodes that had it, together where they went down together. */
function missingLines(run, missing, names) {
  return groupedBy(missing, ({ down }) => `${down?.from} ${down?.by}`).map(([, nodes]) => {
    const [{ down }] = nodes;
    const who = `∅ ${names(nodes.map((one) => one.end))}: `;
    if (!down) return build("li", { class: "bad" }, `${who}though it came there`);
    const link = button(`${down.label} from ${formatTime(down.from)}`, () => lookAt(down.from), { class: "link" });
    return build("li", { class: "bad" }, who, link, `${down.by ? ` (${visible(down.by, 60)})` : ""} after it came`);
  });
}

/** A button that chooses a message. */
export function messageLink(run, row, text) {
  return button(text, () => chooseMessage(run, row), { class: "link" });
}
