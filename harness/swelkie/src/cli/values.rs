//! What stands behind a flag: text in, value or complaint out.
//!
//! A complaint says what was expected; clap puts the flag and the text before it.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use swelkie_checkers::transactions::{Model, Unknown};
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_protocol::units::{Unit, UnitError, parse_duration};
use swelkie_protocol::{Priority, Sensitivity};
use swelkie_workloads::topology::{self, Shape};

use crate::input::InputFile;
use crate::options::{Concurrency, TopologyChoice};

/// More would not fit a run: names, links and descriptors are per node.
const MOST_NODES: usize = 100_000;

/// A span of time; a bare number means seconds.
pub fn seconds(text: &str) -> Result<Duration, UnitError> {
    parse_duration(text, Some(Unit::Seconds))
}

/// A span of time above zero; a bare number means seconds.
pub fn positive_seconds(text: &str) -> Result<Duration, String> {
    match seconds(text) {
        Ok(span) if span.is_zero() => Err("expected a duration above zero".to_owned()),
        Ok(span) => Ok(span),
        Err(error) => Err(error.to_string()),
    }
}

/// A span of time; a bare number means milliseconds.
pub fn millis(text: &str) -> Result<Duration, UnitError> {
    parse_duration(text, Some(Unit::Millis))
}

/// `5ms`, `5ms exponential`; a bare number means milliseconds.
pub fn latency(text: &str) -> Result<Latency, UnitError> {
    Latency::parse(text, Some(Unit::Millis))
}

/// Operations per second, or `max`.
pub fn rate(text: &str) -> Result<Rate, String> {
    if text == "max" {
        return Ok(Rate::Max);
    }
    let rate = text
        .parse()
        .ok()
        .filter(|rate: &f64| rate.is_finite() && *rate >= 0.0);
    rate.map(Rate::PerSecond).ok_or_else(|| {
        "expected operations per second, such as 10 or 0.5, 0 for final reads alone, or `max` for as fast as it goes".to_owned()
    })
}

/// `10` clients in all, or `2n`: two per node.
pub fn concurrency(text: &str) -> Result<Concurrency, String> {
    let (digits, per_node) = match text.strip_suffix('n') {
        Some(digits) => (digits, true),
        None => (text, false),
    };
    let count = whole(digits).filter(|count| (1..=1_000_000).contains(count));
    match (count, per_node) {
        (Some(count), true) => Ok(Concurrency::PerNode(count)),
        (Some(count), false) => Ok(Concurrency::Clients(count)),
        (None, _) => Err(
            "expected a number of clients from 1, such as 10, or `2n` for two per node".to_owned(),
        ),
    }
}

/// A node's name, out of several: `n1, n2`.
pub fn name(text: &str) -> Result<String, String> {
    match whole(text) {
        Some(count) => Err(format!(
            "expected names; for {count} nodes write --node-count {count}"
        )),
        None => Ok(text.trim().to_owned()),
    }
}

/// How many nodes.
pub fn node_count(text: &str) -> Result<usize, String> {
    whole(text)
        .filter(|count| (1..=MOST_NODES).contains(count))
        .ok_or_else(|| format!("expected a number of nodes from 1 to {MOST_NODES}"))
}

/// A number from 1.
pub fn count(text: &str) -> Result<usize, String> {
    whole(text)
        .filter(|&count| count > 0)
        .ok_or_else(|| "expected a whole number from 1".to_owned())
}

/// A number from 1 that counts nodes or groups of them.
pub fn size(text: &str) -> Result<u32, String> {
    let size = count(text)?;
    u32::try_from(size).map_err(|_| format!("expected at most {}", u32::MAX))
}

/// How urgent a message is.
pub fn priority(text: &str) -> Result<Priority, String> {
    let known = || "expected urgent, normal or bulk".to_owned();
    Priority::parse(text.trim()).ok_or_else(known)
}

/// How far a message may travel.
pub fn sensitivity(text: &str) -> Result<Sensitivity, String> {
    let known =
        || "expected team, department, everyone, or the number of a level from 1 to 255".to_owned();
    Sensitivity::parse(text.trim()).ok_or_else(known)
}

/// A consistency model of transactions.
pub fn model(text: &str) -> Result<ModelName, Unknown> {
    match text.trim() {
        "linearizable" => Ok(ModelName::Linearizable),
        name => Model::named(name).map(ModelName::Transactional),
    }
}

