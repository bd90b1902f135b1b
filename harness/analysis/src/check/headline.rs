//! The headline of a verdict, which states what was checked or counts the anomalies.

use std::fmt::Write as _;

use rustc_hash::FxHashSet;
use swelkie_checkers::{Anomaly, History, Validity, Verdict};
use swelkie_protocol::text::{counted, grouped};
use swelkie_store::report::{Cause, format_count};
use swelkie_workloads::{FinalReads, Workload};

use crate::causes::{count_anomalies, group_by_kind};

/// The maximum number of kinds of anomaly in a headline.
const MAX_KINDS: usize = 4;

/// Summarizes a verdict in one line, for display after `Valid:`, `INVALID:` or `UNKNOWN:`.
///
/// The headline of a valid verdict from [`check_run`] or [`histories::check`] states what was
/// checked, such as `all 12 acknowledged values reached all 5 nodes`. Any other headline counts the
/// anomalies by kind.
///
/// [`check_run`]: super::check_run
/// [`histories::check`]: crate::histories::check
#[must_use]
pub fn headline(workload: &str, verdict: &Verdict) -> String {
    of_causes(workload, verdict, &group_by_kind(&verdict.anomalies))
}

/// Returns the [`headline`] of a verdict, with only the main kind of anomaly of each cause.
pub(super) fn of_causes(workload: &str, verdict: &Verdict, causes: &[Cause]) -> String {
    if verdict.validity == Validity::Valid {
        let remark = verdict.remark.clone();
        return remark.unwrap_or_else(|| format!("found no anomalies in the {workload} history"));
    }

    let main_kinds: FxHashSet<_> = causes
        .iter()
        .filter_map(|cause| cause.main_kind(&verdict.anomalies))
        .collect();
    let mut anomalies = verdict.anomalies.clone();
    anomalies.retain(|anomaly| main_kinds.contains(&anomaly.kind));

    let mut kinds = count_by_kind(&anomalies);
    if kinds.len() > MAX_KINDS {
        kinds.truncate(MAX_KINDS);
        kinds.push("…".to_owned());
    }
    match &verdict.remark {
        Some(remark) => format!("{}; {remark}", kinds.join(", ")),
        None => kinds.join(", "),
    }
}

/// Formats each kind of anomaly with its count, such as `lost ×27`, in order of appearance.
pub(super) fn count_by_kind(anomalies: &[Anomaly]) -> Vec<String> {
    let mut seen = FxHashSet::default();
    anomalies
        .iter()
        .map(|anomaly| &anomaly.kind)
        .filter(|&kind| seen.insert(kind))
        .map(|kind| format_count(kind, count_anomalies(anomalies, kind)))
        .collect()
}

