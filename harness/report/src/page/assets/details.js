// The details of one message: what it said, its outcome, what came before and after.

import { causesOf, effectsOf } from "./causes.js";
import { build, button } from "./elements.js";
import { followElement } from "./focus.js";
import { messageLink } from "./path-panel.js";
import { countOf, formatBytes, formatTime, visible } from "./text.js";
import { view } from "./view.js";
import { carriedBy, elementText, endName, fateOf, kindOf, labelOf, reasonOf } from "./words.js";

/** How much of a body is shown at first, and at most: characters. */
const FIRST_CHARACTERS = 3000;
const MOST_CHARACTERS = 2_000_000;
/** How many elements and messages are listed. */
const MOST_LISTED = 12;

/** The panel of the message `row`. */
export function detailsPanel(run, row) {
  const { src, dest, copy, sent, size, fate, id } = run.messages;
  const title = `${copy[row] ? "Copy of " : ""}${kindOf(run, row)}: ${endName(run, src[row])} → ${endName(run, dest[row])}`;
  const facts = [
    ["sent", formatTime(sent[row])],
    ["outcome", build("span", { class: fate[row] === 2 ? "bad" : "" }, fateOf(run, row))],
    ["size", `${formatBytes(size[row])} (message ${id[row]} of the journal)`],
  ];
  const elements = carriedBy(run, row, MOST_LISTED + 1);
  if (elements.length > 0) facts.push([run.spread.exact ? "carried" : "carried (a guess)", followButtons(run, row, elements)]);
  return build(
    "section",
    { class: "details", "aria-label": "The selected message" },
    build("h3", { tabindex: -1 }, `${title} `, button("close", () => view.select({ row: -1 }), { title: "Escape" })),
    build("dl", {}, ...facts.flatMap(([name, what]) => [build("dt", {}, name), build("dd", {}, what)])),
    body(run, row),
    before(run, row),
    after(run, row),
  );
}

function followButtons(run, row, elements) {
  const follow = (element) => button(`follow ${elementText(run, element)}`, () => followElement(run, element));
  const more = elements.length > MOST_LISTED ? ` of ${countOf(carriedBy(run, row).length, "value")}` : "";
  return build("span", {}, ...elements.slice(0, MOST_LISTED).map(follow), more);
}

/** The body: laid out, bounded, and said to be missing where it is. */
function body(run, row) {
  const text = build("pre", { tabindex: 0, "aria-label": "body" }, "…");
  const box = build("div", { class: "body" }, text);
  const show = (json, limit) => {
    // A line break of ours is none of the node's: those stand as \n in its strings.
    const lines = prettyJson(json.slice(0, limit)).split("\n");
    text.textContent = lines.map((line) => visible(line, MOST_CHARACTERS)).join("\n");
    if (json.length <= limit) return box.replaceChildren(text);
    const all = button("show all", () => show(json, MOST_CHARACTERS));
    box.replaceChildren(text, `the first ${formatBytes(limit)} of ${formatBytes(json.length)} `, limit < MOST_CHARACTERS ? all : "");
  };
  run.body(row).then(
    (json) => (json == null ? (text.textContent = "This page does not have the body of this message.") : show(json, FIRST_CHARACTERS)),
    (error) => (text.textContent = `The body cannot be read: ${visible(String(error))}`),
  );
  return box;
}

/**
 * Lays JSON text out for reading. It is not parsed: numbers keep all their digits, repeated keys stay, and a
 * body that is cut short or no JSON at all is shown as far as it goes.
 */
export function prettyJson(json) {
  let depth = 0;
  const line = () => `\n${"  ".repeat(Math.min(depth, 40))}`;
  // Strings, arrays of plain values, signs, and what is between them.
  return json.replace(/"(?:[^"\\]|\\[^])*"?|\[[^[\]{}"]*\]|\{\s*\}|\s+|[[\]{},:]/g, (token) => {
    if (/^\s/.test(token)) return "";
    if (token === ",") return `,${line()}`;
    if (token === ":") return ": ";
    if (token === "{" || token === "[") return (depth += 1) && token + line();
    if (token === "}" || token === "]") return (depth = Math.max(0, depth - 1)), line() + token;
    return token[0] === "[" ? token.replace(/\s+/g, "").replaceAll(",", ", ") : token;
  });
}

function before(run, row) {
  const sender = endName(run, run.messages.src[row]);
  const { reply, before: earlier } = causesOf(run, row);
  const lines = earlier.filter((one) => one !== reply).map((one, i) => lineOf(run, one, i === 0 ? `what ${sender} had received before` : "before that"));
  if (reply >= 0) lines.unshift(lineOf(run, reply, "it is the reply to"));
  return group(`Why ${sender} may have sent it`, lines, `${sender} had received nothing before.`);
}

function after(run, row) {
  const receiver = endName(run, run.messages.dest[row]);
  const { fate } = run.messages;
  if (fate[row] === 1) return group("What it led to", [], "Nothing: it was still in flight.");
  if (fate[row] === 2) return group("What it led to", [], `Nothing: ${receiver} never got it (${visible(reasonOf(run, row))}).`);
  const { replies, sent } = effectsOf(run, row);
  const lines = [...replies.map((one) => lineOf(run, one, "the reply")), ...sent.slice(0, MOST_LISTED).map((one) => lineOf(run, one, ""))];
  if (sent.length > MOST_LISTED) lines.push(build("li", {}, `and ${countOf(sent.length - MOST_LISTED, "more message")}`));
  return group(`What ${receiver} sent before it got anything else`, lines, `${receiver} sent nothing before the next message came to it.`);
}

const group = (title, lines, nothing) =>
  build("div", {}, build("h4", {}, title), lines.length > 0 ? build("ul", {}, ...lines) : build("p", {}, nothing));

function lineOf(run, row, what) {
  const { src, dest, sent, fate } = run.messages;
  const text = `${labelOf(run, row)}: ${endName(run, src[row])} → ${endName(run, dest[row])} at ${formatTime(sent[row])}`;
  return build("li", {}, `${what} `, messageLink(run, row, text), fate[row] === 2 ? ` × ${visible(reasonOf(run, row))}` : null);
}
