//! Short descriptions of faults for progress output and reports, such as `partition n0 | n1 n2`,
//! `kill n3` or `loss 25% between nodes`.

use super::kinds::FaultEffect;
use super::{Action, DynamicTargets, Members, Participants, Reactive, Trigger};
use swelkie_network::{Endpoint, EndpointSet, LinkFault, Links};

/// The maximum number of names in a description. Longer lists of names are abbreviated.
const MAX_LISTED_NAMES: usize = 8;

/// Describes a fault as it is planned, such as `kill sender on sent { type = "add_ok" }`.
pub(crate) fn fault(action: &Action, reactive: &Reactive, cluster: &Participants) -> String {
    let mut text = match &reactive.targets {
        None => self::action(action, cluster),
        Some(targets) => dynamic_action(action, targets, cluster),
    };
    text += &filter(reactive);
    if let Some(after) = &reactive.after {
        text += &format!(" after {after}");
    }
    for (key, trigger) in [("on", &reactive.on), ("until", &reactive.until)] {
        // A trigger with `within` only adjusts the start time.
        if let Some(trigger) = trigger.as_ref().filter(|trigger| trigger.within.is_none()) {
            text += &format!(" {key} {}", trigger.describe(cluster));
        }
    }
    text
}

/// Describes the `match` of a fault with a leading space, or returns an empty string.
pub(crate) fn filter(reactive: &Reactive) -> String {
    match &reactive.filter {
        Some(filter) if !filter.pattern.fields().is_empty() => {
            format!(" matching {}", filter.pattern)
        }
        _ => String::new(),
    }
}

impl Trigger {
    /// Describes the event and its endpoints, such as `sent { type = "vote" } from n0`.
    #[must_use]
    pub fn describe(&self, cluster: &Participants) -> String {
        let mut text = self.event.to_string();
        for (key, members) in [("from", &self.from), ("to", &self.to)] {
            if let Some(members) = members {
                text += &format!(" {key} {}", dynamic_set(members, cluster));
            }
        }
        text
    }
}

/// Describes the effect of an action without its targets, such as `kill and wipe`.
fn effect_of(action: &Action) -> String {
    let wipes = matches!(
        action,
        Action::Process {
            wipe: Some(true),
            ..
        }
    );
    action.effect().describe() + if wipes { " and wipe" } else { "" }
}

fn dynamic_action(action: &Action, targets: &DynamicTargets, cluster: &Participants) -> String {
    let effect = action.effect();
    let names = |members| dynamic_set(members, cluster);
    let targets = match targets {
        DynamicTargets::Targets(targets) => {
            let kind = effect.kind();
            let is_direct = kind.targets_processes() || kind.is_partitioning();
            format!(
                "{}{}",
                if is_direct { "" } else { "around " },
                names(targets)
            )
        }
        DynamicTargets::Between(a, b) => format!("between {} and {}", names(a), names(b)),
        DynamicTargets::FromTo(from, to) => {
            let [from, to] = [from, to].map(|end| end.as_ref().map_or("others".to_owned(), names));
            format!("{from} → {to}")
        }
        DynamicTargets::Sides(sides) => sides.iter().map(names).collect::<Vec<_>>().join(" | "),
    };
    format!("{} {targets}", effect_of(action))
}

fn dynamic_set(set: &Members, cluster: &Participants) -> String {
    if set.dynamic.is_empty() {
        return self::set(&set.fixed, cluster);
    }
    let dynamic = set.dynamic.iter().map(|reference| reference.name());
    abbreviate(
        &dynamic
            .chain(members(&set.fixed, cluster))
            .collect::<Vec<_>>(),
    )
}

/// Describes the effect and the targets of an action.
pub(crate) fn action(action: &Action, cluster: &Participants) -> String {
    match action {
        Action::Link { links, fault } => link_fault(fault, links, cluster),
        Action::Process { nodes, forever, .. } => {
            let forever = if *forever { " forever" } else { "" };
            format!(
                "{} {}{forever}",
                effect_of(action),
                node_list(nodes, cluster)
            )
        }
    }
}

