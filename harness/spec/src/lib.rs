//! [`RunSpec`], the specification of one run.
//!
//! ```text
//!   flags ───┐                  ┌─► plan and run (the `swelkie` crate)
//!   suite ───┼─ or ─► RunSpec ──┼─► results.json ─► shrink, replay, reports
//!   builder ─┘                  └─► reproduce command (output only)
//! ```
//!
//! Each option is defined once. Its [`Key`] names it on the command line, in suite files and in
//! `results.json`, all of which share one syntax for values.
//!
//! This crate is separate from `swelkie`, which re-exports it, because stored runs and reports
//! contain a specification.

#![forbid(unsafe_code)]

mod arguments;
mod builder;
mod defaults;
mod error;
mod input;
mod layers;
mod options;
pub mod parse;
mod roles;
mod schedule;
mod serialization;
mod syntax;
#[cfg(test)]
mod tests;
mod unused;
mod values;

pub use builder::RunSpecBuilder;
pub use error::UsageError;
pub use input::InputFile;
pub use options::{Key, RunSpec};
pub use serialization::{RawValue, strip_context};
pub use syntax::{Form, InvalidValue, Shorthand};
pub use values::{
    Concurrency, Faults, Keep, LatencyDistribution, ModelName, NodeList, NodePath, Role,
    TopologyChoice, TraceFormat, Variable,
};
