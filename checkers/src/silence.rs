//! Every node answers its clients up to the end.
//!
//! A node left requests unanswered if they timed out and it answered none that was
//! invoked later, in time or too late, whatever it said. At least three of them over at least two
//! reply time-outs break its promise, unless a fault or the harness had a hand in it
//! ([`Cause::touched`](crate::Cause::touched)). With fewer nobody knows.
//!
//! A node that [still responds to its peers](History::responsive_to_peers) does not hang. It is
//! `unavailable`, which is UNKNOWN: a correct consensus protocol may fail to elect a leader.
//!
//! ```text
//!   n0  |--read--|ok   |--add ····· time-out|--read ····· time-out|--read ····· time-out| the end
//!                      └ silent since then: 3 requests over 3 time-outs
//! ```

use swelkie_protocol::text::{excerpt, short};
use swelkie_protocol::units::moment;

use crate::history::{History, Nanos, Operation, Outcome, Phase};
use crate::verdict::{Anomaly, Validity, Verdict};

/// The kinds of anomaly that report a node that does not answer.
pub const KINDS: [&str; 3] = ["silent", "unavailable", "no-final-read"];
/// So many unanswered requests show that a node hangs.
pub const REQUESTS: usize = 3;
const TIMEOUTS: Nanos = 2;

/// What a node did with its last requests.
#[derive(Clone, Default)]
struct LastRequests {
    /// Those it left unanswered though nothing had a hand in it.
    unanswered: Vec<usize>,
    /// Its last final request.
    asked: Option<usize>,
    /// Whether it served a final request.
    served: bool,
}

/// That may also be what the node answered.
fn timed_out(operation: &Operation) -> bool {
    let cause = operation.cause.as_ref();
    cause.is_some_and(|cause| cause.kind == "timeout")
}

/// Whether a node left a request unanswered, for whatever reason.
fn is_unanswered(history: &History, operation: &Operation) -> bool {
    timed_out(operation) && operation.invoked > history.nodes[operation.node].served
}

/// Which nodes did not answer their last request in time, for whatever reason: worth
/// asking once more.
#[must_use]
pub fn suspects(history: &History) -> Vec<bool> {
    let mut suspects = vec![false; history.nodes.len()];
    for operation in &history.operations {
        // Only an answer to this very request clears it: it may give a late one to an older one, and hang.
        let answered = history.nodes[operation.node].served == operation.invoked;
        suspects[operation.node] = timed_out(operation) && !answered;
    }
    suspects
}

/// Whether a judged node did not answer its last request and nobody knows yet if it hangs.
#[must_use]
pub fn is_open(history: &History) -> bool {
    let nodes = last_requests(history);
    let unknown = |node: usize| !is_silent(history, &nodes[node].unanswered);
    let mut suspects = suspects(history).into_iter().enumerate();
    suspects.any(|(node, suspect)| suspect && history.nodes[node].judged && unknown(node))
}

fn last_requests(history: &History) -> Vec<LastRequests> {
    let mut nodes = vec![LastRequests::default(); history.nodes.len()];
    for (index, operation) in history.operations.iter().enumerate() {
        let last = &mut nodes[operation.node];
        if operation.phase == Phase::Final {
            last.asked = Some(index);
            let answered = history.nodes[operation.node].served >= operation.invoked;
            last.served |= operation.outcome == Outcome::Ok && answered;
        }
        let touched = operation.cause.as_ref().is_some_and(|cause| cause.touched);
        if !touched && is_unanswered(history, operation) {
            last.unanswered.push(index);
        }
    }
    nodes
}

