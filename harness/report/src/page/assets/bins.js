// Searching in sorted times, round numbers, and bins of time. Pure.

/** The first index in `from..to` whose value is not below `x`; `sorted` ascends. */
export function lowerBound(sorted, x, from = 0, to = sorted.length) {
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (sorted[middle] < x) from = middle + 1;
    else to = middle;
  }
  return from;
}

/** The first index in `from..to` whose value is above `x`. */
export function upperBound(sorted, x, from = 0, to = sorted.length) {
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (sorted[middle] <= x) from = middle + 1;
    else to = middle;
  }
  return from;
}

/** The smallest of 1, 2, 5, 10, 20, … (also below one) that is at least `x`. */
export function niceAbove(x) {
  if (!(x > 0)) return 1;
  const decade = 10 ** Math.floor(Math.log10(x));
  const step = [1, 2, 5].find((one) => one * decade >= x * (1 - 1e-9)) ?? 10;
  return step * decade;
}

/** The multiples of a round number within `from..to`, at most about `most` of them: `{ step, at }`. */
export function roundValues(from, to, most) {
  const step = niceAbove((to - from) / Math.max(1, most));
  const at = [];
  for (let n = Math.ceil(from / step - 1e-9); n * step <= to * (1 + 1e-12); n += 1) at.push(n * step);
  return { step, at };
}

/** Bins that cover `from..to` (ns), whole multiples of a round width: `{ start, width, count, middles }`. */
export function binsOver({ from, to }, wanted) {
  const width = Math.max(1e3, niceAbove((to - from) / Math.max(1, wanted)));
  const start = Math.floor(from / width) * width;
  const count = Math.max(1, Math.ceil((to - start) / width));
  const middles = Float64Array.from({ length: count }, (_, bin) => start + (bin + 0.5) * width);
  return { start, width, count, middles };
}

/** The bin of a moment, or -1. */
export function binOf({ start, width, count }, time) {
  const bin = Math.floor((time - start) / width);
  return bin >= 0 && bin < count ? bin : -1;
}

/** The quantile `q` (0 to 1) of ascending values, nearest rank: one that was measured. NaN of none. */
export function quantileOf(sorted, q) {
  return sorted.length > 0 ? sorted[Math.max(0, Math.ceil(q * sorted.length) - 1)] : NaN;
}

/** Quantiles of `values` in each bin of their `times`: an array for each quantile, NaN for empty bins. */
export function quantilesPerBin(times, values, bins, quantiles) {
  const grouped = Array.from({ length: bins.count }, () => []);
  times.forEach((time, i) => grouped[binOf(bins, time)]?.push(values[i]));
  const sorted = grouped.map((group) => Float64Array.from(group).sort());
  return quantiles.map((q) => sorted.map((group) => quantileOf(group, q)));
}
