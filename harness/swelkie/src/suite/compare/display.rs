//! Presents the ranking of `swelkie compare` in the terminal and as an HTML page. Both begin with
//! the conclusion, which the [table](super::table) follows. A survey is a comparison of all strategies.

use std::path::Path;

use itertools::Itertools as _;
use maud::html;
use swelkie_checkers::{AnomalyKind, Metric, ViolationKind};
use swelkie_protocol::text::{counted, grouped, list, three_digits};
use swelkie_report::page::{self, Badge, Page, PageKind};
use swelkie_report::parts::{Block, Cell, Fact, Mark, Medium, Section, write_facts};
use swelkie_report::summary::{self, Overview, SummaryWriter, safe};
use swelkie_spec::Key;
use swelkie_store::ExitStatus;

use super::contender::{Contender, ContenderOutcome, reports};
use super::{Confirmation, Ranking, RankingMetric};
use crate::plan::{describe_saturated_sample, ignored_options};
use crate::suite::aggregate::named_warnings;
use crate::suite::failures::{describe_failures, next_command, skipped_sections, verdict_label};
use crate::suite::scorecard::describe_ignored;
use crate::suite::terminal::{write_seeds, write_verdict};
use crate::suite::{Counts, RunResult, group_anomalies};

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
        if !self.is_complete() {
            out.line(&format!("{}: {INCOMPLETE}", Badge::Incomplete.paint(out)));
            for problem in self.results.shard_problems {
                out.wrapped(&format!("  {}", safe(&problem.to_string())), 4);
            }
        }
        let conclusion = self.conclusion();
        for sentence in &conclusion.sentences {
            out.wrapped(&safe(sentence), 2);
        }
        self.terminal_table().write(out);

        out.blank_line();
        for section in self.failures(Medium::Terminal) {
            section.write(out);
        }
        write_facts(out, &self.examples());
        write_facts(out, &self.facts(conclusion.advice));
        write_seeds(out, &self.results);

        let tests = self.results.tests.iter();
        for section in skipped_sections(tests.filter(|each| self.is_guaranteed(each.test))) {
            out.blank_line();
            section.write(out);
        }
        let warnings = self.warnings();
        if !warnings.is_empty() {
            summary::warnings(out, &warnings);
            out.blank_line();
        }
    }

    /// Returns the page of the ranking, which belongs in a directory of `store`.
    #[must_use]
    pub fn page(&self, store: &Path) -> Page {
        let conclusion = self.conclusion();
        let mut facts = crate::suite::page::facts(&self.results);
        facts.extend(self.facts(conclusion.advice));
        facts.extend(
            self.command
                .iter()
                .map(|command| Fact::command("repeat", command)),
        );

        let mut headline = self.caveats();
        headline.extend(conclusion.title);
        headline.extend(conclusion.sentences);

        let charts = self.charts();
        let table = self.table(&self.figures(), Medium::Page);
        let tests = self.results.tests.iter().zip(&self.contenders);
        let lossy: Vec<_> = tests
            .filter(|(test, node)| node.outcome.is_comparable() && test.has_failed())
            .collect();
        let body = html! {
            @if !charts.is_empty() {
                (page::section("charts", "Trade-offs", html! { div.figures { @for chart in charts { (chart) } } }))
            }
            @if !table.is_empty() { (page::section("contenders", "Contenders", table.render(Some(store)))) }
            @for section in self.failures(Medium::Page) { (section.render(store)) }
            @if !lossy.is_empty() {
                (page::section("lossy", "Runs that lost values or missed a limit", html! {
                    ul { @for (test, node) in lossy {
                        @let name = Cell { text: node.test.name.clone(), ..self.label(node) };
                        li { (name.render(Some(store))) ": " (safe(&describe_failures(test))) }
                    } }
                }))
            }
            @for section in skipped_sections(&self.results.tests) { (section.render(store)) }
            (page::warnings(&self.warnings()))
        };
        Page {
            kind: PageKind::Comparison,
            badge: self.badge(),
            subject: self.results.name.to_owned(),
            headline: headline.join("\n"),
            facts,
            body,
        }
    }

    /// Returns the conclusion and the table for a job summary.
    #[must_use]
    pub fn overview(&self) -> Overview {
        if self.contenders.is_empty() {
            return Overview::default();
        }
        let mut table = self.table(&self.figures(), Medium::Terminal);
        table.note(&format!("conditions: {}", self.conditions()));
        table.overview([self.caveats(), self.conclusion().sentences].concat())
    }

    /// Returns the sentences that precede the conclusion, which holds only for the runs that took place.
    fn caveats(&self) -> Vec<String> {
        let problems = self.results.shard_problems.iter().map(ToString::to_string);
        let incomplete = (!self.is_complete()).then(|| INCOMPLETE.to_owned());
        incomplete.into_iter().chain(problems).collect()
    }

    /// Returns a section for each contender that has failed or has no verdict. The terminal leaves
    /// those that failed later to the [examples](Self::examples).
    fn failures(&self, medium: Medium) -> Vec<Section<'_>> {
        let mut sections = Vec::new();
        for (test, node) in self.results.tests.iter().zip(&self.contenders) {
            let is_shown = medium == Medium::Page || self.is_guaranteed(node.test);
            if let Some(run) = node.worst_run()
                && run.failed()
                && !node.outcome.is_comparable()
                && is_shown
            {
                let title = match medium {
                    Medium::Terminal => describe_failure(node),
                    Medium::Page => format!("{}: {}", node.test.name, describe_failures(test)),
                };
                let crash = first_crash(node.runs).map(|text| Block::Text(text.to_owned()));
                sections.push(Section {
                    label: verdict_label(run),
                    title,
                    blocks: Vec::from_iter(crash),
                    ..Section::default()
                });
            }
        }

        if medium == Medium::Terminal {
            return sections;
        }

        for confirmation in self.confirmations() {
            let link = confirmation.failure().and_then(RunResult::link);
            sections.extend(confirmation.describe_failure().map(|title| Section {
                label: Cell::marked("Failed later", Mark::Failed).linked(link),
                title,
                ..Section::default()
            }));
        }
        sections
    }

    /// Returns the facts that lead to the runs that went wrong: those that failed a confirmation, and
    /// the worst one of the comparison.
    fn examples(&self) -> Vec<Fact> {
        let mut facts = Vec::new();
        for confirmation in self.confirmations() {
            if let Some((text, run)) = confirmation.describe_failure().zip(confirmation.failure()) {
                facts.push(Fact::new("failed later", text));
                facts.extend((facts.len() == 1).then(|| next_command(run)));
            }
        }

        let example = [
            ("first failure", ContenderOutcome::Failed),
            ("no verdict", ContenderOutcome::Unknown),
            ("first loss", ContenderOutcome::LostValues),
        ]
        .into_iter()
        .find_map(|(label, outcome)| {
            let node = self.guaranteed().find(|node| node.outcome == outcome)?;
            Some((label, node, node.worst_run()?))
        });
        if let Some((label, node, run)) = example {
            let mut text = format!("{}, {}", node.test.name, run.name());
            if let Some(refusals) = run.describe_refusals() {
                text += &format!(": {refusals}");
            } else if run.directory().is_none() {
                // There is no stored run that could give the details.
                text += &format!(": {}", run.description());
            }
            facts.extend([Fact::new(label, text), next_command(run)]);
        }
        facts
    }

    fn confirmations(&self) -> impl Iterator<Item = &Confirmation> {
        self.contenders.iter().flat_map(|node| &node.confirmation)
    }

    fn facts(&self, advice: Option<String>) -> Vec<Fact> {
        let advice = advice.map(|advice| Fact::new("more runs", advice));
        let conditions = Fact::new("conditions", self.conditions());
        advice.into_iter().chain([conditions]).collect()
    }

    /// Returns the warnings of the contenders that have not crashed. For a contender that has
    /// crashed, the ranking shows only the crash. Its warnings, which may guess at the cause,
    /// appear in the summary of the run instead.
    fn warnings(&self) -> Vec<String> {
        let named = named_warnings(&self.results.tests, |node| first_crash(node.runs).is_some());
        [self.saturated_samples(), named].concat()
    }

    /// Returns the badge of the page, or `None` unless a contender failed, none qualifies, or the
    /// results are incomplete. Lost values and missed limits do not count as failures here.
    fn badge(&self) -> Option<Badge> {
        let later = self.contenders.iter().filter_map(Contender::later_failure);
        let outcomes = self.guaranteed().map(|node| node.outcome);
        let mut outcomes = outcomes.chain(later.map(ContenderOutcome::of_run));
        if outcomes.any(|outcome| outcome == ContenderOutcome::Failed) {
            return Some(Badge::Failed);
        }

        let is_comparable = self.guaranteed().all(|node| node.outcome.is_comparable());
        match self.results.exit_status {
            ExitStatus::Success => None,
            ExitStatus::Failure if self.is_complete() && is_comparable => {
                let mut choices = self.choices();
                let has_no_answer =
                    choices.any(|each| each.has_given_up() || each.eligible.is_empty());
                has_no_answer.then_some(Badge::Failed)
            }
            _ => Some(Badge::Incomplete),
        }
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
    /// Of several networks, it has the conditions that they share.
    fn conditions(&self) -> String {
        let networks: Vec<Vec<String>> = self
            .networks()
            .map(|nodes| self.conditions_of(nodes))
            .collect();
        let mut parts = networks.first().cloned().unwrap_or_default();
        parts.retain(|part| networks.iter().all(|other| other.contains(part)));

        let nodes = &self.contenders;
        let values = nodes.iter().map(|node| node.sample.acknowledged.successes);
        let runs = nodes
            .iter()
            .map(|node| Counts::from_runs(node.runs).completed());
        let mut amount = format!("{} per contender", format_counts(runs, "run", "runs"));
        if networks.len() > 1 {
            amount += " and network";
        }
        if values.clone().any(|count| count > 0) {
            amount += &format!(" ({} in total)", format_counts(values, "value", "values"));
        }
        parts.push(amount);
        parts.join(", ")
    }

    /// Describes the conditions of the `nodes` on one network.
    fn conditions_of(&self, nodes: &[Contender]) -> Vec<String> {
        let spec = &nodes[0].test.spec;
        let mut parts = vec![counted(spec.nodes().len() as u64, "node", "nodes")];
        if let Some(topology) = spec.topology() {
            let mut part = format!("{topology} topology");
            let ignoring = nodes.iter().filter(|node| node.left_topology).count();
            if !self.marks_topology && ignoring > 0 {
                part += &format!(" (ignored by {ignoring} of the contenders)");
            }
            parts.push(part);
        }
        // Take the network from a run, because a schedule can override the options.
        if let Some(report) = nodes.iter().flat_map(|node| reports(node.runs)).next() {
            parts.push(format!("{} latency", report.spec.latency()));
            parts.extend(report.run.link_conditions.iter().cloned());
        }
        parts.extend(spec.nemesis().iter().map(|kind| kind.name().to_owned()));
        if spec.is_set(Key::Faults) {
            parts.push("scheduled faults".to_owned());
        }
        parts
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
                lines.push(format!("{}: {text}", node.test.name));
            }
        }
        lines
    }

    /// Lists at most `limit` of `nodes` by their [labels](Self::label).
    pub(super) fn names(&self, nodes: &[&Contender], limit: usize) -> String {
        let names = nodes.iter().map(|node| self.label(node).full_text());
        list(&names.collect::<Vec<String>>(), limit)
    }

    /// Returns the name of `node`, with a link to a run that went wrong. Its remark has the ways in
    /// which its conditions differ from those that the user named for all nodes.
    pub(super) fn label(&self, node: &Contender) -> Cell {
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

        Cell {
            text: test.contender_name().to_owned(),
            remark: (!remarks.is_empty()).then(|| remarks.join("; ")),
            link: node
                .later_failure()
                .or(node.worst_run())
                .and_then(RunResult::link),
            ..Cell::default()
        }
    }
}

/// Formats the range of `counts`, such as `1 run` or `98 to 103 values`.
pub(super) fn format_counts(
    counts: impl Iterator<Item = u64>,
    singular: &str,
    plural: &str,
) -> String {
    let (min, max) = counts.minmax().into_option().unwrap_or_default();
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
        node.test.name,
        grouped(worst.count() as u64),
        counted(Counts::from_runs(node.runs).completed(), "run", "runs"),
        list(&kinds, MAX_NAMED)
    )
}

/// Returns the description of the first crash in `runs`, which has its signal or exit status. The
/// text is not escaped.
fn first_crash(runs: &[RunResult]) -> Option<&str> {
    let mut anomalies = reports(runs).flat_map(|report| &report.anomalies);
    let crashed = AnomalyKind::Violation(ViolationKind::Crashed);
    Some(&anomalies.find(|anomaly| anomaly.kind == crashed)?.text)
}
