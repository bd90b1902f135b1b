//! The input of an export: a stored run and the requested time window.

use std::io;
use std::ops::Range;

use swelkie_checkers::Nanos;
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_store::archive::{Archive, Messages, Operations, Row, StoredOperation, Window};

/// A stored run, loaded into memory for export.
#[derive(Debug)]
pub struct ExportSource<'a> {
    /// The stored run.
    pub archive: &'a Archive,
    /// All messages. Those outside the window are needed to match replies and count incarnations.
    pub messages: Messages,
    /// All client operations.
    pub operations: Operations,
    /// The faults. For an unfinished run they come from the history and have no scope.
    pub faults: Vec<FaultRecord>,
    /// The exported time range. It selects the messages sent, the operations invoked and the faults
    /// active in that range.
    pub window: Range<Nanos>,
}

impl<'a> ExportSource<'a> {
    /// Loads the messages, operations and faults of a run.
    ///
    /// # Errors
    /// Returns an error if the journal or the history cannot be read.
    pub fn read(archive: &'a Archive, window: Range<Nanos>) -> io::Result<ExportSource<'a>> {
        Ok(ExportSource {
            archive,
            messages: archive.messages(&Window::ALL)?,
            operations: archive.operations()?,
            faults: archive.faults()?,
            window,
        })
    }

    /// Returns `true` if the run recorded any messages.
    #[must_use]
    pub fn has_messages(&self) -> bool {
        !self.messages.rows.is_empty()
    }

    /// Returns `true` if the message was sent within the window.
    #[must_use]
    pub(crate) fn is_in_window(&self, row: &Row) -> bool {
        self.window.contains(&row.sent)
    }

    /// Returns the messages that were sent within the window.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        (self.messages.rows.iter()).filter(|row| self.is_in_window(row))
    }

    /// Returns the operations that were invoked within the window.
    pub fn operations(&self) -> impl Iterator<Item = &StoredOperation> {
        (self.operations.all.iter()).filter(|operation| self.window.contains(&operation.invoked))
    }

    /// Returns the faults that overlap the window, each with the time range in which it was active.
    pub fn faults(&self) -> impl Iterator<Item = (&FaultRecord, Range<Nanos>)> {
        let end = self.end();
        self.faults.iter().filter_map(move |fault| {
            let start = fault.start?.nanos();
            let stop = fault.end.map_or(end, Time::nanos).max(start);
            let overlaps = start < self.window.end && stop >= self.window.start;
            overlaps.then_some((fault, start..stop))
        })
    }

    /// Returns the end time of the run, or the time of the last recorded event if it is unfinished.
    #[must_use]
    pub fn end(&self) -> Nanos {
        let last_event = |fault: &FaultRecord| fault.end.or(fault.start).map_or(0, Time::nanos);
        let last = self.archive.end(&self.operations, &self.messages);
        self.faults.iter().map(last_event).fold(last, Nanos::max)
    }
}
