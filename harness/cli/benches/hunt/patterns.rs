//! The cost and the value of each row of the table that a hunt draws its runs from.

use std::collections::BTreeMap;

use itertools::Itertools as _;

/// One run of a hunt.
pub(crate) struct Run {
    pattern: String,
    backgrounds: Vec<String>,
    is_invalid: bool,
    /// The time of the run, and of the reruns that it has caused.
    pub(crate) cpu_seconds: f64,
}

impl Run {
    /// Parses the line that a hunt logs after a run. Returns `None` for any other line.
    pub(crate) fn parse(line: &str) -> Option<Run> {
        let (_, fields) = line.split_once("drawn run finished")?;
        let quoted = |key| {
            let (_, rest) = fields.split_once(&format!(" {key}=\""))?;
            Some(rest.split_once('"')?.0)
        };
        let backgrounds = quoted("backgrounds").unwrap_or_default();
        Some(Run {
            pattern: quoted("pattern")?.to_owned(),
            backgrounds: backgrounds.split_terminator(',').map_into().collect(),
            is_invalid: fields.contains("validity=Invalid"),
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

impl Row {
    fn add(&mut self, bug: &'static str, run: &Run) {
        self.runs += 1;
        self.cpu_seconds += run.cpu_seconds;
        if run.is_invalid {
            *self.failures.entry(bug).or_default() += 1;
        }
    }
}

/// The totals of each row. A run counts for its pattern, and again for each of its backgrounds.
#[derive(Default)]
pub(crate) struct Table {
    patterns: BTreeMap<String, Row>,
    backgrounds: BTreeMap<String, Row>,
}

impl Table {
    /// Adds the `runs` of a hunt for `bug`.
    pub(crate) fn add(&mut self, bug: &'static str, runs: &[Run]) {
        for run in runs {
            let pattern = run.pattern.clone();
            self.patterns.entry(pattern).or_default().add(bug, run);
            for name in run.backgrounds.iter().cloned() {
                self.backgrounds.entry(name).or_default().add(bug, run);
            }
        }
    }

    pub(crate) fn print(&self) {
        let total: f64 = self.patterns.values().map(|row| row.cpu_seconds).sum();
        for (title, rows) in [
            ("Pattern", &self.patterns),
            ("Background", &self.backgrounds),
        ] {
            println!("\n| {title} | Runs | Share of CPU time | Invalid runs |");
            println!("|---|---|---|---|");
            for (name, row) in rows {
                let percent = 100.0 * row.cpu_seconds / total;
                let failures = row.failures.iter();
                let failures = failures
                    .map(|(bug, count)| format!("{count} {bug}"))
                    .join(", ");
                println!("| {name} | {} | {percent:.1}% | {failures} |", row.runs);
            }
        }
    }
}
