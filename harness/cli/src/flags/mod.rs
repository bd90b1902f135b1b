//! The flags that describe a test. They are generated from the options of a [`RunSpec`].

mod help;
mod misread;
mod repetition;
#[cfg(test)]
mod tests;

use std::ffi::{OsStr, OsString};
use std::time::Duration;

use clap::builder::{OsStringValueParser, PossibleValue, TypedValueParser};
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use swelkie::suite::Stress;
use swelkie::{Registry, RunSpec, names};
use swelkie_spec::parse::{self, ValueError};
use swelkie_spec::{Form, Key, Shorthand};

pub(crate) use help::{OUTPUT, SWEEPS, TARGET, hide_defaults, list_only};
pub(crate) use misread::{
    explain_unknown_argument, passed_to_nodes, reject_dashes, reject_split_lists, stray_word_help,
};
pub(crate) use repetition::overridden;

pub(crate) const STRESS_COUNT: &str = "stress-count";
pub(crate) const STRESS_DURATION: &str = "stress-duration";

/// The flags that `test`, `suite`, `compare` and `hunt` pass on to each run.
///
/// The id of each argument is its [name](Key::name).
#[derive(Clone, Debug, Default)]
pub(crate) struct TestFlags {
    pub spec: RunSpec,
    pub stress: Stress,
    /// The values of all `--builtin` flags. Only `compare` collects several. For the other
    /// commands, this has at most one value.
    pub builtins: Vec<String>,
}

impl Args for TestFlags {
    fn augment_args(mut command: Command) -> Command {
        for &key in Key::ALL {
            // The help lists flags in the order in which they are added. Add the two stress flags
            // before `--keep`, so that they come first in their section.
            if key == Key::Keep {
                command = command.args(stress_flags());
            }
            command = command.arg(flag(key));
        }
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        TestFlags::augment_args(command)
    }
}