/// States what was checked, for a `verdict` that is valid.
pub(crate) fn describe_valid(
    workload: &dyn Workload,
    history: &History,
    reads: FinalReads,
    verdict: &Verdict,
) -> String {
    let mut text = workload
        .describe_valid(history, verdict, reads)
        .unwrap_or_else(|| format!("found no anomalies in the {} history", workload.name()));

    let ok = verdict.metrics.count_of("ops.ok");
    let total = verdict.metrics.count_of("ops.count");
    if workload.schema().is_transactional() {
        let _ = write!(
            text,
            "; {} of {} committed",
            grouped(ok),
            counted(total, "transaction", "transactions")
        );
        // Transactions without a definite outcome may have committed too.
        let indeterminate =
            verdict.metrics.count_of("ops.info") + verdict.metrics.count_of("ops.pending");
        if indeterminate > 0 {
            let _ = write!(text, ", {} indeterminate", grouped(indeterminate));
        }
    } else if ok < total {
        let _ = write!(
            text,
            "; {} of {} succeeded",
            grouped(ok),
            counted(total, "operation", "operations")
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use swelkie_workloads::registry::{self, Options};

    use super::*;
    use crate::{check, histories};

    /// Returns the headline of a valid, sequential history. Each line of `operations` is
    /// `<node> <f> <outcome> <input> <output> [final]`, or `fault`. The node `-` is omitted.
    fn headline(workload: &str, operations: &str) -> String {
        let mut history = String::new();
        for (process, line) in operations.lines().enumerate() {
            let tokens: Vec<&str> = line.split_whitespace().collect();
            let [node, f, outcome, input, output, ref flags @ ..] = tokens[..] else {
                assert_eq!(tokens, ["fault"]);
                history += r#"{"process":"nemesis","type":"info","f":"kill"}"#;
                continue;
            };
            let node = Some(node).filter(|&node| node != "-");
            let node = serde_json::to_string(&node).unwrap();
            let is_final = flags == ["final"];
            for (kind, value) in [("invoke", input), (outcome, output)] {
                let fields = format!(r#""type":"{kind}","f":"{f}","value":{value},"node":{node}"#);
                writeln!(
                    history,
                    r#"{{"process":{process},{fields},"final":{is_final}}}"#
                )
                .unwrap();
            }
        }
        let workload = registry::build(workload, &Options::default()).unwrap();
        let verdict = histories::check(&mut history.as_bytes(), &*workload).unwrap();
        assert_eq!(verdict.validity, Validity::Valid, "{verdict:#?}");
        check::headline(workload.name(), &verdict)
    }

    #[test]
    fn set_counts_acknowledged_values_and_nodes() {
        let history = "n0 broadcast ok 1 1
            n1 broadcast ok 2 2
            n2 broadcast ok 3 3
            n2 broadcast fail 4 4
            n0 read ok null [1,2,3] final
            n1 read ok null [1,2,3] final
            n2 read ok null [1,2,3] final";
        assert_eq!(
            headline("broadcast", history),
            "all 3 acknowledged values reached all 3 nodes; 6 of 7 operations succeeded"
        );
    }

    #[test]
    fn set_excludes_nodes_without_final_read() {
        let history = "n0 add ok 1 1
            fault
            n1 read ok null [1] final
            n2 read ok null [1] final";
        assert_eq!(
            headline("g-set", history),
            "the only acknowledged value reached both checked nodes (1 node without a final read)"
        );
    }

    #[test]
    fn set_respects_audiences() {
        let value = r#"{"audience":["n0"],"id":0,"sensitivity":"team"}"#;
        let history = format!(
            "n0 broadcast ok {value} {value}
             n0 read ok null [{value}] final
             n1 read ok null [] final"
        );
        assert_eq!(
            headline("broadcast", &history),
            "the only acknowledged value reached the intended recipients among both nodes"
        );
    }

    #[test]
    fn set_claims_less_for_weaker_histories() {
        assert_eq!(
            headline("g-set", "- add ok 1 1\n- read ok null [1] final"),
            "the only final read returned the only acknowledged value"
        );
        assert_eq!(
            headline("g-set", "- add ok 1 1\n- read ok null [1]\n- add ok 2 2"),
            "the last read returned every value that was acknowledged before it began \
             (2 values acknowledged in total)"
        );
    }

    #[test]
    fn counter_mentions_indeterminate_adds_and_down_nodes() {
        assert_eq!(
            headline(
                "g-counter",
                "n0 add ok 1 1\nn0 add ok 2 2\nn0 read ok null 3 final"
            ),
            "the only node returned the sum of 2 acknowledged adds"
        );

        let mut verdict = Verdict::valid();
        verdict.metrics.count("g-counter.acknowledged-count", 9);
        verdict.metrics.count("g-counter.indeterminate-count", 1);
        let workload = registry::build("g-counter", &Options::default()).unwrap();
        let reads = FinalReads::Run {
            up: 4,
            down: 1,
            has_backends: false,
        };
        assert_eq!(
            describe_valid(&*workload, &History::default(), reads, &verdict),
            "all 4 surviving nodes returned a sum consistent with 9 acknowledged adds and 1 \
             indeterminate add (1 node down at the end)"
        );
    }

    #[test]
    fn other_workloads_state_their_property() {
        assert_eq!(
            headline("echo", "n0 echo ok 1 1\nn0 echo ok 2 2"),
            "the reply matched the request in both successful operations"
        );
        assert_eq!(
            headline("unique-ids", "n0 generate ok null 1\nn0 generate ok null 2"),
            "found no duplicates among 2 generated IDs"
        );
        assert_eq!(
            headline(
                "lin-kv",
                "n0 write ok [0,1] [0,1]\nn0 write ok [1,1] [1,1]\nn0 read ok [1,null] [1,1]"
            ),
            "the history is linearizable for both keys"
        );
        let append = r#"[["append",0,1],["r",0,[1]]]"#;
        let text = headline("txn-list-append", &format!("n0 txn ok {append} {append}"));
        assert!(text.contains("strict-serializable"), "{text}");
        assert!(text.ends_with("; 1 of 1 transaction committed"), "{text}");
    }

    #[test]
    fn transactions_mention_indeterminate_outcomes() {
        let first = r#"[["append",0,1],["r",0,[1]]]"#;
        let second = r#"[["append",0,2]]"#;
        let history = format!("n0 txn ok {first} {first}\nn0 txn info {second} {second}");
        let text = headline("txn-list-append", &history);
        let expected = "; 1 of 2 transactions committed, 1 indeterminate";
        assert!(text.ends_with(expected), "{text}");
    }
}
