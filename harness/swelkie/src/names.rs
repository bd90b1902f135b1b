//! The names that options accept: workloads, built-in nodes and kinds of fault.
//!
//! A [`RunSpec`](crate::RunSpec) accepts any name, so that a stored run is readable even if its
//! node is unknown. Names are therefore checked while flags and suite files are parsed, when an
//! error can still point to the place where the name was written.

use itertools::Itertools as _;
use swelkie_faults::FaultKind;
use swelkie_nodes::registry as nodes;
use swelkie_spec::Key;
use swelkie_spec::parse::ValueError;
use swelkie_workloads::registry as workloads;

/// A value of an option, for help texts, completions and schemas.
#[derive(Clone, Copy, Debug)]
pub struct KnownName {
    /// The value.
    pub name: &'static str,
    /// A one-line description.
    pub summary: &'static str,
}

/// Returns the known values of an option. Most options have none.
#[must_use]
pub fn known(key: Key) -> Vec<KnownName> {
    match key {
        Key::Workload => workloads::WORKLOADS
            .iter()
            .map(|entry| KnownName {
                name: entry.name,
                summary: entry.summary,
            })
            .collect(),
        Key::Builtin => nodes::builtins()
            .map(|entry| KnownName {
                name: entry.name,
                summary: entry.summary,
            })
            .collect(),
        Key::Nemesis => FaultKind::ALL
            .into_iter()
            .map(|kind| KnownName {
                name: kind.name(),
                summary: kind.doc(),
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// Checks a value that the user wrote for the option `key`.
///
/// # Errors
/// Returns an error if a workload is unknown, or if a node's name is a number, which is probably
/// meant as a count. Only a [`Registry`](crate::Registry) can check the value of `builtin`.
pub fn check(key: Key, text: &str) -> Result<(), ValueError> {
    let name = text.trim();
    match key {
        Key::Workload if !workloads::WORKLOADS.iter().any(|entry| entry.name == name) => {
            let name = name.to_owned();
            Err(workloads::UnknownWorkload { name }.into())
        }
        Key::Nodes if !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_digit()) => {
            Err(format!("expected node names; for {name} nodes, use --node-count {name}").into())
        }
        _ => Ok(()),
    }
}

/// Returns the names of all workloads, separated by commas.
#[must_use]
pub fn workload_names() -> String {
    workloads::WORKLOADS
        .iter()
        .map(|entry| entry.name)
        .join(", ")
}

/// Returns the correct built-in nodes for `workload`.
pub(crate) fn example_nodes(workload: &str) -> Vec<&'static str> {
    let mut names: Vec<&str> = nodes::builtins()
        .filter(|entry| entry.workloads.contains(&workload))
        .filter(|entry| !entry.hidden && !entry.causes_storm)
        .map(|entry| entry.name)
        .collect();
    // List the simplest nodes first.
    names.sort_by_key(|name| !name.starts_with("flood"));
    names
}
