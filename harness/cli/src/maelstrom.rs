//! Support for scripts that were written for Maelstrom: its name, and its flags that have no effect
//! in Swelkie. Those flags are accepted, but hidden from the help.

use std::ffi::OsStr;

use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches};
use swelkie::internal::is_maelstrom_alias;
use swelkie_spec::Key;

/// A flag of Maelstrom that has no effect.
struct IgnoredFlag {
    /// The name, including the leading dashes.
    name: &'static str,
    action: ArgAction,
    /// The reason why the flag has no effect.
    reason: &'static str,
}

impl IgnoredFlag {
    const fn with_value(name: &'static str, reason: &'static str) -> IgnoredFlag {
        IgnoredFlag {
            name,
            action: ArgAction::Append,
            reason,
        }
    }

    const fn switch(name: &'static str, reason: &'static str) -> IgnoredFlag {
        IgnoredFlag {
            name,
            action: ArgAction::SetTrue,
            reason,
        }
    }

    fn to_arg(&self) -> Arg {
        Arg::new(self.name)
            .long(self.name.trim_start_matches('-'))
            .action(self.action.clone())
            .hide(true)
    }
}

const IGNORED_FLAGS: &[IgnoredFlag] = &[
    IgnoredFlag::with_value("--username", LOCAL),
    IgnoredFlag::with_value("--password", LOCAL),
    IgnoredFlag::with_value("--ssh-private-key", LOCAL),
    IgnoredFlag::switch("--strict-host-key-checking", LOCAL),
    IgnoredFlag::switch("--no-ssh", LOCAL),
    IgnoredFlag::switch("--leave-db-running", "nodes never outlive a run"),
    IgnoredFlag::switch("--logging-json", "results are always stored as JSON"),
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
        command.args(IGNORED_FLAGS.iter().map(IgnoredFlag::to_arg))
    }

    fn augment_args_for_update(command: Command) -> Command {
        MaelstromFlags::augment_args(command)
    }
}

impl FromArgMatches for MaelstromFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<MaelstromFlags, Error> {
        let warnings = IGNORED_FLAGS
            .iter()
            .filter(|flag| matches.value_source(flag.name) == Some(ValueSource::CommandLine))
            .map(|flag| format!("{} is ignored: {}", flag.name, flag.reason))
            .collect();
        Ok(MaelstromFlags { warnings })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = MaelstromFlags::from_arg_matches(matches)?;
        Ok(())
    }
}
