// The details panel of the selection: a message's body, outcome, and possible causes and effects,
// or the full text of another event.

import { findCauses, findEffects } from "./causes.js";
import { build, button } from "./dom.js";
import { describeEvent, eventTitle } from "./event-text.js";
import { followValue, selectEvent } from "./navigation.js";
import { messageLink } from "./path-panel.js";
import { pluralize, formatBytes, formatTime, escapeText, unescapeJson } from "./text.js";
import { view } from "./view.js";
import { valuesInMessage, valueText, endpointName, describeOutcome, messageType, arrowLabel, dropReason } from "./labels.js";

/** Number of body characters that are shown initially, and after "show all". */
const PREVIEW_CHARS = 3000;
const MAX_BODY_CHARS = 2_000_000;
/** Maximum number of values or messages in a list. */
const MAX_LISTED = 12;
/** The number of characters that are shown of an operation in a list. A long result is already shortened. */
const OPERATION_CHARS = 1200;

/** Builds the details panel for the message in `row`. */
export function detailsPanel(run, row) {
  const { src, dest, duplicate, sent, size, outcome, id } = run.messages;
  const title = `${duplicate[row] ? "Duplicate of " : ""}${messageType(run, row)}: ${endpointName(run, src[row])} → ${endpointName(run, dest[row])}`;
  const facts = [
    ["sent", formatTime(sent[row])],
    ["outcome", build("span", { class: outcome[row] === 2 ? "bad" : "" }, describeOutcome(run, row))],
    ["size", `${formatBytes(size[row])} (message ${id[row]} in the journal)`],
  ];
  const values = valuesInMessage(run, row, MAX_LISTED + 1);
  if (values.length > 0) facts.push([run.propagation.exact ? "values" : "values (inferred)", followButtons(run, row, values)]);
  return build(
    "section",
    { class: "details", "aria-label": "Selected message" },
    build("h3", { tabindex: -1 }, `${title} `, button("close", () => view.select({ row: -1 }), { title: "Escape" })),
    build("dl", {}, ...facts.flatMap(([name, content]) => [build("dt", {}, name), build("dd", {}, content)])),
    bodyView(run, row),
    causeList(run, row),
    effectList(run, row),
  );
}

/** Builds the details panel for an event that is not a message. */
export function eventPanel(run, event) {
  const { text } = describeEvent(run, event);
  const close = button("close", () => view.select({ event: -1, operation: -1 }), { title: "Escape" });
  return build(
    "section",
    { class: "event-details", "aria-label": "Selected event" },
    build("h3", { tabindex: -1 }, `${eventTitle(run, event)} `, close),
    text === "" ? null : build("pre", { tabindex: 0, "aria-label": "text" }, escapeText(text, MAX_BODY_CHARS)),
  );
}

/**
 * Builds the list of the operations that prove an anomaly, which may be far apart in the diagram.
 * A click on one of them calls `beforeSelect`, and then selects it.
 */
export function operationList(run, anomaly, beforeSelect = () => {}) {
  const { invoked, completed } = run.events.operations;
  const events = anomaly.operations.map((operation) => [completed[operation], invoked[operation]].find(Number.isFinite)).filter(Number.isFinite);
  const results = run.citedResults(run.report.anomalies.indexOf(anomaly));
  const items = events.sort((a, b) => a - b).map((event) => {
    const select = () => {
      beforeSelect();
      selectEvent(run, event);
    };
    const text = build("code", {}, escapeText(describeEvent(run, event, results).text, OPERATION_CHARS));
    return build("li", {}, button(eventTitle(run, event), select, { class: "link" }), text);
  });
  return build("div", { class: "proof" }, build("h4", {}, "Operations that show the anomaly"), build("ul", {}, ...items));
}

function followButtons(run, row, values) {
  const follow = (value) => button(`follow ${valueText(run, value)}`, () => followValue(run, value));
  const more = values.length > MAX_LISTED ? ` of ${pluralize(valuesInMessage(run, row).length, "value")}` : "";
  return build("span", {}, ...values.slice(0, MAX_LISTED).map(follow), more);
}

