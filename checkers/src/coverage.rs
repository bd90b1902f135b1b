//! Checks that a run exercised its workload.
//!
//! The other checkers only look for anomalies, and a history in which every request failed has
//! none. This module keeps such a run from being valid. The caller merges this module's verdict
//! with theirs, so the run is still invalid if they find an anomaly.
//!
//! | kind | condition | result |
//! |---|---|---|
//! | `no-operations` | nothing was written, or nothing was read | unknown |
//! | `never-succeeded` | a kind of request never got a meaningful answer | unknown |
//! | | and every reply to it was malformed or `not-supported` | invalid |

use std::collections::BTreeMap;

use swelkie_protocol::text::counted;

use crate::history::{History, Operation, Outcome, Phase};
use crate::kinds::{AnomalyKind, CauseKind};
use crate::liveness::describe_error;
use crate::verdict::{Anomaly, Validity, Verdict};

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
    /// Sends a request, but neither observes nor changes the state that is checked.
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

/// The origin of the operations of a run, which determines how a user can get more of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Source {
    /// The workload generates operations at a rate.
    #[default]
    Generator,
    /// The workload generates operations, but the schedule ends them before the time limit.
    ShortenedGenerator,
    /// The schedule lists the operations.
    Schedule,
}

/// The names of the requests that an operation has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Requests {
    /// The request that determines the outcome of the operation.
    pub main: &'static str,
    /// The request that followed the success of the main one, if there was one. The operation is
    /// `ok` either way, and has a [cause](Operation::cause) if this request failed.
    pub follow_up: Option<&'static str>,
}

impl Requests {
    /// Returns the requests of an operation that sends only the one that it is named after.
    #[must_use]
    pub fn single(operation: &Operation) -> Requests {
        Requests {
            main: operation.f,
            follow_up: None,
        }
    }

    /// Returns each request of `operation`, and whether it got a meaningful answer.
    fn answers(self, operation: &Operation, role: Role) -> Vec<(&'static str, bool)> {
        let mut answers = vec![(self.main, is_answered(operation, role))];
        answers.extend(self.follow_up.map(|name| (name, operation.cause.is_none())));
        answers
    }
}

/// The completed requests of one kind.
#[derive(Default)]
struct Attempts {
    answered: bool,
    /// Indices of the operations without a meaningful answer.
    failed: Vec<usize>,
}

/// The kinds of access that got a meaningful answer.
#[derive(Default)]
struct Exercised {
    written: bool,
    read: bool,
}

impl Exercised {
    fn add(&mut self, role: Role) {
        self.written |= role.writes();
        self.read |= role.reads();
    }

    /// Describes the first kind of access that is missing.
    fn missing(&self) -> Option<&'static str> {
        if !self.written {
            Some("nothing was written")
        } else if !self.read {
            Some("nothing was read")
        } else {
            None
        }
    }
}

/// The completed requests of a run. Those of the progress phase only set [`Attempts::answered`].
#[derive(Default)]
struct Tally {
    by_request: BTreeMap<&'static str, Attempts>,
    exercised: Exercised,
    /// The number of operations without a meaningful answer.
    failed_count: usize,
    /// `true` if a request of the main phase completed.
    has_main_phase: bool,
    /// `true` if a final read completed.
    has_final_reads: bool,
}

impl Tally {
    fn new(
        history: &History,
        probes: &[Operation],
        role_of: impl Fn(&Operation) -> Role,
        requests_of: impl Fn(&Operation) -> Requests,
    ) -> Tally {
        let mut tally = Tally::default();
        for (index, operation) in history.operations.iter().enumerate() {
            let role = role_of(operation);
            let is_completed_request = role != Role::Local && operation.outcome != Outcome::Pending;
            if is_completed_request && operation.phase != Phase::Progress {
                tally.add(index, operation, role, requests_of(operation));
            }
        }

        for probe in probes {
            for (name, is_answered) in requests_of(probe).answers(probe, role_of(probe)) {
                if let Some(attempts) = tally.by_request.get_mut(name) {
                    attempts.answered |= is_answered;
                }
            }
        }
        tally
    }

    /// Counts `operation`, which is at `index` in the history.
    fn add(&mut self, index: usize, operation: &Operation, role: Role, requests: Requests) {
        self.has_main_phase |= operation.phase == Phase::Main;
        self.has_final_reads |= operation.phase == Phase::Final;

        if is_answered(operation, role) {
            self.exercised.add(role);
        } else {
            self.failed_count += 1;
        }

        for (name, is_answered) in requests.answers(operation, role) {
            let attempts = self.by_request.entry(name).or_default();
            if is_answered {
                attempts.answered = true;
            } else {
                attempts.failed.push(index);
            }
        }
    }

