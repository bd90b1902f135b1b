//! The kinds of anomalies, of warnings, and of the errors that end an operation.
//!
//! Each kind has a stable name, which is its serialized and displayed form. Names also come from
//! outside, such as from a user's checker or an imported history, so the enums have a variant for
//! unknown names. Converting a known name always gives its own variant.

use std::cmp::Ordering;
use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use strum::VariantArray;

use crate::violation_kind::ViolationKind;

/// The name of a kind that has no variant of its own.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OtherKind(Box<str>);

/// Defines an enum of named kinds, with its conversions from and to names.
macro_rules! named_kinds {
    (
        $(#[$doc:meta])*
        pub enum $kinds:ident {
            $($(#[$variant_doc:meta])* $variant:ident = $name:literal,)*
            $(..$(#[$family_doc:meta])* $family:ident($family_type:ty),)*
        }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, Hash)]
        #[non_exhaustive]
        pub enum $kinds {
            $(
                #[doc = concat!("`", $name, "`:")]
                $(#[$variant_doc])*
                $variant,
            )*
            $($(#[$family_doc])* #[doc(hidden)] $family($family_type),)*
            /// Any other name.
            #[doc(hidden)]
            Other(OtherKind),
        }

        impl $kinds {
            /// Returns the name of the kind.
            #[must_use]
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $name,)*
                    $(Self::$family(kind) => kind.as_str(),)*
                    Self::Other(other) => &other.0,
                }
            }
        }

        impl From<&str> for $kinds {
            fn from(name: &str) -> Self {
                $(if let Some(kind) = <$family_type>::from_name(name) {
                    return Self::$family(kind);
                })*
                match name {
                    $($name => Self::$variant,)*
                    _ => Self::Other(OtherKind(name.into())),
                }
            }
        }

        impl From<String> for $kinds {
            fn from(name: String) -> Self {
                name.as_str().into()
            }
        }

        impl PartialEq<&str> for $kinds {
            fn eq(&self, name: &&str) -> bool {
                self.as_str() == *name
            }
        }

        /// Kinds are ordered by name.
        impl Ord for $kinds {
            fn cmp(&self, other: &Self) -> Ordering {
                self.as_str().cmp(other.as_str())
            }
        }

        impl PartialOrd for $kinds {
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl fmt::Display for $kinds {
            fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl Serialize for $kinds {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl<'de> Deserialize<'de> for $kinds {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer).map(Self::from)
            }
        }
    };
}

named_kinds! {
    /// The reason why an operation failed or is indeterminate, such as `key-does-not-exist`.
    ///
    /// An error reply is named after its code. Only the codes that affect a check have a variant.
    /// Compare other kinds with their names.
    pub enum CauseKind {
        /// no reply arrived in time, or the node replied with error 0.
        Timeout = "timeout",
        /// the node was down, or went down before it replied.
        NodeDown = "node-down",
        /// the reply could not be interpreted.
        MalformedReply = "malformed-reply",
        /// the node replied with error 10.
        NotSupported = "not-supported",
        /// the node replied with error 13. Maelstrom calls it `crash`, but nothing need have crashed.
        Indefinite = "error-13",
        /// the node replied with error 20.
        KeyDoesNotExist = "key-does-not-exist",
        /// the node replied with error 21.
        KeyAlreadyExists = "key-already-exists",
        /// the node replied with error 22.
        PreconditionFailed = "precondition-failed",
    }
}

named_kinds! {
    /// The kind of an [`Anomaly`](crate::Anomaly).
    ///
    /// A kind can be compared with its name, as in `kind == "lost"`. Only names are public for
    /// cycles such as `G1c`, for protocol violations, and for the findings of a user's checker.
    pub enum AnomalyKind {
        // Any workload.
        /// a read returned a value that had not been written.
        Unexpected = "unexpected",
        /// a read of a counter or a set omits what was known before it began.
        StaleRead = "stale-read",
        /// an operation could not be interpreted.
        Unreadable = "unreadable",
        /// the checker could neither prove nor refute the property.
        Undecided = "undecided",
        /// the run wrote nothing or read nothing.
        NoOperations = "no-operations",
        /// a kind of request never got a meaningful answer.
        NeverSucceeded = "never-succeeded",
        /// a node stopped answering.
        Unresponsive = "unresponsive",
        /// a node stopped answering one kind of request, which other nodes still serve.
        StoppedAnswering = "stopped-answering",
        /// too few operations succeeded, or none did while only a majority of the nodes worked.
        Unavailable = "unavailable",
        /// the final state of a node is unknown.
        NoFinalRead = "no-final-read",
        /// the cluster did not work again after the faults had healed.
        NoProgress = "no-progress",
        /// a condition on a metric does not hold, or the metric has no value.
        Assertion = "assertion",
        /// a node reported a failed assertion.
        NodeAssertion = "node-assertion",
        /// some assertions of the nodes could not be checked.
        UncheckedNodeAssertions = "unchecked-node-assertions",
        /// Go's race detector reported a data race in a node.
        DataRace = "data-race",

        // Echo, unique ids and counters.
        /// an echo reply differs from its request.
        Mismatch = "mismatch",
        /// an id was generated twice.
        DuplicateId = "duplicate-id",
        /// the final read of a counter is not a possible sum.
        WrongSum = "wrong-sum",
        /// a read of a counter is beyond what the adds so far can sum to.
        ImpossibleRead = "impossible-read",
        /// a counter has too many possible sums to check.
        TooManySums = "too-many-sums",

        // Sets.
        /// a known value is missing from a final read, or from the drain of a queue.
        Lost = "lost",
        /// an unacknowledged value or add is in some final reads, but not in all.
        Partial = "partial",
        /// a node returned a value and later omitted it.
        Vanished = "vanished",
        /// a value was read although its add definitely failed.
        FailedButVisible = "failed-but-visible",
        /// a read lists a value twice, a log holds it at several offsets, or a queue repeats it.
        Duplicate = "duplicate",
        /// a node returned a value that was meant only for other nodes.
        Leaked = "leaked",
        /// no read follows an acknowledged add.
        NeverRead = "never-read",

        // Logs.
        /// an acknowledged write is missing from later reads.
        LostWrite = "lost-write",
        /// an acknowledged value is not returned to consumers that poll for it.
        Unseen = "unseen",
        /// no consumer polled for an acknowledged value.
        NotPolled = "not-polled",
        /// several values share an offset.
        InconsistentOffsets = "inconsistent-offsets",
        /// a value does not follow one that the same process sent earlier.
        NonmonotonicSend = "nonmonotonic-send",
        /// a single poll goes backward.
        InternalNonmonotonicPoll = "int-nonmonotonic-poll",
        /// a single poll skips values.
        InternalPollSkip = "int-poll-skip",
        /// consecutive polls of a process go backward.
        NonmonotonicPoll = "nonmonotonic-poll",
        /// consecutive polls of a process skip values.
        PollSkip = "poll-skip",

        // Banks and queues.
        /// the balances of a read do not sum to the initial total.
        WrongTotal = "wrong-total",
        /// the final balances differ between nodes, or do not follow from the transfers.
        WrongBalances = "wrong-balances",
        /// a read returned a balance below zero.
        NegativeBalance = "negative-balance",
        /// the history may not show every item that a queue held.
        IncompleteDrain = "incomplete-drain",

        // Registers.
        /// no order of the operations on a key explains their results.
        NotLinearizable = "not-linearizable",
        /// a history is linearizable only without its rejected operations.
        WronglyRejected = "wrongly-rejected",

        // Transactions.
        /// a read observed a write that definitely failed (an aborted read).
        G1a = "G1a",
        /// a read observed a write that its transaction later replaced (an intermediate read).
        G1b = "G1b",
        /// a transaction contradicts its own writes.
        Internal = "internal",
        /// a transaction read its own later write.
        FutureRead = "future-read",
        /// a transaction read two versions of a key.
        NonRepeatableRead = "non-repeatable-read",
        /// a list contains an element twice.
        DuplicateElements = "duplicate-elements",
        /// of two reads of a list, neither is a prefix of the other.
        IncompatibleOrder = "incompatible-order",
        /// the order of a register's versions has a cycle.
        CyclicVersions = "cyclic-versions",
        /// a committed append follows an aborted one.
        DirtyUpdate = "dirty-update",
        /// several transactions read one version of a key and then wrote the key.
        LostUpdate = "lost-update",
        /// a transaction observed another, and then missed one of its writes.
        NonMonotonicView = "non-monotonic-view",
        /// a transaction observed only some writes of another.
        FracturedRead = "fractured-read",
        /// a transaction missed a write that precedes it through a chain of reads.
        CausalityViolation = "causality-violation",
        /// a causality violation that depends on process order.
        CausalityViolationProcess = "causality-violation-process",
        /// transactions observed concurrent writes in different orders.
        LongFork = "long-fork",
        /// a committed append is gone, although a read must contain it.
        LostAppend = "lost-append",
        /// an append was lost, although another append of its transaction was read.
        PartialCommit = "partial-commit",
        /// a value was written twice to one key, so reads do not identify their writer.
        AmbiguousWrite = "ambiguous-write",

        // The run as a whole.
        /// every node crashed.
        AllCrashed = "all-crashed",
        /// the nodes kept sending ever more messages.
        MessageStorm = "message-storm",
        /// the harness could not keep up with the nodes.
        Overload = "overload",
        /// a node needs something that the simulator does not model.
        SimulatorLimit = "simulator-limit",
        /// a client program failed.
        ClientFailed = "client-failed",
        /// the harness lost control of the nodes' processes.
        Orphaned = "orphaned",
        /// the run or its checker was interrupted.
        Interrupted = "interrupted",
        /// no checker or assertion examined the run.
        NothingChecked = "nothing-checked",
        /// a scheduled fault never started.
        FaultNeverFired = "fault-never-fired",
        /// a user's checker or model ended without a verdict.
        CheckerFailed = "checker-failed",
        /// a user's checker rejected the run without naming a kind.
        CheckerRejected = "checker-rejected",
        /// a user's checker could not decide, and named no kind.
        CheckerUndecided = "checker-undecided",

        ..
        /// A cycle of dependencies between transactions, such as `G1c` or `G2-item-realtime`.
        Cycle(CycleKind),
        ..
        /// A protocol violation of a node, such as `crashed`.
        Violation(ViolationKind),
    }
}

#[doc(hidden)]
impl From<ViolationKind> for AnomalyKind {
    fn from(kind: ViolationKind) -> AnomalyKind {
        AnomalyKind::Violation(kind)
    }
}

#[doc(hidden)]
impl AnomalyKind {
    /// Returns `true` if the kind means only that there was too little to check.
    #[must_use]
    pub fn is_unexercised(&self) -> bool {
        matches!(
            self,
            Self::NothingChecked
                | Self::NoOperations
                | Self::NeverSucceeded
                | Self::NeverRead
                | Self::NotPolled
        )
    }

    /// Returns `true` if the kind is a violation of safety that later operations can still
    /// disprove. For example, a later poll may return a write that earlier polls skipped, and an
    /// append that the latest read lacks may only be late.
    #[must_use]
    pub fn is_provisional(&self) -> bool {
        matches!(
            self,
            Self::LostWrite | Self::LostAppend | Self::PartialCommit
        )
    }

    /// Returns `true` if the kind means that acknowledged data is gone.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        matches!(
            self,
            Self::Lost | Self::LostWrite | Self::LostAppend | Self::PartialCommit
        )
    }

    /// Returns `true` if an anomaly of this kind may have been caused by a lost update in a service
    /// that the nodes use, such as `lin-kv`. The anomalies of registers are excluded, because their
    /// clients overwrite values on purpose.
    #[must_use]
    pub fn may_follow_lost_update(&self) -> bool {
        matches!(
            self,
            Self::WrongSum
                | Self::LostAppend
                | Self::PartialCommit
                | Self::IncompatibleOrder
                | Self::LostUpdate
                | Self::LostWrite
                | Self::Unseen
                | Self::InconsistentOffsets
        )
    }
}

/// The kind of a cycle of dependencies between transactions. Ordered from most to least severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CycleKind {
    /// The order that the cycle needs in addition to reads and writes.
    pub order: CycleOrder,
    /// The reads and writes that form the cycle.
    pub phenomenon: Phenomenon,
}

/// A class of cycles, by the dependencies that they contain (Adya, 1999).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, VariantArray)]
pub enum Phenomenon {
    /// Only write dependencies (ww).
    G0,
    /// Write and read dependencies (ww and wr).
    G1c,
    /// Also a single anti-dependency (rw).
    GSingle,
    /// Several anti-dependencies, of which no two are adjacent.
    GNonadjacent,
    /// Any anti-dependencies.
    G2,
}

/// An order of transactions that does not follow from their reads and writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum CycleOrder {
    /// No such order.
    Data,
    /// The order in which each process ran its transactions.
    Process,
    /// A transaction precedes those that were invoked after it completed.
    Realtime,
}

