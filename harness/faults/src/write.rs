//! Writes a resolved schedule as a file that replays it, with each fault's outcome as a comment.
//!
//! serde cannot emit comments, so each table is serialized as a document of its own and the
//! documents are concatenated.

use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroU64};

use serde::Serialize;
use swelkie_protocol::units::{ByteRate, HumanDuration, Percentage};

use super::describe::members;
use super::drift::Drift;
use super::format::{
    Document, DynamicGroupTable, FaultTable, LinkTable, NameList, NetworkTable, ReorderTable,
    Selector, SendersByReceiver, Sides, Spanned, TriggerTable,
};
use super::kinds::{FaultEffect, FaultKind, ProcessFault};
use super::links::between_nodes;
use super::names::SET_KEYWORDS;
use super::{
    Action, DynamicTargets, Event, Fault, Members, NetworkPlan, Participants, PermanentFault,
    Reactive, Reference, Schedule, Trigger, group_by_side,
};
use swelkie_network::{Endpoint, EndpointSet, LinkFault, Links};

/// Serializes a resolved schedule and its network conditions as a schedule file.
///
/// `header` becomes the leading comment, and typically gives the workload, seed and command.
/// `outcome` maps the index of a fault to a comment on its result, such as `dropped 312 messages`.
///
/// [`parse`](super::parse) and [`resolve`](super::resolve()) restore the same schedule and network
/// for any seed, given the same nodes and services and at least the same time limit.
#[must_use]
pub fn to_toml(
    schedule: &Schedule,
    network: &NetworkPlan,
    cluster: &Participants,
    header: &str,
    outcome: impl Fn(usize) -> Option<String>,
) -> String {
    let mut text = String::new();
    push_comment(&mut text, header);
    let (table, links) = network_table(network, cluster);
    if table != NetworkTable::default() {
        text.push('\n');
        text += &serialize_network(table);
    }
    for permanent in links {
        text.push('\n');
        push_comment(&mut text, &permanent.summary);
        text += &serialize_network(NetworkTable {
            link: vec![link_table(permanent, cluster).into()],
            ..NetworkTable::default()
        });
    }
    push_groups(&mut text, schedule);
    if schedule.faults.is_empty() {
        text += "\n# no faults\n";
    }
    for (number, fault) in schedule.faults.iter().enumerate() {
        text.push('\n');
        push_comment(&mut text, &fault.summary);
        if let Some(outcome) = outcome(number) {
            push_comment(&mut text, &outcome);
        }
        text += &serialize_fault(fault_table(fault, cluster));
    }
    text
}

/// Appends `lines` as a comment, escaping the characters that TOML forbids in comments.
fn push_comment(text: &mut String, lines: &str) {
    for line in lines.lines() {
        text.push('#');
        if !line.is_empty() {
            text.push(' ');
        }
        for c in line.chars() {
            if c.is_control() && c != '\t' {
                text.extend(c.escape_default());
            } else {
                text.push(c);
            }
        }
        text.push('\n');
    }
}

fn serialize(document: &Document) -> String {
    document.to_toml()
}

/// Serializes a value on one line, as in `{ type = "add_ok" }`.
pub(crate) fn inline(value: &impl Serialize) -> String {
    let mut text = String::new();
    let serializer = toml::ser::ValueSerializer::new(&mut text);
    (value.serialize(serializer)).expect("a schedule contains only types that TOML supports");
    text
}

/// Serializes a fault. Its patterns and triggers are inline tables, as a person would write them.
fn serialize_fault(mut table: FaultTable) -> String {
    let values = [
        ("match", table.pattern.take().as_ref().map(inline)),
        ("on", table.on.take().as_ref().map(inline)),
        ("until", table.until.take().as_ref().map(inline)),
    ];
    let lines = values.map(|(key, value)| value.map(|value| format!("{key} = {value}\n")));
    let mut text = serialize(&Document {
        fault: vec![table],
        ..Document::default()
    });
    // Keys must precede the subtable of a grudge.
    let end_of_keys = text.find("\n[fault.").unwrap_or(text.len());
    text.insert_str(
        end_of_keys,
        &lines.into_iter().flatten().collect::<String>(),
    );
    text
}

/// Appends the dynamic groups that the faults use. Other groups are already expanded.
fn push_groups(text: &mut String, schedule: &Schedule) {
    let mut groups = BTreeMap::new();
    for reference in (schedule.faults.iter()).flat_map(|fault| fault.reactive.references()) {
        if let Reference::LastSent { group, pattern } = reference {
            groups.insert(group, pattern);
        }
    }
    if !groups.is_empty() {
        text.push_str("\n[groups]\n");
    }
    for (name, pattern) in groups {
        let last_sent = pattern.clone();
        // Serializing a whole entry quotes the key where necessary.
        let entry = inline(&BTreeMap::from([(name, DynamicGroupTable { last_sent })]));
        text.push_str(entry[1..entry.len() - 1].trim());
        text.push('\n');
    }
}

fn serialize_network(table: NetworkTable) -> String {
    serialize(&Document {
        network: Some(table),
        ..Document::default()
    })
}

