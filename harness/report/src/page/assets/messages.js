// Which messages a window of time shows, without looking at all of them. Pure.
//
//   sent ascends:   │ before the window │ in the window │ after │
//                     ▲ looked at where a block's latest end reaches into the window
//
// A message is in a window if it was sent before the window's end and ended, or is still on its way,
// after its beginning.

import { lowerBound, upperBound } from "./bins.js";

/** Rows of a block: each block knows when the last of its messages ended. */
const BLOCK = 1024;

const latestEnds = new WeakMap();

function latestEndOfBlocks(messages) {
  if (latestEnds.has(messages)) return latestEnds.get(messages);
  const { count, ended } = messages;
  const latest = new Float64Array(Math.ceil(count / BLOCK)).fill(-Infinity);
  for (let row = 0; row < count; row += 1) {
    const block = (row / BLOCK) | 0;
    const until = Number.isNaN(ended[row]) ? Infinity : ended[row];
    if (until > latest[block]) latest[block] = until;
  }
  latestEnds.set(messages, latest);
  return latest;
}

/** Calls back for each message of a window, in the order of sending. `mask[row]` is 1 for those that are shown; no mask: all. */
export function eachInWindow(messages, { from, to }, mask, callback) {
  const { sent, ended } = messages;
  const latest = latestEndOfBlocks(messages);
  const [first, last] = [lowerBound(sent, from), upperBound(sent, to)];
  for (let block = 0; block * BLOCK < first; block += 1) {
    if (!(latest[block] >= from)) continue;
    const end = Math.min(first, (block + 1) * BLOCK);
    for (let row = block * BLOCK; row < end; row += 1) {
      if (!(ended[row] < from) && (!mask || mask[row])) callback(row);
    }
  }
  for (let row = first; row < last; row += 1) if (!mask || mask[row]) callback(row);
}

/** The messages of a window: `{ rows, count }`, at most `limit` rows and the number of all. */
export function rowsInWindow(messages, window, mask, limit) {
  const rows = [];
  let count = 0;
  eachInWindow(messages, window, mask, (row) => {
    if (count < limit) rows.push(row);
    count += 1;
  });
  return { rows, count };
}

/**
 * How many messages each track sent, got and lost in each of `bins` parts of a window: counts by
 * `track * bins + bin`. `trackOf[end]` is the end's track, -1 for none.
 */
export function densityOf(messages, window, mask, trackOf, tracks, bins) {
  const { sent, ended, src, dest, fate } = messages;
  const density = { bins, sent: new Uint32Array(tracks * bins), got: new Uint32Array(tracks * bins), lost: new Uint32Array(tracks * bins) };
  const scale = bins / Math.max(1, window.to - window.from);
  const bump = (counts, end, at) => {
    const bin = Math.floor((at - window.from) * scale);
    if (trackOf[end] >= 0 && bin >= 0 && bin < bins) counts[trackOf[end] * bins + bin] += 1;
  };
  eachInWindow(messages, window, mask, (row) => {
    bump(density.sent, src[row], sent[row]);
    if (fate[row] !== 1) bump(fate[row] === 0 ? density.got : density.lost, dest[row], ended[row]);
  });
  return density;
}

/** The next (`step` 1) or last (-1) message after `row` that one of `ends` sent or was sent; -1 if there is none. */
export function neighbourOf({ messages }, ends, row, step, mask) {
  const { count, src, dest } = messages;
  for (let one = row + step; one >= 0 && one < count; one += step) {
    if ((!mask || mask[one]) && (ends.includes(src[one]) || ends.includes(dest[one]))) return one;
  }
  return -1;
}
