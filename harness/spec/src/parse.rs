//! Parsers for the values of options.
//!
//! An error states only what was expected, because the caller shows the option and the value.

use std::error::Error;
use std::ffi::{OsStr, OsString};
use std::ops::Range;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use swelkie_checkers::transactions::Model;
use swelkie_engine::Rate;
use swelkie_faults::FaultKind;
use swelkie_network::LatencyShape;
use swelkie_protocol::text::hint;
use swelkie_protocol::units::{Unit, parse_duration};
use swelkie_protocol::{Priority, Sensitivity};
use swelkie_workloads::topology::{self, Shape};

use crate::input::InputFile;
use crate::values::{
    Concurrency, LatencyDistribution, ModelName, NodeList, NodePath, Role, TopologyChoice, Variable,
};

/// The reason why a value was rejected.
pub type ValueError = Box<dyn Error + Send + Sync>;

type Result<T> = std::result::Result<T, ValueError>;

/// The maximum number of nodes. The protocol tells each node the names of all nodes, so memory and
/// time grow with the square of this number. At the limit, a simulation needs about 1 GB.
pub const MAX_NODES: usize = 10_000;
/// The maximum number of nodes that a stored run can have. Such a run can be opened, but planning
/// refuses to repeat it with more than [`MAX_NODES`].
const MAX_STORED_NODES: usize = 100_000;
/// The maximum number of clients. A larger number is almost certainly a typo.
const MAX_CLIENTS: usize = 1_000_000;
/// The maximum number of parallel jobs, each of which has a thread.
pub const MAX_JOBS: usize = 4096;
/// The valid start dates, which are the years 1971 to 2199, in seconds since 1970. This range
/// leaves room for clock faults in a signed 64-bit count of nanoseconds.
const DATES: Range<u64> = 31_536_000..7_258_118_400;

/// Parses a duration. A bare number means seconds.
///
/// # Errors
/// Returns an error if `text` is not a duration.
pub fn seconds(text: &str) -> Result<Duration> {
    Ok(parse_duration(text, Some(Unit::Seconds))?)
}

/// Parses a positive duration. A bare number means seconds.
///
/// # Errors
/// Returns an error if `text` is not a duration, or is zero.
pub fn positive_seconds(text: &str) -> Result<Duration> {
    checked(seconds(text)?, check_positive_duration)
}

/// Parses a duration. A bare number means milliseconds.
///
/// # Errors
/// Returns an error if `text` is not a duration.
pub fn millis(text: &str) -> Result<Duration> {
    Ok(parse_duration(text, Some(Unit::Millis))?)
}

/// Parses a positive integer.
///
/// # Errors
/// Returns an error if `text` is not a decimal number, or is zero.
pub fn count(text: &str) -> Result<usize> {
    checked(digits(text).unwrap_or(0), check_positive)
}

/// Parses a number of parallel jobs.
///
/// # Errors
/// Returns an error if `text` is not a positive integer, or is above the limit.
pub fn jobs(text: &str) -> Result<usize> {
    let jobs = count(text)?;
    require(jobs <= MAX_JOBS, &format!("at most {MAX_JOBS} jobs"))?;
    Ok(jobs)
}

/// Parses a seed.
///
/// # Errors
/// Returns an error if `text` is not an unsigned 64-bit integer.
pub fn seed(text: &str) -> Result<u64> {
    text.parse()
        .map_err(|_| format!("expected an integer from 0 to {}", u64::MAX).into())
}

/// Parses the name of a consistency model.
///
/// # Errors
/// Returns an error if no model has this name.
pub fn model(text: &str) -> Result<ModelName> {
    match text.trim() {
        "linearizable" => Ok(ModelName::Linearizable),
        name => Ok(ModelName::Transactional(Model::from_name(name)?)),
    }
}

/// Parses the name of a kind of fault.
///
/// # Errors
/// Returns an error if no kind has this name.
pub fn fault_kind(text: &str) -> Result<FaultKind> {
    let name = text.trim();
    FaultKind::parse(name).ok_or_else(|| {
        let names = FaultKind::ALL.map(FaultKind::name);
        let hint = hint(name, names);
        let expected = names.join(", ");
        format!("unknown fault kind{hint} (expected one of: {expected})").into()
    })
}

// Treat a malformed number as 0, so that it gets the same error as a number that is out of range.

pub(crate) fn node_count(text: &str) -> Result<usize> {
    match digits(text).unwrap_or(0) {
        count @ 1..=MAX_STORED_NODES => Ok(count),
        count => checked(count, check_node_count),
    }
}

/// Parses the size of a group of nodes or teams.
pub(crate) fn group_size(text: &str) -> Result<u32> {
    u32::try_from(count(text)?).map_err(|_| format!("expected at most {}", u32::MAX).into())
}

