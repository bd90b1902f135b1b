//! `swelkie replay`: executes a simulated run again, or feeds one node its recorded input.

mod feed;
mod gdb;
mod simulation;

use std::ffi::OsString;
use std::time::Duration;

use anyhow::Result;
use clap::Args;
use swelkie::{ExitStatus, Harness};
use swelkie_engine::Interface;
use swelkie_protocol::text::list;
use swelkie_spec::parse;
use swelkie_store::archive::Archive;

use crate::error::{bail_usage, usage_error};
use crate::runs::RunSelector;
use crate::terminal;

/// The text at the end of `swelkie replay --help`.
pub(crate) const EXAMPLES: &str = "\
Examples:
  swelkie replay                              check that the latest run repeats exactly
  swelkie replay --node n3                    also show what n3 sends and logs
  swelkie replay --node n3 --gdb --at 4.2     debug n3 from 4.2 s on
  swelkie replay --node n3 -- valgrind ./my-node
  swelkie replay --node n3 --print > input

If the run was simulated, Swelkie repeats all of it with the current build of your program, and
compares the two runs. A live run cannot be repeated exactly, so Swelkie starts just one node, and
feeds it the input that it got in that run. Swelkie also does this if you give a command after --.

In gdb, set a breakpoint and `continue`. For a Rust program, use `rust-gdb`. To keep the run the
same, gdb cannot set variables or call functions.

Exit status: 0 the simulation repeated exactly, or the fed node did not fail; 1 otherwise; 2 the run
has no records to compare with.";

/// The number of nodes that an error names.
const MAX_LISTED_NODES: usize = 10;

/// The arguments of `swelkie replay`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ReplayArguments {
    #[command(flatten)]
    selection: RunSelector,
    /// Choose the node to show, to debug, or to feed its recorded input
    #[arg(long)]
    node: Option<String>,
    /// Wait for gdb to debug the node in the simulation, and print the gdb command
    #[arg(long, requires = "node", conflicts_with_all = ["print", "command", "incarnation", "timing"])]
    gdb: bool,
    /// Run up to this time before waiting for gdb; a bare number means seconds
    #[arg(long, value_name = "TIME", requires = "gdb", value_parser = parse::seconds)]
    at: Option<Duration>,
    /// Print the node's input instead of feeding it to the node
    #[arg(long, requires = "node", help_heading = "Feeding one node")]
    print: bool,
    /// Use the input that the node got after its Nth restart; 0 means before it was first killed
    /// [default: 0]
    #[arg(
        long,
        value_name = "N",
        requires = "node",
        help_heading = "Feeding one node"
    )]
    incarnation: Option<u32>,
    /// Preserve the delays between lines instead of writing as fast as the node reads
    #[arg(long, requires = "node", help_heading = "Feeding one node")]
    timing: bool,
    /// Run this command in the current directory, and feed it the node's recorded input [default
    /// for a live run: the tested program, in an empty data directory]
    #[arg(last = true, value_name = "COMMAND", requires = "node")]
    command: Vec<OsString>,
}

impl ReplayArguments {
    /// Returns `true` if the arguments ask for the input of one node, even in a simulated run.
    fn is_feeding(&self) -> bool {
        self.print || !self.command.is_empty()
    }
}

/// Replays the selected run. Returns the exit status.
pub(crate) fn run(arguments: &ReplayArguments, harness: &Harness) -> Result<ExitStatus> {
    let stored = arguments.selection.open()?;
    if !arguments.is_feeding() {
        swelkie::internal::check_registered(&stored.report, &harness.registry)
            .map_err(usage_error)?;
    }
    if let Some(node) = &arguments.node {
        check_node(&stored, node, arguments)?;
    }

    if stored.report.spec.sim() && !arguments.is_feeding() {
        if arguments.incarnation.is_some() || arguments.timing {
            bail_usage!(
                "a simulated run is replayed as a whole, so --incarnation and --timing do not apply\n\
                 help: to debug a later incarnation, use --gdb --at TIME; to feed one node, add \
                 --print or a command"
            );
        }
        return simulation::run(&stored, arguments, harness);
    }

    let Some(node) = &arguments.node else {
        bail_usage!(
            "this run was live, so only one of its nodes can be replayed\n\
             help: select the node with --node, or run the test with --sim"
        );
    };
    if arguments.gdb {
        bail_usage!(
            "--gdb needs a simulated run, but this run was live\n\
             help: run the test with --sim, or feed the node under a debugger, as in \
             `replay --node NODE -- gdbserver localhost:1234 ./my-node`"
        );
    }
    feed::run(&stored, node, arguments)
}

/// Returns a usage error unless `node` took part in the run.
fn check_node(stored: &Archive, node: &str, arguments: &ReplayArguments) -> Result<()> {
    if stored.report.spec.interface(node) != Interface::Stdio && arguments.is_feeding() {
        bail_usage!("a server has no input to replay; use --gdb to debug it in the whole run");
    }

    let nodes = stored.report.nodes();
    // The report does not list client programs, so accept any name if the run had some. A client's
    // input can be printed or fed to a command.
    let may_be_client = stored.report.spec.client.is_some() && arguments.is_feeding();
    if nodes.iter().any(|name| name == node) || may_be_client {
        return Ok(());
    }
    bail_usage!(
        "the run has no node {}; its nodes are {}",
        terminal::display_name(node),
        list(nodes, MAX_LISTED_NODES)
    );
}
