//! Renders what went wrong in a run or a history as HTML: the causes in brief, and each anomaly
//! with its evidence.

use maud::{Html, html};
use swelkie_checkers::catalog::{Source, describe};
use swelkie_checkers::{Anomaly, AnomalyKind};
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, excerpt, grouped};
use swelkie_store::report::{Cause, LogLine, Report, ViolationReport};

use crate::advice;
use crate::counterexample::{self, Cluster};
use crate::page::{self, first_line, further_lines, safe_line};
use crate::summary::{format_logs, is_reported};

/// Longer names are not written to `data-*` attributes.
const MAX_NAME_BYTES: usize = 200;

/// The anomalies of a run or of a checked history.
pub(super) struct Findings<'a> {
    pub anomalies: &'a [Anomaly],
    pub causes: &'a [Cause],
    pub cluster: Cluster<'a>,
    /// The report of the run, or `None` for a checked history.
    pub report: Option<&'a Report>,
}

impl<'a> Findings<'a> {
    pub(super) fn of_run(report: &'a Report) -> Findings<'a> {
        Findings {
            anomalies: &report.anomalies,
            causes: &report.causes,
            cluster: report.into(),
            report: Some(report),
        }
    }

    /// Renders each cause in one sentence, with links to its anomalies.
    pub(super) fn causes(&self) -> Html {
        html! {
            section #causes aria-label="Causes" {
                @for cause in self.causes {
                    // List each failed `--assert` separately. They are different requirements, so
                    // one cannot serve as an example of the others.
                    @if cause.kind == Some(AnomalyKind::Assertion) && cause.text.is_none() {
                        @for &index in &cause.anomalies {
                            (self.cause(&Cause::unexplained(AnomalyKind::Assertion, 1, vec![index])))
                        }
                    } @else {
                        (self.cause(cause))
                    }
                }
            }
        }
    }

