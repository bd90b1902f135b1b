// Decodes the embedded run into the model that all plots use. Tables are objects of typed
// arrays, indexed by row, and all times are in nanoseconds.
//
//   #data-run ──── base64, inflate ──► columns ──► run
//   #data-bodies-N ── inflated on first use ─────► message bodies
//
// An endpoint is a node, service or client, identified by its index in `run.endpoints`. Nodes come
// first. `messages.outcome` is 0 for delivered, 1 for in flight and 2 for dropped.

import { decodeBase64, inflate, openContainer, prefixSums } from "./columns.js";
import { readEvents, readUptimes } from "./events.js";

/** Returns a function that looks up the base64 text of an embedded data element by name. */
export function embeddedReader() {
  return (name) => document.getElementById(`data-${name}`)?.textContent ?? null;
}

/** Loads the embedded run. `read(name)` returns the base64 text of `run`, `bodies-0` and so on. */
export async function loadRun(read = embeddedReader()) {
  const data = read("run");
  if (!data) throw new Error("the report contains no data");
  const file = await openContainer(decodeBase64(data));
  const { header } = file;
  const index = new Map(header.endpoints.map((endpoint, number) => [endpoint.name, number]));
  const messages = readMessages(file, header);
  const bodies = readBodies(file, header, messages, read);
  const operations = readOperations(file, header);
  const events = readEvents(file, messages, operations);
  const nodes = header.endpoints.filter((endpoint) => endpoint.role === "node");
  return {
    report: header.report,
    endpoints: header.endpoints,
    endpointIndex: (name) => index.get(name) ?? -1,
    inProgress: header.in_progress,
    kinds: header.kinds,
    reasons: header.reasons,
    faults: header.faults,
    terminatingActions: header.terminating_actions,
    messages,
    body: bodies.body,
    hasBody: bodies.hasBody,
    forEachBody: bodies.forEach,
    operations,
    events,
    propagation: header.propagation && readPropagation(file, header),
    citedResults: (anomaly) => header.cited_results[anomaly],
    anomalyValue: (anomaly) => header.anomaly_values[anomaly] ?? -1,
    examples: header.examples.map(([anomaly, value]) => ({ anomaly, value })),
    latencyLimits: header.latency_limits,
    uptimes: readUptimes(events, nodes.length, header.end),
    topology: header.topology && readTopology(file, header),
    end: header.end,
    timeLimit: header.time_limit,
  };
}

// The smallest array type that can hold an endpoint index.
const endpointArrayType = (header) => (header.endpoints.length > 65535 ? Uint32Array : Uint16Array);

function readMessages(file, header) {
  const EndpointArray = endpointArrayType(header);
  const KindArray = header.kinds.length > 65535 ? Uint32Array : Uint16Array;
  const sent = file.numbers("message.sent", Float64Array);
  const bodySize = file.numbers("message.size", Uint32Array);
  // The size of a socket's segment on the wire. Its body only describes the data, so the body's
  // size would be wrong. Runs without sockets lack this column.
  const wireSize = file.numbers("message.wireSize", Uint32Array);
  return {
    count: header.messages,
    id: file.numbers("message.id", Float64Array),
    sent,
    endTime: decodeEndTimes(sent, file.numbers("message.duration", Float64Array)),
    src: file.numbers("message.src", EndpointArray),
    dest: file.numbers("message.dest", EndpointArray),
    kind: file.numbers("message.kind", KindArray),
    outcome: file.numbers("message.outcome", Uint8Array),
    reason: file.numbers("message.reason", Uint8Array, -1),
    fault: file.numbers("message.fault", Uint16Array, -1),
    request: decodeRequestRows(file.numbers("message.request", Int32Array)),
    bodySize,
    size: wireSize.length > 0 ? wireSize : bodySize,
    duplicate: file.numbers("message.duplicate", Uint8Array),
  };
}

// Converts durations to end times in place. A duration is stored plus one, with 0 for "no end".
function decodeEndTimes(starts, durations) {
  for (let index = 0; index < durations.length; index += 1) {
    durations[index] = durations[index] === 0 ? NaN : starts[index] + durations[index] - 1;
  }
  return durations;
}

// Converts backward distances to row numbers in place. A distance of 0 means "none".
function decodeRequestRows(rows) {
  for (let row = 0; row < rows.length; row += 1) rows[row] = rows[row] === 0 ? -1 : row - rows[row];
  return rows;
}

