// The space-time diagram (Lamport, 1978), with the list of events below it. Each node, service and
// client has a track, and each message is an arrow from its send to its delivery.
//
//   filter ─────────┐    arrows, or a density plot if there are too many
//   axis, window ───┼─►  log lines, and the list of events
//   view.selection ─┘    the path of a value, and the details of a message or event

import { anomalyEvent } from "./anomalies.js";
import { arrowAt, messageArrow, drawArrowLabels, drawArrows, drawHighlighted, drawDensity } from "./arrows.js";
import { assertionLegend, assertionMarks, assertionTooltip, drawAssertionMarks } from "./assertions.js";
import { diagramAxis, hasEventOrder } from "./axis.js";
import { lowerBound, upperBound } from "./bins.js";
import { canvasFont, color, drawText, legend, strokeCross, strokeLine } from "./canvas.js";
import { findCauses, findEffects } from "./causes.js";
import { detailsPanel, eventPanel, operationList } from "./details.js";
import { build, button, dropdown } from "./dom.js";
import { EventList, listedEvents } from "./event-list.js";
import { isDrop, isMessageEvent } from "./events.js";
import { statesAt } from "./faults.js";
import { FilterBar, filterEvents, filterMask } from "./filter.js";
import { endpointName, messageLines, transactionName, valueText } from "./labels.js";
import { drawLogLabels, drawLogMarks, logLegend, logMarkAt, logMarkLines, logMarks } from "./logs.js";
import { messageDensity, adjacentMessage, messagesInWindow, rowsInWindow } from "./messages.js";
import { selectEvent, selectMessage, selectOperation, showAllEvents, showEvent, showExcerpt } from "./navigation.js";
import { drawOperation, operationLines, operationLegend, operationSpan } from "./operations.js";
import { overview } from "./overview.js";
import { pathMask, valuePath } from "./path.js";
import { drawPath, pathPanel } from "./path-panel.js";
import { escapeText, pluralize, formatCount, formatTime } from "./text.js";
import { drawCursor, makeFrame, timeline } from "./timeline.js";
import { drawStateLabels, drawTrackNames, drawTracks, layOutTracks, stateLegend } from "./tracks.js";
import { view } from "./view.js";

/** Messages are drawn as a density plot if each would get fewer pixels of the width than this. */
const MIN_ARROW_PIXELS = 2.5;
/**
 * Above this count, the messages that are in flight throughout the window are not drawn. Zooming in
 * does not reduce their number, so they would hide the others at every scale.
 */
const MAX_PASSING_ARROWS = 40;
/** Above this count, operations are not drawn. */
const MAX_OPERATIONS = 2000;
/** Above these counts, arrows and log lines have no labels. */
const MAX_LABELED_ARROWS = 120;
const MAX_LABELED_LOGS = 50;
/** Width of a density bin in pixels. */
const DENSITY_BIN_PIXELS = 2;
/** The opacity of everything else while the path of a value is shown. */
const FADED = 0.16;
/** The height of the plot on paper, in pixels. */
const PRINTED_HEIGHT = 420;

/** Appends the diagram to `container`. */
export function mountDiagram(run, container) {
  new Diagram(run, container);
}

class Diagram {
  /** The filter's masks of messages and of events. A mask is null if everything passes. */
  mask = null;
  eventMask = null;
  /** The mask of events that are listed, which a followed value restricts further. */
  listMask = null;
  /** The selection that the masks reflect. */
  shown = { excerpt: -1, isolated: -1, value: -1 };
  /** The path of the followed value, or null. */
  path = null;
  /** The sentence that counts the results of the search, or an empty string without a search. */
  searchSummary = "";
  /** The index of the track with keyboard focus, or -1. */
  focusedTrack = -1;
  /** What the last paint drew, for hit tests. See `readScene`. */
  scene = { arrows: [], operations: [], assertions: [], logs: [], density: null };

