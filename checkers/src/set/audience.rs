//! Records which nodes must receive each value, for tests in which a value is not meant for all.
//!
//! Those nodes are the value's *audience*. A value can also belong to a *class*, such as `urgent`,
//! and the latencies of each class are reported separately.

use crate::index::Index;
use crate::value_table::ValueId;

/// The nodes that must receive each value, and the class under which its latency is reported.
///
/// By default, a value is for every node and has no class.
#[derive(Clone, Debug, Default)]
pub struct Audiences {
    /// The audiences, each a sorted list of node indices.
    groups: Attribute<Vec<usize>>,
    classes: Attribute<&'static str>,
}

impl Audiences {
    /// Restricts a value to `nodes`, given as indices into
    /// [`History::nodes`](crate::History::nodes).
    pub fn restrict(&mut self, value: ValueId, nodes: impl IntoIterator<Item = usize>) {
        let mut group: Vec<usize> = nodes.into_iter().collect();
        group.sort_unstable();
        group.dedup();
        self.groups.set(value, group);
    }

    /// Assigns a value to a class, such as `urgent`. The class becomes part of metric names.
    pub fn classify(&mut self, value: ValueId, class: &'static str) {
        self.classes.set(value, class);
    }

    /// Returns `true` if any value has a restricted audience.
    #[must_use]
    pub fn any_restricted(&self) -> bool {
        !self.groups.distinct.is_empty()
    }

    /// Returns `true` if `node` is in the audience of `value`.
    #[must_use]
    pub fn includes(&self, value: ValueId, node: usize) -> bool {
        self.get(value)
            .is_none_or(|group| group.binary_search(&node).is_ok())
    }

    /// Returns the audience of a value in ascending order, or `None` if it is for every node.
    #[must_use]
    pub fn get(&self, value: ValueId) -> Option<&[usize]> {
        self.groups.get(value).map(Vec::as_slice)
    }

    /// Returns the class of a value.
    #[must_use]
    pub fn class(&self, value: ValueId) -> Option<&'static str> {
        self.classes.get(value).copied()
    }
}

/// An optional attribute of each value. Values share few distinct attributes, which are stored once.
#[derive(Clone, Debug, Default)]
struct Attribute<T> {
    distinct: Vec<T>,
    /// For each value, the index of its attribute in `distinct`.
    by_value: Vec<Option<Index>>,
}

impl<T: PartialEq> Attribute<T> {
    fn set(&mut self, value: ValueId, attribute: T) {
        let known = self.distinct.iter().position(|other| *other == attribute);
        let index = known.unwrap_or(self.distinct.len());
        if known.is_none() {
            self.distinct.push(attribute);
        }

        if self.by_value.len() <= value as usize {
            self.by_value.resize(value as usize + 1, None);
        }
        self.by_value[value as usize] = Some(Index::new(index));
    }

    fn get(&self, value: ValueId) -> Option<&T> {
        let index = (*self.by_value.get(value as usize)?)?;
        Some(&self.distinct[index.get()])
    }
}

#[cfg(test)]
mod tests {
    use super::super::{
        Rules, check_with_audiences, has_converged_with_audiences, register_audience_metrics,
        register_metrics,
    };
    use super::*;
    use crate::catalog::MetricCatalog;
    use crate::history::Phase::{Final, Main};
    use crate::testing::{HistoryBuilder, ms, ok};
    use crate::{Anomaly, Metric, Validity, Verdict};

    const RULES: Rules = Rules::BROADCAST;

    /// Adds value 0 (urgent, for n0 and n1) and value 1 (bulk, for every node) on n1.
    fn setup() -> (HistoryBuilder, Audiences) {
        let mut builder = HistoryBuilder::new(4);
        let mut audiences = Audiences::default();
        audiences.restrict(0, [0, 1]);
        audiences.classify(0, "urgent");
        audiences.classify(1, "bulk");
        builder.add(1, 0, ok(1, 2));
        builder.add(1, 1, ok(1, 2));
        (builder, audiences)
    }

    fn add_final_reads(builder: &mut HistoryBuilder, lists: [&[ValueId]; 4]) {
        for (node, list) in lists.into_iter().enumerate() {
            builder.read(node, Final, ok(1000, 1001), list);
        }
    }

    fn verdict(builder: &HistoryBuilder, audiences: &Audiences) -> Verdict {
        let rules = Rules {
            add: "add",
            ..RULES
        };
        let history = builder.build();
        let converged = has_converged_with_audiences(&history, &rules, audiences);
        let verdict = check_with_audiences(&history, &rules, audiences);
        let complete = ["lost", "partial"].map(|kind| {
            let metric = verdict.metrics.get(&format!("broadcast.anomalies.{kind}"));
            metric == Some(Metric::Count(0))
        });
        assert_eq!(converged, complete == [true; 2]);
        verdict
    }

