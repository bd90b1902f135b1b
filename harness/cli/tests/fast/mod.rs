//! Tests that finish quickly, because they mostly simulate built-in nodes or read stored runs.

mod ci_formats;
mod command_line;
mod corners;
mod counterexamples;
mod coverage;
mod early_stop;
mod foreign_runs;
mod histories;
mod inputs;
mod limits;
mod logging;
mod maelstrom;
mod new;
mod outputs;
mod propagation;
mod releases;
mod reports;
mod requested;
mod schedules;
mod serve;
mod show;
mod simulation;
mod spelling;
mod suites;
mod traces;
mod triggers;
