//! Checks that every node responds to its clients until the end of the run.
//!
//! A request is *unanswered* if it timed out and the node replied to no later request. Any reply
//! counts, including errors and late replies. A node is `unresponsive` (invalid) if it left at
//! least three requests unanswered over at least two timeout periods. Requests that a fault or the
//! harness may have [affected](crate::Cause::affected) are ignored. If a node left some requests
//! unanswered, but too few or for too short a time, the verdict is unknown. A node that completed
//! its final read is not reported.
//!
//! ```text
//!   n0  |--read--|ok   |--add ····· timeout|--read ····· timeout|--read ····· timeout| end of run
//!                      └ unresponsive from here: 3 requests over 3 timeouts
//! ```
//!
//! The progress phase gives a silent node its last requests. It is defined in
//! `harness/engine/src/clients/progress/mod.rs`, which also lists the related anomalies.

use std::collections::BTreeSet;

use swelkie_protocol::text::{excerpt, short};

use crate::excuses::Scope;
use crate::history::{History, MAX_EXAMPLES, Nanos, Operation, Outcome, Phase};
use crate::kinds::{AnomalyKind, CauseKind};
use crate::verdict::{Anomaly, Validity, Verdict};

/// The number of unanswered requests needed to conclude that a node has hung.
pub const MIN_UNANSWERED: usize = 3;
/// The number of timeout periods that those requests must span.
const MIN_TIMEOUTS: Nanos = 2;
/// The number of characters that are shown of the text of an error.
const ERROR_CHARS: usize = 200;

/// A function that returns the type of the message with which a client starts an operation.
type RequestType = fn(&Operation) -> &'static str;

/// The outcome of the last requests to one node.
#[derive(Clone, Default)]
struct LastRequests {
    /// The first unanswered request, even if a fault affected it. The silence began no later.
    first_unanswered: Option<usize>,
    /// The unanswered requests that no fault affected.
    unanswered: Vec<usize>,
    /// The last request of the final phase.
    last_final: Option<usize>,
    /// `true` if a request of the final phase succeeded, and the node did not hang later in it.
    has_final_read: bool,
}

/// Returns `true` if the client timed out, or if the node replied with a `timeout` error.
#[must_use]
pub fn timed_out(operation: &Operation) -> bool {
    operation.cause_kind() == Some(&CauseKind::Timeout)
}

/// Returns `true` if the request timed out and the node replied to no later request.
fn is_unanswered(history: &History, operation: &Operation) -> bool {
    timed_out(operation) && operation.invoked > history.nodes[operation.node].last_served
}

/// Returns, for each node, `true` if its last request timed out and it should be probed again.
#[must_use]
pub fn suspects(history: &History) -> Vec<bool> {
    let mut suspects = vec![false; history.nodes.len()];
    for operation in &history.operations {
        // The node stays a suspect unless it has replied to this very request. A reply to an older
        // request is not enough, because the node may have hung after sending it.
        let answered = history.nodes[operation.node].last_served == operation.invoked;
        suspects[operation.node] = timed_out(operation) && !answered;
    }
    suspects
}

/// Returns `true` if the last request to some checked node timed out, and got no late reply.
#[must_use]
pub fn has_suspect(history: &History) -> bool {
    let suspects = suspects(history);
    history.checked_nodes().any(|node| suspects[node])
}

/// Returns `true` if the last request to some checked node timed out, but the node has not yet left
/// enough requests unanswered to be called unresponsive.
#[must_use]
pub fn is_inconclusive(history: &History) -> bool {
    let nodes = last_requests(history);
    let suspects = suspects(history);
    history
        .checked_nodes()
        .any(|node| suspects[node] && !is_unresponsive(history, &nodes[node].unanswered))
}

/// Returns the nodes that the history of a finished run shows to be `unresponsive`.
#[must_use]
pub fn unresponsive_nodes(history: &History) -> Vec<usize> {
    let nodes = last_requests(history);
    history
        .checked_nodes()
        .filter(|&node| !nodes[node].has_final_read)
        .filter(|&node| is_unresponsive(history, &nodes[node].unanswered))
        .collect()
}

