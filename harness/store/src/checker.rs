//! The results of a user's checker (`--checker`) and model (`--model`), as they are recorded when
//! these programs run.

use std::time::Duration;

use swelkie_checkers::Verdict;
use swelkie_engine::Exit;

/// The result of running a checker program.
#[derive(Clone, Debug)]
pub struct CheckerOutput {
    /// The program as the user named it.
    pub name: String,
    /// The way in which the program ended.
    pub end: CheckerEnd,
    /// The beginning of its stdout, unescaped.
    pub stdout: String,
    /// The last few lines of its stderr, unescaped.
    pub stderr_tail: String,
    /// `true` if its stderr ends in a stack trace.
    pub ends_in_trace: bool,
}

/// The way in which a checker program ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckerEnd {
    /// The program exited, or was killed by something other than the harness.
    Exited(Exit),
    /// The program was killed after this much wall time.
    TimedOut(Duration),
    /// The user interrupted the run.
    Interrupted {
        /// The signal number.
        signal: i32,
    },
    /// The program could not be run, for this reason.
    NotRun(String),
    /// The program was killed because it wrote a line that breaks its protocol. The text is
    /// escaped, and says what the program did, such as `wrote a line of over 16 MiB`.
    Malformed(String),
}

impl CheckerOutput {
    /// Creates the result of a checker that could not be run.
    #[must_use]
    pub fn not_run(name: &str, reason: String) -> CheckerOutput {
        CheckerOutput {
            name: name.to_owned(),
            end: CheckerEnd::NotRun(reason),
            stdout: String::new(),
            stderr_tail: String::new(),
            ends_in_trace: false,
        }
    }
}

/// The result of checking a history with a model program.
#[derive(Clone, Debug)]
pub enum ModelOutput {
    /// The program answered every request.
    Checked {
        /// The program as the user named it.
        name: String,
        /// The verdict on the history.
        verdict: Verdict,
    },
    /// The program failed before the history was fully checked.
    Failed {
        /// The program's name, end and stderr.
        output: CheckerOutput,
        /// An escaped excerpt of the request that the program had to answer, if there was one.
        request: Option<String>,
    },
}

impl ModelOutput {
    /// Creates the result of a model that could not be run.
    #[must_use]
    pub fn not_run(name: &str, reason: String) -> ModelOutput {
        ModelOutput::Failed {
            output: CheckerOutput::not_run(name, reason),
            request: None,
        }
    }
}