/// Parses a number of operations per second, or `max`.
pub(crate) fn rate(text: &str) -> Result<Rate> {
    if text == "max" {
        return Ok(Rate::Max);
    }
    let rate = Rate::PerSecond(text.parse().unwrap_or(f64::NAN));
    checked(rate, check_rate)
}

/// Parses a total number of clients, such as `10`, or a number per node, such as `2n`.
pub(crate) fn concurrency(text: &str) -> Result<Concurrency> {
    let concurrency = match text.strip_suffix('n') {
        Some(per_node) => Concurrency::PerNode(digits(per_node).unwrap_or(0)),
        None => Concurrency::Clients(digits(text).unwrap_or(0)),
    };
    checked(concurrency, check_concurrency)
}

/// Parses a date in UTC, with or without a time of day.
pub(crate) fn date(text: &str) -> Result<SystemTime> {
    let date = humantime::parse_rfc3339_weak(text)
        .or_else(|_| humantime::parse_rfc3339(&format!("{text}T00:00:00Z")))
        .map_err(|_| "expected a UTC date such as 2038-01-19 or 2038-01-19T03:14:00Z")?;
    checked(date, check_date)
}

pub(crate) fn priority(text: &str) -> Result<Priority> {
    Priority::parse(text.trim()).ok_or_else(|| "expected urgent, normal or bulk".into())
}

pub(crate) fn sensitivity(text: &str) -> Result<Sensitivity> {
    Sensitivity::parse(text.trim())
        .ok_or_else(|| "expected team, department, everyone, or a level from 1 to 255".into())
}

/// Parses a distribution such as `normal`, `normal(sd=20ms)` or `normal sd=20ms`.
pub(crate) fn distribution(text: &str) -> Result<LatencyDistribution> {
    let shape = LatencyShape::parse(text, Duration::ZERO, Some(Unit::Millis))?;
    let has_parameters = text.contains('=');
    Ok(match shape {
        LatencyShape::Normal { .. } if !has_parameters => LatencyDistribution::Normal,
        LatencyShape::LogNormal { .. } if !has_parameters => LatencyDistribution::LogNormal,
        shape => LatencyDistribution::Exact(shape),
    })
}

/// Parses the name of a shape, the path of a JSON file, or a JSON object.
pub(crate) fn topology(text: &str) -> Result<TopologyChoice> {
    if text.starts_with('{') && text.ends_with('}') {
        return Ok(TopologyChoice::Json(text.to_owned()));
    }
    if text == "-" || topology::is_file(text) {
        return Ok(TopologyChoice::File(InputFile::shared(text)));
    }
    match text.parse::<Shape>() {
        Ok(shape) => Ok(TopologyChoice::Shape(shape)),
        Err(error) => {
            Err(format!("{error}; for a custom topology, pass a path that ends in .json").into())
        }
    }
}

pub(crate) fn path(text: &OsStr) -> Result<PathBuf> {
    checked(PathBuf::from(text), check_path)
}

/// Reads a file with one node name per line.
pub(crate) fn node_list(path: &OsStr) -> Result<NodeList> {
    let file = InputFile::shared(path);
    let names = file
        .text()
        .map_err(|error| format!("{error}; expected a file with one node name per line"))?
        .lines()
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect();
    Ok(NodeList { file, names })
}

/// Parses an environment variable, written as `NAME=VALUE` or `NAME`.
pub(crate) fn variable(text: &OsStr) -> Result<Variable> {
    let variable = match split_assignment(text) {
        Some((name, value)) => Variable::new(name, value),
        None => Variable {
            name: text.to_owned(),
            value: None,
        },
    };
    checked(variable, check_variable)
}

/// Parses `PATH` or `NODES=PATH`. A file named `n0=x` must be written as `./n0=x`.
pub(crate) fn node_path(text: &OsStr) -> Result<NodePath> {
    let node_path = match split_assignment(text) {
        Some((nodes, path)) if !nodes.as_bytes().contains(&b'/') => NodePath {
            nodes: split_names(nodes),
            path: path.into(),
        },
        _ => NodePath::new(text),
    };
    checked(node_path, check_node_path)
}

/// Parses `NAME=NODE,NODE`.
pub(crate) fn role(text: &OsStr) -> Result<Role> {
    let (name, nodes) = split_assignment(text).unwrap_or_default();
    let role = Role {
        name: name.to_string_lossy().trim().to_owned(),
        nodes: split_names(nodes),
    };
    checked(role, check_role)
}

fn split_names(text: &OsStr) -> Vec<String> {
    let text = text.to_string_lossy();
    text.split(',').map(|name| name.trim().to_owned()).collect()
}

