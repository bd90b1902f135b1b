// The path of an element: where it came, where it stopped and why, and who never got it. Pure.
//
//   c3 ──①──► n2 ──②──► n1 ──③──► n0        arrivals, in the order of time
//                         └──×  n4           messages that carried it and were dropped
//   n4: 17 never came here

import { faultsOf } from "./faults.js";

/**
 * `{ element, steps, drops, never, missing, from, to }`. `steps` are its arrivals, in order: `{ row, end, at,
 * source, again }`; `drops` rows of dropped messages that carried it; `never` are nodes it never came to;
 * `missing` are nodes that had it and did not show it in the end: `{ end, since, down }`, where `down` is the
 * first time they were down after it came, if they were; `from` and `to` say when it was on its way.
 */
export function pathOf(run, element) {
  const { arrivals, drops, shown } = run.spread;
  const order = rangeOf(arrivals, element).sort((a, b) => arrivals.at[a] - arrivals.at[b] || a - b);
  const seen = new Set();
  const steps = order.map((i) => {
    const [end, row, parent] = [arrivals.place[i], arrivals.row[i], arrivals.parent[i]];
    const again = seen.has(end);
    seen.add(end);
    const source = row >= 0 ? run.messages.src[row] : parent >= 0 ? arrivals.place[parent] : -1;
    return { row, end, at: arrivals.at[i], source, again };
  });
  const lost = rangeOf(drops, element).map((i) => drops.row[i]).filter((row) => row >= 0).sort((a, b) => a - b);
  const nodes = run.ends.map((_, end) => end).filter((end) => run.ends[end].role === "node");
  const isMissing = (end) => seen.has(end) && shown?.at(element, end) === 0;
  return {
    element,
    steps,
    drops: lost,
    never: nodes.filter((end) => !seen.has(end)),
    missing: nodes.filter(isMissing).map((end) => lossOf(run, end, steps)),
    ...spanOf(run, element, steps, lost),
  };
}

function rangeOf({ offset }, element) {
  return Array.from({ length: offset[element + 1] - offset[element] }, (_, i) => offset[element] + i);
}

function lossOf(run, end, steps) {
  const since = steps.findLast((step) => step.end === end).at;
  const isAfter = (state) => state.end === end && state.is === "down" && state.from >= since;
  return { end, since, down: faultsOf(run).states.find(isAfter) ?? null };
}

/** To the last arrival, and to the first drop towards each end: who tries again for ever would make it endless. */
function spanOf(run, element, steps, drops) {
  const { sent, ended, dest } = run.messages;
  const firstDrops = drops.filter((row, i) => drops.findIndex((one) => dest[one] === dest[row]) === i);
  const times = [run.spread.elements.invoked[element], ...steps.map((step) => step.at), ...firstDrops.flatMap((row) => [sent[row], ended[row]])];
  const known = times.filter(Number.isFinite);
  return known.length > 0 ? { from: Math.min(...known), to: Math.max(...known) } : { from: 0, to: run.end };
}

/** The window that shows a path, where it was lost, and other moments, if they are not too far away. */
export function windowOf(run, path, moments = []) {
  const far = Math.max(40 * (path.to - path.from), 0.1 * run.end);
  const near = [...moments, ...path.missing.map(({ down }) => down?.from)].filter((at) => Math.abs(at - path.from) < far);
  const [from, to] = [Math.min(path.from, ...near), Math.max(path.to, ...near)];
  const room = Math.max(0.18 * (to - from), 5e6);
  return { from: from - room, to: to + room * 1.6 };
}

/**
 * The message that tells most about an element and a node: the last that would have brought it there and was
 * dropped, else the one that did; else the last that was dropped on its way to anybody, or came anywhere.
 */
export function tellingRow(run, { steps, drops }, node) {
  const { dest } = run.messages;
  const came = steps.map((step) => step.row).filter((row) => row >= 0);
  const there = (row) => dest[row] === node;
  return drops.findLast(there) ?? came.findLast(there) ?? drops.at(-1) ?? came.at(-1) ?? -1;
}
