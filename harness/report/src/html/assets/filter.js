// The filter of the diagram and of the list of events.

import { build, dropdown } from "./dom.js";
import { EVENT, isDrop, isFaultEvent, isMessageEvent, isOperationEvent } from "./events.js";
import { followValue } from "./navigation.js";
import { hasPaths } from "./path.js";
import { searchRun } from "./search.js";
import { pluralize, formatPercent, escapeText } from "./text.js";

/** The time without typing after which a search starts, in milliseconds. */
const SEARCH_DELAY_MS = 250;

/**
 * Returns a mask with a 1 for each row that passes the filter, or null if the filter is empty.
 * `endpoint` is an index, or -1 for all. `rows` are the search results, or null for all.
 */
export function filterMask(run, { endpoint, rows }) {
  const { excerpt, messages } = run.events;
  if (!excerpt.mask && endpoint < 0 && !rows) return null;
  const { count, src, dest } = run.messages;
  const found = rows && new Set(rows);
  return Uint8Array.from({ length: count }, (_, row) => {
    if (excerpt.mask && !excerpt.mask[messages.sent[row]]) return 0;
    if (endpoint >= 0 && src[row] !== endpoint && dest[row] !== endpoint) return 0;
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

/** Applies the filter by node to an event that is not a message. */
function passesFilter(run, { endpoint }, eventKind, subject) {
  // Always keep faults, whichever node they affect, because they explain the other events.
  if (endpoint < 0 || isFaultEvent(eventKind)) return true;

  if (isOperationEvent(eventKind)) {
    const { client, node } = run.operations;
    return client[subject] === endpoint || node[subject] === endpoint;
  }
  return run.events.notes.endpoint[subject] === endpoint;
}

/**
 * Builds the filter bar and returns `{ bar, filter, focus(), reset() }`. Calls `onChange()` after each
 * change, and `announce(text)` with status messages.
 */
export function filterBar(run, onChange, announce) {
  const empty = { endpoint: -1, rows: null, events: null };
  const filter = { ...empty };
  const set = (change) => {
    Object.assign(filter, change);
    onChange();
  };

  const nodes = [[-1, "all"], ...run.endpoints.map(({ name }, i) => [i, escapeText(name || "(none)", 40)])];
  const search = new SearchField(run, set, announce);
  const bar = build(
    "form",
    { class: "filter controls", role: "search", "aria-label": "Event filter", submit: (event) => event.preventDefault() },
    search.input,
    dropdown("node", nodes, (endpoint) => set({ endpoint: Number(endpoint) })),
    hasPaths(run) ? valueField(run, announce) : null,
  );
  const reset = () => {
    search.cancel();
    bar.reset();
    announce("");
    Object.assign(filter, empty);
  };
  return { bar, filter, focus: () => search.input.focus(), reset };
}

/** Builds the input field in which the user enters a value to follow. */
function valueField(run, announce) {
  const input = build("input", { size: 3 });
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

    const label = "Search events";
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