/// Blames every judged node that fell silent (`silent`), and if there are final reads
/// every one that gave none (`no-final-read`, unknown).
pub(crate) fn blame(history: &History, final_reads: bool, verdict: &mut Verdict) {
    let nodes = last_requests(history);
    let judged = || (0..nodes.len()).filter(|&node| history.nodes[node].judged);
    for node in judged().filter(|&node| !nodes[node].served) {
        let last = &nodes[node];
        let responsive = history.responsive_to_peers.contains(&node);
        let is_silent = is_silent(history, &last.unanswered);
        let (validity, anomaly) = if is_silent && responsive {
            (Validity::Unknown, unavailable(history, node, last))
        } else if is_silent {
            (Validity::Invalid, silent(history, last))
        } else if final_reads {
            (Validity::Unknown, no_final_read(history, node, last))
        } else if !last.unanswered.is_empty() {
            (Validity::Unknown, silent(history, last))
        } else {
            continue;
        };
        verdict.blame(validity, anomaly.on(history, node).mendable());
    }
    if final_reads && judged().next().is_none() {
        let story = "no node was left to read after recovery, so nothing can be judged";
        let anomaly = Anomaly::new("no-final-read", story).mendable();
        verdict.blame(Validity::Unknown, anomaly);
    }
}

/// Whether so many requests over so long a time went unanswered that the node hangs.
fn is_silent(history: &History, unanswered: &[usize]) -> bool {
    let spans = unanswered.iter().map(|&index| {
        let operation = &history.operations[index];
        let ended = operation.completed.unwrap_or(operation.invoked);
        (operation.invoked, ended)
    });
    let begin = spans.clone().map(|(invoked, _)| invoked).min();
    let end = spans.clone().map(|(_, ended)| ended).max();
    let timeout = spans.map(|(invoked, ended)| ended - invoked).min();
    let (Some(begin), Some(end), Some(timeout)) = (begin, end, timeout) else {
        return false;
    };
    unanswered.len() >= REQUESTS && end - begin >= TIMEOUTS * timeout
}

fn silent(history: &History, last: &LastRequests) -> Anomaly {
    let since = history.operations[last.unanswered[0]].invoked;
    let name = &history.nodes[history.operations[last.unanswered[0]].node].name;
    let count = match last.unanswered.len() {
        1 => "1 request".to_owned(),
        count => format!("{count} requests"),
    };
    let judgement = if is_silent(history, &last.unanswered) {
        "it was up, and no fault explains it"
    } else {
        "too few to tell whether it hangs; give the run more time"
    };
    let story = format!(
        "{name} is silent since {}, {count} unanswered up to the end: {judgement}",
        moment(since)
    );
    let shown_by = last.unanswered.iter().copied().take(crate::EVIDENCE);
    Anomaly::new("silent", story).when(since).shown_by(shown_by)
}

fn unavailable(history: &History, node: usize, last: &LastRequests) -> Anomaly {
    let since = history.operations[last.unanswered[0]].invoked;
    let text = format!(
        "{} is unavailable: it left {} requests unanswered from {} to the end of recovery, but still responded to its peers. It may be waiting for a leader or a quorum; try a longer --recovery or a lower --latency",
        history.nodes[node].name,
        last.unanswered.len(),
        moment(since)
    );
    let evidence = last.unanswered.iter().copied().take(crate::EVIDENCE);
    Anomaly::new("unavailable", text)
        .when(since)
        .shown_by(evidence)
}

