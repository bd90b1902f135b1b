// The list of events below the diagram. It has the entries of `swelkie show --timeline`, and one
// for each delivery.
//
// A run can have millions of events, so only the visible entries exist as elements:
//
//   .event-list      the scrolling box
//     .extent        as high as all entries together, which sizes the scroll bar
//       .entries     sticks to the top of the box, and is rebuilt when the box scrolls

import { isEvidence } from "./anomalies.js";
import { lowerBound } from "./bins.js";
import { build, drawLazily } from "./dom.js";
import { describeEvent, payloadText } from "./event-text.js";
import { isDrop, isMessageEvent } from "./events.js";
import { selectEvent } from "./navigation.js";
import { escapeText, formatExactTime } from "./text.js";
import { view } from "./view.js";

/** The height of an entry in pixels. See `style.css`. */
const ENTRY_HEIGHT = 20;
/**
 * The maximum height of `.extent` in pixels, because browsers limit the height of an element. In a
 * longer list, each pixel of scrolling moves the entries by more than a pixel.
 */
const MAX_EXTENT = 8_000_000;
/** Longer text is truncated. The details panel has all of it. */
const MAX_ENTRY_CHARS = 300;

/** Returns the events that have an entry. `eventMask` is the result of `filterEvents`. */
export function listedEvents(run, eventMask) {
  const { events } = run;
  const listed = new Uint32Array(events.count);
  let count = 0;
  for (let event = 0; event < events.count; event += 1) {
    const isListed = eventMask ? eventMask[event] === 1 : !isDrop(run, event);
    if (isListed) listed[count++] = event;
  }
  return listed.subarray(0, count);
}

export class EventList {
  /** The listed events, in ascending order. */
  events = new Uint32Array(0);
  /** The events that the diagram shows. The list marks them with a bar. */
  #inDiagram = null;
  /** The event to scroll to when the list is next drawn, and whether it must be the top entry. */
  #scrollTarget = null;
  /**
   * The entry that the user picked last. It tells whether a selected message was picked at its send
   * or at its delivery.
   */
  #picked = -1;

