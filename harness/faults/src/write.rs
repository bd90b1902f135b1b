//! Writes a resolved schedule as a file that replays it, with each fault's outcome as a comment.
//!
//! serde cannot emit comments, so each table is serialized as a document of its own and the
//! documents are concatenated.

use std::collections::BTreeMap;
use std::num::{NonZeroU32, NonZeroU64};

use swelkie_network::{EndpointSet, LinkFault, Links};
use swelkie_protocol::units::{ByteRate, HumanDuration, Percentage};
use swelkie_protocol::{CallPhase, Synced, Unsynced};

use crate::action::Action;
use crate::cluster::{Participants, group_by_side};
use crate::dynamic::{DynamicTargets, Members, Reference};
use crate::format::{
    Document, Drift, DynamicGroupTable, FaultTable, LinkTable, NameList, NetworkTable,
    OperationTable, ReorderTable, Selection, SendersByReceiver, Sides, Spanned, TriggerTable,
};
use crate::keyword::SET_KEYWORDS;
use crate::kinds::{FaultEffect, FaultKind, ProcessFault};
use crate::pattern::inline_toml;
use crate::plan::{Fault, NetworkPlan, PermanentFault, Schedule};
use crate::reactive::{Reactive, Trigger, TriggerEvent};

/// Serializes a resolved schedule and its network conditions as a schedule file.
///
/// `header` becomes the leading comment, and typically gives the workload, seed and command.
/// `outcome` maps the index of a fault to a comment on its result, such as `dropped 312 messages`.
///
/// [`parse`](crate::parse) and [`resolve`](crate::resolve()) restore the same schedule and network
/// for any seed, given the same nodes and services and at least the same time limit. Only the
/// [`Origin`](crate::Origin) of the faults is lost.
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
    push_operations(&mut text, schedule, cluster);
    push_network(&mut text, network, cluster);
    push_groups(&mut text, schedule);

    if schedule.faults.is_empty() {
        text += "\n# no faults\n";
    }
    for (index, fault) in schedule.faults.iter().enumerate() {
        text.push('\n');
        push_comment(&mut text, &fault.summary);
        if let Some(outcome) = outcome(index) {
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
        for character in line.chars() {
            if character.is_control() && character != '\t' {
                text.extend(character.escape_default());
            } else {
                text.push(character);
            }
        }
        text.push('\n');
    }
}

/// Appends `operations-until`, or the list of operations. These must be written first, because in
/// TOML a top-level key must precede all tables.
fn push_operations(text: &mut String, schedule: &Schedule, cluster: &Participants) {
    if let Some(until) = schedule.operations_until {
        let document = Document {
            operations_until: Some(HumanDuration(until).into()),
            ..Document::default()
        };
        text.push('\n');
        text.push_str(&document.to_toml());
    }
    if schedule.operations.is_empty() {
        return;
    }

    text.push_str("\noperation = [\n");
    for operation in &schedule.operations {
        let table = OperationTable {
            at: HumanDuration(operation.at).into(),
            node: cluster.name(operation.node).to_owned().into(),
            f: operation.f.clone(),
            value: operation.value.clone(),
        };
        text.push_str("  ");
        text.push_str(&inline_toml(&table));
        text.push_str(",\n");
    }
    text.push_str("]\n");
}

/// Appends the `[network]` table and the `[[network.link]]` tables.
fn push_network(text: &mut String, network: &NetworkPlan, cluster: &Participants) {
    let (table, remaining) = network_table(network, cluster);
    if table != NetworkTable::default() {
        text.push('\n');
        text.push_str(&serialize_network(table));
    }

    for permanent in remaining {
        text.push('\n');
        push_comment(text, &permanent.summary);
        text.push_str(&serialize_network(NetworkTable {
            link: vec![link_table(permanent, cluster).into()],
            ..NetworkTable::default()
        }));
    }
}

/// Appends the dynamic groups that the faults use. Other groups are already expanded.
fn push_groups(text: &mut String, schedule: &Schedule) {
    let mut groups = BTreeMap::new();
    for fault in &schedule.faults {
        for reference in fault.reactive.references() {
            if let Reference::LastSent { group, pattern } = reference {
                groups.insert(group, pattern);
            }
        }
    }
    if groups.is_empty() {
        return;
    }

    text.push_str("\n[groups]\n");
    for (name, pattern) in groups {
        let group = DynamicGroupTable {
            last_sent: pattern.clone(),
        };
        text.push_str(&serialize_key_value(name, &group));
        text.push('\n');
    }
}