    fn only_anomaly(verdict: &Verdict) -> &Anomaly {
        let [anomaly] = &verdict.anomalies[..] else {
            panic!("expected one anomaly: {:#?}", verdict.anomalies)
        };
        assert_eq!(verdict.validity, Validity::Invalid);
        anomaly
    }

    #[test]
    fn value_on_exactly_its_audience_is_valid() {
        let (mut builder, audiences) = setup();
        add_final_reads(&mut builder, [&[0, 1], &[0, 1], &[1], &[1]]);
        let verdict = verdict(&builder, &audiences);
        assert_eq!(
            verdict.validity,
            Validity::Valid,
            "{:#?}",
            verdict.anomalies
        );
    }

    #[test]
    fn lost_value_names_its_audience() {
        let (mut builder, audiences) = setup();
        add_final_reads(&mut builder, [&[1], &[0, 1], &[1], &[1]]);
        let verdict = verdict(&builder, &audiences);
        let lost = only_anomaly(&verdict);
        assert_eq!(lost.kind, "lost");
        assert_eq!(
            lost.text,
            "value 0 was acknowledged by n1 at 0.002 s (c0), but is missing from the final \
             read of n0; it was never read there, but n1 has it. Its audience is n0 and n1"
        );
    }

    #[test]
    fn leak_is_reported_once_per_node() {
        let (mut builder, audiences) = setup();
        builder.read(3, Main, ok(10, 11), &[0]);
        builder.read(3, Main, ok(20, 21), &[0, 1]);
        add_final_reads(&mut builder, [&[0, 1], &[0, 1], &[1], &[0, 1]]);
        let verdict = verdict(&builder, &audiences);
        let leaked = only_anomaly(&verdict);
        assert_eq!(
            (leaked.kind.as_str(), leaked.node, leaked.time),
            ("leaked", Some(3), Some(ms(11)))
        );
        assert_eq!(
            leaked.text,
            "value 0 was first read from n3 at 0.011 s (c2), which is outside its audience \
             (n0 and n1); it was sent to n1"
        );
        assert_eq!(leaked.operations.len(), 2);
        let count = verdict.metrics.get("broadcast.anomalies.leaked");
        assert_eq!(count, Some(Metric::Count(1)));
    }

    #[test]
    fn class_latencies_count_only_the_audience() {
        let (mut builder, audiences) = setup();
        // n2 is outside the audience of value 0, so its read must not count as a miss.
        builder.read(2, Main, ok(50, 51), &[]);
        builder.read(0, Main, ok(20, 21), &[]);
        add_final_reads(&mut builder, [&[0, 1], &[0, 1], &[1], &[1]]);
        let verdict = verdict(&builder, &audiences);
        let metric = |name: &str| verdict.metrics.get(&format!("broadcast.{name}"));
        let after = |millis| Some(Metric::Duration(ms(millis)));
        assert_eq!(metric("stable-latency.urgent.max"), after(18));
        assert_eq!(metric("stable-latency.bulk.max"), after(48));
        assert_eq!(metric("lost-count"), Some(Metric::Count(0)));
        let mut catalog = MetricCatalog::default();
        register_metrics(&mut catalog, &RULES);
        register_audience_metrics(&mut catalog, &RULES, &["urgent", "bulk"]);
        for (name, &metric) in &verdict.metrics.0 {
            assert_eq!(catalog.find(name), Some(metric.into()), "{name}");
        }
    }

    #[test]
    fn values_are_unrestricted_by_default() {
        let mut audiences = Audiences::default();
        assert!(audiences.includes(7, 3) && !audiences.any_restricted());
        audiences.restrict(7, [4, 2, 4]);
        audiences.restrict(1, [2, 4]);
        audiences.classify(7, "urgent");
        assert!(audiences.any_restricted());
        assert_eq!(audiences.get(7), Some(&[2, 4][..]));
        assert_eq!(
            audiences.groups.distinct.len(),
            1,
            "equal groups should be stored once"
        );
        assert!(audiences.includes(7, 4) && !audiences.includes(7, 3));
        assert!(audiences.includes(0, 3) && audiences.includes(1_000, 3));
        assert_eq!(audiences.class(7), Some("urgent"));
        assert_eq!(audiences.class(1), None);
    }
}
