//! What a hunt found: a table of causes, then each with its smallest run. In a terminal, and as a page.

use std::path::Path;
use std::time::Duration;

use maud::{DOCTYPE, PreEscaped, html};
use swelkie_protocol::text::grouped;
use swelkie_protocol::units::short_duration;
use swelkie_store::causes::Cause;
use swelkie_store::report::Report;

use crate::summary::{BAD, SummaryWriter, safe, warnings};

/// A hunt that is over.
pub struct Overview {
    /// What was found in how many runs.
    pub headline: String,
    /// How much there is left to see.
    pub seen: String,
    /// The aggregated warnings of all runs.
    pub warnings: Vec<String>,
    /// The seed of its first runs.
    pub seed: u64,
    /// What was found.
    pub causes: Vec<HuntFinding>,
}

/// A cause that was found.
pub struct HuntFinding {
    /// Its [key](Cause::key).
    pub key: String,
    /// When.
    pub after: Duration,
    /// How many runs failed for it.
    pub runs: u64,
    /// How large the first one was, and the smallest is.
    pub sizes: [String; 2],
    /// Of the smallest.
    pub report: Report,
}

const COLUMNS: [&str; 3] = ["cause", "found after", "runs"];

impl HuntFinding {
    fn row(&self) -> [String; 3] {
        [
            safe(&self.key),
            short_duration(self.after),
            grouped(self.runs),
        ]
    }

    fn cause(&self) -> Option<&Cause> {
        self.report.causes.iter().find(|one| one.is(&self.key))
    }

    /// What happened, and what is often behind it.
    fn story(&self) -> Vec<String> {
        let Some(cause) = self.cause() else {
            return vec![
                "It did not fail so when it was played again: see `swelkie doctor audit`.".into(),
            ];
        };
        let lines = cause.story(&self.report.anomalies).lines().map(safe);
        lines
            .chain(
                cause
                    .advice()
                    .map(|advice| format!("likely cause: {advice}")),
            )
            .collect()
    }

    fn smallest(&self) -> String {
        safe(&self.sizes.join(" → "))
    }
}

impl Overview {
    /// For a terminal.
    pub fn tell(&self, page: &mut SummaryWriter) {
        page.prose(&self.headline, 2);
        if !self.causes.is_empty() {
            let mut rows = vec![COLUMNS.map(String::from).to_vec()];
            rows.extend(self.causes.iter().map(|one| one.row().to_vec()));
            page.gap();
            page.table(1, &rows);
        }
        for one in &self.causes {
            page.gap();
            page.line(&page.paint(&safe(&one.key), BAD));
            for line in one.story() {
                page.prose(&format!("  {line}"), 4);
            }
            page.fact("smallest", &one.smallest());
            page.quote("again", &safe(&one.report.run.command));
            if let Some(file) = &one.report.run.report {
                page.quote("report", &safe(&file.display().to_string()));
            }
        }
        warnings(page, &self.warnings);
        page.gap();
        page.fact("seen", &self.seen);
        page.fact("seed", &self.seed.to_string());
    }

    /// A page that stands as deep in the `store` as those of runs, and leads to them.
    #[must_use]
    pub fn html(&self, store: &Path) -> String {
        let link = |one: &HuntFinding| {
            let file = one.report.run.report.as_ref()?.strip_prefix(store).ok()?;
            Some(format!("../../{}", file.display()))
        };
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (self.headline) }
                    style { (PreEscaped(crate::LIST_STYLE)) }
                }
                body { main {
                    h1 { (self.headline) }
                    p.soft { (self.seen) ". Seed " (self.seed) "." }
                    @for warning in &self.warnings { p { "Warning: " (safe(warning)) } }
                    table {
                        tr { @for column in COLUMNS { th { (column) } } }
                        @for one in &self.causes { tr { @for cell in one.row() { td { (cell) } } } }
                    }
                    @for one in &self.causes {
                        h2.state.invalid { (safe(&one.key)) }
                        @for line in one.story() { p { (line) } }
                        p { a href=[link(one)] { "The smallest run" } ": " (one.smallest()) }
                        p { code { (safe(&one.report.run.command)) } }
                    }
                } }
            }
        };
        page.into_string()
    }
}