  constructor(run, container) {
    this.run = run;
    this.axis = diagramAxis(run);

    this.status = build("p", { class: "note period" });
    this.announcement = build("p", { class: "note announcement", "aria-live": "polite" });
    this.panel = document.getElementById("details");
    this.bar = new FilterBar(run, (isFromUser) => this.onFilter(isFromUser), (text) => this.announce(text));
    this.axisField = dropdown("axis", [["time", "time"], ["order", "event order"]], (name) => view.switchAxis(name));
    this.allEvents = button("Show unrelated events", () => showAllEvents(run), { hidden: true });
    this.minimap = overview(run);
    this.list = new EventList(run);
    this.drawing = build("div", { class: "drawing" });

    container.append(
      build("div", { class: "toolbar" }, this.bar.element, hasEventOrder(run) ? this.axisField : null),
      this.minimap.canvas,
      this.drawing,
      legend(legendEntries(run)),
      build("div", { class: "list-head" }, this.announcement, this.status, this.allEvents),
    );
    if (run.events.count > 0) container.append(this.list.element);
    this.plot = timeline(run, this.drawing, this.plotOptions());
    new ResizeObserver(this.plot.redraw).observe(this.drawing);

    for (const element of [this.panel, this.list.element]) {
      element.addEventListener("keydown", (event) => event.key === "Escape" && this.deselect(element));
    }
    for (const event of ["window", "diagram"]) view.on(event, () => this.onWindow());
    view.on("select", () => this.onSelect());
    view.on("settings", () => this.bar.update());
    this.bar.update();
    this.onWindow();
    this.onSelect();
  }

  /** Lays out the tracks to fill the room that the screen leaves them, and returns their height. */
  fitTracks() {
    const margins = makeFrame(this.axis, 0, 0).height;
    const isPrinting = document.documentElement.classList.contains("printing");
    this.layout = layOutTracks(this.run, isPrinting ? PRINTED_HEIGHT : this.drawing.clientHeight - margins - 1);
    return this.layout.height;
  }

  plotOptions() {
    return {
      label: "Messages and log lines. Up and down select a track, then left and right step through its messages",
      bands: false,
      axis: () => this.axis,
      height: () => this.fitTracks(),
      paint: (context, frame) => this.paint(context, frame),
      margin: (context, frame) => drawTrackNames(context, frame, this.layout, this.focusedTrack),
      hitTest: (x, y, frame) => this.hitTest(x, y, frame),
      keys: {
        ArrowUp: () => this.moveTrackFocus(-1),
        ArrowDown: () => this.moveTrackFocus(1),
        ArrowLeft: () => this.step(-1),
        ArrowRight: () => this.step(1),
        Enter: () => this.panel.querySelector("h3")?.focus(),
        Escape: () => this.deselect(this.plot.stage),
        "/": () => this.bar.search.focus(),
      },
    };
  }

  /** Shows a notice, until the selection or the filter changes. Without `text`, ends the notice. */
  announce(text = this.searchSummary) {
    // Leave equal text alone, because a screen reader would read it again.
    if (text !== this.announcement.textContent) this.announcement.textContent = text;
  }

  onWindow() {
    this.axis = diagramAxis(this.run);
    this.axisField.querySelector("select").value = view.axis;
    this.list.follow(this.axis.eventsIn(this.axis.viewport.window));
    this.plot.redraw();
  }

  /** Handles a change of the filter. `isFromUser` is false if it came with a link or the back button. */
  onFilter(isFromUser) {
    const { run, list } = this;
    this.applyFilter();
    this.searchSummary = "";
    if (this.bar.filter.rows) {
      const messages = this.mask.reduce((sum, passes) => sum + passes, 0);
      const others = list.events.filter((event) => !isMessageEvent(run.events.kind[event])).length;
      this.searchSummary = `${pluralize(messages, "message")} and ${pluralize(others, "other event")} contain this text`;
      if (view.settings.endpoint >= 0 || view.settings.type >= 0) this.searchSummary += " and pass the filters; other events may contain it too";
    }
    this.announce();
    if (!isFromUser) return;

    // If the filter has no result in the window, move to the next one, or else to the last.
    const { first, end } = this.axis.eventsIn(this.axis.viewport.window);
    const nearest = list.events[lowerBound(list.events, first)] ?? list.events.at(-1) ?? first;
    if (nearest < first || nearest >= end) showEvent(run, nearest);
    list.reveal(nearest);
  }