impl Phenomenon {
    const ALL: [Self; Self::VARIANTS.len()] = *Self::VARIANTS.as_array().unwrap();

    /// Returns the kind of anomaly for cycles of this class that need `order`.
    #[must_use]
    pub const fn with_order(self, order: CycleOrder) -> AnomalyKind {
        AnomalyKind::Cycle(CycleKind {
            order,
            phenomenon: self,
        })
    }
}

impl CycleOrder {
    /// All orders. Each includes the previous one.
    pub(crate) const ALL: [Self; 3] = [Self::Data, Self::Process, Self::Realtime];

    /// Returns the next stronger order, which includes this one.
    pub(crate) fn stronger(self) -> Option<CycleOrder> {
        match self {
            CycleOrder::Data => Some(CycleOrder::Process),
            CycleOrder::Process => Some(CycleOrder::Realtime),
            CycleOrder::Realtime => None,
        }
    }

    /// Returns the next weaker order, which this one includes.
    pub(crate) fn weaker(self) -> Option<CycleOrder> {
        match self {
            CycleOrder::Data => None,
            CycleOrder::Process => Some(CycleOrder::Data),
            CycleOrder::Realtime => Some(CycleOrder::Process),
        }
    }
}

impl CycleKind {
    /// Returns Elle's name for the kind.
    fn as_str(self) -> &'static str {
        use CycleOrder::{Data, Process, Realtime};
        use Phenomenon::{G0, G1c, G2, GNonadjacent, GSingle};

