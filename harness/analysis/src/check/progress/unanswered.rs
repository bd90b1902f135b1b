//! Finds the requests that never got any reply, although nothing could have lost them.
//!
//! Silence is legal in the protocol, so such requests do not change the verdict. They get a warning,
//! and a metric on which a test can set a limit. The metric also counts the nodes that reply to
//! one type of request with nothing but errors.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

use swelkie_checkers::excuses::CircumstanceKind;
use swelkie_checkers::{
    Anomaly, AnomalyKind, CauseKind, Class, MetricExample, Operation, Outcome, Verdict,
};
use swelkie_engine::{
    EndReason, FaultRecord, FinishedRun, TimedOutRequest, UndeliveredReason, ViolationKind,
};
use swelkie_faults::FaultKind;
use swelkie_protocol::Time;
use swelkie_protocol::text::{excerpt, grouped, short};
use swelkie_store::NEVER_ANSWERING;
use swelkie_store::report::{Warning, WarningKind};
use swelkie_workloads::FinalState;
use swelkie_workloads::progress::{REJECTION_GRACE, is_success, time_asked};

use crate::check::{MAX_LISTED, list_nodes};

/// The number of requests of one type that a node must ignore or reject to count for
/// [`NEVER_ANSWERING`].
const MIN_UNSERVED: usize = 3;
/// A request is overdue once it has waited this many times as long as the slowest reply of its node
/// took.
const PATIENCE: u32 = 2;
/// The shortest `hold` (a fault that holds messages back) that can look like a partition to the
/// nodes. It is about an election timeout.
const LONG_HOLD: Duration = Duration::from_millis(150);
/// The number of characters of a request that are quoted.
const MAX_QUOTED_REQUEST: usize = 120;

/// The requests of one type that one node never answered.
pub(crate) struct Ignored {
    node: usize,
    /// The type of the requests, such as `send`.
    kind: &'static str,
    /// The operations whose request of this type timed out before the first possible loss.
    pub operations: Vec<usize>,
    /// The number of such requests before the first possible loss, whether answered or not.
    total: usize,
    /// `true` if the node answered some request of this type, at any time.
    has_answered: bool,
    /// `true` if a correct node may have dropped these requests for lack of a leader, either before
    /// the first election or after a long `hold`.
    may_have_lacked_leader: bool,
    example: TimedOutRequest,
}

impl Ignored {
    fn is_never_answering(&self) -> bool {
        !self.has_answered && self.operations.len() >= MIN_UNSERVED
    }
}

/// One request of a client. An operation can send two.
struct Request<'a> {
    kind: &'static str,
    sent: Time,
    fate: Fate<'a>,
}

#[derive(Clone, Copy)]
enum Fate<'a> {
    /// The client got a reply in time.
    Answered { time: Time, is_success: bool },
    /// A reply came at this time, after the client's timeout.
    AnsweredLate(Time),
    /// The node got the request, and no reply ever came.
    Ignored(&'a TimedOutRequest),
    /// The node was down, or the network still had the request or its reply at the timeout.
    Unknown,
}

impl Request<'_> {
    fn reply_time(&self) -> Option<Time> {
        match self.fate {
            Fate::Answered { time, .. } | Fate::AnsweredLate(time) => Some(time),
            Fate::Ignored(_) | Fate::Unknown => None,
        }
    }

    fn success_time(&self) -> Option<Time> {
        match self.fate {
            Fate::Answered { time, is_success } if is_success => Some(time),
            _ => None,
        }
    }
}

/// Returns the ignored requests of each node and type, in that order.
pub(crate) fn find(run: &FinishedRun) -> Vec<Ignored> {
    // In a run that was cut short, the replies may have been about to come.
    if run.end_reason != EndReason::Complete || run.timed_out.is_empty() {
        return Vec::new();
    }

    let until = first_possible_loss(run).unwrap_or(Time::MAX);
    let long_hold = first_long_hold(run).unwrap_or(Time::MAX);

    let mut found = Vec::new();
    for (node, requests) in requests_by_node(run).iter().enumerate() {
        let Some(overdue_before) = overdue_before(requests, until.min(run.milestones.end)) else {
            continue;
        };
        let first_success = requests.iter().filter_map(Request::success_time).min();

        let mut by_kind: BTreeMap<&str, Vec<&Request>> = BTreeMap::new();
        for request in requests {
            by_kind.entry(request.kind).or_default().push(request);
        }
        for (kind, requests) in by_kind {
            let ignored: Vec<&TimedOutRequest> = requests
                .iter()
                .filter_map(|request| match request.fate {
                    Fate::Ignored(ignored) if ignored.timed_out < until => Some(ignored),
                    _ => None,
                })
                .collect();
            let overdue = ignored.iter().filter(|each| each.sent <= overdue_before);
            let Some(earliest) = overdue.clone().next() else {
                continue;
            };

            // Take the first success of this type of request as the time since which the node
            // worked, and a success of another type only if there is none. A node may serve reads
            // before it has a leader.
            let successes = requests.iter().filter_map(|request| request.success_time());
            let working_since = successes.min().or(first_success).unwrap_or(Time::ZERO);
            let has_answered = requests.iter().any(|each| each.reply_time().is_some());
            let working_until = if has_answered { long_hold } else { Time::MAX };
            let while_working = overdue
                .clone()
                .find(|each| working_since <= each.sent && each.timed_out < working_until);

            found.push(Ignored {
                node,
                kind,
                operations: ignored.iter().map(|each| each.operation).collect(),
                total: requests.iter().filter(|each| each.sent < until).count(),
                has_answered,
                may_have_lacked_leader: while_working.is_none(),
                example: (*while_working.unwrap_or(earliest)).clone(),
            });
        }
    }
    found
}

