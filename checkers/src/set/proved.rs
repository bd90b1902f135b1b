//! Narrows the states of values down to what the final verdict of a run proves.

use itertools::Itertools as _;

use crate::history::{History, Value};
use crate::kinds::AnomalyKind;
use crate::value_table::ValueId;
use crate::verdict::Anomaly;
use crate::whereabouts::{NodeValues, Presence, Whereabouts};

impl Presence {
    fn proved_by(anomaly: &Anomaly) -> Option<Presence> {
        match anomaly.kind {
            _ if anomaly.inconclusive || anomaly.from_checker => None,
            AnomalyKind::Lost | AnomalyKind::Partial => Some(Presence::Missing),
            AnomalyKind::Vanished | AnomalyKind::StaleRead => Some(Presence::Lapsed),
            AnomalyKind::Unexpected
            | AnomalyKind::FailedButVisible
            | AnomalyKind::Duplicate
            | AnomalyKind::Leaked => Some(Presence::WronglyPresent),
            _ => None,
        }
    }
}

impl Whereabouts {
    /// Returns the states that agree with the `anomalies` of the final verdict. For example, a
    /// missing value counts as not checked if its loss was excused.
    ///
    /// The result numbers the values in the order in which clients added them, followed by
    /// [`Whereabouts::others`]. The reader of a stored run then need not parse the reads to know
    /// the numbers.
    #[must_use]
    pub fn for_report(&self, history: &History, anomalies: &[Anomaly]) -> Whereabouts {
        let mut report = Whereabouts::default();
        if self.is_empty() {
            return report;
        }

        // For each value of the report, its id in `history` if it has one, and the reverse.
        let mut ids = Vec::new();
        let mut numbers = vec![None; history.values.len()];
        for operation in &history.operations {
            if let Value::Interned(id) = operation.input
                && numbers[id as usize].is_none()
            {
                numbers[id as usize] = Some(ids.len());
                ids.push(Some(id));
            }
        }

        // Also mark the cell of each listed anomaly, because other checks can have found it, such
        // as that of the reads which follow the final ones.
        let added_count = ids.len();
        let mut marks = Vec::new();
        for anomaly in anomalies {
            let (Some(state), Some(text), Some(node)) =
                (Presence::proved_by(anomaly), &anomaly.value, anomaly.node)
            else {
                continue;
            };
            let id = history.values.find(text);
            let number = if let Some(number) = id.and_then(|id| numbers[id as usize]) {
                number
            } else if let Some(index) = report.others.iter().position(|other| other == text) {
                added_count + index
            } else {
                report.others.push(text.clone());
                ids.push(id);
                ids.len() - 1
            };
            marks.push((number as ValueId, node, state));
        }

        let proved = anomalies.iter().filter_map(Presence::proved_by);
        let proved: Vec<Presence> = proved.dedup().collect();
        for (node, row) in self.nodes.iter().enumerate() {
            let states = ids.iter().map(|id| match id.map(|id| self.get(id, node)) {
                Some(state) if !state.is_wrong() || proved.contains(&state) => state,
                _ => Presence::NotChecked,
            });
            report.nodes.push(NodeValues {
                checked: row.checked,
                states: states.collect(),
            });
        }
        for (value, node, state) in marks {
            report.mark(value, node, state);
        }
        report
    }
}

#[cfg(test)]
mod tests {
    use serde::Deserialize as _;

    use super::*;
    use crate::history::Phase::Final;
    use crate::set::{Rules, check};
    use crate::testing::{HistoryBuilder, fail, info, ok};

    #[test]
    fn report_marks_only_what_the_verdict_proves() {
        let mut builder = HistoryBuilder::new(3);
        builder.add(0, 0, ok(1, 2));
        builder.add(0, 2, info(3, 4));
        builder.add(0, 3, info(5, 6));
        builder.add(0, 4, fail(7, 8));
        // Nobody has added the value 1, and n2 has no final read.
        builder.read(0, Final, ok(10, 11), &[0, 1, 2]);
        builder.read(1, Final, ok(10, 11), &[0]);
        let history = builder.build();
        let verdict = check(&history, &Rules::G_SET);

        let stored = |anomalies: &[Anomaly]| {
            let report = verdict.whereabouts.for_report(&history, anomalies);
            let json = serde_json::to_value(&report).unwrap();
            assert_eq!(Whereabouts::deserialize(&json).unwrap(), report);
            [0, 1, 2].map(|node| json["nodes"][node]["states"].clone())
        };
        assert_eq!(
            stored(&verdict.anomalies),
            ["2p 2n 1w", "1p 1m 3n", "2u 3n"]
        );
        assert_eq!(stored(&[]), ["2p 2n", "1p 1u 2n", "2u 2n"]);
    }
}
