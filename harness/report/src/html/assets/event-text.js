// Describes events for the list, for tooltips and for the search.

import { EVENT, isFaultEvent, isOperationEvent } from "./events.js";
import { describeDrop, endpointName, messageType, transactionName } from "./labels.js";
import { OUTCOMES } from "./operations.js";
import { escapeText, formatExactTime, unescapeJson } from "./text.js";

/** The label of each kind of note. */
const NOTE_LABELS = {
  [EVENT.faultStart]: "fault",
  [EVENT.faultEnd]: "end",
  [EVENT.start]: "start",
  [EVENT.exit]: "exit",
  [EVENT.log]: "log",
  [EVENT.assertion]: "assert",
  [EVENT.omission]: "note",
  [EVENT.disk]: "disk",
};

/**
 * Describes an event as `{ source, label, text, tone }`, in the words of `swelkie show --timeline`.
 * `tone` is a CSS class. `source` is escaped, but `text` is not, so that it can be searched.
 * `results` can replace the results of some operations, by their index.
 */
export function describeEvent(run, event, results = {}) {
  const kind = run.events.kind[event];
  const subject = run.events.subject[event];
  if (kind === EVENT.send) return describeSend(run, subject);
  if (kind === EVENT.arrival) return describeArrival(run, subject);
  if (isOperationEvent(kind)) return describeOperationEvent(run, kind, subject, results[subject]);
  return describeNote(run, kind, subject);
}

/** Describes a message with its outcome. The body is not included, because it loads slowly. */
function describeSend(run, row) {
  const { src, dest, outcome, duplicate } = run.messages;
  return {
    source: endpointName(run, src[row]),
    label: duplicate[row] ? "copy" : "send",
    text: `${messageType(run, row)} to ${endpointName(run, dest[row])}${shortOutcome(run, row)}`,
    tone: outcome[row] === 2 ? "dropped" : "message",
  };
}

function describeArrival(run, row) {
  const { src, dest, outcome } = run.messages;
  const source = endpointName(run, dest[row]);
  const text = `${messageType(run, row)} from ${endpointName(run, src[row])}`;
  if (outcome[row] === 2) return { source, label: "miss", text: text + shortOutcome(run, row), tone: "dropped" };
  return { source, label: "receive", text, tone: "message" };
}

/** Returns "" for a message that was delivered, because its delivery has an entry of its own. */
function shortOutcome(run, row) {
  const { outcome } = run.messages;
  if (outcome[row] === 1) return ", in flight";
  if (outcome[row] === 2) return `, dropped: ${describeDrop(run, row)}`;
  return "";
}

function describeOperationEvent(run, kind, operation, result) {
  const { client, node, f, fIndex, outcome, input, output, error } = run.operations;
  const label = kind === EVENT.invocation ? "invoke" : OUTCOMES[outcome[operation]];
  const value = label === "ok" ? (result ?? output(operation)) : input(operation);

  const words = [`operation ${operation} on ${endpointName(run, node[operation])}:`, f[fIndex[operation]]];
  const name = transactionName(run, operation);
  if (name) words.push(name);
  if (label === "ok" || value !== "null") words.push(unescapeJson(value));
  if (kind === EVENT.completion && error(operation)) words.push(`(${error(operation)})`);
  return {
    source: endpointName(run, client[operation]),
    label,
    text: words.join(" "),
    tone: "operation",
  };
}

function describeNote(run, kind, note) {
  const { endpoint, incarnation, text } = run.events.notes;
  const source = endpoint[note] < 0 ? "" : endpointName(run, endpoint[note]);
  const tone = noteTone(kind);
  if (kind === EVENT.start && incarnation[note] > 0) return { source, label: "restart", text: `incarnation ${incarnation[note]}`, tone };
  if (kind === EVENT.failedAssertion) return { source, label: "assert", text: `FAILED ${text(note)}`, tone };
  return { source, label: NOTE_LABELS[kind], text: text(note), tone };
}

function noteTone(kind) {
  if (kind === EVENT.failedAssertion) return "failed";
  if (kind === EVENT.log || kind === EVENT.assertion || kind === EVENT.disk) return "log";
  return isFaultEvent(kind) ? "fault" : "process";
}

/** The fields that every message can have. An entry shows the type, and the details the rest. */
const ENVELOPE_FIELD = /^"(type|msg_id|in_reply_to)":/;

/**
 * Formats the fields of a JSON body other than its envelope, as in `key=1 value=[2,3]`. The text is
 * not parsed, so numbers keep their digits and a truncated body is formatted as far as it goes.
 */
export function payloadText(body) {
  if (!/^\s*\{/.test(body)) return body;

  const fields = [""];
  let depth = 0;
  // The tokens are strings, lists of plain numbers, other values, and punctuation.
  for (const [token] of unescapeJson(body).matchAll(/"(?:[^"\\]|\\[^])*"?|\[[\d,]*\]|\w+|\S/g)) {
    if (token === "}" || token === "]") depth -= 1;
    if (token === "," && depth === 1) fields.push("");
    else if (depth > 0) fields[fields.length - 1] += token;
    if (token === "{" || token === "[") depth += 1;
  }
  const payload = fields.filter((field) => !ENVELOPE_FIELD.test(field));
  return payload.map((field) => field.replace(/^"([\w.-]+)":/, "$1=")).join(" ");
}

/** Returns the heading of an event, such as `n1 log at 1.709 s`. */
export function eventTitle(run, event) {
  const { source, label } = describeEvent(run, event);
  return `${source} ${label} at ${formatExactTime(run.events.time[event])}`.trim();
}

/** Returns the tooltip lines for an event. */
export function eventLines(run, event) {
  return [eventTitle(run, event), escapeText(describeEvent(run, event).text, 400)];
}