/// Returns the `[network]` table, and the remaining faults, which need a `[[network.link]]` each.
fn network_table<'a>(
    network: &'a NetworkPlan,
    cluster: &Participants,
) -> (NetworkTable, &'a [PermanentFault]) {
    let mut table = NetworkTable {
        latency: network.latency,
        client_latency: network.client_latency,
        ..NetworkTable::default()
    };
    let all_links = between_nodes(cluster);
    // The keys of `[network]` are applied first, in the order of their kinds. To preserve the order
    // of the faults, only a prefix that is sorted by kind can use those keys.
    let mut previous = None;
    let mut remaining = network.permanent.as_slice();
    while let [permanent, rest @ ..] = remaining {
        let kind = Some(FaultEffect::Link(permanent.fault.clone()).kind());
        if permanent.links != all_links || kind <= previous {
            break;
        }
        match permanent.fault {
            LinkFault::Loss(probability) => table.loss = Some(Percentage(probability)),
            LinkFault::Duplicate(probability) => table.duplicate = Some(Percentage(probability)),
            LinkFault::Reorder { probability, delay } => {
                let probability = Percentage(probability);
                table.reorder = Some(ReorderTable { probability, delay });
            }
            LinkFault::Bandwidth(rate) => table.bandwidth = Some(ByteRate(rate)),
            _ => break,
        }
        previous = kind;
        remaining = rest;
    }
    (table, remaining)
}

fn link_table(permanent: &PermanentFault, cluster: &Participants) -> LinkTable {
    let mut table = LinkTable::new(selector(&permanent.links, &permanent.fault, cluster));
    match permanent.fault {
        LinkFault::Loss(probability) => table.loss = Some(Percentage(probability)),
        LinkFault::Duplicate(probability) => table.duplicate = Some(Percentage(probability)),
        LinkFault::Reorder { probability, delay } => {
            let probability = Percentage(probability);
            table.reorder = Some(ReorderTable { probability, delay });
        }
        LinkFault::Latency(latency) => table.latency = Some(latency),
        LinkFault::Delay(delay) => table.slow = Some(delay),
        LinkFault::Bandwidth(rate) => table.bandwidth = Some(ByteRate(rate)),
        LinkFault::Partition | LinkFault::Hold => {
            unreachable!("partitions and holds are not permanent")
        }
    }
    table
}

fn fault_table(fault: &Fault, cluster: &Participants) -> FaultTable {
    let effect = fault.action.effect();
    let (selector, forever, wipe) = match &fault.action {
        Action::Link { links, fault } => (selector(links, fault, cluster), false, None),
        Action::Process {
            nodes,
            forever,
            wipe,
            ..
        } => {
            let selector = Selector {
                targets: Some(NameList::List(endpoint_names(nodes, cluster)).into()),
                ..Selector::default()
            };
            (selector, *forever, *wipe)
        }
    };
    let selector = match &fault.reactive.targets {
        Some(targets) => dynamic_selector(targets, cluster),
        None => selector,
    };
    let kind = match effect.kind() {
        FaultKind::Partition if selector.from.is_some() || selector.to.is_some() => {
            FaultKind::OneWay
        }
        kind => kind,
    };
    let mut table = FaultTable {
        name: Some(fault.name.clone().into()),
        duration: fault
            .duration
            .map(|duration| HumanDuration(duration).into()),
        forever: forever.then_some(true),
        wipe,
        ..FaultTable::with_selector(kind, fault.at, selector)
    };
    set_parameters(&mut table, effect);
    set_reactive_keys(&mut table, &fault.reactive, cluster);
    table
}

fn set_reactive_keys(table: &mut FaultTable, reactive: &Reactive, cluster: &Participants) {
    let trigger = |trigger| trigger_table(trigger, cluster).into();
    table.after = reactive.after.clone().map(Spanned::from);
    table.on = reactive.on.as_ref().map(trigger);
    table.until = reactive.until.as_ref().map(trigger);
    table.optional = reactive.optional.then_some(true);
    if let Some(filter) = &reactive.filter {
        table.pattern = Some(filter.pattern.clone());
        table.skip = (filter.skip > 0).then_some(filter.skip);
        table.count = filter.count.and_then(NonZeroU64::new);
    }
}

fn trigger_table(trigger: &Trigger, cluster: &Participants) -> TriggerTable {
    let names = |members| member_names(members, cluster);
    let times = NonZeroU32::new(trigger.times).filter(|times| times.get() > 1);
    let mut table = TriggerTable {
        from: trigger.from.as_ref().map(names),
        to: trigger.to.as_ref().map(names),
        skip: (trigger.skip > 0).then_some(trigger.skip),
        times: times.map(Spanned::from),
        within: trigger.within.map(|within| HumanDuration(within).into()),
        ..TriggerTable::default()
    };
    match &trigger.event {
        Event::Sent(pattern) => table.sent = Some(pattern.clone()),
        Event::Delivered(pattern) => table.delivered = Some(pattern.clone()),
        Event::Disk(point) => table.disk = Some(*point),
        Event::Log(pattern) => table.log = Some(pattern.as_str().to_owned().into()),
    }
    table
}

