//! The error for a stored run that only another program can repeat.

use crate::shell::quote;

/// The error for a stored run whose node is registered by another program than the running one.
#[derive(Debug, thiserror::Error)]
#[error(
    "the run tested `{}`, a custom node that this program does not have\n\
     help: repeat the command with the program that registers the node{}",
    .node.escape_debug(),
    program_hint(.program.as_deref())
)]
pub struct UnregisteredNode {
    /// The spec of the node.
    pub node: String,
    /// The program that executed the run, or `None` if it is unknown.
    pub program: Option<String>,
}

fn program_hint(program: Option<&str>) -> String {
    match program {
        Some(program) => format!(": {}", quote(program)),
        None => String::new(),
    }
}
