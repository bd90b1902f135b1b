// An animated graph of the nodes. At the selected time it shows the messages in flight, the state
// of each node, which nodes have the followed value, and which links are partitioned.
//
//   ● n0 ━━━✂━━━ ✕ n1        ● filled: has the value   ✕ down   ‖ paused
//    ╲                        ━ width: messages in the window   red: the dropped fraction

import { build, button, buildSvg, drawLazily } from "./dom.js";
import { faultsAt, isPartitioned, statesAt } from "./faults.js";
import { linksWithin } from "./links.js";
import { forEachInWindow } from "./messages.js";
import { firstDelivery } from "./path.js";
import { pluralize, formatTime, escapeText } from "./text.js";
import { view } from "./view.js";
import { valueText, endpointName } from "./labels.js";

const [GRAPH_SIZE, GRAPH_MARGIN] = [1000, 70];
const MAX_EDGES = 800;
const MAX_DOTS = 250;
/** Duration of the playback of one window, and interval at which other plots are updated. */
const PLAYBACK_MS = 20_000;
const SYNC_INTERVAL_MS = 200;

/** Appends the topology graph to `container`. */
export function mountTopology(run, container) {
  const positions = nodePositions(run);
  const edges = graphEdges(run);
  const play = button("▶ play", () => (playing ? stop() : start()));
  const slider = build("input", { type: "range", min: 0, max: 1000, "aria-label": "time" });
  const announcement = build("p", { class: "announcement" });
  const [lines, nodes, dots] = [buildSvg("g"), buildSvg("g"), buildSvg("g", { "aria-hidden": "true" })];
  const heights = positions.map(([, y]) => y);
  const [top, bottom] = [Math.min(...heights) - GRAPH_MARGIN, Math.max(...heights) + GRAPH_MARGIN];
  const svg = buildSvg("svg", { class: "graph", viewBox: `0 ${top} ${GRAPH_SIZE} ${bottom - top}`, role: "group", "aria-label": "Nodes and the links between them" }, lines, dots, nodes);
  container.append(build("div", { class: "controls" }, play, slider), announcement, svg);

  let playing = false;
  const currentTime = () => (Number.isFinite(view.selection.time) ? view.selection.time : view.window.to);
  const show = (time) => {
    const { from, to } = view.window;
    slider.value = String(((time - from) / (to - from)) * 1000);
    const holders = holdersAt(run, time);
    nodes.replaceChildren(...positions.map((position, node) => drawNode(run, position, node, time, holders)));
    edges.forEach(([a, b], i) => lines.children[i]?.classList.toggle("partitioned", isPartitioned(run, a, b, time) || isPartitioned(run, b, a, time)));
    const inFlight = messagesInFlight(run, time, positions.length);
    dots.replaceChildren(...(inFlight.length <= MAX_DOTS ? inFlight : []).map((row) => drawDot(run, positions, row, time)));
    const coverage = holders ? `value ${valueText(run, view.selection.value)} has reached ${holders.size} of ${pluralize(positions.length, "node")}` : null;
    const faults = faultsAt(run, time).map((fault) => escapeText(fault.summary ?? fault.name));
    announcement.textContent = [formatTime(time), `${pluralize(inFlight.length, "message")} in flight`, coverage, ...faults].filter(Boolean).join(" · ");
  };
  const redraw = drawLazily(svg, () => {
    lines.replaceChildren(...drawEdges(run, positions, edges));
    show(currentTime());
  });

  const start = () => {
    const { from, to } = view.window;
    const startTime = currentTime() < to && currentTime() >= from ? currentTime() : from;
    const startedAt = performance.now();
    let lastSync = 0;
    playing = true;
    play.textContent = "❚❚ pause";
    const tick = (now) => {
      const time = Math.min(to, startTime + ((now - startedAt) / PLAYBACK_MS) * (to - from));
      if (!playing) return;
      if (now - lastSync > SYNC_INTERVAL_MS || time === to) {
        lastSync = now;
        view.select({ time });
      }
      show(time);
      if (time < to) requestAnimationFrame(tick);
      else stop();
    };
    requestAnimationFrame(tick);
  };
  const stop = () => {
    playing = false;
    play.textContent = "▶ play";
  };
  slider.addEventListener("input", () => {
    stop();
    view.select({ time: view.window.from + (Number(slider.value) / 1000) * (view.window.to - view.window.from) });
  });
  view.on("window", redraw);
  view.on("select", () => playing || redraw());
}

/** Returns the position of each node: from the topology's layout, or else on a circle. */
function nodePositions(run) {
  const nodes = run.endpoints.filter((endpoint) => endpoint.role === "node").length;
  const onCircle = (_, i) => [0.5 + 0.46 * Math.sin((2 * Math.PI * i) / nodes), 0.5 - 0.46 * Math.cos((2 * Math.PI * i) / nodes)];
  const known = run.topology?.position?.length === nodes ? run.topology.position : Array.from({ length: nodes }, onCircle);
  return known.map(([x, y]) => [GRAPH_MARGIN + x * (GRAPH_SIZE - 2 * GRAPH_MARGIN), GRAPH_MARGIN + y * (GRAPH_SIZE - 2 * GRAPH_MARGIN)]);
}

