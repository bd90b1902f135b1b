//! The identity of a crash.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What tells one crash of a node from another.
///
/// It has no data of a particular run, such as an address, a node's name or a directory, so one
/// defect of a program has the same identity on every node and in every run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Crash {
    /// An error at a line of the node's source code.
    Location {
        /// The type of the exception, or a word such as `panic`, `assert` or, in a data race, `write`.
        error: String,
        /// The name of the file, without its directory.
        file: String,
        /// The line in the file, starting at 1.
        line: u32,
    },
    /// An error that has only a message.
    Message {
        /// The first words of the message, without numbers and quoted data.
        words: Vec<String>,
    },
    /// A signal, without an error message.
    Signal {
        /// The name of the signal, such as `SIGSEGV`.
        name: String,
    },
    /// An exit without an error message.
    Exit {
        /// The exit status.
        status: i32,
    },
}

/// Formats the crash without spaces, as `KeyError@node.py:42`, `log-is-full`, `SIGSEGV` or `exit-1`.
impl fmt::Display for Crash {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Crash::Location { error, file, line } => write!(f, "{error}@{file}:{line}"),
            Crash::Message { words } => f.write_str(&words.join("-")),
            Crash::Signal { name } => f.write_str(name),
            Crash::Exit { status } => write!(f, "exit-{status}"),
        }
    }
}
