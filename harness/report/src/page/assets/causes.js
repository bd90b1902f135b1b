// What may have caused a message, and what it may have caused. Pure.
//
//   n1 ───●───────────────────●──────►     The delivery before a sending is what the sender
//          ╲ m                ▲            knew last; what a receiver sends between one
//   n2 ─────▼──┬───┬──────────┼──▼──►      delivery and the next it may have sent for it.
//              a   b          c            Only a reply (`in_reply_to`) is certain.

import { lowerBound, upperBound } from "./bins.js";

/** How many messages after a delivery are searched for a reply to it. */
const FURTHEST_REPLY = 20000;

const eventsByRun = new WeakMap();

/** What each end got and sent, in the order of time, and when; made when it is first asked for. */
function eventsOf(run) {
  if (eventsByRun.has(run)) return eventsByRun.get(run);
  const { count, src, dest, ended, sent, fate } = run.messages;
  const [sends, got] = [run.ends.map(() => []), run.ends.map(() => [])];
  for (let row = 0; row < count; row += 1) {
    sends[src[row]].push(row);
    if (fate[row] === 0) got[dest[row]].push(row);
  }
  for (const rows of got) rows.sort((a, b) => ended[a] - ended[b] || a - b);
  const times = (lists, at) => lists.map((rows) => Float64Array.from(rows, (row) => at[row]));
  eventsByRun.set(run, { sends, got, sentAt: times(sends, sent), gotAt: times(got, ended) });
  return eventsByRun.get(run);
}

/** Why a message was sent: the row it answers, or -1, and the last deliveries to its sender before, the nearest first. */
export function causesOf(run, row, limit = 3) {
  const { src, sent, cause } = run.messages;
  const { got, gotAt } = eventsOf(run);
  const last = upperBound(gotAt[src[row]], sent[row]);
  return { reply: cause[row], before: got[src[row]].slice(Math.max(0, last - limit), last).reverse() };
}

/** What a message may have led to: replies to it, and what else its receiver sent before it got anything else. */
export function effectsOf(run, row) {
  const { dest, ended, fate, cause } = run.messages;
  if (fate[row] !== 0) return { replies: [], sent: [] };
  const { sends, sentAt, gotAt } = eventsOf(run);
  const end = dest[row];
  const next = gotAt[end][upperBound(gotAt[end], ended[row])] ?? Infinity;
  const first = lowerBound(sentAt[end], ended[row]);
  const last = lowerBound(sentAt[end], next, first);
  const replies = sends[end].slice(first, Math.max(last, first + FURTHEST_REPLY)).filter((one) => cause[one] === row);
  return { replies, sent: sends[end].slice(first, last).filter((one) => cause[one] < 0) };
}
