//! Several nodes on one task, side by side: each is a rung, and the rungs differ in nothing
//! else. One table, also as CSV and JSON. Of several runs it has the median, the least and
//! the most.
//!
//! Where every strategy is compared, the table is to choose by: what each is good for, and what it
//! survives, the sturdiest first.

use std::cmp::Ordering;
use std::io;

use serde_json::{Map, Value, json};
use swelkie_checkers::Validity;
use swelkie_nodes::registry::{self, Promises};
use swelkie_protocol::text::three_digits;
use swelkie_report::summary::style::SummaryWriter;

use super::table::{RungRow, failures, warnings};
use super::{Case, Rung};
use crate::options::Target;

/// What nodes are compared by, less being better: its name, the head of its column, and the
/// figure of a run, behind the workload's name if it begins with a point.
const FIGURES: [(&str, &str, &str); 5] = [
    ("msgs", "msgs/op", "net.servers.msgs-per-op"),
    ("median", "median ms", ".stable-latency.p50"),
    ("max", "max ms", ".stable-latency.max"),
    ("bytes", "bytes/op", "net.servers.bytes-per-op"),
    ("lost", "lost", ".anomalies.lost"),
];

/// The names of what nodes are compared by.
#[must_use]
pub fn keys() -> [&'static str; 5] {
    FIGURES.map(|figure| figure.0)
}

/// Nodes in order: valid ones first, the best first.
pub struct Ranking<'a> {
    nodes: Vec<Compared<'a>>,
    /// Whether the table is to choose by.
    to_choose: bool,
}

struct Compared<'a> {
    row: RungRow<'a>,
    validity: Validity,
    /// What it promises, if it is built in.
    promises: Option<Promises>,
    /// The median, the least and the most, in the order of [`FIGURES`].
    figures: [Option<[f64; 3]>; 5],
}

impl<'a> Ranking<'a> {
    /// Of rungs that were played with [`reports`](super::SuiteLimits), sorted by one of the [`keys`];
    /// `to_choose`: by what they survive before that.
    #[must_use]
    pub fn new(rungs: &'a [Rung], cases: &'a [Case], sort: &str, to_choose: bool) -> Ranking<'a> {
        let by = keys().iter().position(|key| *key == sort).unwrap_or(0);
        let rows = rungs.iter().enumerate();
        let mut rows: Vec<Compared> = rows
            .map(|(index, rung)| Compared::new(RungRow::of(index, rung, cases)))
            .collect();
        rows.sort_by(|a, b| a.order(b, by));
        if to_choose {
            rows.sort_by_key(Compared::frailty);
        }
        Ranking {
            nodes: rows,
            to_choose,
        }
    }

    /// Those whose failures count. That some strategies miss somebody now and then is no news to
    /// whoever chooses among all: the table says it.
    fn judged(&self) -> impl Iterator<Item = &Compared<'a>> {
        let promising = |node: &&Compared| !self.to_choose || node.frailty() < Compared::CHANCE;
        self.nodes.iter().filter(promising)
    }

    /// Whether all kept what they promised.
    #[must_use]
    pub fn kept(&self) -> bool {
        self.judged().all(|node| node.row.counts.failed == 0)
    }

    /// The first seed, the same for all nodes.
    fn seed(&self) -> Option<u64> {
        Some(self.nodes.first()?.row.rung.turn(0)?.0)
    }

    /// For people: the table, then what went wrong and the commands that repeat it.
    #[must_use]
    pub fn table(&self, mut page: SummaryWriter) -> String {
        let heads = match self.to_choose {
            true => ["node", "good for", "survives"],
            false => ["node", "mode", "verdict"],
        };
        let heads = heads.into_iter();
        let heads = heads.chain(FIGURES.map(|figure| figure.1));
        let mut lines = vec![heads.map(str::to_owned).collect()];
        let cells = |node: &Compared| node.cells(self.to_choose);
        lines.extend(self.nodes.iter().map(cells));
        page.table(3, &lines);
        let seed = self.seed().map(|seed| format!("--seed {seed}; "));
        page.line(&format!(
            "({}msgs, bytes: between nodes, recovery included; ms: until the last read that missed an element)",
            seed.unwrap_or_default()
        ));
        for compared in self.judged() {
            failures(&mut page, &compared.row);
        }
        warnings(&mut page, self.nodes.iter().map(|node| &node.row));
        page.text()
    }

    /// For programs.
    #[must_use]
    pub fn json(&self) -> Value {
        let rows = self
            .nodes
            .iter()
            .map(|row| row.fields().into_iter().collect());
        json!({ "version": 1, "seed": self.seed(), "nodes": rows.collect::<Vec<Map<String, Value>>>() })
    }

    /// For spreadsheets: the fields of the JSON.
    ///
    /// # Errors
    /// If `out` does not take it.
    pub fn csv(&self, out: impl io::Write) -> io::Result<()> {
        let mut csv = csv::Writer::from_writer(out);
        for (index, row) in self.nodes.iter().enumerate() {
            let (names, values): (Vec<String>, Vec<Value>) = row.fields().into_iter().unzip();
            if index == 0 {
                csv.write_record(names)?;
            }
            csv.write_record(values.iter().map(|value| match value {
                Value::Null => String::new(),
                Value::String(text) => text.clone(),
                other => other.to_string(),
            }))?;
        }
        csv.flush()
    }
}

