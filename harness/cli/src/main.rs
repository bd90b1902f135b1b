//! The `swelkie` binary.

#![forbid(unsafe_code)]

use std::process::ExitCode;

fn main() -> ExitCode {
    swelkie_cli::App::new().main()
}