/// Splits a command into words as a shell does, such as `strace -f -o 'a file'`.
pub(crate) fn shell_words(text: &OsStr) -> Result<Vec<OsString>> {
    let words = shlex::bytes::split(text.as_bytes()).unwrap_or_default();
    let words = words.into_iter().map(OsString::from_vec).collect();
    checked(words, check_shell_words)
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

/// Parses a number that has no sign.
fn digits(text: &str) -> Option<usize> {
    if !text.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    text.parse().ok()
}

// The range checks are separate from the parsers, because they also apply to values set in code.

fn checked<T>(value: T, check: fn(&T) -> Result<()>) -> Result<T> {
    check(&value)?;
    Ok(value)
}

fn require(condition: bool, expected: &str) -> Result<()> {
    if condition {
        Ok(())
    } else {
        Err(format!("expected {expected}").into())
    }
}

pub(crate) fn check_duration(duration: &Duration) -> Result<()> {
    let fits_in_nanoseconds = u64::try_from(duration.as_nanos()).is_ok();
    require(fits_in_nanoseconds, "at most 584 years")
}

pub(crate) fn check_positive_duration(duration: &Duration) -> Result<()> {
    require(!duration.is_zero(), "a positive duration")?;
    check_duration(duration)
}

pub(crate) fn check_date(date: &SystemTime) -> Result<()> {
    let since_epoch = date.duration_since(SystemTime::UNIX_EPOCH);
    let is_in_range = since_epoch.is_ok_and(|elapsed| DATES.contains(&elapsed.as_secs()));
    require(is_in_range, "a date in the years 1971 to 2199")
}

pub(crate) fn check_positive<T: Default + PartialOrd>(number: &T) -> Result<()> {
    require(*number > T::default(), "a positive integer")
}

pub(crate) fn check_size(bytes: &u64) -> Result<()> {
    require((1..u64::MAX).contains(bytes), "a size from 1B to 16EiB")
}

pub(crate) fn check_node_count(count: &usize) -> Result<()> {
    let expected = format!("a number of nodes from 1 to {MAX_NODES}");
    require((1..=MAX_NODES).contains(count), &expected)
}

pub(crate) fn check_rate(rate: &Rate) -> Result<()> {
    let Rate::PerSecond(rate) = rate else {
        return Ok(());
    };
    require(
        rate.is_finite() && *rate >= 0.0,
        "operations per second, such as 10 or 0.5 (0 for only final reads), or `max` for no limit",
    )
}

pub(crate) fn check_concurrency(concurrency: &Concurrency) -> Result<()> {
    let (Concurrency::Clients(count) | Concurrency::PerNode(count)) = concurrency;
    require(
        *count <= MAX_CLIENTS,
        &format!("at most {MAX_CLIENTS} clients"),
    )?;
    require(
        *count > 0,
        "a positive number of clients, such as 10, or `2n` for two per node",
    )
}

fn check_alpha(alpha: &f64) -> Result<()> {
    require(
        alpha.is_finite() && *alpha > 1.0,
        "a tail index greater than 1, such as 2.5 (otherwise the mean is infinite)",
    )
}

pub(crate) fn check_shape(shape: &LatencyShape) -> Result<()> {
    match shape {
        LatencyShape::Constant | LatencyShape::Uniform | LatencyShape::Exponential => Ok(()),
        LatencyShape::Normal { sd } | LatencyShape::LogNormal { sd } => check_duration(sd),
        LatencyShape::Pareto { alpha } => check_alpha(alpha),
    }
}

pub(crate) fn check_fraction(fraction: f64) -> Result<()> {
    require((0.0..=1.0).contains(&fraction), "a fraction from 0 to 1")
}

pub(crate) fn check_path<P: AsRef<OsStr>>(path: &P) -> Result<()> {
    require(!path.as_ref().is_empty(), "a path")
}

pub(crate) fn check_variable(Variable { name, .. }: &Variable) -> Result<()> {
    let is_valid = !name.is_empty() && !name.as_bytes().contains(&b'=');
    require(is_valid, "NAME=VALUE or NAME, such as RUST_LOG=debug")
}

pub(crate) fn check_node_path(NodePath { nodes, path }: &NodePath) -> Result<()> {
    require(
        !path.as_os_str().is_empty() && !nodes.iter().any(String::is_empty),
        "a path, or NODES=PATH for some nodes",
    )
}

pub(crate) fn check_role(Role { name, nodes }: &Role) -> Result<()> {
    require(
        !name.is_empty() && !nodes.is_empty() && !nodes.iter().any(String::is_empty),
        "a name and its nodes, such as web=n1,n2",
    )
}

pub(crate) fn check_shell_words<W: AsRef<[OsString]>>(words: &W) -> Result<()> {
    require(
        !words.as_ref().is_empty(),
        "a shell command with balanced quotes, such as 'strace -f'",
    )
}