/** Returns the distinct pairs of nodes that are neighbors or exchanged messages. */
function graphEdges(run) {
  const nodes = run.endpoints.filter((endpoint) => endpoint.role === "node").length;
  const { src, dest, count } = run.messages;
  const edges = new Map();
  const add = (a, b) => a !== b && edges.set(Math.min(a, b) * nodes + Math.max(a, b), [Math.min(a, b), Math.max(a, b)]);
  for (const [a, b] of run.topology?.edges ?? []) add(a, b);
  for (let row = 0; row < count && edges.size < MAX_EDGES; row += 1) if (src[row] < nodes && dest[row] < nodes) add(src[row], dest[row]);
  return [...edges.values()];
}

function drawEdges(run, positions, edges) {
  const links = linksWithin(run, view.window);
  const none = { messages: 0, dropped: 0 };
  const totals = edges.map(([a, b]) => {
    const [forward, backward] = [links.get(a * run.endpoints.length + b) ?? none, links.get(b * run.endpoints.length + a) ?? none];
    return { messages: forward.messages + backward.messages, dropped: forward.dropped + backward.dropped };
  });
  const max = totals.reduce((high, { messages }) => Math.max(high, messages), 1);
  return edges.map(([a, b], i) => {
    const { messages, dropped } = totals[i];
    const [[x1, y1], [x2, y2]] = [positions[a], positions[b]];
    const width = 1.5 + 13 * Math.sqrt(messages / max);
    const description = `${endpointName(run, a)} and ${endpointName(run, b)}: ${pluralize(messages, "message")}, ${dropped} dropped`;
    // The red segment in the middle of the edge is proportional to the fraction of dropped
    // messages.
    const fraction = messages > 0 ? dropped / messages / 2 : 0;
    const pointAt = (t) => [x1 + (x2 - x1) * t, y1 + (y2 - y1) * t];
    const [[lx1, ly1], [lx2, ly2]] = [pointAt(0.5 - fraction), pointAt(0.5 + fraction)];
    const droppedSegment = buildSvg("line", { class: "dropped", x1: lx1, y1: ly1, x2: lx2, y2: ly2, "stroke-width": width + 2 });
    const scissors = buildSvg("text", { x: (x1 + x2) / 2, y: (y1 + y2) / 2, "aria-hidden": "true" }, "✂");
    return buildSvg("g", { class: "edge" }, buildSvg("title", {}, description), buildSvg("line", { x1, y1, x2, y2, "stroke-width": width }), dropped > 0 ? droppedSegment : null, scissors);
  });
}

/** Returns the nodes that the followed value has reached by `time`, or null if there is none. */
function holdersAt(run, time) {
  const { value } = view.selection;
  if (value < 0) return null;
  return new Set([...run.uptimes.keys()].filter((node) => firstDelivery(run, value, node) <= time));
}

function drawNode(run, [x, y], node, time, holders) {
  const radius = Math.max(9, Math.min(34, 260 / Math.sqrt(run.uptimes.length || 1)));
  const states = statesAt(run, node, time);
  const state = states.find(({ kind }) => kind === "down") ?? states.find(({ kind }) => kind === "paused");
  const name = endpointName(run, node);
  const holds = holders?.has(node);
  const description = `${name}: ${state?.label ?? "up"}${holders ? (holds ? ", has received the value" : ", has not received the value") : ""}`;
  const marker = { down: "✕", paused: "‖" }[state?.kind] ?? (holds ? "✓" : "");
  const selected = view.selection.node === node ? "selected" : "";
  const pick = () => view.select({ node });
  return buildSvg(
    "g",
    { class: `node ${state?.kind ?? "up"} ${holds ? "has-value" : ""} ${selected}`, transform: `translate(${x} ${y})`, role: "button", "aria-label": description, click: pick },
    buildSvg("title", {}, description),
    buildSvg("circle", { r: radius }),
    buildSvg("text", { class: "marker", "font-size": radius }, marker),
    buildSvg("text", { y: radius + 22 }, run.uptimes.length <= 80 ? name : ""),
  );
}

/** Returns the rows of the messages between nodes that are in flight at `time`. */
function messagesInFlight({ messages }, time, nodes) {
  const rows = [];
  forEachInWindow(messages, { from: time, to: time }, null, (row) => messages.src[row] < nodes && messages.dest[row] < nodes && rows.push(row));
  return rows;
}

function drawDot({ messages }, positions, row, time) {
  const { src, dest, sent, endTime, outcome } = messages;
  const fraction = Number.isNaN(endTime[row]) ? 0.35 : Math.min(1, (time - sent[row]) / Math.max(1, endTime[row] - sent[row]));
  const [[x1, y1], [x2, y2]] = [positions[src[row]], positions[dest[row]]];
  // Offset the dot from the edge, so that the two directions do not overlap.
  const offset = 7 / (Math.hypot(x2 - x1, y2 - y1) || 1);
  const [cx, cy] = [x1 + (x2 - x1) * fraction - (y2 - y1) * offset, y1 + (y2 - y1) * fraction + (x2 - x1) * offset];
  return buildSvg("circle", { class: outcome[row] === 2 ? "dot dropped" : "dot", cx, cy, r: 7 });
}
