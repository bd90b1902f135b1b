//! Parsers for the values of flags.
//!
//! Error messages state only what was expected, because clap prefixes the flag and the value.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::builder::{PossibleValue, StringValueParser, TypedValueParser};
use swelkie_checkers::transactions::{Model, UnknownModel};
use swelkie_engine::Rate;
use swelkie_network::Latency;
use swelkie_protocol::units::{Unit, UnitError, parse_duration};
use swelkie_protocol::{Priority, Sensitivity};
use swelkie_workloads::topology::{self, Shape};

use swelkie::InputFile;
use swelkie::options::{Concurrency, TopologyChoice};

/// The maximum number of nodes. Each node needs a name, links and file descriptors.
const MAX_NODES: usize = 100_000;

/// Parses a duration. A bare number means seconds.
pub(crate) fn seconds(text: &str) -> Result<Duration, UnitError> {
    parse_duration(text, Some(Unit::Seconds))
}

/// Parses a positive duration. A bare number means seconds.
pub(crate) fn positive_seconds(text: &str) -> Result<Duration> {
    let duration = seconds(text)?;
    ensure!(!duration.is_zero(), "expected a positive duration");
    Ok(duration)
}

/// Parses a duration. A bare number means milliseconds.
pub(crate) fn millis(text: &str) -> Result<Duration, UnitError> {
    parse_duration(text, Some(Unit::Millis))
}

/// Parses a date in UTC, with or without a time of day.
pub(crate) fn date(text: &str) -> Result<SystemTime> {
    humantime::parse_rfc3339_weak(text)
        .or_else(|_| humantime::parse_rfc3339(&format!("{text}T00:00:00Z")))
        .ok()
        .context("expected a UTC date such as 2038-01-19 or 2038-01-19T03:14:00Z")
}

/// Parses a latency, such as `5ms` or `5ms exponential`. A bare number means milliseconds.
pub(crate) fn latency(text: &str) -> Result<Latency, UnitError> {
    Latency::parse(text, Some(Unit::Millis))
}

/// Parses a number of operations per second, or `max`.
pub(crate) fn rate(text: &str) -> Result<Rate> {
    if text == "max" {
        return Ok(Rate::Max);
    }
    let rate = text
        .parse()
        .ok()
        .filter(|rate: &f64| rate.is_finite() && *rate >= 0.0);
    rate.map(Rate::PerSecond).context(
        "expected operations per second, such as 10 or 0.5 (0 for only final reads), or `max` for no limit",
    )
}

/// Parses a total number of clients, such as `10`, or a number per node, such as `2n`.
pub(crate) fn concurrency(text: &str) -> Result<Concurrency> {
    let (digits, per_node) = match text.strip_suffix('n') {
        Some(digits) => (digits, true),
        None => (text, false),
    };
    let count = parse_digits(digits).filter(|count| (1..=1_000_000).contains(count));
    match (count, per_node) {
        (Some(count), true) => Ok(Concurrency::PerNode(count)),
        (Some(count), false) => Ok(Concurrency::Clients(count)),
        (None, _) => {
            bail!("expected a positive number of clients, such as 10, or `2n` for two per node")
        }
    }
}

/// Parses one node name of a comma-separated list. Rejects a number, which is likely a count.
pub(crate) fn node_name(text: &str) -> Result<String> {
    match parse_digits(text) {
        Some(count) => bail!("expected node names; for {count} nodes, use --node-count {count}"),
        None => Ok(text.trim().to_owned()),
    }
}

/// Parses a number of nodes.
pub(crate) fn node_count(text: &str) -> Result<usize> {
    parse_digits(text)
        .filter(|count| (1..=MAX_NODES).contains(count))
        .with_context(|| format!("expected a number of nodes from 1 to {MAX_NODES}"))
}

/// Parses a positive integer.
pub(crate) fn count(text: &str) -> Result<usize> {
    parse_digits(text)
        .filter(|&count| count > 0)
        .context("expected a positive integer")
}

/// Parses the size of a group of nodes or teams.
pub(crate) fn group_size(text: &str) -> Result<u32> {
    let size = count(text)?;
    u32::try_from(size).map_err(|_| anyhow!("expected at most {}", u32::MAX))
}

/// Parses the priority of a value.
pub(crate) fn priority(text: &str) -> Result<Priority> {
    Priority::parse(text.trim()).context("expected urgent, normal or bulk")
}

/// Parses the sensitivity of a value.
pub(crate) fn sensitivity(text: &str) -> Result<Sensitivity> {
    Sensitivity::parse(text.trim())
        .context("expected team, department, everyone, or a level from 1 to 255")
}

/// Parses the name of a consistency model.
pub(crate) fn model(text: &str) -> Result<ModelName, UnknownModel> {
    match text.trim() {
        "linearizable" => Ok(ModelName::Linearizable),
        name => Model::from_name(name).map(ModelName::Transactional),
    }
}

