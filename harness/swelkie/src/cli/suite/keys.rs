//! The keys of a rung: the options of `swelkie test`, read by the very definition that
//! reads its command line, so that both mean the same and complain alike.
//!
//! ```text
//!   nemesis = ["partition", "kill"]  ─►  --nemesis=partition,kill  ─►  clap
//! ```
//!
//! What stands on a command line is kept in the same way, so that there is one way to put
//! options together and one way to write the command that repeats a run.

use std::error::Error as _;
use std::ffi::{OsStr, OsString};
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, Args as _, CommandFactory as _, FromArgMatches as _};
use swelkie_protocol::text::either;
use swelkie_protocol::text::mistake::Mistake;
use swelkie_protocol::text::toml::{
    DeString, DeTable, DeValue, Item, Spanned, scalar, unknown_key,
};
use swelkie_workloads::topology;

use super::rung::written;
use crate::cli::arguments::TestArguments;
use crate::cli::carried::IDLE;
use crate::cli::{Cli, values};
use crate::suite::file::{self, RUNG};

/// The key of the arguments for node programs, which have no name on the command line.
pub const ARGUMENTS: &str = "args";

/// Flags that are no keys, and what to write instead.
const FLAGS: [(&str, &str); 11] = [
    ("test-count", "write seeds = 20 for twenty runs"),
    ("dry-run", FLAG),
    ("json", FLAG),
    ("quiet", FLAG),
    ("junit", FLAG),
    ("ci", FLAG),
    ("jobs", FLAG),
    ("shrink", FLAG),
    ("log-net-send", MIXED),
    ("log-net-recv", MIXED),
    ("log-stderr", "it is kept in nodes/*.stderr.log"),
];
const FLAG: &str = "it is a flag of `swelkie suite`";
const MIXED: &str = "that of several runs would be mixed; messages.jsonl has it";

/// Keys whose values are paths if they look like one.
const PATHS: [&str; 5] = ["bin", "cwd", "faults", "topology", "store"];

/// The options of a test as keys.
pub struct OptionKeys {
    command: clap::Command,
    /// Where the suite file is: paths are relative to it.
    directory: PathBuf,
}

/// A key that was read.
#[derive(Clone, Debug)]
pub struct Setting {
    pub key: String,
    pub span: Range<usize>,
    /// What it comes to on the command line: a flag and its value, or a flag alone. Of
    /// node arguments the values alone.
    pub flags: Vec<(String, Option<OsString>)>,
}

impl Setting {
    /// An option of `swelkie test` with these values; a switch has none.
    pub fn new(argument: &Arg, values: Vec<OsString>, span: Range<usize>) -> Setting {
        let key = argument.get_long().unwrap_or(ARGUMENTS).to_owned();
        let flag = match argument.get_short() {
            Some(short) => format!("-{short}"),
            None => format!("--{key}"),
        };
        let values = match argument.get_value_delimiter() {
            Some(delimiter) if !values.is_empty() => {
                vec![values.join(OsStr::new(&delimiter.to_string()))]
            }
            _ => values,
        };
        let flags = match argument.get_action() {
            ArgAction::SetTrue => vec![(flag, None)],
            _ => values
                .into_iter()
                .map(|value| (flag.clone(), Some(value)))
                .collect(),
        };
        Setting { key, span, flags }
    }
}

impl OptionKeys {
    /// For a suite in this directory.
    pub fn new(directory: &Path) -> OptionKeys {
        let command = clap::Command::new("rung")
            .no_binary_name(true)
            .disable_help_flag(true);
        let mut command = TestArguments::augment_args(command);
        command.build();
        OptionKeys {
            command,
            directory: directory.to_owned(),
        }
    }

