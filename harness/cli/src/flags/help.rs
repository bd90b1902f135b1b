//! Decides where and how `--help` lists each option of a run. The help text itself comes from
//! [`Key::help`].

use clap::Arg;
use swelkie::names;
use swelkie_spec::Key;

pub(crate) const TARGET: &str = "Node under test";
const NODES: &str = "Nodes";
const OPERATIONS: &str = "Operations";
const NETWORK: &str = "Network";
const FAULTS: &str = "Faults";
const VERDICT: &str = "Verdict";
pub(crate) const OUTPUT: &str = "Output";
pub(crate) const SWEEPS: &str = "Multiple runs";
const LIMITS: &str = "Limits";

/// The place of a flag in the help.
struct Help {
    heading: &'static str,
    /// `true` if `-h` lists the flag too.
    is_common: bool,
    /// The placeholder for the value. A switch has none.
    value_name: Option<&'static str>,
    /// `true` if the value is a number, or starts with one.
    is_numeric: bool,
}

impl Help {
    /// Lists a flag in both `-h` and `--help`.
    fn short(heading: &'static str) -> Help {
        Help {
            is_common: true,
            ..Help::long(heading)
        }
    }

    /// Lists a flag only in `--help`.
    fn long(heading: &'static str) -> Help {
        Help {
            heading,
            is_common: false,
            value_name: None,
            is_numeric: false,
        }
    }

    fn value(self, name: &'static str) -> Help {
        Help {
            value_name: Some(name),
            ..self
        }
    }

    fn number(self, name: &'static str) -> Help {
        Help {
            is_numeric: true,
            ..self.value(name)
        }
    }
}

/// Returns how `--help` presents an option: its section, whether `-h` lists it too (`short`) or
/// not (`long`), and the placeholder for its value.
fn help(key: Key) -> Help {
    match key {
        Key::Workload => Help::short(TARGET).value("NAME"),
        Key::Bin => Help::short(TARGET).value("PATH"),
        Key::Builtin => Help::short(TARGET).value("SPEC"),
        Key::Server => Help::long(TARGET).value("PATH"),
        Key::Sim => Help::short(TARGET),
        Key::Args => Help::short(TARGET).value("NODE ARGUMENTS"),
        Key::NodeCount => Help::short(NODES).number("N"),
        Key::Nodes => Help::long(NODES).value("A,B,…"),
        Key::NodesFile => Help::long(NODES).value("FILE"),
        Key::Role => Help::long(NODES).value("NAME=A,B,…"),
        Key::Frontends => Help::long(NODES).value("A,B,…"),
        Key::Env => Help::long(NODES).value("NAME[=VALUE]"),
        Key::Cwd => Help::long(NODES).value("DIR"),
        Key::InitialData => Help::long(NODES).value("DIR"),
        Key::Spares => Help::long(NODES).number("N"),
        Key::Home => Help::long(NODES),
        Key::Wrap => Help::long(NODES).value("COMMAND"),
        Key::InitTimeout => Help::long(NODES).number("TIME"),
        Key::ShutdownTimeout => Help::long(NODES).number("TIME"),
        Key::Restart => Help::long(NODES),
        Key::Wipe => Help::long(NODES),
        Key::TimeLimit => Help::short(OPERATIONS).number("TIME"),
        Key::Rate => Help::short(OPERATIONS).number("HZ"),
        Key::Concurrency => Help::short(OPERATIONS).number("CLIENTS"),
        Key::Client => Help::long(OPERATIONS).value("PROGRAM"),
        Key::StickyClients => Help::long(OPERATIONS),
        Key::RpcTimeout => Help::long(OPERATIONS).number("TIME"),
        Key::Topology => Help::short(OPERATIONS).value("SHAPE"),
        Key::KeyCount => Help::long(OPERATIONS).number("N"),
        Key::MaxWritesPerKey => Help::long(OPERATIONS).number("N"),
        Key::MaxTxnLength => Help::long(OPERATIONS).number("N"),
        Key::UniqueValues => Help::long(OPERATIONS),
        Key::NoCas => Help::long(OPERATIONS),
        Key::DrainOnly => Help::long(OPERATIONS),
        Key::Priorities => Help::long(OPERATIONS).value("WORDS"),
        Key::Sensitivities => Help::long(OPERATIONS).value("WORDS"),
        Key::TeamSize => Help::long(OPERATIONS).number("N"),
        Key::Branching => Help::long(OPERATIONS).number("N"),
        Key::Latency => Help::short(NETWORK).number("TIME"),
        Key::LatencyDist => Help::long(NETWORK).value("NAME"),
        Key::Loss => Help::long(NETWORK).number("SHARE"),
        Key::ClientLatency => Help::long(NETWORK).number("TIME"),
        Key::Fifo => Help::long(NETWORK),
        Key::MaelstromTiming => Help::long(NETWORK),
        Key::HostNetwork => Help::long(NETWORK),
        Key::Nemesis => Help::short(FAULTS).value("KINDS"),
        Key::NemesisInterval => Help::short(FAULTS).number("TIME"),
        Key::Faults => Help::short(FAULTS).value("FILE"),
        Key::Explore => Help::long(FAULTS),
        Key::DiskLatency => Help::long(FAULTS).number("TIME"),
        Key::StartDate => Help::long(FAULTS).value("DATE"),
        Key::Seed => Help::short(FAULTS).number("N"),
        Key::Availability => Help::long(VERDICT).number("FRACTION"),
        Key::Assert => Help::short(VERDICT).value("CONDITION"),
        Key::Checker | Key::Model => Help::long(VERDICT).value("PROGRAM"),
        Key::CheckerTimeout => Help::long(VERDICT).number("TIME"),
        Key::Strict => Help::long(VERDICT),
        Key::Duplicates => Help::long(VERDICT).value("RULE"),
        Key::NegativeBalances => Help::long(VERDICT).value("RULE"),
        Key::ConsistencyModels => Help::short(VERDICT).value("MODELS"),
        Key::Recovery => Help::long(VERDICT).number("TIME"),
        Key::Agreement => Help::long(VERDICT).number("TIME"),
        Key::RecoveryFixed => Help::long(VERDICT),
        Key::RecoveryFrequent => Help::long(VERDICT),
        Key::RunToEnd => Help::long(VERDICT),
        Key::Store => Help::long(OUTPUT).value("DIR"),
        Key::NoStore => Help::long(OUTPUT),
        Key::NoReport => Help::long(OUTPUT),
        Key::NoMessages => Help::long(OUTPUT),
        Key::Trace => Help::long(OUTPUT).value("FORMAT"),
        Key::LogStderr => Help::short(OUTPUT),
        Key::LogNetSend => Help::long(OUTPUT),
        Key::LogNetRecv => Help::long(OUTPUT),
        Key::Keep => Help::long(SWEEPS).value("RUNS"),
        Key::QueueLimit => Help::long(LIMITS).value("SIZE"),
        Key::StormLimit => Help::long(LIMITS).number("COPIES"),
        Key::LineLimit => Help::long(LIMITS).value("SIZE"),
        Key::JournalLimit => Help::long(LIMITS).value("SIZE"),
        Key::SpawnLimit => Help::long(LIMITS).number("N"),
    }
}