  constructor(run) {
    this.run = run;
    this.entries = build("div", { class: "entries" });
    this.extent = build("div", { class: "extent" }, this.entries);
    this.element = build("div", { class: "event-list", role: "listbox", tabindex: 0, "aria-label": "Events" }, this.extent);

    this.redraw = drawLazily(this.element, () => this.#draw());
    // The height follows that of the window.
    new ResizeObserver(this.redraw).observe(this.element);
    this.element.addEventListener("scroll", this.redraw, { passive: true });
    this.element.addEventListener("keydown", (event) => this.#onKey(event));
    // Listen for `pointerup`, and not for `click`. Each draw replaces the entries, so the pressed
    // entry may be gone before a click fires.
    this.element.addEventListener("pointerup", (event) => this.#onPointerUp(event));
  }

  /** Replaces the entries, and scrolls to those that the diagram shows. */
  setEvents(events, inDiagram) {
    this.events = events;
    this.#inDiagram = null;
    this.follow(inDiagram);
  }

  /** Notes which events the diagram shows, and scrolls to the first of them if they changed. */
  follow(inDiagram) {
    if (inDiagram.first === this.#inDiagram?.first && inDiagram.end === this.#inDiagram.end) return;
    this.#inDiagram = inDiagram;

    const { selected } = this;
    if (selected >= inDiagram.first && selected < inDiagram.end) this.#scrollTarget = { event: selected, atTop: false };
    else this.#scrollTarget = { event: this.#skipStartup(inDiagram), atTop: true };
    this.redraw();
  }

  /** Returns the first event of a range that is not part of the startup, or else its first event. */
  #skipStartup({ first, end }) {
    const firstInvocation = this.run.events.operations.invoked[0];
    return firstInvocation > first && firstInvocation < end ? firstInvocation : first;
  }

  /** Scrolls to `event` unless its entry is visible. */
  reveal(event) {
    this.#scrollTarget = { event, atTop: false };
    this.redraw();
  }

  /** The event whose entry stands for the selection, or -1. */
  get selected() {
    const { messages, operations } = this.run.events;
    const { event, row, operation } = view.selection;
    if (event >= 0) return event;
    if (operation >= 0) return operations.invoked[operation];
    if (row < 0) return -1;

    const arrival = messages.endTime[row];
    const send = messages.sent[row];
    const isListed = (end) => this.events[lowerBound(this.events, end)] === end;
    return isListed(arrival) && (this.#picked === arrival || !isListed(send)) ? arrival : send;
  }

  #pick(event) {
    this.#picked = event;
    selectEvent(this.run, event);
    this.reveal(event);
  }

  get #pageSize() {
    return Math.max(1, Math.floor(this.element.clientHeight / ENTRY_HEIGHT));
  }

  /** The number of pixels that the box scrolls per entry. */
  get #scrollStep() {
    const scrollRange = this.element.scrollHeight - this.element.clientHeight;
    const hiddenEntries = this.events.length - this.#pageSize;
    return scrollRange > 0 && hiddenEntries > 0 ? scrollRange / hiddenEntries : ENTRY_HEIGHT;
  }

  get #topIndex() {
    return Math.round(this.element.scrollTop / this.#scrollStep);
  }

  #scrollTo({ event, atTop }) {
    const index = lowerBound(this.events, event);
    const isVisible = index >= this.#topIndex && index < this.#topIndex + this.#pageSize;
    if (!atTop && isVisible) return;

    // Show the event near the bottom, because what led up to it matters more than what followed.
    const entriesAbove = atTop ? 0 : Math.floor(this.#pageSize * 0.75);
    this.element.scrollTop = (index - entriesAbove) * this.#scrollStep;
  }

  #draw() {
    this.extent.style.height = `${Math.min(this.events.length * ENTRY_HEIGHT, MAX_EXTENT)}px`;
    if (this.#scrollTarget) this.#scrollTo(this.#scrollTarget);
    this.#scrollTarget = null;

    const top = this.#topIndex;
    const visible = Array.from(this.events.subarray(top, top + this.#pageSize));
    const { selected } = this;
    this.entries.replaceChildren(...visible.map((event, i) => this.#entry(event, top + i, event === selected)));
    if (visible.length === 0) this.entries.append(build("p", { class: "muted" }, "No events match."));

    if (visible.includes(selected)) this.element.setAttribute("aria-activedescendant", `event-${selected}`);
    else this.element.removeAttribute("aria-activedescendant");
  }

  #entry(event, index, isSelected) {
    const { run } = this;
    const { source, label, text, tone } = describeEvent(run, event);
    const attributes = { id: `event-${event}`, class: `entry ${tone}`, role: "option", "data-event": event };
    const position = { "aria-selected": String(isSelected), "aria-posinset": index + 1, "aria-setsize": this.events.length };
    const content = build("span", { class: "content" }, escapeText(text, MAX_ENTRY_CHARS));
    const entry = build(
      "div",
      { ...attributes, ...position },
      build("span", { class: "time" }, formatExactTime(run.events.time[event])),
      build("span", { class: "source" }, source),
      build("span", { class: "label" }, label),
      content,
    );

    entry.classList.toggle("outside", event < this.#inDiagram.first || event >= this.#inDiagram.end);
    const anomaly = run.report.anomalies?.[view.selection.anomaly];
    entry.classList.toggle("evidence", anomaly !== undefined && isEvidence(run, anomaly, event));
    if (isMessageEvent(run.events.kind[event])) appendBody(run, run.events.subject[event], content);
    return entry;
  }

  #onPointerUp(pointerEvent) {
    const entry = pointerEvent.target.closest(".entry");
    if (entry && pointerEvent.button === 0) this.#pick(Number(entry.dataset.event));
  }

  #onKey(keyEvent) {
    const steps = { ArrowUp: -1, ArrowDown: 1, PageUp: -this.#pageSize, PageDown: this.#pageSize, Home: -Infinity, End: Infinity };
    const step = steps[keyEvent.key];
    if (step === undefined || this.events.length === 0) return;
    keyEvent.preventDefault();

    const { selected } = this;
    const current = selected >= 0 ? lowerBound(this.events, selected) : this.#topIndex - 1;
    const next = Math.max(0, Math.min(current + step, this.events.length - 1));
    this.#pick(this.events[next]);
  }
}

/** Appends the body of a message to `content`, once it has been loaded. */
async function appendBody(run, row, content) {
  try {
    const body = await run.body(row, 2 * MAX_ENTRY_CHARS);
    if (body !== null) content.append("  ", build("span", { class: "body" }, escapeText(payloadText(body).slice(0, MAX_ENTRY_CHARS), MAX_ENTRY_CHARS)));
  } catch {
    // Ignore the error. The details panel explains why a body cannot be read.
  }
}
