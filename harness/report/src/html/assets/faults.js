// Derives the fault intervals and node states that all sections of the report display.

import { pluralize, formatTime, escapeText } from "./text.js";

/** Overlapping faults are drawn in separate lanes. The rest share the last lane as `overflow`. */
const MAX_LANES = 5;
/** The time that a process may take to exit, in nanoseconds. */
const EXIT_SLACK_NS = 5e7;

const faultsByRun = new WeakMap();

const isPartition = (action) => action === "partition" || action === "one-way";

/**
 * Returns the fault model of a run. Memoized.
 *
 * - `all`: the faults that started, each extended by `from`, `to` and `lane`.
 * - `lanes`: the number of lanes that they need.
 * - `milestoneMarks`: labeled points in time, as `{ time, label }`.
 * - `states`: the intervals in which a node was impaired, as
 *   `{ endpoint, from, to, kind, label, faultName }`. `kind` is `down`, `paused`, `blocked` (by a
 *   one-way partition) or `side` (of a partition, with its index in `side`).
 */
export function faultModel(run) {
  if (!faultsByRun.has(run)) faultsByRun.set(run, readFaults(run));
  return faultsByRun.get(run);
}

function readFaults(run) {
  const all = (run.report.faults ?? [])
    .filter((fault) => fault.start_ns != null)
    .map((fault) => ({ ...fault, from: fault.start_ns, to: fault.end_ns ?? run.end }))
    .sort((a, b) => a.from - b.from || b.to - a.to);
  const laneEnds = [];
  for (const fault of all) {
    const lane = laneEnds.findIndex((until) => until <= fault.from);
    fault.lane = lane >= 0 ? lane : Math.min(laneEnds.length, MAX_LANES - 1);
    fault.overflow = lane < 0 && laneEnds.length === MAX_LANES;
    laneEnds[fault.lane] = Math.max(laneEnds[fault.lane] ?? 0, fault.to);
  }
  const nodes = run.endpoints.map((_, endpoint) => endpoint).filter((endpoint) => run.endpoints[endpoint].role === "node");
  const states = [...all.flatMap((fault) => statesFromFault(run, fault)), ...nodes.flatMap((endpoint) => downtimes(run, endpoint, all))];
  return { all, lanes: laneEnds.length, states, milestoneMarks: findMilestones(run) };
}

function statesFromFault(run, fault) {
  const { from, to, name, action, nodes = [], sides = [], links = [] } = fault;
  const statesFor = (names, fields) => names.map((node) => ({ endpoint: run.endpointIndex(node), from, to, faultName: name, ...fields })).filter(({ endpoint }) => endpoint >= 0);
  if (action === "pause") return statesFor(nodes, { kind: "paused", label: "paused" });
  if (!isPartition(action)) return [];
  const blockedLabel = (names) => `cannot receive from ${names.map((node) => escapeText(node, 20)).join(" ")}`;
  return [
    ...sides.flatMap((side, i) => statesFor(side, { kind: "side", side: i, label: String.fromCharCode(65 + (i % 26)) })),
    ...links.flatMap(([senders, receivers]) => statesFor(receivers, { kind: "blocked", label: blockedLabel(senders) })),
  ];
}

/** Returns the intervals in which a node was down: between incarnations, and after a crash. */
function downtimes(run, endpoint, faults) {
  const { name } = run.endpoints[endpoint];
  const uptimes = run.uptimes[endpoint] ?? [];
  const anomalies = run.report.anomalies ?? [];
  const crashes = anomalies.filter((anomaly) => anomaly.kind === "crashed" && anomaly.node === name).map((anomaly) => anomaly.time_ns);
  const tookDown = (fault, time) => run.terminatingActions.includes(fault.action) && fault.nodes?.includes(name) && fault.from <= time + EXIT_SLACK_NS && fault.to >= time;
  const intervals = uptimes.map((uptime, i) => {
    const crash = crashes.find((time) => time >= uptime.from && time < uptime.to);
    const from = crash ?? uptime.to;
    const faultName = faults.find((fault) => tookDown(fault, from))?.name ?? null;
    return { endpoint, from, to: uptimes[i + 1]?.from ?? run.end, kind: "down", label: crash === undefined ? "down" : "crashed", faultName };
  });
  return intervals.filter(({ from, to }) => to > from);
}

function findMilestones({ report, end, timeLimit }) {
  const { milestones = {} } = report;
  const limit = milestones.zero_ns + timeLimit;
  const milestoneMarks = [[milestones.healed_ns, "faults healed"], [limit, "time limit"], [milestones.recovered_ns, "recovered"]];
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

/** Returns the tooltip lines for a fault. */
export function faultLines(fault, run) {
  const affected = fault.affected == null ? null : `affected ${pluralize(fault.affected, fault.on_links ? "message" : "node")}`;
  const until = fault.to >= run.end ? "end of run" : formatTime(fault.to);
  return [`${escapeText(fault.name, 60)}: ${escapeText(fault.summary ?? "")}`, `${formatTime(fault.from)} to ${until}`, affected];
}
