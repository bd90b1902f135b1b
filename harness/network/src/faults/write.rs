//! Writes a resolved schedule as a file that replays it, with each fault's outcome as a comment.
//!
//! serde cannot emit comments, so each table is serialized as a document of its own and the
//! documents are concatenated.

use swelkie_protocol::units::{ByteRate, HumanDuration, Percentage};

use super::describe::members;
use super::format::{
    Document, FaultTable, LinkTable, NameList, NetworkTable, ReorderTable, Selector,
    SendersByReceiver, Sides, Spanned,
};
use super::kinds::{FaultEffect, FaultKind, ProcessFault};
use super::links::between_nodes;
use super::names::SET_KEYWORDS;
use super::{Action, Fault, NetworkPlan, Participants, PermanentFault, Schedule, group_by_side};
use crate::{Endpoint, EndpointSet, LinkFault, Links};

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
    if schedule.faults.is_empty() {
        text += "\n# no faults\n";
    }
    for (number, fault) in schedule.faults.iter().enumerate() {
        text.push('\n');
        push_comment(&mut text, &fault.summary);
        if let Some(outcome) = outcome(number) {
            push_comment(&mut text, &outcome);
        }
        text += &serialize(&Document {
            fault: vec![fault_table(fault, cluster)],
            ..Document::default()
        });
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
    toml::to_string(document).expect("a schedule contains only types that TOML supports")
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
    let kind = match &fault.action {
        Action::Link {
            links: Links::Between { .. },
            fault: LinkFault::Partition,
        } => FaultKind::OneWay,
        _ => effect.kind(),
    };
    let (selector, forever) = match &fault.action {
        Action::Link { links, fault } => (selector(links, fault, cluster), false),
        Action::Process { nodes, forever, .. } => {
            let selector = Selector {
                targets: Some(NameList::List(endpoint_names(nodes, cluster)).into()),
                ..Selector::default()
            };
            (selector, *forever)
        }
    };
    let mut table = FaultTable {
        name: Some(fault.name.clone().into()),
        duration: fault
            .duration
            .map(|duration| HumanDuration(duration).into()),
        forever: forever.then_some(true),
        ..FaultTable::new(kind, fault.at, selector)
    };
    set_parameters(&mut table, effect);
    table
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
        Process(ProcessFault::Clock { ahead, drift }) => {
            table.ahead = Some(HumanDuration(ahead));
            table.drift = Some(Percentage(drift));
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
        // All links between nodes are the default, but a partition always needs a selector.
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
