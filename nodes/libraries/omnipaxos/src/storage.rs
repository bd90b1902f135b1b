//! The library's storage: its state in memory, and a file with one line for each batch of changes.
//!
//! The node neither compacts nor reconfigures its log, so those operations do nothing.

use std::cell::RefCell;
use std::fs::{self, File};
use std::io::Write as _;
use std::rc::Rc;

use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::{NoSnapshot, StopSign, Storage, StorageOp, StorageResult};
use serde::{Deserialize, Serialize};

use crate::{Command, Result};

const PATH: &str = "journal";

#[derive(Clone, Serialize, Deserialize)]
enum Change {
    /// Replaces the log from this index on.
    Entries(usize, Vec<Command>),
    Promise(Ballot),
    AcceptedRound(Ballot),
    DecidedIndex(usize),
}

#[derive(Default)]
struct State {
    log: Vec<Command>,
    promise: Option<Ballot>,
    accepted_round: Option<Ballot>,
    decided_index: usize,
    /// The changes that are not in the file yet.
    unwritten: Vec<Change>,
}

impl State {
    fn apply(&mut self, change: Change) {
        match change {
            Change::Entries(start, entries) => {
                self.log.truncate(start);
                self.log.extend(entries);
            }
            Change::Promise(ballot) => self.promise = Some(ballot),
            Change::AcceptedRound(ballot) => self.accepted_round = Some(ballot),
            Change::DecidedIndex(index) => self.decided_index = index,
        }
    }
}

/// A handle to the storage. The library owns one, and the node syncs through another.
#[derive(Clone)]
pub struct Journal {
    state: Rc<RefCell<State>>,
    file: Rc<File>,
}

impl Journal {
    pub fn open() -> Result<Journal> {
        let file = File::options().create(true).append(true).open(PATH)?;
        file.sync_all()?;
        File::open(".")?.sync_all()?;

        let mut state = State::default();
        for line in fs::read_to_string(PATH)?.lines() {
            // A power failure can tear a line, which was then never acted on.
            for change in serde_json::from_str::<Vec<Change>>(line).unwrap_or_default() {
                state.apply(change);
            }
        }
        Ok(Journal {
            state: Rc::new(RefCell::new(state)),
            file: Rc::new(file),
        })
    }

    /// Makes all changes durable at once. The node must call this before it sends anything.
    pub fn sync(&self) -> Result<()> {
        let changes = std::mem::take(&mut self.state.borrow_mut().unwritten);
        if !changes.is_empty() {
            // The first newline ends a torn line.
            let line = format!("\n{}\n", serde_json::to_string(&changes)?);
            (&*self.file).write_all(line.as_bytes())?;
            self.file.sync_data()?;
        }
        Ok(())
    }

    fn record(&self, change: Change) -> StorageResult<()> {
        let mut state = self.state.borrow_mut();
        state.unwritten.push(change.clone());
        state.apply(change);
        Ok(())
    }
}

impl Storage<Command> for Journal {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Command>>) -> StorageResult<()> {
        for operation in operations {
            match operation {
                StorageOp::AppendEntry(entry) => self.append_entry(entry)?,
                StorageOp::AppendEntries(entries) => self.append_entries(entries)?,
                StorageOp::AppendOnPrefix(start, entries) => {
                    self.append_on_prefix(start, entries)?;
                }
                StorageOp::SetPromise(ballot) => self.set_promise(ballot)?,
                StorageOp::SetDecidedIndex(index) => self.set_decided_idx(index)?,
                StorageOp::SetAcceptedRound(ballot) => self.set_accepted_round(ballot)?,
                _ => {}
            }
        }
        Ok(())
    }

    fn append_entry(&mut self, entry: Command) -> StorageResult<()> {
        self.append_entries(vec![entry])
    }

    fn append_entries(&mut self, entries: Vec<Command>) -> StorageResult<()> {
        self.append_on_prefix(self.get_log_len()?, entries)
    }

    fn append_on_prefix(&mut self, start: usize, entries: Vec<Command>) -> StorageResult<()> {
        self.record(Change::Entries(start, entries))
    }

    fn get_entries(&self, start: usize, end: usize) -> StorageResult<Vec<Command>> {
        let state = self.state.borrow();
        Ok(state.log.get(start..end).unwrap_or_default().to_vec())
    }

    fn get_suffix(&self, start: usize) -> StorageResult<Vec<Command>> {
        self.get_entries(start, self.get_log_len()?)
    }

    fn get_log_len(&self) -> StorageResult<usize> {
        Ok(self.state.borrow().log.len())
    }

    fn set_promise(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.record(Change::Promise(ballot))
    }

    fn get_promise(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.state.borrow().promise)
    }

    fn set_accepted_round(&mut self, ballot: Ballot) -> StorageResult<()> {
        self.record(Change::AcceptedRound(ballot))
    }

    fn get_accepted_round(&self) -> StorageResult<Option<Ballot>> {
        Ok(self.state.borrow().accepted_round)
    }

    fn set_decided_idx(&mut self, index: usize) -> StorageResult<()> {
        self.record(Change::DecidedIndex(index))
    }

    fn get_decided_idx(&self) -> StorageResult<usize> {
        Ok(self.state.borrow().decided_index)
    }

    fn set_stopsign(&mut self, _: Option<StopSign>) -> StorageResult<()> {
        Ok(())
    }

    fn get_stopsign(&self) -> StorageResult<Option<StopSign>> {
        Ok(None)
    }

    fn trim(&mut self, _: usize) -> StorageResult<()> {
        Ok(())
    }

    fn set_compacted_idx(&mut self, _: usize) -> StorageResult<()> {
        Ok(())
    }

    fn get_compacted_idx(&self) -> StorageResult<usize> {
        Ok(0)
    }

    fn set_snapshot(&mut self, _: Option<NoSnapshot>) -> StorageResult<()> {
        Ok(())
    }

    fn get_snapshot(&self) -> StorageResult<Option<NoSnapshot>> {
        Ok(None)
    }
}
