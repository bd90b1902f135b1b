// Derives the fault intervals and node states that all plots display.

import { faultEvents } from "./events.js";
import { pluralize, formatTime, escapeText } from "./text.js";

/** Overlapping faults are drawn in separate lanes. The rest share the last lane as `overflow`. */
const MAX_LANES = 5;
/**
 * A fault's label is assumed to be as wide as `LABEL_FRACTION` of the run. To keep labels apart,
 * faults are spread over up to `MAX_LABEL_LANES` lanes even if they do not overlap.
 */
const LABEL_FRACTION = 0.17;
const MAX_LABEL_LANES = 3;
/** If a state's label would name more nodes than this, it gives their number instead. */
const MAX_NAMED_NODES = 5;

const faultsByRun = new WeakMap();

const isPartition = (action) => action === "partition" || action === "one-way";

/**
 * Returns the fault model of a run. Memoized.
 *
 * - `all`: the faults that started, each extended by `from`, `to`, `lane` and the `next` in that lane.
 * - `lanes`: the number of lanes that they need.
 * - `milestoneMarks`: labeled points in time, as `{ time, label }`.
 * - `states`: the intervals in which a node was impaired, as
 *   `{ endpoint, from, to, kind, label, faultName }`. `kind` is `down`, `paused`, `blocked` (by a
 *   one-way partition) or `side` (cut off from the largest side of a partition, with the index
 *   of its own in `side`).
 *
 * Faults and states also have `fromEvent` and `toEvent` if the events of their edges are known.
 */
export function faultModel(run) {
  if (!faultsByRun.has(run)) faultsByRun.set(run, readFaults(run));
  return faultsByRun.get(run);
}

function readFaults(run) {
  const events = faultEvents(run.events);
  const all = (run.report.faults ?? [])
    .map((fault, index) => ({ ...fault, ...events.get(index) }))
    .filter((fault) => fault.start_ns != null)
    .map((fault) => ({ ...fault, from: fault.start_ns, to: fault.end_ns ?? run.end }))
    .sort((a, b) => a.from - b.from || b.to - a.to);
  const laneEnds = [];
  const previous = [];
  for (const fault of all) {
    const isFree = (lane) => !(laneEnds[lane] > fault.from);
    const leavesLabel = (lane) => !(previous[lane]?.from + LABEL_FRACTION * run.end > fault.from);
    const lanes = Array.from({ length: MAX_LANES }, (_, lane) => lane).filter(isFree);
    const lane = lanes.find((free) => free < MAX_LABEL_LANES && leavesLabel(free)) ?? lanes[0] ?? -1;
    fault.lane = lane >= 0 ? lane : MAX_LANES - 1;
    fault.overflow = lane < 0;
    if (previous[fault.lane]) previous[fault.lane].next = fault;
    previous[fault.lane] = fault;
    laneEnds[fault.lane] = Math.max(laneEnds[fault.lane] ?? 0, fault.to);
  }
  const nodes = run.endpoints.map((_, endpoint) => endpoint).filter((endpoint) => run.endpoints[endpoint].role === "node");
  const states = [...all.flatMap((fault) => statesFromFault(run, fault)), ...nodes.flatMap((endpoint) => downtimes(run, endpoint, all))];
  return { all, lanes: laneEnds.length, states, milestoneMarks: findMilestones(run) };
}

function statesFromFault(run, fault) {
  const { from, to, fromEvent, toEvent, name, action, nodes = [], sides = [], links = [] } = fault;
  const statesFor = (names, fields) => names.map((node) => ({ endpoint: run.endpointIndex(node), from, to, fromEvent, toEvent, faultName: name, ...fields })).filter(({ endpoint }) => endpoint >= 0);
  if (action === "pause") return statesFor(nodes, { kind: "paused", label: "paused" });
  if (!isPartition(action)) return [];
  const largest = sides.reduce((found, side) => (side.length >= found.length ? side : found), []);
  const sideLabel = (side) => `cut off from ${describeNodes(sides.filter((other) => other !== side).flat())}`;
  const blockedLabel = (names) => `cannot receive from ${describeNodes(names)}`;
  return [
    ...sides.filter((side) => side !== largest).flatMap((side, i) => statesFor(side, { kind: "side", side: i, label: sideLabel(side) })),
    ...links.flatMap(([senders, receivers]) => statesFor(receivers, { kind: "blocked", label: blockedLabel(senders) })),
  ];
}

