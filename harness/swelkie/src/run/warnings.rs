//! Warnings about options whose effect shows only after the run.

use std::ffi::OsStr;
use std::path::Path;

use swelkie_checkers::Phase;
use swelkie_drivers::programs::resolve_argument;
use swelkie_engine::{EndReason, Exit, FinishedRun};
use swelkie_protocol::text::{counted, short};
use swelkie_protocol::units::exact_duration;
use swelkie_spec::{Key, RunSpec};
use swelkie_store::report::{Warning, WarningKind};

use crate::plan::Resolved;

/// Returns a warning if the run reached the operation limit before its time limit.
pub(super) fn operation_limit(outcome: &FinishedRun, resolved: &Resolved) -> Option<Warning> {
    let duration = outcome.milestones.limit - outcome.milestones.zero?;
    if duration >= resolved.spec.time_limit() {
        return None;
    }
    let text = format!(
        "no operations were invoked after {}: a run holds at most {} operations in memory",
        exact_duration(duration),
        resolved.harness.max_operations
    );
    Some(Warning::new(WarningKind::OperationLimit, text))
}

/// Returns a warning if operations that the schedule lists were still waiting for a client at the
/// time limit.
pub(super) fn uninvoked_operations(outcome: &FinishedRun, resolved: &Resolved) -> Option<Warning> {
    // Do not warn if the run ended early, because the early end explains the missing operations.
    outcome.milestones.healed?;

    // Count only the operations that were due before the time limit. Planning has already warned
    // about the later ones.
    let time_limit = resolved.spec.time_limit();
    let listed = &resolved.faults.plan.schedule.operations;
    let due = listed.partition_point(|operation| operation.at < time_limit);

    let history = outcome.history.operations.iter();
    let invoked = history.filter(|each| each.phase == Phase::Main).count();
    if invoked >= due {
        return None;
    }

    let text = format!(
        "the time limit passed before {} could be invoked, because every client of {} was busy; \
         raise --concurrency or --time-limit",
        counted(
            (due - invoked) as u64,
            "listed operation",
            "listed operations"
        ),
        outcome.nodes[listed[invoked].node].as_str(),
    );
    Some(Warning::new(WarningKind::Schedule, text))
}

/// Returns a warning if a node failed to start and has an argument that names a file relative to
/// the current directory, which is not the node's working directory.
pub(super) fn relative_path(outcome: &FinishedRun, spec: &RunSpec) -> Option<Warning> {
    if !matches!(outcome.end_reason, EndReason::StartFailed { .. }) || spec.cwd.is_some() {
        return None;
    }
    let argument = spec
        .args()
        .iter()
        .find(|argument| is_unresolved_path(argument))?;
    let text = format!(
        "`{}` is in the current directory, but each node runs in its own data directory; use an \
         absolute path, or pass --cwd .",
        short(argument.as_encoded_bytes())
    );
    Some(Warning::new(WarningKind::Option, text).about(Key::Args.name()))
}

/// Returns a warning that simulated programs inherit few environment variables, if one of them
/// failed before it sent `init_ok`.
pub(super) fn environment(outcome: &FinishedRun, spec: &RunSpec) -> Option<Warning> {
    let has_failed = matches!(outcome.end_reason, EndReason::StartFailed { .. });
    // Ignore an exit with status 0, because a program that lacks a variable would exit with an
    // error.
    let has_exited_early = outcome.exits.iter().any(|exit| {
        exit.is_before_init
            && exit.report.status != Exit::Code(0)
            && may_lack_variable(&exit.report.stderr_tail)
    });
    if !has_failed || !has_exited_early || !spec.sim() || spec.builtin.is_some() {
        return None;
    }
    // Lead with the condition, because the node may have crashed for any other reason.
    let text = "if your node works without --sim, it may need an environment variable that a \
                simulation does not pass on; pass it with --env NAME";
    Some(Warning::new(WarningKind::Option, text).about(Key::Sim.name()))
}

/// Returns `true` if `stderr` is empty, or has a message that a missing variable typically causes.
///
/// This warning is stored, so it must not depend on the user's shell. [`crate::dropped`] names the
/// variables of that shell which the program mentions.
fn may_lack_variable(stderr: &str) -> bool {
    // A missing module, library or command is no sign, because a simulation inherits the search paths.
    const SIGNS: [&str; 4] = ["environ", "notpresent", "not set", "unbound variable"];

    // The excerpt of a failed lookup in Python's `os.environ` has only this frame.
    let mut frames = stderr
        .lines()
        .filter(|line| line.ends_with("in __getitem__"));
    let has_failed_lookup =
        frames.any(|line| line.contains("<frozen os>") || line.contains("/os.py"));
    if has_failed_lookup || stderr.trim().is_empty() {
        return true;
    }

    // Skip the hint about backtraces, which follows every panic of Rust.
    stderr
        .lines()
        .filter(|line| !line.contains("RUST_BACKTRACE"))
        .map(str::to_lowercase)
        .any(|line| SIGNS.iter().any(|sign| line.contains(sign)))
}

/// Returns `true` if `argument` names a file in the current directory, but was not made absolute.
fn is_unresolved_path(argument: &OsStr) -> bool {
    let path = Path::new(argument);
    path.is_relative() && path.exists() && resolve_argument(argument, Path::new("")) == argument
}

#[cfg(test)]
mod tests {
    #[test]
    fn environment_is_suspected_only_if_stderr_leaves_room_for_that() {
        let panic = "not yet implemented\nnote: run with `RUST_BACKTRACE=1` environment variable";
        for (stderr, expected) in [
            ("", true),
            ("node.sh: line 2: TOKEN: unbound variable", true),
            ("File \"<frozen os>\", line 679, in __getitem__", true),
            ("File \"<frozen os>\", line 225, in makedirs", false),
            (
                "File \"/lib/configparser.py\", line 979, in __getitem__",
                false,
            ),
            ("ModuleNotFoundError: No module named 'jsno'", false),
            ("UnboundLocalError: cannot access local variable", false),
            ("NameError: name 'MAX_SIZE' is not defined", false),
            ("KeyError: 'node_id'", false),
            ("SyntaxError: invalid syntax", false),
            (panic, false),
        ] {
            assert_eq!(super::may_lack_variable(stderr), expected, "{stderr}");
        }
    }
}