  applyFilter() {
    const { run, path } = this;
    const { filter } = this.bar;
    this.axis = diagramAxis(run);
    this.mask = filterMask(run, filter);
    this.eventMask = filterEvents(run, filter, this.mask);
    // Filter the list down to the events of a followed value. The diagram only fades the other
    // events.
    this.listMask = path ? pathMask(run, path).map((isOnPath, event) => isOnPath && (this.eventMask?.[event] ?? !isDrop(run, event))) : this.eventMask;

    this.list.setEvents(listedEvents(run, this.listMask), this.axis.eventsIn(this.axis.viewport.window));
    this.plot.redraw();
  }

  onSelect() {
    const { run, panel, shown } = this;
    const { row, value, event, excerpt, isolated, operation } = view.selection;
    if (excerpt !== shown.excerpt || isolated !== shown.isolated || value !== shown.value) {
      showExcerpt(run, excerpt, isolated);
      this.shown = { excerpt, isolated, value };
      this.path = value >= 0 ? valuePath(run, value) : null;
      this.allEvents.hidden = excerpt < 0 && value < 0;
      this.applyFilter();
    }

    this.announce();

    const hadFocus = panel.contains(document.activeElement);
    if (row >= 0) panel.replaceChildren(detailsPanel(run, row));
    else if (event >= 0) panel.replaceChildren(eventPanel(run, event));
    else if (this.path) panel.replaceChildren(pathPanel(run, this.path));
    else panel.replaceChildren(build("p", { class: "note" }, "Select a message or an event to see its details."));
    const anomaly = run.report.anomalies[view.selection.anomaly];
    const isAboutAnomaly = excerpt >= 0 || anomaly?.operations?.includes(operation);
    if (isAboutAnomaly && anomaly?.operations?.length > 1) panel.append(operationList(run, anomaly));
    if (hadFocus) (panel.querySelector("h3") ?? this.plot.stage).focus({ preventScroll: true });

    const { selected } = this.list;
    if (selected >= 0) this.list.reveal(selected);
    else this.list.redraw();
  }

  /** Finds what is in the window, and its coordinates. */
  readScene(frame) {
    const { axis, layout, mask } = this;
    // Always draw an excerpt as arrows. It is short, and exists to show the individual messages.
    const isExcerpt = this.shown.excerpt >= 0 || this.shown.isolated >= 0;
    const maxArrows = isExcerpt ? Infinity : (frame.right - frame.left) / MIN_ARROW_PIXELS;
    const { local, passing, simultaneous } = messagesInWindow(axis.messages, frame, mask, maxArrows);
    const scene = {
      messageCount: local.count + passing.count,
      undrawnCount: 0,
      canZoomToArrows: simultaneous <= maxArrows,
      arrows: [],
      density: null,
      operations: operationBoxes(frame, layout, this.eventMask),
      assertions: assertionMarks(frame, layout),
      logs: logMarks(frame, layout, this.listMask),
    };

    if (local.count > maxArrows) {
      const bins = Math.floor((frame.right - frame.left) / DENSITY_BIN_PIXELS);
      scene.density = messageDensity(axis.messages, frame, mask, layout.trackIndex, layout.tracks.length, bins);
      return scene;
    }

    if (!isExcerpt && passing.count > MAX_PASSING_ARROWS) scene.undrawnCount = passing.count;
    const rows = scene.undrawnCount > 0 ? local.rows : [...passing.rows, ...local.rows];
    scene.arrows = rows.map((row) => messageArrow(frame, layout, row)).filter(Boolean);
    return scene;
  }

  paint(context, frame) {
    this.scene = this.readScene(frame);
    const { run, layout, path, scene } = this;
    const { row, node, event } = view.selection;
    const anomaly = run.report.anomalies?.[view.selection.anomaly];
    const fade = path ? FADED : 1;

    drawTracks(context, frame, layout, node);
    context.globalAlpha = fade;
    for (const { index, box } of scene.operations) drawOperation(context, run, index, box);
    context.globalAlpha = 1;
    if (!scene.density) drawArrows(context, frame, scene.arrows, fade);
    else if (!path) drawDensity(context, frame, layout, scene.density);
    drawLogMarks(context, scene.logs);

    if (anomaly && !path) {
      drawAnomalyLine(context, frame, anomaly);
      labelOperations(context, frame, scene.operations, anomaly);
    }
    if (path) drawPath(context, frame, layout, path, row);
    else drawRelated(context, frame, layout, row);

    const stateLabels = drawStateLabels(context, frame, layout);
    if (!path && scene.arrows.length <= MAX_LABELED_ARROWS) drawArrowLabels(context, frame, scene.arrows, stateLabels);
    if ((path || !scene.density) && scene.logs.length <= MAX_LABELED_LOGS) drawLogLabels(context, run, scene.logs);
    drawAssertionMarks(context, frame, scene.assertions);
    if (event >= 0) drawCursor(context, frame, frame.axis.positionOfEvent(event), "--accent");

    this.minimap.redraw();
    this.status.textContent = this.describeWindow(frame);
  }

