//! The HTML page of a hunt: a table of the findings, then a card for each.

use std::path::Path;
use std::time::Duration;

use maud::{Html, html};
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::short_duration;
use swelkie_store::ExitStatus;

use super::{HuntFinding, HuntSummary};
use crate::counterexample::{self, Cluster};
use crate::page::{self, Badge, Fact, Page, PageKind, safe_line};
use crate::show::timeline;

impl HuntSummary {
    /// Returns the page of a hunt that took `duration`. Its links to the minimized runs are
    /// relative, so the page must be saved two levels below `store`.
    #[must_use]
    pub fn page(&self, store: &Path, exit_status: ExitStatus, duration: Duration) -> Page {
        let badge = if self.causes.is_empty() {
            Badge::for_exit_status(exit_status)
        } else {
            Badge::Failed
        };

        let mut facts = vec![
            Fact::new("workload", &self.workload),
            Fact::new("program", &self.target),
            Fact::new("seed", self.seed),
            Fact::new("took", short_duration(duration)),
            Fact::new("coverage", &self.coverage),
        ];
        if let Some(advice) = self.advice {
            facts.push(Fact::new("advice", advice));
        }
        for (key, command) in &self.unconfirmed {
            facts.push(Fact::new("unconfirmed", key));
            facts.push(Fact::command("reproduce", command));
        }

        let body = html! {
            @if self.causes.len() > 1 {
                (page::section("findings", "Findings", overview(&self.causes)))
            }
            @for (index, finding) in self.causes.iter().enumerate() { (finding.card(index, store)) }
            (page::warnings(&self.warnings))
        };
        Page {
            kind: PageKind::Hunt,
            badge: Some(badge),
            subject: format!("{} on {}", self.workload, self.target),
            headline: self.headline.clone(),
            facts,
            body,
        }
    }
}

/// Returns the ID of the card of the finding at `index`.
fn card_id(index: usize) -> String {
    format!("finding-{}", index + 1)
}

/// Renders a table with one row per finding, which links to its card.
fn overview(findings: &[HuntFinding]) -> Html {
    html! {
        div.scroll {
            table {
                thead {
                    tr {
                        th scope="col" { "cause" }
                        th.number scope="col" { "found after" }
                        th.number scope="col" { "runs" }
                        th scope="col" { "smallest failing run" }
                    }
                }
                tbody {
                    @for (index, finding) in findings.iter().enumerate() {
                        @let [_, minimized_size] = &finding.sizes;
                        tr {
                            th scope="row" {
                                a href={ "#" (card_id(index)) } { (safe_line(&finding.key)) }
                            }
                            td.number { (short_duration(finding.found_after)) }
                            td.number { (grouped(finding.runs)) }
                            td.prose { (safe_line(minimized_size)) }
                        }
                    }
                }
            }
        }
    }
}

impl HuntFinding {
    /// Renders the cause, its evidence and how to reproduce it.
    fn card(&self, index: usize, store: &Path) -> Html {
        let link_text = if self.is_minimized() {
            "Open the minimized run"
        } else {
            "Open the run"
        };

        html! {
            article.card.failed id=(card_id(index)) {
                div.card-title {
                    h2.kind { (safe_line(&self.key)) }
                    span.muted {
                        "in " (counted(self.runs, "run", "runs"))
                        ", first after " (short_duration(self.found_after))
                    }
                    @if let Some(url) = page::run_url(store, &self.report) {
                        a.action href=(url) { (link_text) }
                    }
                }
                (self.evidence())
                @for note in &self.notes { p.muted { "Note: " (safe_line(note)) } }
                (page::facts(&self.facts()))
            }
        }
    }

    /// Renders the description and the first counterexample.
    fn evidence(&self) -> Html {
        let figure = self.figure();

        // Without a diagnosis, the description is the text of the anomaly, which a figure includes.
        let has_diagnosis = self.cause().is_some_and(|cause| cause.text.is_some());
        let description = if has_diagnosis || figure.is_none() {
            self.description()
        } else {
            Vec::new()
        };

        html! {
            @if let Some((first, rest)) = description.split_first() {
                p { (first) }
                // The further lines can be a diagram, whose columns must stay aligned.
                @if !rest.is_empty() { pre { (rest.join("\n")) } }
            }
            @if let Some(advice) = self.advice() { p { (page::advice(advice)) } }
            @if let Some(figure) = figure { (figure) }
        }
    }

    /// Draws the counterexample of the first anomaly, if it has one.
    fn figure(&self) -> Option<Html> {
        let index = *self.cause()?.anomalies.first()?;
        let anomaly = self.report.anomalies.get(index)?;
        counterexample::figure(anomaly, Cluster::from(&self.report))
    }

    fn facts(&self) -> Vec<Fact> {
        let mut facts = vec![Fact::new(self.size_label(), self.size_reduction())];
        if let Some(frequency) = self.frequency() {
            facts.push(Fact::new("reproduced", frequency));
        }
        if let Some(command) = &self.shrink_command {
            facts.push(Fact::command("shrink", command));
        }
        if !self.report.run.command.is_empty() {
            facts.push(Fact::command("reproduce", &self.report.run.command));
        }
        if let Some(command) = timeline::command(&self.report) {
            facts.push(Fact::command("timeline", &command));
        }
        facts.push(Fact::command("regression", &self.regression_command));
        for (command, keys) in &self.related {
            facts.push(Fact::new("related", keys.join(", ")));
            facts.push(Fact::command("show", command));
        }
        facts
    }
}
