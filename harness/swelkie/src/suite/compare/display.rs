//! Presents the ranking of `swelkie compare` in the terminal and as an HTML page. Both begin with
//! the conclusion, which the [table](super::table) follows. A survey is a comparison of all strategies.

use std::path::Path;

use itertools::Itertools as _;
use swelkie_checkers::{AnomalyKind, Metric, ViolationKind};
use swelkie_protocol::text::{counted, excerpt, grouped, list, three_digits};
use swelkie_report::page::{Badge, Fact, Page};
use swelkie_report::shell;
use swelkie_report::suite::{ComparisonParts, FailedTest};
use swelkie_report::summary::{self, BAD, Overview, SummaryWriter, UNDECIDED, safe};
use swelkie_spec::Key;
use swelkie_store::ExitStatus;

use super::conclusion::Conclusion;
use super::contender::{Contender, ContenderOutcome, reports};
use super::table::Medium;
use super::{Ranking, RankingMetric};
use crate::plan::{describe_saturated_sample, ignored_options};
use crate::suite::aggregate::named_warnings;
use crate::suite::failures::write_skipped;
use crate::suite::table::{describe_ignored, write_seeds, write_verdict};
use crate::suite::{Counts, RunResult, group_anomalies, page};

/// The length at which a name is truncated. It is long enough for the name of a strategy with its
/// parameters.
const MAX_NAME_LENGTH: usize = 100;

/// The caveat before the results if runs are missing.
const INCOMPLETE: &str = "Some runs are missing, so these results may change.";

/// The maximum number of contenders or kinds of anomaly that a line names.
pub(super) const MAX_NAMED: usize = 2;

impl RankingMetric {
    pub(super) fn format(self, value: Metric) -> String {
        if let Metric::Range { range, .. } = value {
            return range.format(|nanos| self.format(Metric::Duration(nanos)));
        }
        let unit = if self.is_latency() { " ms" } else { "" };
        format!("{}{unit}", three_digits(value.as_f64()))
    }
}

