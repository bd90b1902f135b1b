// Faults and what they did to nodes, as every part of the page shows them. Pure.

import { countOf, formatTime, visible } from "./text.js";

/** Faults that overlap stand in lanes; what does not fit into so many goes to the last, and is `crowded`. */
const MOST_LANES = 5;
/** A process takes a moment to die, nanoseconds. */
const SLACK = 5e7;

const faultsByRun = new WeakMap();

/**
 * `{ all, lanes, states, marks }` of a run. `all` are the faults that took place, with `from`, `to` and
 * `lane`; `lanes` is how many lanes they need; `marks` are moments to name, `{ at, label }`; `states` say
 * what was the matter with a node and when: `{ end, from, to, is, label, by }`, where `is` is `down`,
 * `paused`, `deaf`, or `side`, with the number of the `side` of a partition it was on.
 */
export function faultsOf(run) {
  if (!faultsByRun.has(run)) faultsByRun.set(run, readFaults(run));
  return faultsByRun.get(run);
}

function readFaults(run) {
  const all = (run.report.faults ?? [])
    .filter((fault) => fault.began_ns != null)
    .map((fault) => ({ ...fault, from: fault.began_ns, to: fault.ended_ns ?? run.end }))
    .sort((a, b) => a.from - b.from || b.to - a.to);
  const free = [];
  for (const fault of all) {
    const lane = free.findIndex((until) => until <= fault.from);
    fault.lane = lane >= 0 ? lane : Math.min(free.length, MOST_LANES - 1);
    fault.crowded = lane < 0 && free.length === MOST_LANES;
    free[fault.lane] = Math.max(free[fault.lane] ?? 0, fault.to);
  }
  const nodes = run.ends.map((_, end) => end).filter((end) => run.ends[end].role === "node");
  const states = [...all.flatMap((fault) => statesBy(run, fault)), ...nodes.flatMap((end) => downTimes(run, end, all))];
  return { all, lanes: free.length, states, marks: marksOf(run) };
}

function statesBy(run, fault) {
  const { from, to, name, action, nodes = [], sides = [], links = [] } = fault;
  const of = (names, more) => names.map((one) => ({ end: run.endOf(one), from, to, by: name, ...more })).filter(({ end }) => end >= 0);
  if (action === "pause") return of(nodes, { is: "paused", label: "paused" });
  if (action !== "cut") return [];
  const deafTo = (names) => `deaf to ${names.map((one) => visible(one, 20)).join(" ")}`;
  return [
    ...sides.flatMap((side, i) => of(side, { is: "side", side: i, label: String.fromCharCode(65 + (i % 26)) })),
    ...links.flatMap(([senders, receivers]) => of(receivers, { is: "deaf", label: deafTo(senders) })),
  ];
}

/** When a node was down: between its lives, and after it crashed. */
function downTimes(run, end, faults) {
  const { name } = run.ends[end];
  const lives = run.lives[end] ?? [];
  const anomalies = run.report.anomalies ?? [];
  const crashes = anomalies.filter((one) => one.kind === "crashed" && one.node === name).map((one) => one.time_ns);
  const took = (fault, at) => !["pause", "clock"].includes(fault.action) && fault.nodes?.includes(name) && fault.from <= at + SLACK && fault.to >= at;
  const times = lives.map((life, i) => {
    const crash = crashes.find((time) => time >= life.from && time < life.to);
    const from = crash ?? life.to;
    const by = faults.find((fault) => took(fault, from))?.name ?? null;
    return { end, from, to: lives[i + 1]?.from ?? run.end, is: "down", label: crash === undefined ? "down" : "crashed", by };
  });
  return times.filter(({ from, to }) => to > from);
}

function marksOf({ report, end }) {
  const { milestones = {}, plan = {} } = report;
  const limit = milestones.zero_ns + plan.time_limit_s * 1e9;
  const marks = [[milestones.healed_ns, "faults over"], [limit, "time limit"], [milestones.recovered_ns, "recovered"]];
  return marks.map(([at, label]) => ({ at, label })).filter(({ at }) => at > 0 && at <= end);
}

/** What is the matter with an end at a moment. */
export function statesAt(run, end, time) {
  return faultsOf(run).states.filter((one) => one.end === end && one.from <= time && time < one.to);
}

/** The faults that are on at a moment. */
export const faultsAt = (run, time) => faultsOf(run).all.filter((fault) => fault.from <= time && time < fault.to);

/** Whether a fault cuts messages from one node to another at a moment. */
export function isCut(run, from, to, time) {
  const [sender, receiver] = [run.ends[from].name, run.ends[to].name];
  return faultsAt(run, time).some(({ action, sides = [], links = [] }) => {
    if (action !== "cut") return false;
    const [one, other] = [sender, receiver].map((name) => sides.findIndex((side) => side.includes(name)));
    const apart = one >= 0 && other >= 0 && one !== other;
    return apart || links.some(([senders, receivers]) => senders.includes(sender) && receivers.includes(receiver));
  });
}

/** A fault in words, line by line. */
export function faultLines(fault, run) {
  const touched = fault.touched == null ? null : `touched ${countOf(fault.touched, fault.on_links ? "message" : "node")}`;
  const until = fault.to >= run.end ? "the end" : formatTime(fault.to);
  return [`${visible(fault.name, 60)}: ${visible(fault.summary ?? "")}`, `${formatTime(fault.from)} to ${until}`, touched];
}
