// The space-time diagram: a track for each node, service and client; messages are arrows in real time.
// Lamport's picture of 1978, with a filter and a magnifying glass.
//
//   filter ─────────┐
//   view.window ────┼─► arrows, or their density where there are too many
//   view.selection ─┴─► the path of an element, the details of a message

import { arrowAt, arrowOf, drawArrowLabels, drawArrows, drawChosen, drawDensity } from "./arrows.js";
import { upperBound } from "./bins.js";
import { color, legend, strokeCross, strokeLine } from "./canvas.js";
import { causesOf, effectsOf } from "./causes.js";
import { detailsPanel } from "./details.js";
import { build, button, tableOnDemand } from "./elements.js";
import { statesAt } from "./faults.js";
import { filterBar, maskOf } from "./filter.js";
import { chooseMessage, chooseOperation } from "./focus.js";
import { densityOf, neighbourOf, rowsInWindow } from "./messages.js";
import { drawOperation, operationLines, operationSamples, spanOfOperation } from "./operations.js";
import { overview } from "./overview.js";
import { pathOf } from "./path.js";
import { drawPath, messageLink, pathPanel } from "./path-panel.js";
import { countOf, formatDuration, formatTime } from "./text.js";
import { timeline } from "./timeline.js";
import { drawTrackNames, drawTracks, tracksOf } from "./tracks.js";
import { view } from "./view.js";
import { carriedBy, elementText, endName, factsOf, fateOf, kindOf } from "./words.js";

/** How many arrows and operations are drawn; beyond this it is their density. */
const MOST_ARROWS = 5000;
const MOST_OPERATIONS = 2000;
/** Pixels of a bin of the density. */
const BIN = 2;

