//! Interprets the exit status and output of a user's checker program (`--checker`).
//!
//! | result | validity | anomaly |
//! |---|---|---|
//! | exit 0 | valid | none |
//! | exit 1 with output | invalid | named by the first line |
//! | exit 2 | unknown | named by the first line, or `checker-undecided` |
//! | anything else | unknown | `checker-failed` |

use std::fmt::Write as _;

use swelkie_checkers::{Anomaly, Validity};
use swelkie_engine::Exit;
use swelkie_protocol::NodeId;
use swelkie_protocol::text::{excerpt, printable, strip_colors};
use swelkie_protocol::units::exact_duration;
use swelkie_store::checker::{CheckerEnd, CheckerOutput};

/// The maximum length of an anomaly kind, in characters.
const MAX_KIND_LEN: usize = 48;
/// The maximum number of lines of evidence.
const MAX_LINES: usize = 100;
/// The maximum length of a line of evidence, in characters.
const MAX_LINE_LEN: usize = 500;

/// Returns a noun phrase such as `the checker ./check.py`.
pub(super) fn subject(output: &CheckerOutput) -> String {
    format!("the checker {}", excerpt(&output.name, 200))
}

/// Returns the checker's verdict and its anomaly, or `None` if the checker accepted the run.
pub(super) fn finding(output: &CheckerOutput, nodes: &[NodeId]) -> Option<(Validity, Anomaly)> {
    let stdout = strip_colors(&output.stdout);
    let stdout = stdout.trim();
    let named = |validity, default: &str, conclusion: &str| {
        let kind = anomaly_kind(stdout.lines().next().unwrap_or_default(), nodes);
        let kind = kind.unwrap_or_else(|| default.to_owned());
        // Reports print the kind before the text, so do not repeat it.
        let (title, rest) = stdout.split_at(stdout.find([':', '\n']).unwrap_or(stdout.len()));
        let predicate = match (title.trim().replace(' ', "-") == kind, rest) {
            (false, _) => format!("reports: {}", evidence(stdout)),
            (true, "") => conclusion.to_owned(),
            (true, rest) => format!("{conclusion}:{}", evidence(rest.trim_start_matches(':'))),
        };
        (validity, kind, predicate)
    };
    let unknown = |kind: &str, text: String| (Validity::Unknown, kind.to_owned(), text);
    let failed = |text| unknown("checker-failed", text);
    let (validity, kind, predicate) = match &output.end {
        CheckerEnd::Exited(Exit::Code(0)) => return None,
        CheckerEnd::Exited(exit @ Exit::Code(1)) if stdout.is_empty() => {
            failed(format!("{exit} without naming an anomaly on stdout"))
        }
        CheckerEnd::Exited(Exit::Code(1)) => {
            named(Validity::Invalid, "checker-rejected", "rejected the run")
        }
        CheckerEnd::Exited(exit @ Exit::Code(2)) if stdout.is_empty() => {
            unknown("checker-undecided", format!("{exit} (unknown)"))
        }
        CheckerEnd::Exited(Exit::Code(2)) => {
            named(Validity::Unknown, "checker-undecided", "could not decide")
        }
        CheckerEnd::Exited(exit) => failed(format!(
            "{exit}; expected status 0 (valid), 1 (invalid) or 2 (unknown)"
        )),
        CheckerEnd::TimedOut(timeout) => failed(format!(
            "did not finish within {} (--checker-timeout)",
            exact_duration(*timeout)
        )),
        CheckerEnd::Interrupted { .. } => unknown("interrupted", "was interrupted".to_owned()),
        CheckerEnd::NotRun(reason) => failed(format!("could not be run: {reason}")),
    };
    let mut text = format!("{} {predicate}", subject(output));
    let stderr = printable(&output.stderr_tail.trim().replace('\t', "    "));
    if !stderr.is_empty() {
        text.push_str("\nits stderr ends with:");
        for line in stderr.lines() {
            let _ = write!(text, "\n  {line}");
        }
    }
    Some((validity, Anomaly::new(kind, text)))
}

/// Escapes and truncates the checker's stdout, and indents all lines but the first.
fn evidence(stdout: &str) -> String {
    let escape = |line: &str| excerpt(line.replace('\t', "    "), MAX_LINE_LEN);
    let mut lines = stdout.lines();
    let mut shown: Vec<String> = lines.by_ref().take(MAX_LINES).map(escape).collect();
    shown.extend(lines.next().map(|_| "… (truncated)".to_owned()));
    shown.join("\n  ")
}

/// Derives an anomaly kind from the first line of output, or returns `None` if it has no words.
///
/// The kind is a cause key, so it must be safe as a file name and the same in every run. It
/// consists of the words before the first colon, without numbers and the ids of nodes and clients.
fn anomaly_kind(line: &str, nodes: &[NodeId]) -> Option<String> {
    let is_separator = |character: char| !character.is_alphanumeric() && character != '_';
    let varies = |word: &str| {
        let is_client = (word.strip_prefix('c')).is_some_and(|id| id.parse::<u64>().is_ok());
        is_client
            || word.starts_with(char::is_numeric)
            || nodes.iter().any(|node| node.as_str() == word)
    };
    let words: Vec<&str> = (line.split(':').next()?.split_whitespace())
        // A node's name may itself contain separators.
        .filter(|word| !varies(word.trim_matches(is_separator)))
        .flat_map(|word| word.split(is_separator))
        .filter(|word| !word.is_empty() && !varies(word))
        .collect();
    let kind: String = words.join("-").chars().take(MAX_KIND_LEN).collect();
    (!kind.is_empty()).then(|| kind.trim_end_matches('-').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_stable_and_safe() {
        let nodes = ["n1", "db-a"].map(NodeId::from);
        for (line, kind) in [
            ("double-grant", Some("double-grant")),
            ("G1c", Some("G1c")),
            ("lost_update: key x", Some("lost_update")),
            ("n1, db-a and c12 overlap (3.5s)", Some("and-overlap")),
            ("../../etc/passwd", Some("etc-passwd")),
            ("17", None),
        ] {
            assert_eq!(anomaly_kind(line, &nodes).as_deref(), kind, "{line}");
        }
        let long = anomaly_kind(&"x".repeat(999), &nodes);
        assert_eq!(long.unwrap().len(), MAX_KIND_LEN);
    }
}
