// Decodes the timeline of a run: all events, in the order in which they happened. `events.rs`
// writes the columns.
//
// An event is identified by its index in that order. Its `subject` is a message row, an operation
// or a note, depending on its kind. A note is an event with text: a log line, an assertion, the
// start or end of a fault, a disk call, or the start or exit of a process.

/** The kinds of event. The codes are those of `StepKind` in `events.rs`. */
export const EVENT = {
  send: 0,
  /** A delivery or a drop. */
  arrival: 1,
  invocation: 2,
  completion: 3,
  faultStart: 4,
  faultEnd: 5,
  start: 6,
  exit: 7,
  log: 8,
  assertion: 9,
  failedAssertion: 10,
  omission: 11,
  disk: 12,
};

/** A duration that is too short to see at the precision of displayed times. */
export const INSTANT_NS = 1e6;

/** The number of columns that a burst of log lines takes on the axis in event order. */
const MAX_BURST_COLUMNS = 2;

export const isMessageEvent = (kind) => kind === EVENT.send || kind === EVENT.arrival;
export const isOperationEvent = (kind) => kind === EVENT.invocation || kind === EVENT.completion;
export const isFaultEvent = (kind) => kind === EVENT.faultStart || kind === EVENT.faultEnd;
export const isLogEvent = (kind) => kind === EVENT.log || kind === EVENT.assertion || kind === EVENT.failedAssertion;
export const isDrop = ({ events, messages }, event) => events.kind[event] === EVENT.arrival && messages.outcome[events.subject[event]] === 2;

/**
 * Returns the `kind`, `subject` and `time` of each event. `messages`, `operations` and `notes` map
 * the other way, to the index of an event, or to NaN if there is none. See also `assignColumns`.
 */
export function readEvents(file, messages, operations) {
  const kinds = file.numbers("event.kind", Uint8Array);
  const subjects = readSubjects(file, kinds);
  const notes = readNotes(file);
  const events = {
    count: kinds.length,
    kind: kinds,
    subject: subjects,
    time: new Float64Array(kinds.length),
    messages: { sent: unknownEvents(messages.count), endTime: unknownEvents(messages.count) },
    operations: { invoked: unknownEvents(operations.count), completed: unknownEvents(operations.count) },
    notes,
    excerpts: { anomaly: file.numbers("excerpt.anomaly", Uint32Array), event: file.numbers("excerpt.event", Uint32Array) },
    /** The anomaly or the value that the diagram is limited to, or -1, and its mask. See `showExcerpt`. */
    excerpt: { anomaly: -1, isolated: -1, mask: null },
  };

  // For each kind of event: the array with the times of its subjects, and the array that maps each
  // subject back to its event.
  const noteColumns = { times: notes.time, indices: notes.event };
  const columnsByKind = {
    [EVENT.send]: { times: messages.sent, indices: events.messages.sent },
    [EVENT.arrival]: { times: messages.endTime, indices: events.messages.endTime },
    [EVENT.invocation]: { times: operations.invoked, indices: events.operations.invoked },
    [EVENT.completion]: { times: operations.completed, indices: events.operations.completed },
  };

  // Force the times to ascend, as binary searches require. The log lines of a shutdown can be out
  // of order.
  let latest = 0;
  for (let event = 0; event < events.count; event += 1) {
    const { times, indices } = columnsByKind[kinds[event]] ?? noteColumns;
    const subject = subjects[event];
    if (times[subject] > latest) latest = times[subject];
    events.time[event] = latest;
    indices[subject] = event;
  }
  return { ...events, ...assignColumns(events) };
}

/**
 * Returns the `column` of each event on the axis in event order, and the `columnTimes`. Each event
 * has its own column, except in a burst of log lines, which would push the messages far apart.
 * The events that the current excerpt skips take no room.
 */
