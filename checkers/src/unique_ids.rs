//! Checks that generated ids are unique. An id can be any JSON value.
//!
//! The metrics `unique-ids.attempted-count`, `.acknowledged-count` and `.duplicated-count` (ids
//! returned more than once) have the same names as in Maelstrom. In addition, `.max-count` is the
//! frequency of the most common id. If all ids are integers, `.range.min` and `.range.max` give
//! their range, with `f64` precision.

use std::collections::BTreeMap;

use swelkie_protocol::text::short;

use crate::catalog::MetricCatalog;
use crate::history::{History, MAX_EXAMPLES, Outcome, Phase, Value};
use crate::index::Index;
use crate::kinds::AnomalyKind;
use crate::liveness;
use crate::metrics::{Metric, Metrics};
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Validity, Verdict};

/// Checks that no two `ok` operations return the same id.
///
/// Outputs must be [`Value::Interned`]. Otherwise the verdict is unknown (`unreadable`).
#[must_use]
pub fn check(history: &History) -> Verdict {
    let ids = GeneratedIds::collect(history);
    let mut verdict = Verdict::valid();

    verdict.add_violations(
        history,
        AnomalyKind::DuplicateId,
        ids.repeated.iter().collect(),
        "unique-ids.duplicated-count",
        |(&id, operations)| duplicate(history, id, operations),
    );
    if let Some(&index) = ids.unreadable.examples.first() {
        let text = format!("{} replies contain no comparable id", ids.unreadable.count);
        let anomaly = Anomaly::new(AnomalyKind::Unreadable, text).with_operations([index]);
        verdict.add_anomaly(Validity::Unknown, anomaly);
    }

    ids.write_metrics(history, &mut verdict.metrics);
    liveness::check(history, &mut verdict);
    verdict
}

/// The results of the `ok` operations.
struct GeneratedIds {
    /// For each id, the first operation that returned it.
    first: Vec<Option<Index>>,
    /// The ids that several operations returned, with those operations in completion order.
    repeated: BTreeMap<ValueId, Vec<usize>>,
    /// The operations whose output is not an id.
    unreadable: Findings<usize>,
    /// The number of `ok` operations, without those of the progress phase.
    acknowledged: usize,
}

impl GeneratedIds {
    fn collect(history: &History) -> GeneratedIds {
        let mut ids = GeneratedIds {
            first: vec![None; history.values.len()],
            repeated: BTreeMap::new(),
            unreadable: Findings::default(),
            acknowledged: 0,
        };

        for (index, operation) in history.completed() {
            if operation.outcome != Outcome::Ok {
                continue;
            }
            if operation.phase != Phase::Progress {
                ids.acknowledged += 1;
            }
            match operation.output {
                Value::Interned(id) => ids.add(id, index),
                _ => ids.unreadable.push(index),
            }
        }
        ids
    }

    fn add(&mut self, id: ValueId, operation: usize) {
        match self.first[id as usize] {
            None => self.first[id as usize] = Some(Index::new(operation)),
            Some(first) => self
                .repeated
                .entry(id)
                .or_insert_with(|| vec![first.get()])
                .push(operation),
        }
    }

    fn write_metrics(&self, history: &History, metrics: &mut Metrics) {
        let attempted = history
            .operations
            .iter()
            .filter(|operation| operation.phase != Phase::Progress);
        metrics.count("unique-ids.attempted-count", attempted.count());
        metrics.count("unique-ids.acknowledged-count", self.acknowledged);

        let most_repeated = self.repeated.values().map(Vec::len).max();
        let max_count = most_repeated.unwrap_or(self.acknowledged.min(1));
        metrics.count("unique-ids.max-count", max_count);

        if let Some((min, max)) = self.integer_range(history) {
            metrics.set("unique-ids.range.min", Metric::Number(min));
            metrics.set("unique-ids.range.max", Metric::Number(max));
        }
    }

    /// Returns the lowest and the highest id, or `None` unless there are ids and all are integers.
    fn integer_range(&self, history: &History) -> Option<(f64, f64)> {
        let mut range: Option<(f64, f64)> = None;
        for (id, first) in (0..).zip(&self.first) {
            if first.is_none() {
                continue;
            }

            let text = history.values.text(id);
            if !text
                .bytes()
                .all(|byte| byte == b'-' || byte.is_ascii_digit())
            {
                return None;
            }
            let value: f64 = text.parse().ok()?;
            let (min, max) = range.unwrap_or((value, value));
            range = Some((min.min(value), max.max(value)));
        }
        range
    }
}