    /// The options that are keys.
    pub fn arguments(&self) -> impl Iterator<Item = (&str, &Arg)> {
        let key = |argument: &'_ Arg| {
            !argument.is_hide_set() && !is_flag(argument.get_long().unwrap_or(ARGUMENTS))
        };
        self.command
            .get_arguments()
            .filter(move |argument| key(argument))
            .map(|argument| (argument.get_long().unwrap_or(ARGUMENTS), argument))
    }

    /// An option with these values.
    ///
    /// # Panics
    /// If there is no such option.
    pub fn setting(&self, key: &str, values: Vec<OsString>) -> Setting {
        let known = self.arguments().find(|(name, _)| *name == key);
        let (_, argument) = known.expect("an option of `swelkie test`");
        Setting::new(argument, values, 0..0)
    }

    /// The options in the defaults of a suite that ships with the program.
    ///
    /// # Panics
    /// If something is wrong with it.
    pub fn defaults(&self, suite: &str) -> Vec<Setting> {
        let (file, mut mistakes) = (file::parse("", suite).0, Vec::new());
        let settings = self.read(&file.defaults.options, "", &mut mistakes);
        assert!(mistakes.is_empty(), "{mistakes:?}");
        settings
    }

    /// The options of a test that stand on the command line of any command.
    pub fn given(&self, command: &[OsString]) -> Vec<Setting> {
        let matches = Cli::command().get_matches_from(command);
        let Some((_, matches)) = matches.subcommand() else {
            return Vec::new();
        };
        let given = |argument: &&Arg| {
            let id = argument.get_id().as_str();
            let known = matches.try_contains_id(id).is_ok();
            let idle = IDLE.iter().any(|row| row.0 == id);
            known && !idle && matches.value_source(id) == Some(ValueSource::CommandLine)
        };
        let setting = |argument: &Arg| {
            let values = matches.get_raw(argument.get_id().as_str());
            let values = values.into_iter().flatten().map(OsStr::to_owned);
            Setting::new(argument, values.collect(), 0..0)
        };
        let arguments = self.command.get_arguments();
        arguments.filter(given).map(setting).collect()
    }

    /// Reads the keys of a table. What is wrong with them goes to `mistakes`.
    pub fn read(&self, table: &DeTable, place: &str, mistakes: &mut Vec<Mistake>) -> Vec<Setting> {
        let read = |(key, value): (&Spanned<DeString>, &Item)| {
            let read = self.setting_of(key, value, place);
            read.map_err(|mistake| mistakes.push(mistake)).ok()
        };
        table.iter().filter_map(read).collect()
    }

    fn setting_of(
        &self,
        key: &Spanned<DeString>,
        value: &Item,
        place: &str,
    ) -> Result<Setting, Mistake> {
        let name = key.get_ref();
        let known = self.arguments().find(|(known, _)| known == name);
        let (_, argument) = known.ok_or_else(|| self.unknown(key, place))?;
        let values = self.values(name, value, argument);
        let wrong = |expected: String| {
            Mistake::at(value.span(), format!("`{name}` cannot be this")).label(expected)
        };
        let mut setting = Setting::new(argument, values.map_err(wrong)?, value.span());
        if value.get_ref().as_bool() == Some(false) {
            setting.flags.clear();
        }
        // Alone, so that a complaint is about this key.
        match self.parse(&[&setting]) {
            Ok(_) => Ok(setting),
            Err(error) => Err(complaint(&error, &setting)),
        }
    }

    /// What clap makes of settings.
    pub fn parse(&self, settings: &[&Setting]) -> Result<TestArguments, clap::Error> {
        let words = written(settings, |flag, value| {
            let mut word = OsString::from(flag);
            word.push("=");
            word.push(value);
            vec![word]
        });
        let matches = self.command.clone().try_get_matches_from(words)?;
        TestArguments::from_arg_matches(&matches)
    }

    fn unknown(&self, key: &Spanned<DeString>, place: &str) -> Mistake {
        let name = key.get_ref();
        if let Some((_, instead)) = FLAGS.iter().find(|row| row.0 == name) {
            let title = format!("`{name}` is no key of a rung");
            return Mistake::at(key.span(), title).help(*instead);
        }
        let names = self.arguments().map(|(name, _)| name);
        let known: Vec<&str> = names.chain(RUNG.map(|row| row.0)).collect();
        unknown_key(key, place, &known).or_help(format!(
            "keys are the options that `swelkie test --help` shows, and {}",
            RUNG.map(|row| row.0).join(", ")
        ))
    }

    /// The values of a key as text; none for a switch.
    fn values(&self, key: &str, value: &Item, argument: &Arg) -> Result<Vec<OsString>, String> {
        let many = matches!(argument.get_action(), ArgAction::Append);
        let switch = matches!(argument.get_action(), ArgAction::SetTrue);
        let words: Option<Vec<String>> = match value.get_ref() {
            DeValue::Boolean(_) if switch => return Ok(Vec::new()),
            _ if switch => None,
            DeValue::Array(list) if many => list.iter().map(scalar).collect(),
            DeValue::Table(pairs) if matches!(key, "env" | "bin") => {
                let pair = |(name, value)| Some(format!("{name}={}", scalar(value)?));
                pairs.iter().map(pair).collect()
            }
            _ => scalar(value).map(|word| vec![word]),
        };
        let expected = || match (switch, many) {
            (true, _) => "expected true or false".to_owned(),
            (_, true) => format!("expected a value or a list: {}", value_name(argument)),
            _ => format!("expected one value: {}", value_name(argument)),
        };
        let words = words.ok_or_else(expected)?.into_iter();
        Ok(words.map(|word| self.rebased(key, word)).collect())
    }

    /// A path from the suite's directory as one from the current directory.
    fn rebased(&self, key: &str, word: String) -> OsString {
        let word = OsString::from(word);
        if !PATHS.contains(&key) {
            return word;
        }
        if key == "bin"
            && let Ok(program) = values::program(word.clone())
        {
            let path = self.path(key, &program.path);
            return match program.node {
                Some(node) => {
                    let mut word = OsString::from(node + "=");
                    word.push(path);
                    word
                }
                None => path.into_os_string(),
            };
        }
        self.path(key, Path::new(&word)).into_os_string()
    }

    fn path(&self, key: &str, path: &Path) -> PathBuf {
        let text = path.to_string_lossy();
        // A program without a slash is looked up in PATH; line and grid are shapes.
        let is_path = match key {
            "bin" => text.contains('/'),
            "topology" => topology::is_file(&text),
            "faults" => text != "-",
            _ => true,
        };
        if !is_path || path.is_absolute() || self.directory.as_os_str().is_empty() {
            return path.to_owned();
        }
        let parts = path.components().filter(|part| *part != Component::CurDir);
        let joined = self.directory.join(parts.collect::<PathBuf>());
        match joined.components().count() {
            // It must not become a bare name.
            1 => Path::new(".").join(joined),
            _ => joined,
        }
    }
}