impl Ranking<'_> {
    /// Writes the conclusion, the table, a line for each contender that failed, and the warnings.
    pub fn write(&self, out: &mut SummaryWriter) {
        if self.contenders.is_empty() {
            write_verdict(out, &self.results);
            return;
        }
        // The conclusion holds only for the runs that took place.
        if !self.is_complete() {
            out.line(&format!(
                "{}: {INCOMPLETE}",
                out.paint("INCOMPLETE", UNDECIDED)
            ));
            for problem in self.results.shard_problems {
                out.wrapped(&format!("  {}", safe(&problem.to_string())), 4);
            }
        }
        let Conclusion { sentences, advice } = self.conclusion();
        for sentence in &sentences {
            out.wrapped(sentence, 2);
        }
        self.terminal_table().write(out);

        out.blank_line();
        for node in self.guaranteed() {
            let label = match node.outcome {
                ContenderOutcome::Failed => out.paint("FAILED", BAD),
                ContenderOutcome::Unknown => out.paint("UNKNOWN", UNDECIDED),
                _ => continue,
            };
            out.wrapped(&format!("{label}  {}", describe_failure(node)), 2);
            for line in first_crash(node.runs).unwrap_or_default().lines() {
                out.wrapped(&format!("  {}", safe(line)), 4);
            }
        }
        let example = [
            ("first failure", ContenderOutcome::Failed),
            ("no verdict", ContenderOutcome::Unknown),
            ("first loss", ContenderOutcome::LostValues),
        ]
        .into_iter()
        .find_map(|(label, outcome)| {
            self.guaranteed().find_map(|node| {
                let mut runs = node.runs.iter();
                Some((
                    label,
                    node,
                    runs.find(|run| ContenderOutcome::of_run(run) == outcome)?,
                ))
            })
        });
        let mut confirmations = self.confirmations().iter();
        let later_failure = confirmations.find_map(|each| Some((&each.contender, each.failure()?)));
        if let Some((name, run)) = later_failure {
            let name = excerpt(name, MAX_NAME_LENGTH);
            out.fact("failed later", &format!("{name}, {}", run.name()));
            write_next_command(out, run);
        }
        if let Some((label, node, run)) = example {
            let place = format!("{}, {}", full_name(node), run.name());
            out.fact(
                label,
                &[place]
                    .into_iter()
                    .chain(run.describe_refusals())
                    .join(": "),
            );
            write_next_command(out, run);
        }
        if let Some(advice) = advice {
            out.fact("more runs", &advice);
        }
        out.fact("conditions", &self.conditions());
        write_seeds(out, &self.results);

        let tests = self.results.tests.iter();
        write_skipped(
            out,
            tests.filter(|results| self.is_guaranteed(results.test)),
        );
        summary::warnings(out, &[self.saturated_samples(), self.warnings()].concat());
    }

    /// Returns the warnings of the contenders that have not crashed. For a contender that has
    /// crashed, the ranking shows only the crash. Its warnings, which may guess at the cause,
    /// appear in the summary of the run instead.
    fn warnings(&self) -> Vec<String> {
        named_warnings(&self.results.tests, |node| first_crash(node.runs).is_some())
    }

    /// Returns the conclusion and the table for a job summary.
    #[must_use]
    pub fn overview(&self) -> Overview {
        if self.contenders.is_empty() {
            return Overview::default();
        }

        let mut sentences = self.conclusion().sentences;
        if !self.is_complete() {
            sentences.insert(0, INCOMPLETE.to_owned());
        }
        let mut table = self.table(&self.figures(), Medium::Terminal);
        for title in &mut table.rows[0] {
            *title = title.split_whitespace().join(" ");
        }
        table.note(&format!("conditions: {}", self.conditions()));
        Overview {
            sentences,
            rows: table.rows,
            text_columns: table.text_columns,
            notes: table.notes,
        }
    }

    /// Returns the page of the ranking, which belongs in a directory of `store`.
    #[must_use]
    pub fn page(&self, store: &Path) -> Page {
        let table = self.table(&self.figures(), Medium::Page);
        let mut summary = page::summarize(&self.results, Some(table));
        let Conclusion { sentences, advice } = self.conclusion();
        summary.headline = sentences.join("\n");
        summary.warnings = self.warnings();
        if !self.is_complete() {
            summary.headline = format!("{INCOMPLETE}\n{}", summary.headline);
        }
        summary.notes.extend(self.saturated_samples());
        summary
            .notes
            .extend(advice.map(|advice| format!("For more runs, {advice}.")));

        // `summarize` lists the contenders with a failed run, in the order of the ranking.
        let nodes = self.contenders.iter();
        let nodes = nodes.filter(|node| node.runs.iter().any(RunResult::failed));
        let mut lossy = Vec::new();
        for (mut test, node) in std::mem::take(&mut summary.failed).into_iter().zip(nodes) {
            if let Some(crash) = first_crash(node.runs) {
                test.description += &format!(". {}", crash.split_whitespace().join(" "));
            }
            if node.outcome.is_comparable() {
                lossy.push(test);
            } else {
                summary.failed.push(test);
            }
        }

        for confirmation in self.confirmations() {
            let (Some(run), Some(description)) =
                (confirmation.failure(), confirmation.describe_failure())
            else {
                continue;
            };
            summary.failed.push(FailedTest {
                name: &confirmation.contender,
                description,
                added: None,
                failure_rate: None,
                runs: vec![page::failed_run(run)],
                run_count: 1,
            });
        }

        let parts = ComparisonParts {
            badge: self.badge(),
            charts: self.charts(),
            lossy,
        };
        let mut page = summary.comparison_page(&parts, store);
        page.facts.push(Fact::new("conditions", self.conditions()));
        if let Some(command) = &self.command {
            page.facts.push(Fact::command("repeat", command));
        }
        page
    }

    /// Returns the badge of the page, or `None` unless a contender failed or the results are
    /// incomplete. Lost values and missed limits do not count as failures here.
    fn badge(&self) -> Option<Badge> {
        let mut outcomes = self.guaranteed().map(|node| node.outcome);
        if outcomes.any(|outcome| outcome == ContenderOutcome::Failed) {
            return Some(Badge::Failed);
        }

        let is_decided = matches!(
            self.results.exit_status,
            ExitStatus::Success | ExitStatus::Failure
        );
        let is_comparable = self.guaranteed().all(|node| node.outcome.is_comparable());
        (!(self.is_complete() && is_decided && is_comparable)).then_some(Badge::Incomplete)
    }

    /// Returns `true` if the workload spreads values, so that a cost is given per value.
    pub(super) fn spreads_values(&self) -> bool {
        let mut nodes = self.contenders.iter();
        nodes.any(|node| node.messages_per_value.is_some())
    }

    /// Returns `true` if there are runs, and none is missing.
    pub(super) fn is_complete(&self) -> bool {
        let counts = Counts::from_runs(self.results.runs());
        counts.total() > 0 && counts.skipped == 0 && self.results.shard_problems.is_empty()
    }

    pub(super) fn has_losses(&self) -> bool {
        let mut shares = self.contenders.iter().filter_map(Contender::reached_all);
        shares.any(|share| share < 1.0)
    }

    /// Returns a line such as `5 nodes, 100ms latency, 3 runs per contender (59 values in total)`.
    fn conditions(&self) -> String {
        let nodes = &self.contenders;
        let Some(spec) = nodes.first().map(|node| &node.test.spec) else {
            return String::new();
        };

        let mut parts = vec![counted(spec.nodes().len() as u64, "node", "nodes")];
        if let Some(topology) = spec.topology() {
            let mut part = format!("{} topology", safe(&topology.to_string()));
            let ignoring = nodes.iter().filter(|node| node.left_topology).count();
            if !self.marks_topology && ignoring > 0 {
                part += &format!(" (ignored by {ignoring} of the contenders)");
            }
            parts.push(part);
        }
        // Take the network from a run, because a schedule can override the options.
        if let Some(report) = nodes.iter().flat_map(|node| reports(node.runs)).next() {
            parts.push(format!("{} latency", report.spec.latency()));
            parts.extend(report.run.link_conditions.iter().map(|text| safe(text)));
        }
        parts.extend(spec.nemesis().iter().map(|kind| kind.name().to_owned()));
        if spec.is_set(Key::Faults) {
            parts.push("scheduled faults".to_owned());
        }

        let values = nodes.iter().map(|node| node.sample.acknowledged.successes);
        let values: Vec<u64> = values.collect();
        let runs: Vec<u64> = nodes
            .iter()
            .map(|node| Counts::from_runs(node.runs).completed())
            .collect();
        let mut amount = format!("{} per contender", format_counts(&runs, "run", "runs"));
        if values.iter().any(|&count| count > 0) {
            let total = format_counts(&values, "value", "values");
            amount += &format!(" ({total} in total)");
        }
        parts.push(amount);
        parts.join(", ")
    }

    /// Returns a warning for each contender that, in every run, was set to sample so many peers
    /// that it picked all of them.
    fn saturated_samples(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for node in &self.contenders {
            // Check every run, because a random topology differs between runs.
            let texts: Option<Vec<String>> = reports(node.runs)
                .map(|report| describe_saturated_sample(&report.spec, &node.test.harness.registry))
                .collect();
            if let Some(text) = texts.unwrap_or_default().first() {
                lines.push(format!("{}: {text}", full_name(node)));
            }
        }
        lines
    }

    /// Returns the name of `node`, followed by the ways in which its conditions differ from those
    /// that the user named for all nodes.
    pub(super) fn label(&self, node: &Contender) -> String {
        let is_marked = node.left_topology && self.marks_topology;
        let mut ignored = Vec::from_iter(is_marked.then_some(Key::Topology));

        let test = node.test;
        let mut remarks = Vec::new();
        if self.has_simulations && !test.spec.sim() {
            remarks.push("live".to_owned());
        }
        // Add the options that the node declares as ignored, except for the topology. Whether it
        // ignores the topology was decided above, from the messages that it really sent, which
        // works for programs too.
        let declared = ignored_options(&test.spec, &test.harness.registry);
        ignored.extend(declared.into_iter().filter(|&key| key != Key::Topology));
        remarks.extend(describe_ignored(&ignored));

        let name = full_name(node);
        if remarks.is_empty() {
            name
        } else {
            format!("{name} ({})", remarks.join("; "))
        }
    }
}