/** Puts the diagram into `container`. */
export function mountDiagram(run, container) {
  const { messages, operations } = run;
  const spans = { count: operations.count, sent: operations.invoked, ended: operations.completed };
  const status = build("p", { class: "note" });
  const said = build("p", { class: "said", "aria-live": "polite" });
  const panel = build("div", { class: "panel", hidden: true });
  const say = (text) => (said.textContent = text);
  const state = { mask: null, layout: null, path: null, marked: -1, arrows: [], operations: [], density: null, fresh: false };

  const filtered = () => {
    state.mask = maskOf(run, bar.filter);
    state.layout = tracksOf(run, bar.filter.clients);
    strip.redraw(state.mask);
    line.redraw();
  };
  const bar = filterBar(run, filtered, say);
  const everything = button("whole run", () => view.reset(), { title: "0" });
  const strip = overview(run);
  container.append(bar.bar, build("div", { class: "controls" }, status, everything), strip.canvas);
  state.layout = tracksOf(run, bar.filter.clients);

  const readWindow = (frame) => {
    const { rows, count } = rowsInWindow(messages, frame, state.mask, MOST_ARROWS);
    const { layout } = state;
    const isMany = count > MOST_ARROWS;
    const bins = Math.floor((frame.right - frame.left) / BIN);
    state.density = isMany ? densityOf(messages, frame, state.mask, layout.trackOf, layout.tracks.length, bins) : null;
    state.arrows = isMany ? [] : rows.map((row) => arrowOf(frame, layout, row)).filter(Boolean);
    const shown = rowsInWindow(spans, frame, null, MOST_OPERATIONS);
    state.operations = shown.count > MOST_OPERATIONS ? [] : shown.rows.map((one) => ({ one, box: boxOfOperation(frame, layout, one) })).filter(({ box }) => box);
    const span = `${formatTime(frame.from)} to ${formatTime(frame.to)} (${formatDuration(frame.to - frame.from)})`;
    const none = messages.count === 0 ? "No messages were recorded in this run. " : "";
    status.textContent = `${none}${span}: ${countOf(count, "message")}${state.mask ? ", filtered" : ""}${isMany ? "; zoom in to see each" : ""}`;
  };

  const line = timeline(run, container, {
    label: "Messages over time. Up and down choose a track, then left and right go from message to message",
    bands: false,
    height: () => state.layout.height,
    paint(context, frame) {
      readWindow(frame);
      const { layout, arrows, density, path } = state;
      const fade = path ? 0.16 : 1;
      drawTracks(context, frame, layout, view.selection.node);
      context.globalAlpha = fade;
      for (const { one, box } of state.operations) drawOperation(context, run, one, box);
      if (density) drawDensity(context, frame, layout, density, fade);
      else drawArrows(context, frame, arrows, fade);
      if (!path && arrows.length <= 120) drawArrowLabels(context, frame, arrows);
      if (path) drawPath(context, frame, layout, path, view.selection.row);
      else drawRelated(context, frame, layout, view.selection.row);
      if (state.fresh) keepInSight(line.stage, panel, frame, layout);
      state.fresh = false;
      strip.redraw();
      numbers.refresh();
    },
    margin: (context, frame) => drawTrackNames(context, frame, state.layout, state.marked),
    at(x, y, frame) {
      const arrow = arrowAt(state.arrows, x, y);
      if (arrow) {
        return { lines: factsOf(run, arrow.row), paint: (context) => drawChosen(context, run, arrow, { width: 2 }), pick: () => chooseMessage(run, arrow.row) };
      }
      const isIn = ({ box }) => x >= box.x - 2 && x <= box.x + box.width + 2 && y >= box.y - 3 && y <= box.y + box.height + 3;
      const operation = state.operations.find(isIn);
      if (operation) return { lines: operationLines(run, operation.one), pick: () => chooseOperation(run, operation.one) };
      return trackUnder(run, frame, state, x, y);
    },
    keys: {
      ArrowUp: () => chooseTrack(-1),
      ArrowDown: () => chooseTrack(1),
      ArrowLeft: () => (state.marked < 0 ? view.pan(-0.15) : step(-1)),
      ArrowRight: () => (state.marked < 0 ? view.pan(0.15) : step(1)),
      Enter: () => panel.querySelector("h3")?.focus(),
      Escape: () => letGo(),
      "/": () => bar.focus(),
    },
  });

  const chooseTrack = (by) => {
    const { tracks } = state.layout;
    state.marked = Math.max(0, Math.min(tracks.length - 1, state.marked + by));
    say(`${tracks[state.marked].label}: left and right go along its messages`);
    line.redraw();
  };
  const step = (by) => {
    const { row } = view.selection;
    const start = row >= 0 ? row : upperBound(messages.sent, view.window.from) - (by > 0 ? 1 : 0);
    const next = neighbourOf(run, state.layout.tracks[state.marked].ends, start, by, state.mask);
    if (next >= 0) chooseMessage(run, next);
    else say(by > 0 ? "no later message on this track" : "no earlier message on this track");
  };
  /** The innermost first: a message or moment, the track, what is followed. */
  const letGo = () => {
    const { row, operation, time } = view.selection;
    if (row >= 0 || operation >= 0 || !Number.isNaN(time)) view.select({ row: -1, operation: -1, time: NaN });
    else if (state.marked >= 0) state.marked = -1;
    else view.clear();
    line.redraw();
    line.stage.focus({ preventScroll: true });
  };

  const select = () => {
    const { row, element } = view.selection;
    if (element !== (state.path?.element ?? -1)) state.path = element >= 0 ? pathOf(run, element) : null;
    const hadFocus = panel.contains(document.activeElement);
    panel.replaceChildren(...[state.path && pathPanel(run, state.path), row >= 0 && detailsPanel(run, row)].filter(Boolean));
    panel.hidden = panel.childElementCount === 0;
    if (row >= 0) say(factsOf(run, row).join(", "));
    if (hadFocus) (panel.querySelector("h3") ?? line.stage).focus({ preventScroll: true });
    state.fresh = row >= 0;
  };
  view.on("select", select);
  panel.addEventListener("keydown", (event) => event.key === "Escape" && letGo());

  const numbers = tableOnDemand("The messages of this window as a table", () => tableOfMessages(run, state.mask));
  container.append(said, panel, legend(signsOf(run)), numbers.box);
  select();
  return { line, state };
}

/** The drawer stands at the foot of the window: the page rolls on, if it covers a track that the message is about. */
function keepInSight(stage, panel, { run, top }, { tracks, trackOf }) {
  const { row } = view.selection;
  const ends = [run.messages.src[row], run.messages.dest[row]];
  const feet = ends.map((end) => tracks[trackOf[end]]).map((track) => (track ? track.middle + track.room / 2 : 0));
  const place = stage.getBoundingClientRect().top;
  const covered = place + top + Math.max(...feet) - panel.getBoundingClientRect().top;
  if (place > 0 && covered > 0) scrollBy(0, covered + 8);
}

