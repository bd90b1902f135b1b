//! What many runs of one set of options say: how many were valid, which seeds failed how.

use std::fmt::Write as _;
use std::time::Duration;

use swelkie_lab::interval::{Confidence, Interval, Proportion};
use swelkie_protocol::text::{counted, grouped};
use swelkie_protocol::units::{percent, short_duration};
use swelkie_report::summary::style::{BAD, DOUBTFUL, GOOD, SummaryWriter, safe};
use swelkie_report::summary::{self, shown, summary};

use super::{Case, Counts, Rung, evidence, seed_list, warnings, worst};

/// The share of runs that failed, and how sure that is.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sweep {
    /// Failed runs of all that ended.
    pub failed: Proportion,
    /// What the share may be in truth, with 95 % confidence.
    pub share: Interval,
}

impl Sweep {
    /// Of the cases of one rung. The interval also holds for a sweep that ended at a failure.
    #[must_use]
    pub fn of<'c>(cases: impl IntoIterator<Item = &'c Case>) -> Sweep {
        let counts = Counts::of(cases);
        let ended = counts.passed + counts.failed;
        let failed = Proportion {
            successes: counts.failed,
            trials: ended,
        };
        let share = failed.interval(Confidence::P95);
        Sweep { failed, share }
    }
}

/// A sweep for people: the first failure in full, then what all runs say.
#[must_use]
pub fn sweep(rung: &Rung, cases: &[Case], wall: Duration, color: bool) -> String {
    let counts = Counts::of(cases);
    let first = cases.iter().find(|case| case.failed());
    let mut page = SummaryWriter::new(color);
    verdict(&mut page, counts);
    if let Some(report) = first.and_then(|case| case.judged()?.report.as_ref()) {
        page.gap();
        page.line(&format!("The first of them, seed {}:", report.plan.seed));
        for line in summary(report, color).lines() {
            page.line(&format!("  {line}"));
        }
    } else if let Some(case) = first {
        page.gap();
        page.line(&format!("{}: {}", case.name(), safe(case.story())));
    }
    page.gap();
    for evidence in evidence(cases) {
        page.line(&format!("  {}", safe(&evidence.to_string())));
    }
    summary::warnings(&mut page, &warnings(cases));
    page.gap();
    let ended = cases.iter().filter(|case| case.passed() || case.failed());
    let seeds = seed_list(ended.clone().map(|case| case.seed));
    let took = short_duration(wall);
    page.fact(
        "runs",
        &format!("{} in {took}, seeds {seeds}", grouped(ended.count() as u64)),
    );
    if counts.skipped > 0 {
        let why = cases.iter().find(|case| !case.passed() && !case.failed());
        let why = why.map_or("", |case| case.story());
        page.fact(
            "not run",
            &format!("{}: {}", grouped(counts.skipped), safe(why)),
        );
    }
    page.fact("failed", &share(Sweep::of(cases)));
    if let Some(worst) = worst_values(rung, cases) {
        page.fact("worst", &worst);
    }
    if let Some(case) = first {
        page.fact("again", &safe(&case.command));
        if let Some(directory) = case.judged().and_then(|judged| judged.directory.as_ref()) {
            page.fact("files", &safe(&directory.display().to_string()));
        }
    }
    page.text()
}

fn verdict(page: &mut SummaryWriter, counts: Counts) {
    let ended = counts.passed + counts.failed;
    let (word, style, rest) = match counts {
        Counts {
            failed: 0,
            passed: 0,
            ..
        } => ("UNKNOWN", DOUBTFUL, "no run came to its end".to_owned()),
        Counts { failed: 0, .. } => (
            "Valid",
            GOOD,
            format!("{} of {}", grouped(ended), counted(ended, "run", "runs")),
        ),
        Counts { failed, .. } => {
            let are = if failed == 1 { "is" } else { "are" };
            let text = format!(
                "{} of {} {are} not valid",
                grouped(failed),
                counted(ended, "run", "runs")
            );
            ("FAILED", BAD, text)
        }
    };
    let word = page.paint(word, style);
    page.line(&format!("{word}: {rest}"));
}

/// `1.0% of all runs; between 0.2% and 2.9% with 95% confidence`
fn share(sweep: Sweep) -> String {
    let Some(share) = sweep.failed.estimate() else {
        return "nothing is known".to_owned();
    };
    format!(
        "{} of all runs; between {} and {} with 95% confidence",
        percent(share),
        percent(sweep.share.low),
        percent(sweep.share.high)
    )
}

/// `net.servers.msgs-per-op 9.3 (seed 17), …`
fn worst_values(rung: &Rung, cases: &[Case]) -> Option<String> {
    let mut text = String::new();
    for (name, worst) in worst(&rung.options, cases) {
        let comma = if text.is_empty() { "" } else { ", " };
        let _ = write!(
            text,
            "{comma}{name} {} (seed {})",
            shown(worst.figure),
            worst.seed
        );
    }
    (!text.is_empty()).then_some(text)
}
