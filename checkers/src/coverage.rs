//! Checks that a run exercised its workload.
//!
//! The other checkers only look for anomalies, and a history in which every request failed has
//! none. The caller merges this module's verdict with theirs, so an anomaly outranks it.
//!
//! | kind | condition | result |
//! |---|---|---|
//! | `no-operations` | nothing was written, or nothing was read | unknown |
//! | `never-succeeded` | a kind of operation never got a meaningful answer | unknown |
//! | | and every reply to it was malformed or `not-supported` | invalid |
//! | | but it is [auxiliary](Role::Auxiliary) | a warning |

use std::collections::BTreeMap;

use swelkie_protocol::text::{counted, short};

use crate::history::{History, Operation, Outcome, Phase};
use crate::verdict::{Anomaly, Validity, Verdict};

/// The anomaly kind for an operation that never got a meaningful answer.
pub const NEVER_SUCCEEDED: &str = "never-succeeded";

/// The number of failed operations cited as evidence.
const EXAMPLES: usize = 3;

/// An operation's contribution to a test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Observes the state.
    Read,
    /// Changes the state.
    Write,
    /// Does both, or can be checked without other kinds of operations (`echo`, `generate`).
    ReadWrite,
    /// Failed with an error that describes the state, such as a failed precondition.
    /// Counts as a successful read.
    NegativeRead,
    /// A request that clients can do without.
    Auxiliary,
    /// Runs in the client and sends no request.
    Local,
}

impl Role {
    /// Returns `true` if the operation observes the state.
    #[must_use]
    pub fn reads(self) -> bool {
        matches!(self, Role::Read | Role::ReadWrite | Role::NegativeRead)
    }

    /// Returns `true` if the operation changes the state when it succeeds.
    #[must_use]
    pub fn writes(self) -> bool {
        matches!(self, Role::Write | Role::ReadWrite)
    }
}

/// The completed operations of one kind.
#[derive(Default)]
struct Attempts {
    auxiliary: bool,
    answered: bool,
    /// Indices of the operations without a meaningful answer.
    failed: Vec<usize>,
}

