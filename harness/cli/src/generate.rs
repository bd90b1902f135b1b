//! `swelkie generate`: JSON Schemas, shell completions and man pages.

use std::path::Path;

use anyhow::Result;
use clap::{CommandFactory as _, Subcommand, ValueEnum};
use clap_complete::Shell;
use swelkie::{ExitStatus, Harness, suite};
use swelkie_faults as faults;
use swelkie_protocol::text::excerpt;

use super::error::bail_usage;
use super::{Cli, print_bytes};

/// The subcommands of `swelkie generate`.
#[derive(Subcommand, Debug)]
pub(crate) enum Artifact {
    /// Print a JSON Schema for editors
    Schema {
        /// The kind of file that the schema describes
        file: SchemaFile,
    },
    /// Print shell completions
    Completions {
        /// The target shell
        shell: Shell,
    },
    /// Print a man page
    Man {
        /// The command to document: test, replay, … [default: swelkie itself]
        command: Option<String>,
    },
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum SchemaFile {
    /// A fault schedule
    Faults,
    /// A suite
    Suite,
}

/// Prints the artifact to stdout.
pub(crate) fn run(artifact: &Artifact, harness: &Harness) -> Result<ExitStatus> {
    let output = match artifact {
        Artifact::Schema { file } => match file {
            SchemaFile::Faults => format!("{:#}\n", faults::schema()).into_bytes(),
            SchemaFile::Suite => format!("{:#}\n", suite::schema()).into_bytes(),
        },
        Artifact::Completions { shell } => completions(*shell, harness),
        Artifact::Man { command } => man_page(command.as_deref())?,
    };
    print_bytes(&output)?;
    Ok(ExitStatus::Success)
}

fn completions(shell: Shell, harness: &Harness) -> Vec<u8> {
    let program = Path::new(&harness.program).file_name();
    let name = match program {
        Some(name) if harness.registry.has_custom_nodes() => name.to_string_lossy(),
        _ => "swelkie".into(),
    };

    let mut out = Vec::new();
    clap_complete::generate(
        shell,
        &mut Cli::definition(&harness.registry),
        name,
        &mut out,
    );
    out
}

/// Renders the man page of the program, or of one command, as roff.
fn man_page(name: Option<&str>) -> Result<Vec<u8>> {
    let mut program = Cli::command();
    // Propagates the global flags and the full names to the subcommands.
    program.build();
    let command = match name {
        None => program,
        Some(name) => find_subcommand(&program, name)?,
    };

    let mut roff = Vec::new();
    clap_mangen::Man::new(command).render(&mut roff)?;
    Ok(roff)
}

fn find_subcommand(program: &clap::Command, name: &str) -> Result<clap::Command> {
    if let Some(command) = program.find_subcommand(name) {
        return Ok(command.clone());
    }

    let names: Vec<&str> = program
        .get_subcommands()
        .map(clap::Command::get_name)
        .collect();
    bail_usage!(
        "unknown command `{}` (expected one of: {})",
        excerpt(name, 40),
        names.join(", ")
    )
}