/// Serializes `name = { … }`, with quotes around the name where necessary.
fn serialize_key_value(name: &str, group: &DynamicGroupTable) -> String {
    // Only whole tables can be serialized, so wrap the entry in a table, and then remove that
    // table's braces.
    let table = inline_toml(&BTreeMap::from([(name, group)]));
    table[1..table.len() - 1].trim().to_owned()
}

fn serialize_network(table: NetworkTable) -> String {
    let document = Document {
        network: Some(table),
        ..Document::default()
    };
    document.to_toml()
}

/// Serializes a fault. Its patterns and triggers are inline tables, as a person would write them.
fn serialize_fault(mut table: FaultTable) -> String {
    let mut inline_keys = String::new();
    if let Some(request) = table.request.take() {
        inline_keys += &format!("request = {}\n", inline_toml(&request));
    }
    if let Some(pattern) = table.pattern.take() {
        inline_keys += &format!("match = {}\n", inline_toml(&pattern));
    }
    if let Some(on) = table.on.take() {
        inline_keys += &format!("on = {}\n", inline_toml(&on));
    }
    if let Some(until) = table.until.take() {
        inline_keys += &format!("until = {}\n", inline_toml(&until));
    }

    let document = Document {
        fault: vec![table],
        ..Document::default()
    };
    let mut text = document.to_toml();

    // In TOML, the keys of a table must precede its subtables, such as `[fault.grudge]`.
    let end_of_keys = text.find("\n[fault.").unwrap_or(text.len());
    text.insert_str(end_of_keys, &inline_keys);
    text
}

/// Builds the `[network]` table, with as many of the permanent faults as its keys can express.
///
/// Also returns the remaining permanent faults. Each of those needs a `[[network.link]]` table.
fn network_table<'a>(
    network: &'a NetworkPlan,
    cluster: &Participants,
) -> (NetworkTable, &'a [PermanentFault]) {
    let mut table = NetworkTable {
        latency: network.latency,
        client_latency: network.client_latency,
        fifo: network.fifo,
        ..NetworkTable::default()
    };

    // When the file is read, the keys of `[network]` are applied first, in the order of their
    // kinds. To preserve the order of the faults, use those keys only for the leading faults that
    // are already in that order.
    let all_links = cluster.between_nodes();
    let mut previous_kind = None;
    for (index, permanent) in network.permanent.iter().enumerate() {
        let kind = FaultEffect::Link(permanent.fault.clone()).kind();
        let is_in_order = previous_kind.is_none_or(|previous| previous < kind);
        let remaining = &network.permanent[index..];
        if permanent.links != all_links || !is_in_order {
            return (table, remaining);
        }

        let was_set = set_network_key(&mut table, &permanent.fault);
        if !was_set {
            // `[network]` has no key for this kind of fault.
            return (table, remaining);
        }
        previous_kind = Some(kind);
    }
    (table, &[])
}

/// Sets the key of `[network]` that expresses `fault`. Returns `false` if there is no such key.
fn set_network_key(table: &mut NetworkTable, fault: &LinkFault) -> bool {
    match *fault {
        LinkFault::Loss(probability) => table.loss = Some(Percentage(probability)),
        LinkFault::Duplicate(probability) => table.duplicate = Some(Percentage(probability)),
        LinkFault::Reorder { probability, delay } => {
            let probability = Percentage(probability);
            table.reorder = Some(ReorderTable { probability, delay });
        }
        LinkFault::Bandwidth(rate) => table.bandwidth = Some(ByteRate(rate)),
        LinkFault::Partition
        | LinkFault::Hold
        | LinkFault::Delay(_)
        | LinkFault::Latency(_)
        | LinkFault::Reset => {
            return false;
        }
    }
    true
}

fn link_table(permanent: &PermanentFault, cluster: &Participants) -> LinkTable {
    let mut table = LinkTable::new(link_selection(&permanent.links, &permanent.fault, cluster));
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
        LinkFault::Partition | LinkFault::Hold | LinkFault::Reset => {
            unreachable!("partitions, holds and resets are not permanent")
        }
    }
    table
}

