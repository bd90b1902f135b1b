//! The files of a Swelkie test run.
//!
//! - [`store`] writes a run's files, and [`archive`] reads them back. No other crate parses these
//!   files. [`regular_file`] opens them without blocking on a FIFO that a node left in their place.
//! - [`output`] writes files at paths where the user may already have something.
//! - [`journal`] reads the message journal, `messages.jsonl`.
//! - [`timeline`] merges all records of a run into one ordered stream of events.
//! - [`report`] defines `results.json`, and [`baseline`] the changes since an earlier result.
//!
//! This crate does not run nodes, judge runs or render reports.

#![forbid(unsafe_code)]

pub mod archive;
pub mod baseline;
mod catalog;
mod cause;
pub mod checker;
pub mod embedded;
mod exit_status;
pub mod import;
pub mod journal;
mod layout;
mod migration;
mod offset_mistake;
pub mod output;
pub mod paths;
pub mod regular_file;
pub mod report;
mod run;
pub mod sparse;
pub mod store;
pub mod timeline;
mod tree;
mod warning;

pub use catalog::{
    BYTES_PER_OPERATION, MESSAGES_PER_OPERATION, NEVER_ANSWERING, REFUSED, metric_catalog,
};
pub use exit_status::ExitStatus;
pub use run::{RunError, Watcher};
