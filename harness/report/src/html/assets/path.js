// Computes the path of a value: where it arrived, where it was dropped, and which nodes it missed.
//
//   c3 ──①──► n2 ──②──► n1 ──③──► n0        arrivals, in time order
//                         └──×  n4           a dropped message that contained the value

import { EVENT, isFaultEvent, isLogEvent } from "./events.js";
import { faultModel } from "./faults.js";

/**
 * A log line counts as a response to a delivery only if it follows within this many nanoseconds.
 */
const MAX_RESPONSE_NS = 50e6;

/** Returns false if the messages were not analyzed, or the reads do not fit them. */
export function hasPaths(run) {
  return run.propagation?.arrivals.time.length > 0;
}

/** Returns the nodes on which the checker found a value in the state `presence`. */
export function nodesWith(run, value, presence) {
  return [...run.uptimes.keys()].filter((node) => run.propagation.values.presence(value, node) === presence);
}

/** Returns the time at which a message first delivered a value to a node, or NaN. */
export function firstDelivery({ propagation: { arrivals } }, value, node) {
  const start = arrivals.offset[value];
  const index = arrivals.endpoint.subarray(start, arrivals.offset[value + 1]).indexOf(node);
  return index < 0 ? NaN : arrivals.time[start + index];
}

/**
 * Returns the path of a value:
 *
 * - `steps`: its arrivals in time order, as `{ row, endpoint, time, source, isRepeat }`.
 * - `drops`: the rows of the dropped messages that contained it.
 * - `firstDrops`: the first of them to each destination. A node that retries forever would
 *   otherwise extend the path to the end of the run.
 * - `unreached`: the nodes on which the checker found it missing, and to which no message brought it.
 * - `missing`: the other nodes on which the checker found it missing, as
 *   `{ endpoint, since, down }`. `down` is the node's first downtime after the arrival, or null.
 * - `deadlines`: the latency limits that the run missed, as `{ condition, time }` for this value.
 * - `from`, `to`: the time span in which it propagated.
 */
export function valuePath(run, value) {
  const { arrivals, drops } = run.propagation;
  const order = indexRange(arrivals, value).sort((a, b) => arrivals.time[a] - arrivals.time[b] || a - b);
  const seen = new Set();
  const steps = order.map((i) => {
    const [endpoint, row, parent] = [arrivals.endpoint[i], arrivals.row[i], arrivals.parent[i]];
    const isRepeat = seen.has(endpoint);
    seen.add(endpoint);
    const source = row >= 0 ? run.messages.src[row] : parent >= 0 ? arrivals.endpoint[parent] : -1;
    return { row, endpoint, time: arrivals.time[i], source, isRepeat };
  });
  const dropRows = indexRange(drops, value).map((i) => drops.row[i]).filter((row) => row >= 0).sort((a, b) => a - b);
  const firstDrops = firstPerDestination(run, dropRows);
  const lacking = nodesWith(run, value, "missing");
  // A value without any step may be one of those that a large report has no room to track.
  const isUnreached = (endpoint) => steps.length > 0 && !seen.has(endpoint);
  return {
    value,
    steps,
    drops: dropRows,
    firstDrops,
    unreached: lacking.filter(isUnreached),
    missing: lacking.filter((endpoint) => !isUnreached(endpoint)).map((endpoint) => describeLoss(run, endpoint, steps)),
    deadlines: deadlines(run, value),
    ...propagationSpan(run, value, steps, firstDrops),
  };
}

function indexRange({ offset }, value) {
  return Array.from({ length: offset[value + 1] - offset[value] }, (_, i) => offset[value] + i);
}

function deadlines({ latencyLimits, propagation: { values } }, value) {
  const start = (limit) => (limit.from_acknowledgment ? values.acked : values.invoked)[value];
  return latencyLimits.map((limit) => ({ condition: limit.condition, time: start(limit) + limit.nanos })).filter(({ time }) => Number.isFinite(time));
}

