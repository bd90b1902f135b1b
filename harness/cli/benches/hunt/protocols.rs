//! The nodes to hunt. The `variant.rs` of each example describes its bugs.

/// An example of the `swelkie-nodes` package, whose first argument selects a variant.
pub(crate) struct Protocol {
    pub(crate) example: &'static str,
    pub(crate) workload: &'static str,
    /// The variants in which a hunt must find nothing.
    pub(crate) correct: &'static [&'static str],
    pub(crate) bugs: &'static [&'static str],
}

pub(crate) const PROTOCOLS: &[Protocol] = &[
    Protocol {
        example: "buggy_raft",
        workload: "lin-kv",
        correct: &["log-reads", "read-index", "membership"],
        bugs: &[
            "double-vote",
            "no-log-check",
            "longest-log",
            "duplicate-votes",
            "volatile-vote",
            "volatile-term",
            "no-fsync",
            "ack-before-store",
            "rewrite-in-place",
            "no-dir-sync",
            "no-prev-term",
            "always-truncate",
            "stale-count",
            "figure-8",
            "minority-commit",
            "commit-unmatched",
            "stale-vote",
            "stale-append",
            "ack-whole-log",
            "reply-by-index",
            "no-dedup",
            "local-reads",
            "early-read-index",
            "lease-from-reply",
            "wall-clock-lease",
            "overlapping-changes",
            "snapshot-without-members",
        ],
    },
    Protocol {
        example: "buggy_paxos",
        workload: "lin-kv",
        correct: &["correct"],
        bugs: &[
            "last-promise",
            "tied-ballots",
            "stale-promise",
            "blind-retry",
            "no-write-back",
            "accept-keeps-promise",
            "volatile-promise",
        ],
    },
    Protocol {
        example: "buggy_log",
        workload: "kafka",
        correct: &["correct"],
        bugs: &[
            "unclean-election",
            "early-shrink",
            "early-rejoin",
            "truncate-to-commit",
            "no-cas-retry",
            "log-before-snapshot",
            "snapshot-ahead",
            "snapshot-without-sessions",
        ],
    },
];
