//! Advice for the author of a node, by the cause of a failure.

use swelkie_checkers::AnomalyKind;
use swelkie_store::report::{Cause, OffsetMistake, Reason};

/// Returns the likely bug behind `cause` and its usual fix. Unlike [`Cause::text`], the
/// advice is not proved by the run's records.
#[must_use]
pub fn for_cause(cause: &Cause) -> Option<&'static str> {
    Some(match cause.reason? {
        Reason::NotRetried => {
            "gossip is not retried, or the retries stop too early. Resend each value until it \
             is acknowledged, or add anti-entropy."
        }
        Reason::NotResumed => {
            "the values that still have to be sent are only in memory. Store them, resend all \
             stored values at startup, or add anti-entropy."
        }
        Reason::NotReplicated => {
            "the value is acknowledged or read before another node has it. To survive the \
             permanent loss of a node, replicate the value first."
        }
        Reason::NoRoute => {
            "gossip does not route around a node that stays down. Send to more peers, or add \
             anti-entropy with random peers."
        }
        Reason::LostOnRestart => {
            "the value is acknowledged or forwarded before it is stored, or the stored copy \
             does not survive a crash. Write it to a file in the working directory first, and \
             read that file at startup. To replace a file, write a new one, `fsync` it, \
             rename it, and `fsync` the directory. In a Rust `Strategy`, set `DURABLE` instead."
        }
        Reason::NotStored => {
            "values from peers are not merged into the node's state: they replace it, are \
             filtered out, or are mistaken for duplicates. Or two threads update the state \
             without a lock."
        }
        Reason::NeverSent => "a node does not forward the values it receives, or skips a neighbor.",
        Reason::TooLate => {
            "propagation takes longer than the recovery period (`--recovery`), because of a \
             long gossip or retry interval, or many hops."
        }
        Reason::TypeMismatch => {
            "the keys of a JSON object are always strings. Convert them back when reading."
        }
        Reason::StateReset => {
            "the state that makes IDs unique is only in memory, or was not synced before a power \
             loss. Persist it, or add something unique to each incarnation, such as a random \
             number."
        }
        Reason::ClockRollback => {
            "IDs are derived from a clock, which can jump backwards. Never use a timestamp \
             earlier than the previous one, or use a counter."
        }
        Reason::BlockedOnReply => {
            "a node blocks while it waits for a reply, so two nodes deadlock or a lost message \
             stalls one. Keep handling messages while waiting, and retry after a timeout."
        }
        // Only a counter can be split into one key per node.
        Reason::Overwritten if cause.cases.contains_key(&AnomalyKind::WrongSum) => {
            "read-modify-write is not atomic, so a concurrent write is lost. Use `cas` and \
             retry, or use one key per node."
        }
        Reason::Overwritten => {
            "read-modify-write is not atomic, so a concurrent write is lost. Use `cas`, and \
             start over if it fails."
        }
        Reason::ConvergedWrong => {
            "if the sum is too low, one node's state replaces another's; merge by taking the \
             maximum count per node. If it is too high, retransmitted updates are applied twice."
        }
        Reason::StaleRead => {
            "`seq-kv` and `lww-kv` may return stale values. With `seq-kv`, write a new value \
             first; later reads by the same node then see all earlier writes."
        }
        Reason::Offsets(mistake) => for_offsets(mistake),
        Reason::NodeAssertion => return None,
    })
}

fn for_offsets(mistake: OffsetMistake) -> &'static str {
    match mistake {
        OffsetMistake::OffsetReused => {
            "`send` does not advance the key's next offset, or concurrent sends both read it \
             before either advances it. Or the offset is the length of a log that can shrink."
        }
        OffsetMistake::OffsetReset => {
            "the log is only in memory, or was not synced before a power loss. Store each \
             message before acknowledging it."
        }
        OffsetMistake::OffsetUncoordinated => {
            "each node assigns offsets from its own copy of the log. Forward all sends of a \
             key to one node, or claim each offset with a `cas` in `lin-kv`."
        }
        OffsetMistake::OffsetShifted => {
            "`send` and `poll` count from different bases. For example, `send` returns the \
             length of the log after appending, while `poll` returns indices from 0."
        }
        OffsetMistake::OffsetRelative => {
            "`poll` numbers the messages after slicing the log. Add the requested offset to \
             each index."
        }
        OffsetMistake::OffsetMismatch => {
            "`send` and `poll` compute offsets differently. Store each message together with \
             the offset that `send` returns."
        }
        OffsetMistake::PollSwapsPairs => "`poll` must return [offset, message].",
        OffsetMistake::PollUnsorted => {
            "`poll` iterates over a hash map, or messages are stored in the order of their \
             arrival. Sort them by offset."
        }
        OffsetMistake::PollStartsEarly => {
            "`poll` ignores the requested offset, or subtracts 1 from it. Return only messages \
             at that offset or above."
        }
        OffsetMistake::PollStartsLate => {
            "`poll` compares with `>` instead of `>=`, or uses an offset that counts from 1 as \
             an index that counts from 0. The requested offset is inclusive."
        }
        OffsetMistake::PollSkipsPending => {
            "an offset is assigned before its message is stored or replicated, and `poll` \
             reads past the hole. Stop at the first offset that is still missing."
        }
        OffsetMistake::PollSkipsCommitted => {
            "`commit_offsets` deletes messages, or `poll` starts after the committed offset. \
             Other clients still need those messages, so a commit must not affect polls."
        }
        OffsetMistake::PollOmitsLast => {
            "the range that `poll` reads ends one message early, or a message becomes visible \
             only with the next send."
        }
        OffsetMistake::PollEmpty => {
            "`send` does not store the message, or `poll` looks under another key. Keys are \
             strings, such as \"9\"."
        }
    }
}