/// Returns the nodes that fell silent before the progress phase, and are `unresponsive` if the
/// requests of that phase count too. Only the requests to a node after `since(node)` count.
#[must_use]
pub fn unresponsive_since(history: &History, since: impl Fn(usize) -> Nanos) -> Vec<usize> {
    let mut unanswered = vec![Vec::new(); history.nodes.len()];
    for (index, request) in history.operations.iter().enumerate() {
        if is_unanswered(history, request)
            && !request.is_affected()
            && request.invoked > since(request.node)
        {
            unanswered[request.node].push(index);
        }
    }

    let nodes = last_requests(history);
    history
        .checked_nodes()
        .filter(|&node| nodes[node].first_unanswered.is_some() && !nodes[node].has_final_read)
        .filter(|&node| is_unresponsive(history, &unanswered[node]))
        .collect()
}

fn last_requests(history: &History) -> Vec<LastRequests> {
    let mut nodes = vec![LastRequests::default(); history.nodes.len()];
    for (index, operation) in history.operations.iter().enumerate() {
        // Ignore the requests of the progress phase, unless the engine has listed the node as
        // absent. Until the cluster has made progress, the lack of a leader may explain a node's
        // silence.
        if operation.phase == Phase::Progress && !history.absentees.contains(&operation.node) {
            continue;
        }

        let last = &mut nodes[operation.node];
        if operation.phase == Phase::Final {
            last.last_final = Some(index);
            let answered = history.nodes[operation.node].last_served >= operation.invoked;
            last.has_final_read |= operation.outcome == Outcome::Ok && answered;
        }
        if is_unanswered(history, operation) {
            last.first_unanswered.get_or_insert(index);
            if !operation.is_affected() {
                last.unanswered.push(index);
            }
        }

        // A final read can consist of many requests. If the node answered the first ones and then
        // hung, it does not count as having a final read.
        if operation.phase == Phase::Final && last.unanswered.len() >= MIN_UNANSWERED {
            last.has_final_read = false;
        }
    }
    nodes
}

/// Adds an anomaly for each checked node that stopped responding.
pub(crate) fn check(history: &History, verdict: &mut Verdict) {
    check_requests(history, verdict, |operation| operation.f);
}

/// Like [`check`], for a workload whose requests are not all named after their operations.
pub(crate) fn check_requests(history: &History, verdict: &mut Verdict, request_type: RequestType) {
    check_nodes(history, verdict, request_type, |node, last| {
        let is_suspect = !last.unanswered.is_empty();
        is_suspect.then(|| unresponsive(history, node, last, request_type))
    });
}

