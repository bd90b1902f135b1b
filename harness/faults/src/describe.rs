//! Short descriptions of faults for progress output and reports, such as `partition n0 | n1 n2`,
//! `kill n3` or `loss 25% between nodes`.

use std::time::Duration;

use swelkie_network::{EndpointSet, LinkFault, Links};
use swelkie_protocol::units::{exact_duration, exact_fraction, exact_rate};

use crate::action::Action;
use crate::cluster::{Participants, group_by_side};
use crate::dynamic::{DynamicTargets, Members, Reference};
use crate::format::Drift;
use crate::kinds::{FaultEffect, FaultKind, ProcessFault};
use crate::reactive::{Reactive, Trigger};

/// The maximum number of names in a description. Longer lists of names are abbreviated.
const MAX_LISTED_NAMES: usize = 8;

/// The maximum number of recipients in the description of a grudge, which lists the blocked senders
/// of each recipient. Longer lists are abbreviated.
const MAX_LISTED_RECIPIENTS: usize = 5;

/// The number of elements that remain of an abbreviated list.
const ABBREVIATED_LENGTH: usize = 3;

/// Describes a fault as it is planned, such as `kill sender on sent { type = "add_ok" }`.
pub(crate) fn fault(action: &Action, reactive: &Reactive, cluster: &Participants) -> String {
    let mut text = match &reactive.targets {
        None => static_action(action, cluster),
        Some(targets) => dynamic_action(action, targets, cluster),
    };
    text += &filter(reactive);

    if let Some(after) = &reactive.after {
        text += &format!(" after {after}");
    }
    for (key, trigger) in [("on", &reactive.on), ("until", &reactive.until)] {
        // Leave out a trigger with `within`. Such a fault starts even if the trigger never fires,
        // so the trigger only adjusts the start time.
        if let Some(trigger) = trigger
            && trigger.within.is_none()
        {
            text += &format!(" {key} {}", trigger.describe(cluster));
        }
    }
    text
}

/// Describes one activation of a fault, whose `action` has concrete targets.
pub(crate) fn activation(action: &Action, reactive: &Reactive, cluster: &Participants) -> String {
    static_action(action, cluster) + &filter(reactive)
}

