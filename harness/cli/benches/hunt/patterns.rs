//! The cost and the value of each pattern that a hunt draws its runs from.

use std::collections::BTreeMap;

use itertools::Itertools as _;

/// One run of a hunt.
pub(crate) struct Run {
    pattern: String,
    is_invalid: bool,
    /// The time of the run, and of the reruns that it has caused.
    pub(crate) cpu_seconds: f64,
}

impl Run {
    /// Parses the line that a hunt logs after a run. Returns `None` for any other line.
    pub(crate) fn parse(line: &str) -> Option<Run> {
        let (_, fields) = line.split_once("drawn run finished")?;
        let (_, rest) = fields.split_once("pattern=\"")?;
        let (pattern, rest) = rest.split_once('"')?;
        Some(Run {
            pattern: pattern.to_owned(),
            is_invalid: rest.contains("validity=Invalid"),
            cpu_seconds: 0.0,
        })
    }
}

#[derive(Default)]
struct Row {
    runs: usize,
    cpu_seconds: f64,
    /// The number of invalid runs for each bug.
    failures: BTreeMap<&'static str, usize>,
}

/// The totals of each pattern.
#[derive(Default)]
pub(crate) struct Table(BTreeMap<String, Row>);

impl Table {
    /// Adds the `runs` of a hunt for `bug`.
    pub(crate) fn add(&mut self, bug: &'static str, runs: &[Run]) {
        for run in runs {
            let row = self.0.entry(run.pattern.clone()).or_default();
            row.runs += 1;
            row.cpu_seconds += run.cpu_seconds;
            if run.is_invalid {
                *row.failures.entry(bug).or_default() += 1;
            }
        }
    }

    pub(crate) fn print(&self) {
        println!("\n| Pattern | Runs | Share of CPU time | Invalid runs |");
        println!("|---|---|---|---|");

        let total: f64 = self.0.values().map(|row| row.cpu_seconds).sum();
        for (pattern, row) in &self.0 {
            let percent = 100.0 * row.cpu_seconds / total;
            let failures = row.failures.iter();
            let failures = failures
                .map(|(bug, count)| format!("{count} {bug}"))
                .join(", ");
            println!("| {pattern} | {} | {percent:.1}% | {failures} |", row.runs);
        }
    }
}
