//! Support for scripts that were written for Maelstrom: its name, and its flags that have no effect
//! in Swelkie. Those flags are accepted, but hidden from the help.

use std::ffi::OsStr;

use clap::ArgAction::{Append, SetTrue};
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches};
use swelkie::internal::is_maelstrom_alias;
use swelkie_spec::Key;

/// The flags of Maelstrom that have no effect: the name, the action, and the reason to ignore it.
const IGNORED_FLAGS: [(&str, ArgAction, &str); 7] = [
    ("--username", Append, LOCAL),
    ("--password", Append, LOCAL),
    ("--ssh-private-key", Append, LOCAL),
    ("--strict-host-key-checking", SetTrue, LOCAL),
    ("--no-ssh", SetTrue, LOCAL),
    ("--leave-db-running", SetTrue, "nodes never outlive a run"),
    (
        "--logging-json",
        SetTrue,
        "results are always stored as JSON",
    ),
];

const LOCAL: &str = "nodes run as local processes";

/// The names that Maelstrom gives its nodes if it gets neither a count nor names. With
/// `--node-count`, its names start at `n0`, as Swelkie's do.
pub(super) const DEFAULT_NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];

/// Adapts the `definition` of the command line to the name of the `program`. `maelstrom test` takes
/// the nodes' arguments without `--`, as Maelstrom does, and has its [`DEFAULT_NODES`].
pub(super) fn adapt(definition: Command, program: &OsStr) -> Command {
    if !is_maelstrom_alias(program) {
        return definition;
    }
    definition.mut_subcommand("test", |test| {
        test.mut_arg(Key::Args.name(), |arguments| arguments.last(false))
            .mut_arg(Key::NodeCount.name(), |count| {
                count.help("Run N nodes, named n0, n1, … [default: n1 to n5, as in Maelstrom]")
            })
            .mut_arg(Key::Nodes.name(), |names| {
                names.help("Run nodes with these names instead of n1 to n5")
            })
            .mut_arg(Key::MaelstromTiming.name(), allow_false)
            .mut_arg(Key::RecoveryFixed.name(), allow_false)
    })
}

/// Lets a `switch` that `maelstrom test` turns on be turned off, as in `--recovery-fixed=false`. The
/// command that reproduces a run of `maelstrom suite` needs that.
fn allow_false(switch: Arg) -> Arg {
    switch
        .num_args(0..=1)
        .require_equals(true)
        .value_name("BOOL")
}

/// The ignored Maelstrom flags that were passed on the command line.
#[derive(Clone, Debug, Default)]
pub(crate) struct MaelstromFlags {
    /// One warning per flag.
    pub warnings: Vec<String>,
}

impl Args for MaelstromFlags {
    fn augment_args(command: Command) -> Command {
        command.args(IGNORED_FLAGS.map(|(name, action, _)| {
            let long = name.trim_start_matches('-');
            Arg::new(name).long(long).action(action).hide(true)
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        MaelstromFlags::augment_args(command)
    }
}

impl FromArgMatches for MaelstromFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<MaelstromFlags, Error> {
        let warnings = IGNORED_FLAGS
            .iter()
            .filter(|(name, ..)| matches.value_source(name) == Some(ValueSource::CommandLine))
            .map(|(name, _, reason)| format!("{name} is ignored: {reason}"))
            .collect();
        Ok(MaelstromFlags { warnings })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = MaelstromFlags::from_arg_matches(matches)?;
        Ok(())
    }
}