fn no_final_read(history: &History, node: usize, last: &LastRequests) -> Anomaly {
    let how = last.asked.map_or("it was not asked".to_owned(), |index| {
        let operation = &history.operations[index];
        let cause = match operation.cause.as_deref() {
            None => "no answer".to_owned(),
            Some(cause) if cause.text.is_empty() => short(&cause.kind),
            Some(cause) => format!("{}: {}", short(&cause.kind), excerpt(&cause.text, 200)),
        };
        format!("asked at {}: {cause}", moment(operation.invoked))
    });
    let name = &history.nodes[node].name;
    let story = format!("{name} gave no final read after recovery ({how}), so it cannot be judged");
    Anomaly::new("no-final-read", story).shown_by(last.asked)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Span, Story, info, ms, ok};

    /// One node whose clients wait 5 s and that answers once, at 3 s; then these requests.
    fn verdict(unanswered: &[(u64, u64)], touched: impl Fn(usize) -> bool) -> Verdict {
        let mut story = Story::new(1);
        story.add(0, 0, info(1000, 6000));
        story.add(0, 1, ok(3000, 3001));
        for &(invoked, completed) in unanswered {
            story.add(0, 2, info(invoked, completed));
        }
        let mut history = story.history();
        for (index, operation) in history.operations.iter_mut().skip(2).enumerate() {
            operation.cause.as_mut().expect("a cause").touched = touched(index);
        }
        let mut verdict = Verdict::valid();
        blame(&history, false, &mut verdict);
        assert_eq!(suspects(&history), [!unanswered.is_empty()]);
        verdict
    }

    #[test]
    fn a_node_is_silent_after_three_requests_over_two_time_outs_that_nothing_explains() {
        let three = [(3200, 8200), (8300, 13_300), (13_400, 18_400)];
        let at_once = [(3200, 8200), (3300, 8300), (3400, 8400), (3500, 8500)];
        for (unanswered, touched, expected) in [
            (&three[..], None, Validity::Invalid),
            (&three, Some(1), Validity::Unknown),
            (&three[..2], None, Validity::Unknown),
            (&at_once, None, Validity::Unknown),
            (&three[..1], Some(0), Validity::Valid),
            (&[], None, Validity::Valid),
        ] {
            let verdict = verdict(unanswered, |index| Some(index) == touched);
            assert_eq!(verdict.validity, expected, "{unanswered:?} {verdict:?}");
        }
        let verdict = verdict(&three, |_| false);
        assert_eq!(
            verdict.anomalies[0].text,
            "n0 is silent since 3.200 s, 3 requests unanswered up to the end: it was up, and no \
             fault explains it"
        );
    }

    #[test]
    fn a_node_that_answers_that_something_timed_out_is_not_silent() {
        let mut story = Story::new(1);
        story.add(0, 0, info(1, 2));
        let mut history = story.history();
        for (served, expected) in [(0, Validity::Unknown), (ms(1), Validity::Valid)] {
            history.nodes[0].served = served;
            let mut verdict = Verdict::valid();
            blame(&history, false, &mut verdict);
            assert_eq!(verdict.validity, expected, "served at {served} ns");
        }
    }

    #[test]
    fn a_final_read_that_was_answered_wrongly_says_how() {
        let mut story = Story::new(1);
        story.read(0, Phase::Final, info(10, 20), &[]);
        let mut history = story.history();
        let cause = history.operations[0].cause.as_mut().expect("a cause");
        (cause.kind, cause.text) = ("malformed-reply".to_owned(), "no `messages`".to_owned());
        let mut verdict = Verdict::valid();
        blame(&history, true, &mut verdict);
        let told = &verdict.anomalies[0].text;
        assert!(told.contains("malformed-reply: no `messages`)"), "{told}");
    }

    #[test]
    fn a_node_that_gave_no_final_read_is_silent_or_unknown_but_not_both() {
        let kinds = |spans: &[Span]| {
            let mut story = Story::new(1);
            story.add(0, 0, ok(1, 2));
            for &span in spans {
                story.read(0, Phase::Final, span, &[]);
            }
            let mut verdict = Verdict::valid();
            blame(&story.history(), true, &mut verdict);
            let kinds = verdict.anomalies.iter().map(|one| one.kind.to_string());
            (verdict.validity, kinds.collect::<Vec<_>>().join(" "))
        };
        let reads = [info(10, 20), info(20, 30), info(30, 40)];
        assert_eq!(kinds(&reads), (Validity::Invalid, "silent".to_owned()));
        let unknown = (Validity::Unknown, "no-final-read".to_owned());
        assert_eq!(kinds(&reads[..2]), unknown);
        assert_eq!(kinds(&[]), unknown);
        assert_eq!(
            kinds(&[info(10, 20), ok(20, 21)]),
            (Validity::Valid, String::new())
        );
    }
}
