// The space-time diagram (Lamport, 1978), with filtering and zoom. Each node, service and client
// has a track, and each message is an arrow from its send time to its delivery time.
//
//   filter ─────────┐
//   view.window ────┼─► arrows, or a density plot if there are too many
//   view.selection ─┴─► the path of a value and the details of a message

import { arrowAt, messageArrow, drawArrowLabels, drawArrows, drawHighlighted, drawDensity } from "./arrows.js";
import { assertionLegend, assertionMarks, assertionTooltip, drawAssertionMarks } from "./assertions.js";
import { upperBound } from "./bins.js";
import { color, legend, strokeCross, strokeLine } from "./canvas.js";
import { findCauses, findEffects } from "./causes.js";
import { detailsPanel } from "./details.js";
import { build, button, lazyTable } from "./dom.js";
import { statesAt } from "./faults.js";
import { filterBar, filterMask } from "./filter.js";
import { selectMessage, selectOperation } from "./navigation.js";
import { messageDensity, adjacentMessage, rowsInWindow } from "./messages.js";
import { drawOperation, operationLines, operationLegend, operationSpan } from "./operations.js";
import { overview } from "./overview.js";
import { valuePath } from "./path.js";
import { drawPath, messageLink, pathPanel } from "./path-panel.js";
import { pluralize, formatDuration, formatTime } from "./text.js";
import { timeline } from "./timeline.js";
import { drawTrackNames, drawTracks, layOutTracks } from "./tracks.js";
import { view } from "./view.js";
import { valuesInMessage, valueText, endpointName, messageLines, describeOutcome, messageType } from "./labels.js";

/** Above these counts, messages are drawn as a density plot and operations are not drawn. */
const MAX_ARROWS = 5000;
const MAX_OPERATIONS = 2000;
/** Width of a density bin in pixels. */
const DENSITY_BIN_PIXELS = 2;