function describeNodes(names) {
  return names.length > MAX_NAMED_NODES ? pluralize(names.length, "node") : names.map((name) => escapeText(name, 20)).join(", ");
}

/** Returns the intervals in which a node was down: from each exit until the next start. */
function downtimes(run, endpoint, faults) {
  const { name } = run.endpoints[endpoint];
  const uptimes = run.uptimes[endpoint] ?? [];
  const crashes = (run.report.anomalies ?? []).filter((anomaly) => anomaly.kind === "crashed" && anomaly.node === name);
  const terminating = faults.filter((fault) => run.terminatingActions.includes(fault.action) && fault.nodes?.includes(name));

  const intervals = [];
  uptimes.forEach((uptime, i) => {
    // An exit at the end of the run is not downtime unless it was a crash, because every node exits
    // then.
    const crash = crashes.find(({ time_ns: time }) => time >= uptime.from && time <= uptime.to);
    if (uptime.toEvent === undefined || (uptime.to >= run.end && !crash)) return;

    const next = uptimes[i + 1];
    const gaveUp = ({ type, node, time_ns: time }) => type === "gave-up" && node === name && time === uptime.to;
    const fault = faults.find(({ notes = [] }) => notes.some(gaveUp)) ?? terminating.findLast(({ from }) => from >= uptime.from && from <= uptime.to);
    intervals.push({
      endpoint,
      from: uptime.to,
      to: next?.from ?? run.end,
      fromEvent: uptime.toEvent,
      toEvent: next?.fromEvent,
      kind: "down",
      label: crash ? "crashed" : "down",
      faultName: crash ? null : (fault?.name ?? null),
    });
  });
  return intervals;
}

function findMilestones({ report, end, timeLimit }) {
  const { milestones = {} } = report;
  const limit = milestones.zero_ns + timeLimit;
  // The faults may all have ended before the final heal. A permanent kill has no end.
  const healed = (report.faults ?? []).reduce((latest, fault) => Math.max(latest, fault.end_ns ?? 0), 0);
  const milestoneMarks = [[milestones.healed_ns == null ? NaN : healed, "faults healed"], [limit, "time limit"], [milestones.recovered_ns, "recovered by now"]];
  return milestoneMarks.map(([time, label]) => ({ time, label })).filter(({ time }) => time > 0 && time <= end);
}

/** Returns the states of an endpoint at `time`. */
export function statesAt(run, endpoint, time) {
  return faultModel(run).states.filter((state) => state.endpoint === endpoint && state.from <= time && time < state.to);
}

/** Returns the faults that are active at `time`. */
export const faultsAt = (run, time) => faultModel(run).all.filter((fault) => fault.from <= time && time < fault.to);

/** Returns true if a partition blocks messages from one node to another at `time`. */
export function isPartitioned(run, from, to, time) {
  const [sender, receiver] = [run.endpoints[from].name, run.endpoints[to].name];
  return faultsAt(run, time).some(({ action, sides = [], links = [] }) => {
    if (!isPartition(action)) return false;
    const [senderSide, receiverSide] = [sender, receiver].map((name) => sides.findIndex((side) => side.includes(name)));
    const separated = senderSide >= 0 && receiverSide >= 0 && senderSide !== receiverSide;
    return separated || links.some(([senders, receivers]) => senders.includes(sender) && receivers.includes(receiver));
  });
}

function affectedUnit(fault) {
  if (fault.action === "reset") return "connection";
  return fault.on_links ? "message" : "node";
}

/** Returns the tooltip lines for a fault. */
export function faultLines(fault, run) {
  const affected = fault.affected == null ? null : `affected ${pluralize(fault.affected, affectedUnit(fault))}`;
  const until = fault.to >= run.end ? "end of run" : formatTime(fault.to);
  return [`${escapeText(fault.name, 60)}: ${escapeText(fault.summary ?? "")}`, `${formatTime(fault.from)} to ${until}`, affected];
}
