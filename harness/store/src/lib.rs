//! Storage, checking and analysis of Swelkie test runs.
//!
//! - [`store`] writes a run's files, and [`archive`] reads them back. No other crate parses these
//!   files. [`regular_file`] opens them without blocking on a FIFO that a node left in their place.
//! - [`journal`] parses the message journal, `messages.jsonl`.
//! - [`check`] turns a finished run into a verdict, and [`report`] defines `results.json`.
//! - [`propagation`] traces the paths of values, and [`causes`] groups anomalies by root cause.
//! - [`histories`] checks histories recorded by Swelkie, Jepsen or other tools.
//!
//! This crate neither runs nodes nor renders reports.
//!
//! # Examples
//!
//! Check a recorded history:
//!
//! ```
//! use swelkie_checkers::Validity;
//! use swelkie_store::{check, histories};
//! use swelkie_workloads::registry::{self, Options};
//!
//! let history = r#"
//!     {"process":0,"type":"invoke","f":"broadcast","value":7,"node":"n0"}
//!     {"process":0,"type":"ok","f":"broadcast","value":7}
//!     {"process":0,"type":"invoke","f":"read","value":null,"node":"n0","final":true}
//!     {"process":0,"type":"ok","f":"read","value":[7]}
//!     {"process":1,"type":"invoke","f":"read","value":null,"node":"n1","final":true}
//!     {"process":1,"type":"ok","f":"read","value":[7]}
//! "#;
//! let workload = registry::build("broadcast", &Options::default())?;
//! let verdict = histories::check(&mut history.as_bytes(), &*workload)?;
//!
//! assert_eq!(verdict.validity, Validity::Valid);
//! assert_eq!(
//!     check::headline(workload.name(), &verdict),
//!     "the only acknowledged value reached both nodes"
//! );
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod archive;
mod catalog;
pub mod causes;
pub mod check;
pub mod histories;
pub mod journal;
pub mod propagation;
pub mod regular_file;
pub mod report;
pub mod store;

pub use catalog::metric_catalog;