/// Describes the `match` of a fault with a leading space, or returns an empty string.
fn filter(reactive: &Reactive) -> String {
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

/// Describes an effect, such as `loss 25%`, `reorder 25% by 100ms` or `kill`.
fn effect(effect: &FaultEffect) -> String {
    let parameters = match *effect {
        FaultEffect::Link(ref fault) => link_parameters(fault),
        FaultEffect::Process(ref fault) => process_parameters(fault),
        FaultEffect::Operator(ref request) => request.as_ref().map(ToString::to_string),
    };
    match parameters {
        Some(parameters) => format!("{} {parameters}", effect.kind()),
        None => effect.kind().to_string(),
    }
}

fn link_parameters(fault: &LinkFault) -> Option<String> {
    match *fault {
        LinkFault::Partition | LinkFault::Hold | LinkFault::Reset => None,
        LinkFault::Loss(probability) | LinkFault::Duplicate(probability) => {
            Some(exact_fraction(probability))
        }
        LinkFault::Reorder { probability, delay } => {
            Some(format!("{} by {delay}", exact_fraction(probability)))
        }
        LinkFault::Latency(latency) => Some(latency.to_string()),
        LinkFault::Delay(delay) => Some(format!("by {delay}")),
        LinkFault::Bandwidth(rate) => Some(exact_rate(rate)),
    }
}

fn process_parameters(fault: &ProcessFault) -> Option<String> {
    match *fault {
        ProcessFault::Kill
        | ProcessFault::Stop
        | ProcessFault::Pause
        | ProcessFault::Restart
        | ProcessFault::Power(_) => None,
        ProcessFault::Clock {
            ahead,
            behind,
            drift,
        } => Some(clock_skew(ahead, behind, Drift(drift))),
        ProcessFault::DiskError(errors) => Some(format!("{errors} on")),
        ProcessFault::Corrupt(ref corruption) => Some(corruption.to_string()),
    }
}

fn clock_skew(ahead: Duration, behind: Duration, drift: Drift) -> String {
    let direction = if behind > ahead { "behind" } else { "ahead" };
    let offset = exact_duration(ahead.abs_diff(behind));
    format!("{direction} by {offset}, drift {drift}")
}

/// Describes an action without its targets, such as `kill and wipe`.
fn action_without_targets(action: &Action) -> String {
    let mut text = effect(&action.effect());
    if let Action::Process { wipe, .. } = action
        && *wipe == Some(true)
    {
        text += " and wipe";
    }
    text
}

/// Describes an action whose targets are resolved when the fault starts.
fn dynamic_action(action: &Action, targets: &DynamicTargets, cluster: &Participants) -> String {
    let kind = action.kind();
    let targets = match targets {
        DynamicTargets::Targets(targets) if kind == FaultKind::Operator => {
            format!("via {}", dynamic_set(targets, cluster))
        }
        DynamicTargets::Targets(targets) if kind.targets_processes() || kind.blocks_messages() => {
            dynamic_set(targets, cluster)
        }
        DynamicTargets::Targets(targets) => format!("around {}", dynamic_set(targets, cluster)),
        DynamicTargets::Between(left, right) => format!(
            "between {} and {}",
            dynamic_set(left, cluster),
            dynamic_set(right, cluster)
        ),
        DynamicTargets::FromTo(from, to) => format!(
            "{} → {}",
            dynamic_end(from.as_ref(), cluster),
            dynamic_end(to.as_ref(), cluster)
        ),
        DynamicTargets::Sides(sides) => {
            let sides: Vec<String> = sides
                .iter()
                .map(|side| dynamic_set(side, cluster))
                .collect();
            sides.join(" | ")
        }
    };
    format!("{} {targets}", action_without_targets(action))
}

/// Describes the value of `from` or `to`, which may be missing.
fn dynamic_end(members: Option<&Members>, cluster: &Participants) -> String {
    match members {
        Some(members) => dynamic_set(members, cluster),
        None => "others".to_owned(),
    }
}

fn dynamic_set(members: &Members, cluster: &Participants) -> String {
    if members.dynamic.is_empty() {
        return set(&members.fixed, cluster);
    }

    let mut names: Vec<&str> = members.dynamic.iter().map(Reference::name).collect();
    names.extend(cluster.names_in(&members.fixed));
    name_list(&names)
}

/// Describes the effect and the targets of an action.
fn static_action(action: &Action, cluster: &Participants) -> String {
    match action {
        Action::Link { links, fault } => link_fault(fault, links, cluster),
        Action::Operator { nodes, .. } if nodes.is_empty() => action_without_targets(action),
        Action::Operator { nodes, .. } => {
            let nodes = name_list(&cluster.names_of(nodes));
            format!("{} via {nodes}", action_without_targets(action))
        }
        Action::Process { nodes, forever, .. } => {
            let nodes = name_list(&cluster.names_of(nodes));
            let forever = if *forever { " forever" } else { "" };
            format!("{} {nodes}{forever}", action_without_targets(action))
        }
    }
}

/// Describes a link fault and the links that it covers.
pub(crate) fn link_fault(fault: &LinkFault, links: &Links, cluster: &Participants) -> String {
    let fault = FaultEffect::Link(fault.clone());
    let links = if fault.kind().blocks_messages() {
        blocked_links(links, cluster)
    } else {
        affected_links(links, cluster)
    };
    format!("{} {links}", effect(&fault))
}

/// Describes the links of a partition or a hold.
fn blocked_links(links: &Links, cluster: &Participants) -> String {
    match links {
        Links::Between { from, to } => format!("{} → {}", set(from, cluster), set(to, cluster)),
        Links::Both(left, right) => format!("{} | {}", set(left, cluster), set(right, cluster)),
        Links::Sides(sides) => {
            let sides: Vec<String> = group_by_side(sides)
                .iter()
                .map(|side| name_list(&cluster.names_of(side)))
                .collect();
            sides.join(" | ")
        }
        Links::Grudge(grudge) => grudge_links(grudge, cluster),
    }
}

/// Describes the links of any other link fault.
fn affected_links(links: &Links, cluster: &Participants) -> String {
    match links {
        _ if *links == cluster.between_nodes() => "between nodes".to_owned(),
        Links::Between { .. } => blocked_links(links, cluster),
        Links::Both(targets, peers)
            if *peers == cluster.all_nodes() && has_only_nodes(targets, cluster) =>
        {
            format!("around {}", set(targets, cluster))
        }
        Links::Both(left, right) => {
            format!("between {} and {}", set(left, cluster), set(right, cluster))
        }
        Links::Sides(_) | Links::Grudge(_) => format!("over {}", blocked_links(links, cluster)),
    }
}

fn has_only_nodes(set: &EndpointSet, cluster: &Participants) -> bool {
    !set.has_clients() && cluster.first_service_in(set).is_none()
}

/// Describes a grudge by the blocked senders of each recipient: `n2 n3 → n0, n3 n4 → n1, …`.
fn grudge_links(grudge: &[EndpointSet], cluster: &Participants) -> String {
    let entries: Vec<String> = cluster
        .names()
        .zip(grudge)
        .filter(|(_, senders)| !senders.is_empty())
        .map(|(recipient, senders)| format!("{} → {recipient}", set(senders, cluster)))
        .collect();
    match entries.len() {
        0 => "(none)".to_owned(),
        1..=MAX_LISTED_RECIPIENTS => entries.join(", "),
        count => format!(
            "{}, … ({count} total)",
            entries[..ABBREVIATED_LENGTH].join(", ")
        ),
    }
}

fn set(set: &EndpointSet, cluster: &Participants) -> String {
    if *set == cluster.all_nodes() && cluster.nodes.len() > 1 {
        return "all nodes".to_owned();
    }
    name_list(&cluster.names_in(set))
}

fn name_list(names: &[&str]) -> String {
    match names.len() {
        0 => "(none)".to_owned(),
        1..=MAX_LISTED_NAMES => names.join(" "),
        count => format!(
            "{} … ({count} total)",
            names[..ABBREVIATED_LENGTH].join(" ")
        ),
    }
}