fn full_name(node: &Contender) -> String {
    excerpt(&node.test.name, MAX_NAME_LENGTH)
}

/// Formats the range of `counts`, such as `1 run` or `98 to 103 values`.
fn format_counts(counts: &[u64], singular: &str, plural: &str) -> String {
    let (&min, &max) = counts.iter().minmax().into_option().unwrap_or((&0, &0));
    if min == max {
        counted(max, singular, plural)
    } else {
        format!("{} to {} {plural}", grouped(min), grouped(max))
    }
}

/// Returns a text such as `mine in 3 of 5 runs: crash`, about the runs that decide the outcome of `node`.
fn describe_failure(node: &Contender) -> String {
    let outcome = node.outcome;
    let runs = node.runs.iter();
    let worst = runs.filter(|run| ContenderOutcome::of_run(run) == outcome);
    let groups = group_anomalies(worst.clone());
    let kinds: Vec<&str> = groups.iter().map(|group| group.kind.as_str()).collect();
    format!(
        "{} in {} of {}: {}",
        full_name(node),
        grouped(worst.count() as u64),
        counted(Counts::from_runs(node.runs).completed(), "run", "runs"),
        safe(&list(&kinds, MAX_NAMED))
    )
}

/// Returns the description of the first crash in `runs`, which has its signal or exit status. The
/// text is not escaped.
fn first_crash(runs: &[RunResult]) -> Option<&str> {
    let mut anomalies = reports(runs).flat_map(|report| &report.anomalies);
    let crashed = AnomalyKind::Violation(ViolationKind::Crashed);
    Some(&anomalies.find(|anomaly| anomaly.kind == crashed)?.text)
}

/// Writes the command that explains what went wrong in `run`.
fn write_next_command(out: &mut SummaryWriter, run: &RunResult) {
    if let Some(report) = run.report()
        && let Some(directory) = &report.run.directory
    {
        let show = shell::for_run(&report.run, "show", directory);
        out.fact_unwrapped("details", &safe(&show));
    } else {
        out.fact("", &safe(run.description()));
        out.fact_unwrapped("reproduce", &safe(&run.command));
    }
}