/// Returns the `[[fault]]` table that resolves to `fault` for any seed.
fn fault_table(fault: &Fault, cluster: &Participants) -> FaultTable {
    let selection = match (&fault.reactive.targets, &fault.action) {
        (Some(targets), _) => dynamic_selection(targets, cluster),
        (
            None,
            Action::Link {
                links,
                fault: effect,
            },
        ) => link_selection(links, effect, cluster),
        // `AllLinks` writes no selector keys, which is what a request without targets needs.
        (None, Action::Operator { nodes, .. }) if nodes.is_empty() => Selection::AllLinks,
        (None, Action::Process { nodes, .. } | Action::Operator { nodes, .. }) => {
            Selection::targets(cluster.names_of(nodes))
        }
    };

    // Write a partition with `from` and `to` as `one-way`, even if both are the same set. The kind
    // `partition` does not accept those keys.
    let mut kind = fault.action.effect().kind();
    if kind == FaultKind::Partition && matches!(selection, Selection::FromTo(..)) {
        kind = FaultKind::OneWay;
    }

    let mut table = FaultTable::new(kind, fault.at, selection);
    table.name = Some(fault.name.clone().into());
    table.duration = fault
        .duration
        .map(|duration| HumanDuration(duration).into());
    match fault.action {
        Action::Link {
            fault: ref effect, ..
        } => set_link_parameters(&mut table, effect),
        Action::Operator { ref request, .. } => table.request.clone_from(request),
        Action::Process {
            fault: ref effect,
            forever,
            wipe,
            ..
        } => {
            table.forever = forever.then_some(true);
            table.wipe = wipe;
            set_process_parameters(&mut table, effect);
        }
    }
    set_reactive_keys(&mut table, &fault.reactive, cluster);
    table
}

fn set_link_parameters(table: &mut FaultTable, fault: &LinkFault) {
    match *fault {
        LinkFault::Partition | LinkFault::Hold | LinkFault::Reset => {}
        LinkFault::Loss(probability) | LinkFault::Duplicate(probability) => {
            table.probability = Some(Percentage(probability));
        }
        LinkFault::Reorder { probability, delay } => {
            table.probability = Some(Percentage(probability));
            table.delay = Some(delay);
        }
        LinkFault::Latency(latency) => table.latency = Some(latency),
        LinkFault::Delay(delay) => table.delay = Some(delay),
        LinkFault::Bandwidth(rate) => table.bandwidth = Some(ByteRate(rate)),
    }
}

/// Sets the keys for the parameters of `fault`.
fn set_process_parameters(table: &mut FaultTable, fault: &ProcessFault) {
    match *fault {
        ProcessFault::Kill
        | ProcessFault::Stop
        | ProcessFault::Pause
        | ProcessFault::Restart
        | ProcessFault::Power(Unsynced::Random) => {}
        ProcessFault::Power(unsynced) => table.unsynced = Some(unsynced),
        ProcessFault::Clock {
            ahead,
            behind,
            drift,
        } => {
            // Omit an offset of zero, but write at least one offset.
            if !ahead.is_zero() || behind.is_zero() {
                table.ahead = Some(HumanDuration(ahead));
            }
            if !behind.is_zero() {
                table.behind = Some(HumanDuration(behind));
            }
            table.drift = Some(Drift(drift));
        }
        ProcessFault::DiskError(errors) => {
            table.error = errors.error;
            table.call = errors.call;
            table.probability = Some(Percentage(errors.probability));
        }
        ProcessFault::Corrupt(ref corruption) => {
            table.mode = Some(corruption.mode);
            table.file.clone_from(&corruption.file);
            table.offset = corruption.offset;
            table.bits = corruption.bits;
            table.synced = (corruption.synced != Synced::Ignored).then(|| corruption.synced.into());
        }
    }
}

fn set_reactive_keys(table: &mut FaultTable, reactive: &Reactive, cluster: &Participants) {
    table.after = reactive.after.clone().map(Spanned::from);
    table.on = reactive.on.as_ref().map(|on| trigger_table(on, cluster));
    table.until = reactive
        .until
        .as_ref()
        .map(|until| trigger_table(until, cluster));
    table.optional = reactive.optional.then_some(true);

    if let Some(filter) = &reactive.filter {
        // Omit an empty pattern if `count` already shows that the fault selects messages.
        let is_implied = filter.pattern.fields().is_empty() && filter.count.is_some();
        table.pattern = (!is_implied).then(|| filter.pattern.clone());
        table.skip = (filter.skip > 0).then_some(filter.skip);
        table.count = filter.count.and_then(NonZeroU64::new);
    }
}

/// Returns the value of `on` or `until` that resolves to `trigger`.
fn trigger_table(trigger: &Trigger, cluster: &Participants) -> Spanned<TriggerTable> {
    // `skip` and `times` are omitted if they have their default values.
    let times = NonZeroU32::new(trigger.times).filter(|times| times.get() > 1);
    let mut table = TriggerTable {
        from: trigger
            .from
            .as_ref()
            .map(|from| member_names(from, cluster)),
        to: trigger.to.as_ref().map(|to| member_names(to, cluster)),
        skip: (trigger.skip > 0).then_some(trigger.skip),
        times: times.map(Spanned::from),
        within: trigger.within.map(|within| HumanDuration(within).into()),
        ..TriggerTable::default()
    };

    match &trigger.event {
        TriggerEvent::Sent(pattern) => table.sent = Some(pattern.clone()),
        TriggerEvent::Delivered(pattern) => table.delivered = Some(pattern.clone()),
        TriggerEvent::Disk(point, phase) => {
            table.disk = Some(*point);
            table.completed = (*phase == CallPhase::Completed).then(|| true.into());
        }
        TriggerEvent::Log(pattern) => table.log = Some(pattern.as_str().to_owned().into()),
    }
    table.into()
}

