// Pure helpers for binary search, axis ticks, time bins and quantiles.

/** Returns the first index in `from..to` whose value is at least `x`. `sorted` must ascend. */
export function lowerBound(sorted, x, from = 0, to = sorted.length) {
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (sorted[middle] < x) from = middle + 1;
    else to = middle;
  }
  return from;
}

/** Returns the first index in `from..to` whose value is greater than `x`. */
export function upperBound(sorted, x, from = 0, to = sorted.length) {
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (sorted[middle] <= x) from = middle + 1;
    else to = middle;
  }
  return from;
}

/** Returns the smallest number of the form {1, 2, 5} × 10ⁿ that is at least `x`. */
export function niceCeiling(x) {
  if (!(x > 0)) return 1;
  const decade = 10 ** Math.floor(Math.log10(x));
  const step = [1, 2, 5].find((factor) => factor * decade >= x * (1 - 1e-9)) ?? 10;
  return step * decade;
}

/** Returns `{ step, ticks }`: about `maxTicks` or fewer round axis ticks within `from..to`. */
export function niceTicks(from, to, maxTicks) {
  const step = niceCeiling((to - from) / Math.max(1, maxTicks));
  const ticks = [];
  for (let n = Math.ceil(from / step - 1e-9); n * step <= to * (1 + 1e-12); n += 1) ticks.push(n * step);
  return { step, ticks };
}

/**
 * Returns the ticks of a logarithmic axis from `10 ** first` to `10 ** last`, as
 * `{ ticks, labeled }`. The ticks at 2 and 5 are labeled if `height` pixels leave room for that.
 */
export function logTicks(first, last, height) {
  const labelHeight = 12;
  const decades = Array.from({ length: last - first + 1 }, (_, i) => 10 ** (first + i));
  const ticks = decades.flatMap((power) => [power, 2 * power, 5 * power]).slice(0, -2);
  const smallestGap = (height / (last - first)) * Math.log10(2);
  return { ticks, labeled: smallestGap >= labelHeight ? ticks : decades };
}

/**
 * Returns about `targetCount` bins of a round width that cover `from..to` (in nanoseconds), as
 * `{ start, width, count, centers }`.
 */
export function makeBins({ from, to }, targetCount) {
  const width = Math.max(1e3, niceCeiling((to - from) / Math.max(1, targetCount)));
  const start = Math.floor(from / width) * width;
  const count = Math.max(1, Math.ceil((to - start) / width));
  const centers = Float64Array.from({ length: count }, (_, bin) => start + (bin + 0.5) * width);
  return { start, width, count, centers };
}

/** Returns the index of the bin that contains `time`, or -1. */
export function binIndex({ start, width, count }, time) {
  // The last bin includes its end, at which a simulated run may send its last messages.
  if (time === start + count * width) return count - 1;
  const bin = Math.floor((time - start) / width);
  return bin >= 0 && bin < count ? bin : -1;
}

/** Returns the nearest-rank quantile `q` (0 to 1) of ascending values, or NaN if there are none. */
export function quantile(sorted, q) {
  return sorted.length > 0 ? sorted[Math.max(0, Math.ceil(q * sorted.length) - 1)] : NaN;
}

/**
 * Groups `values` into bins by their `times`. Returns one array per quantile, with one entry per
 * bin. The entry of an empty bin is NaN.
 */
export function quantilesPerBin(times, values, bins, quantiles) {
  const grouped = Array.from({ length: bins.count }, () => []);
  times.forEach((time, i) => grouped[binIndex(bins, time)]?.push(values[i]));
  const sorted = grouped.map((group) => Float64Array.from(group).sort());
  return quantiles.map((q) => sorted.map((group) => quantile(group, q)));
}
