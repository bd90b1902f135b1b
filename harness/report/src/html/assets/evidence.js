// The events that the explanation of an anomaly names, which the diagram has to show.

import { faultModel } from "./faults.js";

/** Returns the cause of the anomaly with this index, or undefined. */
export function causeOf({ report }, index) {
  return report.causes.find((cause) => cause.anomalies.includes(index));
}

/** Returns the invocations and completions of the operations of an anomaly. */
export function operationEvents({ events }, anomaly) {
  const { invoked, completed } = events.operations;
  return (anomaly.operations ?? []).flatMap((operation) => [invoked[operation], completed[operation]]).filter(Number.isFinite);
}

/** Returns the sends and arrivals of the messages in `rows`. A row can be -1. */
export function messageEvents({ events }, rows) {
  return rows.flatMap((row) => [events.messages.sent[row], events.messages.endTime[row]]).filter(Number.isFinite);
}

/**
 * Returns the events that explain why a value went missing, beyond its deliveries and first drops:
 * the last attempt to send it, and the exits and restarts that are to blame. `cause` is the cause
 * of the loss, if it is known.
 */
export function lossEvents(run, { steps, drops, missing, unreached }, cause) {
  if (missing.length + unreached.length === 0) return [];

  const downtimes = faultModel(run).states.filter(({ kind }) => kind === "down");
  const outages = missing.map(({ down }) => down);

  // A cause lists the faults of all its values, so leave out those that ended before this one began.
  const isBlamed = ({ faultName, to }) => to >= steps[0]?.time && (faultName === null || cause?.faults?.includes(faultName));
  outages.push(...downtimes.filter(isBlamed));

  // This explanation also mentions it if the sender had restarted before it delivered the value.
  if (cause?.reason === "not-stored") {
    for (const { source, time } of steps.filter(({ endpoint }) => missing.some((loss) => loss.endpoint === endpoint))) {
      outages.push(downtimes.findLast(({ endpoint, to }) => endpoint === source && to <= time));
    }
  }

  const edges = outages.flatMap((outage) => [outage?.fromEvent, outage?.toEvent]).filter(Number.isFinite);
  return [...edges, ...messageEvents(run, drops.slice(-1))];
}
