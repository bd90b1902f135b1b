//! Runs built-in nodes as child processes.
//!
//! A live run of a built-in node re-executes the current binary once per node. That binary may be a
//! user's test executable, whose `main` Swelkie does not control. A constructor that runs before
//! `main` therefore checks `SWELKIE_BUILTIN` and, if it is set, runs the node and exits. The
//! [`supervisor`](crate::supervisor) is started in the same way.

use std::io;

use swelkie_nodes::{registry, stdio};

use crate::programs::NodeCommand;

/// The environment variable that holds the spec of the built-in node to run.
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
    stdio::run(registry::build(spec)?)?;
    Ok(())
}

/// Returns the command that runs the built-in node described by `spec`.
///
/// # Errors
/// Returns an error if the path of the current executable cannot be determined.
pub fn command(spec: &str) -> io::Result<NodeCommand> {
    Ok(NodeCommand {
        program: std::env::current_exe()?,
        // The arguments are ignored. They only make the output of `ps` readable.
        args: vec!["node".into(), spec.into()],
        env: vec![(SPEC_VARIABLE.into(), spec.into())],
        ..NodeCommand::default()
    })
}