    /// Describes what the run failed to exercise, if anything.
    fn describe_gap(&self) -> Option<&'static str> {
        // Operations outside the main phase, such as final reads, are not a test on their own.
        if self.has_main_phase {
            self.exercised.missing()
        } else if self.has_final_reads {
            Some("no operation completed apart from the final reads")
        } else {
            Some("no operation completed")
        }
    }
}

fn is_answered(operation: &Operation, role: Role) -> bool {
    operation.outcome == Outcome::Ok || role == Role::NegativeRead
}

/// Checks that the history of a run contains enough successful operations to be called valid.
///
/// `probes` are the operations of the progress phase. `history` may lack them. A successful probe
/// prevents `never-succeeded` for its kind of request. It does not prevent `no-operations`, because
/// probes do not test the workload's property.
#[must_use]
pub fn check(
    history: &History,
    probes: &[Operation],
    source: Source,
    role_of: impl Fn(&Operation) -> Role,
    requests_of: impl Fn(&Operation) -> Requests,
) -> Verdict {
    let tally = Tally::new(history, probes, role_of, requests_of);

    let mut verdict = Verdict::valid();
    for (name, attempts) in &tally.by_request {
        if !attempts.answered {
            let (validity, anomaly) = never_succeeded(history, name, &attempts.failed);
            verdict.add_anomaly(validity, anomaly);
        }
    }

    // Report that nothing was tested only if no `never-succeeded` already explains why.
    if verdict.validity == Validity::Valid
        && let Some(problem) = tally.describe_gap()
    {
        verdict.add_anomaly(
            Validity::Unknown,
            tested_nothing(problem, tally.failed_count, source),
        );
    }
    verdict
}

/// Returns each kind of request that was sent before the progress phase, and whether it ever got a
/// meaningful answer. The arguments are those of [`check`].
#[must_use]
pub fn served_requests(
    history: &History,
    probes: &[Operation],
    role_of: impl Fn(&Operation) -> Role,
    requests_of: impl Fn(&Operation) -> Requests,
) -> BTreeMap<String, bool> {
    Tally::new(history, probes, role_of, requests_of)
        .by_request
        .into_iter()
        .map(|(name, attempts)| (name.to_owned(), attempts.answered))
        .collect()
}

fn tested_nothing(problem: &str, failed: usize, source: Source) -> Anomaly {
    let advice = match (failed, source) {
        (0, Source::Generator) => "increase the time limit or the rate".to_owned(),
        (0, Source::ShortenedGenerator) => "increase `operations-until` or the rate".to_owned(),
        (0, Source::Schedule) => "list more operations in the schedule".to_owned(),
        // Avoid the word "failed", because the count includes the indeterminate operations.
        _ => {
            let operations = counted(failed as u64, "operation", "operations");
            format!("{operations} did not succeed")
        }
    };
    let text = format!("{problem}, so the run tested nothing; {advice}");
    Anomaly::new(AnomalyKind::NoOperations, text)
}

/// Checks that a write and a read succeeded. Unlike [`check`], tolerates a kind of operation that
/// never succeeded.
#[must_use]
pub fn check_written_and_read(history: &History, role_of: impl Fn(&Operation) -> Role) -> Verdict {
    let mut exercised = Exercised::default();
    for operation in &history.operations {
        let role = role_of(operation);
        if is_answered(operation, role) && operation.phase != Phase::Progress {
            exercised.add(role);
        }
    }

    let mut verdict = Verdict::valid();
    if let Some(missing) = exercised.missing() {
        let text = format!("{missing}, so the history tests nothing");
        verdict.add_anomaly(
            Validity::Unknown,
            Anomaly::new(AnomalyKind::NoOperations, text),
        );
    }
    verdict
}

/// Checks that at least one operation succeeded. Use this if the operations have no known roles.
#[must_use]
pub fn check_any_succeeded(history: &History) -> Verdict {
    let mut verdict = Verdict::valid();
    if history
        .operations
        .iter()
        .any(|operation| operation.outcome == Outcome::Ok)
    {
        return verdict;
    }

    let problem = if history.operations.is_empty() {
        "no request was sent"
    } else {
        "no request succeeded"
    };
    let text = format!("{problem}, so the run tested nothing");
    verdict.add_anomaly(
        Validity::Unknown,
        Anomaly::new(AnomalyKind::NoOperations, text),
    );
    verdict
}

