//! The schedule file's vocabulary: which keys each table has, and what stands behind a key.
//!
//! One list for the reader, its messages and the JSON Schema, so that they cannot
//! drift apart.

use super::kinds::FaultKind;

/// What stands behind a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Value {
    /// `"5s"`
    Duration,
    /// `"25%"`
    Probability,
    /// `"1MB/s"`
    Rate,
    /// `"100ms"` or `"100ms exponential"`
    Latency,
    /// What a kind of fault is to be told: `"25%"`, `{ probability = "10%", delay = "50ms" }`
    Setting(FaultKind),
    /// `"majority"`, `"n0"` or `["n0", "left"]`
    Names,
    /// `["n0", "n1"]`, without words
    List,
    /// `["n0", ["n1", "n2"]]`
    Pair,
    /// `[["n0"], ["n1", "n2"]]`
    Sides,
    /// `{ n0 = ["n1"], n2 = ["n0"] }`
    Deaf,
    /// `true`
    Flag,
    /// Text.
    Text,
    /// The word for a kind of fault.
    Kind,
    /// `["partition", "kill"]`
    Kinds,
    /// `"one"` or `["one", "majority"]`: words for random choices
    Words,
    /// The links with a latency of their own.
    Links,
    /// A table of its own.
    Network,
    /// Names for lists of names.
    Groups,
    /// The faults.
    Faults,
    /// Seeded random faults.
    Random,
}

/// A key of a table.
#[derive(Clone, Copy, Debug)]
pub(super) struct TableKey {
    pub(super) name: &'static str,
    pub(super) value: Value,
    pub(super) required: bool,
    pub(super) doc: &'static str,
}

pub(super) const fn key(name: &'static str, value: Value, doc: &'static str) -> TableKey {
    TableKey {
        name,
        value,
        required: false,
        doc,
    }
}

pub(super) const fn required(name: &'static str, value: Value, doc: &'static str) -> TableKey {
    TableKey {
        name,
        value,
        required: true,
        doc,
    }
}

/// The tables of the file.
pub(super) const FILE: &[TableKey] = &[
    key(
        "network",
        Value::Network,
        "What the network is like all the time; overrides the command line.",
    ),
    key("groups", Value::Groups, "Names for lists of nodes."),
    key(
        "fault",
        Value::Faults,
        "The faults. Time zero is when operations begin.",
    ),
    key("random", Value::Random, "Faults drawn from the run's seed."),
];

/// The kinds that can be told how much as a key of their own: `loss = "1%"`.
pub(super) fn settings() -> impl Iterator<Item = FaultKind> {
    FaultKind::ALL
        .into_iter()
        .filter(|kind| !kind.keys().is_empty())
}

/// Those of links.
pub(super) fn link_settings() -> impl Iterator<Item = FaultKind> {
    settings().filter(|kind| !kind.on_processes())
}

/// Those of the whole network: what its latency is it says itself.
pub(super) fn network_settings() -> impl Iterator<Item = FaultKind> {
    link_settings().filter(|kind| !matches!(kind, FaultKind::Latency | FaultKind::Slow))
}

fn setting(kind: FaultKind) -> TableKey {
    key(kind.name(), Value::Setting(kind), kind.doc())
}

/// `[network]`
pub(super) fn network_keys() -> Vec<TableKey> {
    let latency = "Latency of every link without a client.";
    let client = "Latency of links with a client; none by default.";
    let mut keys = vec![
        key("latency", Value::Latency, latency),
        key("client-latency", Value::Latency, client),
    ];
    keys.extend(network_settings().map(setting));
    keys.push(key("link", Value::Links, "Links that differ."));
    keys
}

/// `[[network.link]]`
pub(super) fn link_keys() -> Vec<TableKey> {
    PLACES
        .iter()
        .copied()
        .chain(link_settings().map(setting))
        .collect()
}

/// `[random]`
pub(super) fn random_keys() -> Vec<TableKey> {
    RANDOM
        .iter()
        .copied()
        .chain(settings().map(setting))
        .collect()
}

const RANDOM: &[TableKey] = &[
    required(
        "kinds",
        Value::Kinds,
        "Which faults; each begins and ends on its own.",
    ),
    key(
        "interval",
        Value::Duration,
        "Mean time between a begin and an end, and an end and a begin; 10s by default.",
    ),
    key("at", Value::Duration, "When it starts; 0s by default."),
    key(
        "until",
        Value::Duration,
        "When it stops; the time limit by default.",
    ),
    key(
        "targets",
        Value::Words,
        "The words each fault draws its targets from.",
    ),
];

/// Words that stand for sets of endpoints wherever names may stand.
pub(super) const SETS: [&str; 3] = ["nodes", "services", "clients"];

/// The keys that say where a fault acts, of which one form is to be chosen.
pub(super) const PLACES: &[TableKey] = &[
    key(
        "targets",
        Value::Names,
        "Where: names, groups, or a word for a random choice.",
    ),
    key(
        "between",
        Value::Pair,
        "Where: the links between these and those, both ways.",
    ),
    key("from", Value::Names, "Where: the links from these."),
    key("to", Value::Names, "Where: the links to these."),
    key(
        "sides",
        Value::Sides,
        "Where: the links between different sides.",
    ),
    key(
        "deaf",
        Value::Deaf,
        "Where: for each receiver, the senders concerned.",
    ),
];

/// `[[fault]]`: the keys of a kind of fault.
pub(super) fn fault_keys(kind: FaultKind) -> Vec<TableKey> {
    let name = "Its name in reports; its kind and a number by default.";
    let at = "When it begins; time zero is when operations begin.";
    let lasts = "How long it lasts; until the final heal by default.";
    let every = "Begins again and again, so far apart, until the time limit.";
    let forever = "Not even the final heal starts the nodes; they are not judged.";
    let mut keys = vec![
        required("kind", Value::Kind, "What goes wrong."),
        key("name", Value::Text, name),
        required("at", Value::Duration, at),
    ];
    if !kind.is_over_at_once() {
        keys.push(key("for", Value::Duration, lasts));
    }
    keys.push(key("every", Value::Duration, every));
    if kind.takes_down() {
        keys.push(key("forever", Value::Flag, forever));
    }
    if kind == FaultKind::Kill {
        let power = "The power fails: the same as the kind `power`.";
        keys.push(key("power", Value::Flag, power));
    }
    let places = PLACES
        .iter()
        .filter(|key| kind.places().contains(&key.name));
    keys.extend(places.map(|&key| TableKey {
        required: kind.on_processes(),
        ..key
    }));
    keys.extend(kind.keys());
    keys
}

/// What people write for a key, and the key they mean.
pub(super) fn synonym(word: &str) -> Option<&'static str> {
    Some(match word {
        "duration" | "lasts" | "length" => "for",
        "start" | "time" | "when" | "begin" | "after" => "at",
        "end" | "stop" => "until",
        "node" | "nodes" | "target" | "on" => "targets",
        "period" | "repeat" => "every",
        "type" | "fault" | "f" | "action" => "kind",
        "kind" | "faults" => "kinds",
        "rate" | "chance" | "p" | "loss" | "duplicate" | "reorder" => "probability",
        "src" | "source" => "from",
        "dest" | "destination" | "dst" => "to",
        "by" | "amount" | "slow" | "latency" => "delay",
        "latency-dist" | "latency-sd" | "latency-alpha" => "latency",
        "links" => "link",
        "group" => "groups",
        "nemesis" => "random",
        "partitions" | "components" => "sides",
        "permanent" => "forever",
        _ => return None,
    })
}
