// Locates the anomalies of a run among its events.

import { lowerBound, upperBound } from "./bins.js";
import { EVENT } from "./events.js";

/** Returns the index of the anomaly with which the report opens, or -1. */
export function firstAnomaly({ report }) {
  return report.causes?.[0]?.anomalies[0] ?? -1;
}

/** Returns the example value of the cause whose first anomaly has this index, or -1. */
export function exampleValue({ report, exampleValues, propagation }, index) {
  const value = exampleValues[report.causes.findIndex((cause) => cause.anomalies[0] === index)] ?? -1;
  // The report of a very large run leaves out some values.
  return value < propagation?.values.count ? value : -1;
}

/**
 * Returns the event at which an anomaly or violation became visible, or -1. Among the events at
 * its time, that is the last one that is evidence for it, or else the last one of all.
 */
export function anomalyEvent(run, anomaly) {
  if (anomaly.time_ns == null) return -1;

  const first = lowerBound(run.events.time, anomaly.time_ns);
  const last = upperBound(run.events.time, anomaly.time_ns) - 1;
  for (let event = last; event >= first; event -= 1) {
    if (isEvidence(run, anomaly, event)) return event;
  }
  return last;
}

/**
 * Returns the event at which a node reported the assertion in `evidence`, or -1. If two reports
 * disagree, only the second is marked as failed. The first is found by taking the node's last
 * report at its time.
 */
export function assertionEvent(run, evidence) {
  const { kind, subject, time, notes } = run.events;
  const fallback = anomalyEvent(run, evidence);
  if (kind[fallback] === EVENT.failedAssertion) return fallback;

  const node = run.endpointIndex(evidence.node);
  for (let event = fallback; time[event] === evidence.time_ns; event -= 1) {
    if (kind[event] === EVENT.assertion && notes.endpoint[subject[event]] === node) return event;
  }
  return fallback;
}

/** Returns true if an event completes an operation of the anomaly, or is a failure of its node. */
export function isEvidence(run, anomaly, event) {
  const { kind, subject, notes } = run.events;
  switch (kind[event]) {
    case EVENT.completion:
      return anomaly.operations?.includes(subject[event]) ?? false;
    case EVENT.exit:
    case EVENT.failedAssertion:
      return notes.time[subject[event]] === anomaly.time_ns && notes.endpoint[subject[event]] === run.endpointIndex(anomaly.node);
    default:
      return false;
  }
}
