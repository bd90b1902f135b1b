// The tracks of the diagram: one horizontal line for each node, service, adapter and client, with its state.

import { canvasFont, color, fitText, hatch, strokeLine, drawText } from "./canvas.js";
import { faultModel } from "./faults.js";
import { escapeText } from "./text.js";
import { NAME_TAIL, visibleSpan } from "./timeline.js";
import { endpointName } from "./labels.js";

/** Up to this many clients get separate tracks. */
const MAX_SEPARATE_CLIENTS = 6;
/**
 * The minimum and maximum height of a node's track in pixels. If the minimum does not fit, the
 * diagram scrolls.
 */
const [MIN_TRACK_HEIGHT, MAX_TRACK_HEIGHT] = [6, 120];
/** The room above the first track and below the last one, in pixels. */
const TRACK_PADDING = 4;

/**
 * Lays out the tracks to fill `available` pixels: nodes, then services and unknown endpoints, then
 * adapters and clients. Returns `{ tracks, trackIndex, height }`. A track is
 * `{ label, role, endpoints, middle, height }`, where `middle` is in pixels from the top of the plot.
 */
export function layOutTracks(run, available) {
  const order = { node: 0, service: 1, unknown: 2, adapter: 3, client: 4 };
  const endpoints = run.endpoints.map((_, endpoint) => endpoint).sort((a, b) => order[run.endpoints[a].role] - order[run.endpoints[b].role] || a - b);
  const makeTrack = (label, members) => ({ label, role: run.endpoints[members[0]].role, endpoints: members });
  const clientEndpoints = endpoints.filter((endpoint) => run.endpoints[endpoint].role === "client");
  const tracks = endpoints.filter((endpoint) => !clientEndpoints.includes(endpoint)).map((endpoint) => makeTrack(endpointName(run, endpoint), [endpoint]));
  const areSeparate = clientEndpoints.length <= MAX_SEPARATE_CLIENTS && endpoints.length <= 16;
  if (areSeparate) tracks.push(...clientEndpoints.map((endpoint) => makeTrack(endpointName(run, endpoint), [endpoint])));
  else if (clientEndpoints.length > 0) tracks.push(makeTrack("clients", clientEndpoints));

  // The track of a single client has no states or log lines, so it needs less room.
  const share = (track) => (track.role === "client" && areSeparate ? 0.5 : 1);
  const shares = tracks.reduce((sum, track) => sum + share(track), 0);
  const nodeHeight = Math.max(MIN_TRACK_HEIGHT, Math.min((available - 2 * TRACK_PADDING) / shares, MAX_TRACK_HEIGHT));
  let height = TRACK_PADDING;
  for (const track of tracks) {
    track.height = share(track) * nodeHeight;
    track.middle = height + track.height / 2;
    height += track.height;
  }
  const trackIndex = new Int32Array(run.endpoints.length).fill(-1);
  tracks.forEach((track, i) => track.endpoints.forEach((endpoint) => (trackIndex[endpoint] = i)));
  return { tracks, trackIndex, height: Math.floor(height + TRACK_PADDING) };
}

/** The minimum height, in pixels, of a track whose states are labeled. */
const MIN_STATE_LABEL_HEIGHT = 20;

const STATE_STYLES = { down: ["rising", "--bad"], paused: ["dots", "--warn"], blocked: ["horizontal", "--bad"] };
const SIDE_STYLES = [["falling", "--n4"], ["rising", "--n0"], ["horizontal", "--n2"], ["dots", "--n3"]];

/** Draws the tracks, with partition sides behind them and down, paused or blocked states on top. */
export function drawTracks(context, frame, { tracks, trackIndex }, selectedNode) {
  const { run, left, right, top } = frame;
  const { states } = faultModel(run);
  for (const state of states.filter(({ kind }) => kind === "side")) {
    const { endpoint, side } = state;
    const [track, span] = [tracks[trackIndex[endpoint]], visibleSpan(frame, state)];
    if (!track || !span) continue;
    const [y, height] = [top + track.middle - track.height / 2, track.height];
    fillHatched(context, SIDE_STYLES[side % SIDE_STYLES.length], { x: span.x, y, width: span.width, height }, 0.35);
  }
  for (const track of tracks) {
    const y = Math.round(top + track.middle) + 0.5;
    context.fillStyle = color("--selected");
    if (track.endpoints.includes(selectedNode)) context.fillRect(left, y - track.height / 2, right - left, track.height);
    context.strokeStyle = color(track.role === "node" && track.height >= MIN_STATE_LABEL_HEIGHT ? "--muted" : "--line");
    context.lineWidth = 1;
    strokeLine(context, [left, y], [right, y]);
  }
  for (const state of states) {
    const [track, span] = [tracks[trackIndex[state.endpoint]], visibleSpan(frame, state)];
    if (track && span && STATE_STYLES[state.kind]) drawState(context, frame, top + track.middle, track.height, span, state);
  }
}

