//! Writes the `swelkie test` command that reproduces a run.

use std::ffi::OsStr;

use clap::{Arg, Args as _, Command};
use serde_json::Value;
use swelkie_report::shell::quote;

use super::TestOptions;
use swelkie::options::Options;
use swelkie::suite::ReproduceCommand;

impl TestOptions {
    /// Returns a function from a seed to the command that runs these options with that seed.
    ///
    /// `program` is the name under which Swelkie was started.
    pub(crate) fn command(&self, program: &OsStr) -> ReproduceCommand {
        command(program, &self.to_json())
    }

    /// Like [`TestOptions::command`], but names the copies of the input files that a run with the
    /// `resolved` options stores.
    pub(crate) fn command_with_stored_inputs(
        &self,
        program: &OsStr,
        resolved: &Options,
    ) -> ReproduceCommand {
        let mut options = self.to_json();
        for input in resolved.stored_inputs() {
            options[input.option] = input.path.to_string_lossy().into();
        }
        command(program, &options)
    }

    /// Returns the options that are part of a reproduce command, keyed by their long names.
    fn to_json(&self) -> Value {
        serde_json::to_value(self).expect("options are booleans, strings and lists of strings")
    }
}

fn command(program: &OsStr, options: &Value) -> ReproduceCommand {
    let definition = TestOptions::augment_args(Command::new("test"));
    let mut flags = vec![quote(program), "test".to_owned()];
    for argument in definition.get_arguments() {
        if let Some(long) = argument.get_long() {
            flags.extend(words(argument, long, &options[long]).iter().map(quote));
        }
    }
    let mut node_arguments: Vec<String> = strings(&options["args"]).map(quote).collect();
    if !node_arguments.is_empty() {
        node_arguments.insert(0, "--".to_owned());
    }
    Box::new(move |seed| {
        let seed = [format!("--seed {seed}")];
        [&flags[..], &seed, &node_arguments].concat().join(" ")
    })
}

/// Returns the unquoted words that set one option to `value`.
fn words(argument: &Arg, long: &str, value: &Value) -> Vec<String> {
    let flag = match argument.get_short() {
        Some(short) => format!("-{short}"),
        None => format!("--{long}"),
    };
    if *value == Value::Bool(true) {
        return vec![flag];
    }
    let mut values: Vec<String> = strings(value).map(str::to_owned).collect();
    if let Some(delimiter) = argument.get_value_delimiter()
        && !values.is_empty()
    {
        values = vec![values.join(&delimiter.to_string())];
    }
    let with_flag = |value: String| match value.starts_with('-') {
        true => vec![format!("{flag}={value}")],
        false => vec![flag.clone(), value],
    };
    values.into_iter().flat_map(with_flag).collect()
}

/// Returns the strings in a value that is a string or an array.
fn strings(value: &Value) -> impl Iterator<Item = &str> {
    let items = value
        .as_array()
        .map_or(std::slice::from_ref(value), Vec::as_slice);
    items.iter().filter_map(Value::as_str)
}
