// Line and scatter charts on the shared time axis.

import { binIndex, logTicks, makeBins, lowerBound, niceTicks, upperBound } from "./bins.js";
import { color, DASHES, legend, seriesColor, strokeCross, strokeLine, drawText } from "./canvas.js";
import { build, lazyTable } from "./dom.js";
import { faultsAt } from "./faults.js";
import { formatCount, formatDuration, formatTime, escapeText } from "./text.js";
import { timeline } from "./timeline.js";

/** Width of a time bin in pixels. Narrower bins show more noise than trend. */
export const BIN_PIXELS = 8;
/** The width in pixels at which a chart is tested for being flat. */
const TYPICAL_WIDTH = 1200;

/** Builds a figure with a caption and `children`. Returns it and the caption's `note` element. */
export function buildFigure(title, unit, ...children) {
  const note = build("span", { class: "note" });
  const caption = build("figcaption", {}, build("h3", {}, title), build("span", { class: "unit" }, unit), note);
  return { figure: build("figure", { class: "chart" }, caption, ...children), note };
}

/**
 * Appends a chart to `container` and returns its timeline. A flat chart starts collapsed.
 *
 * Options:
 * - `title`, `unit`: the caption.
 * - `height`: the height of the plot in pixels.
 * - `series`: `{ label, color, dash }` for each line, then `{ label, color, marker }` for each kind
 *   of point.
 * - `format(value)`: formats a value.
 * - `log`: true for a logarithmic value axis.
 * - `read(frame)`: returns the lines as `{ x, columns, note }`, where `x` has the times and
 *   `columns` has one array of values per line.
 * - `points`: `{ times, value, kind, lines(i), pick(i) }`. `kind` has the series index of each
 *   point, and a value of Infinity means "never". `lines` returns the tooltip, and `pick` handles a
 *   click.
 */
export function chart(run, container, options) {
  const { title, unit, series, points, format } = options;
  const { figure, note } = buildFigure(title, options.log ? `${unit} (log scale)` : unit, legend(series.map((style) => [style.label, (context) => drawSample(context, style)])));
  const level = flatLevel(run, options);
  container.append(level === null ? figure : build("details", { class: "flat" }, build("summary", {}, `${title}: flat at ${format(level)}`), figure));
  let data = { x: [], columns: [] };
  let drawn = [];
  const plot = timeline(run, figure, {
    label: `${title}, ${unit}`,
    height: () => options.height ?? 120,
    paint(context, frame) {
      data = options.read(frame);
      note.textContent = data.note;
      frame.scale = valueScale(frame, [...data.columns, points?.value ?? []], options);
      drawValueGrid(context, frame);
      data.columns.forEach((values, i) => drawLine(context, frame, data.x, values, series[i]));
      drawn = points ? drawPoints(context, frame, points, series) : [];
      dataTable.refresh();
    },
    margin(context, { left, scale }) {
      for (const value of scale.labeled ?? scale.ticks) drawText(context, tickLabel(value, format), left - 6, scale.y(value), { color: "--muted", align: "right" });
    },
    hitTest(x, y, frame) {
      const point = nearestPoint(drawn, x, y);
      if (point) return { lines: points.lines(point.i), pick: () => points.pick(point.i) };
      if (x < frame.left || x > frame.right || y > frame.bottom) return null;
      const time = frame.time(x);
      const values = data.x.length > 0 ? valuesAt(data, series, format, time) : [];
      return { lines: [formatTime(time), ...values, ...faultsAt(run, time).map((fault) => escapeText(fault.summary ?? fault.name))] };
    },
  });
  const headers = ["time", ...series.filter((style) => !style.marker).map((style) => style.label)];
  const row = (time, i) => [formatTime(time), ...data.columns.map((values) => (Number.isNaN(values[i]) ? "–" : format(values[i])))];
  const dataTable = lazyTable("Show as table", () => ({ caption: `${title}, ${unit}`, headers, rows: Array.from(data.x, row) }));
  if (headers.length > 1) figure.append(dataTable.box);
  return plot;
}

/** Formats a tick. A count of millions is shortened to `25M`, because it would not fit the margin. */
function tickLabel(value, format) {
  if (format !== formatCount || value < 1e6) return format(value);
  return value.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 });
}

/** Returns the only value that a chart of the whole run shows, or null if there are several. */
function flatLevel(run, { read, points }) {
  const { columns } = read({ from: 0, to: run.end, left: 0, right: TYPICAL_WIDTH });
  let level = null;
  for (const values of [...columns, points?.value ?? []]) {
    for (const value of values) {
      if (Number.isNaN(value)) continue;
      level ??= value;
      if (value !== level || value === Infinity) return null;
    }
  }
  return level;
}

/**
 * Appends a chart of events per second, with one line for each of the `labels` that occurs.
 *
 * `times` must ascend. `labelIndex(i)` returns the label of event `i`, or -1 to skip it.
 * `weight(i)` returns its weight. `labelColor(index)` optionally overrides the color of a label.
 */
