// The filter of the diagram and of the list of events.

import { build, dropdown } from "./dom.js";
import { EVENT, isDrop, isFaultEvent, isMessageEvent, isOperationEvent } from "./events.js";
import { valueText } from "./labels.js";
import { followValue, showAllEvents } from "./navigation.js";
import { hasPaths } from "./path.js";
import { searchRun } from "./search.js";
import { formatPercent, escapeText } from "./text.js";
import { view } from "./view.js";

/** The time without typing after which a search starts, in milliseconds. */
const SEARCH_DELAY_MS = 250;

/**
 * Returns a mask with a 1 for each row that passes the filter, or null if the filter is empty.
 * `endpoint` and `type` are indices, or -1 for all. `rows` are the search results, or null for all.
 */
export function filterMask(run, { endpoint, type, rows }) {
  const { excerpt, messages } = run.events;
  if (!excerpt.mask && endpoint < 0 && type < 0 && !rows) return null;
  const { count, src, dest, kind } = run.messages;
  const found = rows && new Set(rows);
  return Uint8Array.from({ length: count }, (_, row) => {
    if (excerpt.mask && !excerpt.mask[messages.sent[row]]) return 0;
    if (endpoint >= 0 && src[row] !== endpoint && dest[row] !== endpoint) return 0;
    if (type >= 0 && kind[row] !== type) return 0;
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
    // Keep the notes about omitted records, because they explain why messages are missing.
    if (filter.type >= 0 && eventKind !== EVENT.omission) return 0;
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

/** The controls of the filter, which edit and follow `view.settings`, and the results of the search. */
export class FilterBar {
  /** The messages and other events that contain the search text. Both are null without a search. */
  #results = { rows: null, events: null };
  /** The text of the last search that was started. */
  #searched = "";
  /** The text that the user has typed, as opposed to one that came with a link or the back button. */
  #typed = null;
  /** True if the user has just picked a node or a type. */
  #isPicked = false;
  #controller = new AbortController();

  /**
   * Calls `onChange(isFromUser)` after each change of `filter`, with true if the user has made it in
   * these controls. Calls `announce(text)` with status messages.
   */
  constructor(run, onChange, announce) {
    this.run = run;
    this.onChange = onChange;
    this.announce = announce;

    const label = "Search events";
    this.search = build("input", { type: "search", placeholder: label, "aria-label": label, "aria-keyshortcuts": "/", input: () => this.#onInput() });
    const choices = (names) => [[-1, "all"], ...names.map((name, i) => [i, escapeText(name || "(none)", 40)])];
    this.nodeField = dropdown("node", choices(run.endpoints.map(({ name }) => name)), (index) => this.#pick({ endpoint: Number(index) }));
    this.typeField = dropdown("type", choices(run.kinds), (index) => this.#pick({ type: Number(index) }));
    this.element = build(
      "form",
      { class: "filter controls", role: "search", "aria-label": "Event filter", submit: (event) => event.preventDefault() },
      this.search,
      this.nodeField,
      this.typeField,
      hasPaths(run) ? valueField(run, announce) : null,
    );
  }

  /** The argument of `filterMask` and `filterEvents`. */
  get filter() {
    const { endpoint, type } = view.settings;
    return { endpoint, type, ...this.#results };
  }

  /** Shows the settings in the controls, and starts a search if its text has changed. */
  update() {
    const { search, endpoint, type } = view.settings;
    if (this.search.value !== search) this.search.value = search;
    this.nodeField.querySelector("select").value = endpoint;
    this.typeField.querySelector("select").value = type;
    if (search === this.#searched) {
      this.onChange(this.#isPicked);
      this.#isPicked = false;
      return;
    }

    this.#searched = search;
    this.#controller.abort();
    this.#controller = new AbortController();
    const { signal } = this.#controller;
    if (search !== "") {
      setTimeout(() => signal.aborted || this.#find(search, signal), SEARCH_DELAY_MS);
      return;
    }

    this.#results = { rows: null, events: null };
    this.onChange(false);
  }

  #pick(setting) {
    // A filter covers the whole run, as a search does.
    showAllEvents(this.run);
    this.#isPicked = true;
    view.set(setting);
  }

  #onInput() {
    this.#typed = this.search.value;
    // A search covers the whole run.
    if (this.#typed !== "") showAllEvents(this.run);
    view.set({ search: this.#typed });
  }

  async #find(text, signal) {
    const onProgress = (fraction) => signal.aborted || this.announce(`searching, ${formatPercent(fraction)}`);
    try {
      const results = await searchRun(this.run, text, onProgress, signal);
      if (signal.aborted) return;
      this.#results = results;
      this.onChange(text === this.#typed);
      this.#typed = null;
    } catch (error) {
      if (!signal.aborted) this.announce(`search failed: ${escapeText(String(error))}`);
    }
  }
}

/** Builds the input field that shows the followed value, and in which the user enters another. */
function valueField(run, announce) {
  const input = build("input", { size: 3 });
  input.addEventListener("change", () => {
    const text = input.value.trim();
    const value = run.propagation.indexOf(text);
    const isUnknown = value < 0 && text !== "";
    announce(isUnknown ? `value ${escapeText(text, 60)} does not occur in this run` : undefined);
    if (value >= 0) followValue(run, value);
    else if (text === "") showAllEvents(run);
  });

  const update = () => (input.value = view.selection.value >= 0 ? valueText(run, view.selection.value) : "");
  view.on("select", update);
  update();
  return build("label", { class: "field" }, "follow value", input);
}
