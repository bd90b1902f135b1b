//! Recognizes Swelkie's own output from the start of a file.
//!
//! The output of every release must stay recognizable. A user could otherwise not repeat a command
//! after an upgrade.

use std::fmt;

/// The kind of an [`OutputFile`](super::OutputFile).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputKind {
    /// An HTML report.
    Page,
    /// `page.json`, which describes a saved page.
    PageEntry,
    /// `printed.txt`, which has the terminal output that goes with a saved page.
    Printed,
    /// A JUnit report.
    Junit,
    /// `shard.json`.
    ShardRecord,
    /// The file of `--save-baseline`, or the output of `--json`, which is also a baseline.
    Baseline,
    /// The table of `swelkie compare --csv`.
    Comparison,
    /// A chart in an SVG file. An editor may have changed anything in it, so every file counts as
    /// one. [Keep a copy](super::OutputFile::keeping_copies) wherever one may exist.
    Chart,
    /// The lab's `metrics.csv`.
    Metrics,
    /// The lab's `thresholds.csv`.
    Thresholds,
    /// An empty file, whose name says something about its directory.
    Marker,
}

impl OutputKind {
    /// The first line of a file of the kind [`OutputKind::Printed`].
    pub const PRINTED_HEADING: &str = "# The output of Swelkie, which `swelkie show` prints again.";

    /// Returns `true` if a file that begins with `start` is an output of this kind.
    pub(super) fn matches(self, start: &str) -> bool {
        match self {
            OutputKind::Page => {
                start.starts_with("<!DOCTYPE html>")
                    && start.contains(r#"<meta name="generator" content="swelkie "#)
            }
            OutputKind::PageEntry => {
                start.starts_with(r#"{"kind":"#) && start.contains(r#","badge":"#)
            }
            OutputKind::Printed => start.starts_with(OutputKind::PRINTED_HEADING),
            OutputKind::Junit => is_replaceable_junit(start),
            OutputKind::ShardRecord => {
                start.starts_with(r#"{"version":"#) && start.contains(r#","swelkie":"#)
            }
            OutputKind::Baseline => {
                let has_keys = |keys: [&str; 3]| {
                    keys.iter()
                        .all(|key| start.contains(&format!("\"{key}\":")))
                };
                has_keys(["tests", "repetition", "validity"])
                    || has_keys(["headline", "exit_status", "validity"])
            }
            OutputKind::Comparison => {
                has_columns(start, &["node", "mode", "validity", "runs", "warnings"])
            }
            OutputKind::Chart => true,
            OutputKind::Metrics => has_columns(
                start,
                &["strategy", "no-effect", "metric", "value", "cut-off"],
            ),
            OutputKind::Thresholds => {
                has_columns(start, &["strategy", "parameter", "falling", "no-effect"])
            }
            OutputKind::Marker => start.is_empty(),
        }
    }
}

/// Formats as a noun with its article, such as `an HTML report`.
impl fmt::Display for OutputKind {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            OutputKind::Page => "an HTML report",
            OutputKind::PageEntry => "a description of a report",
            OutputKind::Printed => "the saved output of a command",
            OutputKind::Junit => "a JUnit report",
            OutputKind::ShardRecord => "a record of a shard",
            OutputKind::Baseline => "a baseline",
            OutputKind::Comparison => "a comparison",
            OutputKind::Chart => "a chart",
            OutputKind::Metrics => "a table of metrics",
            OutputKind::Thresholds => "a table of thresholds",
            OutputKind::Marker => "a marker",
        })
    }
}

/// Returns `true` if the first line of `csv` has all these `titles`, whatever separators and quotes a
/// spreadsheet has put around them.
fn has_columns(csv: &str, titles: &[&str]) -> bool {
    let header = csv.lines().next().unwrap_or_default();
    let columns = header.split([',', ';', '\t', '"', '\u{feff}']);
    titles
        .iter()
        .all(|title| columns.clone().any(|column| column == *title))
}

/// Returns `true` if `xml` is a JUnit report that Swelkie wrote, or one without any tests.
///
/// Other test runners are often told to write `junit.xml` too, and their results must survive. The
/// format has no place for the name of its writer, so this goes by the layout of the root element.
fn is_replaceable_junit(xml: &str) -> bool {
    const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";
    const ATTRIBUTES: [&str; 6] = ["name=", "tests=", "failures=", "errors=", "time=", ""];

    let document = xml.strip_prefix(DECLARATION).unwrap_or(xml);
    let Some(root) = document.strip_prefix("<testsuites") else {
        return false;
    };
    let Some((tag, children)) = root.split_once('>') else {
        return false;
    };
    if tag.ends_with('/') {
        return true;
    }

    // Every other part between quotes is the value of an attribute.
    let names = tag.split('"').step_by(2).map(str::trim);
    names.eq(ATTRIBUTES)
        && (children.starts_with("\n    <testsuite ") || children.trim() == "</testsuites>")
}
