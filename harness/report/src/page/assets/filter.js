// Which messages the diagram shows.

import { build, button, choice } from "./elements.js";
import { followElement } from "./focus.js";
import { formatCount, formatShare, visible } from "./text.js";
import { clientsByDefault } from "./tracks.js";

/**
 * What a filter leaves: a mask over all rows, or null for everything. `kind` and `end` are numbers, -1 for all;
 * `rows` are those that a search found, null for all. Pure.
 */
export function maskOf(run, { kind, end, dropped, rows, clients }) {
  if (kind < 0 && end < 0 && !dropped && !rows && clients !== "hidden") return null;
  const { count, kind: kinds, src, dest, fate } = run.messages;
  const isClient = run.ends.map(({ role }) => role === "client");
  const found = rows && new Set(rows);
  return Uint8Array.from({ length: count }, (_, row) => {
    if (kind >= 0 && kinds[row] !== kind) return 0;
    if (end >= 0 && src[row] !== end && dest[row] !== end) return 0;
    if (dropped && fate[row] !== 2) return 0;
    if (clients === "hidden" && (isClient[src[row]] || isClient[dest[row]])) return 0;
    return found === null || found.has(row) ? 1 : 0;
  });
}

/** The filter bar: `{ bar, filter, focus() }`. `changed()` is called with each change, `say(text)` with what there is to tell. */
export function filterBar(run, changed, say) {
  const filter = { kind: -1, end: -1, dropped: false, rows: null, clients: clientsByDefault(run) };
  const set = (change) => {
    Object.assign(filter, change);
    changed();
  };
  const numbered = (names) => [[-1, "all"], ...names.map((name, i) => [i, visible(name || "(none)", 40)])];
  const search = textSearch(run, (rows) => set({ rows }), say);
  const clients = [["each", "a track each"], ["together", "one track"], ["hidden", "hidden"]];
  clients.sort(([one]) => (one === filter.clients ? -1 : 0));
  const dropped = build("input", { type: "checkbox", change: () => set({ dropped: dropped.checked }) });
  const bar = build(
    "form",
    { class: "filter controls", role: "search", "aria-label": "Filter of messages", submit: (event) => event.preventDefault() },
    choice("type", numbered(run.kinds), (kind) => set({ kind: Number(kind) })),
    choice("node", numbered(run.ends.map((end) => end.name)), (end) => set({ end: Number(end) })),
    build("label", { class: "choice" }, dropped, "only dropped"),
    search,
    run.spread ? valueField(run, say) : null,
    choice("clients", clients, (value) => set({ clients: value })),
    button("clear", () => {
      bar.reset();
      set({ kind: -1, end: -1, dropped: false, rows: null, clients: clients[0][0] });
    }),
  );
  return { bar, filter, focus: () => search.querySelector("input").focus() };
}

/** Follows the element that somebody writes. */
function valueField(run, say) {
  const input = build("input", { size: 8, placeholder: "17" });
  input.addEventListener("change", () => {
    const text = input.value.trim();
    const element = run.spread.indexOf(text);
    if (element >= 0) followElement(run, element);
    else if (text !== "") say(`no value ${visible(text, 60)} is known in this run`);
  });
  return build("label", { class: "choice" }, "follow value", input);
}

/** Searches bodies, while the page stays usable; a new search ends the one before. */
function textSearch(run, found, say) {
  const input = build("input", { type: "search", size: 16, "aria-keyshortcuts": "/" });
  let running = new AbortController();
  input.addEventListener("change", async () => {
    running.abort();
    const { signal } = (running = new AbortController());
    if (input.value === "") return found(null);
    try {
      const rows = await run.searchBodies(input.value, (share) => signal.aborted || say(`searching, ${formatShare(share)}`), signal);
      if (signal.aborted) return;
      say(`${formatCount(rows.length)} messages have this text`);
      found(rows);
    } catch (error) {
      if (!signal.aborted) say(`the search failed: ${visible(String(error))}`);
    }
  });
  return build("label", { class: "choice" }, "text", input);
}