  describeWindow(frame) {
    const { scene, list } = this;
    const { first, end } = this.axis.eventsIn(frame);
    const period = this.axis.describe(frame, list.events.subarray(lowerBound(list.events, first), lowerBound(list.events, end)));
    if (this.path) return `${period}: following value ${valueText(this.run, this.path.value)}`;

    let text = `${period}: ${pluralize(scene.messageCount, "message")}`;
    if (this.run.messages.count === 0) text = `No messages were recorded in this run. ${text}`;
    if (this.mask) text += ", filtered";
    if (scene.undrawnCount > 0) text += `; the ${formatCount(scene.undrawnCount)} that are in flight throughout are not drawn`;
    if (scene.density) text += `; ${scene.canZoomToArrows ? "zoom in" : "switch the axis to event order and zoom in"} to see individual messages`;
    return text;
  }

  hitTest(x, y, frame) {
    const { run, scene } = this;
    const assertion = assertionTooltip(scene.assertions, x, y);
    if (assertion) return assertion;

    const log = logMarkAt(scene.logs, x, y);
    if (log) return { lines: logMarkLines(run, log), pick: () => selectEvent(run, log.event) };

    const arrow = arrowAt(scene.arrows, x, y);
    if (arrow) {
      return {
        lines: messageLines(run, arrow.row),
        paint: (context) => drawHighlighted(context, run, arrow, { width: 2 }),
        pick: () => selectMessage(run, arrow.row),
      };
    }

    const operation = scene.operations.find(({ box }) => isNearBox(box, x, y));
    if (operation) return { lines: operationLines(run, operation.index), pick: () => selectOperation(run, operation.index) };
    return trackTooltip(frame, this.layout, scene.density, x, y);
  }

  moveTrackFocus(direction) {
    const { tracks } = this.layout;
    this.focusedTrack = Math.max(0, Math.min(tracks.length - 1, this.focusedTrack + direction));
    this.announce(`${tracks[this.focusedTrack].label}: left and right step through its messages`);
    this.plot.redraw();
  }

  /** Selects the adjacent message of the focused track. Pans if no track has the focus. */
  step(direction) {
    const { viewport, messages } = this.axis;
    const track = this.layout.tracks[this.focusedTrack];
    if (!track) {
      viewport.pan(0.15 * direction);
      return;
    }

    let start = view.selection.row;
    if (start < 0) start = upperBound(messages.sent, viewport.window.from) - (direction > 0 ? 1 : 0);

    const next = adjacentMessage(this.run, track.endpoints, start, direction, this.mask);
    if (next >= 0) selectMessage(this.run, next);
    else this.announce(direction > 0 ? "no later message on this track" : "no earlier message on this track");
  }

  /**
   * Clears one level of selection: the message, event or time, then the track, then the followed
   * value. `source` is the element in which the user asked for it.
   */
  deselect(source) {
    const { row, operation, event, time } = view.selection;
    if (row >= 0 || operation >= 0 || event >= 0 || !Number.isNaN(time)) view.select({ row: -1, operation: -1, event: -1, time: NaN });
    else if (this.focusedTrack >= 0) this.focusedTrack = -1;
    else view.clear();

    this.announce();
    this.plot.redraw();
    // Move the focus to the plot, because the panel that has it is about to disappear.
    if (source === this.panel) this.plot.stage.focus({ preventScroll: true });
  }
}

function isNearBox(box, x, y) {
  return x >= box.x - 2 && x <= box.x + box.width + 2 && y >= box.y - 3 && y <= box.y + box.height + 3;
}

