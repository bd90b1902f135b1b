//! The variants of the `buggy_raft` example. Shared by tests and benchmarks.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use serde_json::Value;

/// The variants without a bug.
pub(crate) const CORRECT: [&str; 2] = ["log-reads", "read-index"];

/// Each bug, and the schedule under `tests/raft_schedules` that exposes it. Bugs without a schedule
/// need a kill between two system calls.
pub(crate) const BUGS: [(&str, Option<&str>); 24] = [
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

/// The path of the executable. Cargo does not build examples for a single test or benchmark, so
/// the first use builds it.
pub(crate) static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
    let output = Command::new(env!("CARGO"))
        .args(["build", "--quiet", "--workspace", "--example=buggy_raft"])
        .arg("--message-format=json-render-diagnostics")
        .args((!cfg!(debug_assertions)).then_some("--release"))
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .stderr(Stdio::inherit())
        .output()
        .expect("failed to start cargo");
    serde_json::Deserializer::from_slice(&output.stdout)
        .into_iter::<Value>()
        .find_map(|message| message.ok()?["executable"].as_str().map(PathBuf::from))
        .expect("failed to build buggy_raft")
});
