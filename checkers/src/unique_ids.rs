//! Checks that generated ids are unique. An id can be any JSON value.
//!
//! The metrics `unique-ids.attempted-count`, `.acknowledged-count` and `.duplicated-count` (ids
//! returned more than once) have the same names as in Maelstrom. In addition, `.max-count` is the
//! frequency of the most common id. If all ids are integers, `.range.min` and `.range.max` give
//! their range, with `f64` precision.

use std::collections::BTreeMap;

use swelkie_protocol::text::short;

use crate::catalog::{MetricCatalog, MetricKind};
use crate::history::{History, Outcome, Phase, Value};
use crate::liveness;
use crate::value_table::ValueId;
use crate::verdict::{Anomaly, Findings, Metric, Validity, Verdict};

const UNSEEN: u32 = u32::MAX;

/// Checks that no two `ok` operations return the same id.
///
/// Outputs must be [`Value::Interned`]. Otherwise the verdict is unknown (`unreadable`).
#[must_use]
pub fn check(history: &History) -> Verdict {
    // For each id, the first operation that returned it.
    let mut first = vec![UNSEEN; history.values.len()];
    let mut repeats: BTreeMap<ValueId, Vec<usize>> = BTreeMap::new();
    let mut unreadable = Findings::default();
    let mut acknowledged = 0;
    for (index, operation) in history.completed() {
        if operation.outcome != Outcome::Ok {
            continue;
        }
        if operation.phase != Phase::Progress {
            acknowledged += 1;
        }
        match operation.output {
            Value::Interned(id) if first[id as usize] == UNSEEN => {
                first[id as usize] = index as u32
            }
            Value::Interned(id) => repeats.entry(id).or_default().push(index),
            _ => unreadable.push(index),
        }
    }
    let mut verdict = Verdict::valid();
    let mut duplicates = Findings::default();
    for (&id, later) in &repeats {
        duplicates.push((id, first[id as usize] as usize, later));
    }
    for &(id, original, later) in &duplicates.examples {
        verdict.add_anomaly(Validity::Invalid, duplicate(history, id, original, later));
    }
    let name = "unique-ids.duplicated-count";
    verdict.add_omitted(
        Validity::Invalid,
        "duplicate-id",
        duplicates.omitted(),
        name,
    );
    if let Some(&index) = unreadable.examples.first() {
        let text = format!("{} replies contain no comparable id", unreadable.count);
        verdict.add_anomaly(
            Validity::Unknown,
            Anomaly::new("unreadable", text).with_operations([index]),
        );
    }
    let max_count = repeats.values().map(|later| later.len() + 1).max();
    let metrics = &mut verdict.metrics;
    let attempted = history
        .operations
        .iter()
        .filter(|operation| operation.phase != Phase::Progress);
    metrics.count("unique-ids.attempted-count", attempted.count());
    metrics.count("unique-ids.acknowledged-count", acknowledged);
    metrics.count(name, duplicates.count);
    metrics.count(
        "unique-ids.max-count",
        max_count.unwrap_or(acknowledged.min(1)),
    );
    if let Some((min, max)) = integer_range(history, &first) {
        metrics.set("unique-ids.range.min", Metric::Number(min));
        metrics.set("unique-ids.range.max", Metric::Number(max));
    }
    liveness::check(history, false, &mut verdict);
    verdict
}

fn duplicate(history: &History, id: ValueId, original: usize, later: &[usize]) -> Anomaly {
    let describe = |index: usize| {
        let operation = &history.operations[index];
        let time = operation.completed.unwrap_or(operation.invoked);
        let node = &history.nodes[operation.node].name;
        format!(
            "{node}{} (c{}, operation {index})",
            history.when("at", time),
            operation.client
        )
    };
    let id = history.values.text(id);
    let more = match later.len() - 1 {
        0 => String::new(),
        1 => " and once more".to_owned(),
        more => format!(" and {more} more times"),
    };
    let text = format!(
        "id {} was returned by {} and again by {}{more}; ids must be unique",
        short(id),
        describe(original),
        describe(later[0]),
    );
    let second = &history.operations[later[0]];
    let anomaly = Anomaly::new("duplicate-id", text)
        .with_value(id)
        .with_node(history, second.node);
    let anomaly = anomaly.with_time(second.completed.unwrap_or(second.invoked));
    anomaly.with_operations(
        [original]
            .into_iter()
            .chain(later.iter().copied().take(crate::MAX_EXAMPLES)),
    )
}

fn integer_range(history: &History, first: &[u32]) -> Option<(f64, f64)> {
    let mut range: Option<(f64, f64)> = None;
    for id in (0..)
        .zip(first)
        .filter(|&(_, &first)| first != UNSEEN)
        .map(|(id, _)| id)
    {
        let text = history.values.text(id);
        let integer = text
            .bytes()
            .all(|byte| byte == b'-' || byte.is_ascii_digit());
        let value = text.parse::<f64>().ok().filter(|_| integer)?;
        let (min, max) = range.unwrap_or((value, value));
        range = Some((min.min(value), max.max(value)));
    }
    range
}

/// Registers the metrics that [`check`] sets.
pub fn register_metrics(catalog: &mut MetricCatalog) {
    let counts = [
        "attempted-count",
        "acknowledged-count",
        "duplicated-count",
        "max-count",
    ];
    catalog.add_all(MetricKind::Count, "unique-ids", &counts);
    catalog.add_all(
        MetricKind::Number,
        "unique-ids",
        &["range.min", "range.max"],
    );
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{HistoryBuilder, info, ok};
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
}