fn dynamic_selection(targets: &DynamicTargets, cluster: &Participants) -> Selection {
    match targets {
        DynamicTargets::Targets(targets) => Selection::Targets(member_names(targets, cluster)),
        DynamicTargets::Between(left, right) => {
            Selection::Between(member_names(left, cluster), member_names(right, cluster))
        }
        DynamicTargets::FromTo(from, to) => Selection::FromTo(
            from.as_ref().map(|from| member_names(from, cluster)),
            to.as_ref().map(|to| member_names(to, cluster)),
        ),
        DynamicTargets::Sides(sides) => {
            let sides: Sides = sides
                .iter()
                .map(|side| member_names(side, cluster).to_list())
                .collect();
            Selection::Sides(sides.into())
        }
    }
}

/// Returns the selection that resolves to exactly `links` when it is used with `fault`.
fn link_selection(links: &Links, fault: &LinkFault, cluster: &Participants) -> Selection {
    // All links between nodes are the default, but a partition is clearer with a selector.
    if *links == cluster.between_nodes() && *fault != LinkFault::Partition {
        return Selection::AllLinks;
    }

    // Do not use `targets` for a partition or a hold, where that key would exclude the links among
    // the targets.
    let blocks_messages = FaultEffect::Link(fault.clone()).kind().blocks_messages();
    match links {
        Links::Between { from, to } => {
            Selection::directed(set_names(from, cluster), set_names(to, cluster))
        }
        Links::Both(targets, peers) if !blocks_messages && *peers == cluster.all_nodes() => {
            Selection::targets(set_names(targets, cluster))
        }
        Links::Both(left, right) => {
            Selection::between(set_names(left, cluster), set_names(right, cluster))
        }
        Links::Sides(sides) => sides_selection(sides, cluster),
        Links::Grudge(grudge) => grudge_selection(grudge, cluster),
    }
}

fn sides_selection(sides: &[u16], cluster: &Participants) -> Selection {
    let sides: Sides = group_by_side(sides)
        .iter()
        .map(|side| spanned_names(cluster.names_of(side)))
        .collect();
    if sides.len() < 2 {
        // A single side selects no links, and `sides` cannot express that.
        return Selection::between(NameList::List(Vec::new()), NameList::List(Vec::new()));
    }
    Selection::Sides(sides.into())
}

fn grudge_selection(grudge: &[EndpointSet], cluster: &Participants) -> Selection {
    let mut table = SendersByReceiver::new();
    for (recipient, senders) in cluster.names().zip(grudge) {
        if !senders.is_empty() {
            table.insert(
                recipient.to_owned().into(),
                set_names(senders, cluster).into(),
            );
        }
    }
    Selection::Grudge(table)
}

/// Lists the dynamic names of `members`, followed by the fixed ones.
fn member_names(members: &Members, cluster: &Participants) -> Spanned<NameList> {
    let fixed = Spanned::from(set_names(&members.fixed, cluster));
    match &members.dynamic[..] {
        [] => fixed,
        [only] if members.fixed.is_empty() => NameList::from(only.name()).into(),
        dynamic => {
            let mut names = spanned_names(dynamic.iter().map(Reference::name));
            names.extend(fixed.to_list());
            NameList::List(names).into()
        }
    }
}

/// Lists the members of `set`. All nodes are abbreviated as `nodes`, unless that is ambiguous.
fn set_names(set: &EndpointSet, cluster: &Participants) -> NameList {
    let mut names = cluster.names_in(set);

    let node_count = cluster.nodes.len();
    let has_all_nodes = node_count > 1 && cluster.nodes_in(set).len() == node_count;
    let is_ambiguous = SET_KEYWORDS
        .iter()
        .any(|keyword| cluster.index_of(keyword).is_some());
    if has_all_nodes && !is_ambiguous {
        if names.len() == node_count {
            return NameList::from("nodes");
        }
        names.splice(..node_count, ["nodes"]);
    }
    NameList::from(names)
}

fn spanned_names<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<Spanned<String>> {
    names
        .into_iter()
        .map(|name| name.to_owned().into())
        .collect()
}
