// The nodes as a graph, playable: what was on its way at a moment, which nodes were up and had the value that
// is followed, which links were cut, and how much they carried within the window.
//
//   ● n0 ━━━✂━━━ ✕ n1        ● filled: has the value   ✕ down   ‖ paused
//    ╲                        ━ thicker: more messages, red: some of them were dropped

import { build, button, buildSvg, lazily } from "./elements.js";
import { faultsAt, isCut, statesAt } from "./faults.js";
import { linksWithin } from "./links.js";
import { eachInWindow } from "./messages.js";
import { reachOf } from "./reach.js";
import { countOf, formatTime, visible } from "./text.js";
import { view } from "./view.js";
import { elementText, endName } from "./words.js";

const [SIDE, MARGIN] = [1000, 70];
const MOST_EDGES = 800;
const MOST_DOTS = 250;
/** A window is played in so many milliseconds; the other parts follow so often. */
const PLAY_MS = 20_000;
const FOLLOW_MS = 200;

/** Puts the topology into `container`. */
export function mountTopology(run, container) {
  const places = placesOf(run);
  const edges = edgesOf(run);
  const play = button("▶ play", () => (playing ? stop() : start()));
  const slider = build("input", { type: "range", min: 0, max: 1000, "aria-label": "moment" });
  const said = build("p", { class: "said" });
  const [lines, nodes, dots] = [buildSvg("g"), buildSvg("g"), buildSvg("g", { "aria-hidden": "true" })];
  const heights = places.map(([, y]) => y);
  const [top, bottom] = [Math.min(...heights) - MARGIN, Math.max(...heights) + MARGIN];
  const svg = buildSvg("svg", { class: "graph", viewBox: `0 ${top} ${SIDE} ${bottom - top}`, role: "group", "aria-label": "Nodes and the links between them" }, lines, dots, nodes);
  container.append(build("div", { class: "controls" }, play, slider), said, svg);

  let playing = false;
  const moment = () => (Number.isFinite(view.selection.time) ? view.selection.time : view.window.to);
  const show = (time) => {
    const { from, to } = view.window;
    slider.value = String(((time - from) / (to - from)) * 1000);
    const has = holdersAt(run, time);
    nodes.replaceChildren(...places.map((place, node) => drawNode(run, place, node, time, has)));
    edges.forEach(([a, b], i) => lines.children[i]?.classList.toggle("cut", isCut(run, a, b, time) || isCut(run, b, a, time)));
    const flying = onTheirWay(run, time, places.length);
    dots.replaceChildren(...(flying.length <= MOST_DOTS ? flying : []).map((row) => drawDot(run, places, row, time)));
    const value = has ? `${elementText(run, view.selection.element)} is at ${has.size} of ${countOf(places.length, "node")}` : null;
    const faults = faultsAt(run, time).map((fault) => visible(fault.summary ?? fault.name));
    said.textContent = [formatTime(time), `${countOf(flying.length, "message")} in flight`, value, ...faults].filter(Boolean).join(" · ");
  };
  const redraw = lazily(svg, () => {
    lines.replaceChildren(...drawEdges(run, places, edges));
    show(moment());
  });

  const start = () => {
    const { from, to } = view.window;
    const begin = moment() < to && moment() >= from ? moment() : from;
    const began = performance.now();
    let followed = 0;
    playing = true;
    play.textContent = "❚❚ pause";
    const tick = (now) => {
      const time = Math.min(to, begin + ((now - began) / PLAY_MS) * (to - from));
      if (!playing) return;
      if (now - followed > FOLLOW_MS || time === to) {
        followed = now;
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

/** Where nodes are drawn: at the places of the run's topology, else on a circle. */
function placesOf(run) {
  const nodes = run.ends.filter((end) => end.role === "node").length;
  const onCircle = (_, i) => [0.5 + 0.46 * Math.sin((2 * Math.PI * i) / nodes), 0.5 - 0.46 * Math.cos((2 * Math.PI * i) / nodes)];
  const known = run.topology?.position?.length === nodes ? run.topology.position : Array.from({ length: nodes }, onCircle);
  return known.map(([x, y]) => [MARGIN + x * (SIDE - 2 * MARGIN), MARGIN + y * (SIDE - 2 * MARGIN)]);
}

/** Neighbours, and other pairs of nodes that had messages, each once. */
function edgesOf(run) {
  const nodes = run.ends.filter((end) => end.role === "node").length;
  const { src, dest, count } = run.messages;
  const edges = new Map();
  const add = (a, b) => a !== b && edges.set(Math.min(a, b) * nodes + Math.max(a, b), [Math.min(a, b), Math.max(a, b)]);
  for (const [a, b] of run.topology?.edges ?? []) add(a, b);
  for (let row = 0; row < count && edges.size < MOST_EDGES; row += 1) if (src[row] < nodes && dest[row] < nodes) add(src[row], dest[row]);
  return [...edges.values()];
}

function drawEdges(run, places, edges) {
  const links = linksWithin(run, view.window);
  const none = { messages: 0, dropped: 0 };
  const both = edges.map(([a, b]) => {
    const [one, other] = [links.get(a * run.ends.length + b) ?? none, links.get(b * run.ends.length + a) ?? none];
    return { messages: one.messages + other.messages, dropped: one.dropped + other.dropped };
  });
  const most = both.reduce((high, { messages }) => Math.max(high, messages), 1);
  return edges.map(([a, b], i) => {
    const { messages, dropped } = both[i];
    const [[x1, y1], [x2, y2]] = [places[a], places[b]];
    const width = 1.5 + 13 * Math.sqrt(messages / most);
    const about = `${endName(run, a)} and ${endName(run, b)}: ${countOf(messages, "message")}, ${dropped} dropped`;
    // The share that was dropped is as long a part of the line, in its middle.
    const share = messages > 0 ? dropped / messages / 2 : 0;
    const at = (part) => [x1 + (x2 - x1) * part, y1 + (y2 - y1) * part];
    const [[lx1, ly1], [lx2, ly2]] = [at(0.5 - share), at(0.5 + share)];
    const lost = buildSvg("line", { class: "lost", x1: lx1, y1: ly1, x2: lx2, y2: ly2, "stroke-width": width + 2 });
    const scissors = buildSvg("text", { x: (x1 + x2) / 2, y: (y1 + y2) / 2, "aria-hidden": "true" }, "✂");
    return buildSvg("g", { class: "edge" }, buildSvg("title", {}, about), buildSvg("line", { x1, y1, x2, y2, "stroke-width": width }), dropped > 0 ? lost : null, scissors);
  });
}

/** The nodes that have the element that is followed; null if there is none. */
function holdersAt(run, time) {
  const { element } = view.selection;
  if (element < 0) return null;
  const { nodes, after } = reachOf(run);
  const since = time - run.spread.elements.invoked[element];
  return new Set(Array.from({ length: nodes }, (_, node) => node).filter((node) => after[element * nodes + node] <= since));
}

function drawNode(run, [x, y], node, time, has) {
  const radius = Math.max(9, Math.min(34, 260 / Math.sqrt(run.lives.length || 1)));
  const states = statesAt(run, node, time);
  const state = states.find(({ is }) => is === "down") ?? states.find(({ is }) => is === "paused");
  const name = endName(run, node);
  const holds = has?.has(node);
  const about = `${name}: ${state?.label ?? "up"}${has ? (holds ? ", has the value" : ", does not have the value") : ""}`;
  const sign = { down: "✕", paused: "‖" }[state?.is] ?? (holds ? "✓" : "");
  const chosen = view.selection.node === node ? "chosen" : "";
  const pick = () => view.select({ node });
  return buildSvg(
    "g",
    { class: `node ${state?.is ?? "up"} ${holds ? "has" : ""} ${chosen}`, transform: `translate(${x} ${y})`, role: "button", "aria-label": about, click: pick },
    buildSvg("title", {}, about),
    buildSvg("circle", { r: radius }),
    buildSvg("text", { class: "sign", "font-size": radius }, sign),
    buildSvg("text", { y: radius + 22 }, run.lives.length <= 80 ? name : ""),
  );
}

/** The messages between nodes that are on their way at a moment. */
function onTheirWay({ messages }, time, nodes) {
  const rows = [];
  eachInWindow(messages, { from: time, to: time }, null, (row) => messages.src[row] < nodes && messages.dest[row] < nodes && rows.push(row));
  return rows;
}

function drawDot({ messages }, places, row, time) {
  const { src, dest, sent, ended, fate } = messages;
  const share = Number.isNaN(ended[row]) ? 0.35 : Math.min(1, (time - sent[row]) / Math.max(1, ended[row] - sent[row]));
  const [[x1, y1], [x2, y2]] = [places[src[row]], places[dest[row]]];
  // Beside the line, so that the two directions do not run over each other.
  const aside = 7 / (Math.hypot(x2 - x1, y2 - y1) || 1);
  const [cx, cy] = [x1 + (x2 - x1) * share - (y2 - y1) * aside, y1 + (y2 - y1) * share + (x2 - x1) * aside];
  return buildSvg("circle", { class: fate[row] === 2 ? "dot lost" : "dot", cx, cy, r: 7 });
}
