//! What scripts for the reference's `test` say beside the flags that are here too. None of
//! it is shown in the help.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches};

use crate::input::InputFile;

/// Flags that mean nothing here, whether they have a value, and why not.
pub const IDLE: [(&str, bool, &str); 7] = [
    ("--username", true, LOCAL),
    ("--password", true, LOCAL),
    ("--ssh-private-key", true, LOCAL),
    ("--strict-host-key-checking", false, LOCAL),
    ("--no-ssh", false, LOCAL),
    ("--leave-db-running", false, "no node outlives its run"),
    ("--logging-json", false, "results are JSON anyway"),
];

const NODES_FILE: &str = "--nodes-file";
const LOCAL: &str = "nodes are processes on this machine";

/// The flags of this kind that were given.
#[derive(Clone, Debug, Default)]
pub struct Carried {
    /// The names in the `--nodes-file`.
    pub nodes: Vec<String>,
    /// The file itself.
    pub nodes_file: Option<InputFile>,
    /// What is ignored, as a sentence each.
    pub ignored: Vec<String>,
}

/// A file with one node name per line.
#[derive(Clone)]
struct NamesFile {
    file: InputFile,
    names: Vec<String>,
}

fn names(path: &str) -> Result<NamesFile, String> {
    let file = InputFile::shared(path);
    let text = file
        .text()
        .map_err(|error| format!("{error}; expected a file with a node's name on each line"))?;
    let names = text.lines().map(str::trim).filter(|name| !name.is_empty());
    let names = names.map(str::to_owned).collect();
    Ok(NamesFile { file, names })
}

impl Args for Carried {
    fn augment_args(command: Command) -> Command {
        let hidden = |name: &'static str| {
            let long = name.trim_start_matches('-');
            Arg::new(name).long(long).hide(true)
        };
        let nodes = hidden(NODES_FILE).value_name("FILE").value_parser(names);
        let idle = IDLE.map(|(name, valued, _)| match valued {
            true => hidden(name).action(ArgAction::Append),
            false => hidden(name).action(ArgAction::SetTrue),
        });
        command.arg(nodes.conflicts_with("node_count")).args(idle)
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
        let nodes = matches.get_one::<NamesFile>(NODES_FILE);
        Ok(Carried {
            nodes: nodes.map(|nodes| nodes.names.clone()).unwrap_or_default(),
            nodes_file: nodes.map(|nodes| nodes.file.clone()),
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