function fillHatched(context, [pattern, colorName], { x, y, width, height }, alpha) {
  context.globalAlpha = alpha;
  context.fillStyle = hatch(context, pattern, colorName);
  context.fillRect(x, y, width, height);
  context.globalAlpha = 1;
}

function drawState(context, frame, middle, trackHeight, { x, width }, { kind, to }) {
  const height = Math.min(trackHeight * 0.62, 26);
  const box = { x, y: middle - height / 2, width, height };
  context.fillStyle = color("--bg");
  context.fillRect(x, box.y, width, height);
  fillHatched(context, STATE_STYLES[kind], box, 0.55);
  context.strokeStyle = color(STATE_STYLES[kind][1]);
  context.lineWidth = 1;
  context.strokeRect(x, box.y, width, height);
  if (kind !== "down" || to >= frame.run.end) return;
  // A green bar marks the restart.
  context.fillStyle = color("--good");
  context.fillRect(x + width - 1, middle - trackHeight * 0.4, 2.5, trackHeight * 0.8);
}

/**
 * Labels the states of the tracks and the restarts, on top of the messages. No two labels overlap.
 * Returns their boxes.
 */
export function drawStateLabels(context, frame, { tracks, trackIndex }) {
  const font = canvasFont(10.5, "bold");
  // The right edge of the last label on each line of pixels.
  const occupied = new Map();
  const boxes = [];
  const drawLabel = (text, x, y, colorName) => {
    const end = x + context.measureText(text).width;
    if (!text || x < occupied.get(y) || x < frame.left || end > frame.right) return;
    occupied.set(y, end + 6);
    boxes.push({ x: (x + end) / 2, y, halfWidth: (end - x) / 2, halfHeight: 6 });
    drawText(context, text, x, y, { color: colorName, font, halo: true });
  };

  context.font = font;
  for (const state of faultModel(frame.run).states.toSorted((a, b) => a.from - b.from)) {
    const { endpoint, kind, label, faultName, to } = state;
    const track = tracks[trackIndex[endpoint]];
    const span = visibleSpan(frame, state);
    if (!track || !span || track.height < MIN_STATE_LABEL_HEIGHT) continue;

    const middle = frame.top + track.middle;
    const x = Math.max(span.x, frame.left) + 4;
    const room = span.x + span.width - x - 4;
    if (kind === "side") {
      drawLabel(fitText(context, label, room), x, middle + track.height / 2 - 7, "--warn");
      continue;
    }

    const detailed = faultName && kind !== "blocked" ? `${label}: ${escapeText(faultName, 40)}` : label;
    const text = context.measureText(detailed).width <= room ? detailed : fitText(context, label, room);
    drawLabel(text, x, middle, STATE_STYLES[kind][1]);
    if (kind === "down" && to < frame.run.end) drawLabel("restart", span.x + span.width + 5, middle + track.height * 0.34, "--good");
  }
  return boxes;
}

/** Returns the legend entries for the states that occur in the run, since short ones have no label. */
export function stateLegend(run) {
  const { states } = faultModel(run);
  const names = { side: "cut off by a partition", blocked: "cannot receive from some nodes", down: "down", paused: "paused" };
  const sample = (kind) => (context) => fillHatched(context, STATE_STYLES[kind] ?? SIDE_STYLES[0], { x: 2, y: 0, width: 24, height: 14 }, 0.7);
  return Object.entries(names)
    .filter(([kind]) => states.some((state) => state.kind === kind))
    .map(([kind, name]) => [name, sample(kind)]);
}

/** Draws the track labels. `focusedTrack` is the index of the track with keyboard focus, or -1. */
export function drawTrackNames(context, { left, top }, { tracks }, focusedTrack) {
  let nextFree = -Infinity;
  tracks.forEach(({ label, role, middle, height }, i) => {
    if (middle < nextFree) return;
    const size = Math.max(9, Math.min(role === "node" ? 12.5 : 11, height - 1));
    nextFree = middle + size;
    const font = canvasFont(size, role === "node" ? "bold" : "");
    context.font = font;
    const colorName = i === focusedTrack ? "--accent" : role === "node" ? "--fg" : "--muted";
    // The name of an adapter is too long for the margin, so it breaks after the name of its server.
    const lines = role === "adapter" && height >= 24 ? label.split(/(?=-[^-]*$)/) : [label];
    lines.forEach((line, row) => {
      const y = top + middle + 12 * row - 6 * (lines.length - 1);
      drawText(context, fitText(context, line, left - 14, role === "node" ? NAME_TAIL : 0), left - 8, y, { color: colorName, font, align: "right" });
    });
    if (i === focusedTrack) context.fillRect(0, top + middle - 8, 4, 16);
  });
}
