//! What scripts for the reference's `test` say beside the flags that are here too. None of
//! it is shown in the help.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches};

/// Flags that mean nothing here, whether they have a value, and why not.
const IDLE: [(&str, bool, &str); 7] = [
    ("--username", true, LOCAL),
    ("--password", true, LOCAL),
    ("--ssh-private-key", true, LOCAL),
    ("--strict-host-key-checking", false, LOCAL),
    ("--no-ssh", false, LOCAL),
    ("--leave-db-running", false, "no node outlives its run"),
    ("--logging-json", false, "results are JSON anyway"),
];

const LOCAL: &str = "nodes are processes on this machine";

/// The flags of this kind that were given.
#[derive(Clone, Debug, Default)]
pub struct Carried {
    /// What is ignored, as a sentence each.
    pub ignored: Vec<String>,
}

impl Args for Carried {
    fn augment_args(command: Command) -> Command {
        let hidden = |name: &'static str| {
            let long = name.trim_start_matches('-');
            Arg::new(name).long(long).hide(true)
        };
        let idle = IDLE.map(|(name, valued, _)| match valued {
            true => hidden(name).action(ArgAction::Append),
            false => hidden(name).action(ArgAction::SetTrue),
        });
        command.args(idle)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Carried::augment_args(command)
    }
}

impl FromArgMatches for Carried {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Carried, Error> {
        let given =
            |name| matches.value_source(name) == Some(clap::parser::ValueSource::CommandLine);
        let ignored = IDLE.iter().filter(|(name, ..)| given(name));
        Ok(Carried {
            ignored: ignored
                .map(|(name, _, why)| format!("{name} is ignored: {why}"))
                .collect(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        *self = Carried::from_arg_matches(matches)?;
        Ok(())
    }
}
