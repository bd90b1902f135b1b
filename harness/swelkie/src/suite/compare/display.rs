//! Presents the ranking of `swelkie compare` in the terminal and as an HTML page. Both begin with
//! the conclusion, which the [table](super::table) follows. A survey is a comparison of all strategies.

use std::path::Path;

use itertools::Itertools as _;
use maud::html;
use swelkie_checkers::{AnomalyKind, Metric, ViolationKind};
use swelkie_lab::experiment::html::gallery;
use swelkie_protocol::text::{counted, grouped, list, three_digits};
use swelkie_report::page::{self, Attachments, Badge, Page, PageKind};
use swelkie_report::parts::{Block, Cell, Fact, Medium, Section, write_facts};
use swelkie_report::summary::{self, Overview, SummaryWriter, safe};
use swelkie_spec::Key;
use swelkie_store::ExitStatus;
use swelkie_store::output::OutputKind;

use super::charts::parse_numbers;
use super::ci::Excuse;
use super::contender::{Contender, reports};
use super::decision::Standing;
use super::{Confirmation, Extent, Gap, Ranking, RankingKind, RankingMetric, Tolerance};
use crate::plan::{describe_saturated_sample, ignored_options};
use crate::suite::aggregate::named_warnings;
use crate::suite::failures::{next_command, skipped_sections, verdict_label};
use crate::suite::scorecard::describe_ignored;
use crate::suite::terminal::{write_seeds, write_verdict};
use crate::suite::{Counts, RunResult};