/// Describes an id that all of `operations` returned. There must be at least two.
fn duplicate(history: &History, id: ValueId, operations: &[usize]) -> Anomaly {
    let id = history.values.text(id);
    let more = match operations.len() - 2 {
        0 => String::new(),
        1 => " and once more".to_owned(),
        more => format!(" and {more} more times"),
    };
    let text = format!(
        "id {} was returned by {} and again by {}{more}; ids must be unique",
        short(id),
        history.describe_origin(operations[0]),
        history.describe_origin(operations[1]),
    );

    let second = &history.operations[operations[1]];
    Anomaly::new(AnomalyKind::DuplicateId, text)
        .with_value(id)
        .with_node(history, second.node)
        .with_time(second.end_time())
        .with_operations(operations.iter().copied().take(1 + MAX_EXAMPLES))
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    let counts = [
        "attempted-count",
        "acknowledged-count",
        "duplicated-count",
        "max-count",
    ];
    catalog.add_all("unique-ids", &counts);
    catalog.add_all("unique-ids", &["range.min", "range.max"]);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, assert_verdict, info, ok};
    use proptest::prelude::*;

    fn history(ids: &[&str]) -> History {
        let mut builder = HistoryBuilder::new(3);
        for (index, id) in ids.iter().enumerate() {
            let time = index as u64 * 10;
            let id = Value::Interned(builder.values.intern(id).unwrap());
            builder.operation(
                index % 3,
                "generate",
                Value::Nothing,
                ok(time, time + 5),
                id,
            );
        }
        builder.operation(0, "generate", Value::Nothing, info(0, 9000), Value::Nothing);
        builder.build()
    }

    #[test]
    fn duplicate_id_names_both_operations() {
        let verdict = check(&history(&["\"a\"", "\"b\"", "\"c\"", "\"d\"", "\"b\""]));
        assert_eq!(verdict.validity, Validity::Invalid);
        let anomaly = &verdict.anomalies[0];
        assert_eq!(anomaly.kind, "duplicate-id");
        assert_eq!(anomaly.value.as_deref(), Some("\"b\""));
        // Operation 1 is the request that timed out.
        assert_eq!(anomaly.operations, [2, 5]);
        assert!(
            anomaly.text.contains("returned by n1 at 0.015 s"),
            "{}",
            anomaly.text
        );
        assert!(
            anomaly.text.contains("again by n1 at 0.045 s"),
            "{}",
            anomaly.text
        );
    }

    #[test]
    fn compares_large_ids_exactly() {
        let verdict = check(&history(&[
            "170141183460469231731687303715884105727",
            "170141183460469231731687303715884105726",
        ]));
        assert_eq!(verdict.validity, Validity::Valid, "{verdict:?}");
    }

    #[test]
    fn reports_range_of_integer_ids() {
        let verdict = check(&history(&["5", "-3", "12"]));
        assert_eq!(
            verdict.metrics.get("unique-ids.range.min"),
            Some(Metric::Number(-3.0))
        );
        assert_eq!(
            verdict.metrics.get("unique-ids.range.max"),
            Some(Metric::Number(12.0))
        );
        assert_eq!(
            check(&history(&["5", "\"x\""]))
                .metrics
                .get("unique-ids.range.min"),
            None
        );
        let mut catalog = MetricCatalog::default();
        register_metrics(&mut catalog);
        for (name, &metric) in &verdict.metrics.0 {
            assert_eq!(catalog.find(name), Some(metric.into()), "{name}");
        }
    }

    proptest! {
        #[test]
        fn matches_pairwise_comparison(ids in proptest::collection::vec(0..30_u32, 0..12)) {
            let texts: Vec<String> = ids.iter().map(u32::to_string).collect();
            let history = history(&texts.iter().map(String::as_str).collect::<Vec<_>>());
            let pairs = (0..ids.len()).flat_map(|a| (0..a).map(move |b| (a, b)));
            let has_duplicate = pairs.into_iter().any(|(a, b)| ids[a] == ids[b]);
            let expected = if has_duplicate { Validity::Invalid } else { Validity::Valid };
            prop_assert_eq!(check(&history).validity, expected);
        }
    }

    #[test]
    fn reply_without_an_id_is_unknown() {
        let mut builder = HistoryBuilder::new(1);
        builder.operation(0, "generate", Value::Nothing, ok(0, 1), Value::Nothing);
        assert_verdict(&check(&builder.build()), Validity::Unknown, &["unreadable"]);
    }
}
