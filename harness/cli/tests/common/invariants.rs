//! Invariants that hold for the files of every run, whatever the nodes and faults do.
//!
//! Each invariant reads only the files and describes its first violation. [`check`] runs them all.

use std::collections::{BTreeMap, BTreeSet};

use swelkie_faults::{Action, Fault, ProcessFault};

use super::files::{CONTROL, HistoryEntry, Message, RunFiles, is_client};

type Invariant = fn(&RunFiles) -> Result<(), String>;

/// Invariants of all runs, with their descriptions.
const INVARIANTS: [(&str, Invariant); 11] = [
    ("timestamps are monotonic", timestamps_are_monotonic),
    ("message IDs count from 0 in send order", ids_are_sequential),
    (
        "every message copy is delivered, dropped or in flight",
        every_message_is_accounted_for,
    ),
    ("network metrics match the journal", network_metrics_match),
    (
        "operation metrics match the history",
        operation_metrics_match,
    ),
    (
        "an operation completes at most once and matches its invocation",
        operations_complete,
    ),
    (
        "a process has at most one operation in flight and none after info",
        processes_are_sequential,
    ),
    (
        "a client belongs to one process and numbers its requests to a node from 1",
        clients_map_to_processes,
    ),
    (
        "an ok completion coincides with the delivery of its reply",
        completions_match_replies,
    ),
    (
        "only services reach a node between init and init_ok",
        nothing_before_init_ok,
    ),
    (
        "a killed node receives nothing before its next init",
        nothing_after_a_kill,
    ),
];

/// Invariants of simulated runs only. A live node may still write briefly after it is signaled.
const SIMULATION_INVARIANTS: [(&str, Invariant); 1] = [(
    "killed and paused nodes neither send nor receive",
    stopped_nodes_are_inactive,
)];

/// Checks every invariant and describes the first violation.
pub(crate) fn check(files: &RunFiles) -> Result<(), String> {
    let simulated = files.results["spec"]["sim"]
        .as_bool()
        .expect("missing spec.sim");
    let extra = SIMULATION_INVARIANTS.iter().filter(|_| simulated);
    for (description, invariant) in INVARIANTS.iter().chain(extra) {
        invariant(files)
            .map_err(|detail| format!("invariant violated ({description}): {detail}"))?;
    }
    Ok(())
}

/// Returns the formatted error unless `condition` holds.
fn ensure(condition: bool, detail: impl FnOnce() -> String) -> Result<(), String> {
    if condition { Ok(()) } else { Err(detail()) }
}

fn timestamps_are_monotonic(files: &RunFiles) -> Result<(), String> {
    let messages: Vec<u64> = files.records.iter().map(|record| record.time).collect();
    let history: Vec<u64> = files.history.iter().map(|line| line.time).collect();
    for (name, times) in [("messages.jsonl", messages), ("history.jsonl", history)] {
        let regression = times.windows(2).position(|pair| pair[0] > pair[1]);
        ensure(regression.is_none(), || {
            format!("{name}, line {}", regression.unwrap_or(0) + 2)
        })?;
    }
    Ok(())
}

fn ids_are_sequential(files: &RunFiles) -> Result<(), String> {
    let sent = files.records.iter().filter(|record| record.event == "send");
    for (expected, record) in (0..).zip(sent) {
        ensure(record.id == expected, || {
            format!("{} instead of {expected}", record.id)
        })?;
    }
    Ok(())
}

fn every_message_is_accounted_for(files: &RunFiles) -> Result<(), String> {
    let mut in_flight = 0;
    for message in files.messages.values() {
        let copies = 1 + usize::from(message.duplicated.is_some());
        let outcomes = message.outcomes.len();
        ensure(outcomes <= copies, || {
            format!(
                "id {} has {copies} copies, but the outcomes {:?}",
                message.id, message.outcomes
            )
        })?;
        in_flight += copies - outcomes;
    }
    let metric = files.metric("net.in-flight-at-end");
    ensure(in_flight as f64 == metric, || {
        format!("{in_flight} copies have no outcome, net.in-flight-at-end is {metric}")
    })
}

