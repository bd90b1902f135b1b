//! Interprets the results of a user's checker (`--checker`) and model (`--model`).
//!
//! The exit status and output of a checker mean the following:
//!
//! | result | validity | anomaly |
//! |---|---|---|
//! | exit 0 | valid | none |
//! | another exit, with a stack trace at the end of stderr | unknown | `checker-failed` |
//! | exit 1 with output | invalid | named by the first line |
//! | exit 2 | unknown | named by the first line, or `checker-undecided` |
//! | anything else | unknown | `checker-failed` |

use swelkie_checkers::{Anomaly, AnomalyKind, Class, Validity, Verdict};
use swelkie_engine::Exit;
use swelkie_protocol::NodeId;
use swelkie_protocol::text::{excerpt, log_line, strip_colors};
use swelkie_protocol::units::exact_duration;
use swelkie_store::checker::{CheckerEnd, CheckerOutput, ModelOutput};

use super::nodes::stderr;

/// The exit statuses of a checker.
const VALID: Exit = Exit::Code(0);
const INVALID: Exit = Exit::Code(1);
const UNKNOWN: Exit = Exit::Code(2);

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
    let finding = match output.end {
        // An uncaught exception exits with a status that can also stand for a verdict.
        CheckerEnd::Exited(exit) if exit != VALID && output.ends_in_trace => {
            Finding::failed(format!("printed a stack trace, and {exit}"))
        }
        CheckerEnd::Exited(exit) => {
            interpret_exit(exit, strip_colors(&output.stdout).trim(), nodes)?
        }
        _ => Finding::cut_short(&output.end, "finish"),
    };
    let validity = finding.validity;
    let mut anomaly = finding.into_anomaly(&subject(output), output);
    anomaly.from_checker = true;
    Some((validity, anomaly))
}

/// Returns the verdict of a model, which is unknown if the program failed.
pub(crate) fn model_verdict(output: &ModelOutput) -> Verdict {
    let subject = |name: &str| format!("the model {}", excerpt(name, 200));
    let (output, request) = match output {
        ModelOutput::Checked { name, verdict } => {
            let remark = verdict.remark.as_ref();
            return Verdict {
                remark: remark.map(|remark| format!("{remark} under {}", subject(name))),
                ..verdict.clone()
            };
        }
        ModelOutput::Failed { output, request } => (output, request),
    };

    let task = match request {
        Some(_) => "answer",
        None => "write its initial state",
    };
    let mut finding = Finding::cut_short(&output.end, task);
    if let Some(request) = request {
        finding.action += &format!("\nthe request: {request}");
    }
    if matches!(output.end, CheckerEnd::TimedOut(_)) {
        finding.action += "\nhelp: a model must end each line with a newline, and flush stdout";
    }

    let mut verdict = Verdict::valid();
    let anomaly = finding.into_anomaly(&subject(&output.name), output);
    verdict.add_anomaly(Validity::Unknown, anomaly);
    verdict
}

/// The meaning of a checker's result.
struct Finding {
    validity: Validity,
    kind: AnomalyKind,
    /// What the checker did, such as `rejected the run`.
    action: String,
}

impl Finding {
    fn unknown(kind: AnomalyKind, action: String) -> Finding {
        Finding {
            validity: Validity::Unknown,
            kind,
            action,
        }
    }

    fn failed(action: String) -> Finding {
        Finding::unknown(AnomalyKind::CheckerFailed, action)
    }

    /// Describes the `end` of a program that still had to do `task`, such as `finish`.
    fn cut_short(end: &CheckerEnd, task: &str) -> Finding {
        match end {
            CheckerEnd::Exited(exit) => Finding::failed(format!("{exit}, and did not {task}")),
            CheckerEnd::TimedOut(timeout) => Finding::failed(format!(
                "did not {task} within {} (--checker-timeout)",
                exact_duration(*timeout)
            )),
            CheckerEnd::Interrupted { .. } => {
                Finding::unknown(AnomalyKind::Interrupted, "was interrupted".to_owned())
            }
            CheckerEnd::NotRun(reason) => Finding::failed(format!("could not be run: {reason}")),
            CheckerEnd::Malformed(action) => Finding::failed(action.clone()),
        }
    }

