//! Checks that every echo reply equals its request as a JSON value.
//!
//! Unanswered requests are left to the availability and liveness checkers. The metrics are
//! `echo.count` (the number of replies) and `echo.anomalies.mismatch`.

use swelkie_protocol::text::short;

use crate::canonical::canonical;
use crate::catalog::MetricCatalog;
use crate::history::{History, Outcome, Phase, Value};
use crate::kinds::AnomalyKind;
use crate::liveness;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// A reply that differs from its request. Both are JSON text.
struct Mismatch<'a> {
    operation: usize,
    request: &'a str,
    reply: &'a str,
}

/// Checks that the output of each `ok` operation equals its input.
///
/// Both must be [`Value::Json`]. Otherwise the verdict is unknown (`unreadable`).
#[must_use]
pub fn check(history: &History) -> Verdict {
    let mut mismatches = Findings::default();
    let mut unreadable = Findings::default();
    let mut replies = 0;
    for (index, operation) in history.completed() {
        if operation.outcome != Outcome::Ok {
            continue;
        }

        // The progress phase's replies are checked too, but count toward no statistic.
        if operation.phase != Phase::Progress {
            replies += 1;
        }

        let (Value::Json(request), Value::Json(reply)) = (&operation.input, &operation.output)
        else {
            unreadable.push(index);
            continue;
        };
        match json_equal(request, reply) {
            Ok(true) => {}
            Ok(false) => mismatches.push(Mismatch {
                operation: index,
                request,
                reply,
            }),
            Err(_) => unreadable.push(index),
        }
    }

    let mut verdict = Verdict::valid();
    verdict.metrics.count("echo.count", replies);
    verdict.add_violations(
        history,
        AnomalyKind::Mismatch,
        mismatches,
        "echo.anomalies.mismatch",
        |mismatch| mismatch.anomaly(history),
    );
    if unreadable.count > 0 {
        verdict.add_anomaly(Validity::Unknown, unreadable_replies(&unreadable));
    }
    liveness::check(history, &mut verdict);
    verdict
}

fn json_equal(request: &str, reply: &str) -> serde_json::Result<bool> {
    Ok(request == reply || canonical(request)? == canonical(reply)?)
}

impl Mismatch<'_> {
    fn anomaly(&self, history: &History) -> Anomaly {
        let operation = &history.operations[self.operation];
        let text = format!(
            "{} replied {}{} to the echo of {} (c{}); the reply must equal the request",
            history.nodes[operation.node].name,
            short(self.reply),
            history.when("at", operation.end_time()),
            short(self.request),
            operation.client,
        );

        Anomaly::new(AnomalyKind::Mismatch, text)
            .with_value(self.request)
            .with_node(history, operation.node)
            .with_time(operation.end_time())
            .with_operations([self.operation])
    }
}

fn unreadable_replies(operations: &Findings<usize>) -> Anomaly {
    let count = operations.count;
    let noun = if count == 1 { "reply" } else { "replies" };
    let text = format!("{count} {noun} cannot be compared: invalid JSON");
    Anomaly::new(AnomalyKind::Unreadable, text).with_operations([operations.examples[0]])
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    catalog.add_all("echo", &["count", "anomalies.mismatch"]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, info, ok};

    fn history(pairs: &[(&str, &str)]) -> History {
        let mut builder = HistoryBuilder::new(1);
        for (index, (request, reply)) in (0..).zip(pairs) {
            let request = Value::Json((*request).into());
            let reply = Value::Json((*reply).into());
            builder.operation(0, "echo", request, ok(index * 10, index * 10 + 5), reply);
        }
        builder.operation(
            0,
            "echo",
            Value::Json("1".into()),
            info(0, 2000),
            Value::Nothing,
        );
        builder.build()
    }

    #[test]
    fn ignores_json_formatting() {
        let verdict = check(&history(&[
            ("\"a\"", "\"\\u0061\""),
            ("{\"a\":1,\"b\":2}", "{ \"b\":2,\"a\":1}"),
        ]));
        assert_eq!(verdict.validity, Validity::Valid, "{verdict:?}");
    }

    #[test]
    fn mismatch_names_request_reply_and_node() {
        let verdict = check(&history(&[("\"a\"", "\"a\""), ("\"b\"", "\"a\"")]));
        assert_eq!(verdict.validity, Validity::Invalid);
        let anomaly = &verdict.anomalies[0];
        assert_eq!(
            (anomaly.kind.as_str(), anomaly.node, &anomaly.operations[..]),
            ("mismatch", Some(0), &[2][..])
        );
        assert!(
            anomaly
                .text
                .contains("n0 replied \"a\" at 0.015 s to the echo of \"b\""),
            "{}",
            anomaly.text
        );
    }

    #[test]
    fn compares_large_integers_exactly() {
        let verdict = check(&history(&[(
            "12345678901234567890123",
            "12345678901234567890124",
        )]));
        assert_eq!(verdict.validity, Validity::Invalid);
    }

    #[test]
    fn invalid_json_is_unknown() {
        assert_eq!(
            check(&history(&[("\"a\"", "{")])).validity,
            Validity::Unknown
        );
    }

    #[test]
    fn limits_the_number_of_examples() {
        let verdict = check(&history(&[("1", "2"); 20]));
        assert_eq!(verdict.anomalies.len(), 9);
        assert!(verdict.anomalies[8].text.contains("12 more"));
    }
}