// A block is the concatenation of the bodies of its rows. The most recently used block is cached.
function readBodies(file, header, messages, read) {
  const included = file.numbers("message.body", Uint8Array);
  const { blocks } = header;
  let latest = { number: -1, bytes: null };
  const block = (number) => {
    if (latest.number !== number) {
      const data = read(`bodies-${number}`);
      const bytes = data ? inflate(decodeBase64(data)) : Promise.reject(new Error("the block is missing from the report"));
      latest = { number, bytes };
    }
    return latest.bytes;
  };
  const lastRow = (number) => (number + 1 < blocks.length ? blocks[number + 1].row : messages.count);
  return {
    hasBody: (row) => included[row] === 1,
    /** Returns the JSON text of a message body, up to `maxBytes`, or null if it is not included. */
    async body(row, maxBytes = Infinity) {
      if (included[row] !== 1) return null;
      let number = blocks.length - 1;
      while (number > 0 && blocks[number].row > row) number -= 1;
      let start = 0;
      for (let earlier = blocks[number].row; earlier < row; earlier += 1) {
        if (included[earlier] === 1) start += messages.bodySize[earlier];
      }
      const bytes = await block(number);
      return new TextDecoder().decode(bytes.subarray(start, start + Math.min(messages.bodySize[row], maxBytes)));
    },
    /**
     * Calls `callback(row, json)` for each included body, and `onProgress` with a fraction from 0 to
     * 1. Throws if `signal` aborts.
     */
    async forEach(callback, onProgress, signal) {
      const decoder = new TextDecoder();
      for (let number = 0; number < blocks.length; number += 1) {
        signal?.throwIfAborted();
        const bytes = await inflate(decodeBase64(read(`bodies-${number}`) ?? ""));
        let start = 0;
        for (let row = blocks[number].row; row < lastRow(number); row += 1) {
          if (included[row] !== 1) continue;
          const end = start + messages.bodySize[row];
          callback(row, decoder.decode(bytes.subarray(start, end)));
          start = end;
        }
        onProgress((number + 1) / blocks.length);
      }
    },
  };
}

function readOperations(file, header) {
  const invoked = file.numbers("operation.invoked", Float64Array);
  const error = file.strings("operation.error");
  const EndpointArray = endpointArrayType(header);
  return {
    count: header.operations,
    process: file.numbers("operation.process", Float64Array),
    node: file.numbers("operation.node", EndpointArray),
    client: file.numbers("operation.client", EndpointArray),
    f: header.functions,
    fIndex: file.numbers("operation.f", Uint8Array),
    invoked,
    completed: decodeEndTimes(invoked, file.numbers("operation.duration", Float64Array)),
    outcome: file.numbers("operation.outcome", Uint8Array),
    recovery: file.numbers("operation.recovery", Uint8Array),
    sends: file.numbers("lag.operation", Uint32Array),
    lags: file.numbers("lag.duration", Float64Array).map((duration) => (duration === 0 ? Infinity : duration - 1)),
    input: file.strings("operation.input"),
    output: file.strings("operation.output"),
    error: (operation) => error(operation) || null,
  };
}

function readPropagation(file, header) {
  const { exact, ambiguous, carriers, drops_complete: complete, has_manifest: hasManifest, recipients, timing, has_exact_times: hasExactTimes, doubt } = header.propagation;
  return {
    exact,
    ambiguous,
    carriers,
    recipients,
    timing,
    hasExactTimes,
    doubt,
    ...readValues(file, header),
    arrivals: readArrivals(file, endpointArrayType(header)),
    drops: {
      offset: prefixSums(file.numbers("drop.count", Uint32Array)),
      row: file.numbers("drop.row", Int32Array, -1),
      endpoint: file.numbers("drop.endpoint", endpointArrayType(header)),
      complete,
    },
    manifest: hasManifest
      ? {
          offset: prefixSums(file.numbers("manifest.count", Uint32Array)),
          value: file.numbers("manifest.value", Uint32Array),
        }
      : null,
  };
}

/** The variants of the checker's `Presence`, in the order of their numbers. */
const PRESENCES = ["notChecked", "notRequired", "present", "lapsed", "wronglyPresent", "missing"];

function readValues(file, header) {
  const invoked = file.numbers("value.invoked", Float64Array);
  const text = file.strings("value.text");
  const states = file.numbers("value.presence", Uint8Array);
  // The values that no client added come last.
  invoked.fill(NaN, invoked.length - (header.report.values?.others?.length ?? 0));
  // A value with a priority or an audience is a long object, so it goes by its id.
  const label = (value) => /^\{.*"id":(\d+)[,}]/.exec(text(value))?.[1] ?? text(value);
  let index = null;
  return {
    values: {
      count: invoked.length,
      text,
      label,
      presence: (value, node) => PRESENCES[states[node * invoked.length + value]],
      timeToAll: file.numbers("value.timeToAll", Float64Array).map((time) => (time === 0 ? NaN : time - 1)),
      invoked,
      acked: decodeEndTimes(invoked, file.numbers("value.acked", Float64Array)),
      failed: file.numbers("value.failed", Uint8Array),
    },
    /** Returns the id of the value with this label, or -1. */
    indexOf(wanted) {
      index ??= new Map(Array.from(invoked, (_, value) => [label(value), value]));
      return index.get(wanted) ?? -1;
    },
  };
}

function readArrivals(file, EndpointArray) {
  const offset = prefixSums(file.numbers("arrival.count", Uint32Array));
  const parent = file.numbers("arrival.parent", Int32Array);
  for (let value = 0; value + 1 < offset.length; value += 1) {
    const start = offset[value];
    // A parent is stored as one plus its index among the arrivals of the same value.
    for (let arrival = start; arrival < offset[value + 1]; arrival += 1) {
      parent[arrival] = parent[arrival] === 0 ? -1 : start + parent[arrival] - 1;
    }
  }
  return {
    offset,
    endpoint: file.numbers("arrival.endpoint", EndpointArray),
    row: file.numbers("arrival.row", Int32Array, -1),
    time: file.numbers("arrival.time", Float64Array),
    parent,
  };
}

function readTopology(file, header) {
  const to = file.numbers("edge.to", Uint32Array);
  const from = file.numbers("edge.from", Uint32Array);
  return {
    edges: Array.from(from, (node, edge) => [node, to[edge]]),
    position: header.topology.position,
  };
}
