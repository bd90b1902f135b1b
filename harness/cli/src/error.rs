//! Maps the errors of commands to messages and exit statuses.
//!
//! Commands return [`anyhow::Error`]. An error counts as a failure of Swelkie unless it is a
//! [`UsageError`] or a [`CellError`], or is marked with [`usage_error`] or [`bail_usage!`].

use std::ffi::{OsStr, OsString};

use itertools::Itertools as _;
use swelkie::internal::{SIMULATION_OPTIONS, SWELKIE_IN_CONTAINER};
use swelkie::{ExitStatus, FaultKind, RunError, UsageError};
use swelkie_lab::cell::CellError;
use swelkie_report::shell::quote;
use swelkie_spec::{Form, Key};

/// A marker for an error that the user can fix.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct UserError(anyhow::Error);

/// Marks `error` as one that the user can fix.
pub(crate) fn usage_error(error: impl Into<anyhow::Error>) -> anyhow::Error {
    UserError(error.into()).into()
}

/// Like [`anyhow::bail!`], but marks the error as one that the user can fix.
macro_rules! bail_usage {
    ($($message:tt)*) => {
        return Err($crate::error::usage_error(anyhow::anyhow!($($message)*)))
    };
}
pub(super) use bail_usage;

/// Returns the exit status for `error`.
pub(crate) fn exit_status(error: &anyhow::Error) -> ExitStatus {
    match error.downcast_ref() {
        // A panic is a defect of the strategy, like the crash of a node in a test.
        Some(CellError::Panicked { .. }) => return ExitStatus::Failure,
        Some(_) => return ExitStatus::Usage,
        None => {}
    }

    for cause in error.chain() {
        if cause.is::<UserError>() || cause.is::<UsageError>() {
            return ExitStatus::Usage;
        }
        if let Some(error) = cause.downcast_ref::<RunError>() {
            return error.exit_status();
        }
    }
    ExitStatus::Internal
}

/// If `error` says that this platform cannot simulate programs, rebuilds the commands that it
/// suggests from the user's own `arguments`.
///
/// The error knows only the command of a single run, which lacks options such as `--junit`.
pub(crate) fn suggest_own_command(error: &mut anyhow::Error, arguments: &[OsString]) {
    let Some(UsageError::TracerUnavailable {
        live_command,
        container_command,
    }) = error.downcast_mut()
    else {
        return;
    };

    let own_arguments = arguments[1..].iter().map(quote).join(" ");
    *container_command = format!("{SWELKIE_IN_CONTAINER} {own_arguments}");
    if arguments.iter().any(|argument| argument == "--sim") {
        *live_command = without_simulation(arguments).iter().map(quote).join(" ");
    }
}

/// Removes the flags and the kinds of fault that need simulation from the user's `arguments`,
/// which clap has accepted.
fn without_simulation(arguments: &[OsString]) -> Vec<OsString> {
    let mut live = Vec::new();
    let mut rest = arguments.iter().cloned();
    while let Some(argument) = rest.next() {
        // The remaining arguments belong to the nodes.
        if argument == "--" {
            live.push(argument);
            live.extend(rest);
            break;
        }

        let text = argument.to_string_lossy();
        let (flag, attached_value) = match text.split_once('=') {
            Some((flag, value)) => (flag, Some(OsString::from(value))),
            None => (&*text, None),
        };

        match flag.strip_prefix("--").and_then(Key::from_name) {
            Some(Key::Nemesis) => {
                let value = attached_value.or_else(|| rest.next()).unwrap_or_default();
                let kinds = live_kinds(&value);
                if !kinds.is_empty() {
                    live.extend([flag.into(), kinds.into()]);
                }
            }
            Some(key) if SIMULATION_OPTIONS.contains(&key) => {
                // Drop the flag's value too if it is a separate argument.
                if attached_value.is_none() && key.form() != Form::Switch {
                    rest.next();
                }
            }
            _ => live.push(argument),
        }
    }
    live
}

/// Removes the kinds of fault that need simulation from a value of `--nemesis`.
fn live_kinds(kinds: &OsStr) -> String {
    kinds
        .to_string_lossy()
        .split(',')
        .filter_map(|name| FaultKind::parse(name.trim()))
        .filter(|kind| !kind.requires_simulation())
        .join(",")
}

/// Formats `error` and its causes, separated by colons.
///
/// Unlike `{:#}`, skips a cause that the message already includes, as many library errors do.
pub(crate) fn error_message(error: &anyhow::Error) -> String {
    let mut message = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !message.contains(&cause) {
            message = format!("{message}: {cause}");
        }
    }
    message
}

#[cfg(test)]
mod tests {
    use std::io;

    use anyhow::anyhow;

    use super::*;

    #[test]
    fn usage_errors_keep_their_status_under_context() {
        for error in [
            usage_error(anyhow!("invalid value")),
            UsageError::NoWorkload.into(),
            RunError::Usage(UsageError::NoWorkload).into(),
        ] {
            assert_eq!(exit_status(&error), ExitStatus::Usage);
            assert_eq!(exit_status(&error.context("context")), ExitStatus::Usage);
        }
    }

    #[test]
    fn other_errors_are_internal() {
        let disk_full = || io::Error::other("disk full");
        assert_eq!(exit_status(&disk_full().into()), ExitStatus::Internal);
        assert_eq!(
            exit_status(&RunError::Failed(disk_full()).into()),
            ExitStatus::Internal
        );
    }

    #[test]
    fn message_lists_each_cause_once() {
        let error = usage_error(anyhow!("not found").context("my file"));
        assert_eq!(error_message(&error), "my file: not found");
        let error = anyhow!("not found").context("my file: not found");
        assert_eq!(error_message(&error), "my file: not found");
    }
}
