// The filter of the diagram and of the list of events.

import { build, button, dropdown } from "./dom.js";
import { EVENT, isDrop, isFaultEvent, isLogEvent, isMessageEvent, isOperationEvent } from "./events.js";
import { hasLogs } from "./logs.js";
import { followValue } from "./navigation.js";
import { searchRun } from "./search.js";
import { pluralize, formatPercent, escapeText } from "./text.js";
import { defaultClientMode } from "./tracks.js";

/** The choice in the list of message types that selects log lines and no messages. */
const LOG_LINES = -2;

/** The filter that everything passes, apart from its `clients`. */
const NO_FILTER = { kind: -1, endpoint: -1, dropped: false, rows: null, events: null };

/** The time without typing after which a search starts, in milliseconds. */
const SEARCH_DELAY_MS = 250;

/**
 * Returns a mask with a 1 for each row that passes the filter, or null if the filter is empty.
 * `kind` and `endpoint` are indices, or -1 for all. `rows` are the search results, or null for all.
 */
export function filterMask(run, { kind, endpoint, dropped, rows, clients }) {
  const { excerpt, messages } = run.events;
  if (!excerpt.mask && kind === -1 && endpoint < 0 && !dropped && !rows && clients !== "hidden") return null;
  const { count, kind: kinds, src, dest, outcome } = run.messages;
  const isClient = run.endpoints.map(({ role }) => role === "client");
  const found = rows && new Set(rows);
  return Uint8Array.from({ length: count }, (_, row) => {
    if (excerpt.mask && !excerpt.mask[messages.sent[row]]) return 0;
    if (kind !== -1 && kinds[row] !== kind) return 0;
    if (endpoint >= 0 && src[row] !== endpoint && dest[row] !== endpoint) return 0;
    if (dropped && outcome[row] !== 2) return 0;
    if (clients === "hidden" && (isClient[src[row]] || isClient[dest[row]])) return 0;
    return found === null || found.has(row) ? 1 : 0;
  });
}

/**
 * Returns a mask with a 1 for each event that passes the filter, or null if the filter is empty.
 * `messageMask` is the result of `filterMask`. `filter.events` are the search results, or null.
 */
export function filterEvents(run, filter, messageMask) {
  if (messageMask === null) return null;

  const { kind, subject } = run.events;
  const found = filter.events && new Set(filter.events);
  return kind.map((eventKind, event) => {
    if (isMessageEvent(eventKind)) return messageMask[subject[event]] && isListedEnd(run, filter, event);
    if (run.events.excerpt.mask?.[event] === 0) return 0;
    if (found && !found.has(event)) return 0;
    return passesFilter(run, filter, eventKind, subject[event]) ? 1 : 0;
  });
}

/**
 * Returns true if a send or an arrival is listed. The events of one node are those that happened at
 * that node. Among the events of all nodes, a drop is shown only with its send.
 */
function isListedEnd(run, { endpoint }, event) {
  if (endpoint < 0) return !isDrop(run, event);
  const { kind, subject } = run.events;
  const places = kind[event] === EVENT.send ? run.messages.src : run.messages.dest;
  return places[subject[event]] === endpoint;
}

/** Applies all filters but the search to an event that is not a message. */
function passesFilter(run, { kind, endpoint, dropped, clients }, eventKind, subject) {
  // Faults explain the other events, whichever node they belong to.
  if (isFaultEvent(eventKind)) return true;
  if (dropped || kind >= 0 || (kind === LOG_LINES && !isLogEvent(eventKind))) return false;

  if (isOperationEvent(eventKind)) {
    const { client, node } = run.operations;
    return clients !== "hidden" && (endpoint < 0 || client[subject] === endpoint || node[subject] === endpoint);
  }
  return endpoint < 0 || run.events.notes.endpoint[subject] === endpoint;
}

/**
 * Builds the filter bar and returns `{ bar, filter, focus() }`. Calls `onChange()` after each
 * change, and `announce(text)` with status messages.
 */
export function filterBar(run, onChange, announce) {
  const initial = { ...NO_FILTER, clients: defaultClientMode(run) };
  const filter = { ...initial };
  const set = (change) => {
    Object.assign(filter, change);
    onChange();
  };

  const types = indexedChoices(run.kinds);
  if (hasLogs(run)) types.splice(1, 0, [LOG_LINES, "(log lines)"]);
  const nodes = indexedChoices(run.endpoints.map((endpoint) => endpoint.name));
  // The default comes first, because resetting a form selects the first choice.
  const clients = [["each", "separate tracks"], ["together", "one track"], ["hidden", "hidden"]];
  clients.sort(([mode]) => (mode === initial.clients ? -1 : 0));

  const search = new SearchField(run, set, announce);
  const dropped = build("input", { type: "checkbox", change: () => set({ dropped: dropped.checked }) });
  const bar = build(
    "form",
    { class: "filter controls", role: "search", "aria-label": "Event filter", submit: (event) => event.preventDefault() },
    search.input,
    dropdown("type", types, (kind) => set({ kind: Number(kind) })),
    dropdown("node", nodes, (endpoint) => set({ endpoint: Number(endpoint) })),
    build("label", { class: "field" }, dropped, "only dropped"),
    run.propagation ? valueField(run, announce) : null,
    dropdown("clients", clients, (mode) => set({ clients: mode })),
    button("clear", () => {
      search.cancel();
      bar.reset();
      announce("");
      set(initial);
    }),
  );
  return { bar, filter, focus: () => search.input.focus() };
}

function indexedChoices(names) {
  return [[-1, "all"], ...names.map((name, i) => [i, escapeText(name || "(none)", 40)])];
}

/** Builds the input field in which the user enters a value to follow. */
function valueField(run, announce) {
  const input = build("input", { size: 8, placeholder: "17" });
  input.addEventListener("change", () => {
    const text = input.value.trim();
    const value = run.propagation.indexOf(text);
    if (value >= 0) followValue(run, value);
    else if (text !== "") announce(`value ${escapeText(text, 60)} does not occur in this run`);
  });
  return build("label", { class: "field" }, "follow value", input);
}

/** The input field that searches while the user types. A new search aborts the last one. */
class SearchField {
  #controller = new AbortController();
  #timer = 0;

  /** Calls `onResults({ rows, events })` after each search. Both are null if the field is empty. */
  constructor(run, onResults, announce) {
    this.run = run;
    this.onResults = onResults;
    this.announce = announce;

    const label = "Search messages and logs";
    this.input = build("input", { type: "search", placeholder: label, "aria-label": label, "aria-keyshortcuts": "/" });
    this.input.addEventListener("input", () => {
      this.cancel();
      this.#timer = setTimeout(() => this.#search(this.input.value), SEARCH_DELAY_MS);
    });
  }

  cancel() {
    clearTimeout(this.#timer);
    this.#controller.abort();
    this.#controller = new AbortController();
  }

  async #search(text) {
    if (text === "") {
      this.announce("");
      this.onResults({ rows: null, events: null });
      return;
    }

    const { signal } = this.#controller;
    const onProgress = (fraction) => signal.aborted || this.announce(`searching, ${formatPercent(fraction)}`);
    try {
      const { rows, events } = await searchRun(this.run, text, onProgress, signal);
      if (signal.aborted) return;
      this.announce(`${pluralize(rows.length, "message")} and ${pluralize(events.length, "other event")} contain this text`);
      this.onResults({ rows, events });
    } catch (error) {
      if (!signal.aborted) this.announce(`search failed: ${escapeText(String(error))}`);
    }
  }
}