/// Returns the time from which a request or a reply may have been lost, if there is one.
fn first_possible_loss(run: &FinishedRun) -> Option<Time> {
    let faults = run.faults.iter().filter(|fault| may_lose_requests(fault));
    let downtimes = run.downtimes.iter().map(|downtime| downtime.start);
    let exits = run.exits.iter().map(|exit| exit.time);
    let circumstances = run.circumstances.iter().filter(|circumstance| {
        matches!(
            circumstance.kind,
            CircumstanceKind::MessageLoss | CircumstanceKind::LineDiscarded
        )
    });

    faults
        .filter_map(|fault| fault.start)
        .chain(downtimes)
        .chain(exits)
        .chain(circumstances.map(|circumstance| Time(*circumstance.period.start())))
        .min()
}

/// Returns the start of the first `hold` that may have made the nodes give up on each other.
fn first_long_hold(run: &FinishedRun) -> Option<Time> {
    let holds = run
        .faults
        .iter()
        .filter(|fault| fault.scope.action == FaultKind::Hold);
    holds
        .filter_map(|hold| Some((hold.start?, hold.end.unwrap_or(Time::MAX))))
        .filter(|&(start, end)| end.since(start) >= LONG_HOLD)
        .map(|(start, _)| start)
        .min()
}

/// Returns `true` if `fault` may have kept a request from being answered before the run ended.
fn may_lose_requests(fault: &FaultRecord) -> bool {
    match fault.scope.action {
        FaultKind::Hold | FaultKind::Reorder | FaultKind::Duplicate => false,
        FaultKind::Partition | FaultKind::OneWay | FaultKind::Loss | FaultKind::Reset => {
            fault.affected > 0
        }
        // A message that a fault has slowed down can outlast the run.
        FaultKind::Latency
        | FaultKind::Slow
        | FaultKind::Bandwidth
        | FaultKind::Kill
        | FaultKind::Stop
        | FaultKind::Pause
        | FaultKind::Restart
        | FaultKind::Power
        | FaultKind::Clock
        | FaultKind::DiskError
        | FaultKind::Corrupt
        | FaultKind::Operator => true,
    }
}

/// Returns the requests to each node, in the order of their operations.
fn requests_by_node(run: &FinishedRun) -> Vec<Vec<Request<'_>>> {
    let workload = &*run.workload;
    let mut by_node: Vec<Vec<Request>> = run.nodes.iter().map(|_| Vec::new()).collect();

    for (index, operation) in super::requests(run) {
        let kinds = workload.requests(operation);
        let invoked = Time(operation.invoked);
        let timed_out = run.timed_out.get(&index);
        let requests = &mut by_node[operation.node];

        let Some(follow_up) = kinds.follow_up else {
            requests.push(Request {
                kind: kinds.main,
                sent: invoked,
                fate: last_fate(operation, timed_out, is_success(operation, workload)),
            });
            continue;
        };

        // The client sent the follow-up request when the reply to the main request arrived. That
        // time is recorded only if the follow-up has timed out. Otherwise, treat each of the two
        // requests as lasting for the whole operation.
        let sent = timed_out.map(|request| request.sent);
        requests.push(Request {
            kind: kinds.main,
            sent: invoked,
            fate: Fate::Answered {
                time: sent.unwrap_or(Time(operation.end_time())),
                is_success: true,
            },
        });
        requests.push(Request {
            kind: follow_up,
            sent: sent.unwrap_or(invoked),
            fate: last_fate(operation, timed_out, operation.cause.is_none()),
        });
    }
    by_node
}

