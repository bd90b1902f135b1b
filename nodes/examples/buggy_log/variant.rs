//! The correct variant and the seeded bugs.

use serde::Deserialize;

/// The correct implementation, or an implementation with exactly one bug.
///
/// The documentation of each bug describes a scenario in which clients observe the bug.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Variant {
    Correct,

    // Reconfiguration.
    /// Takes over although it is not in sync. A backup is cut off, misses committed entries, and
    /// then replaces the primary (Kingsbury, "Jepsen: Kafka", 2013).
    UncleanElection,
    /// Stops waiting for a silent backup before `lin-kv` has confirmed its removal. An isolated
    /// primary commits entries alone, while that backup takes over.
    EarlyShrink,
    /// Declares a backup in sync as soon as it replies. The primary fails before the backup has
    /// caught up, and the backup takes over (compare KAFKA-7128).
    EarlyRejoin,
    /// Truncates its log to its commit index when it learns of a new primary. That primary fails
    /// before it has sent the committed entries again, and the backup takes over (KIP-101).
    TruncateToCommit,
    /// Sends each `cas` only once. Messages to or from `lin-kv` are lost during a failover, and
    /// every candidate waits forever. This bug affects only liveness.
    NoCasRetry,

    // Snapshots.
    /// Compacts its log before it stores the snapshot. The primary is killed between the two
    /// steps, and resumes from its previous snapshot.
    LogBeforeSnapshot,
    /// Labels a stored snapshot with the end of its log instead of the last applied entry. A node
    /// takes a snapshot while entries are uncommitted, restarts, and skips those entries.
    SnapshotAhead,
    /// Omits the client sessions from snapshots. A node restores a snapshot, and then applies a
    /// retry of a request that the snapshot contains (section 6.3 of Ongaro's dissertation).
    SnapshotWithoutSessions,
}
