//! What is exported: a run, read, and the part of it that was asked for.

use std::io;
use std::ops::Range;

use swelkie_checkers::Nanos;
use swelkie_engine::FaultRecord;
use swelkie_protocol::Time;
use swelkie_store::archive::{Archive, Messages, Operations, Row, StoredOperation, Window};

/// A run as exports read it.
#[derive(Debug)]
pub struct ExportSource<'a> {
    /// The run.
    pub archive: &'a Archive,
    /// All of its messages, those outside the window too: causes and lives need them.
    pub messages: Messages,
    /// What clients did.
    pub operations: Operations,
    /// Its faults. Of a run that never ended, what its history tells: no places.
    pub faults: Vec<FaultRecord>,
    /// Exported is what was sent, invoked or lasted in this time.
    pub window: Range<Nanos>,
}

impl<'a> ExportSource<'a> {
    /// Reads a run.
    ///
    /// # Errors
    /// What reading gives.
    pub fn read(archive: &'a Archive, window: Range<Nanos>) -> io::Result<ExportSource<'a>> {
        Ok(ExportSource {
            archive,
            messages: archive.messages(&Window::ALL)?,
            operations: archive.operations()?,
            faults: archive.faults()?,
            window,
        })
    }

    /// Whether the run recorded any messages.
    #[must_use]
    pub fn has_messages(&self) -> bool {
        !self.messages.rows.is_empty()
    }

    /// Whether a message is exported.
    #[must_use]
    pub fn has_message(&self, row: &Row) -> bool {
        self.window.contains(&row.sent)
    }

    /// The messages that were sent in the window.
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        (self.messages.rows.iter()).filter(|row| self.has_message(row))
    }

    /// The operations that were invoked in the window.
    pub fn operations(&self) -> impl Iterator<Item = &StoredOperation> {
        (self.operations.all.iter()).filter(|one| self.window.contains(&one.invoked))
    }

    /// The faults that began and lasted into the window, with the time they lasted.
    pub fn faults(&self) -> impl Iterator<Item = (&FaultRecord, Range<Nanos>)> {
        let end = self.end();
        self.faults.iter().filter_map(move |fault| {
            let began = fault.began?.nanos();
            let ended = fault.ended.map_or(end, Time::nanos).max(began);
            let inside = began < self.window.end && ended >= self.window.start;
            inside.then_some((fault, began..ended))
        })
    }

    /// When the run ended; of one that did not, the last that is known of it.
    #[must_use]
    pub fn end(&self) -> Nanos {
        let of_faults = |fault: &FaultRecord| fault.ended.or(fault.began).map_or(0, Time::nanos);
        let last = self.archive.end(&self.operations, &self.messages);
        self.faults.iter().map(of_faults).fold(last, Nanos::max)
    }
}