/// Like [`check`], but adds `no-final-read` (unknown) for each other checked node without a
/// successful final read.
pub(crate) fn check_with_final_reads(history: &History, verdict: &mut Verdict) {
    let request_type: RequestType = |operation| operation.f;
    check_nodes(history, verdict, request_type, |node, last| {
        Some(no_final_read(history, node, last))
    });

    if history.checked_nodes().next().is_none() {
        let text = "no node was left to read after recovery, so the final state cannot be checked";
        let anomaly = Anomaly::new(AnomalyKind::NoFinalRead, text);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
}

/// Judges each checked node without a successful final read. If too few requests went unanswered
/// to conclude a hang, `describe_doubt` decides whether the node makes the verdict unknown.
fn check_nodes(
    history: &History,
    verdict: &mut Verdict,
    request_type: RequestType,
    describe_doubt: impl Fn(usize, &LastRequests) -> Option<Anomaly>,
) {
    let nodes = last_requests(history);
    for node in history.checked_nodes() {
        let last = &nodes[node];
        if last.has_final_read {
            continue;
        }

        let (validity, mut anomaly) = if is_unresponsive(history, &last.unanswered) {
            (
                Validity::Invalid,
                unresponsive(history, node, last, request_type),
            )
        } else if let Some(doubt) = describe_doubt(node, last) {
            (Validity::Unknown, doubt)
        } else {
            continue;
        };
        anomaly.scope = Scope::of_node(node, history.nodes[node].last_served..=Nanos::MAX);
        verdict.add_anomaly(validity, anomaly.with_node(history, node));
    }
}

/// Returns `true` if the requests with these indices, which a node never answered, are enough to
/// conclude a hang. Requests that a fault may have affected do not count.
#[must_use]
pub fn proves_hang(history: &History, unanswered: &[usize]) -> bool {
    let mut unaffected = unanswered.to_vec();
    unaffected.retain(|&index| !history.operations[index].is_affected());
    is_unresponsive(history, &unaffected)
}

/// Returns `true` if enough requests went unanswered, for long enough, to conclude a hang.
fn is_unresponsive(history: &History, unanswered: &[usize]) -> bool {
    if unanswered.len() < MIN_UNANSWERED {
        return false;
    }

    let mut start = Nanos::MAX;
    let mut end = 0;
    // The history does not record the client's timeout, so use the shortest wait of an unanswered
    // request.
    let mut timeout = Nanos::MAX;
    for &index in unanswered {
        let request = &history.operations[index];
        start = start.min(request.invoked);
        end = end.max(request.end_time());
        timeout = timeout.min(request.end_time() - request.invoked);
    }
    end - start >= MIN_TIMEOUTS * timeout
}

/// Returns the last operation that `node` replied to before the client timed out.
#[must_use]
pub fn last_reply(history: &History, node: usize) -> Option<&Operation> {
    let last_served = history.nodes[node].last_served;
    let requests = history
        .operations
        .iter()
        .filter(|operation| operation.node == node);

    // The history does not record the client's timeout, so use the shortest wait of an unanswered
    // request.
    let client_timeout = requests
        .clone()
        .filter(|operation| is_unanswered(history, operation))
        .filter_map(duration)
        .min();

    requests
        .filter(|operation| has_timely_reply(operation, last_served, client_timeout))
        .max_by_key(|operation| operation.completed)
}

/// Returns `true` if a reply of its node completed `operation`. `last_served` is the invocation
/// time of the latest request that the node replied to.
fn has_timely_reply(
    operation: &Operation,
    last_served: Nanos,
    client_timeout: Option<Nanos>,
) -> bool {
    if operation.invoked > last_served || operation.completed.is_none() {
        return false;
    }
    match operation.cause_kind() {
        Some(CauseKind::NodeDown) => false,
        // A `timeout` error that the node itself sent is a reply. It can be recognized because it
        // completes the operation before the client's own timeout.
        Some(CauseKind::Timeout) => {
            operation.invoked == last_served && duration(operation) < client_timeout
        }
        _ => true,
    }
}

fn duration(operation: &Operation) -> Option<Nanos> {
    Some(operation.completed? - operation.invoked)
}

/// Describes since when `node` has been silent, as a verb phrase that follows the node's name.
fn describe_silence(history: &History, node: usize, request_type: RequestType) -> String {
    let Some(operation) = last_reply(history, node) else {
        return "never answered an operation in time".to_owned();
    };
    let completed = operation.end_time();
    // If the node was heard from later, say "last timely reply". The history has no operation for a
    // late reply, or for the reply to `init` after a restart.
    let reply = if history.nodes[node].last_served > completed {
        "last timely reply"
    } else {
        "reply"
    };
    format!(
        "stopped answering after its {reply} to `{}`{}",
        short(request_type(operation)),
        history.when("at", completed),
    )
}

/// Returns a sentence for the anomaly if the node had been ignoring one kind of request while it
/// still answered others. `first` is the index of the first request of its final silence.
///
/// For example, a node may be stuck on reads from early on. It seems to fall silent only at the end
/// of the run, when it gets nothing but reads, and the sentence points to the real start.
fn describe_earlier_timeouts(
    history: &History,
    first: usize,
    request_type: RequestType,
) -> Option<String> {
    let request = &history.operations[first];
    let reply = last_reply(history, request.node)?;
    let earlier: Vec<&Operation> = history.operations[..first]
        .iter()
        .rev()
        .filter(|earlier| earlier.node == request.node && earlier.f == request.f)
        .take_while(|earlier| timed_out(earlier) && earlier.outcome != Outcome::Ok)
        .filter(|earlier| earlier.end_time() <= reply.invoked)
        .collect();
    if reply.f == request.f || earlier.len() < MIN_UNANSWERED {
        return None;
    }
    Some(format!(
        ". Its `{}` requests had already been timing out{}, while it still answered others",
        short(request_type(request)),
        history.when("since", earlier.last()?.invoked),
    ))
}

/// Returns a request that `node` has left unanswered, if the node need not have hung. That is the case
/// if its final silence consists of kinds of request that never succeeded, and some node has gone on
/// to answer another request after ignoring such a one.
///
/// For example, a program may never reply to reads. Each node then seems to fall silent as soon as
/// all of its clients are waiting for a read.
#[must_use]
pub fn ignored_request(history: &History, node: usize) -> Option<&Operation> {
    // Consider all kinds of request in the silence. If one of them used to work, the node really
    // has stopped answering.
    let unanswered: Vec<&Operation> = history
        .operations
        .iter()
        .filter(|each| each.node == node && is_unanswered(history, each) && !each.is_affected())
        .collect();
    let ignored_kinds: BTreeSet<&str> = unanswered.iter().map(|request| request.f).collect();
    let mut operations = history.operations.iter().chain(&history.probes);
    if operations.any(|each| each.outcome == Outcome::Ok && ignored_kinds.contains(each.f))
        || last_reply(history, node).is_some_and(|reply| ignored_kinds.contains(reply.f))
    {
        return None;
    }

    // Accept the evidence of any node, because the clients of this one may by chance have sent
    // nothing else.
    let has_gone_on = (0..history.nodes.len()).any(|witness| {
        let Some(reply) = last_reply(history, witness) else {
            return false;
        };
        history.operations.iter().any(|earlier| {
            earlier.node == witness
                && earlier.invoked < reply.invoked
                && ignored_kinds.contains(earlier.f)
                && timed_out(earlier)
        })
    });
    if has_gone_on {
        unanswered.first().copied()
    } else {
        None
    }
}

fn unresponsive(
    history: &History,
    node: usize,
    last: &LastRequests,
    request_type: RequestType,
) -> Anomaly {
    let first = last.first_unanswered.unwrap_or(last.unanswered[0]);
    // The silence may have begun earlier, with a request that was invoked at the same instant as
    // the last answered one.
    let simultaneous = history.operations.iter().position(|request| {
        request.node == node
            && request.invoked == history.nodes[node].last_served
            && timed_out(request)
            && request.outcome != Outcome::Ok
            && duration(request) >= duration(&history.operations[first])
    });
    let first = simultaneous.unwrap_or(first);
    let request = &history.operations[first];
    let name = &history.nodes[node].name;
    let text = if let Some(ignored) = ignored_request(history, node) {
        let ignored = short(request_type(ignored));
        match last_reply(history, node) {
            Some(reply) => format!(
                "{name} answered `{}`, but `{ignored}` never succeeded",
                short(request_type(reply))
            ),
            None => format!("{name} did not answer `{ignored}`, which never succeeded"),
        }
    } else {
        let mut text = format!(
            "{name} {}; the first request that it left unanswered was `{}`{}",
            describe_silence(history, node, request_type),
            short(request_type(request)),
            history.when("at", request.invoked),
        );
        text.extend(describe_earlier_timeouts(history, first, request_type));
        if !is_unresponsive(history, &last.unanswered) {
            text += ". The run ended too soon to tell whether the node has hung; increase the \
                     time limit";
        }
        text
    };

    // Cite the first request, which shows when the silence began, and then the requests that no
    // fault affected, which prove it.
    let later = last
        .unanswered
        .iter()
        .copied()
        .filter(|&index| index != first);
    let evidence = std::iter::once(first).chain(later).take(MAX_EXAMPLES);
    Anomaly::new(AnomalyKind::Unresponsive, text)
        .with_time(request.invoked)
        .with_operations(evidence)
}

fn no_final_read(history: &History, node: usize, last: &LastRequests) -> Anomaly {
    let detail = match last.last_final {
        Some(index) => {
            let read = &history.operations[index];
            format!(
                "invoked{}: {}",
                history.when("at", read.invoked),
                describe_error(read)
            )
        }
        None => "no read was sent".to_owned(),
    };

    let name = &history.nodes[node].name;
    let text = format!(
        "{name} has no successful final read ({detail}), so its final state cannot be checked"
    );
    Anomaly::new(AnomalyKind::NoFinalRead, text).with_operations(last.last_final)
}

/// Describes how an operation failed, with the text of the error escaped.
#[must_use]
pub fn describe_error(operation: &Operation) -> String {
    let Some(cause) = &operation.cause else {
        return "no reply".to_owned();
    };

    // An imported history need not name its errors.
    let kind = match cause.kind.as_str() {
        "" => "an error".to_owned(),
        kind => short(kind),
    };
    if cause.text.is_empty() {
        kind
    } else {
        format!("{kind}: {}", excerpt(&cause.text, ERROR_CHARS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, Span, info, ms, ok};

    /// Checks a node that has a 5 s timeout, replies once at 3 s, and then ignores `unanswered`.
    fn verdict(unanswered: &[(u64, u64)], affected: impl Fn(usize) -> bool) -> Verdict {
        let mut builder = HistoryBuilder::new(1);
        builder.add(0, 0, info(1000, 6000));
        builder.add(0, 1, ok(3000, 3001));
        for &(invoked, completed) in unanswered {
            builder.add(0, 2, info(invoked, completed));
        }
        let mut history = builder.build();
        for (index, operation) in history.operations.iter_mut().skip(2).enumerate() {
            operation.cause.as_mut().expect("a cause").affected = affected(index);
        }
        let mut verdict = Verdict::valid();
        check(&history, &mut verdict);
        assert_eq!(suspects(&history), [!unanswered.is_empty()]);
        verdict
    }

    #[test]
    fn requires_three_requests_over_two_timeouts() {
        let three = [(3200, 8200), (8300, 13_300), (13_400, 18_400)];
        let concurrent = [(3200, 8200), (3300, 8300), (3400, 8400), (3500, 8500)];
        for (unanswered, affected, expected) in [
            (&three[..], None, Validity::Invalid),
            (&three, Some(1), Validity::Unknown),
            (&three[..2], None, Validity::Unknown),
            (&concurrent, None, Validity::Unknown),
            (&three[..1], Some(0), Validity::Valid),
            (&[], None, Validity::Valid),
        ] {
            let verdict = verdict(unanswered, |index| Some(index) == affected);
            assert_eq!(verdict.validity, expected, "{unanswered:?} {verdict:?}");
        }

        // A fault during the first request does not postpone the beginning of the silence.
        let four = [three[0], three[1], three[2], (18_500, 23_500)];
        let verdict = verdict(&four, |index| index == 0);
        assert_eq!(
            verdict.anomalies[0].text,
            "n0 stopped answering after its reply to `add` at 3.001 s; the first request that it \
             left unanswered was `add` at 3.200 s"
        );
    }

    #[test]
    fn last_reply_is_not_a_timeout() {
        let describe = |spans: &[Span], last_served| {
            let mut builder = HistoryBuilder::new(1);
            for &span in spans.iter().chain(&[info(6000, 11_000)]) {
                builder.add(0, 0, span);
            }
            let mut history = builder.build();
            history.nodes[0].last_served = ms(last_served);
            describe_silence(&history, 0, |operation| operation.f)
        };

        // The node came up at the instant of a request that timed out.
        assert_eq!(
            describe(&[info(0, 5000)], 0),
            "never answered an operation in time"
        );
        // The node replied with a `timeout` error.
        assert_eq!(
            describe(&[ok(0, 1), info(100, 200)], 100),
            "stopped answering after its reply to `add` at 0.200 s"
        );
        // The node replied to the second request too late.
        assert_eq!(
            describe(&[ok(0, 1), info(100, 5100)], 5500),
            "stopped answering after its last timely reply to `add` at 0.001 s"
        );
    }

    #[test]
    fn request_that_never_succeeded_is_not_called_a_hang() {
        // n0 ignores a read, answers an add, and then ignores its final reads.
        let describe = |extend: fn(&mut HistoryBuilder)| {
            let mut builder = HistoryBuilder::new(2);
            builder.read(0, Phase::Main, info(1, 11), &[]);
            builder.add(0, 0, ok(12, 13));
            for start in [20, 30, 40] {
                builder.read(0, Phase::Final, info(start, start + 10), &[]);
            }
            extend(&mut builder);

            let mut verdict = Verdict::valid();
            check(&builder.build(), &mut verdict);
            verdict.anomalies.remove(0).text
        };
        assert_eq!(
            describe(|_| {}),
            "n0 answered `add`, but `read` never succeeded"
        );

        let after_a_hang = describe(|builder| {
            builder.add(0, 1, info(50, 60));
        });
        let after_a_success = describe(|builder| {
            builder.read(1, Phase::Final, ok(50, 51), &[0]);
        });
        for text in [after_a_hang, after_a_success] {
            assert!(text.starts_with("n0 stopped answering"), "{text}");
        }
    }

    #[test]
    fn one_node_can_show_that_a_request_is_ignored() {
        // Only n0 gets another request after its first read. n2 gets nothing but reads.
        let describe = |witness_goes_on: bool| {
            let mut builder = HistoryBuilder::new(3);
            builder.add(1, 0, ok(0, 1));
            builder.read(0, Phase::Main, info(1, 11), &[]);
            if witness_goes_on {
                builder.add(0, 1, ok(12, 13));
            }
            for start in [20, 30, 40] {
                builder.read(1, Phase::Final, info(start, start + 10), &[]);
                builder.read(2, Phase::Final, info(start, start + 10), &[]);
            }

            let mut verdict = Verdict::valid();
            check(&builder.build(), &mut verdict);
            let texts: Vec<String> = verdict
                .anomalies
                .into_iter()
                .map(|each| each.text)
                .collect();
            texts.join("\n")
        };

        let text = describe(true);
        assert!(
            text.contains("n1 answered `add`, but `read` never succeeded"),
            "{text}"
        );
        assert!(
            text.contains("n2 did not answer `read`, which never succeeded"),
            "{text}"
        );

        // Without that evidence, the first read may have made each node hang.
        let text = describe(false);
        assert!(text.contains("n1 stopped answering"), "{text}");
    }

    #[test]
    fn timeout_error_counts_as_a_reply() {
        let mut builder = HistoryBuilder::new(1);
        builder.add(0, 0, info(1, 2));
        let mut history = builder.build();
        for (last_served, expected) in [(0, Validity::Unknown), (ms(1), Validity::Valid)] {
            history.nodes[0].last_served = last_served;
            let mut verdict = Verdict::valid();
            check(&history, &mut verdict);
            assert_eq!(verdict.validity, expected, "served at {last_served} ns");
        }
    }

    #[test]
    fn missing_final_read_reports_its_cause() {
        let mut builder = HistoryBuilder::new(1);
        builder.read(0, Phase::Final, info(10, 20), &[]);
        let mut history = builder.build();
        let cause = history.operations[0].cause.as_mut().expect("a cause");
        (cause.kind, cause.text) = ("malformed-reply".into(), "no `messages`".to_owned());
        let mut verdict = Verdict::valid();
        check_with_final_reads(&history, &mut verdict);
        let text = &verdict.anomalies[0].text;
        assert!(text.contains("malformed-reply: no `messages`)"), "{text}");
    }

    #[test]
    fn reports_one_anomaly_per_node() {
        let kinds = |spans: &[Span]| {
            let mut builder = HistoryBuilder::new(1);
            builder.add(0, 0, ok(1, 2));
            for &span in spans {
                builder.read(0, Phase::Final, span, &[]);
            }
            let mut verdict = Verdict::valid();
            check_with_final_reads(&builder.build(), &mut verdict);
            let kinds = verdict
                .anomalies
                .iter()
                .map(|anomaly| anomaly.kind.to_string());
            (verdict.validity, kinds.collect::<Vec<_>>().join(" "))
        };
        let reads = [info(10, 20), info(20, 30), info(30, 40)];
        assert_eq!(
            kinds(&reads),
            (Validity::Invalid, "unresponsive".to_owned())
        );
        let unknown = (Validity::Unknown, "no-final-read".to_owned());
        assert_eq!(kinds(&reads[..2]), unknown);
        assert_eq!(kinds(&[]), unknown);
        assert_eq!(
            kinds(&[info(10, 20), ok(20, 21)]),
            (Validity::Valid, String::new())
        );
    }
}