fn network_metrics_match(files: &RunFiles) -> Result<(), String> {
    let mut counted: BTreeMap<String, u64> = BTreeMap::new();
    let mut count =
        |name: &str, amount: usize| *counted.entry(name.to_owned()).or_default() += amount as u64;
    for message in files.messages.values() {
        let side = if message.between_servers() {
            "servers"
        } else {
            "clients"
        };
        count("net.all.msgs", 1);
        count(&format!("net.{side}.msgs"), 1);
        count(&format!("net.{side}.bytes"), message.size);
        count("net.duplicates", usize::from(message.duplicated.is_some()));
        count(
            &format!("net.{side}.delivered"),
            message.deliveries().count(),
        );
        for reason in message
            .outcomes
            .iter()
            .filter_map(|outcome| outcome.reason.as_ref())
        {
            count("net.dropped", 1);
            count(&format!("net.dropped.{reason}"), 1);
        }
    }
    let metrics = files.results["metrics"]
        .as_object()
        .expect("missing metrics");
    let named = metrics
        .keys()
        .filter(|name| name.starts_with("net.dropped."));
    let names: BTreeSet<&str> = named.chain(counted.keys()).map(String::as_str).collect();
    for name in names {
        let (counted, reported) = (
            counted.get(name).copied().unwrap_or(0) as f64,
            files.metric(name),
        );
        ensure(counted == reported, || {
            format!("{name} is {reported}, the journal has {counted}")
        })?;
    }
    messages_per_operation(files)
}

/// Checks messages per operation, both until recovery and, if reported, for the whole run.
fn messages_per_operation(files: &RunFiles) -> Result<(), String> {
    let recovered = files.results["milestones"]["recovered_ns"].as_u64();
    let until = recovered.unwrap_or(u64::MAX);
    let sent = |before: &dyn Fn(u64) -> bool| {
        let servers = files
            .messages
            .values()
            .filter(|message| message.between_servers());
        servers.filter(|message| before(message.sent_at)).count() as f64
    };
    let operations = files.metric("ops.count").max(1.0);
    let reported = files.metric("net.until-recovery.msgs-per-op") * operations;
    // Messages sent in the same nanosecond as the recovery may count on either side.
    let (min, max) = (sent(&|time| time < until), sent(&|time| time <= until));
    ensure((min - 1e-6..=max + 1e-6).contains(&reported), || {
        format!("{reported} messages until recovery, expected {min} to {max}")
    })?;
    let overall = files.results["metrics"]["net.servers.msgs-per-op"].as_f64();
    let per_op = files.metric("net.servers.msgs") / operations;
    ensure(
        overall.is_none_or(|reported| (per_op - reported).abs() < 1e-9),
        || format!("net.servers.msgs-per-op is {overall:?}, expected {per_op}"),
    )
}

/// Returns the checked operations: those of the generator and of the last round of final reads.
fn checked_operations(files: &RunFiles) -> BTreeSet<usize> {
    let invoked = || files.history.iter().filter(|line| line.kind == "invoke");
    let last_round = rounds(files).last().copied();
    let checked_operations =
        invoked().filter(|line| !line.recovery || Some(line.time) >= last_round);
    let retried: BTreeSet<usize> = retries(files).into_values().collect();
    checked_operations
        .map(|line| line.op.expect("missing operation index"))
        .filter(|op| !retried.contains(op))
        .collect()
}

/// Maps each retry of a final read to the operation that returned an error.
fn retries(files: &RunFiles) -> BTreeMap<usize, usize> {
    let (mut previous, mut retries) = (BTreeMap::new(), BTreeMap::new());
    for line in files.history.iter().filter(|line| line.recovery) {
        if let Some(failed) = previous.insert(&line.node, line)
            && let Some((error, _)) = &failed.error
            && !["timeout", "node-down", "malformed-reply"].contains(&error.as_str())
            && (&failed.f, &failed.value) == (&line.f, &line.value)
        {
            retries.extend(line.op.zip(failed.op));
        }
    }
    retries
}

