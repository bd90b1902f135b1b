// The message filter of the diagram.

import { build, button, dropdown } from "./dom.js";
import { followValue } from "./navigation.js";
import { formatCount, formatPercent, escapeText } from "./text.js";
import { defaultClientMode } from "./tracks.js";

/**
 * Returns a mask with a 1 for each row that passes the filter, or null if the filter is empty.
 * `kind` and `endpoint` are indices, or -1 for all. `rows` are the search results, or null for all.
 */
export function filterMask(run, { kind, endpoint, dropped, rows, clients }) {
  if (kind < 0 && endpoint < 0 && !dropped && !rows && clients !== "hidden") return null;
  const { count, kind: kinds, src, dest, outcome } = run.messages;
  const isClient = run.endpoints.map(({ role }) => role === "client");
  const found = rows && new Set(rows);
  return Uint8Array.from({ length: count }, (_, row) => {
    if (kind >= 0 && kinds[row] !== kind) return 0;
    if (endpoint >= 0 && src[row] !== endpoint && dest[row] !== endpoint) return 0;
    if (dropped && outcome[row] !== 2) return 0;
    if (clients === "hidden" && (isClient[src[row]] || isClient[dest[row]])) return 0;
    return found === null || found.has(row) ? 1 : 0;
  });
}

/**
 * Builds the filter bar and returns `{ bar, filter, focus() }`. Calls `onChange()` after each
 * change, and `announce(text)` with status messages.
 */
export function filterBar(run, onChange, announce) {
  const filter = { kind: -1, endpoint: -1, dropped: false, rows: null, clients: defaultClientMode(run) };
  const set = (change) => {
    Object.assign(filter, change);
    onChange();
  };
  const indexedChoices = (names) => [[-1, "all"], ...names.map((name, i) => [i, escapeText(name || "(none)", 40)])];
  const search = textSearch(run, (rows) => set({ rows }), announce);
  const clients = [["each", "separate tracks"], ["together", "one track"], ["hidden", "hidden"]];
  clients.sort(([mode]) => (mode === filter.clients ? -1 : 0));
  const dropped = build("input", { type: "checkbox", change: () => set({ dropped: dropped.checked }) });
  const bar = build(
    "form",
    { class: "filter controls", role: "search", "aria-label": "Message filter", submit: (event) => event.preventDefault() },
    dropdown("type", indexedChoices(run.kinds), (kind) => set({ kind: Number(kind) })),
    dropdown("node", indexedChoices(run.endpoints.map((endpoint) => endpoint.name)), (endpoint) => set({ endpoint: Number(endpoint) })),
    build("label", { class: "field" }, dropped, "only dropped"),
    search,
    run.propagation ? valueField(run, announce) : null,
    dropdown("clients", clients, (mode) => set({ clients: mode })),
    button("clear", () => {
      bar.reset();
      set({ kind: -1, endpoint: -1, dropped: false, rows: null, clients: clients[0][0] });
    }),
  );
  return { bar, filter, focus: () => search.querySelector("input").focus() };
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

/** Builds the input field that searches bodies asynchronously. A new search aborts the last one. */
function textSearch(run, onResults, announce) {
  const input = build("input", { type: "search", size: 16, "aria-keyshortcuts": "/" });
  let controller = new AbortController();
  input.addEventListener("change", async () => {
    controller.abort();
    const { signal } = (controller = new AbortController());
    if (input.value === "") return onResults(null);
    try {
      const rows = await run.searchBodies(input.value, (fraction) => signal.aborted || announce(`searching, ${formatPercent(fraction)}`), signal);
      if (signal.aborted) return;
      announce(`${formatCount(rows.length)} messages contain this text`);
      onResults(rows);
    } catch (error) {
      if (!signal.aborted) announce(`search failed: ${escapeText(String(error))}`);
    }
  });
  return build("label", { class: "field" }, "text", input);
}
