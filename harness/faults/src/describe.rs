//! Short descriptions of faults for progress output and reports, such as `partition n0 | n1 n2`,
//! `kill n3` or `loss 25% between nodes`.

use std::time::Duration;

use swelkie_network::{EndpointSet, LinkFault, Links};
use swelkie_protocol::text::grouped;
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
    let targets = match &reactive.targets {
        None => static_targets(action, cluster),
        Some(targets) => Some(dynamic_targets(action.kind(), targets, cluster)),
    };
    let mut text = describe(action, targets, reactive);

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
    describe(action, static_targets(action, cluster), reactive)
}

/// Describes the effect of `action`, its `targets`, and the messages that it applies to.
fn describe(action: &Action, targets: Option<String>, reactive: &Reactive) -> String {
    let filter = reactive.filter.as_ref();
    let count = filter.and_then(|filter| filter.count);
    let messages = count.map(|count| match count {
        1 => "1 message".to_owned(),
        _ => format!("up to {} messages", grouped(count)),
    });

    // Put the count of a loss first, because `loss 100%` would suggest that all messages are lost.
    let (mut text, limit) = match (action.effect(), messages) {
        (FaultEffect::Link(LinkFault::Loss(1.0)), Some(messages)) => {
            (format!("loss of {messages}"), None)
        }
        (_, messages) => (action_without_targets(action), messages),
    };
    if let Some(targets) = targets {
        text += &format!(" {targets}");
    }
    if let Some(messages) = limit {
        text += &format!(" for {messages}");
    }
    if let Some(filter) = filter
        && !filter.pattern.fields().is_empty()
    {
        text += &format!(" matching {}", filter.pattern);
    }
    text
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

/// Describes targets that are resolved when the fault starts.
fn dynamic_targets(kind: FaultKind, targets: &DynamicTargets, cluster: &Participants) -> String {
    match targets {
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
    }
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

/// Describes the targets of an action. Returns `None` for an operator's request to any member.
fn static_targets(action: &Action, cluster: &Participants) -> Option<String> {
    Some(match action {
        Action::Link { links, .. } => selected_links(action.kind(), links, cluster),
        Action::Operator { nodes, .. } if nodes.is_empty() => return None,
        Action::Operator { nodes, .. } => format!("via {}", name_list(&cluster.names_of(nodes))),
        Action::Process { nodes, forever, .. } => {
            let forever = if *forever { " forever" } else { "" };
            name_list(&cluster.names_of(nodes)) + forever
        }
    })
}

/// Describes a link fault and the links that it covers.
pub(crate) fn link_fault(fault: &LinkFault, links: &Links, cluster: &Participants) -> String {
    let fault = FaultEffect::Link(fault.clone());
    let links = selected_links(fault.kind(), links, cluster);
    format!("{} {links}", effect(&fault))
}

fn selected_links(kind: FaultKind, links: &Links, cluster: &Participants) -> String {
    if kind.blocks_messages() {
        blocked_links(links, cluster)
    } else {
        affected_links(links, cluster)
    }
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
