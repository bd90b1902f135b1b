//! The built-in nodes other than the dissemination [strategies](crate::strategies).
//!
//! | module | workloads | design |
//! |---|---|---|
//! | [`echo`] | echo | returns the request's payload |
//! | [`unique_ids`] | unique-ids | node id, random incarnation id and counter |
//! | [`counter`] | g-counter, pn-counter | counter CRDTs |
//! | [`kafka`] | kafka | logs in `lin-kv`, appended by compare-and-set |
//! | [`transactions`] | txn-list-append, txn-rw-register | compare-and-set of one `lin-kv` value |
//! | [`table`] | bank, queue | compare-and-set of one `lin-kv` value |
//! | `shared_file` | broadcast, g-set | one locked file; the only node that does its own I/O |
//! | [`proxy`] | lin-kv | forwards requests to the `lin-kv` service |
//! | [`raft`] | lin-kv | Raft consensus |
//! | [`circulate`] | echo | a load generator for benchmarks |
//! | [`buggy`] | various | one seeded bug each, for testing the checkers |
//!
//! [`registers`] is the key-value state machine that [`raft`] replicates.

pub(crate) mod buggy;
pub(crate) mod circulate;
pub(crate) mod counter;
pub(crate) mod echo;
pub(crate) mod kafka;
pub(crate) mod proxy;
pub(crate) mod raft;
pub(crate) mod registers;
pub(crate) mod shared_file;
pub(crate) mod table;
pub(crate) mod transactions;
pub(crate) mod unique_ids;
