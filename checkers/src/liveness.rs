//! Checks that every node responds to its clients until the end of the run.
//!
//! A request is *unanswered* if it timed out and the node replied to no later request. Any reply
//! counts, including errors and late replies. A node is `unresponsive` (invalid) if it left at
//! least three requests unanswered over at least two timeout periods. Requests that a fault or the
//! harness may have [affected](crate::Cause::affected) are ignored. With fewer unanswered requests,
//! the verdict is unknown.
//!
//! A node that [still responds to its peers](History::responsive_to_peers) has not hung. It is
//! `unavailable` (unknown), because a correct consensus protocol may fail to elect a leader.
//!
//! ```text
//!   n0  |--read--|ok   |--add ····· timeout|--read ····· timeout|--read ····· timeout| end of run
//!                      └ unresponsive from here: 3 requests over 3 timeouts
//! ```

use swelkie_protocol::text::{excerpt, short};

use crate::history::{History, Nanos, Operation, Outcome, Phase};
use crate::verdict::{Anomaly, Validity, Verdict};

/// The kinds of anomaly that report a node that does not answer.
pub const KINDS: [&str; 3] = ["unresponsive", "unavailable", "no-final-read"];
/// The kind of anomaly that reports a cluster that did not work again after its faults.
pub const NO_PROGRESS: &str = "no-progress";
/// The number of unanswered requests needed to conclude that a node has hung.
pub const MIN_UNANSWERED: usize = 3;
/// The number of timeout periods that those requests must span.
const MIN_TIMEOUTS: Nanos = 2;

/// The outcome of the last requests to one node.
#[derive(Clone, Default)]
struct LastRequests {
    /// The unanswered requests that no fault affected.
    unanswered: Vec<usize>,
    /// The last request of the final phase.
    last_final: Option<usize>,
    /// `true` if a request of the final phase succeeded.
    has_final_read: bool,
}

/// Returns `true` if the client timed out, or if the node replied with a `timeout` error.
fn timed_out(operation: &Operation) -> bool {
    let cause = operation.cause.as_ref();
    cause.is_some_and(|cause| cause.kind == "timeout")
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
        // Only a reply to this request clears the node: it could answer an older one and then hang.
        let answered = history.nodes[operation.node].last_served == operation.invoked;
        suspects[operation.node] = timed_out(operation) && !answered;
    }
    suspects
}

/// Returns `true` if some checked node missed its last request, but has not yet missed enough
/// requests to be called unresponsive.
#[must_use]
pub fn is_inconclusive(history: &History) -> bool {
    let nodes = last_requests(history);
    let unknown = |node: usize| !is_unresponsive(history, &nodes[node].unanswered);
    let mut suspects = suspects(history).into_iter().enumerate();
    suspects.any(|(node, suspect)| suspect && history.nodes[node].checked && unknown(node))
}

fn last_requests(history: &History) -> Vec<LastRequests> {
    let mut nodes = vec![LastRequests::default(); history.nodes.len()];
    for (index, operation) in history.operations.iter().enumerate() {
        // The progress phase needs only one node to answer, so it holds nothing against the others.
        if operation.phase == Phase::Progress {
            continue;
        }
        let last = &mut nodes[operation.node];
        if operation.phase == Phase::Final {
            last.last_final = Some(index);
            let answered = history.nodes[operation.node].last_served >= operation.invoked;
            last.has_final_read |= operation.outcome == Outcome::Ok && answered;
        }
        let affected = operation.cause.as_ref().is_some_and(|cause| cause.affected);
        if !affected && is_unanswered(history, operation) {
            last.unanswered.push(index);
        }
    }
    nodes
}

/// Adds an anomaly for each checked node that stopped responding. If `final_reads` is set, also
/// adds `no-final-read` (unknown) for each other node without a successful final read.
pub(crate) fn check(history: &History, final_reads: bool, verdict: &mut Verdict) {
    let nodes = last_requests(history);
    let checked = || (0..nodes.len()).filter(|&node| history.nodes[node].checked);
    for node in checked().filter(|&node| !nodes[node].has_final_read) {
        let last = &nodes[node];
        let responsive = history.responsive_to_peers.contains(&node);
        let is_unresponsive = is_unresponsive(history, &last.unanswered);
        let (validity, anomaly) = if is_unresponsive && responsive {
            (Validity::Unknown, unavailable(history, node, last))
        } else if is_unresponsive {
            (Validity::Invalid, unresponsive(history, node, last))
        } else if final_reads {
            (Validity::Unknown, no_final_read(history, node, last))
        } else if !last.unanswered.is_empty() {
            (Validity::Unknown, unresponsive(history, node, last))
        } else {
            continue;
        };
        verdict.add_anomaly(validity, anomaly.with_node(history, node).provisional());
    }
    if final_reads && checked().next().is_none() {
        let text = "no node was left to read after recovery, so the final state cannot be checked";
        let anomaly = Anomaly::new("no-final-read", text).provisional();
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }
}

/// Returns `true` if enough requests went unanswered, for long enough, to conclude a hang.
fn is_unresponsive(history: &History, unanswered: &[usize]) -> bool {
    let spans = unanswered.iter().map(|&index| {
        let operation = &history.operations[index];
        let completed = operation.completed.unwrap_or(operation.invoked);
        (operation.invoked, completed)
    });
    let start = spans.clone().map(|(invoked, _)| invoked).min();
    let end = spans.clone().map(|(_, completed)| completed).max();
    let timeout = spans.map(|(invoked, completed)| completed - invoked).min();
    let (Some(start), Some(end), Some(timeout)) = (start, end, timeout) else {
        return false;
    };
    unanswered.len() >= MIN_UNANSWERED && end - start >= MIN_TIMEOUTS * timeout
}

