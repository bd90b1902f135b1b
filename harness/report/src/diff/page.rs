//! A comparison as a page.

use swelkie_checkers::{Figure, Validity};
use swelkie_protocol::text::{counted, excerpt, grouped, three_digits};

use super::{EvidenceDiff, FigureRow, Head, RunDiff};
use crate::show::Screen;
use crate::summary::{BAD, FAINT, GOOD, HINT, SummaryWriter, TITLE, safe, shown};

/// Without `all`, figures that say the same as their neighbours are left out.
const ASIDE: [&str; 4] = [".min", ".mean", ".p95", ".max"];

/// The comparison, `all` with every figure.
#[must_use]
pub fn page(comparison: &RunDiff, screen: &Screen, all: bool) -> String {
    let mut page = SummaryWriter::new(screen.color);
    heads(&mut page, comparison, screen.width);
    differences(&mut page, comparison, screen.width);
    evidence(&mut page, &comparison.evidence);
    figures(&mut page, comparison, all);
    if comparison.regression {
        page.gap();
        let line = page.paint("The second run is worse.", TITLE);
        page.line(&line);
    }
    screen.finish(page)
}

fn heads(page: &mut SummaryWriter, comparison: &RunDiff, width: usize) {
    for (word, head) in [("first", &comparison.first), ("second", &comparison.second)] {
        page.fact(word, &safe(&head.name));
        let (verdict, style) = verdict(head);
        let verdict = page.paint(verdict, style);
        let room = width.saturating_sub(24).max(30);
        page.fact(
            "",
            &format!("{verdict}: {}", excerpt(head.headline.as_bytes(), room)),
        );
    }
}

fn verdict(head: &Head) -> (&'static str, anstyle::Style) {
    match head.validity {
        Validity::Valid => ("Valid", GOOD),
        Validity::Invalid => ("INVALID", BAD),
        Validity::Unknown => ("UNKNOWN", HINT),
    }
}

fn differences(page: &mut SummaryWriter, comparison: &RunDiff, width: usize) {
    page.gap();
    if comparison.plan.is_empty() {
        page.line("Both ran the same plan.");
        return;
    }
    let room = (width.saturating_sub(18) / 2).max(16);
    let cell = |text: &str| match text {
        "" => "–".to_owned(),
        text if text.chars().count() > room => {
            let cut: String = text.chars().take(room - 1).collect();
            format!("{}…", safe(&cut))
        }
        text => safe(text),
    };
    let heading = ["what was run", "first", "second"].map(str::to_owned);
    let mut rows = vec![heading.to_vec()];
    rows.extend(comparison.plan.iter().map(|difference| {
        vec![
            difference.what.clone(),
            cell(&difference.first),
            cell(&difference.second),
        ]
    }));
    page.table(3, &rows);
}

fn evidence(page: &mut SummaryWriter, evidence: &[EvidenceDiff]) {
    if evidence.is_empty() {
        return;
    }
    page.gap();
    let heading = ["evidence", "first", "second"].map(str::to_owned);
    let mut rows = vec![heading.to_vec()];
    rows.extend(evidence.iter().map(|one| {
        let only = match (one.first, one.second) {
            (0, _) => "  only in the second",
            (_, 0) => "  only in the first",
            _ => "",
        };
        vec![
            safe(&one.kind),
            grouped(one.first),
            format!("{}{only}", grouped(one.second)),
        ]
    }));
    page.table(1, &rows);
}

fn figures(page: &mut SummaryWriter, comparison: &RunDiff, all: bool) {
    let aside =
        |name: &str| name.starts_with("harness.") || ASIDE.iter().any(|end| name.ends_with(end));
    let is_shown = |row: &&FigureRow| all || row.changed && !aside(&row.name);
    let mut rows = vec![
        ["figure", "first", "second", "change", ""]
            .map(str::to_owned)
            .to_vec(),
    ];
    rows.extend(comparison.figures.iter().filter(is_shown).map(cells));
    page.gap();
    if rows.len() > 1 {
        page.table(1, &rows);
    }
    let hidden = comparison.figures.len() + 1 - rows.len();
    if hidden > 0 {
        let hidden = counted(hidden as u64, "figure", "figures");
        let least = three_digits(comparison.at_least * 100.0);
        let text =
            format!("{hidden} more with --all: less than {least}% apart, or much like another");
        let text = page.paint(&text, FAINT);
        page.line(&text);
    }
}

fn cells(row: &FigureRow) -> Vec<String> {
    let value = |figure: Option<Figure>| figure.map_or_else(|| "–".to_owned(), shown);
    let change = match row.change {
        None => "–".to_owned(),
        Some(0.0) => "equal".to_owned(),
        Some(change) if change.is_infinite() => "from 0".to_owned(),
        Some(change) => {
            let sign = if change > 0.0 { "+" } else { "−" };
            format!("{sign}{}%", three_digits(change.abs() * 100.0))
        }
    };
    let word = match row.worse {
        None => "",
        Some(true) => "worse",
        Some(false) => "better",
    };
    vec![
        safe(&row.name),
        value(row.first),
        value(row.second),
        change,
        word.to_owned(),
    ]
}