/// Returns the start times of the rounds of final reads.
///
/// Polls only continue a round, as do transactions that read other keys than the first ones did.
fn rounds(files: &RunFiles) -> BTreeSet<u64> {
    let invocations =
        || (files.history.iter()).filter(|line| line.recovery && line.kind == "invoke");
    let first = invocations().next().map(|line| line.time);
    let first: Vec<_> = (invocations().filter(|line| Some(line.time) == first))
        .map(|line| &line.value)
        .collect();
    let retries = retries(files);
    let starts_round = |line: &&HistoryEntry| match &*line.f {
        _ if line.op.is_some_and(|op| retries.contains_key(&op)) => false,
        "poll" => false,
        "txn" => first.contains(&&line.value),
        _ => true,
    };
    invocations()
        .filter(starts_round)
        .map(|line| line.time)
        .collect()
}

fn operation_metrics_match(files: &RunFiles) -> Result<(), String> {
    let checked_operations = checked_operations(files);
    let mut counted: BTreeMap<&str, usize> = BTreeMap::new();
    for line in files
        .history
        .iter()
        .filter(|line| line.op.is_some_and(|op| checked_operations.contains(&op)))
    {
        *counted.entry(line.kind.as_str()).or_default() += 1;
    }
    for (kind, name) in [
        ("invoke", "count"),
        ("ok", "ok"),
        ("fail", "fail"),
        ("info", "info"),
    ] {
        let counted = counted.get(kind).copied().unwrap_or(0) as f64;
        let reported = files.metric(&format!("ops.{name}"));
        ensure(counted == reported, || {
            format!("ops.{name} is {reported}, the history has {counted}")
        })?;
    }
    let rounds = rounds(files);
    let reported = files.metric("recovery.rounds");
    ensure(rounds.len() as f64 <= reported, || {
        format!(
            "recovery.rounds is {reported}, the history has {}",
            rounds.len()
        )
    })
}

fn operations_complete(files: &RunFiles) -> Result<(), String> {
    let mut open: BTreeMap<usize, &HistoryEntry> = BTreeMap::new();
    let mut next = 0;
    for line in files.history.iter().filter(|line| !line.is_nemesis()) {
        let op = line.op.expect("missing operation index");
        if line.kind == "invoke" {
            ensure(op == next, || {
                format!("expected operation {next}, found {op}")
            })?;
            open.insert(op, line);
            next += 1;
            continue;
        }
        let invoked = open
            .remove(&op)
            .ok_or_else(|| format!("{line:?} was not invoked, or already completed"))?;
        let identity = |line: &HistoryEntry| {
            (
                line.process.clone(),
                line.f.clone(),
                line.node.clone(),
                line.client.clone(),
            )
        };
        ensure(identity(invoked) == identity(line), || {
            format!("{invoked:?}does not match {line:?}")
        })?;
        // A poll is ok even if its commit fails.
        let has_error = line.error.is_some();
        ensure((line.kind == "ok") != has_error || line.f == "poll", || {
            format!("{line:?}")
        })?;
        let acknowledged = ["broadcast", "add", "write", "cas"].contains(&&*line.f);
        let value_matches = (line.kind == "ok" && !acknowledged) || line.value == invoked.value;
        ensure(value_matches, || {
            format!("{invoked:?}does not match {line:?}")
        })?;
    }
    let reported = files.metric("ops.pending");
    ensure(open.len() as f64 == reported, || {
        format!("{} never completed, ops.pending is {reported}", open.len())
    })
}

fn processes_are_sequential(files: &RunFiles) -> Result<(), String> {
    let mut busy = BTreeSet::new();
    let mut ended = BTreeSet::new();
    for line in files.history.iter().filter(|line| !line.is_nemesis()) {
        let process = line.process.as_u64().ok_or_else(|| format!("{line:?}"))?;
        if line.kind == "invoke" {
            ensure(!ended.contains(&process), || {
                format!("process {process} had ended with info: {line:?}")
            })?;
            ensure(busy.insert(process), || {
                format!("process {process} already had an operation in flight: {line:?}")
            })?;
        } else {
            busy.remove(&process);
        }
        if line.kind == "info" {
            ended.insert(process);
        }
    }
    Ok(())
}

