//! The `swelkie` binary.

use std::panic;
use std::process::ExitCode;

/// Runs the command line. A panic exits with the status of an internal error.
fn main() -> ExitCode {
    swelkie_cli::restore_default_sigint();
    let arguments = std::env::args_os().collect();
    panic::catch_unwind(|| swelkie_cli::main(arguments)).unwrap_or_else(|_| {
        eprintln!(
            "note: this is a bug in Swelkie, not in your node; please report the output above. \
             The partial records of the run are in `latest` in the store."
        );
        ExitCode::from(swelkie::ExitStatus::Internal)
    })
}