/// What a suite sets has not the default of a test.
pub fn without_default(argument: Arg, suite: &str) -> Arg {
    let key = argument.get_long().unwrap_or_default();
    let set = suite.contains(&format!("\n{key} ="));
    match set && !argument.get_default_values().is_empty() {
        true => argument.hide_default_value(true),
        false => argument,
    }
}

/// Whether it says how runs are played or shown, and is no key.
pub fn is_flag(key: &str) -> bool {
    FLAGS.iter().any(|row| row.0 == key)
}

/// What stands for the value in the help.
pub fn value_name(argument: &Arg) -> String {
    let names = argument.get_value_names().unwrap_or_default();
    names
        .first()
        .map_or_else(|| "text".to_owned(), ToString::to_string)
}

/// What clap says about one key, at its place.
fn complaint(error: &clap::Error, setting: &Setting) -> Mistake {
    let value = match error.get(ContextKind::InvalidValue) {
        Some(ContextValue::String(value)) => format!("\"{value}\""),
        _ => "this".to_owned(),
    };
    let title = format!("`{}` cannot be {value}", setting.key);
    let mistake = Mistake::at(setting.span.clone(), title);
    let text = match (
        error.kind(),
        error.source(),
        error.get(ContextKind::ValidValue),
    ) {
        (ErrorKind::ValueValidation, Some(source), _) => source.to_string(),
        (_, _, Some(ContextValue::Strings(valid))) => {
            format!(
                "expected {}",
                either(valid.iter().map(String::as_str), "\"")
            )
        }
        _ => first_paragraph(error),
    };
    said(mistake, &text)
}

/// A complaint of several lines: the first beside the caret, the others below.
pub fn said(mistake: Mistake, text: &str) -> Mistake {
    let mut lines = text.lines().map(str::trim);
    let mistake = mistake.label(lines.next().unwrap_or_default());
    let rest: Vec<&str> = lines.filter(|line| !line.is_empty()).collect();
    match rest.is_empty() {
        true => mistake,
        false => mistake.help(rest.join("; ")),
    }
}

/// What clap says, without its advice on usage.
pub fn first_paragraph(error: &clap::Error) -> String {
    let text = error.to_string();
    let paragraph = text.split("\n\n").next().unwrap_or_default();
    let paragraph = paragraph.strip_prefix("error: ").unwrap_or(paragraph);
    paragraph.replace('\n', " ")
}