    /// Returns the anomaly for the program that `subject` names, with the end of its stderr.
    fn into_anomaly(self, subject: &str, output: &CheckerOutput) -> Anomaly {
        let mut text = format!("{subject} {}", self.action);
        let tail = output.stderr_tail.trim();
        stderr::append(&mut text, "\nits stderr ends with:", tail);
        // Always use the class `Safety`, which nothing excuses. The program may reuse the name of a
        // built-in kind, and must not inherit that kind's excuses.
        Anomaly::new(self.kind, text).with_class(Class::Safety)
    }

    /// Refines the finding with the checker's `stdout`, which has the form `title: details`.
    ///
    /// For `double grant: n1 and n2 both hold the lock`, the kind becomes `double-grant`, and the
    /// details are appended to the action.
    fn with_output(self, stdout: &str, nodes: &[NodeId]) -> Finding {
        let first_line = stdout.lines().next().unwrap_or_default();
        let kind = anomaly_kind(first_line, nodes).map_or(self.kind, AnomalyKind::from);

        let title_end = stdout.find([':', '\n']).unwrap_or(stdout.len());
        let (title, details) = stdout.split_at(title_end);
        let title_is_kind = title.trim().replace(' ', "-") == kind.as_str();

        // Reports print the kind before the text, so a title that is the kind is left out.
        let action = if title_is_kind && details.is_empty() {
            self.action
        } else if title_is_kind {
            let details = evidence(details.trim_start_matches(':'));
            format!("{}:{details}", self.action)
        } else {
            format!("reports: {}", evidence(stdout))
        };

        Finding {
            validity: self.validity,
            kind,
            action,
        }
    }
}

/// Returns the meaning of a checker's exit status and `stdout`, or `None` if it accepted the run.
fn interpret_exit(exit: Exit, stdout: &str, nodes: &[NodeId]) -> Option<Finding> {
    let finding = match exit {
        VALID => return None,
        // Without output, treat status 1 as a failure of the checker. An uncaught exception also
        // exits with that status, but writes only to stderr.
        INVALID if stdout.is_empty() => {
            Finding::failed(format!("{exit} without naming an anomaly on stdout"))
        }
        INVALID => {
            let rejection = Finding {
                validity: Validity::Invalid,
                kind: AnomalyKind::CheckerRejected,
                action: "rejected the run".to_owned(),
            };
            rejection.with_output(stdout, nodes)
        }
        UNKNOWN if stdout.is_empty() => {
            Finding::unknown(AnomalyKind::CheckerUndecided, format!("{exit} (unknown)"))
        }
        UNKNOWN => Finding::unknown(AnomalyKind::CheckerUndecided, "could not decide".to_owned())
            .with_output(stdout, nodes),
        _ => Finding::failed(format!(
            "{exit}; expected status 0 (valid), 1 (invalid) or 2 (unknown)"
        )),
    };
    Some(finding)
}

/// Escapes and truncates the checker's stdout, and indents all lines but the first.
fn evidence(stdout: &str) -> String {
    let mut shown: Vec<String> = stdout
        .lines()
        .take(MAX_LINES)
        .map(|line| log_line(line, MAX_LINE_LEN))
        .collect();
    if stdout.lines().nth(MAX_LINES).is_some() {
        shown.push("… (truncated)".to_owned());
    }
    shown.join("\n  ")
}

/// Derives an anomaly kind from the first line of output, or returns `None` if it has no words.
///
/// The kind identifies the cause of a failure across runs, so it must be safe as a file name and
/// the same in every run. It consists of the words before the first colon, without numbers and the
/// ids of nodes and clients.
fn anomaly_kind(line: &str, nodes: &[NodeId]) -> Option<String> {
    let title = line.split(':').next()?;
    let words: Vec<&str> = title
        .split_whitespace()
        // Remove node names before splitting words, because a name may itself contain separators.
        .filter(|word| !varies_between_runs(word.trim_matches(is_separator), nodes))
        .flat_map(|word| word.split(is_separator))
        .filter(|word| !word.is_empty() && !varies_between_runs(word, nodes))
        .collect();
    if words.is_empty() {
        return None;
    }

    let kind: String = words.join("-").chars().take(MAX_KIND_LEN).collect();
    Some(kind.trim_end_matches('-').to_owned())
}

fn is_separator(character: char) -> bool {
    !character.is_alphanumeric() && character != '_'
}

/// Returns `true` for a number, and for the id of a node or client.
fn varies_between_runs(word: &str, nodes: &[NodeId]) -> bool {
    NodeId::is_client(word)
        || word.starts_with(char::is_numeric)
        || nodes.iter().any(|node| node.as_str() == word)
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