fn clients_map_to_processes(files: &RunFiles) -> Result<(), String> {
    let mut process_of: BTreeMap<&str, (u64, &str)> = BTreeMap::new();
    let mut client_of: BTreeMap<u64, &str> = BTreeMap::new();
    for line in files.history.iter().filter(|line| !line.is_nemesis()) {
        let process = line.process.as_u64().unwrap_or_default();
        let (client, node) = (
            line.client.as_deref().unwrap_or("?"),
            line.node.as_deref().unwrap_or("?"),
        );
        ensure(is_client(client) && client != CONTROL, || {
            format!("{line:?}")
        })?;
        let client_owner = *process_of.entry(client).or_insert((process, node));
        ensure(client_owner == (process, node), || {
            format!("{client} belonged to process {client_owner:?}: {line:?}")
        })?;
        let process_client = *client_of.entry(process).or_insert(client);
        ensure(process_client == client, || {
            format!("process {process} used client {process_client}: {line:?}")
        })?;
    }
    let mut last: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    let mut destinations: BTreeMap<&str, &str> = BTreeMap::new();
    for message in files
        .messages
        .values()
        .filter(|message| is_client(&message.src))
    {
        let count = last.entry((&message.src, &message.dest)).or_default();
        *count += 1;
        let count = *count;
        let dest = destinations.entry(&message.src).or_insert(&message.dest);
        ensure(message.msg_id == Some(count), || {
            format!("expected msg_id {count} from {}: {message:?}", message.src)
        })?;
        let same_destination = message.src == CONTROL || *dest == message.dest;
        ensure(same_destination, || {
            format!("{} previously sent to {dest}: {message:?}", message.src)
        })?;
    }
    Ok(())
}

fn completions_match_replies(files: &RunFiles) -> Result<(), String> {
    let mut requests: BTreeMap<(&str, u64), u64> = BTreeMap::new();
    let mut delivered: BTreeSet<(&str, u64, u64)> = BTreeSet::new();
    for message in files.messages.values() {
        if let (true, Some(msg_id)) = (is_client(&message.src), message.msg_id) {
            requests.insert((&message.src, message.sent_at), msg_id);
        }
        if let (true, Some(in_reply_to)) = (is_client(&message.dest), message.in_reply_to) {
            delivered.extend(
                message
                    .deliveries()
                    .map(|time| (message.dest.as_str(), time, in_reply_to)),
            );
        }
    }
    let mut invoked: BTreeMap<usize, u64> = BTreeMap::new();
    for line in files.history.iter().filter(|line| !line.is_nemesis()) {
        let (op, client) = (
            line.op.unwrap_or_default(),
            line.client.as_deref().unwrap_or("?"),
        );
        if line.kind == "invoke" {
            invoked.insert(op, line.time);
        } else if line.kind == "ok" {
            // Client-local operations take no time and send nothing.
            let is_local = ["assign", "crash"].contains(&&*line.f) && line.time == invoked[&op];
            if is_local || line.error.is_some() {
                continue;
            }
            let request = requests.get(&(client, invoked[&op]));
            let msg_id = *request.ok_or_else(|| format!("nothing was sent for {line:?}"))?;
            // A poll completes on the reply to its commit, and the next poll may start then.
            let ids = if line.f == "poll" {
                0..=u64::MAX
            } else {
                msg_id..=msg_id
            };
            let range = (client, line.time, *ids.start())..=(client, line.time, *ids.end());
            ensure(delivered.range(range).next().is_some(), || {
                format!("no reply to {msg_id} was delivered at that time: {line:?}")
            })?;
        }
    }
    Ok(())
}

/// A node's initialization state, as inferred from its messages.
#[derive(Clone, Copy, PartialEq, Eq)]
enum InitState {
    Uninitialized,
    Initializing,
    Initialized,
}

