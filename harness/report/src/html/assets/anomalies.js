// Locates the anomalies of a run among its events.

import { lowerBound, upperBound } from "./bins.js";
import { EVENT, isMessageEvent, isOperationEvent } from "./events.js";

/** Returns the index of the anomaly with which the report opens, or -1. */
export function firstAnomaly({ examples }) {
  return examples[0]?.anomaly ?? -1;
}

/** Returns the example value of the cause whose leading anomaly has this index, or -1. */
export function exampleValue({ examples, propagation }, index) {
  const value = examples.find(({ anomaly }) => anomaly === index)?.value ?? -1;
  // The report of a very large run leaves out some values.
  return value < propagation?.values.count ? value : -1;
}

/**
 * Returns the event at which an anomaly became visible, or -1. Among the events at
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
 * Returns the event that shows a protocol violation, or -1. Other nodes can have events at the same
 * time, and output that is not a message has no event, so this is the node's own latest event.
 */
export function violationEvent(run, violation) {
  const { kind, subject, time, notes } = run.events;
  const { src, dest } = run.messages;
  const node = run.endpointIndex(violation.node);
  const isOwn = (event) => {
    if (isOperationEvent(kind[event])) return false;
    if (isMessageEvent(kind[event])) return (kind[event] === EVENT.send ? src : dest)[subject[event]] === node;
    return notes.endpoint[subject[event]] === node;
  };

  // Among simultaneous events, prefer an exit, and then a send. Only a reply to a client can have an
  // extra field.
  const isSuspect = (event) => kind[event] === EVENT.send && (violation.kind !== "extra-field" || run.endpoints[dest[subject[event]]].role === "client");
  const first = lowerBound(time, violation.time_ns);
  const end = upperBound(time, violation.time_ns);
  const simultaneous = Array.from({ length: end - first }, (_, i) => first + i).filter(isOwn);
  const evidence = simultaneous.findLast((event) => isEvidence(run, violation, event)) ?? simultaneous.find(isSuspect);
  if (evidence !== undefined) return evidence;

  let event = end - 1;
  while (event >= 0 && !isOwn(event)) event -= 1;
  return event;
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
