// Lines and points on a timeline: how much, how long, how many, over time.

import { binOf, binsOver, lowerBound, roundValues, upperBound } from "./bins.js";
import { color, DASHES, legend, seriesColor, strokeCross, strokeLine, write } from "./canvas.js";
import { build, tableOnDemand } from "./elements.js";
import { faultsAt } from "./faults.js";
import { formatCount, formatDuration, formatTime, visible } from "./text.js";
import { timeline } from "./timeline.js";

/** How wide a bin is: finer ones show more noise than course. */
export const BIN_PIXELS = 8;

/** A headline with what is counted and a note; the rest of the figure is appended. */
export function figureOf(title, unit, ...rest) {
  const note = build("span", { class: "note" });
  const caption = build("figcaption", {}, build("h3", {}, title), build("span", { class: "unit" }, unit), note);
  return { figure: build("figure", { class: "chart" }, caption, ...rest), note };
}

/**
 * Puts a chart into `container`. `options`:
 * `title`, `unit`; `series`: `{ label, color, dash }` of lines, `{ label, color, sign }` of points;
 * `format`: a value as text; `log`: whether values stand on a logarithmic scale; `height`;
 * `read(frame)` gives what to draw, `{ x, columns, note }`: moments, and an array of values for each line;
 * `points`: `{ at, value, kind, lines(i), pick(i) }`, where `kind` is the series, and a value of Infinity never came.
 */
export function chart(run, container, options) {
  const { title, unit, series, points, format } = options;
  const { figure, note } = figureOf(title, unit, legend(series.map((one) => [one.label, (context) => drawSample(context, one)])));
  container.append(figure);
  let shown = { x: [], columns: [] };
  let drawn = [];
  const line = timeline(run, figure, {
    label: `${title}, ${unit}`,
    height: () => options.height ?? 120,
    paint(context, frame) {
      shown = options.read(frame);
      note.textContent = shown.note;
      frame.scale = valueScale(frame, [...shown.columns, points?.value ?? []], options);
      drawValueGrid(context, frame);
      shown.columns.forEach((values, i) => drawLine(context, frame, shown.x, values, series[i]));
      drawn = points ? drawPoints(context, frame, points, series) : [];
      numbers.refresh();
    },
    margin(context, { left, scale }) {
      for (const value of scale.ticks) write(context, format(value), left - 6, scale.y(value), { color: "--quiet", align: "right" });
    },
    at(x, y, frame) {
      const point = nearest(drawn, x, y);
      if (point) return { lines: points.lines(point.i), pick: () => points.pick(point.i) };
      if (x < frame.left || x > frame.right || y > frame.bottom) return null;
      const time = frame.time(x);
      const values = shown.x.length > 0 ? valuesAt(shown, series, format, time) : [];
      return { lines: [formatTime(time), ...values, ...faultsAt(run, time).map((fault) => visible(fault.summary ?? fault.name))] };
    },
  });
  const heads = ["time", ...series.filter((one) => !one.sign).map((one) => one.label)];
  const row = (time, i) => [formatTime(time), ...shown.columns.map((values) => (Number.isNaN(values[i]) ? "–" : format(values[i])))];
  const numbers = tableOnDemand("as a table", () => ({ caption: `${title}, ${unit}`, heads, rows: Array.from(shown.x, row) }));
  if (heads.length > 1) figure.append(numbers.box);
  return line;
}

/**
 * A chart of how much there was per second: `times` ascend, `kindOf(i)` is the number of one of `labels`, or -1;
 * `weigh(i)` is what one counts; `colorOf(kind)`, if colours mean something.
 */
export function rateChart(run, container, { times, labels, kindOf, weigh = () => 1, colorOf = null, ...options }) {
  const occurs = new Uint8Array(labels.length);
  for (let i = 0; i < times.length; i += 1) occurs[kindOf(i)] = 1;
  const kinds = labels.map((_, kind) => kind).filter((kind) => occurs[kind]);
  chart(run, container, {
    ...options,
    format: formatCount,
    height: 80,
    series: kinds.map((kind, i) => ({ label: visible(labels[kind]), color: colorOf?.(kind) ?? seriesColor(i), dash: DASHES[i % DASHES.length] })),
    read(frame) {
      const bins = binsOver(frame, (frame.right - frame.left) / BIN_PIXELS);
      const sums = labels.map(() => new Float64Array(bins.count));
      const last = upperBound(times, frame.to);
      for (let i = lowerBound(times, frame.from); i < last; i += 1) {
        const kind = kindOf(i);
        if (sums[kind]) sums[kind][binOf(bins, times[i])] += (weigh(i) * 1e9) / bins.width;
      }
      return { x: bins.middles, columns: kinds.map((kind) => sums[kind]), note: `bins of ${formatDuration(bins.width)}` };
    },
  });
}