/// Checks that the history of a run contains enough successful operations to be called valid.
#[must_use]
pub fn check(history: &History, role: impl Fn(&Operation) -> Role) -> Verdict {
    let mut kinds: BTreeMap<&str, Attempts> = BTreeMap::new();
    let (mut under_load, mut read, mut written) = (false, false, false);
    for (index, operation) in history.operations.iter().enumerate() {
        let role = role(operation);
        let is_probe = operation.phase == Phase::Progress;
        if role == Role::Local || is_probe || operation.outcome == Outcome::Pending {
            continue;
        }
        under_load |= operation.phase == Phase::Main;
        let attempts = kinds.entry(operation.f).or_default();
        attempts.auxiliary = role == Role::Auxiliary;
        if operation.outcome == Outcome::Ok || role == Role::NegativeRead {
            attempts.answered = true;
            read |= role.reads();
            written |= role.writes();
        } else {
            attempts.failed.push(index);
        }
    }

    let mut verdict = Verdict::valid();
    for attempts in kinds.values().filter(|attempts| !attempts.answered) {
        let (validity, anomaly) = never_succeeded(history, &attempts.failed);
        match attempts.auxiliary {
            true => verdict.warn(NEVER_SUCCEEDED, anomaly.text),
            false => verdict.add_anomaly(validity, anomaly),
        }
    }
    if verdict.validity == Validity::Valid && !(under_load && written && read) {
        let missing = match (under_load, written) {
            (false, _) => "no operation completed",
            (true, false) => "nothing was written",
            (true, true) => "nothing was read",
        };
        let advice = match kinds.values().map(|kind| kind.failed.len() as u64).sum() {
            0 => "increase the time limit or the rate".to_owned(),
            failed => counted(failed, "operation failed", "operations failed"),
        };
        let text = format!("{missing}, so the run tested nothing; {advice}");
        let anomaly = Anomaly::new("no-operations", text).provisional();
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
    verdict
}

/// Checks that a write and a read succeeded. Unlike [`check`], tolerates a kind of operation that
/// never succeeded.
#[must_use]
pub fn check_written_and_read(history: &History, role: impl Fn(&Operation) -> Role) -> Verdict {
    let mut written = false;
    let mut read = false;
    for operation in &history.operations {
        let role = role(operation);
        let is_answered = operation.outcome == Outcome::Ok || role == Role::NegativeRead;
        if is_answered && operation.phase != Phase::Progress {
            written |= role.writes();
            read |= role.reads();
        }
    }

    let mut verdict = Verdict::valid();
    if !(written && read) {
        let missing = if written { "read" } else { "written" };
        let text = format!("nothing was {missing}, so the history tests nothing");
        verdict.add_anomaly(Validity::Unknown, Anomaly::new("no-operations", text));
    }
    verdict
}

/// Checks that at least one operation succeeded. Use this if the operations have no known roles.
#[must_use]
pub fn check_any_succeeded(history: &History) -> Verdict {
    let mut verdict = Verdict::valid();
    let succeeded = |operation: &Operation| operation.outcome == Outcome::Ok;
    if !history.operations.iter().any(succeeded) {
        let problem = match history.operations.len() {
            0 => "no request was sent",
            _ => "no request succeeded",
        };
        let text = format!("{problem}, so the run tested nothing");
        verdict.add_anomaly(Validity::Unknown, Anomaly::new("no-operations", text));
    }
    verdict
}

/// Describes a kind of operation whose attempts all `failed`.
fn never_succeeded(history: &History, failed: &[usize]) -> (Validity, Anomaly) {
    let cause = |index: usize| history.operations[index].cause.as_deref();
    let has_cause =
        |index, kinds: [&str; 2]| cause(index).is_some_and(|cause| kinds.contains(&&*cause.kind));
    let mut replies = failed.to_vec();
    replies.retain(|&index| !has_cause(index, ["timeout", "node-down"]));
    let unimplemented = |&index: &usize| has_cause(index, ["malformed-reply", "not-supported"]);
    let affected = |&index: &usize| cause(index).is_some_and(|cause| cause.affected);
    let (validity, detail) = if !replies.is_empty() && replies.iter().all(unimplemented) {
        (
            Validity::Invalid,
            ": every reply was malformed or not-supported",
        )
    } else if failed.iter().all(affected) {
        (
            Validity::Unknown,
            ", but a fault or the network may have affected every attempt",
        )
    } else {
        (Validity::Unknown, "")
    };

    // An error reply is more informative than a timeout.
    let examples = if replies.is_empty() { failed } else { &replies };
    let operation = &history.operations[examples[0]];
    let error = match &operation.cause {
        Some(cause) if cause.text.is_empty() => short(cause.kind.as_str()),
        Some(cause) => format!("{}: {}", short(cause.kind.as_str()), short(&cause.text)),
        None => "no cause given".to_owned(),
    };
    let text = format!(
        "{} was tried {} and never succeeded{detail}; the attempt on {}{} ended with {error}",
        operation.f,
        counted(failed.len() as u64, "time", "times"),
        history.nodes[operation.node].name,
        history.when("at", operation.invoked),
    );
    let anomaly = Anomaly::new(NEVER_SUCCEEDED, text)
        .provisional()
        .with_time(operation.invoked)
        .with_operations(examples.iter().copied().take(EXAMPLES));
    (validity, anomaly)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Value;
    use crate::testing::{HistoryBuilder, fail, ok, pending};

    /// Checks a sequence of operations, each a name and `ok`, `pending` or an error kind.
    fn verdict(operations: &[(&'static str, &str)]) -> Verdict {
        let mut builder = HistoryBuilder::new(1);
        for (time, &(f, result)) in (0..).zip(operations) {
            let span = match result {
                "ok" => ok(time, time),
                "pending" => pending(time),
                _ => fail(time, time),
            };
            builder.operation(0, f, Value::Nothing, span, Value::Nothing);
        }
        let mut history = builder.build();
        for (operation, &(_, result)) in history.operations.iter_mut().zip(operations) {
            if let Some(cause) = &mut operation.cause {
                cause.kind = result.into();
            }
        }
        check(&history, |operation| match operation.f {
            "get" => Role::Read,
            "put" => Role::Write,
            "cas" => Role::NegativeRead,
            _ => Role::Auxiliary,
        })
    }

    #[test]
    fn needs_a_write_and_a_read() {
        let (get, put, cas) = (("get", "ok"), ("put", "ok"), ("cas", "precondition-failed"));
        for operations in [
            &[][..],
            &[get],
            &[put],
            &[get, cas],
            &[get, ("put", "pending")],
        ] {
            let verdict = verdict(operations);
            assert_eq!(verdict.validity, Validity::Unknown, "{operations:?}");
            assert_eq!(verdict.anomalies[0].kind, "no-operations");
        }
        assert_eq!(
            verdict(&[put, ("put", "abort"), get, cas]),
            Verdict::valid()
        );
    }

    #[test]
    fn only_unimplemented_operations_are_invalid() {
        for (first, second, expected) in [
            ("abort", "crash", Validity::Unknown),
            ("timeout", "node-down", Validity::Unknown),
            ("not-supported", "abort", Validity::Unknown),
            ("not-supported", "malformed-reply", Validity::Invalid),
            ("timeout", "not-supported", Validity::Invalid),
        ] {
            let verdict = verdict(&[("get", "ok"), ("put", first), ("put", second)]);
            assert_eq!(verdict.validity, expected, "{first}, {second}");
            assert_eq!(verdict.anomalies[0].kind, NEVER_SUCCEEDED);
        }
    }

    #[test]
    fn auxiliary_operations_only_warn() {
        let verdict = verdict(&[("assign", "not-supported"), ("put", "ok"), ("get", "ok")]);
        assert_eq!(verdict.validity, Validity::Valid);
        assert_eq!(verdict.warnings[0].kind, NEVER_SUCCEEDED);
    }
}
