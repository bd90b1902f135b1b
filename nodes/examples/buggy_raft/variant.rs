//! The correct variants and the seeded bugs.

use serde::Deserialize;

/// A correct implementation, or an implementation with exactly one bug.
///
/// The documentation of each bug describes a scenario in which clients observe the bug. The
/// `buggy_raft` tests of the `swelkie` package run these scenarios.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Variant {
    /// Correct. Reads go through the log.
    LogReads,
    /// Correct. Reads use a read index (section 6.4 of Ongaro's dissertation).
    ReadIndex,
    /// Correct. Like `log-reads`, and an operator can add or remove one node at a time (chapter 4)
    /// and compact a node's log (chapter 5). A new member counts at once, without first catching up.
    Membership,

    // Elections.
    /// As a follower, votes for several candidates in one term. Two candidates both win, and commit
    /// different entries with the same index and term.
    DoubleVote,
    /// Votes without comparing logs. A node that missed committed entries wins an election.
    NoLogCheck,
    /// Compares logs by length only. An isolated leader accumulates uncommitted entries, and wins a
    /// later election with them.
    LongestLog,
    /// Counts vote replies instead of voters. With five nodes, a candidate in a minority of two
    /// receives one vote twice, and overwrites committed entries after the partition heals.
    DuplicateVotes,

    // Persistence.
    /// Does not restore its vote. A voter restarts during an election, and votes again.
    VolatileVote,
    /// Does not restore its term. A restarted node lets a deposed leader commit entries.
    VolatileTerm,
    /// Does not sync appended entries. A majority loses power.
    NoFsync,
    /// Sends messages before it stores its state. A follower is killed after it acknowledges an
    /// entry, and then elects a node that lacks the entry.
    AckBeforeStore,
    /// Rewrites its state file in place. A node that is killed after the truncation loses its log,
    /// and then elects a node that lacks committed entries.
    RewriteInPlace,
    /// Does not sync the directory after it replaces its state file. A voter loses power during an
    /// election, and votes again.
    NoDirSync,
    /// Does not verify the checksums of its records. A flipped bit changes a key or a value, which
    /// the node serves once it is the leader.
    NoChecksum,
    /// Takes any damaged record for the torn end of its log, and drops it and all later ones. It then
    /// votes for a node that lacks committed entries.
    DropAfterDamage,

    // Log matching.
    /// Does not compare the term of the previous entry. A deposed leader misses two elections,
    /// and then keeps and applies its uncommitted entries.
    NoPrevTerm,
    /// Truncates its log on every `append_entries`, even without a conflict. A delayed request
    /// removes acknowledged entries just before the leader fails.
    AlwaysTruncate,
    /// Does not lower its count of stored entries when it truncates its log. A deposed leader then
    /// reports too many. Clients cannot see that, so this variant has an assertion at EOF.
    StaleCount,

    // Commit rules.
    /// Commits entries of earlier terms by counting replicas. A later leader overwrites them, as in
    /// Figure 8 of the Raft paper.
    #[serde(rename = "figure-8")]
    Figure8,
    /// Commits entries that are one replica short of a majority. The leader is in a minority.
    MinorityCommit,
    /// Limits a follower's commit index by its log length instead of the last matched entry. A
    /// deposed leader misses two elections, and then applies its uncommitted entries.
    CommitUnmatched,
    /// Commits only entries that every follower has stored. That is safe, but nothing commits while
    /// one node is cut off, which only `--availability majority` rejects.
    UnanimousCommit,

    // Stale and duplicated messages.
    /// Counts votes from earlier terms. A delayed vote elects a node that lacks committed entries.
    StaleVote,
    /// Accepts `append_entries` from earlier terms. A delayed request of a deposed leader replaces
    /// committed entries just before the current leader fails.
    StaleAppend,
    /// Treats a reply as an acknowledgment of the whole log, including entries that were appended
    /// after the request. These entries are lost in flight, and the leader fails.
    AckWholeLog,
    /// Answers a client when any entry is applied at the index of its request. The leader is
    /// deposed, and its entry is replaced before the client times out.
    ReplyByIndex,
    /// Does not deduplicate requests. A duplicate of a forwarded write undoes a later write.
    NoDedup,

    // Reads and leases.
    /// Reads without confirming its leadership. An isolated leader returns stale values.
    LocalReads,
    /// Uses a read index without first committing an entry of its own term. A new leader does not
    /// know yet that the last write was committed.
    EarlyReadIndex,
    /// Starts a lease when a reply arrives instead of when the request was sent. Delayed replies
    /// renew the lease of a deposed leader.
    LeaseFromReply,
    /// Measures leases with the wall clock. The clock of an isolated leader steps back.
    WallClockLease,

    // Membership changes and snapshots.
    /// Starts a change of membership before the previous change is committed. A leader that is cut
    /// off with two spares adds both, and commits entries without the other members.
    OverlappingChanges,
    /// Omits the configuration from snapshots. A node compacts its log after the cluster has grown
    /// from three nodes to five, and then takes two of the first three for a majority.
    SnapshotWithoutMembers,
}

impl Variant {
    /// Returns `true` if reads are log entries.
    pub(crate) fn logs_reads(self) -> bool {
        let reads_state = matches!(
            self,
            Self::ReadIndex | Self::LocalReads | Self::EarlyReadIndex
        );
        !reads_state && !self.uses_leases()
    }

    /// Returns `true` if the node supports changes of membership and compaction.
    pub(crate) fn has_operator(self) -> bool {
        matches!(
            self,
            Self::Membership | Self::OverlappingChanges | Self::SnapshotWithoutMembers
        )
    }

    /// Returns `true` if a leader with a lease reads without contacting its followers.
    pub(crate) fn uses_leases(self) -> bool {
        matches!(self, Self::LeaseFromReply | Self::WallClockLease)
    }
}
