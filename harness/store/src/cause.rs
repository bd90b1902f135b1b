//! Groups of anomalies with one root cause, as `results.json` stores them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use swelkie_checkers::Anomaly;
use swelkie_checkers::node_assertions::FAILED;

/// A group of anomalies that have the same root cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// An identifier that is the same for the same defect in every run.
    ///
    /// The format is the anomaly kind and its proven reason, if any: `lost/not-retried` or `lost`.
    /// A reason that can produce several kinds of anomaly appears alone: `overwritten`.
    pub key: String,
    /// The number of anomalies of each kind, including those that the report does not list.
    pub cases: BTreeMap<String, u64>,
    /// An explanation of a few sentences. Empty if the anomalies are only grouped by kind.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// The names of the faults that contributed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<String>,
    /// The listed anomalies, as indices into the report's anomalies.
    pub anomalies: Vec<usize>,
}

impl Cause {
    /// Formats the anomaly counts, most frequent first: `lost ×20, unexpected ×20`.
    #[must_use]
    pub fn format_counts(&self) -> String {
        let mut cases: Vec<(&String, &u64)> = self.cases.iter().collect();
        cases.sort_by_key(|&(_, &count)| std::cmp::Reverse(count));
        let parts = cases
            .iter()
            .map(|&(kind, &count)| format_count(kind, count));
        parts.collect::<Vec<_>>().join(", ")
    }

    /// Returns `true` if `key` is this cause's key or its anomaly kind, such as `lost`.
    #[must_use]
    pub fn matches(&self, key: &str) -> bool {
        self.key == key || self.key.split('/').next() == Some(key)
    }

    /// Returns the explanation or, if there is none, the description of the first anomaly.
    #[must_use]
    pub fn description<'a>(&'a self, anomalies: &'a [Anomaly]) -> &'a str {
        let first = self
            .anomalies
            .first()
            .and_then(|&index| anomalies.get(index));
        match &*self.text {
            "" => first.map_or("", |anomaly| &anomaly.text),
            text => text,
        }
    }
}

/// Formats an anomaly count as `lost ×27`, or as `lost` if the count is 1.
#[must_use]
pub fn format_count(kind: &str, count: u64) -> String {
    match count {
        1 => kind.to_owned(),
        count => format!("{kind} ×{count}"),
    }
}

impl Cause {
    /// Returns `true` if this cause is one failed node assertion.
    #[must_use]
    pub fn is_node_assertion(&self) -> bool {
        (self.key.split_once('/')).is_some_and(|(kind, _)| kind == FAILED)
    }
}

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