/// Adds the help of the option `key` to its `flag`.
pub(super) fn describe(flag: Arg, key: Key) -> Arg {
    let help = help(key);
    let text = match key {
        Key::Workload => format!("{}: {}", key.help(), names::workload_names()),
        _ => key.help().to_owned(),
    };
    let flag = flag
        .help(text)
        .help_heading(help.heading)
        .hide_short_help(!help.is_common);

    match help.value_name {
        Some(name) => flag
            .value_name(name)
            // List the possible values only for `--nemesis`. The help texts of the other options
            // list their values themselves, or point to `swelkie list`.
            .hide_possible_values(key != Key::Nemesis)
            // Let a negative number reach the value parser, whose error is clearer than clap's
            // "unexpected argument".
            .allow_negative_numbers(help.is_numeric),
        None => flag,
    }
}

/// Returns a function that removes `[default: …]` from the help of the options with these `keys`,
/// for a command that has other defaults.
pub(crate) fn hide_defaults(keys: Vec<Key>) -> impl Fn(Arg) -> Arg {
    move |flag| match keys.iter().find(|key| flag.get_id() == key.name()) {
        Some(key) => flag.help(key.description()),
        None => flag,
    }
}

/// Returns a function that hides the options of a run, except for those with these `keys`. They are
/// still accepted, and `swelkie test --help` describes them.
pub(crate) fn list_only(keys: &'static [Key]) -> impl Fn(Arg) -> Arg {
    move |flag| match Key::ALL.iter().find(|key| flag.get_id() == key.name()) {
        Some(key) if !keys.contains(key) => flag.hide(true),
        Some(Key::Nemesis) => flag.hide_possible_values(true),
        // Show the remaining options in `-h` too, because there are few of them.
        _ => flag.hide_short_help(false),
    }
}
