//! Tests that run processes in real time.

mod bad_nodes;
mod ci;
mod custom_checkers;
mod driver;
mod runs;
mod shutdown_logs;
mod special_files;