function valuesAt({ x, columns }, series, format, time) {
  const after = lowerBound(x, time);
  const i = after > 0 && (after === x.length || time - x[after - 1] < x[after] - time) ? after - 1 : after;
  return columns.flatMap((values, k) => (Number.isNaN(values[i]) ? [] : [`${series[k].label}: ${format(values[i])}`]));
}

/** From values to pixels: `{ y, ticks }`. What never came stands at the upper edge. */
function valueScale({ top, bottom }, columns, { log }) {
  let [low, high] = [Infinity, 0];
  for (const values of columns) {
    for (const value of values) {
      if (value > high && value !== Infinity) high = value;
      if (value > 0 && value < low) low = value;
    }
  }
  const foot = bottom - 1;
  if (!log) {
    const most = (high || 1) * 1.08;
    return { ticks: roundValues(0, most, 4).at, y: (value) => foot - (Math.min(value, most) / most) * (foot - top) };
  }
  const [first, last] = high > 0 ? [Math.floor(Math.log10(low)), Math.ceil(Math.log10(high * 1.2))] : [0, 0];
  const decades = Array.from({ length: high > 0 ? last - first + 1 : 0 }, (_, i) => 10 ** (first + i));
  // What took no time at all, as in simulations, stands below the others, what never came above them.
  const [floor, ceiling] = [foot - 16, top + 14];
  const y = (value) => floor - ((Math.log10(value) - first) / Math.max(1, last - first)) * (floor - ceiling);
  return { ticks: [0, ...decades], y: (value) => (value > 0 ? Math.max(top + 6, y(value)) : foot - 3) };
}

function drawValueGrid(context, { left, right, scale }) {
  context.strokeStyle = color("--grid");
  for (const value of scale.ticks) {
    const y = Math.round(scale.y(value)) + 0.5;
    strokeLine(context, [left, y], [right, y]);
  }
}

function drawLine(context, frame, x, values, { color: name, dash = [] }) {
  context.strokeStyle = context.fillStyle = color(name);
  context.lineWidth = 1.6;
  context.setLineDash(dash);
  context.beginPath();
  const is = (i) => i >= 0 && i < x.length && !Number.isNaN(values[i]);
  for (let i = 0; i < x.length; i += 1) {
    if (!is(i)) continue;
    const [left, y] = [frame.x(x[i]), frame.scale.y(values[i])];
    if (is(i - 1)) context.lineTo(left, y);
    else context.moveTo(left, y);
    // One alone between gaps has no line: it gets a point.
    if (!is(i - 1) && !is(i + 1)) context.fillRect(left - 2, y - 2, 4, 4);
  }
  context.stroke();
  context.setLineDash([]);
}

/** Draws points, of those on one place only one; gives them as `{ x, y, i }`. */
function drawPoints(context, frame, { at, value, kind }, series) {
  const taken = new Set();
  const drawn = [];
  series.forEach((look, number) => {
    if (!look.sign) return;
    for (let i = 0; i < at.length; i += 1) {
      if (kind[i] !== number || at[i] < frame.from || at[i] > frame.to) continue;
      const [x, y] = [Math.round(frame.x(at[i])), Math.round(frame.scale.y(value[i]))];
      const place = (y >> 1) * 8192 + (x >> 1);
      if (taken.has(place)) continue;
      taken.add(place);
      drawn.push({ x, y, i });
      drawPoint(context, look, x, y);
    }
  });
  return drawn;
}

function drawPoint(context, { sign, color: name }, x, y) {
  context.fillStyle = context.strokeStyle = color(name);
  context.lineWidth = 1.5;
  if (sign === "cross") strokeCross(context, x, y, 3);
  else if (sign === "ring") context.strokeRect(x - 2.5, y - 2.5, 5, 5);
  else if (sign === "bar") context.fillRect(x - 1, y - 3, 2.5, 6);
  else context.fillRect(x - 1.5, y - 1.5, 3.5, 3.5);
}

function drawSample(context, look) {
  if (look.sign) return drawPoint(context, look, 15, 7);
  context.strokeStyle = color(look.color);
  context.lineWidth = 2;
  context.setLineDash(look.dash ?? []);
  strokeLine(context, [1, 7], [29, 7]);
}

function nearest(drawn, x, y) {
  let [best, distance] = [null, 10];
  for (const one of drawn) {
    const away = Math.hypot(one.x - x, one.y - y);
    if (away < distance) [best, distance] = [one, away];
  }
  return best;
}
