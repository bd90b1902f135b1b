//! Fault schedules, which inject faults at chosen times.
//!
//! A schedule has the syntax of the file that `swelkie test --faults` reads. For random faults, use
//! [`nemesis`](crate::RunSpecBuilder::nemesis) instead.
//!
//! ```
//! use swelkie::{RunSpec, faults};
//!
//! let schedule = faults::parse(
//!     "isolate-n0",
//!     r#"
//!     [[fault]]
//!     kind = "partition"
//!     targets = "n0"
//!     at = "5s"
//!     for = "10s"
//!     "#,
//! )?;
//! let spec = RunSpec::builder("broadcast").builtin("flood-retry").sim(true).faults(schedule);
//! swelkie::run(&spec.no_store().build())?.assert_valid();
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub use swelkie_faults::{ScheduleSpec, parse};
pub use swelkie_protocol::diagnostic::Diagnostic;
