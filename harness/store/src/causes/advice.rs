//! The bug that typically produces each cause, and how to fix it.

use super::Cause;

impl Cause {
    /// Returns the likely bug behind this cause and its usual fix. Unlike [`Cause::text`], the
    /// advice is not proved by the run's records.
    #[must_use]
    pub fn advice(&self) -> Option<&'static str> {
        // A user's checker may choose any key, but only a proved cause has an explanation.
        if self.text.is_empty() {
            return None;
        }
        let reason = self.key.rsplit('/').next()?;
        Some(match reason {
            "not-retried" => {
                "gossip is not retried, or the retries stop too early. Resend each value until it \
                 is acknowledged, or add anti-entropy."
            }
            "not-resumed" => {
                "the values that still have to be sent are only in memory. Store them, resend all \
                 stored values at startup, or add anti-entropy."
            }
            "not-replicated" => {
                "the value is acknowledged or read before another node has it. To survive the \
                 permanent loss of a node, replicate the value first."
            }
            "no-route" => {
                "gossip does not route around a node that stays down. Send to more peers, or add \
                 anti-entropy with random peers."
            }
            "lost-on-restart" => {
                "the value is acknowledged or forwarded before it is stored, or the stored copy \
                 does not survive a crash. Write it to a file in the working directory first, and \
                 read that file at startup. To replace a file, write a new one, `fsync` it, \
                 rename it, and `fsync` the directory."
            }
            "not-stored" => {
                "values from peers are not merged into the node's state: they replace it, are \
                 filtered out, or are mistaken for duplicates. Or two threads update the state \
                 without a lock."
            }
            "never-sent" => "a node does not forward the values it receives, or skips a neighbor.",
            "too-late" => {
                "propagation takes longer than the recovery period (`--recovery`), because of a \
                 long gossip or retry interval, or many hops."
            }
            "type-mismatch" => {
                "the keys of a JSON object are always strings. Convert them back when reading."
            }
            "state-reset" => {
                "the state that makes IDs unique is only in memory, or was not synced before a power \
                 loss. Persist it, or add something unique to each incarnation, such as a random \
                 number."
            }
            "clock-rollback" => {
                "IDs are derived from a clock, which can jump backwards. Never use a timestamp \
                 earlier than the previous one, or use a counter."
            }
            "blocked-on-reply" => {
                "a node blocks while it waits for a reply, so two nodes deadlock or a lost message \
                 stalls one. Keep handling messages while waiting, and retry after a timeout."
            }
            // Only a counter can be split into one key per node.
            "overwritten" if self.cases.contains_key("wrong-sum") => {
                "read-modify-write is not atomic, so a concurrent write is lost. Use `cas` and \
                 retry, or use one key per node."
            }
            "overwritten" => {
                "read-modify-write is not atomic, so a concurrent write is lost. Use `cas`, and \
                 start over if it fails."
            }
            "converged-wrong" => {
                "if the sum is too low, one node's state replaces another's; merge by taking the \
                 maximum count per node. If it is too high, retransmitted updates are applied twice."
            }
            "stale-read" => {
                "`seq-kv` and `lww-kv` may return stale values. With `seq-kv`, write a new value \
                 first; later reads by the same node then see all earlier writes."
            }
            _ => return None,
        })
    }
}
