//! Verdicts and explanations for Swelkie test runs.
//!
//! - [`check`] turns a finished run into its overall verdict.
//! - [`remarks`] decides which warnings and suggestions accompany the verdict.
//! - [`causes`] groups anomalies by root cause.
//! - [`propagation`] traces the paths of values through the message journal.
//! - [`histories`] checks histories recorded by Swelkie, Jepsen or other tools.
//! - [`warnings`] groups the warnings of many runs.
//!
//! This crate neither runs nodes nor renders reports. It reads files only through
//! [`swelkie_store`].
//!
//! # Examples
//!
//! Check a recorded history:
//!
//! ```
//! use swelkie_checkers::Validity;
//! use swelkie_analysis::{check, histories};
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

#![forbid(unsafe_code)]

pub mod causes;
pub mod check;
mod faults;
pub mod histories;
pub mod propagation;
pub mod remarks;
pub mod warnings;
