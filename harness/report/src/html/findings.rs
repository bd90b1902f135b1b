//! What went wrong in a run or a history: its causes in brief, and each anomaly with its evidence.

use maud::{Markup, html};
use swelkie_checkers::Anomaly;
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, excerpt, grouped};
use swelkie_store::report::{Cause, Report, ViolationReport};

use crate::advice;
use crate::counterexample::{self, Cluster};
use crate::page::{self, safe_line};

/// Longer names are not written to `data-*` attributes.
const MAX_NAME_BYTES: usize = 200;

/// The anomalies of a run or of a checked history.
pub(super) struct Findings<'a> {
    pub anomalies: &'a [Anomaly],
    pub causes: &'a [Cause],
    pub cluster: Cluster<'a>,
}

impl<'a> Findings<'a> {
    pub(super) fn of_run(report: &'a Report) -> Findings<'a> {
        Findings {
            anomalies: &report.anomalies,
            causes: &report.causes,
            cluster: report.into(),
        }
    }

    /// Renders each cause in a few lines, with links to its anomalies.
    pub(super) fn causes(&self) -> Markup {
        html! {
            section #causes aria-label="Causes" {
                @for cause in self.causes { (self.cause(cause)) }
            }
        }
    }

    fn cause(&self, cause: &Cause) -> Markup {
        let listed = self.listed(cause);
        let target = listed.first().map(|&(index, _)| url(index));
        let heading = counterexample::cause_heading(cause, self.anomalies, self.cluster);
        let description = cause.description(self.anomalies);

        html! {
            div.cause {
                a.kind href=[target] { (safe_line(&cause.label(self.anomalies))) }
                @if let Some(heading) = &heading { p.heading { (heading) } }
                // A figure explains its anomaly better than the checker's text does.
                @if heading.is_none() || cause.text.is_some() { p.sentence { (page::with_code(&first_line(description))) } }
                div.rest {
                    @if let Some(diagnosis) = &cause.text { (further_lines(diagnosis)) }
                    @if let Some(advice) = advice::for_cause(cause) { p.advice { (page::advice(advice)) } }
                    button.jump type="button" { "Show in the timeline" }
                    @if listed.len() > 1 {
                        details {
                            summary { (counted(listed.len() as u64, "example", "examples")) }
                            ol {
                                @for &(index, anomaly) in &listed {
                                    li { a href=(url(index)) { (self.title(anomaly)) } }
                                }
                            }
                        }
                    }
                }
            }
        }
    }

    fn title(&self, anomaly: &Anomaly) -> String {
        counterexample::heading(anomaly, self.cluster).unwrap_or_else(|| first_line(&anomaly.text))
    }

    /// Renders all anomalies in full. Drawings are large, so all but the first anomaly of each cause
    /// are collapsed.
    pub(super) fn evidence(&self) -> Markup {
        html! {
            @for cause in self.causes {
                @if let Some((&first, rest)) = self.listed(cause).split_first() {
                    ol { (self.anomaly(first)) }
                    @if !rest.is_empty() {
                        details.further {
                            summary { (counted(rest.len() as u64, "more example", "more examples")) }
                            ol { @for &other in rest { (self.anomaly(other)) } }
                        }
                    }
                }
            }
        }
    }

    fn anomaly(&self, (index, anomaly): (usize, &Anomaly)) -> Markup {
        html! {
            li.anomaly id={ "anomaly-" (index) } {
                @if let Some(figure) = counterexample::figure(anomaly, self.cluster) {
                    (figure)
                } @else {
                    p { strong.kind { (safe_line(anomaly.kind.as_str())) } " " (first_line(&anomaly.text)) }
                    (further_lines(&anomaly.text))
                }
            }
        }
    }

    /// Returns the anomalies of `cause`, each with its index.
    fn listed(&self, cause: &Cause) -> Vec<(usize, &'a Anomaly)> {
        cause
            .anomalies
            .iter()
            .filter_map(|&index| Some((index, self.anomalies.get(index)?)))
            .collect()
    }
}

/// Returns the link to an anomaly. `assets/findings.js` finds the links of an anomaly by it.
fn url(index: usize) -> String {
    format!("#anomaly-{index}")
}

/// Renders the section for protocol violations, or nothing if there are none.
pub(super) fn violations(violations: &[ViolationReport]) -> Markup {
    if violations.is_empty() {
        return html! {};
    }

    let list = html! { ul { @for violation in violations { (violation_item(violation)) } } };
    page::section("violations", "Protocol violations", list)
}

fn violation_item(violation: &ViolationReport) -> Markup {
    let occurrences = match violation.count {
        1 => String::new(),
        count => format!(" ({} times)", grouped(count)),
    };
    html! {
        li.violation {
            p {
                strong.kind { (violation.kind.as_str()) } " " (safe_line(&violation.node)) ": "
                (first_line(&violation.description)) (occurrences)
            }
            (further_lines(&violation.description))
            @if !violation.stderr_tail.is_empty() {
                pre { @for text in violation.stderr_tail.lines() { (safe_line(text)) "\n" } }
            }
            button.jump type="button" data-time=(violation.first_ns) data-node=[attribute_name(&violation.node)] {
                "Show at " (Time(violation.first_ns))
            }
        }
    }
}

fn first_line(text: &str) -> String {
    safe_line(text.lines().next().unwrap_or_default())
}

/// Renders the lines after the first, which quote a log or a stack trace.
fn further_lines(text: &str) -> Markup {
    let lines: Vec<&str> = text.lines().skip(1).collect();
    html! {
        @if !lines.is_empty() {
            div.quoted { @for line in lines { p { (safe_line(line)) } } }
        }
    }
}

/// Returns `name` for use in a `data-*` attribute, if it is short and has no characters that need
/// escaping for display.
fn attribute_name(name: &str) -> Option<&str> {
    (name.len() <= MAX_NAME_BYTES && excerpt(name.as_bytes(), MAX_NAME_BYTES) == name)
        .then_some(name)
}