export function rateChart(run, container, { times, labels, labelIndex, weight = () => 1, labelColor = null, ...options }) {
  const occurs = new Uint8Array(labels.length);
  for (let i = 0; i < times.length; i += 1) occurs[labelIndex(i)] = 1;
  const kinds = labels.map((_, kind) => kind).filter((kind) => occurs[kind]);
  chart(run, container, {
    ...options,
    format: formatCount,
    height: 80,
    series: kinds.map((kind, i) => ({ label: escapeText(labels[kind]), color: labelColor?.(kind) ?? seriesColor(i), dash: DASHES[i % DASHES.length] })),
    read(frame) {
      const bins = makeBins(frame, (frame.right - frame.left) / BIN_PIXELS);
      const sums = labels.map(() => new Float64Array(bins.count));
      const last = upperBound(times, frame.to);
      for (let i = lowerBound(times, frame.from); i < last; i += 1) {
        const kind = labelIndex(i);
        if (sums[kind]) sums[kind][binIndex(bins, times[i])] += (weight(i) * 1e9) / bins.width;
      }
      return { x: bins.centers, columns: kinds.map((kind) => sums[kind]), note: `bins of ${formatDuration(bins.width)}` };
    },
  });
}

function valuesAt({ x, columns }, series, format, time) {
  const after = lowerBound(x, time);
  const i = after > 0 && (after === x.length || time - x[after - 1] < x[after] - time) ? after - 1 : after;
  return columns.flatMap((values, k) => (Number.isNaN(values[i]) ? [] : [`${series[k].label}: ${format(values[i])}`]));
}

/**
 * Returns `{ y, ticks }`, where `y` maps a value to pixels. Infinity maps to the top edge. A
 * logarithmic scale also has `labeled`, which lists the ticks that get a label.
 */
function valueScale({ top, bottom }, columns, { log }) {
  let [low, high] = [Infinity, 0];
  for (const values of columns) {
    for (const value of values) {
      if (value > high && value !== Infinity) high = value;
      if (value > 0 && value < low) low = value;
    }
  }
  const baseline = bottom - 1;
  if (!log) {
    const max = (high || 1) * 1.08;
    return { ticks: niceTicks(0, max, 4).ticks, y: (value) => baseline - (Math.min(value, max) / max) * (baseline - top) };
  }
  const [first, last] = high > 0 ? [Math.floor(Math.log10(low)), Math.ceil(Math.log10(high * 1.2))] : [0, 0];
  // Reserve space below the axis for zero, which is common in simulations, and above it for
  // Infinity.
  const [floor, ceiling] = [baseline - 16, top + 14];
  const y = (value) => floor - ((Math.log10(value) - first) / Math.max(1, last - first)) * (floor - ceiling);
  const { ticks, labeled } = high > 0 ? logTicks(first, last, floor - ceiling) : { ticks: [], labeled: [] };
  return { ticks: [0, ...ticks], labeled: [0, ...labeled], y: (value) => (value > 0 ? Math.max(top + 6, y(value)) : baseline - 3) };
}

function drawValueGrid(context, { left, right, scale }) {
  context.strokeStyle = color("--grid");
  for (const value of scale.ticks) {
    const y = Math.round(scale.y(value)) + 0.5;
    strokeLine(context, [left, y], [right, y]);
  }
}

function drawLine(context, frame, x, values, { color: colorName, dash = [] }) {
  context.strokeStyle = context.fillStyle = color(colorName);
  context.lineWidth = 1.6;
  context.setLineDash(dash);
  context.beginPath();
  const hasValue = (i) => i >= 0 && i < x.length && !Number.isNaN(values[i]);
  for (let i = 0; i < x.length; i += 1) {
    if (!hasValue(i)) continue;
    const [left, y] = [frame.x(x[i]), frame.scale.y(values[i])];
    if (hasValue(i - 1)) context.lineTo(left, y);
    else context.moveTo(left, y);
    // An isolated value has no line segment, so draw it as a point.
    if (!hasValue(i - 1) && !hasValue(i + 1)) context.fillRect(left - 2, y - 2, 4, 4);
  }
  context.stroke();
  context.setLineDash([]);
}

/** Draws the points, skipping those that would overlap. Returns the drawn ones as `{ x, y, i }`. */
function drawPoints(context, frame, { times, value, kind }, series) {
  const occupied = new Set();
  const drawn = [];
  series.forEach((style, seriesIndex) => {
    if (!style.marker) return;
    for (let i = 0; i < times.length; i += 1) {
      if (kind[i] !== seriesIndex || times[i] < frame.from || times[i] > frame.to) continue;
      const [x, y] = [Math.round(frame.x(times[i])), Math.round(frame.scale.y(value[i]))];
      const cell = (y >> 1) * 8192 + (x >> 1);
      if (occupied.has(cell)) continue;
      occupied.add(cell);
      drawn.push({ x, y, i });
      drawPoint(context, style, x, y);
    }
  });
  return drawn;
}

function drawPoint(context, { marker, color: colorName }, x, y) {
  context.fillStyle = context.strokeStyle = color(colorName);
  context.lineWidth = 1.5;
  if (marker === "cross") strokeCross(context, x, y, 3);
  else if (marker === "ring") context.strokeRect(x - 2.5, y - 2.5, 5, 5);
  else if (marker === "bar") context.fillRect(x - 1, y - 3, 2.5, 6);
  else context.fillRect(x - 1.5, y - 1.5, 3.5, 3.5);
}

function drawSample(context, style) {
  if (style.marker) return drawPoint(context, style, 15, 7);
  context.strokeStyle = color(style.color);
  context.lineWidth = 2;
  context.setLineDash(style.dash ?? []);
  strokeLine(context, [1, 7], [29, 7]);
}

function nearestPoint(drawn, x, y) {
  let [best, bestDistance] = [null, 10];
  for (const point of drawn) {
    const distance = Math.hypot(point.x - x, point.y - y);
    if (distance < bestDistance) [best, bestDistance] = [point, distance];
  }
  return best;
}
