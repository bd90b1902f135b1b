//! Finds the options in which a test differs from its counterpart in a baseline.
//!
//! Every option is a condition of the test unless it is listed in [`FREE`]. A new option is
//! therefore compared without any change here.

use std::fmt;

use itertools::Itertools as _;
use serde_json::{Value, json};
use swelkie_checkers::availability::Availability;
use swelkie_protocol::text::short;
use swelkie_spec::{Concurrency, Faults, Key, RunSpec, TopologyChoice};
use swelkie_store::paths::relative_to_current_dir;

use crate::portable::portable_here;

/// The options that may differ, besides those that only choose what is printed or kept.
const FREE: &[Key] = &[
    // The program under test, and how it is started.
    Key::Bin,
    Key::Builtin,
    Key::Server,
    Key::Args,
    Key::Env,
    Key::Cwd,
    Key::Wrap,
    // How the result is judged.
    Key::Assert,
    Key::Checker,
    Key::Model,
    Key::CheckerTimeout,
    Key::RunToEnd,
    Key::ShutdownTimeout,
    Key::NoMessages,
    // Limits choose the kind of recovery. Another kind changes only some of the figures.
    Key::RecoveryFixed,
    Key::RecoveryFrequent,
    // Runs are paired by their seed.
    Key::Seed,
];

/// The conditions of a test in the baseline and now, each as a map from an option to its value.
pub(super) struct Conditions {
    old: Value,
    new: Value,
    /// `true` if the baseline had another kind of recovery.
    pub has_other_recovery: bool,
}

/// An option whose value differs. An option that is not set is `null`.
#[derive(Debug)]
pub(super) struct Difference {
    key: Key,
    old: Value,
    new: Value,
}

impl Conditions {
    pub(super) fn new(old: &RunSpec, new: &RunSpec) -> Conditions {
        Conditions {
            old: normalize(old),
            new: normalize(new),
            has_other_recovery: old.recovery().kind != new.recovery().kind,
        }
    }

    /// Iterates over the differences, starting with the most basic option.
    pub(super) fn differences(&self) -> impl Iterator<Item = Difference> {
        let all = Key::ALL.iter().map(|&key| Difference {
            key,
            old: self.old[key.name()].clone(),
            new: self.new[key.name()].clone(),
        });
        all.filter(|difference| difference.old != difference.new)
    }
}

/// Returns the options of `spec` that a baseline records. Users commit that file, so it leaves out
/// what may be private, such as variables, arguments and the directories of programs.
pub(super) fn recorded(spec: &RunSpec) -> RunSpec {
    // These tell the kind of recovery, and which of several tests had the same program.
    const KEPT: [Key; 5] = [
        Key::RecoveryFixed,
        Key::RecoveryFrequent,
        Key::Bin,
        Key::Builtin,
        Key::Server,
    ];

    let mut spec = portable_here(spec);
    spec.make_recovery_explicit();
    for &key in FREE.iter().filter(|key| !KEPT.contains(key)) {
        spec.unset(key);
    }
    for program in spec.bin.iter_mut().chain(&mut spec.server).flatten() {
        program.path = program.path.file_name().unwrap_or_default().into();
    }
    shorten_paths(&mut spec);
    spec
}

/// Replaces the path of the initial data and of the client by one that is the same in any checkout.
/// That is the path from the current directory or, for anything outside it, only the last name.
fn shorten_paths(spec: &mut RunSpec) {
    let initial_data = spec.initial_data.iter_mut().flatten();
    for path in initial_data
        .map(|data| &mut data.path)
        .chain(&mut spec.client)
    {
        // `data`, `./data/` and a link to it are the same directory.
        if let Ok(canonical) = path.canonicalize() {
            *path = relative_to_current_dir(&canonical).to_owned();
        }
        if path.is_absolute() {
            *path = path.file_name().unwrap_or_default().into();
        }
    }
}

/// Returns the conditions of `spec` in a form that does not depend on how they were written.
fn normalize(spec: &RunSpec) -> Value {
    let mut spec = portable_here(spec);
    for &key in FREE {
        spec.unset(key);
    }
    shorten_paths(&mut spec);

    // A required share of operations is a limit, but `majority` adds a fault.
    let has_majority = spec.availability().contains(&Availability::Majority);
    spec.availability = has_majority.then(|| vec![Availability::Majority]);

    // Spell out the defaults, as a stored run does for some of them.
    spec.workload = Some(spec.workload().to_owned());
    spec.set_nodes(spec.nodes());
    spec.time_limit = Some(spec.time_limit());
    spec.rate = Some(spec.rate());
    spec.concurrency = Some(Concurrency::Clients(spec.clients()));
    spec.topology = spec.topology();
    spec.client_latency = Some(spec.client_latency());
    spec.nemesis_interval = Some(spec.nemesis_interval());
    spec.recovery = Some(spec.recovery().timeout);

    // A fault schedule overrides `--latency`, and a stored run has the latency that was in effect.
    let network = match &spec.faults {
        Some(Faults::Schedule(schedule)) => schedule.document().network.as_ref(),
        _ => None,
    };
    let scheduled_latency = network.and_then(|network| network.latency);
    spec.set_latency(scheduled_latency.unwrap_or(spec.latency()));

    if let Some(TopologyChoice::Json(text)) = &mut spec.topology
        && let Ok(neighbors) = serde_json::from_str::<Value>(text)
    {
        *text = neighbors.to_string();
    }
    spec.drop_unused(|_| true);

    let mut options = json!(spec);
    if let Value::Object(options) = &mut options {
        options.retain(|_, value| *value != json!(false) && *value != json!([]));
    }
    options
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let Difference { key, old, new } = self;
        let (old, new) = (describe(old), describe(new));
        // Two long values can have the same description.
        if old == new {
            return write!(f, "{key} has other contents than in the baseline");
        }
        write!(f, "{key} is {new}, but was {old} in the baseline")
    }
}

fn describe(value: &Value) -> String {
    match value {
        Value::Null => "not set".to_owned(),
        Value::Bool(_) | Value::Object(_) => "set".to_owned(),
        Value::Number(number) => number.to_string(),
        Value::String(text) => short(text),
        Value::Array(items) => short(items.iter().map(describe).join(",")),
    }
}
