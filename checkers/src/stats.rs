//! How operations ended and how long they took.
//!
//! Only [`Phase::Main`] and [`Phase::Final`] count: how many rounds of reads
//! recovery took is no property of the node under test.
//!
//! Figures, for all operations under `ops` and for each kind under `ops.<f>`:
//! `count` (invocations), `ok`, `fail`, `info`, `pending`, `latency.*` (of ok
//! operations, from invocation to completion), and `fail.<cause>`,
//! `info.<cause>` such as `ops.read.fail.timeout`; `ops.rate` is main operations
//! per second from the first invocation to the last.

use std::collections::BTreeMap;

use crate::catalogue::{Catalogue, Quantity};
use crate::history::{History, Nanos, Operation, Outcome, Phase};
use crate::verdict::{Figure, Figures};

#[derive(Default)]
struct Outcomes<'a> {
    count: usize,
    ok: usize,
    fail: usize,
    info: usize,
    pending: usize,
    latencies: Vec<Nanos>,
    causes: BTreeMap<(&'static str, &'a str), usize>,
}

impl<'a> Outcomes<'a> {
    fn add(&mut self, operation: &'a Operation) {
        self.count += 1;
        match operation.outcome {
            Outcome::Ok => {
                self.ok += 1;
                let completed = operation.completed.unwrap_or(operation.invoked);
                self.latencies
                    .push(completed.saturating_sub(operation.invoked));
            }
            Outcome::Fail => self.fail += 1,
            Outcome::Info => self.info += 1,
            Outcome::Pending => self.pending += 1,
        }
        let ending = match operation.outcome {
            Outcome::Fail => "fail",
            Outcome::Info => "info",
            Outcome::Ok | Outcome::Pending => return,
        };
        if let Some(cause) = &operation.cause {
            *self.causes.entry((ending, &cause.kind)).or_default() += 1;
        }
    }

    fn figures(self, name: &str, figures: &mut Figures) {
        let counts = [self.count, self.ok, self.fail, self.info, self.pending];
        for (suffix, count) in COUNTS.iter().zip(counts) {
            figures.count(format!("{name}.{suffix}"), count);
        }
        for ((ending, cause), count) in self.causes {
            figures.count(format!("{name}.{ending}.{cause}"), count);
        }
        figures.quantiles(&format!("{name}.latency"), self.latencies);
    }
}

const COUNTS: [&str; 5] = ["count", "ok", "fail", "info", "pending"];

fn counted(operation: &&Operation) -> bool {
    matches!(operation.phase, Phase::Main | Phase::Final)
}

/// How many operations there were of each kind, how they ended and how long the
/// ok ones took.
#[must_use]
pub fn figures(history: &History) -> Figures {
    let mut all = Outcomes::default();
    let mut kinds: BTreeMap<&str, Outcomes> = BTreeMap::new();
    for operation in history.operations.iter().filter(counted) {
        all.add(operation);
        kinds.entry(operation.f).or_default().add(operation);
    }
    let mut figures = Figures::default();
    all.figures("ops", &mut figures);
    for (f, tally) in kinds {
        tally.figures(&format!("ops.{f}"), &mut figures);
    }
    let main = || {
        history
            .operations
            .iter()
            .filter(|operation| operation.phase == Phase::Main)
    };
    if let (Some(first), Some(last)) = (main().next(), main().next_back()) {
        let span = last.invoked.saturating_sub(first.invoked);
        if span > 0 {
            // n operations have n - 1 intervals between them.
            let rate = (main().count() - 1) as f64 / (span as f64 / 1e9);
            figures.set("ops.rate", Figure::Number(rate));
        }
    }
    figures
}

/// The figures that [`figures`] sets for operations of these kinds.
pub fn names(catalogue: &mut Catalogue, kinds: &[&str]) {
    let prefixes = kinds.iter().map(|f| format!("ops.{f}"));
    for name in std::iter::once("ops".to_owned()).chain(prefixes) {
        catalogue.add_all(Quantity::Count, &name, &COUNTS);
        catalogue.add_all(Quantity::Count, &name, &["fail.*", "info.*"]);
        catalogue.add_quantiles(&format!("{name}.latency"));
    }
    catalogue.add(Quantity::Number, "ops.rate");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Story, fail, info, ms, ok};

    #[test]
    fn recovery_rounds_are_no_part_of_the_statistics() {
        let mut story = Story::new(2);
        story.add(0, 0, ok(1, 3));
        story.add(0, 1, fail(5, 6));
        story.add(1, 2, info(2, 900));
        story.add(1, 3, crate::testing::pending(8));
        story.read(0, Phase::Recovery, ok(10, 11), &[0]);
        story.read(0, Phase::Final, ok(20, 24), &[0]);
        let figures = figures(&story.history());
        for (name, count) in [
            ("ops.count", 5),
            ("ops.ok", 2),
            ("ops.add.count", 4),
            ("ops.add.fail", 1),
            ("ops.add.fail.abort", 1),
            ("ops.add.info.timeout", 1),
            ("ops.add.pending", 1),
            ("ops.read.ok", 1),
        ] {
            assert_eq!(figures.get(name), Some(Figure::Count(count)), "{name}");
        }
        assert_eq!(
            figures.get("ops.read.latency.p99"),
            Some(Figure::Duration(ms(4)))
        );
        assert_eq!(
            figures.get("ops.add.latency.max"),
            Some(Figure::Duration(ms(2)))
        );
        // Four main operations, from 1 ms to 8 ms.
        let Some(Figure::Number(rate)) = figures.get("ops.rate") else {
            panic!("no rate")
        };
        assert!((rate - 3.0 / 0.007).abs() < 1e-6, "{rate}");
    }

    #[test]
    fn every_figure_is_in_the_catalogue() {
        let mut story = Story::new(1);
        story.add(0, 0, ok(1, 3));
        story.add(0, 1, fail(5, 6));
        story.add(0, 2, info(7, 9));
        let mut catalogue = Catalogue::default();
        names(&mut catalogue, &["add", "read"]);
        for (name, &figure) in &figures(&story.history()).0 {
            assert_eq!(catalogue.find(name), Some(figure.into()), "{name}");
        }
    }
}