/** Builds the view of a message body, which is loaded asynchronously and pretty-printed. */
function bodyView(run, row) {
  const text = build("pre", { tabindex: 0, "aria-label": "body" }, "…");
  const box = build("div", { class: "body" }, text);
  const show = (json, limit) => {
    // Escape line by line. All line breaks are from `prettyJson`, because JSON strings encode
    // theirs.
    const lines = prettyJson(unescapeJson(json.slice(0, limit))).split("\n");
    text.textContent = lines.map((line) => escapeText(line, MAX_BODY_CHARS)).join("\n");
    if (json.length <= limit) return box.replaceChildren(text);
    const showAll = button("show all", () => show(json, MAX_BODY_CHARS));
    box.replaceChildren(text, `showing the first ${formatBytes(limit)} of ${formatBytes(json.length)} `, limit < MAX_BODY_CHARS ? showAll : "");
  };
  run.body(row).then(
    (json) => (json == null ? (text.textContent = "The body of this message is not included in the report.") : show(json, PREVIEW_CHARS)),
    (error) => (text.textContent = `Cannot read the body: ${escapeText(String(error))}`),
  );
  return box;
}

/**
 * Pretty-prints JSON text without parsing it. Numbers keep all their digits, duplicate keys are
 * preserved, and truncated or invalid input is formatted as far as possible.
 */
export function prettyJson(json) {
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, 40))}`;
  // The tokens are strings, flat arrays, empty objects, whitespace and punctuation.
  return json.replace(/"(?:[^"\\]|\\[^])*"?|\[[^[\]{}"]*\]|\{\s*\}|\s+|[[\]{},:]/g, (token) => {
    if (/^\s/.test(token)) return "";
    if (token === ",") return `,${newline()}`;
    if (token === ":") return ": ";
    if (token === "{" || token === "[") return (depth += 1) && token + newline();
    if (token === "}" || token === "]") return (depth = Math.max(0, depth - 1)), newline() + token;
    return token[0] === "[" ? token.replace(/\s+/g, "").replaceAll(",", ", ") : token;
  });
}

function causeList(run, row) {
  const sender = endpointName(run, run.messages.src[row]);
  const { request, before: earlier } = findCauses(run, row);
  const lines = earlier.filter((other) => other !== request).map((other, i) => messageItem(run, other, i === 0 ? `last received by ${sender}:` : "earlier:"));
  if (request >= 0) lines.unshift(messageItem(run, request, "in reply to:"));
  return titledList("Possible causes", lines, `${sender} had not received any message yet.`);
}

function effectList(run, row) {
  const receiver = endpointName(run, run.messages.dest[row]);
  const { outcome } = run.messages;
  if (outcome[row] === 1) return titledList("Effects", [], "None: the message was still in flight.");
  if (outcome[row] === 2) return titledList("Effects", [], `None: ${receiver} never received the message (${escapeText(dropReason(run, row))}).`);
  const { replies, sent } = findEffects(run, row);
  const lines = [...replies.map((other) => messageItem(run, other, "reply:")), ...sent.slice(0, MAX_LISTED).map((other) => messageItem(run, other, ""))];
  if (sent.length > MAX_LISTED) lines.push(build("li", {}, `and ${pluralize(sent.length - MAX_LISTED, "more message")}`));
  return titledList(`Sent by ${receiver} before its next delivery`, lines, `${receiver} sent nothing before it received the next message.`);
}

const titledList = (title, lines, emptyText) =>
  build("div", {}, build("h4", {}, title), lines.length > 0 ? build("ul", {}, ...lines) : build("p", {}, emptyText));

function messageItem(run, row, prefix) {
  const { src, dest, sent, outcome } = run.messages;
  const text = `${arrowLabel(run, row)}: ${endpointName(run, src[row])} → ${endpointName(run, dest[row])} at ${formatTime(sent[row])}`;
  return build("li", {}, `${prefix} `, messageLink(run, row, text), outcome[row] === 2 ? ` × ${escapeText(dropReason(run, row))}` : null);
}