/// Returns what became of the last request of `operation`.
fn last_fate<'a>(
    operation: &Operation,
    timed_out: Option<&'a TimedOutRequest>,
    is_success: bool,
) -> Fate<'a> {
    if let Some(request) = timed_out {
        return match request.late_reply {
            Some(time) => Fate::AnsweredLate(time),
            None if request.is_undelivered => Fate::Unknown,
            None => Fate::Ignored(request),
        };
    }
    match operation.completed {
        Some(time) if operation.cause_kind() != Some(&CauseKind::NodeDown) => Fate::Answered {
            time: Time(time),
            is_success,
        },
        _ => Fate::Unknown,
    }
}

/// Returns the latest time at which a request can have been sent if it is to be overdue at `now`,
/// judging by the node's slowest reply to its `requests`. Returns `None` if the node may still be
/// working through a backlog.
fn overdue_before(requests: &[Request], now: Time) -> Option<Time> {
    let mut slowest = Duration::ZERO;
    let mut last_late_reply = None;
    for request in requests {
        if let Some(time) = request.reply_time()
            && time <= now
        {
            slowest = slowest.max(time.since(request.sent));
            if matches!(request.fate, Fate::AnsweredLate(_)) {
                last_late_reply = last_late_reply.max(Some(time));
            }
        }
    }

    // A backlog need not be served in order, so no request is overdue while late replies keep coming.
    if last_late_reply.is_some_and(|time| now.since(time) <= slowest) {
        return None;
    }
    let wait = u64::try_from((slowest * PATIENCE).as_nanos()).ok()?;
    now.nanos().checked_sub(wait).map(Time)
}

/// The requests of one type to which one node replied with an error.
struct Rejected<'a> {
    /// The last operation that got an error.
    example: &'a Operation,
    error: &'a CauseKind,
}

/// Returns the types of request that a node kept rejecting and never served, although other nodes
/// served them and no message was lost. The node may also have ignored some of these requests.
fn find_rejected(run: &FinishedRun) -> Vec<Rejected<'_>> {
    // Look only at workloads in which each node has its own copy of the state. In the others, a node
    // may leave a request to a leader, or to the owner of a key.
    if run.workload.properties().final_state != Some(FinalState::PerNode)
        || run.end_reason != EndReason::Complete
        || first_possible_loss(run).is_some()
        || first_long_hold(run).is_some()
    {
        return Vec::new();
    }

    let mut first_successes: BTreeMap<&str, Time> = BTreeMap::new();
    let mut served = BTreeSet::new();
    let mut unserved: BTreeMap<(usize, &str), Vec<&Operation>> = BTreeMap::new();
    let mut last_errors = BTreeMap::new();
    let operations = run.history.operations.iter().chain(&run.history.probes);
    for (index, operation) in operations.enumerate() {
        let key = (operation.node, operation.f);
        let timed_out = run.timed_out.get(&index);
        if operation.outcome == Outcome::Ok {
            first_successes
                .entry(operation.f)
                .or_insert(Time(operation.end_time()));
            served.insert(key);
        } else if timed_out.is_some_and(|request| request.late_reply.is_some()) {
            // The content of a late reply is not recorded, so assume that it was a success.
            served.insert(key);
        } else if let Some(request) = timed_out {
            if !request.is_undelivered {
                unserved.entry(key).or_default().push(operation);
            }
        } else if let Some(error) = error(operation) {
            unserved.entry(key).or_default().push(operation);
            last_errors.insert(
                key,
                Rejected {
                    example: operation,
                    error,
                },
            );
        }
    }
    last_errors.retain(|key, _| !served.contains(key));

    let mut found = Vec::new();
    for ((node, kind), rejected) in last_errors {
        // If no node has served this type of request, `never-succeeded` reports that.
        let Some(&first_success) = first_successes.get(kind) else {
            continue;
        };
        // In a short run, the progress phase has kept asking the node until the end of the grace.
        let requests = &unserved[&(node, kind)];
        if requests.len() >= MIN_UNSERVED
            && let Some(last) = requests.last()
            && Time(last.invoked) >= first_success + REJECTION_GRACE
            && time_asked(requests) >= REJECTION_GRACE
        {
            found.push(rejected);
        }
    }
    found
}

/// Returns the error with which a node has replied to `operation`, which has not timed out.
pub(super) fn error(operation: &Operation) -> Option<&CauseKind> {
    let kind = operation.cause_kind()?;
    (!matches!(kind, CauseKind::NodeDown | CauseKind::MalformedReply)).then_some(kind)
}

/// Describes the `rejected` requests, without a final period.
fn describe_rejected(run: &FinishedRun, rejected: &Rejected) -> String {
    let example = rejected.example;
    format!(
        "{} replied to `{}` requests with errors and never served one, although no message was \
         lost.\nThe request that c{} sent at {} failed with `{}`",
        run.nodes[example.node],
        short(run.workload.requests(example).main),
        example.client,
        Time(example.invoked),
        short(rejected.error.as_str()),
    )
}