    fn cause(&self, cause: &Cause) -> Html {
        let listed = self.listed(cause);
        let target = leading_anomaly(cause, self.anomalies).map(url);
        let heading = counterexample::cause_heading(cause, self.anomalies, self.cluster);

        let description = cause.description(self.anomalies);
        let (sentence, explanation) = match (&heading, &cause.text) {
            (None, _) => split_first_sentence(description),
            (Some(_), Some(diagnosis)) => ("", diagnosis.as_str()),
            // Omit the checker's text, because the figure explains the anomaly better.
            (Some(_), None) => ("", ""),
        };

        let advice = self
            .report
            .and_then(|report| advice::for_cause(report, cause));

        html! {
            div.cause {
                a.kind href=[target] { (safe_line(&cause.label(self.anomalies))) }
                @if let Some(heading) = &heading {
                    p.heading { (heading) }
                } @else {
                    p.sentence { (page::with_code(&safe_line(sentence))) }
                }
                div.rest {
                    @if let Some(advice) = advice { p.advice { (page::advice(advice)) } }
                    button.jump type="button" { "Show in the timeline" }
                    @if !explanation.is_empty() || listed.len() > 1 {
                        details {
                            summary { "More" }
                            p { (page::with_code(&first_line(explanation))) }
                            (further_lines(explanation))
                            @if listed.len() > 1 {
                                p { strong { "Examples" } }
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
    }

    fn title(&self, anomaly: &Anomaly) -> String {
        counterexample::heading(anomaly, self.cluster)
            .unwrap_or_else(|| safe_line(split_first_sentence(&anomaly.text).0))
    }

    /// Renders all anomalies in full. Drawings are large, so all but the leading anomaly of each
    /// cause are collapsed.
    pub(super) fn evidence(&self) -> Html {
        html! {
            @for cause in self.causes {
                @if let Some(leading) = leading_anomaly(cause, self.anomalies) {
                    @let rest: Vec<_> = self.listed(cause).into_iter().filter(|&(index, _)| index != leading).collect();
                    @let anomaly = &self.anomalies[leading];
                    // If the checker has not listed the example, only the cause describes it.
                    @let is_unlisted = cause.example.is_some() && cause.example != anomaly.value;
                    @let text = if is_unlisted { cause.description(self.anomalies) } else { &anomaly.text };
                    ol { (self.anomaly(leading, anomaly, text)) }
                    @if !rest.is_empty() {
                        details.further {
                            summary { (counted(rest.len() as u64, "more example", "more examples")) }
                            ol { @for (index, other) in rest { (self.anomaly(index, other, &other.text)) } }
                        }
                    }
                }
            }
        }
    }

    fn anomaly(&self, index: usize, anomaly: &Anomaly, text: &str) -> Html {
        let metric = anomaly.metric.as_deref();
        let is_about_traffic = anomaly.kind == AnomalyKind::MessageStorm
            || metric.is_some_and(|name| describe(name).source == Source::Traffic);

        html! {
            li.anomaly.traffic[is_about_traffic] id={ "anomaly-" (index) } {
                @if let Some(figure) = counterexample::figure(anomaly, self.cluster) {
                    (figure)
                } @else {
                    p { strong.kind { (safe_line(anomaly.kind.as_str())) } " " (page::with_code(&first_line(text))) }
                    (further_lines(text))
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

/// Returns the index of the anomaly that stands for `cause`: the one about its example, or else the
/// placeholder that counts the example among the unlisted cases, or else the first.
pub(super) fn leading_anomaly(cause: &Cause, anomalies: &[Anomaly]) -> Option<usize> {
    let listed = cause.anomalies.iter().copied();
    listed
        .filter(|&index| index < anomalies.len())
        .min_by_key(|&index| {
            let Anomaly { value, omitted, .. } = &anomalies[index];
            let example = cause.example.as_ref();
            example.map(|example| (value.as_ref() != Some(example), omitted.is_none()))
        })
}

/// Returns the URL of an anomaly within the page. `assets/findings.js` depends on this format.
fn url(index: usize) -> String {
    format!("#anomaly-{index}")
}

/// Renders the log lines that the terminal's summary quotes, or nothing if there are none.
pub(super) fn last_logs(lines: &[LogLine]) -> Html {
    if lines.is_empty() {
        return html! {};
    }

    let quoted = html! {
        div.quoted { @for line in format_logs(lines) { p { (safe_line(&line)) } } }
    };
    page::collapsed_section("logs", "Last distinct log lines", quoted)
}

/// Renders the protocol violations that no cause describes, or nothing if there are none.
pub(super) fn violations(report: &Report) -> Html {
    let violations: Vec<&ViolationReport> = report
        .violations
        .iter()
        .filter(|violation| !is_reported(violation, &report.anomalies))
        .collect();
    if violations.is_empty() {
        return html! {};
    }

    let list = html! { ul { @for violation in violations { (violation_item(violation)) } } };
    page::section("violations", "Protocol violations", list)
}

fn violation_item(violation: &ViolationReport) -> Html {
    let occurrences = match violation.count {
        1 => String::new(),
        count => format!(" ({} times)", grouped(count)),
    };
    html! {
        li.violation {
            p {
                strong.kind { (violation.kind.as_str()) } " " (safe_line(&violation.node)) ": "
                (page::with_code(&first_line(&violation.description))) (occurrences)
            }
            (further_lines(&violation.description))
            @if violation.evidence().next().is_some() {
                pre { @for text in violation.evidence() { (safe_line(text)) "\n" } }
            }
            button.jump type="button" data-kind=(violation.kind.as_str()) data-time=(violation.first_ns) data-node=[attribute_name(&violation.node)] {
                "Show at " (Time(violation.first_ns))
            }
        }
    }
}

/// Splits `text` after its first sentence, which ends with its first line at the latest. A period
/// between backticks belongs to a quotation, and ends nothing.
fn split_first_sentence(text: &str) -> (&str, &str) {
    let mut is_quoted = false;
    for (index, character) in text.char_indices() {
        match character {
            '`' => is_quoted = !is_quoted,
            '\n' => return text.split_at(index),
            ' ' if !is_quoted && text[..index].ends_with('.') => {
                return (&text[..index], &text[index + 1..]);
            }
            _ => {}
        }
    }
    (text, "")
}

/// Returns `name` for use in a `data-*` attribute, if it is short and has no characters that need
/// escaping for display.
fn attribute_name(name: &str) -> Option<&str> {
    (name.len() <= MAX_NAME_BYTES && excerpt(name.as_bytes(), MAX_NAME_BYTES) == name)
        .then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_sentence_ends_outside_quotations_and_numbers() {
        for (text, sentence, rest) in [
            ("Lost at 1.5 s. Then. More", "Lost at 1.5 s.", "Then. More"),
            ("n0 wrote `a. b`. Then", "n0 wrote `a. b`.", "Then"),
            ("n0 wrote `a\nlog. line", "n0 wrote `a", "\nlog. line"),
            ("n0 crashed.", "n0 crashed.", ""),
        ] {
            assert_eq!(split_first_sentence(text), (sentence, rest));
        }
    }
}