impl<'a> Compared<'a> {
    fn new(row: RungRow<'a>) -> Compared<'a> {
        let judged = || row.cases.iter().filter_map(|case| case.judged());
        let figures = FIGURES.map(|(_, _, name)| {
            let workload = &row.rung.options.workload;
            let named = |name: &str| match name.starts_with('.') {
                true => format!("{workload}{name}"),
                false => name.to_owned(),
            };
            let values = judged().filter_map(|judged| {
                let figures = &judged.report.as_ref()?.figures;
                let lost = figures.get(&named(".anomalies.lost"));
                // An element that gets nowhere waits for nothing: that would flatter.
                let flatters =
                    name.contains("latency") && lost.is_some_and(|lost| lost.as_f64() > 0.0);
                figures.get(&named(name)).filter(|_| !flatters)
            });
            spread(values.map(|figure| figure.as_f64()).collect())
        });
        let validity = judged().map(|judged| judged.validity).min();
        let builtin = match &row.rung.options.target {
            Target::Builtin(spec) => registry::resolve(spec).ok(),
            Target::Binary(_) => None,
        };
        Compared {
            promises: builtin.map(|entry| entry.promises),
            validity: validity.unwrap_or(Validity::Unknown),
            figures,
            row,
        }
    }

    fn order(&self, other: &Compared, by: usize) -> Ordering {
        let value = |row: &Compared, by: usize| row.figures[by].map_or(f64::INFINITY, |of| of[0]);
        let figure = |by| value(self, by).total_cmp(&value(other, by));
        let valid = |row: &Compared| row.validity == Validity::Valid;
        valid(other)
            .cmp(&valid(self))
            .then_with(|| figure(by))
            .then_with(|| figure(0))
            .then_with(|| self.row.rung.name.cmp(&other.row.rung.name))
    }

    fn mode(&self) -> &'static str {
        match self.row.rung.options.sim {
            true => "sim",
            false => "live",
        }
    }

    /// The place of those that promise to reach everybody with a probability only.
    const CHANCE: u8 = 4;

    /// 0 for what survives everything, and for programs, of which nobody knows.
    fn frailty(&self) -> u8 {
        match self.promises {
            Some(promises) if !promises.everybody => Compared::CHANCE,
            Some(promises) => 2 * u8::from(!promises.kill) + u8::from(!promises.loss),
            None => 0,
        }
    }

    fn survives(&self) -> &'static str {
        match (self.frailty(), self.promises) {
            (Compared::CHANCE, _) => "misses some",
            _ if self.validity == Validity::Invalid => "INVALID",
            (_, None) => "?",
            (0, _) => "loss and kills",
            (1, _) => "kills",
            (2, _) => "loss",
            _ => "calm only",
        }
    }

    fn cells(&self, to_choose: bool) -> Vec<String> {
        let (failed, runs) = (self.row.counts.failed, self.row.counts.played());
        let verdict = match self.validity {
            Validity::Valid => "valid".to_owned(),
            Validity::Invalid if runs > 1 => format!("INVALID {failed} of {runs}"),
            Validity::Invalid => "INVALID".to_owned(),
            Validity::Unknown => "unknown".to_owned(),
        };
        let mut cells = vec![self.row.name()];
        match to_choose {
            true => {
                let good_for = registry::good_for(&self.row.rung.name).unwrap_or_default();
                cells.extend([good_for.to_owned(), self.survives().to_owned()]);
            }
            false => cells.extend([self.mode().to_owned(), verdict]),
        }
        cells.extend(self.figures.map(|figure| match figure {
            None => "–".to_owned(),
            Some([median, low, high]) if low < high => {
                let [median, low, high] = [median, low, high].map(three_digits);
                format!("{median} ({low}–{high})")
            }
            Some([median, ..]) => three_digits(median),
        }));
        cells
    }

    fn fields(&self) -> Vec<(String, Value)> {
        let plain = [
            ("node", json!(self.row.rung.name)),
            ("mode", json!(self.mode())),
            ("validity", json!(self.validity)),
            ("runs", json!(self.row.counts.played())),
            ("failed", json!(self.row.counts.failed)),
        ];
        let mut fields = plain.map(|(name, value)| (name.to_owned(), value)).to_vec();
        for (key, figure) in keys().iter().zip(self.figures) {
            for (at, end) in ["", "_low", "_high"].into_iter().enumerate() {
                fields.push((format!("{key}{end}"), json!(figure.map(|of| of[at]))));
            }
        }
        let warnings = super::warnings(self.row.cases.iter().copied());
        fields.push(("warnings".to_owned(), json!(warnings)));
        fields
    }
}

/// The median, the least and the most; none of no values.
fn spread(mut values: Vec<f64>) -> Option<[f64; 3]> {
    values.sort_by(f64::total_cmp);
    let (&low, &high) = (values.first()?, values.last()?);
    let half = values.len() / 2;
    let median = match values.len().is_multiple_of(2) {
        true => f64::midpoint(values[half - 1], values[half]),
        false => values[half],
    };
    Some([median, low, high])
}

#[cfg(test)]
mod tests {
    use super::spread;

    #[test]
    fn of_several_values_the_median_the_least_and_the_most_are_told() {
        assert_eq!(spread(vec![4.0, 1.0, 2.0, 3.0]), Some([2.5, 1.0, 4.0]));
        assert_eq!(spread(vec![7.0, 1.0, 2.0]), Some([2.0, 1.0, 7.0]));
        assert_eq!(spread(Vec::new()), None);
    }
}