/** The chosen message, and thin beside it what may have caused it (dotted) and what it may have caused (dashed). */
function drawRelated(context, frame, layout, row) {
  if (row < 0) return;
  const { run } = frame;
  const draw = (one, look) => drawChosen(context, run, arrowOf(frame, layout, one), look);
  const { reply, before } = causesOf(run, row);
  const { replies, sent } = effectsOf(run, row);
  for (const one of reply >= 0 ? [reply] : before.slice(0, 1)) draw(one, { width: 1.5, dash: [2, 3] });
  for (const one of [...replies, ...sent.slice(0, 12)]) draw(one, { width: 1.5, dash: [7, 4] });
  draw(row, { width: 3 });
}

function boxOfOperation(frame, { tracks, trackOf }, one) {
  const { client, process } = frame.run.operations;
  const track = tracks[trackOf[client[one]]];
  if (!track) return null;
  // Of clients that share a track, some stand above others.
  const isShared = track.ends.length > 1;
  const apart = isShared ? ((process[one] % 5) - 2) * Math.min(6, track.room / 6) : 0;
  const height = isShared ? 4 : Math.min(9, track.room * 0.5);
  return { ...spanOfOperation(frame, one), y: frame.top + track.middle + apart - height / 2, height };
}

/** What there is to say where no message is: how many there are, or what was the matter with the node. */
function trackUnder(run, frame, { layout, density }, x, y) {
  const number = layout.tracks.findIndex((track) => Math.abs(frame.top + track.middle - y) <= track.room / 2);
  const track = layout.tracks[number];
  if (!track) return null;
  if (x < frame.left) return { lines: [track.ends.slice(0, 12).map((end) => endName(run, end)).join(" ")] };
  const time = frame.time(x);
  const states = statesAt(run, track.ends[0], time).map(({ label, by, is }) => [is === "side" ? `side ${label}` : label, by].filter(Boolean).join(", "));
  if (!density) return { lines: states.length > 0 ? [track.label, ...states] : [] };
  const at = (counts) => counts[number * density.bins + Math.floor((x - frame.left) / BIN)] ?? 0;
  const counts = `sent ${countOf(at(density.sent), "message")}, got ${at(density.got)}, ${at(density.lost)} to it dropped`;
  return { lines: [`${track.label} at ${formatTime(time)}`, counts, ...states], pick: () => view.zoom(0.25, time) };
}

function tableOfMessages(run, mask) {
  const { rows, count } = rowsInWindow(run.messages, view.window, mask, 1000);
  const { src, dest, sent } = run.messages;
  const values = (row) => carriedBy(run, row, 4).map((element) => elementText(run, element)).join(" ");
  const cells = (row) => [messageLink(run, row, formatTime(sent[row])), endName(run, src[row]), endName(run, dest[row]), kindOf(run, row), values(row), fateOf(run, row)];
  return { caption: countOf(count, "message"), heads: ["sent", "from", "to", "type", "carried", "outcome"], rows: rows.map(cells) };
}

/** What the signs mean, as far as they occur in the run. */
function signsOf(run) {
  const { fate, copy } = run.messages;
  const arrow = (name, dash, end) => (context) => {
    context.strokeStyle = color(name);
    context.setLineDash(dash);
    strokeLine(context, [1, 7], [20, 7]);
    context.setLineDash([]);
    end(context);
  };
  const head = (context) => strokeLine(context, [16, 3], [21, 7], [16, 11]);
  const cross = (context) => strokeCross(context, 21, 7, 3.5);
  const signs = [["message", arrow("--ink", [], head)]];
  if (copy.includes(1)) signs.push(["copy made by a fault", arrow("--ink", [5, 3], head)]);
  if (fate.includes(1)) signs.push(["in flight at the end", arrow("--ink", [1, 3], () => {})]);
  if (fate.includes(2)) signs.push(["dropped", arrow("--bad", [], cross)]);
  return [...signs, ...operationSamples(run)];
}
