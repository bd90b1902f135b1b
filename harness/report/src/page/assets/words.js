// Messages in words, for people who read and for those who listen. Pure.

import { formatBytes, formatDuration, formatTime, visible } from "./text.js";

/** The name of an end, safe to show. */
export const endName = (run, end) => visible(run.ends[end]?.name ?? "?", 40);

/** The type of a message, safe to show. */
export const kindOf = (run, row) => visible(run.kinds[run.messages.kind[row]] || "message", 40);

/** Why it was dropped, as a word: `cut`, `loss`, …; the empty text if it was not. */
export const reasonOf = (run, row) => run.reasons[run.messages.why[row]] ?? "";

/** The text of an element, safe to show. */
export const elementText = (run, element) => visible(run.spread.elements.text(element), 40);

/** `cut off by partition-1`, `n4 was down`, … */
export function whyDropped(run, row) {
  const fault = run.faults[run.messages.fault[row]] ?? null;
  const by = fault && fault !== "network" ? ` by ${visible(fault, 60)}` : "";
  const dest = endName(run, run.messages.dest[row]);
  const reason = reasonOf(run, row);
  const words = {
    cut: `cut off${by}`,
    loss: `lost${by || " by the network"}`,
    "node-down": `${dest} was down`,
    "unknown-destination": `nobody is called ${dest}`,
    "client-gone": `${dest} had given up waiting`,
    "not-a-request": `${dest} answers requests only`,
  };
  return words[reason] ?? `${visible(reason || "no reason was recorded")}${by}`;
}

/** The outcome of a message: `delivered at 1.709 s, 100 ms later`. */
export function fateOf(run, row) {
  const { fate, ended, sent } = run.messages;
  if (fate[row] === 1) return "still in flight when the run ended";
  const after = `at ${formatTime(ended[row])}, ${formatDuration(ended[row] - sent[row])} later`;
  return fate[row] === 0 ? `delivered ${after}` : `dropped ${after}: ${whyDropped(run, row)}`;
}

/** The elements that a message carried, at most `limit`; none if nobody knows. */
export function carriedBy(run, row, limit = Infinity) {
  const carried = run.spread?.carried;
  if (!carried) return [];
  return Array.from(carried.element.subarray(carried.offset[row], Math.min(carried.offset[row + 1], carried.offset[row] + limit)));
}

/** The label of an arrow: its type, and the elements it carried if they are few. */
export function labelOf(run, row) {
  const elements = carriedBy(run, row, 4);
  const few = elements.length < 4 ? elements : [];
  return [kindOf(run, row), ...few.map((element) => elementText(run, element))].join(" ");
}

/** A message as a few short facts. */
export function factsOf(run, row) {
  const { src, dest, sent, size, copy } = run.messages;
  const elements = carriedBy(run, row, 6);
  const names = elements.slice(0, 5).map((element) => elementText(run, element));
  return [
    `${copy[row] ? "copy of a " : ""}${kindOf(run, row)} from ${endName(run, src[row])} to ${endName(run, dest[row])}`,
    `sent at ${formatTime(sent[row])}, ${formatBytes(size[row])}`,
    fateOf(run, row),
    names.length > 0 ? `carried ${names.join(", ")}${elements.length > 5 ? " and more" : ""}` : null,
  ].filter(Boolean);
}
