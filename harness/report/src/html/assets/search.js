// The text search over the entries of the list of events, and over the JSON of messages.

import { describeEvent, payloadText } from "./event-text.js";
import { isMessageEvent } from "./events.js";
import { formatExactTime } from "./text.js";

/** The number of events that are searched before the page gets a chance to respond to input. */
const SEARCH_BATCH_EVENTS = 50_000;

/**
 * Finds `text`, ignoring case and the amount of whitespace. Returns `{ rows, events }`: the matching
 * messages, and the other matching events. Calls `onProgress` with a fraction from 0 to 1, and throws
 * if `signal` aborts.
 */
export async function searchRun(run, text, onProgress = () => {}, signal = null) {
  const literal = text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&").replace(/\s+/g, "\\s+");
  // Search the times only for text that looks like one. Otherwise every number would match some.
  const includesTime = /\d\.\d/.test(text);
  // A number must match whole, or `message=12` would also find 120. A time can leave out decimals.
  const before = /^\d/.test(text) ? "(?<!\\d)" : "";
  const after = /(?<![.\d])\d+$/.test(text) ? "(?!\\d)" : "";
  const pattern = new RegExp(before + literal + after, "i");
  const isMatch = (event, payload = "") => {
    const { source, label, text: content } = describeEvent(run, event);
    const time = includesTime ? formatExactTime(run.events.time[event]) : "";
    return pattern.test(`${time} ${source} ${label} ${content}${payload}`);
  };

  const { count, kind, subject, messages } = run.events;
  const rows = new Set();
  const searchMessage = (row, json) => {
    const payload = ` ${payloadText(json)}`;
    const ends = [messages.sent[row], messages.endTime[row]].filter(Number.isFinite);
    if (pattern.test(json) || ends.some((event) => isMatch(event, payload))) rows.add(row);
  };
  await run.forEachBody(searchMessage, (fraction) => onProgress(fraction / 2), signal);

  const events = [];
  for (let event = 0; event < count; event += 1) {
    if (event % SEARCH_BATCH_EVENTS === 0) {
      onProgress(0.5 + event / count / 2);
      await new Promise((resolve) => setTimeout(resolve));
      signal?.throwIfAborted();
    }

    if (!isMessageEvent(kind[event])) {
      if (isMatch(event)) events.push(event);
    } else if (!run.hasBody(subject[event]) && isMatch(event)) {
      rows.add(subject[event]);
    }
  }
  return { rows: [...rows], events };
}
