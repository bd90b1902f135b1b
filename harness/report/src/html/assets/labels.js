// Text descriptions of messages, for labels, tooltips and screen readers.

import { formatBytes, formatDuration, formatTime, escapeText, unescapeJson } from "./text.js";

/** Returns the escaped name of an endpoint. */
export const endpointName = (run, endpoint) => escapeText(run.endpoints[endpoint]?.name ?? "?", 40);

/** Returns the escaped type of a message. */
export const messageType = (run, row) => escapeText(run.kinds[run.messages.kind[row]] || "message", 40);

/** Returns the name that explanations give to a transaction, such as `T30`, or null for another operation. */
export const transactionName = ({ operations }, index) => (operations.f[operations.fIndex[index]] === "txn" ? `T${index}` : null);

/** Returns the drop reason of a message, such as `partition` or `loss`, or "" if it has none. */
export const dropReason = (run, row) => run.reasons[run.messages.reason[row]] ?? "";

/** Returns the escaped label of a value. */
export const valueText = (run, value) => escapeText(unescapeJson(run.propagation.values.label(value)), 40);

/** Describes the request that added a value, and its outcome. */
export function describeRequest(run, value) {
  const { invoked, acked, failed } = run.propagation.values;
  if (Number.isNaN(invoked[value])) return "No client submitted the value before the final reads.";
  const invocation = `A client submitted the value at ${formatTime(invoked[value])}`;
  if (!Number.isNaN(acked[value])) return `${invocation}. It was acknowledged at ${formatTime(acked[value])}.`;
  return failed[value] ? `${invocation}. The operation failed.` : `${invocation}. It was never acknowledged.`;
}

/** Describes why a message was dropped, such as `blocked by partition-1` or `n4 was down`. */
export function describeDrop(run, row) {
  const fault = run.faults[run.messages.fault[row]] ?? null;
  const by = fault ? ` by ${escapeText(fault, 60)}` : "";
  const dest = endpointName(run, run.messages.dest[row]);
  const reason = dropReason(run, row);
  const descriptions = {
    partition: `blocked${by || " by a partition"}`,
    loss: `lost${by || " by the network"}`,
    "node-down": `${dest} was down`,
    "unknown-destination": `${dest} does not exist`,
    "client-gone": `${dest} had timed out`,
    "not-a-request": `${dest} accepts only requests`,
    "no-socket": `${dest} had no socket for it`,
  };
  return descriptions[reason] ?? `${escapeText(reason || "no reason was recorded")}${by}`;
}

/** Describes the outcome of a message, such as `delivered at 1.709 s, 100 ms later`. */
export function describeOutcome(run, row) {
  const { outcome, endTime, sent } = run.messages;
  if (outcome[row] === 1) return "still in flight when the run ended";
  const after = `at ${formatTime(endTime[row])}, ${formatDuration(endTime[row] - sent[row])} later`;
  return outcome[row] === 0 ? `delivered ${after}` : `dropped ${after}: ${describeDrop(run, row)}`;
}

/** Returns up to `limit` of the values in a message. The result is empty if they are unknown. */
export function valuesInMessage(run, row, limit = Infinity) {
  const manifest = run.propagation?.manifest;
  if (!manifest) return [];
  return Array.from(manifest.value.subarray(manifest.offset[row], Math.min(manifest.offset[row + 1], manifest.offset[row] + limit)));
}

/** Returns the label of an arrow: the message type, and its values if there are at most three. */
export function arrowLabel(run, row) {
  const values = valuesInMessage(run, row, 4);
  const few = values.length < 4 ? values : [];
  return [messageType(run, row), ...few.map((value) => valueText(run, value))].join(" ");
}

/** Returns the tooltip lines for a message. */
export function messageLines(run, row) {
  const { src, dest, sent, size, duplicate } = run.messages;
  const values = valuesInMessage(run, row, 6);
  const names = values.slice(0, 5).map((value) => valueText(run, value));
  return [
    `${duplicate[row] ? "duplicate " : ""}${messageType(run, row)} from ${endpointName(run, src[row])} to ${endpointName(run, dest[row])}`,
    `sent at ${formatTime(sent[row])}, ${formatBytes(size[row])}`,
    describeOutcome(run, row),
    names.length > 0 ? `values: ${names.join(", ")}${values.length > 5 ? " and more" : ""}` : null,
  ].filter(Boolean);
}
