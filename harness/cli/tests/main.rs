//! All integration tests, in one binary so that they link once and run in parallel.
//!
//! To run one group or module, pass its name: `cargo test --workspace --test main fast::`.

mod common;
mod fast;
mod guide;
mod live;
mod programs;
mod search;
