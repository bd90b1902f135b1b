//! The results of a hunt, for the terminal and as HTML: a table of causes, then each cause with its
//! minimized run.

use std::path::Path;
use std::time::Duration;

use maud::{DOCTYPE, Markup, PreEscaped, html};
use swelkie_protocol::text::grouped;
use swelkie_protocol::units::short_duration;
use swelkie_store::ExitStatus;
use swelkie_store::report::Cause;
use swelkie_store::report::Report;

use crate::counterexample;
use crate::summary::{BAD, GOOD, SummaryWriter, UNDECIDED, safe, warnings};

/// The results of a finished hunt.
pub struct HuntSummary {
    /// One sentence that says how many causes were found in how many runs.
    pub headline: String,
    /// A description of what the runs covered.
    pub coverage: String,
    /// A suggestion for making the search more effective.
    pub advice: Option<&'static str>,
    /// The aggregated warnings of all runs.
    pub warnings: Vec<String>,
    /// The seed from which the hunt started.
    pub seed: u64,
    /// The distinct causes of failure that were found.
    pub causes: Vec<HuntFinding>,
}

/// One distinct cause of failure that a hunt found.
pub struct HuntFinding {
    /// The [key](Cause::key) of the cause.
    pub key: String,
    /// Time from the start of the hunt until the cause was first found.
    pub found_after: Duration,
    /// Number of runs that failed with this cause.
    pub runs: u64,
    /// Descriptions of the size of the first failing run and of the minimized run.
    pub sizes: [String; 2],
    /// The command that continues shrinking, if shrinking did not finish.
    pub shrink_command: Option<String>,
    /// For a live run, the number of repetitions that failed again, and of all repetitions.
    pub reproduced: Option<(usize, usize)>,
    /// Sentences about the failure that no single run shows, such as the faults that it needs.
    pub notes: Vec<String>,
    /// The report of the minimized run.
    pub report: Report,
}

const COLUMNS: [&str; 3] = ["cause", "found after", "runs"];

impl HuntFinding {
    fn row(&self) -> [String; 3] {
        [
            safe(&self.key),
            short_duration(self.found_after),
            grouped(self.runs),
        ]
    }

    fn cause(&self) -> Option<&Cause> {
        self.report
            .causes
            .iter()
            .find(|cause| cause.matches(&self.key))
    }

    /// Returns the lines that describe the failure and its likely cause.
    fn description(&self) -> Vec<String> {
        let Some(cause) = self.cause() else {
            return vec![
                "The failure did not reproduce when the run was repeated; see `swelkie doctor audit`.".into(),
            ];
        };
        let lines = cause.description(&self.report.anomalies).lines().map(safe);
        lines
            .chain(
                cause
                    .advice()
                    .map(|advice| format!("likely cause: {advice}")),
            )
            .collect()
    }

    /// Renders the description and the first counterexample. A counterexample includes the text of
    /// its anomaly, so that text is not repeated.
    fn evidence(&self) -> Markup {
        let cause = self.cause();
        let first = cause.and_then(|cause| self.report.anomalies.get(*cause.anomalies.first()?));
        let figure = first.and_then(|first| counterexample::figure(first, (&self.report).into()));
        let is_repeated = figure.is_some() && cause.is_some_and(|cause| cause.text.is_empty());
        let description = self.description();
        html! {
            @if let Some((first, rest)) = description.split_first().filter(|_| !is_repeated) {
                p { (first) }
                // The further lines can be a diagram, whose columns must stay aligned.
                @if !rest.is_empty() { pre.evidence { (rest.join("\n")) } }
            }
            @if let Some(figure) = figure { (figure) }
        }
    }

    fn frequency(&self) -> Option<String> {
        (self.reproduced).map(|(failed, runs)| format!("in {failed} of {runs} live runs"))
    }