fn dynamic_selector(targets: &DynamicTargets, cluster: &Participants) -> Selector {
    let names = |members| member_names(members, cluster);
    let mut selector = Selector::default();
    match targets {
        DynamicTargets::Targets(targets) => selector.targets = Some(names(targets)),
        DynamicTargets::Between(a, b) => selector.between = Some(vec![names(a), names(b)].into()),
        DynamicTargets::FromTo(from, to) => {
            selector.from = from.as_ref().map(names);
            selector.to = to.as_ref().map(names);
        }
        DynamicTargets::Sides(sides) => {
            let sides: Sides = sides.iter().map(|side| names(side).to_list()).collect();
            selector.sides = Some(sides.into());
        }
    }
    selector
}

fn member_names(members: &Members, cluster: &Participants) -> Spanned<NameList> {
    let fixed = set_names(&members.fixed, cluster);
    match &members.dynamic[..] {
        [] => fixed,
        [only] if members.fixed.is_empty() => NameList::One(only.name().to_owned()).into(),
        dynamic => {
            let names = dynamic.iter().map(|name| name.name().to_owned().into());
            NameList::List(names.chain(fixed.to_list()).collect()).into()
        }
    }
}

fn set_parameters(table: &mut FaultTable, effect: FaultEffect) {
    use FaultEffect::{Link, Process};

    match effect {
        Link(LinkFault::Loss(probability) | LinkFault::Duplicate(probability)) => {
            table.probability = Some(Percentage(probability));
        }
        Link(LinkFault::Reorder { probability, delay }) => {
            table.probability = Some(Percentage(probability));
            table.delay = Some(delay);
        }
        Link(LinkFault::Latency(latency)) => table.latency = Some(latency),
        Link(LinkFault::Delay(delay)) => table.delay = Some(delay),
        Link(LinkFault::Bandwidth(rate)) => table.bandwidth = Some(ByteRate(rate)),
        Process(ProcessFault::Clock {
            ahead,
            behind,
            drift,
        }) => {
            table.ahead = (behind.is_zero() || !ahead.is_zero()).then_some(HumanDuration(ahead));
            table.behind = (!behind.is_zero()).then_some(HumanDuration(behind));
            table.drift = Some(Drift(drift));
        }
        Link(LinkFault::Partition | LinkFault::Hold) | Process(_) => {}
    }
}

/// Returns the selector that resolves to exactly `links` when it is used with `fault`.
fn selector(links: &Links, fault: &LinkFault, cluster: &Participants) -> Selector {
    let layout = cluster.layout();
    let names = |set| set_names(set, cluster);
    let is_partitioning = matches!(fault, LinkFault::Partition | LinkFault::Hold);
    let mut selector = Selector::default();
    match links {
        // All links between nodes are the default, but a partition is clearer with a selector.
        _ if *links == between_nodes(cluster) && *fault != LinkFault::Partition => {}
        Links::Between { from, to } => {
            selector.from = Some(names(from));
            selector.to = Some(names(to));
        }
        Links::Both(a, b) if !is_partitioning && *b == EndpointSet::nodes(layout) => {
            selector.targets = Some(names(a));
        }
        Links::Both(a, b)
        | Links::Incident {
            targets: a,
            peers: b,
        } => selector.between = Some(vec![names(a), names(b)].into()),
        Links::Sides(sides) => {
            let sides: Sides = group_by_side(sides)
                .iter()
                .map(|side| endpoint_names(side, cluster))
                .collect();
            if sides.len() < 2 {
                // A single side selects no links, and `sides` cannot express that.
                let empty = Spanned::from(NameList::List(Vec::new()));
                selector.between = Some(vec![empty; 2].into());
            } else {
                selector.sides = Some(sides.into());
            }
        }
        Links::Grudge(senders) => {
            let senders: SendersByReceiver = senders
                .iter()
                .enumerate()
                .filter(|(_, set)| **set != EndpointSet::empty(layout))
                .map(|(receiver, set)| (cluster.name(receiver).to_owned().into(), names(set)))
                .collect();
            selector.grudge = Some(senders.into());
        }
    }
    selector
}

fn endpoint_names(endpoints: &[usize], cluster: &Participants) -> Vec<Spanned<String>> {
    let names = endpoints.iter().map(|&endpoint| cluster.name(endpoint));
    names.map(|name| name.to_owned().into()).collect()
}

/// Lists the members of `set`. All nodes are abbreviated as `nodes`, unless that is ambiguous.
fn set_names(set: &EndpointSet, cluster: &Participants) -> Spanned<NameList> {
    let nodes = cluster.nodes.len();
    let has_all_nodes = nodes > 1 && (0..nodes).all(|node| set.contains(Endpoint(node as u32)));
    let mut names = members(set, cluster);
    if has_all_nodes
        && SET_KEYWORDS
            .iter()
            .all(|keyword| cluster.index_of(keyword).is_none())
    {
        if names.len() == nodes {
            return NameList::One("nodes".to_owned()).into();
        }
        names.splice(..nodes, ["nodes"]);
    }
    let names = names.into_iter().map(|name| name.to_owned().into());
    NameList::List(names.collect()).into()
}