/** Appends the diagram to `container`. */
export function mountDiagram(run, container) {
  const { messages, operations } = run;
  const spans = { count: operations.count, sent: operations.invoked, endTime: operations.completed };
  const status = build("p", { class: "note" });
  const announcement = build("p", { class: "announcement", "aria-live": "polite" });
  const panel = build("div", { class: "panel", hidden: true });
  const announce = (text) => (announcement.textContent = text);
  const state = { mask: null, layout: null, path: null, focusedTrack: -1, arrows: [], operations: [], marks: [], density: null, needsScroll: false };

  const applyFilter = () => {
    state.mask = filterMask(run, bar.filter);
    state.layout = layOutTracks(run, bar.filter.clients);
    minimap.redraw(state.mask);
    plot.redraw();
  };
  const bar = filterBar(run, applyFilter, announce);
  const resetButton = button("whole run", () => view.reset(), { title: "0" });
  const minimap = overview(run);
  container.append(bar.bar, build("div", { class: "controls" }, status, resetButton), minimap.canvas);
  state.layout = layOutTracks(run, bar.filter.clients);

  const readWindow = (frame) => {
    const { rows, count } = rowsInWindow(messages, frame, state.mask, MAX_ARROWS);
    const { layout } = state;
    const isDense = count > MAX_ARROWS;
    const bins = Math.floor((frame.right - frame.left) / DENSITY_BIN_PIXELS);
    state.density = isDense ? messageDensity(messages, frame, state.mask, layout.trackIndex, layout.tracks.length, bins) : null;
    state.arrows = isDense ? [] : rows.map((row) => messageArrow(frame, layout, row)).filter(Boolean);
    const inWindow = rowsInWindow(spans, frame, null, MAX_OPERATIONS);
    state.operations = inWindow.count > MAX_OPERATIONS ? [] : inWindow.rows.map((index) => ({ index, box: operationBox(frame, layout, index) })).filter(({ box }) => box);
    state.marks = assertionMarks(frame, layout);
    const span = `${formatTime(frame.from)} to ${formatTime(frame.to)} (${formatDuration(frame.to - frame.from)})`;
    const none = messages.count === 0 ? "No messages were recorded in this run. " : "";
    status.textContent = `${none}${span}: ${pluralize(count, "message")}${state.mask ? ", filtered" : ""}${isDense ? "; zoom in to see individual messages" : ""}`;
  };

  const plot = timeline(run, container, {
    label: "Messages over time. Up and down select a track, then left and right step through its messages",
    bands: false,
    height: () => state.layout.height,
    paint(context, frame) {
      readWindow(frame);
      const { layout, arrows, density, path } = state;
      const fade = path ? 0.16 : 1;
      drawTracks(context, frame, layout, view.selection.node);
      context.globalAlpha = fade;
      for (const { index, box } of state.operations) drawOperation(context, run, index, box);
      if (density) drawDensity(context, frame, layout, density, fade);
      else drawArrows(context, frame, arrows, fade);
      if (!path && arrows.length <= 120) drawArrowLabels(context, frame, arrows);
      if (path) drawPath(context, frame, layout, path, view.selection.row);
      else drawRelated(context, frame, layout, view.selection.row);
      drawAssertionMarks(context, frame, state.marks);
      if (state.needsScroll) scrollAbovePanel(plot.stage, panel, frame, layout);
      state.needsScroll = false;
      minimap.redraw();
      dataTable.refresh();
    },
    margin: (context, frame) => drawTrackNames(context, frame, state.layout, state.focusedTrack),
    hitTest(x, y, frame) {
      const mark = assertionTooltip(state.marks, x, y);
      if (mark) return mark;
      const arrow = arrowAt(state.arrows, x, y);
      if (arrow) {
        return { lines: messageLines(run, arrow.row), paint: (context) => drawHighlighted(context, run, arrow, { width: 2 }), pick: () => selectMessage(run, arrow.row) };
      }
      const containsPointer = ({ box }) => x >= box.x - 2 && x <= box.x + box.width + 2 && y >= box.y - 3 && y <= box.y + box.height + 3;
      const operation = state.operations.find(containsPointer);
      if (operation) return { lines: operationLines(run, operation.index), pick: () => selectOperation(run, operation.index) };
      return trackTooltip(run, frame, state, x, y);
    },
    keys: {
      ArrowUp: () => moveTrackFocus(-1),
      ArrowDown: () => moveTrackFocus(1),
      ArrowLeft: () => (state.focusedTrack < 0 ? view.pan(-0.15) : step(-1)),
      ArrowRight: () => (state.focusedTrack < 0 ? view.pan(0.15) : step(1)),
      Enter: () => panel.querySelector("h3")?.focus(),
      Escape: () => deselect(),
      "/": () => bar.focus(),
    },
  });

  const moveTrackFocus = (direction) => {
    const { tracks } = state.layout;
    state.focusedTrack = Math.max(0, Math.min(tracks.length - 1, state.focusedTrack + direction));
    announce(`${tracks[state.focusedTrack].label}: left and right step through its messages`);
    plot.redraw();
  };
  const step = (direction) => {
    const { row } = view.selection;
    const start = row >= 0 ? row : upperBound(messages.sent, view.window.from) - (direction > 0 ? 1 : 0);
    const next = adjacentMessage(run, state.layout.tracks[state.focusedTrack].endpoints, start, direction, state.mask);
    if (next >= 0) selectMessage(run, next);
    else announce(direction > 0 ? "no later message on this track" : "no earlier message on this track");
  };
  /**
   * Clears one level of selection: the message or time, then the track, then the followed value.
   */
  const deselect = () => {
    const { row, operation, time } = view.selection;
    if (row >= 0 || operation >= 0 || !Number.isNaN(time)) view.select({ row: -1, operation: -1, time: NaN });
    else if (state.focusedTrack >= 0) state.focusedTrack = -1;
    else view.clear();
    plot.redraw();
    plot.stage.focus({ preventScroll: true });
  };

  const showSelection = () => {
    const { row, value } = view.selection;
    if (value !== (state.path?.value ?? -1)) state.path = value >= 0 ? valuePath(run, value) : null;
    const hadFocus = panel.contains(document.activeElement);
    panel.replaceChildren(...[state.path && pathPanel(run, state.path), row >= 0 && detailsPanel(run, row)].filter(Boolean));
    panel.hidden = panel.childElementCount === 0;
    if (row >= 0) announce(messageLines(run, row).join(", "));
    if (hadFocus) (panel.querySelector("h3") ?? plot.stage).focus({ preventScroll: true });
    state.needsScroll = row >= 0;
  };
  view.on("select", showSelection);
  panel.addEventListener("keydown", (event) => event.key === "Escape" && deselect());

  const dataTable = lazyTable("Show the messages in this window as a table", () => messageTable(run, state.mask));
  container.append(announcement, panel, legend(legendEntries(run)), dataTable.box);
  showSelection();
  return { plot, state };
}