/// Returns the operation that the last timely reply of `node` completed.
#[must_use]
pub fn last_reply(history: &History, node: usize) -> Option<&Operation> {
    let last_served = history.nodes[node].last_served;
    let requests = || {
        let operations = history.operations.iter();
        operations.filter(move |operation| operation.node == node)
    };
    let client_timeout = requests()
        .filter(|operation| is_unanswered(history, operation))
        .filter_map(duration)
        .min();

    requests()
        .filter(|operation| operation.invoked <= last_served && operation.completed.is_some())
        .filter(|operation| match operation.cause.as_deref() {
            Some(cause) if cause.kind == "node-down" => false,
            // A `timeout` error from the node is a reply. It precedes the client's own timeout.
            Some(_) if timed_out(operation) => {
                operation.invoked == last_served && duration(operation) < client_timeout
            }
            _ => true,
        })
        .max_by_key(|operation| operation.completed)
}

fn duration(operation: &Operation) -> Option<Nanos> {
    Some(operation.completed? - operation.invoked)
}

fn describe_last_reply(history: &History, node: usize) -> String {
    let Some(operation) = last_reply(history, node) else {
        return "it never answered an operation in time".to_owned();
    };
    let completed = operation.completed.unwrap_or(operation.invoked);
    // A late reply, or the reply to `init` after a restart, is not part of the history.
    let reply = if history.nodes[node].last_served > completed {
        "last timely reply to an operation"
    } else {
        "last reply"
    };
    format!(
        "its {reply} was{} (to `{}`)",
        history.when("at", completed),
        short(operation.f)
    )
}

fn unresponsive(history: &History, node: usize, last: &LastRequests) -> Anomaly {
    let since = history.operations[last.unanswered[0]].invoked;
    let name = &history.nodes[node].name;
    let count = match last.unanswered.len() {
        1 => "1 request".to_owned(),
        count => format!("{count} requests"),
    };
    let mut text = format!(
        "{name} left {count} unanswered{} to the end of the run; {}",
        history.when("from", since),
        describe_last_reply(history, node),
    );
    if !is_unresponsive(history, &last.unanswered) {
        text += ". That is too few to tell whether the node has hung; increase the time limit";
    }
    let evidence = last.unanswered.iter().copied().take(crate::MAX_EXAMPLES);
    Anomaly::new("unresponsive", text)
        .with_time(since)
        .with_operations(evidence)
}

fn unavailable(history: &History, node: usize, last: &LastRequests) -> Anomaly {
    let since = history.operations[last.unanswered[0]].invoked;
    let text = format!(
        "{} is unavailable: it left {} requests unanswered{} to the end of recovery, but still \
         responded to its peers. It may be waiting for a leader or a quorum; \
         try a longer --recovery or a lower --latency",
        history.nodes[node].name,
        last.unanswered.len(),
        history.when("from", since)
    );
    let evidence = last.unanswered.iter().copied().take(crate::MAX_EXAMPLES);
    Anomaly::new("unavailable", text)
        .with_time(since)
        .with_operations(evidence)
}

fn no_final_read(history: &History, node: usize, last: &LastRequests) -> Anomaly {
    let detail = last
        .last_final
        .map_or("no read was sent".to_owned(), |index| {
            let operation = &history.operations[index];
            let cause = match operation.cause.as_deref() {
                None => "no reply".to_owned(),
                Some(cause) if cause.text.is_empty() => short(cause.kind.as_str()),
                Some(cause) => format!(
                    "{}: {}",
                    short(cause.kind.as_str()),
                    excerpt(&cause.text, 200)
                ),
            };
            format!("invoked{}: {cause}", history.when("at", operation.invoked))
        });
    let name = &history.nodes[node].name;
    let text = format!(
        "{name} has no successful final read ({detail}), so its final state cannot be checked"
    );
    Anomaly::new("no-final-read", text).with_operations(last.last_final)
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
        check(&history, false, &mut verdict);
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
        let verdict = verdict(&three, |_| false);
        assert_eq!(
            verdict.anomalies[0].text,
            "n0 left 3 requests unanswered from 3.200 s to the end of the run; its last reply \
             was at 3.001 s (to `add`)"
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
            describe_last_reply(&history, 0)
        };

        // The node came up at the instant of a request that timed out.
        assert_eq!(
            describe(&[info(0, 5000)], 0),
            "it never answered an operation in time"
        );
        // The node replied with a `timeout` error.
        assert_eq!(
            describe(&[ok(0, 1), info(100, 200)], 100),
            "its last reply was at 0.200 s (to `add`)"
        );
        // The node replied to the second request too late.
        assert_eq!(
            describe(&[ok(0, 1), info(100, 5100)], 5500),
            "its last timely reply to an operation was at 0.001 s (to `add`)"
        );
    }

    #[test]
    fn timeout_error_counts_as_a_reply() {
        let mut builder = HistoryBuilder::new(1);
        builder.add(0, 0, info(1, 2));
        let mut history = builder.build();
        for (last_served, expected) in [(0, Validity::Unknown), (ms(1), Validity::Valid)] {
            history.nodes[0].last_served = last_served;
            let mut verdict = Verdict::valid();
            check(&history, false, &mut verdict);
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
        check(&history, true, &mut verdict);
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
            check(&builder.build(), true, &mut verdict);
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
