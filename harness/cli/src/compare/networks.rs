//! The flags of `swelkie compare` that take a list, as in `--loss 0%,20%`. Each combination of their
//! values is a *network*, on which every contender runs.

use std::ffi::OsString;

use anyhow::Result;
use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{ArgMatches, Args, Command, FromArgMatches};
use itertools::Itertools as _;
use swelkie::RunSpec;
use swelkie::suite::Setting;
use swelkie_spec::Key;

use crate::error::usage_error;
use crate::flags::validate;
use crate::value_list::{self, ValueList};

/// The options that take a list.
const KEYS: [Key; 5] = [
    Key::NodeCount,
    Key::Topology,
    Key::Latency,
    Key::Loss,
    Key::Rate,
];

/// The values of the [`KEYS`] that were given. It takes those flags over from
/// [`TestFlags`](crate::flags::TestFlags), and must follow them in the arguments.
#[derive(Clone, Debug)]
pub(super) struct NetworkFlags(Vec<(Key, Vec<OsString>)>);

impl Args for NetworkFlags {
    fn augment_args(mut command: Command) -> Command {
        for key in KEYS {
            let parser = OsStringValueParser::new().try_map(move |text| parse_list(key, text));
            command = command.mut_arg(key.name(), |flag| flag.value_parser(parser));
        }
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        NetworkFlags::augment_args(command)
    }
}

impl FromArgMatches for NetworkFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<NetworkFlags, clap::Error> {
        let given =
            KEYS.map(|key| Some((key, matches.get_one::<ValueList>(key.name())?.0.clone())));
        Ok(NetworkFlags(given.into_iter().flatten().collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = NetworkFlags::from_arg_matches(matches)?;
        Ok(())
    }
}

fn parse_list(key: Key, text: OsString) -> Result<ValueList, String> {
    // A single value may be the name of a file, which need not be valid UTF-8.
    let ValueList(mut values) = value_list::split(Some(key), &text.to_string_lossy())?;
    if values.len() == 1 {
        values = vec![text];
    }

    let values = values.into_iter().map(|value| validate(key, value));
    let values = values.try_collect().map_err(|error| error.to_string())?;
    Ok(ValueList(values))
}

impl NetworkFlags {
    /// Iterates over the options that have several values.
    pub(super) fn lists(&self) -> impl Iterator<Item = &(Key, Vec<OsString>)> {
        self.0.iter().filter(|(_, values)| values.len() > 1)
    }

    /// Returns the number of networks.
    pub(super) fn count(&self) -> u64 {
        let lengths = self.lists().map(|(_, values)| values.len() as u64);
        lengths.fold(1, u64::saturating_mul)
    }

    /// Returns the conditions of each network that tell it from the others, and `spec` with all its
    /// conditions. Without lists, there is one network.
    pub(super) fn apply(
        &self,
        spec: &RunSpec,
    ) -> impl Iterator<Item = Result<(Vec<Setting>, RunSpec)>> {
        let choices = self.0.iter().map(|(_, values)| values);
        choices.multi_cartesian_product().map(|chosen| {
            let mut spec = spec.clone();
            let mut network = Vec::new();
            for ((key, values), value) in self.0.iter().zip(chosen) {
                spec.parse_option(*key, std::slice::from_ref(value))
                    .map_err(usage_error)?;
                network.extend((values.len() > 1).then(|| Setting {
                    parameter: key.name().to_owned(),
                    value: value.to_string_lossy().into_owned(),
                }));
            }
            Ok((network, spec))
        })
    }
}