        match (self.phenomenon, self.order) {
            (G0, Data) => "G0",
            (G0, Process) => "G0-process",
            (G0, Realtime) => "G0-realtime",
            (G1c, Data) => "G1c",
            (G1c, Process) => "G1c-process",
            (G1c, Realtime) => "G1c-realtime",
            (GSingle, Data) => "G-single-item",
            (GSingle, Process) => "G-single-item-process",
            (GSingle, Realtime) => "G-single-item-realtime",
            (GNonadjacent, Data) => "G-nonadjacent-item",
            (GNonadjacent, Process) => "G-nonadjacent-item-process",
            (GNonadjacent, Realtime) => "G-nonadjacent-item-realtime",
            (G2, Data) => "G2-item",
            (G2, Process) => "G2-item-process",
            (G2, Realtime) => "G2-item-realtime",
        }
    }

    fn from_name(name: &str) -> Option<CycleKind> {
        itertools::iproduct!(CycleOrder::ALL, Phenomenon::ALL)
            .map(|(order, phenomenon)| CycleKind { order, phenomenon })
            .find(|kind| kind.as_str() == name)
    }
}

named_kinds! {
    /// The kind of a [`Warning`](crate::Warning).
    pub enum CaveatKind {
        /// the final reads of a counter disagree.
        DifferentSums = "different-sums",
        /// a read was marked as final before the last write had ended.
        EarlyFinalRead = "early-final-read",
        /// events with the same time may have happened in another order.
        EqualTimes = "equal-times",
        /// a node did not return an offset that had been committed.
        ForgottenCommits = "forgotten-commits",
        /// the checker could not search for every kind of anomaly.
        IncompleteCheck = "incomplete-check",
        /// transfers with an unknown outcome weakened the check of the final reads.
        IndeterminateTransfers = "indeterminate-transfers",
        /// a transaction did not see its own write, which the model allows.
        Internal = "internal",
        /// an acknowledged append vanished, which the model allows.
        LostAppend = "lost-append",
        /// a node wrote an assertion that cannot be read.
        MalformedAssertion = "malformed-assertion",
        /// some items were never dequeued, but are not known to be lost.
        MissingItems = "missing-items",
        /// no operations overlapped.
        NoContention = "no-contention",
        /// the history does not say which node served an operation.
        NoNodes = "no-nodes",
        /// no transaction read a write of another.
        NoReadDependencies = "no-read-dependencies",
        /// no node returned a write of another node.
        NoReplication = "no-replication",
        /// the history marks no final reads.
        PooledReads = "pooled-reads",
        /// the final polls of a node omitted messages.
        StalePolls = "stale-polls",
        /// the model did not check the operations that failed.
        UncheckedErrors = "unchecked-errors",
        /// the initial balances are unknown.
        UnknownBalances = "unknown-balances",
        /// the nodes used too many names for their assertions.
        UnlistedAssertions = "unlisted-assertions",
        /// the times in a file decrease in places.
        UnorderedTimes = "unordered-times",
        /// some nodes have no final read.
        UnreadNodes = "unread-nodes",
        /// the operations on some keys tested nothing.
        UntestedKeys = "untested-keys",
    }
}