/// An entry of `--consistency-models`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ModelName {
    /// The model that `lin-kv` always checks.
    Linearizable,
    /// An isolation level.
    Transactional(Model),
}

/// Returns the isolation levels among `names`.
///
/// # Errors
/// Returns an error if `linearizable` is requested of a workload that does not check it.
pub(crate) fn isolation_levels(names: &[ModelName], workload: &str) -> Result<Vec<Model>> {
    let level = |name: &ModelName| match *name {
        ModelName::Transactional(model) => Some(Ok(model)),
        ModelName::Linearizable if workload == "lin-kv" => None,
        ModelName::Linearizable => Some(Err(anyhow!(
            "--consistency-models linearizable applies to lin-kv, not to {workload}\n\
             help: the equivalent for transactions is strict-serializable"
        ))),
    };
    names.iter().filter_map(level).collect()
}

/// Parses a seed.
pub(crate) fn seed(text: &str) -> Result<u64> {
    text.parse()
        .map_err(|_| anyhow!("expected an integer from 0 to {}", u64::MAX))
}

/// Parses the tail index of a Pareto distribution.
pub(crate) fn alpha(text: &str) -> Result<f64> {
    let alpha = text
        .parse()
        .ok()
        .filter(|alpha: &f64| alpha.is_finite() && *alpha > 1.0);
    alpha.context(
        "expected a tail index greater than 1, such as 2.5 (otherwise the mean is infinite)",
    )
}

/// Parses the name of a shape, or the path of a JSON file.
pub(crate) fn topology(text: &str) -> Result<TopologyChoice> {
    if text == "-" || topology::is_file(text) {
        return Ok(TopologyChoice::File(InputFile::shared(text)));
    }
    let shape = text.parse::<Shape>().map(TopologyChoice::Shape);
    shape.map_err(|error| anyhow!("{error}; for a custom topology, pass a path that ends in .json"))
}

/// Parses an environment variable, written as `KEY=VALUE`.
pub(crate) fn variable(text: OsString) -> Result<(OsString, OsString)> {
    match split_assignment(&text) {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        _ => bail!("expected KEY=VALUE, such as RUST_LOG=debug"),
    }
}

/// A value of `--bin`: the program of all nodes, or of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Program {
    /// The node, such as `n0` in `n0=./old`, or `None` for all nodes.
    pub node: Option<String>,
    /// The path of the program.
    pub path: PathBuf,
}

/// Parses `PATH` or `NODE=PATH`. A file named `n0=x` must be written as `./n0=x`.
pub(crate) fn program(text: OsString) -> Result<Program> {
    let named = split_assignment(&text).filter(|(node, _)| !node.as_bytes().contains(&b'/'));
    let (node, path) = match named {
        Some((node, path)) => (Some(node.to_string_lossy().into_owned()), path),
        None => (None, text.as_os_str()),
    };
    if path.is_empty() || node.as_deref() == Some("") {
        bail!("expected the path of a program, or NODE=PATH for a single node");
    }
    let path = PathBuf::from(path);
    Ok(Program { node, path })
}

/// Splits at the first `=`.
fn split_assignment(text: &OsStr) -> Option<(&OsStr, &OsStr)> {
    let bytes = text.as_bytes();
    let index = bytes.iter().position(|&byte| byte == b'=')?;
    Some((
        OsStr::from_bytes(&bytes[..index]),
        OsStr::from_bytes(&bytes[index + 1..]),
    ))
}

/// Splits a command into words as a shell does, such as `strace -f -o 'a file'`.
pub(crate) fn shell_words(text: OsString) -> Result<Vec<OsString>> {
    let words = shlex::bytes::split(text.as_bytes()).filter(|words| !words.is_empty());
    let words =
        words.context("expected a shell command with balanced quotes, such as 'strace -f'")?;
    Ok(words.into_iter().map(OsString::from_vec).collect())
}

fn parse_digits(text: &str) -> Option<usize> {
    let is_digits = text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_digits)
}

/// A clap parser for a name from a known list.
///
/// The list appears in help and completions. Validation is left to `check`, whose errors are more
/// helpful than clap's.
#[derive(Clone)]
pub(crate) struct NameParser {
    /// A function that returns the known names and their descriptions.
    pub known: fn() -> Vec<(&'static str, &'static str)>,
    /// A function that validates a name.
    pub check: fn(&str) -> Result<()>,
}

impl TypedValueParser for NameParser {
    type Value = String;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<String, clap::Error> {
        let check = self.check;
        let checked = StringValueParser::new().try_map(move |name| {
            let name = name.trim().to_owned();
            check(&name).map(|()| name)
        });
        checked.parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let known = (self.known)().into_iter();
        Some(Box::new(known.map(|(name, description)| {
            PossibleValue::new(name).help(description)
        })))
    }
}
