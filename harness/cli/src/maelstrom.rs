//! Support for scripts that were written for Maelstrom: its name, and its flags that have no effect
//! in Swelkie. Those flags are accepted, but hidden from the help.

use std::ffi::OsStr;
use std::path::Path;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches};

/// The ignored flags, as `(flag, takes a value, reason why it is ignored)`.
const IGNORED_FLAGS: [(&str, bool, &str); 7] = [
    ("--username", true, LOCAL),
    ("--password", true, LOCAL),
    ("--ssh-private-key", true, LOCAL),
    ("--strict-host-key-checking", false, LOCAL),
    ("--no-ssh", false, LOCAL),
    ("--leave-db-running", false, "nodes never outlive a run"),
    ("--logging-json", false, "results are always stored as JSON"),
];

const LOCAL: &str = "nodes run as local processes";

/// Returns `true` if the binary was invoked as `maelstrom`, for example through a symlink.
pub(super) fn is_alias(program: &OsStr) -> bool {
    Path::new(program).ends_with("maelstrom")
}

/// The ignored Maelstrom flags that were passed on the command line.
#[derive(Clone, Debug, Default)]
pub(crate) struct MaelstromFlags {
    /// One warning per flag.
    pub warnings: Vec<String>,
}

impl Args for MaelstromFlags {
    fn augment_args(command: Command) -> Command {
        let hidden = |name: &'static str| {
            let long = name.trim_start_matches('-');
            Arg::new(name).long(long).hide(true)
        };
        let flags = IGNORED_FLAGS.map(|(name, takes_value, _)| match takes_value {
            true => hidden(name).action(ArgAction::Append),
            false => hidden(name).action(ArgAction::SetTrue),
        });
        command.args(flags)
    }

    fn augment_args_for_update(command: Command) -> Command {
        MaelstromFlags::augment_args(command)
    }
}

impl FromArgMatches for MaelstromFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<MaelstromFlags, Error> {
        let is_given =
            |name| matches.value_source(name) == Some(clap::parser::ValueSource::CommandLine);
        let ignored = IGNORED_FLAGS.iter().filter(|(name, ..)| is_given(name));
        Ok(MaelstromFlags {
            warnings: ignored
                .map(|(name, _, reason)| format!("{name} is ignored: {reason}"))
                .collect(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = MaelstromFlags::from_arg_matches(matches)?;
        Ok(())
    }
}