/// Describes the request `name`, whose attempts all `failed`. The result is invalid if the replies
/// show that the request is not implemented, and unknown otherwise.
fn never_succeeded(history: &History, name: &str, failed: &[usize]) -> (Validity, Anomaly) {
    let operations = &history.operations;
    let replied: Vec<usize> = failed
        .iter()
        .copied()
        .filter(|&index| has_reply(&operations[index]))
        .collect();

    let all_unimplemented = !replied.is_empty()
        && replied
            .iter()
            .all(|&index| is_unimplemented(&operations[index]));
    let all_affected = failed.iter().all(|&index| operations[index].is_affected());
    let detail = if all_unimplemented {
        ": every reply was malformed or not-supported"
    } else if all_affected {
        ", but a fault or the network may have affected every attempt"
    } else {
        ""
    };

    // Prefer the attempts that got a reply as examples, because an error is more informative than a
    // timeout.
    let examples = if replied.is_empty() { failed } else { &replied };
    let anomaly = describe_attempts(history, name, failed.len(), detail, examples);
    if all_unimplemented {
        (Validity::Invalid, anomaly)
    } else {
        (Validity::Unknown, anomaly)
    }
}

/// Returns the anomaly for `count` failed attempts, of which `examples` has at least one index.
fn describe_attempts(
    history: &History,
    name: &str,
    count: usize,
    detail: &str,
    examples: &[usize],
) -> Anomaly {
    let example = &history.operations[examples[0]];
    let text = format!(
        "{name} was tried {} and never succeeded{detail}; the attempt on {}{} ended with {}",
        if count == 1 {
            "once".to_owned()
        } else {
            counted(count as u64, "time", "times")
        },
        history.nodes[example.node].name,
        history.when("at", example.invoked),
        describe_error(example),
    );

    Anomaly::new(AnomalyKind::NeverSucceeded, text)
        .with_time(example.invoked)
        .with_operations(examples.iter().copied().take(EXAMPLES))
}

fn has_reply(operation: &Operation) -> bool {
    !matches!(
        operation.cause_kind(),
        Some(CauseKind::Timeout | CauseKind::NodeDown)
    )
}

fn is_unimplemented(operation: &Operation) -> bool {
    matches!(
        operation.cause_kind(),
        Some(CauseKind::MalformedReply | CauseKind::NotSupported)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Value;
    use crate::testing::{HistoryBuilder, assert_verdict, fail, info, ok, pending};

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
        check(
            &history,
            &[],
            Source::Generator,
            |operation| match operation.f {
                "get" => Role::Read,
                "put" => Role::Write,
                "cas" => Role::NegativeRead,
                _ => Role::Auxiliary,
            },
            Requests::single,
        )
    }

    #[test]
    fn needs_a_write_and_a_read() {
        let get = ("get", "ok");
        let put = ("put", "ok");
        let cas = ("cas", "precondition-failed");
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
    fn indeterminate_operations_are_not_said_to_have_failed() {
        let mut builder = HistoryBuilder::new(1);
        builder.operation(0, "put", Value::Nothing, info(0, 1), Value::Nothing);
        builder.operation(0, "put", Value::Nothing, fail(2, 3), Value::Nothing);
        builder.operation(0, "put", Value::Nothing, ok(4, 5), Value::Nothing);
        let verdict = check(
            &builder.build(),
            &[],
            Source::Generator,
            |_| Role::Write,
            Requests::single,
        );

        let text = &verdict.anomalies[0].text;
        assert!(text.ends_with("; 2 operations did not succeed"), "{text}");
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
            assert_verdict(&verdict, expected, &["never-succeeded"]);
        }
    }

    #[test]
    fn auxiliary_operations_must_succeed_too() {
        let verdict = verdict(&[("assign", "not-supported"), ("put", "ok"), ("get", "ok")]);
        assert_eq!(verdict.validity, Validity::Invalid);
        assert_eq!(verdict.anomalies[0].kind, AnomalyKind::NeverSucceeded);
    }

    #[test]
    fn lenient_checks_still_need_successful_operations() {
        let mut builder = History::builder();
        let failed = builder.invoke(0, "f", ()).fail(0, "abort").build();
        let succeeded = builder.invoke(0, "f", ()).ok(0, ()).build();

        for verdict in [
            check_any_succeeded(&History::default()),
            check_any_succeeded(&failed),
            check_written_and_read(&failed, |_| Role::ReadWrite),
            check_written_and_read(&succeeded, |_| Role::Read),
            check_written_and_read(&succeeded, |_| Role::Write),
        ] {
            assert_verdict(&verdict, Validity::Unknown, &["no-operations"]);
        }
        assert_eq!(check_any_succeeded(&succeeded), Verdict::valid());
        assert_eq!(
            check_written_and_read(&succeeded, |_| Role::ReadWrite),
            Verdict::valid()
        );
    }
}
