//! Identifies a crash of a node, so that the same bug can be recognized in different runs.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The signature that distinguishes one crash of a node from another.
///
/// The signature leaves out everything that is specific to a run, such as an address, a node's name
/// or a directory. One defect of a program therefore has the same signature on every node and in
/// every run.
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
