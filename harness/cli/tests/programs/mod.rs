//! Tests with the node programs under `tests/nodes`. Most of them need the tracer.

mod buggy_protocols;
mod buggy_raft;
mod causes;
mod client_programs;
mod disk;
mod disk_errors;
mod file_metadata;
mod gdb;
mod glomers;
mod hierarchy;
mod kafka;
mod node_assertions;
mod process_faults;
mod progress;
mod recipes;
mod registers;
mod replay;
mod simulator_limits;
mod sockets;
mod stacks;
mod storms;
mod timeline;
mod transactions;
mod unmodeled;
mod unresponsive;
mod virtual_time;
