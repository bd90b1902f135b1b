//! Runs built-in nodes as child processes.
//!
//! A live run of a built-in node re-executes the current binary once per node. That binary may be a
//! user's test executable, whose `main` Swelkie does not control. A constructor that runs before
//! `main` therefore checks `SWELKIE_BUILTIN` and, if it is set, runs the node and exits. The
//! [`supervisor`](crate::supervisor) is started in the same way.
//!
//! The nodes that a user registers are not known before `main`. They are started with the `node`
//! command of the user's program instead.

use std::io;
use std::path::Path;

use swelkie_nodes::{Registry, stdio};

use crate::programs::NodeCommand;

/// The environment variable that names the built-in node to run, together with its parameters.
const SPEC_VARIABLE: &str = "SWELKIE_BUILTIN";

ctor::declarative::ctor! {
    #[ctor(unsafe)]
    fn before_main() {
        run_node_if_requested();
    }
}

fn run_node_if_requested() {
    let Some(spec) = std::env::var_os(SPEC_VARIABLE) else {
        return;
    };
    if let Err(error) = run_node(&spec.to_string_lossy()) {
        eprintln!("swelkie node: {error}");
        std::process::exit(1);
    }
    std::process::exit(0);
}

fn run_node(spec: &str) -> Result<(), Box<dyn std::error::Error>> {
    stdio::run(Registry::new().build(spec)?)?;
    Ok(())
}

/// Returns the command that runs the built-in node described by `spec`.
///
/// # Errors
/// Returns an error if the path of the current executable cannot be determined.
pub fn command(spec: &str) -> io::Result<NodeCommand> {
    Ok(NodeCommand {
        env: vec![(SPEC_VARIABLE.into(), spec.into())],
        // The arguments are ignored. They only make the output of `ps` readable.
        ..custom_command(&std::env::current_exe()?, spec)
    })
}

/// Returns the command that runs the node described by `spec`, which `program` registers.
#[must_use]
pub fn custom_command(program: &Path, spec: &str) -> NodeCommand {
    NodeCommand {
        program: program.to_owned(),
        args: vec!["node".into(), spec.into()],
        ..NodeCommand::default()
    }
}