/** Draws a labeled vertical line at the event of an anomaly. */
function drawAnomalyLine(context, frame, anomaly) {
  const event = anomalyEvent(frame.run, anomaly);
  if (event < 0) return;

  const position = frame.axis.positionOfEvent(event);
  drawCursor(context, frame, position, "--bad");

  const x = frame.pixel(position);
  const isInLeftHalf = x < (frame.left + frame.right) / 2;
  const style = { color: "--bad", font: canvasFont(11, "bold"), align: isInLeftHalf ? "left" : "right", halo: true };
  if (x >= frame.left && x <= frame.right) drawText(context, escapeText(anomaly.kind, 40), x + (isInLeftHalf ? 5 : -5), frame.top + 9, style);
}

/**
 * Outlines the operations of an anomaly, and writes their names above them where there is room. The
 * operation at which the anomaly became visible is the one to blame, so it gets its name first.
 */
function labelOperations(context, frame, operations, anomaly) {
  const font = canvasFont(11, "bold");
  const event = anomalyEvent(frame.run, anomaly);
  const isBlamed = ({ index }) => frame.run.events.operations.completed[index] === event;
  const cited = operations.filter(({ index }) => anomaly.operations?.includes(index));
  const labels = [];
  for (const { index, box } of cited.sort((a, b) => isBlamed(b) - isBlamed(a))) {
    context.strokeStyle = color("--bad");
    context.lineWidth = 1.5;
    context.strokeRect(box.x - 2, box.y - 2, box.width + 4, box.height + 4);

    const text = transactionName(frame.run, index) ?? `operation ${index}`;
    context.font = font;
    const { width } = context.measureText(text);
    const x = Math.min(Math.max(box.x, frame.left), frame.right - width - 2);
    const end = x + width + 6;
    if (labels.some((label) => x < label.end && label.x < end)) continue;
    labels.push({ x, end });
    drawText(context, text, x, box.y - 10, { color: "--bad", font, halo: true });
  }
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

/**
 * Returns the operations in the window as `{ index, box }`, or none if there are too many. If
 * `eventMask` is not null, skips the operations for whose events it is 0.
 */
function operationBoxes(frame, layout, eventMask) {
  const { operations } = frame.run.events;
  const mask = eventMask && operations.invoked.map((event, i) => eventMask[event] || eventMask[operations.completed[i]]);
  const { rows, count } = rowsInWindow(frame.axis.operations, frame, mask, MAX_OPERATIONS);
  if (count > MAX_OPERATIONS) return [];
  return rows.map((index) => ({ index, box: operationBox(frame, layout, index) })).filter(({ box }) => box);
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
function trackTooltip(frame, layout, density, x, y) {
  const { run } = frame;
  const trackNumber = layout.tracks.findIndex((track) => Math.abs(frame.top + track.middle - y) <= track.height / 2);
  const track = layout.tracks[trackNumber];
  if (!track) return null;
  if (x < frame.left) return { lines: [track.endpoints.slice(0, 12).map((endpoint) => endpointName(run, endpoint)).join(" ")] };
  const time = frame.time(x);
  const states = statesAt(run, track.endpoints[0], time).map(({ label, faultName }) => [label, faultName].filter(Boolean).join(": "));
  if (!density) return { lines: states.length > 0 ? [track.label, ...states] : [] };
  const countAt = (counts) => counts[trackNumber * density.bins + Math.floor((x - frame.left) / DENSITY_BIN_PIXELS)] ?? 0;
  const counts = `sent ${pluralize(countAt(density.sent), "message")}, received ${countAt(density.received)}, ${countAt(density.dropped)} incoming dropped`;
  return { lines: [`${track.label} at ${formatTime(time)}`, counts, ...states], pick: () => frame.axis.viewport.zoom(0.25, frame.position(x)) };
}

/** Returns the legend entries for the unusual arrows, states and marks that occur in the run. */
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
  const entries = [];
  if (duplicate.includes(1)) entries.push(["duplicate", arrow("--fg", [5, 3], head)]);
  if (outcome.includes(1)) entries.push(["in flight at the end", arrow("--fg", [1, 3], () => {})]);
  if (outcome.includes(2)) entries.push(["dropped", arrow("--bad", [], cross)]);
  return [...entries, ...stateLegend(run), ...logLegend(run), ...operationLegend(run), ...assertionLegend(run)];
}