    /// Returns the label of the size reduction.
    fn size_label(&self) -> &'static str {
        self.shrink_command.as_ref().map_or("minimized", |_| "size")
    }

    fn size_reduction(&self) -> String {
        let mut sizes = self.sizes.to_vec();
        sizes.dedup();
        let caveat = self.shrink_command.as_ref();
        safe(&sizes.join(" → ")) + caveat.map_or("", |_| " (shrinking stopped early)")
    }
}

impl HuntSummary {
    /// Writes the results of a hunt that took `duration` as terminal text.
    pub fn write(&self, out: &mut SummaryWriter, exit_status: ExitStatus, duration: Duration) {
        let verdict = match exit_status {
            _ if !self.causes.is_empty() => out.paint("FAILED", BAD),
            ExitStatus::Success => out.paint("Passed", GOOD),
            _ => out.paint("INCOMPLETE", UNDECIDED),
        };
        let duration = short_duration(duration);
        out.line(&format!("{verdict}: {} ({duration})", self.headline));
        if !self.causes.is_empty() {
            let mut rows = vec![COLUMNS.map(String::from).to_vec()];
            rows.extend(self.causes.iter().map(|finding| finding.row().to_vec()));
            out.blank_line();
            out.table(1, &rows);
        }
        for finding in &self.causes {
            out.blank_line();
            out.line(&out.paint(&safe(&finding.key), BAD));
            for line in finding.description() {
                out.wrapped(&format!("  {line}"), 4);
            }
            for note in &finding.notes {
                out.wrapped(&format!("  note: {}", safe(note)), 4);
            }
            out.fact(finding.size_label(), &finding.size_reduction());
            if let Some(command) = &finding.shrink_command {
                out.fact_unwrapped("shrink", &safe(command));
            }
            out.fact_unwrapped("reproduce", &safe(&finding.report.run.command));
            if let Some(frequency) = finding.frequency() {
                out.fact("reproduced", &frequency);
            }
            if let Some(file) = &finding.report.run.report {
                out.fact_unwrapped("report", &safe(&file.display().to_string()));
            }
        }
        warnings(out, &self.warnings);
        out.blank_line();
        out.fact("coverage", &self.coverage);
        if let Some(advice) = self.advice {
            out.fact("advice", advice);
        }
        out.fact("seed", &self.seed.to_string());
    }

    /// Renders the results as an HTML page that links to the report of each minimized run. The
    /// links are relative, so the page must be saved at the same depth in `store` as those reports.
    #[must_use]
    pub fn html(&self, store: &Path) -> String {
        let link = |finding: &HuntFinding| {
            let file = finding
                .report
                .run
                .report
                .as_ref()?
                .strip_prefix(store)
                .ok()?;
            Some(format!("../../{}", file.display()))
        };
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (self.headline) }
                    style { (PreEscaped(crate::LIST_STYLE)) (PreEscaped(counterexample::STYLE)) }
                }
                body { main {
                    h1 { (self.headline) }
                    p.muted { (self.coverage) ". Seed " (self.seed) "." }
                    @for warning in &self.warnings { p { "Warning: " (safe(warning)) } }
                    table {
                        tr { @for column in COLUMNS { th { (column) } } }
                        @for finding in &self.causes { tr { @for cell in finding.row() { td { (cell) } } } }
                    }
                    @for finding in &self.causes {
                        h2.state.invalid { (safe(&finding.key)) }
                        (finding.evidence())
                        @for note in &finding.notes { p { "Note: " (safe(note)) } }
                        @let shrink = finding.shrink_command.as_ref();
                        @let run = shrink.map_or("Minimized run", |_| "Run");
                        p { a href=[link(finding)] { (run) } ": " (finding.size_reduction()) }
                        @if let Some(command) = shrink { p { code { (safe(command)) } } }
                        p { code { (safe(&finding.report.run.command)) } }
                        @if let Some(frequency) = finding.frequency() { p { "Reproduced " (frequency) "." } }
                    }
                } }
            }
        };
        page.into_string()
    }
}