export function assignColumns({ count, kind, time, excerpt }) {
  const column = new Uint32Array(count);
  const columnTimes = new Float64Array(count);
  const excerptEnd = excerpt.mask?.lastIndexOf(1) ?? 0;
  let columns = 0;
  let burstLength = 0;

  for (let event = 0; event < count; event += 1) {
    if (columns > 0 && event < excerptEnd && excerpt.mask[event] === 0) {
      column[event] = columns - 1;
      continue;
    }

    const isRoutine = kind[event] === EVENT.log || kind[event] === EVENT.disk || kind[event] === EVENT.assertion;
    burstLength = isRoutine ? burstLength + 1 : 0;

    const sharesColumn = burstLength > MAX_BURST_COLUMNS && time[event] - columnTimes[columns - 1] < INSTANT_NS;
    if (!sharesColumn) columnTimes[columns++] = time[event];
    column[event] = columns - 1;
  }
  return { column, columnTimes: columnTimes.subarray(0, columns) };
}

/** Returns a mask of the events that lead up to an anomaly, or null if the report has none. */
export function excerptMask({ count, kind, subject, messages, excerpts }, anomaly) {
  const events = excerpts.event.filter((_, i) => excerpts.anomaly[i] === anomaly);
  if (events.length === 0) return null;

  const mask = new Uint8Array(count);
  for (const event of events) {
    const ends = isMessageEvent(kind[event]) ? [messages.sent[subject[event]], messages.endTime[subject[event]]] : [event];
    for (const end of ends.filter(Number.isFinite)) mask[end] = 1;
  }
  return mask;
}

function unknownEvents(count) {
  return new Float64Array(count).fill(NaN);
}

/** Merges the subjects of message and operation events. Notes are numbered in order. */
function readSubjects(file, kinds) {
  const rows = file.numbers("event.message", Float64Array);
  const operations = file.numbers("event.operation", Float64Array);
  const next = { row: 0, operation: 0, note: 0 };

  const subjects = new Uint32Array(kinds.length);
  for (let event = 0; event < kinds.length; event += 1) {
    if (isMessageEvent(kinds[event])) subjects[event] = rows[next.row++];
    else if (isOperationEvent(kinds[event])) subjects[event] = operations[next.operation++];
    else subjects[event] = next.note++;
  }
  return subjects;
}

/** Reads the notes. `endpoint` and `fault` (an index into the report's faults) can be -1. */
function readNotes(file) {
  const time = file.numbers("note.time", Float64Array);
  return {
    count: time.length,
    time,
    event: unknownEvents(time.length),
    endpoint: file.numbers("note.endpoint", Int32Array, -1),
    incarnation: file.numbers("note.incarnation", Uint32Array),
    fault: file.numbers("note.fault", Int32Array, -1),
    text: file.strings("note.text"),
  };
}

/**
 * Returns the intervals in which each node's process ran, as `{ from, to, fromEvent, toEvent }`.
 * An interval without an exit lasts until `end`, and has no `toEvent`.
 */
export function readUptimes({ kind, notes }, nodeCount, end) {
  const uptimes = Array.from({ length: nodeCount }, () => []);
  for (let note = 0; note < notes.count; note += 1) {
    const intervals = uptimes[notes.endpoint[note]];
    if (!intervals) continue;

    const event = notes.event[note];
    const time = Math.min(notes.time[note], end);
    if (kind[event] === EVENT.start) {
      intervals.push({ from: time, to: end, fromEvent: event });
    } else if (kind[event] === EVENT.exit && intervals.length > 0) {
      Object.assign(intervals.at(-1), { to: time, toEvent: event });
    }
  }
  return uptimes;
}

/** Returns a map from the index of a fault in the report to its `{ fromEvent, toEvent }`. */
export function faultEvents({ kind, notes }) {
  const byFault = new Map();
  for (let note = 0; note < notes.count; note += 1) {
    const fault = notes.fault[note];
    if (fault < 0) continue;

    const event = notes.event[note];
    const edge = kind[event] === EVENT.faultStart ? { fromEvent: event } : { toEvent: event };
    byFault.set(fault, { ...byFault.get(fault), ...edge });
  }
  return byFault;
}