/// An entry of `--consistency-models`.
#[derive(Clone, Copy, Debug)]
pub enum ModelName {
    /// The model that `lin-kv` always checks.
    Linearizable,
    /// An isolation level.
    Transactional(Model),
}

/// Returns the isolation levels among `names`.
///
/// # Errors
/// Returns an error if `linearizable` is requested of a workload that does not check it.
pub fn isolation_levels(names: &[ModelName], workload: &str) -> Result<Vec<Model>, String> {
    let level = |name: &ModelName| match *name {
        ModelName::Transactional(model) => Some(Ok(model)),
        ModelName::Linearizable if workload == "lin-kv" => None,
        ModelName::Linearizable => Some(Err(format!(
            "--consistency-models linearizable applies to lin-kv, not to {workload}\n\
             help: the equivalent for transactions is strict-serializable"
        ))),
    };
    names.iter().filter_map(level).collect()
}

/// A seed.
pub fn seed(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| {
        format!(
            "expected a whole number from 0 to {}, as a run prints it",
            u64::MAX
        )
    })
}

/// The parameter of a Pareto distribution.
pub fn alpha(text: &str) -> Result<f64, String> {
    let alpha = text
        .parse()
        .ok()
        .filter(|alpha: &f64| alpha.is_finite() && *alpha > 1.0);
    alpha.ok_or_else(|| {
        "expected a tail index above 1, such as 2.5 (at 1 and below there is no mean)".to_owned()
    })
}

/// A shape by name, or the path of a JSON file.
pub fn topology(text: &str) -> Result<TopologyChoice, String> {
    if text == "-" || topology::is_file(text) {
        return Ok(TopologyChoice::File(InputFile::shared(text)));
    }
    let shape = text.parse::<Shape>().map(TopologyChoice::Shape);
    shape.map_err(|error| format!("{error}; a path ending in .json is a file of your own"))
}

/// `KEY=VALUE`
pub fn variable(text: OsString) -> Result<(OsString, OsString), String> {
    match split(&text) {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => Err("expected KEY=VALUE, such as RUST_LOG=debug".to_owned()),
    }
}

/// A program, for every node or for one of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// The node, of `n0=./old`.
    pub node: Option<String>,
    /// The program.
    pub path: PathBuf,
}

/// `./node`, or `n0=./old` for one node alone. A file called `n0=x` is `./n0=x`.
pub fn program(text: OsString) -> Result<Program, String> {
    let named = split(&text).filter(|(node, _)| !node.as_bytes().contains(&b'/'));
    let (node, path) = match named {
        Some((node, path)) => (Some(node.to_string_lossy().into_owned()), path),
        None => (None, text.as_os_str()),
    };
    if path.is_empty() || node.as_deref() == Some("") {
        return Err("expected the path of a program, or NODE=PATH for one node alone".to_owned());
    }
    let path = PathBuf::from(path);
    Ok(Program { node, path })
}

/// Splits at the first `=`.
fn split(text: &OsStr) -> Option<(&OsStr, &OsStr)> {
    let bytes = text.as_bytes();
    let at = bytes.iter().position(|&byte| byte == b'=')?;
    Some((
        OsStr::from_bytes(&bytes[..at]),
        OsStr::from_bytes(&bytes[at + 1..]),
    ))
}

/// A command as one would type it: `strace -f -o 'a file'`.
pub fn words(text: OsString) -> Result<Vec<OsString>, String> {
    let words = shlex::bytes::split(text.as_bytes()).filter(|words| !words.is_empty());
    let words = words
        .ok_or("expected a command as in a shell, with its quotes closed, such as 'strace -f'")?;
    Ok(words.into_iter().map(OsString::from_vec).collect())
}

fn whole(text: &str) -> Option<usize> {
    let digits = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| digits)
}

/// A word of a list that help and completions show, checked by a function whose
/// complaint knows better than "not one of these".
#[derive(Clone)]
pub struct Word {
    /// The words and what they mean.
    pub known: fn() -> Vec<(&'static str, &'static str)>,
    /// What is wrong with a word.
    pub check: fn(&str) -> Result<(), String>,
}

impl TypedValueParser for Word {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<String, clap::Error> {
        let check = self.check;
        let checked = StringValueParser::new().try_map(move |word| {
            let word = word.trim().to_owned();
            check(&word).map(|()| word)
        });
        checked.parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let known = (self.known)().into_iter();
        Some(Box::new(known.map(|(word, meaning)| {
            PossibleValue::new(word).help(meaning)
        })))
    }
}
