//! All integration tests, in one binary so that they link once and run in parallel.
//!
//! To run one module, pass its name: `cargo test -p swelkie --test main storms`.

mod bad_nodes;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod buggy_raft;
mod causes;
mod ci;
mod client_programs;
mod command_line;
mod common;
mod compare;
mod corners;
mod counterexamples;
mod coverage;
mod custom_checkers;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod disk;
mod exports;
mod glomers;
mod guide;
mod hierarchy;
mod histories;
mod inputs;
mod invariants;
mod kafka;
mod lab;
mod limits;
mod live;
mod live_runs;
mod logging;
mod node_assertions;
mod perfetto_command;
mod process_faults;
mod propagation;
mod recipes;
mod registers;
mod reports;
mod schedules;
mod serve;
mod show;
mod shrink;
mod simulation;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod simulator_limits;
mod spelling;
mod storms;
mod strategies;
mod suites;
mod swarm;
mod thresholds;
mod traces;
mod transactions;
mod triggers;
mod unresponsive;
mod virtual_time;
