//! From settings, of a file or of the command line, to a rung that can be played and the
//! command that repeats its runs.

use std::ffi::{OsStr, OsString};

use crate::options::{Keep, Options};
use crate::plan::Plan;
use crate::suite::{Again, Rung, Seeds};
use swelkie_report::shell::quote;

use super::keys::{ARGUMENTS, OptionKeys, Setting, first_paragraph, is_flag};
use crate::cli::arguments::TestArguments;

/// Keys that say how runs are played or shown, not what a run is.
const NO_PART: [&str; 5] = [
    "seed",
    "keep",
    "stress-count",
    "stress-duration",
    "no-report",
];

/// Keys of which one takes the place of the other: a rung's `builtin` that of the
/// defaults' `bin`.
const INSTEAD: [(&str, &str); 3] = [
    ("bin", "builtin"),
    ("nodes", "node-count"),
    ("store", "no-store"),
];

impl OptionKeys {
    /// A rung with these options, played with the seeds that they ask for, and its plan. Of
    /// many runs the valid ones are not looked at.
    ///
    /// # Errors
    /// What is wrong with the options, as `swelkie test` says it.
    pub fn rung(
        &self,
        name: &str,
        settings: &[&Setting],
        program: &OsStr,
        seeds: impl FnOnce(&TestArguments) -> Seeds,
    ) -> Result<(Rung, Plan), String> {
        let test = self
            .parse(settings)
            .map_err(|error| first_paragraph(&error))?;
        let seeds = seeds(&test);
        let options = test.options(seeds.get(0).unwrap_or_default(), String::new());
        let mut options = options.map_err(|failure| failure.to_string())?;
        options.keep = test.sweeping.keep.map_or(Keep::Failed, Keep::from);
        let plan = options.plan().map_err(|error| error.to_string())?;
        let rung = Rung {
            seeds,
            again: reproduce(program, settings, &options),
            ..Rung::new(name, options)
        };
        Ok((rung, plan))
    }
}

/// The defaults with what is said instead.
pub fn merged<'s>(defaults: &'s [Setting], own: &'s [Setting]) -> Vec<&'s Setting> {
    let other = |key: &str| {
        let pair = INSTEAD
            .iter()
            .find(|(one, other)| *one == key || *other == key);
        pair.map(|&(one, other)| if one == key { other } else { one })
    };
    let replaced = |setting: &&Setting| {
        let key = setting.key.as_str();
        own.iter()
            .any(|own| own.key == key || Some(own.key.as_str()) == other(key))
    };
    let kept = defaults.iter().filter(|setting| !replaced(setting));
    let mut all: Vec<&Setting> = kept.chain(own).collect();
    // As one would write it: what, with what, then the rest.
    const FIRST: [&str; 4] = ["workload", "builtin", "bin", "sim"];
    let place = |setting: &&Setting| {
        let first = FIRST.iter().position(|key| *key == setting.key);
        first.unwrap_or(FIRST.len())
    };
    all.sort_by_key(place);
    all
}

/// The `swelkie test` that repeats a run with these options, by its seed.
pub fn again(program: &OsStr, settings: &[&Setting]) -> Again {
    let part = |setting: &&&Setting| {
        let key = setting.key.as_str();
        !NO_PART.contains(&key) && !is_flag(key)
    };
    let settings: Vec<&Setting> = settings.iter().filter(part).copied().collect();
    let mut words: Vec<OsString> = vec![program.to_owned(), "test".into()];
    words.extend(written(&settings, |flag, value| {
        match value.as_encoded_bytes() {
            [b'-', ..] => vec![OsString::from(format!(
                "{flag}={}",
                value.to_string_lossy()
            ))],
            _ => vec![flag.into(), value.to_owned()],
        }
    }));
    let split = words.iter().position(|word| word == "--");
    let rest = words.split_off(split.unwrap_or(words.len()));
    let quoted = |words: &[OsString]| -> String {
        let words: Vec<String> = words.iter().map(quote).collect();
        words.join(" ")
    };
    let (ours, rest) = (quoted(&words), quoted(&rest));
    Box::new(move |seed| format!("{ours} --seed {seed} {rest}").trim_end().to_owned())
}

/// Like [`again`], but names the stored copies of the input files.
pub fn reproduce(program: &OsStr, settings: &[&Setting], options: &Options) -> Again {
    let mut settings: Vec<Setting> = settings.iter().copied().cloned().collect();
    for input in options.stored_inputs() {
        if let Some(setting) = settings
            .iter_mut()
            .find(|setting| setting.key == input.option)
        {
            setting.flags = vec![(format!("--{}", input.option), Some(input.path.into()))];
        }
    }
    again(program, &Vec::from_iter(&settings))
}

/// Settings as words: flags, then node arguments behind `--`.
pub fn written(
    settings: &[&Setting],
    join: impl Fn(&str, &OsStr) -> Vec<OsString>,
) -> Vec<OsString> {
    let (arguments, options): (Vec<&Setting>, Vec<&Setting>) = settings
        .iter()
        .partition(|setting| setting.key == ARGUMENTS);
    let mut words = Vec::new();
    for (flag, value) in options.iter().flat_map(|setting| &setting.flags) {
        match value {
            Some(value) => words.extend(join(flag, value)),
            None => words.push(flag.into()),
        }
    }
    let arguments: Vec<OsString> = arguments
        .iter()
        .flat_map(|setting| &setting.flags)
        .filter_map(|(_, value)| value.clone())
        .collect();
    if !arguments.is_empty() {
        words.push("--".into());
        words.extend(arguments);
    }
    words
}