impl FromArgMatches for TestFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<TestFlags, clap::Error> {
        let builtins = given_texts(matches, Key::Builtin);
        Ok(TestFlags {
            spec: parse_spec(matches, Key::ALL.iter().copied())?,
            stress: Stress {
                count: matches
                    .get_one::<usize>(STRESS_COUNT)
                    .map(|&count| count as u64),
                duration: matches.get_one::<Duration>(STRESS_DURATION).copied(),
            },
            builtins: builtins.iter().map(|text| to_name(text)).collect(),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = TestFlags::from_arg_matches(matches)?;
        Ok(())
    }
}

/// Parses the options with these `keys`, each of which the command must have as a [`flag`].
pub(crate) fn parse_spec(
    matches: &ArgMatches,
    keys: impl Iterator<Item = Key>,
) -> Result<RunSpec, clap::Error> {
    let mut spec = RunSpec::default();
    for key in keys {
        let texts = given_texts(matches, key);
        if !texts.is_empty() {
            spec.parse_option(key, &texts)
                .map_err(|error| clap::Error::raw(ErrorKind::ValueValidation, error))?;
        }
    }
    Ok(spec)
}

/// Returns the values of a flag. The result is empty if the flag was not given, or if the command has
/// replaced its parser, as `compare` does to take a list.
fn given_texts(matches: &ArgMatches, key: Key) -> Vec<OsString> {
    let texts = matches.try_get_many::<OsString>(key.name());
    texts.ok().flatten().unwrap_or_default().cloned().collect()
}

fn to_name(text: &OsStr) -> String {
    text.to_string_lossy().trim().to_owned()
}

/// Builds the command-line argument for the option `key`.
pub(crate) fn flag(key: Key) -> Arg {
    let plain = Arg::new(key.name()).value_parser(OptionParser(key));
    let flag = match key.form() {
        // Avoid `ArgAction::SetTrue`. It would set an absent switch to `false`, which would
        // override the value in a suite file.
        Form::Switch => plain
            .action(ArgAction::Set)
            .num_args(0)
            .default_missing_value("true"),
        Form::Single | Form::Choice(_) | Form::Schedule => plain.action(ArgAction::Set),
        Form::List(Shorthand::Commas) => plain.action(ArgAction::Append).value_delimiter(','),
        Form::List(_) => plain.action(ArgAction::Append),
    };
    let flag = help::describe(flag, key);

    // Accept the nodes' arguments only after `--`. Most nodes ignore their arguments, so a stray
    // word, such as `pause` in `--nemesis kill pause`, would silently leave out a part of the test.
    if key == Key::Args {
        return flag.num_args(1..).last(true);
    }

    let flag = flag.long(key.name());
    match key {
        Key::Workload => flag.short('w'),
        // Maelstrom has these flags.
        Key::Nodes => flag
            .alias("node")
            .short_alias('n')
            .conflicts_with(Key::NodeCount.name()),
        Key::NodesFile => flag.hide(true).conflicts_with(Key::NodeCount.name()),
        _ => flag,
    }
}

fn stress_flags() -> [Arg; 2] {
    let count = Arg::new(STRESS_COUNT)
        .long(STRESS_COUNT)
        .value_name("N")
        .value_parser(parse::count)
        .help("Run with N different seeds, and keep going if a run fails");
    let duration = Arg::new(STRESS_DURATION)
        .long(STRESS_DURATION)
        .value_name("TIME")
        .value_parser(parse::positive_seconds)
        .help(
            "Keep trying new seeds for this long, even if a run fails; a bare number means seconds",
        )
        .hide_short_help(true);
    [count, duration].map(|flag| flag.help_heading(SWEEPS).allow_negative_numbers(true))
}

/// Returns the parser of a workload's name, for commands that take no other options of a test.
pub(crate) fn workload_parser() -> impl TypedValueParser<Value = String> {
    OptionParser(Key::Workload).map(|text| to_name(&text))
}

/// Makes the `--builtin` flag of `command`, if it has one, accept the nodes of `registry`.
///
/// The flags are derived without access to a registry, so this step must follow.
pub(crate) fn accept_nodes(command: Command, registry: &Registry) -> Command {
    command.mut_args(|flag| {
        if flag.get_id() == Key::Builtin.name() {
            flag.value_parser(NodeParser(registry.clone()))
        } else {
            flag
        }
    })
}

/// Validates the spec of a node, like [`OptionParser`] does for other values.
#[derive(Clone)]
struct NodeParser(Registry);

impl TypedValueParser for NodeParser {
    type Value = OsString;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        text: &OsStr,
    ) -> Result<OsString, clap::Error> {
        let registry = self.0.clone();
        OptionParser(Key::Builtin)
            .try_map(move |text| registry.resolve(&to_name(&text)).map(|_| text))
            .parse_ref(command, argument, text)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let entries = self.0.entries();
        Some(Box::new(entries.map(|entry| {
            PossibleValue::new(entry.name).help(entry.summary)
        })))
    }
}

/// Validates one value of an option, so that clap reports an error along with the flag.
#[derive(Clone)]
struct OptionParser(Key);

/// Returns `text` if it is a valid value of the option `key`.
pub(crate) fn validate(key: Key, text: OsString) -> Result<OsString, ValueError> {
    RunSpec::default().parse_option(key, std::slice::from_ref(&text))?;
    names::check(key, &text.to_string_lossy())?;
    Ok(text)
}

impl TypedValueParser for OptionParser {
    type Value = OsString;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        text: &OsStr,
    ) -> Result<OsString, clap::Error> {
        let key = self.0;
        OsStringValueParser::new()
            .try_map(move |text| validate(key, text))
            .parse_ref(command, argument, text)
    }

    /// Returns the values for help and completions. Validation does not use them.
    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        if let Form::Choice(words) = self.0.form() {
            return Some(Box::new(words.into_iter().map(PossibleValue::new)));
        }
        let known = names::known(self.0);
        if known.is_empty() {
            return None;
        }
        let values = known.into_iter();
        Some(Box::new(values.map(|known| {
            PossibleValue::new(known.name).help(known.summary)
        })))
    }
}
