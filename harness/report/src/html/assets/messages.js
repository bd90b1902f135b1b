// Finds the messages in a time window without scanning all of them.
//
//   rows, sorted by send time:  │ before the window │ in the window │ after │
//                                 ▲ scanned only in blocks that have a message ending late enough
//
// A message is in a window if it was sent no later than the window's end, and did not end before
// the window's start.

import { lowerBound, upperBound } from "./bins.js";

/** Number of rows per block. The index has the latest end time of each block. */
const BLOCK_ROWS = 1024;

const blockEndCache = new WeakMap();

function blockEndTimes(messages) {
  if (blockEndCache.has(messages)) return blockEndCache.get(messages);
  const { count, endTime } = messages;
  const latest = new Float64Array(Math.ceil(count / BLOCK_ROWS)).fill(-Infinity);
  for (let row = 0; row < count; row += 1) {
    const block = (row / BLOCK_ROWS) | 0;
    const until = Number.isNaN(endTime[row]) ? Infinity : endTime[row];
    if (until > latest[block]) latest[block] = until;
  }
  blockEndCache.set(messages, latest);
  return latest;
}

/**
 * Calls `callback(row)` for each message in a window, in send order. If `mask` is not null, skips
 * the rows for which it is 0.
 */
export function forEachInWindow(messages, { from, to }, mask, callback) {
  const { sent, endTime } = messages;
  const latest = blockEndTimes(messages);
  const [first, last] = [lowerBound(sent, from), upperBound(sent, to)];
  for (let block = 0; block * BLOCK_ROWS < first; block += 1) {
    if (!(latest[block] >= from)) continue;
    const end = Math.min(first, (block + 1) * BLOCK_ROWS);
    for (let row = block * BLOCK_ROWS; row < end; row += 1) {
      if (!(endTime[row] < from) && (!mask || mask[row])) callback(row);
    }
  }
  for (let row = first; row < last; row += 1) if (!mask || mask[row]) callback(row);
}

/** Returns `{ rows, count }`: the first `limit` messages in a window, and their total number. */
export function rowsInWindow(messages, window, mask, limit) {
  const rows = [];
  let count = 0;
  forEachInWindow(messages, window, mask, (row) => {
    if (count < limit) rows.push(row);
    count += 1;
  });
  return { rows, count };
}

/**
 * Divides the messages in a window into two groups, each as `{ rows, count }` with at most `limit`
 * rows. The `local` ones start or end in the window, and the `passing` ones are in flight throughout.
 * `simultaneous` is the largest number of local messages that were sent at one position.
 */
export function messagesInWindow(messages, window, mask, limit) {
  const { sent, endTime } = messages;
  const local = { rows: [], count: 0 };
  const passing = { rows: [], count: 0 };
  const burst = { position: NaN, count: 0 };
  let simultaneous = 0;

  forEachInWindow(messages, window, mask, (row) => {
    const group = sent[row] >= window.from || endTime[row] <= window.to ? local : passing;
    if (group.count < limit) group.rows.push(row);
    group.count += 1;
    if (group !== local) return;

    burst.count = sent[row] === burst.position ? burst.count + 1 : 1;
    burst.position = sent[row];
    simultaneous = Math.max(simultaneous, burst.count);
  });
  return { local, passing, simultaneous };
}

/**
 * Divides a window into `bins` bins and counts the messages that each track sent, received and had
 * dropped in each. Counts are indexed by `track * bins + bin`. `trackIndex[endpoint]` is the track
 * of an endpoint, or -1.
 */
export function messageDensity(messages, window, mask, trackIndex, tracks, bins) {
  const { sent, endTime, src, dest, outcome } = messages;
  const density = { bins, sent: new Uint32Array(tracks * bins), received: new Uint32Array(tracks * bins), dropped: new Uint32Array(tracks * bins) };
  const scale = bins / Math.max(1, window.to - window.from);
  const increment = (counts, endpoint, time) => {
    const bin = Math.floor((time - window.from) * scale);
    if (trackIndex[endpoint] >= 0 && bin >= 0 && bin < bins) counts[trackIndex[endpoint] * bins + bin] += 1;
  };
  forEachInWindow(messages, window, mask, (row) => {
    increment(density.sent, src[row], sent[row]);
    if (outcome[row] !== 1) increment(outcome[row] === 0 ? density.received : density.dropped, dest[row], endTime[row]);
  });
  return density;
}

/**
 * Returns the next (`step` = 1) or previous (`step` = -1) row whose sender or receiver is one of
 * `endpoints`, or -1 if there is none.
 */
export function adjacentMessage({ messages }, endpoints, row, step, mask) {
  const { count, src, dest } = messages;
  for (let candidate = row + step; candidate >= 0 && candidate < count; candidate += step) {
    if ((!mask || mask[candidate]) && (endpoints.includes(src[candidate]) || endpoints.includes(dest[candidate]))) return candidate;
  }
  return -1;
}
