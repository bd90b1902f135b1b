//! The [`Syntax`] of each kind of option value.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::time::Duration;

use swelkie_protocol::units::parse_size;

use super::setting::{ParseError, Shorthand, Syntax};
use crate::{lists, values};
use swelkie::InputFile;
use swelkie::options::{self, TopologyChoice};

/// Declares marker types that implement [`Syntax`].
///
/// Each entry has the form `Name: Value = |text| result`, optionally followed by `=> { … }` with
/// further items of the trait.
macro_rules! syntax {
    ($($name:ident: $value:ty = |$text:ident| $parse:expr $(=> { $($item:item)* })?;)*) => {$(
        #[derive(Clone, Debug)]
        pub(crate) struct $name;

        impl Syntax for $name {
            type Value = $value;

            fn parse($text: &OsStr) -> Result<$value, ParseError> {
                $parse.map_err(ParseError::from)
            }

            $($($item)*)?
        }
    )*};
}

syntax! {
    Text: String = |text| utf8(text).map(str::to_owned);
    Argument: OsString = |text| Ok::<_, ParseError>(text.to_owned());
    Path: PathBuf = |text| path(text);
    Count: usize = |text| values::count(utf8(text)?);
    GroupSize: u32 = |text| values::group_size(utf8(text)?);
    NodeCount: usize = |text| values::node_count(utf8(text)?);
    Seed: u64 = |text| values::seed(utf8(text)?);
    Bytes: u64 = |text| parse_size(utf8(text)?);
    Seconds: Duration = |text| values::seconds(utf8(text)?);
    PositiveSeconds: Duration = |text| values::positive_seconds(utf8(text)?);
    Millis: Duration = |text| values::millis(utf8(text)?);
    Date: std::time::SystemTime = |text| values::date(utf8(text)?);
    Latency: swelkie_network::Latency = |text| values::latency(utf8(text)?);
    Alpha: f64 = |text| values::alpha(utf8(text)?);
    Rate: swelkie_engine::Rate = |text| values::rate(utf8(text)?);
    Concurrency: options::Concurrency = |text| values::concurrency(utf8(text)?);
    Topology: TopologyChoice = |text| values::topology(utf8(text)?);
    Availability: swelkie_checkers::availability::Availability =
        |text| utf8(text)?.parse::<Self::Value>();
    Command: Vec<OsString> = |text| values::shell_words(text.to_owned());
    NodesFile: NodeList = |text| node_list(text);

    Program: values::Program = |text| values::program(text.to_owned()) => {
        const SHORTHAND: Option<Shorthand> = Some(Shorthand::Table);
    };
    Variable: (OsString, OsString) = |text| values::variable(text.to_owned()) => {
        const SHORTHAND: Option<Shorthand> = Some(Shorthand::Table);
    };
    NodeName: String = |text| values::node_name(utf8(text)?) => {
        const SHORTHAND: Option<Shorthand> = Some(Shorthand::Commas);
    };
    Priority: swelkie_protocol::Priority = |text| values::priority(utf8(text)?) => {
        const SHORTHAND: Option<Shorthand> = Some(Shorthand::Commas);
    };
    Sensitivity: swelkie_protocol::Sensitivity = |text| values::sensitivity(utf8(text)?) => {
        const SHORTHAND: Option<Shorthand> = Some(Shorthand::Commas);
    };
    Model: values::ModelName = |text| values::model(utf8(text)?) => {
        const SHORTHAND: Option<Shorthand> = Some(Shorthand::Commas);
    };

    Workload: String = |text| name(text, lists::check_workload) => {
        fn known_values() -> Vec<(&'static str, &'static str)> {
            lists::known_workloads()
        }
    };
    Builtin: String = |text| name(text, lists::check_node) => {
        fn known_values() -> Vec<(&'static str, &'static str)> {
            lists::known_nodes()
        }
    };
    Fault: String = |text| name(text, lists::check_fault) => {
        const SHORTHAND: Option<Shorthand> = Some(Shorthand::Commas);

        fn known_values() -> Vec<(&'static str, &'static str)> {
            lists::known_faults()
        }
    };
}

fn utf8(text: &OsStr) -> Result<&str, ParseError> {
    text.to_str().ok_or_else(|| "expected valid UTF-8".into())
}

fn path(text: &OsStr) -> Result<PathBuf, ParseError> {
    if text.is_empty() {
        return Err("expected a path".into());
    }
    Ok(text.into())
}

/// Trims a name and validates it with `check`.
fn name<E: Into<ParseError>>(
    text: &OsStr,
    check: fn(&str) -> Result<(), E>,
) -> Result<String, ParseError> {
    let name = utf8(text)?.trim();
    check(name).map_err(Into::into)?;
    Ok(name.to_owned())
}

/// A file with one node name per line.
#[derive(Clone, Debug)]
pub(crate) struct NodeList {
    pub file: InputFile,
    pub names: Vec<String>,
}

fn node_list(path: &OsStr) -> Result<NodeList, ParseError> {
    let file = InputFile::shared(path);
    let text = file
        .text()
        .map_err(|error| format!("{error}; expected a file with one node name per line"))?;
    let names = text.lines().map(str::trim).filter(|name| !name.is_empty());
    let names = names.map(str::to_owned).collect();
    Ok(NodeList { file, names })
}