/**
 * Returns a mask of the events that concern a path: its messages, what their receivers logged in
 * response, the operation that added the value, those that prove its anomalies, and all faults,
 * exits and restarts.
 */
export function pathMask(run, { value, steps, drops }) {
  const { count, kind, subject, notes, time } = run.events;
  const { invoked, input } = run.operations;
  const { values } = run.propagation;
  const rows = new Set([...steps.map((step) => step.row), ...drops]);
  const anomalies = run.report.anomalies.filter((_, index) => run.anomalyValue(index) === value);
  const proofs = new Set(anomalies.flatMap((anomaly) => anomaly.operations ?? []));
  // For each endpoint, the time of its last delivery if that was on the path.
  const reached = [];

  const mask = new Uint8Array(count);
  for (let event = 0; event < count; event += 1) {
    const index = subject[event];
    switch (kind[event]) {
      case EVENT.send:
        mask[event] = rows.has(index);
        break;
      case EVENT.arrival:
        mask[event] = rows.has(index);
        if (run.messages.outcome[index] === 0) reached[run.messages.dest[index]] = mask[event] ? time[event] : NaN;
        break;
      case EVENT.invocation:
      case EVENT.completion:
        mask[event] = proofs.has(index) || (invoked[index] === values.invoked[value] && input(index) === values.text(value));
        break;
      case EVENT.start:
        mask[event] = notes.incarnation[index] > 0;
        break;
      case EVENT.exit:
        // Leave out the exits at the end of the run, when every node exits.
        mask[event] = time[event] < run.end;
        break;
      default:
        mask[event] = isFaultEvent(kind[event]) || (isLogEvent(kind[event]) && time[event] - reached[notes.endpoint[index]] < MAX_RESPONSE_NS);
    }
  }
  return mask;
}

function describeLoss(run, endpoint, steps) {
  const since = steps.findLast((step) => step.endpoint === endpoint)?.time;
  const isAfter = (state) => state.endpoint === endpoint && state.kind === "down" && state.from >= since;
  return { endpoint, since, down: faultModel(run).states.find(isAfter) ?? null };
}

function firstPerDestination({ messages }, rows) {
  const firstRows = new Map();
  for (const row of rows) {
    if (!firstRows.has(messages.dest[row])) firstRows.set(messages.dest[row], row);
  }
  return [...firstRows.values()];
}

/** Returns the time span from the invocation to the last arrival or drop. */
function propagationSpan(run, value, steps, firstDrops) {
  const { sent, endTime } = run.messages;
  const times = [run.propagation.values.invoked[value], ...steps.map((step) => step.time), ...firstDrops.flatMap((row) => [sent[row], endTime[row]])];
  const known = times.filter(Number.isFinite);
  return known.length > 0 ? { from: Math.min(...known), to: Math.max(...known) } : { from: 0, to: run.end };
}

/** Returns a window in time that shows a path, and the further `events`, which are ascending. */
export function pathWindow(run, path, events = []) {
  const from = Math.min(path.from, run.events.time[events[0]] ?? Infinity);
  const to = Math.max(path.to, run.events.time[events.at(-1)] ?? 0);
  const padding = Math.max(0.18 * (to - from), 5e6);
  return { from: from - padding, to: to + padding * 1.6 };
}

/**
 * Returns the message that best explains the state of a value at `node`, or -1. In order of
 * preference: the last drop to the node, the last delivery to it, the last drop to any node, and
 * the last delivery to any node.
 */
export function mostRelevantRow(run, { steps, drops }, node) {
  const { dest } = run.messages;
  const deliveries = steps.map((step) => step.row).filter((row) => row >= 0);
  const isToNode = (row) => dest[row] === node;
  return drops.findLast(isToNode) ?? deliveries.findLast(isToNode) ?? drops.at(-1) ?? deliveries.at(-1) ?? -1;
}