impl CaveatKind {
    /// Returns `true` if warnings of this kind point to a defect of the nodes. The others say what a
    /// history could not show, such as `no-replication` in a test that is too short for it.
    #[must_use]
    #[doc(hidden)]
    pub fn is_defect(&self) -> bool {
        match self {
            Self::ForgottenCommits
            | Self::Internal
            | Self::LostAppend
            | Self::MalformedAssertion
            | Self::StalePolls
            | Self::UnlistedAssertions
            | Self::Other(_) => true,
            Self::DifferentSums
            | Self::EarlyFinalRead
            | Self::EqualTimes
            | Self::IncompleteCheck
            | Self::IndeterminateTransfers
            | Self::MissingItems
            | Self::NoContention
            | Self::NoNodes
            | Self::NoReadDependencies
            | Self::NoReplication
            | Self::PooledReads
            | Self::UncheckedErrors
            | Self::UnknownBalances
            | Self::UnorderedTimes
            | Self::UnreadNodes
            | Self::UntestedKeys => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::ErrorCode;

    use super::*;

    #[test]
    fn kinds_are_stored_as_their_names() {
        let cycle = Phenomenon::GSingle.with_order(CycleOrder::Realtime);
        let other = AnomalyKind::Other(OtherKind("split-brain".into()));
        for (kind, json) in [
            (AnomalyKind::Lost, r#""lost""#),
            (cycle, r#""G-single-item-realtime""#),
            (ViolationKind::ForgedSource.into(), r#""forged-src""#),
            (other, r#""split-brain""#),
        ] {
            assert_eq!(serde_json::to_string(&kind).unwrap(), json);
            assert_eq!(serde_json::from_str::<AnomalyKind>(json).unwrap(), kind);
        }
    }

    #[test]
    fn error_codes_map_to_their_causes() {
        for (code, kind) in [
            (ErrorCode::Timeout, CauseKind::Timeout),
            (ErrorCode::NotSupported, CauseKind::NotSupported),
            (ErrorCode::KeyDoesNotExist, CauseKind::KeyDoesNotExist),
            (ErrorCode::KeyAlreadyExists, CauseKind::KeyAlreadyExists),
            (ErrorCode::PreconditionFailed, CauseKind::PreconditionFailed),
        ] {
            assert_eq!(CauseKind::from(code.name()), kind);
        }
    }
}