/// The maximum number of contenders that a note names.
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
    /// Writes the conclusion, the table, why each contender failed that did, and the warnings.
    pub fn write(&self, out: &mut SummaryWriter) {
        if self.networks.is_empty() {
            write_verdict(out, &self.results);
            return;
        }
        if let Some(gap) = self.gap() {
            out.line(&format!(
                "{}: {}",
                Badge::Incomplete.paint(out),
                gap.describe()
            ));
            for problem in self.results.shard_problems {
                out.wrapped(&format!("  {}", safe(&problem.to_string())), 4);
            }
        }
        for line in self
            .conclusion()
            .sentences
            .iter()
            .flat_map(|text| text.lines())
        {
            out.wrapped(&safe(line), 2);
        }
        self.terminal_table().write(out);

        out.blank_line();
        for section in self.failures() {
            section.write(out);
        }
        write_facts(out, &Vec::from_iter(self.details()));
        write_facts(out, &self.facts());
        write_seeds(out, &self.results);

        for section in skipped_sections(&self.results.tests) {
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
        facts.extend(self.facts());
        if let Extent::Whole(command) | Extent::Shard(command) = &self.extent {
            facts.push(Fact::command("repeat", command));
        }

        let mut headline = self.caveats();
        headline.extend(conclusion.title);
        headline.extend(conclusion.sentences);

        let charts = self.charts();
        let table = self.table(&self.figures(), Medium::Page);
        let body = html! {
            @if !charts.is_empty() {
                (page::section("charts", "Trade-offs", gallery(&charts)))
            }
            @if !table.is_empty() { (page::section("contenders", "Contenders", table.render(Some(store)))) }
            @for section in self.failures() { (section.render(store)) }
            @for section in skipped_sections(&self.results.tests) { (section.render(store)) }
            (page::warnings(&self.warnings()))
        };

        let mut attachments = Attachments::default();
        let mut csv = Vec::new();
        self.csv(&mut csv).expect("writing to memory cannot fail");
        attachments.add("table.csv", OutputKind::Comparison, csv);
        for chart in charts {
            attachments.add_chart(&chart.title, chart.svg);
        }

        Page {
            kind: PageKind::Comparison,
            badge: self.badge(),
            subject: self.subject(),
            attachments,
            headline: headline.join("\n"),
            facts,
            body,
        }
    }

    /// Says what was compared, as in `hub, down=100ms…900ms`.
    fn subject(&self) -> String {
        let tests = self.results.suite.iter();
        let nodes = tests
            .clone()
            .map(|test| test.varied_node.as_deref().unwrap_or(test.contender_name()));
        let mut parts = vec![list(&nodes.unique().collect_vec(), 2 * MAX_NAMED)];

        let settings = tests.flat_map(|test| test.settings.iter().chain(&test.network));
        for parameter in settings.clone().map(|each| &each.parameter).unique() {
            let own = settings.clone().filter(|each| each.parameter == *parameter);
            let values = own.map(|each| each.value.as_str()).unique().collect_vec();
            let text = match parse_numbers(&values) {
                Some((_, numbers)) => {
                    let mut sorted = numbers
                        .iter()
                        .zip(&values)
                        .sorted_by(|a, b| a.0.total_cmp(b.0));
                    let ends = sorted.next().into_iter().chain(sorted.next_back());
                    ends.map(|(_, value)| value).join("…")
                }
                None => values.join("/"),
            };
            parts.push(format!("{parameter}={text}"));
        }
        format!("{} {}", self.results.name, parts.join(", "))
    }

    /// Returns the conclusion and the table for a job summary.
    #[must_use]
    pub fn overview(&self) -> Overview {
        if self.networks.is_empty() {
            return Overview::default();
        }
        let mut table = self.table(&self.figures(), Medium::Terminal);
        table.note(&format!("conditions: {}", self.conditions()));
        table.overview([self.caveats(), self.conclusion().sentences].concat())
    }

    /// Returns the sentences that precede the conclusion, which holds only for the runs that took place.
    fn caveats(&self) -> Vec<String> {
        let problems = self.results.shard_problems.iter().map(ToString::to_string);
        let incomplete = self.gap().map(|gap| gap.describe().to_owned());
        incomplete.into_iter().chain(problems).collect()
    }

    /// Returns a section for each contender that has failed.
    fn failures(&self) -> Vec<Section<'_>> {
        let mut sections = Vec::new();
        for (node, standing) in self.rows() {
            if standing == Standing::Failed
                && let Some((_, run)) = node.worst_run()
            {
                let place = node
                    .confirmation
                    .as_ref()
                    .and_then(Confirmation::describe_place);
                let place = place.unwrap_or_else(|| run.name());
                let crash = first_crash(std::slice::from_ref(run));
                sections.push(Section {
                    label: verdict_label(run),
                    title: format!("{}, {place}: {}", node.test.name, run.description()),
                    blocks: Vec::from_iter(crash.map(|text| Block::Text(text.to_owned()))),
                    ..Section::default()
                });
            }
        }
        sections
    }

    /// Returns the command that shows the run that went most wrong, if any did.
    fn details(&self) -> Option<Fact> {
        let mut runs = self.judged_runs();
        runs.retain(|judged| judged.falls_short && judged.excuse != Some(Excuse::NotPromised));
        let worst = runs.iter().min_by_key(|judged| {
            let own_worst = judged.node.worst_run();
            let is_own_worst = own_worst.is_some_and(|(_, run)| std::ptr::eq(run, judged.run));
            std::cmp::Reverse((judged.standing, is_own_worst))
        })?;
        Some(next_command(worst.run))
    }

    fn facts(&self) -> Vec<Fact> {
        let conditions = Fact::new("conditions", self.conditions());
        self.explain_exit_status()
            .into_iter()
            .chain([conditions])
            .collect()
    }

    /// Says why the exit status is not 0, in a survey or if there is a choice on every network.
    fn explain_exit_status(&self) -> Option<Fact> {
        let status = self.results.exit_status;
        let mut decisions = self.networks.iter().map(|network| &network.decision);
        let needs_reason = self.rules.kind == RankingKind::Survey
            || decisions.clone().all(|each| each.winner().is_some());
        if status == ExitStatus::Success || !needs_reason {
            return None;
        }

        let mut runs = self.judged_runs();
        runs.retain(|judged| judged.status == status);
        let rows = Vec::from_iter(runs.iter().map(|judged| (judged.node, judged.standing)));
        if rows.is_empty() {
            return None;
        }

        let mut text = format!(
            "{}, because {}",
            status.code(),
            Ranking::describe_standings(&rows)
        );
        if self.is_varied && decisions.any(|each| !each.has_found_setting()) {
            text += ", and the choice is not one of your settings";
        }
        Some(Fact::new("exit status", text))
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
        let standings = self.rows().map(|(_, standing)| standing).collect_vec();
        if standings.contains(&Standing::Failed) {
            return Some(Badge::Failed);
        }

        let is_open = self.gap() == Some(Gap::Runs) || standings.contains(&Standing::NoVerdict);
        match self.results.exit_status {
            ExitStatus::Success => None,
            ExitStatus::Failure
                if self
                    .networks
                    .iter()
                    .any(|each| each.decision.has_no_candidate())
                    && !is_open =>
            {
                Some(Badge::Failed)
            }
            ExitStatus::Failure if !is_open && self.gap().is_none() => None,
            _ => Some(Badge::Incomplete),
        }
    }

    /// Returns `true` if the workload spreads values, so that a cost is given per value.
    pub(super) fn spreads_values(&self) -> bool {
        self.nodes().any(|node| node.messages_per_value.is_some())
    }

    pub(super) fn has_losses(&self) -> bool {
        let mut shares = self.nodes().filter_map(|node| node.reached_all());
        shares.any(|share| share < 1.0)
    }

    /// Returns a line such as `5 nodes, 100ms latency, 3 runs per contender (59 values in total)`.
    /// Of several networks, it has the conditions that they share.
    fn conditions(&self) -> String {
        let networks: Vec<Vec<String>> = self
            .networks
            .iter()
            .map(|network| self.conditions_of(&network.nodes))
            .collect();
        let mut parts = networks.first().cloned().unwrap_or_default();
        parts.retain(|part| networks.iter().all(|other| other.contains(part)));

        let values = self
            .nodes()
            .map(|node| node.entry.sample.acknowledged.successes);
        let runs = self
            .nodes()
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
        for node in self.nodes() {
            // A survey has to leave the parameters of a strategy alone if its row makes a promise.
            let has_promise = !matches!(
                node.entry.tolerance,
                Tolerance::Unknown | Tolerance::Probabilistic
            );
            if self.rules.kind == RankingKind::Survey && has_promise {
                continue;
            }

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
            link: node.worst_run().and_then(|(_, run)| run.link()),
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

/// Returns the description of the first crash in `runs`, which has its signal or exit status. The
/// text is not escaped.
fn first_crash(runs: &[RunResult]) -> Option<&str> {
    let mut anomalies = reports(runs).flat_map(|report| &report.anomalies);
    let crashed = AnomalyKind::Violation(ViolationKind::Crashed);
    Some(&anomalies.find(|anomaly| anomaly.kind == crashed)?.text)
}
