//! The correct variant and the seeded bugs.

use serde::Deserialize;

/// The correct implementation, or an implementation with exactly one bug.
///
/// The documentation of each bug describes a scenario in which clients observe the bug.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Variant {
    Correct,

    // Proposers.
    /// Continues from the last promise that arrives, instead of the one with the highest accepted
    /// ballot. That promise comes from an acceptor that missed a write.
    LastPromise,
    /// Does not break ties between ballots by node. Two proposers choose the same ballot at the
    /// same time, and both succeed.
    TiedBallots,
    /// Counts promises for earlier ballots. A delayed promise hides a write that its acceptor has
    /// accepted since.
    StalePromise,
    /// Applies its requests again after a rejected `accept`. A competing proposer has adopted the
    /// first attempt, so a write takes effect twice, or a successful `cas` is reported as failed
    /// (CASSANDRA-6013).
    BlindRetry,
    /// Skips `accept` if its requests change nothing. A read returns a write that only a minority
    /// has accepted, and a later read misses that write (CASSANDRA-12126).
    NoWriteBack,

    // Acceptors.
    /// Does not raise its promise when it accepts, as in a literal reading of "Paxos Made Simple".
    /// An acceptor misses a `prepare`, accepts its ballot, and then accepts a delayed, lower one.
    AcceptKeepsPromise,
    /// Stores only what it accepts. An acceptor restarts after a promise, and then accepts a lower
    /// ballot.
    VolatilePromise,
}