/// Sets the metric [`NEVER_ANSWERING`] of `verdict`, with an example unless it is 0.
pub(crate) fn set_metric(run: &FinishedRun, found: &[Ignored], verdict: &mut Verdict) {
    let mut examples: BTreeMap<usize, String> = BTreeMap::new();
    for ignored in found.iter().filter(|each| each.is_never_answering()) {
        examples
            .entry(ignored.node)
            .or_insert_with(|| describe(run, ignored));
    }
    for rejected in find_rejected(run) {
        examples
            .entry(rejected.example.node)
            .or_insert_with(|| describe_rejected(run, &rejected));
    }
    verdict.metrics.count(NEVER_ANSWERING, examples.len());

    if let Some((_, text)) = examples.pop_first() {
        verdict.examples.push(MetricExample {
            metric: NEVER_ANSWERING,
            text,
            warning: None,
            violation: None,
        });
    }
}

/// Returns the warning about the ignored requests that `verdict` does not report as an anomaly.
pub(crate) fn warning(run: &FinishedRun, found: &[Ignored], verdict: &Verdict) -> Option<Warning> {
    let mut cases: Vec<&Ignored> = found
        .iter()
        .filter(|each| !each.may_have_lacked_leader)
        .filter(|each| {
            let mut anomalies = verdict.anomalies.iter();
            !anomalies.any(|anomaly| reports(run, anomaly, each))
        })
        .collect();
    // The most frequent case comes first. The sort is stable, so ties keep the order of the nodes.
    cases.sort_by_key(|each| std::cmp::Reverse(each.operations.len()));
    let (first, others) = cases.split_first()?;

    let mut text = describe(run, first) + ".";
    let mut nodes_by_kind: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for other in others {
        nodes_by_kind
            .entry(other.kind)
            .or_default()
            .push(other.node);
    }
    for (kind, mut nodes) in nodes_by_kind.into_iter().take(MAX_LISTED) {
        nodes.sort_unstable();
        let names = list_nodes(run, nodes);
        let _ = write!(text, "\n{names} also left `{}` unanswered.", short(kind));
    }
    Some(Warning::new(WarningKind::Unanswered, text))
}

/// Returns `true` if `anomaly` already tells the user about the `ignored` requests.
fn reports(run: &FinishedRun, anomaly: &Anomaly, ignored: &Ignored) -> bool {
    match anomaly.kind {
        AnomalyKind::Assertion => {
            anomaly.metric.as_deref() == Some(NEVER_ANSWERING) && ignored.is_never_answering()
        }
        // These are about the whole cluster, and cite some of the requests that failed.
        AnomalyKind::NoProgress | AnomalyKind::NeverSucceeded => {
            let example = run.history.operation(ignored.example.operation);
            anomaly.operations.iter().any(|index| {
                run.timed_out.contains_key(index) && run.history.operation(*index).f == example.f
            })
        }
        _ => anomaly.class == Class::Silence && anomaly.node == Some(ignored.node),
    }
}

/// Describes the `ignored` requests and shows one of them, without a final period.
fn describe(run: &FinishedRun, ignored: &Ignored) -> String {
    let name = &run.nodes[ignored.node];
    let subject = match run.directory.adapter(ignored.node) {
        Some(_) => format!("the adapter of {name}"),
        None => name.to_string(),
    };
    let kind = short(ignored.kind);
    let count = grouped(ignored.operations.len() as u64);
    let total = grouped(ignored.total as u64);
    let noun = if ignored.total == 1 {
        "request"
    } else {
        "requests"
    };

    let mut text = match first_possible_loss(run) {
        None => format!(
            "{subject} never answered {count} of its {total} `{kind}` {noun}, although no message \
             was lost."
        ),
        Some(loss) => format!(
            "{subject} never answered at least {count} of the {total} `{kind}` {noun} that it got \
             before {loss}, although no message had been lost by then."
        ),
    };
    if has_unusable_output(run) {
        text += " However, Swelkie could not deliver everything that the nodes wrote.";
    }

    let example = &ignored.example;
    let _ = write!(
        text,
        "\nOne such request was `{}`, which {} sent at {}",
        excerpt(example.body.as_bytes(), MAX_QUOTED_REQUEST),
        run.directory.name(example.client),
        example.sent,
    );
    text
}

/// Returns `true` if a node has written something that may have been meant as a message, and that
/// nobody received.
fn has_unusable_output(run: &FinishedRun) -> bool {
    let has_violation = run.violations.iter().any(|violation| {
        violation.kind.can_lose_reply() || violation.kind == ViolationKind::NotARequest
    });
    let mut undelivered = run.undelivered.iter();
    has_violation || undelivered.any(|(reason, _)| reason != UndeliveredReason::NotAwaited)
}