/// Describes a link fault and the links that it covers.
pub(crate) fn link_fault(fault: &LinkFault, links: &Links, cluster: &Participants) -> String {
    let effect = FaultEffect::Link(fault.clone()).describe();
    match fault {
        LinkFault::Partition | LinkFault::Hold => {
            format!("{effect} {}", blocked_links(links, cluster))
        }
        _ => format!("{effect} {}", affected_links(links, cluster)),
    }
}

/// Describes the links of a partition or a hold.
fn blocked_links(links: &Links, cluster: &Participants) -> String {
    match links {
        Links::Between { from, to } => format!("{} → {}", set(from, cluster), set(to, cluster)),
        Links::Both(a, b)
        | Links::Incident {
            targets: a,
            peers: b,
        } => {
            format!("{} | {}", set(a, cluster), set(b, cluster))
        }
        Links::Sides(sides) => side_names(sides, cluster).join(" | "),
        Links::Grudge(grudge) => grudge_links(grudge, cluster),
    }
}

/// Describes the links of any other link fault.
fn affected_links(links: &Links, cluster: &Participants) -> String {
    let layout = cluster.layout();
    let nodes = EndpointSet::nodes(layout);
    // The range includes the first endpoint after the services, which represents all clients.
    let only_nodes = |set: &EndpointSet| {
        (layout.nodes..=layout.nodes + layout.services)
            .all(|endpoint| !set.contains(Endpoint(endpoint)))
    };
    match links {
        Links::Between { from, to } if *from == nodes && *to == nodes => "between nodes".to_owned(),
        Links::Between { from, to } => format!("{} → {}", set(from, cluster), set(to, cluster)),
        Links::Both(a, b) if *b == nodes && only_nodes(a) => {
            format!("around {}", set(a, cluster))
        }
        Links::Both(a, b)
        | Links::Incident {
            targets: a,
            peers: b,
        } => {
            format!("between {} and {}", set(a, cluster), set(b, cluster))
        }
        Links::Sides(_) | Links::Grudge(_) => format!("over {}", blocked_links(links, cluster)),
    }
}

fn side_names(sides: &[u16], cluster: &Participants) -> Vec<String> {
    super::group_by_side(sides)
        .iter()
        .map(|side| {
            let names: Vec<&str> = side
                .iter()
                .map(|&endpoint| cluster.name(endpoint))
                .collect();
            abbreviate(&names)
        })
        .collect()
}

/// Describes a grudge by the blocked senders of each recipient: `n2 n3 → n0, n3 n4 → n1, …`.
fn grudge_links(grudge: &[EndpointSet], cluster: &Participants) -> String {
    let entries: Vec<String> = grudge
        .iter()
        .enumerate()
        .filter(|(_, senders)| !members(senders, cluster).is_empty())
        .map(|(endpoint, senders)| {
            format!("{} → {}", set(senders, cluster), cluster.name(endpoint))
        })
        .collect();
    match entries.len() {
        0 => "(none)".to_owned(),
        1..=5 => entries.join(", "),
        count => format!("{}, … ({count} total)", entries[..3].join(", ")),
    }
}

fn node_list(nodes: &[usize], cluster: &Participants) -> String {
    let names: Vec<&str> = nodes.iter().map(|&node| cluster.name(node)).collect();
    abbreviate(&names)
}

fn set(set: &EndpointSet, cluster: &Participants) -> String {
    if *set == EndpointSet::nodes(cluster.layout()) && cluster.nodes.len() > 1 {
        return "all nodes".to_owned();
    }
    abbreviate(&members(set, cluster))
}

/// Returns the names of the nodes and services in `set`, followed by `clients` if included.
pub(crate) fn members<'a>(set: &EndpointSet, cluster: &'a Participants) -> Vec<&'a str> {
    let endpoint_count = cluster.nodes.len() + cluster.services.len();
    let named = (0..endpoint_count).filter(|&endpoint| set.contains(Endpoint(endpoint as u32)));
    let clients = set.contains(Endpoint(u32::MAX)).then_some("clients");
    named
        .map(|endpoint| cluster.name(endpoint))
        .chain(clients)
        .collect()
}

fn abbreviate(names: &[&str]) -> String {
    match names.len() {
        0 => "(none)".to_owned(),
        1..=MAX_LISTED_NAMES => names.join(" "),
        count => format!("{} … ({count} total)", names[..3].join(" ")),
    }
}