/** Scrolls the page if the bottom panel covers the sender or receiver of the selected message. */
function scrollAbovePanel(stage, panel, { run, top }, { tracks, trackIndex }) {
  const { row } = view.selection;
  const endpoints = [run.messages.src[row], run.messages.dest[row]];
  const bottoms = endpoints.map((endpoint) => tracks[trackIndex[endpoint]]).map((track) => (track ? track.middle + track.height / 2 : 0));
  const stageTop = stage.getBoundingClientRect().top;
  const covered = stageTop + top + Math.max(...bottoms) - panel.getBoundingClientRect().top;
  if (stageTop > 0 && covered > 0) scrollBy(0, covered + 8);
}

/** Draws the selected message with its possible causes (dotted) and effects (dashed). */
function drawRelated(context, frame, layout, row) {
  if (row < 0) return;
  const { run } = frame;
  const draw = (related, style) => drawHighlighted(context, run, messageArrow(frame, layout, related), style);
  const { request, before } = findCauses(run, row);
  const { replies, sent } = findEffects(run, row);
  for (const related of request >= 0 ? [request] : before.slice(0, 1)) draw(related, { width: 1.5, dash: [2, 3] });
  for (const related of [...replies, ...sent.slice(0, 12)]) draw(related, { width: 1.5, dash: [7, 4] });
  draw(row, { width: 3 });
}

function operationBox(frame, { tracks, trackIndex }, index) {
  const { client, process } = frame.run.operations;
  const track = tracks[trackIndex[client[index]]];
  if (!track) return null;
  // Stagger the clients that share a track, so that their operations do not hide each other.
  const isShared = track.endpoints.length > 1;
  const offset = isShared ? ((process[index] % 5) - 2) * Math.min(6, track.height / 6) : 0;
  const height = isShared ? 4 : Math.min(9, track.height * 0.5);
  return { ...operationSpan(frame, index), y: frame.top + track.middle + offset - height / 2, height };
}

/** Returns the tooltip for a point on a track: the node's state and, if dense, message counts. */
function trackTooltip(run, frame, { layout, density }, x, y) {
  const trackNumber = layout.tracks.findIndex((track) => Math.abs(frame.top + track.middle - y) <= track.height / 2);
  const track = layout.tracks[trackNumber];
  if (!track) return null;
  if (x < frame.left) return { lines: [track.endpoints.slice(0, 12).map((endpoint) => endpointName(run, endpoint)).join(" ")] };
  const time = frame.time(x);
  const states = statesAt(run, track.endpoints[0], time).map(({ label, faultName, kind }) => [kind === "side" ? `side ${label}` : label, faultName].filter(Boolean).join(", "));
  if (!density) return { lines: states.length > 0 ? [track.label, ...states] : [] };
  const countAt = (counts) => counts[trackNumber * density.bins + Math.floor((x - frame.left) / DENSITY_BIN_PIXELS)] ?? 0;
  const counts = `sent ${pluralize(countAt(density.sent), "message")}, received ${countAt(density.received)}, ${countAt(density.dropped)} incoming dropped`;
  return { lines: [`${track.label} at ${formatTime(time)}`, counts, ...states], pick: () => view.zoom(0.25, time) };
}

function messageTable(run, mask) {
  const { rows, count } = rowsInWindow(run.messages, view.window, mask, 1000);
  const { src, dest, sent } = run.messages;
  const values = (row) => valuesInMessage(run, row, 4).map((value) => valueText(run, value)).join(" ");
  const cells = (row) => [messageLink(run, row, formatTime(sent[row])), endpointName(run, src[row]), endpointName(run, dest[row]), messageType(run, row), values(row), describeOutcome(run, row)];
  return { caption: pluralize(count, "message"), headers: ["sent", "from", "to", "type", "values", "outcome"], rows: rows.map(cells) };
}

/** Returns the legend entries for the kinds of arrows and operations that occur in the run. */
function legendEntries(run) {
  const { outcome, duplicate } = run.messages;
  const arrow = (colorName, dash, drawEnd) => (context) => {
    context.strokeStyle = color(colorName);
    context.setLineDash(dash);
    strokeLine(context, [1, 7], [20, 7]);
    context.setLineDash([]);
    drawEnd(context);
  };
  const head = (context) => strokeLine(context, [16, 3], [21, 7], [16, 11]);
  const cross = (context) => strokeCross(context, 21, 7, 3.5);
  const entries = [["message", arrow("--fg", [], head)]];
  if (duplicate.includes(1)) entries.push(["duplicate", arrow("--fg", [5, 3], head)]);
  if (outcome.includes(1)) entries.push(["still in flight at the end", arrow("--fg", [1, 3], () => {})]);
  if (outcome.includes(2)) entries.push(["dropped", arrow("--bad", [], cross)]);
  return [...entries, ...operationLegend(run), ...assertionLegend(run)];
}
