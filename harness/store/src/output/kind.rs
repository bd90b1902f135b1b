//! Recognizes Swelkie's own output from the start of a file.
//!
//! The output of every release must stay recognizable. A user could otherwise not repeat a command
//! after an upgrade.

use std::fmt;

use super::tables;

/// The kind of an [`OutputFile`](super::OutputFile).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutputKind {
    /// An HTML report.
    Page,
    /// `page.json`, which describes a saved page.
    PageEntry,
    /// A JUnit report.
    Junit,
    /// `shard.json`.
    ShardRecord,
    /// The file of `--save-baseline`, or the output of `--json`, which is also a baseline.
    Baseline,
    /// The table of `swelkie compare --csv`.
    Comparison,
    /// The lab's `metrics.csv`.
    Metrics,
    /// The lab's `thresholds.csv`.
    Thresholds {
        /// The names of the lab's conditions, any of which can have a column.
        conditions: &'static [&'static str],
    },
    /// The lab's `settings.csv`.
    Settings,
    /// An empty file, whose name says something about its directory.
    Marker,
}

impl OutputKind {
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
            OutputKind::Comparison => tables::is_comparison(start),
            OutputKind::Metrics => tables::is_metrics(start),
            OutputKind::Thresholds { conditions } => tables::is_thresholds(start, conditions),
            OutputKind::Settings => tables::is_settings(start),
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
            OutputKind::Junit => "a JUnit report",
            OutputKind::ShardRecord => "a record of a shard",
            OutputKind::Baseline => "a baseline",
            OutputKind::Comparison => "a comparison",
            OutputKind::Metrics => "a table of metrics",
            OutputKind::Thresholds { .. } => "a table of thresholds",
            OutputKind::Settings => "a table of settings",
            OutputKind::Marker => "a marker",
        })
    }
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
