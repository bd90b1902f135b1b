//! The variants of the `buggy_raft` example.

use std::path::PathBuf;
use std::sync::LazyLock;

/// The variants with fixed members and without a bug.
pub(crate) const CORRECT: [&str; 2] = ["log-reads", "read-index"];

/// Each safety bug with fixed members, and the schedule under `tests/raft_schedules` that exposes
/// it. Bugs without a schedule need a kill between two system calls, or damage to a certain byte.
pub(crate) const BUGS: [(&str, Option<&str>); 26] = [
    ("double-vote", Some("two-candidates")),
    ("no-log-check", Some("lagging-follower")),
    ("longest-log", Some("long-stale-log")),
    ("duplicate-votes", Some("duplicating-minority")),
    ("volatile-vote", Some("two-candidates")),
    ("volatile-term", Some("restarted-follower")),
    ("no-fsync", Some("lagging-follower")),
    ("ack-before-store", None),
    ("rewrite-in-place", None),
    ("no-dir-sync", Some("two-candidates")),
    ("no-checksum", None),
    ("drop-after-damage", Some("corrupted-follower")),
    ("no-prev-term", Some("missed-elections")),
    ("always-truncate", Some("reordered-appends")),
    ("figure-8", Some("figure-8")),
    ("minority-commit", Some("isolated-leader")),
    ("commit-unmatched", Some("missed-elections")),
    ("stale-vote", Some("delayed-vote")),
    ("stale-append", Some("delayed-appends")),
    ("ack-whole-log", Some("lost-appends")),
    ("reply-by-index", Some("isolated-leader")),
    ("no-dedup", Some("late-duplicates")),
    ("local-reads", Some("isolated-leader")),
    ("early-read-index", Some("cluster-restart")),
    ("lease-from-reply", Some("delayed-replies")),
    ("wall-clock-lease", Some("clock-step")),
];

/// The anomalies that show that a history is not linearizable, as opposed to a lack of progress.
pub(crate) const SAFETY_VIOLATIONS: [&str; 2] = ["not-linearizable", "wrongly-rejected"];

/// The path of the executable, which `cargo test --workspace` builds with the other examples.
pub(crate) static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| super::example("buggy_raft"));
