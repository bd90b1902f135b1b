//! A run read back from its directory: what pages, exports and the terminal show.
//!
//! ```text
//!   results.json   ─► Archive::report       the verdict, its evidence, the figures
//!   history.jsonl  ─► Archive::operations   what clients did
//!   messages.jsonl ─► Archive::messages     every message, a row each
//!                     Archive::propagation  which way elements went
//! ```
//!
//! A run that is in progress, or was killed, is read as far as it got: a torn last line is
//! passed over, and the report says how the run stands.
//! Nothing here changes what it reads.

mod bodies;
mod faults;
mod line;
mod messages;
mod operations;
mod runs;

use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};

use rustix::fs::FlockOperation;
use swelkie_checkers::{History, Nanos, NodeRecord, Validity, logs};
use swelkie_engine::{FaultRecord, services};
use swelkie_workloads::registry;

use crate::histories;
use crate::propagation::{Follow, Propagation, Question};
use crate::report::Report;

pub use bodies::Bodies;
pub use line::HistoryLine;
pub use messages::{LeftOut, MessageOutcome, Messages, NONE, Role, Row, Window};
pub use operations::{Completion, Operations, StoredOperation};
pub use runs::{RunState, StoredRun, names};

/// The directory of a run.
#[derive(Clone, Debug)]
pub struct Archive {
    /// Where it is.
    pub directory: PathBuf,
    /// What came of the run.
    pub report: Report,
    /// How it stood when it was opened.
    pub state: RunState,
}

/// An error from [`Archive::open`].
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}: {reason}", path.display())]
pub struct Error {
    /// The path of the run's `results.json`.
    pub path: PathBuf,
    /// What is wrong and what was expected.
    pub reason: String,
}

impl Archive {
    /// Opens the directory of a run; `store/latest` will do.
    ///
    /// # Errors
    /// If there is no run in it, or one of a newer version.
    pub fn open(directory: &Path) -> Result<Archive, Error> {
        let path = directory.join("results.json");
        let fail = |reason| Error {
            path: path.clone(),
            reason,
        };
        let json = fs::read(&path).map_err(|error| {
            fail(format!(
                "{error}; expected the directory of a run, such as store/latest (`swelkie show --list` lists them)"
            ))
        })?;
        let report = Report::from_json(&json)
            .map_err(|error| fail(format!("this is no report of a run: {error}")))?;
        // Links are resolved now: the run stays the same when `latest` moves on.
        let directory = fs::canonicalize(directory).map_err(|error| fail(error.to_string()))?;
        Ok(Archive::new(directory, report))
    }

    /// A run whose report was read.
    #[must_use]
    pub fn new(directory: PathBuf, mut report: Report) -> Archive {
        let state = match (report.exit_status, report.validity) {
            _ if !report.is_over() && is_locked(&directory) => RunState::InProgress,
            _ if !report.is_over() => RunState::Killed,
            (254, _) => RunState::NotRun,
            (_, Validity::Valid) => RunState::Valid,
            (_, Validity::Invalid) => RunState::Invalid,
            (_, Validity::Unknown) => RunState::Unknown,
        };
        let headline = match state {
            RunState::InProgress => "the run is not over yet",
            RunState::Killed => "Swelkie was killed before the run was over",
            _ => &report.headline,
        };
        report.headline = headline.to_owned();
        Archive {
            directory,
            report,
            state,
        }
    }

    /// Its faults. Of a run that never ended, what its history tells: no places.
    ///
    /// # Errors
    /// What reading gives.
    pub fn faults(&self) -> io::Result<Vec<FaultRecord>> {
        if self.report.is_over() {
            return Ok(self.report.faults.clone());
        }
        match fs::read(self.directory.join("history.jsonl")) {
            Ok(history) => Ok(faults::of_history(&history)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// Of a run with logs the [lag](logs::lags) of each send; none of others, or if its history is torn.
    #[must_use]
    pub fn lags(&self) -> Option<Vec<(usize, Option<Nanos>)>> {
        self.report.figures.get("kafka.sent")?;
        let workload = registry::build(&self.report.plan.workload, &Default::default()).ok()?;
        let text = fs::read(self.directory.join("history.jsonl")).ok()?;
        Some(logs::lags(&histories::read(&mut &*text, &*workload).ok()?))
    }

    /// What clients did. Empty for a run that kept no history.
    ///
    /// # Errors
    /// What reading gives.
    pub fn operations(&self) -> io::Result<Operations> {
        match fs::read(self.directory.join("history.jsonl")) {
            Ok(text) => Ok(Operations::read(text)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Operations::default()),
            Err(error) => Err(error),
        }
    }

    /// The messages of a part of the run. None for a run that kept none.
    ///
    /// # Errors
    /// What reading gives.
    pub fn messages(&self, window: &Window) -> io::Result<Messages> {
        let nodes = &self.report.plan.nodes;
        match File::open(self.directory.join("messages.jsonl")) {
            Ok(file) => Messages::read(file, nodes, window),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Messages::none(nodes)),
            Err(error) => Err(error),
        }
    }

    /// When the run ended, or the last that was seen of one that did not come to its end.
    #[must_use]
    pub fn end(&self, operations: &Operations, messages: &Messages) -> Nanos {
        let operations = operations.all.iter();
        let operations = operations.map(|one| one.completed.unwrap_or(one.invoked));
        let messages = messages.rows.iter();
        let messages = messages.map(|row| row.ended.unwrap_or(row.sent));
        let over = self.report.milestones.end.nanos();
        operations.chain(messages).fold(over, Nanos::max)
    }

    /// Which way elements went; `limit` is how many bytes of messages are read at most.
    ///
    /// # Errors
    /// What reading gives, a run without messages included.
    pub fn propagation(
        &self,
        operations: &Operations,
        follow: Follow,
        limit: u64,
    ) -> io::Result<Propagation> {
        let history = self.history(operations);
        let services = services::all();
        let services: Vec<&str> = services.iter().map(|service| service.name()).collect();
        let question = Question {
            history: &history,
            services: &services,
            builtin: self.report.plan.builtin,
            follow,
            limit,
        };
        let path = self.directory.join("messages.jsonl");
        Propagation::read(&question, &|| {
            let file = File::open(&path)?;
            Ok(Box::new(BufReader::with_capacity(1 << 18, file)))
        })
    }

    /// The history as [`Propagation`] needs it: nodes, and the elements that were added.
    /// What reads showed is not in it, so it is none to be judged.
    #[must_use]
    pub fn history(&self, operations: &Operations) -> History {
        let node = |name: &String| NodeRecord {
            name: name.clone(),
            judged: true,
            served: 0,
        };
        let mut history = History {
            nodes: self.report.plan.nodes.iter().map(node).collect(),
            ..History::default()
        };
        operations.adds_to(&mut history);
        history
    }
}

/// Whether somebody writes the run's files: see [`store`](crate::store).
fn is_locked(directory: &Path) -> bool {
    File::open(directory.join("history.jsonl")).is_ok_and(|history| {
        let locked = rustix::fs::flock(&history, FlockOperation::NonBlockingLockShared);
        locked == Err(rustix::io::Errno::WOULDBLOCK)
    })
}
