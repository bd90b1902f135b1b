//! Finds reads that violate a session guarantee (Terry et al., 1994), for a register with unique
//! values.
//!
//! A history that is not sequentially consistent need not violate any session guarantee, so a
//! violation is reported only if two operations of one process show it. Session guarantees ignore
//! real time. A value therefore counts as older than another only if every order of the writes
//! agrees: it is the initial value, one process wrote both values, or a sequence of cas operations
//! leads from one to the other.

use std::iter::successors;

use rustc_hash::FxHashMap;

use super::register::{Access, Call, INITIAL, Value};

/// The maximum number of cas that are followed back from a value.
const MAX_ANCESTORS: usize = 16;

/// A read that returned an older value than an earlier call of its process had established.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Regression {
    /// The index of the read.
    pub read: usize,
    /// The value that the read returned.
    pub older: Value,
    /// The value that the process had read or written before.
    pub newer: Value,
}

/// The first violation of each guarantee.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Violations {
    pub monotonic_reads: Option<Regression>,
    pub read_your_writes: Option<Regression>,
}

/// The last value that a process read, and the last one that it wrote.
#[derive(Default)]
struct Session {
    read: Option<Value>,
    written: Option<Value>,
}

/// Finds violations among `calls`, which are in invocation order and write each value at most once.
/// `processes` gives the process of each call.
pub(super) fn find_violations(calls: &[Call], processes: &[u64]) -> Violations {
    let order = WriteOrder::new(calls, processes);
    let mut sessions: FxHashMap<u64, Session> = FxHashMap::default();
    let mut violations = Violations::default();

    for (index, call) in calls.iter().enumerate() {
        // An indeterminate write may take effect after the later calls of its process.
        if call.end.is_none() {
            continue;
        }
        let session = sessions.entry(processes[index]).or_default();
        match call.operation {
            Access::Write(value) | Access::Cas(_, value) => session.written = Some(value),
            Access::Read(value) => {
                if violations.monotonic_reads.is_none() {
                    violations.monotonic_reads = order.regression(index, value, session.read);
                }
                if violations.read_your_writes.is_none() {
                    violations.read_your_writes = order.regression(index, value, session.written);
                }
                session.read = Some(value);
            }
            Access::FailedCas(_) => {}
        }
    }
    violations
}

/// The order of values that holds without regard to real time.
struct WriteOrder<'a> {
    calls: &'a [Call],
    processes: &'a [u64],
    /// The index of the call that wrote each value.
    writers: FxHashMap<Value, usize>,
}

impl<'a> WriteOrder<'a> {
    fn new(calls: &'a [Call], processes: &'a [u64]) -> WriteOrder<'a> {
        let writers = calls
            .iter()
            .enumerate()
            .filter_map(|(index, call)| Some((call.operation.written()?, index)))
            .collect();
        WriteOrder {
            calls,
            processes,
            writers,
        }
    }

    /// Returns the regression if the call `read` returned a `value` that is older than `known`.
    fn regression(&self, read: usize, value: Value, known: Option<Value>) -> Option<Regression> {
        let newer = known?;
        self.is_older(value, newer).then_some(Regression {
            read,
            older: value,
            newer,
        })
    }

    fn is_older(&self, older: Value, newer: Value) -> bool {
        let Some(&newer_write) = self.writers.get(&newer) else {
            return false;
        };
        if older == INITIAL {
            return true;
        }
        let Some(&older_write) = self.writers.get(&older) else {
            return false;
        };

        let in_program_order = older_write < newer_write
            && self.processes[older_write] == self.processes[newer_write]
            && self.calls[older_write].end.is_some();
        let mut replaced = successors(self.replaced_by(newer), |&value| self.replaced_by(value))
            .take(MAX_ANCESTORS);
        in_program_order || (older != newer && replaced.any(|value| value == older))
    }

    /// Returns the value that `value` replaced, if a cas wrote it.
    fn replaced_by(&self, value: Value) -> Option<Value> {
        self.calls[*self.writers.get(&value)?].operation.expected()
    }
}