fn nothing_before_init_ok(files: &RunFiles) -> Result<(), String> {
    let mut states: BTreeMap<&str, InitState> = files
        .nodes
        .iter()
        .map(|node| (node.as_str(), InitState::Uninitialized))
        .collect();
    let mut ready: BTreeMap<&str, u64> = BTreeMap::new();
    let topology = files
        .messages
        .values()
        .any(|message| message.kind == "topology" && message.src == CONTROL);
    let last = if topology { "topology_ok" } else { "init_ok" };
    for record in &files.records {
        let message = &files.messages[&record.id];
        if record.event == "send" && message.dest == CONTROL {
            if message.kind == "init_ok" {
                states.insert(&message.src, InitState::Initialized);
            }
            if message.kind == last {
                ready.entry(&message.src).or_insert(record.time);
            }
        }
        let Some(state) = states
            .get_mut(message.dest.as_str())
            .filter(|_| record.event == "deliver")
        else {
            continue;
        };
        let service = !is_client(&message.src) && !message.src.starts_with('n');
        if is_init(message) {
            *state = InitState::Initializing;
        } else if *state == InitState::Uninitialized
            || (*state == InitState::Initializing && !service)
        {
            return Err(format!("at {}: {message:?}", record.time));
        }
    }
    let Some(first) = files.history.iter().find(|line| line.kind == "invoke") else {
        return Ok(());
    };
    for node in &files.nodes {
        let since = ready.get(node.as_str());
        let ready = since.is_some_and(|&since| since <= first.time);
        ensure(ready, || {
            format!(
                "operations started at {}, {node} was ready at {since:?}",
                first.time
            )
        })?;
    }
    Ok(())
}

fn is_init(message: &Message) -> bool {
    message.src == CONTROL && message.kind == "init"
}

/// Returns the activations of faults, with their targeted nodes and their start and end times.
fn faults(files: &RunFiles) -> impl Iterator<Item = (Fault, u64, u64)> {
    let records = files.results["faults"].as_array().expect("missing faults");
    records.iter().filter_map(|record| {
        let name = record["name"].as_str().expect("missing name");
        let named = |name| {
            files
                .schedule
                .faults
                .iter()
                .find(|fault| fault.name == name)
        };
        let fault = named(name).or_else(|| named(name.rsplit_once('.')?.0));
        let mut fault = fault.expect("fault is missing from faults.toml").clone();
        if let (Action::Process { nodes, .. }, Some(_)) =
            (&mut fault.action, &fault.reactive.targets)
        {
            let names = record["nodes"].as_array()?;
            let is_target = |&node: &usize| names.iter().any(|name| *name == files.nodes[node]);
            *nodes = (0..files.nodes.len()).filter(is_target).collect();
        }
        let end = record["end_ns"].as_u64().unwrap_or(u64::MAX);
        Some((fault, record["start_ns"].as_u64()?, end))
    })
}

fn nothing_after_a_kill(files: &RunFiles) -> Result<(), String> {
    for (fault, start, _) in faults(files) {
        let Action::Process {
            nodes, fault: kind, ..
        } = &fault.action
        else {
            continue;
        };
        if matches!(kind, ProcessFault::Pause | ProcessFault::Clock { .. }) {
            continue;
        }
        for &node in nodes {
            let name = &files.nodes[node];
            // A delivery at the exact time of the kill may have preceded it.
            let mut received = files
                .delivered_to(name)
                .into_iter()
                .filter(|(time, _)| *time >= start);
            let next = received.find(|(time, message)| is_init(message) || *time > start);
            let is_valid = next.is_none_or(|(_, message)| is_init(message));
            ensure(is_valid, || {
                format!(
                    "{} started at {start}, but {name} then received {next:?}",
                    fault.name
                )
            })?;
        }
    }
    Ok(())
}

fn stopped_nodes_are_inactive(files: &RunFiles) -> Result<(), String> {
    for (fault, start, end) in faults(files) {
        let Action::Process {
            nodes, fault: kind, ..
        } = &fault.action
        else {
            continue;
        };
        if matches!(kind, ProcessFault::Restart | ProcessFault::Clock { .. }) {
            continue;
        }
        let names: Vec<&str> = nodes
            .iter()
            .map(|&node| files.nodes[node].as_str())
            .collect();
        let during = files
            .records
            .iter()
            .filter(|record| start < record.time && record.time < end);
        for record in during {
            let message = &files.messages[&record.id];
            let sent = record.event == "send" && names.contains(&message.src.as_str());
            let received = record.event == "deliver" && names.contains(&message.dest.as_str());
            ensure(!sent && !received, || {
                format!(
                    "{} from {start} to {end}, but at {}: {message:?}",
                    fault.name, record.time
                )
            })?;
        }
    }
    Ok(())
}
