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
        "a client belongs to one process and its msg_ids increase",
        clients_map_to_processes,
    ),
    (
        "an ok completion coincides with the delivery of its reply",
        completions_match_replies,
    ),
    (
        "no client reaches a node between init and init_ok",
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
    let mut invariants = INVARIANTS.to_vec();
    if simulated {
        invariants.extend(SIMULATION_INVARIANTS);
    }

    for (description, invariant) in invariants {
        invariant(files)
            .map_err(|detail| format!("invariant violated ({description}): {detail}"))?;
    }
    Ok(())
}

/// Returns the formatted error from the enclosing function unless the condition holds.
macro_rules! ensure {
    ($condition:expr, $($detail:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err(format!($($detail)+));
        }
    };
}

fn timestamps_are_monotonic(files: &RunFiles) -> Result<(), String> {
    let messages: Vec<u64> = files.records.iter().map(|record| record.time).collect();
    let history: Vec<u64> = files.history.iter().map(|line| line.time).collect();
    for (name, times) in [("messages.jsonl", messages), ("history.jsonl", history)] {
        if let Some(index) = times.windows(2).position(|pair| pair[0] > pair[1]) {
            // Name the second line of the pair, counting from 1.
            return Err(format!("{name}, line {}", index + 2));
        }
    }
    Ok(())
}

fn ids_are_sequential(files: &RunFiles) -> Result<(), String> {
    let sent = files.records.iter().filter(|record| record.event == "send");
    for (expected, record) in (0..).zip(sent) {
        ensure!(record.id == expected, "{} instead of {expected}", record.id);
    }
    Ok(())
}

fn every_message_is_accounted_for(files: &RunFiles) -> Result<(), String> {
    let mut in_flight = 0;
    for message in files.messages.values() {
        let copies = if message.duplicated.is_some() { 2 } else { 1 };
        let outcomes = &message.outcomes;
        ensure!(
            outcomes.len() <= copies,
            "id {} has {copies} copies, but the outcomes {outcomes:?}",
            message.id
        );
        in_flight += copies - outcomes.len();
    }

    let metric = files.metric("net.in-flight-at-end");
    ensure!(
        in_flight as f64 == metric,
        "{in_flight} copies have no outcome, net.in-flight-at-end is {metric}"
    );
    Ok(())
}

fn network_metrics_match(files: &RunFiles) -> Result<(), String> {
    let mut counters = count_messages(files);

    // A drop reason that only the metrics mention must have a count of zero.
    let metrics = files.results["metrics"]
        .as_object()
        .expect("missing metrics");
    for name in metrics
        .keys()
        .filter(|name| name.starts_with("net.dropped."))
    {
        counters.add(name, 0);
    }

    for (name, counted) in counters.0 {
        let reported = files.metric(&name);
        ensure!(
            counted as f64 == reported,
            "{name} is {reported}, the journal has {counted}"
        );
    }
    messages_per_operation(files)
}

/// Counts by metric name.
#[derive(Default)]
struct Counters(BTreeMap<String, usize>);

impl Counters {
    fn add(&mut self, name: &str, amount: usize) {
        *self.0.entry(name.to_owned()).or_default() += amount;
    }
}

/// Computes the network metrics from the journal.
fn count_messages(files: &RunFiles) -> Counters {
    let mut counters = Counters::default();
    for message in files.messages.values() {
        let side = if message.between_servers() {
            "servers"
        } else {
            "clients"
        };
        counters.add("net.all.msgs", 1);
        counters.add(&format!("net.{side}.msgs"), 1);
        counters.add(&format!("net.{side}.bytes"), message.size);
        counters.add(
            &format!("net.{side}.delivered"),
            message.deliveries().count(),
        );
        counters.add("net.duplicates", usize::from(message.duplicated.is_some()));

        for outcome in &message.outcomes {
            if let Some(reason) = &outcome.reason {
                counters.add("net.dropped", 1);
                counters.add(&format!("net.dropped.{reason}"), 1);
            }
        }
    }
    counters
}

/// Checks the messages per operation, unless the run was aborted and has none.
fn messages_per_operation(files: &RunFiles) -> Result<(), String> {
    let operations = files.metric("ops.count").max(1.0);
    if let Some(overall) = files.results["metrics"]["net.servers.msgs-per-op"].as_f64() {
        let expected = files.metric("net.servers.msgs") / operations;
        ensure!(
            (expected - overall).abs() < 1e-9,
            "net.servers.msgs-per-op is {overall}, expected {expected}"
        );
    }
    Ok(())
}

/// Returns the checked operations: those of the generator and of the last round of final reads.
fn checked_operations(files: &RunFiles) -> BTreeSet<usize> {
    let last_round = rounds(files).last().copied().unwrap_or(0);
    let retried: BTreeSet<usize> = retries(files).into_values().collect();
    files
        .history
        .iter()
        .filter(|line| line.is_invocation() && (!line.recovery || line.time >= last_round))
        .map(|line| line.op.expect("missing operation index"))
        .filter(|op| !retried.contains(op))
        .collect()
}

/// Maps each retry of a final read to the operation that returned an error.
fn retries(files: &RunFiles) -> BTreeMap<usize, usize> {
    let mut previous_by_node = BTreeMap::new();
    let mut retries = BTreeMap::new();
    for line in files.history.iter().filter(|line| line.recovery) {
        if let Some(previous) = previous_by_node.insert(&line.node, line)
            && is_retry(line, previous)
            && let (Some(retry), Some(failed)) = (line.op, previous.op)
        {
            retries.insert(retry, failed);
        }
    }
    retries
}

/// Returns `true` if `line` repeats a request to which the node replied with an error.
fn is_retry(line: &HistoryEntry, previous: &HistoryEntry) -> bool {
    let Some((error, _)) = &previous.error else {
        return false;
    };
    let is_error_reply = !["timeout", "node-down", "malformed-reply"].contains(&error.as_str());
    is_error_reply && previous.f == line.f && previous.value == line.value
}

/// Returns the start times of the rounds of final reads.
///
/// Polls only continue a round, as do transactions that neither repeat their node's first one nor
/// read a key again.
/// Silent nodes take turns, so a round lasts until some node is asked again.
fn rounds(files: &RunFiles) -> BTreeSet<u64> {
    let invocations: Vec<&HistoryEntry> = files
        .history
        .iter()
        .filter(|line| line.recovery && line.is_invocation())
        .collect();
    let first_values: Vec<_> = invocations
        .iter()
        .filter(|line| line.time == invocations[0].time)
        .map(|line| (&line.node, &line.value))
        .collect();
    let retries = retries(files);

    let mut starts = BTreeSet::new();
    let mut asked = BTreeMap::new();
    let mut round: Vec<&HistoryEntry> = Vec::new();
    for &line in &invocations {
        let is_retry = line.op.is_some_and(|op| retries.contains_key(&op));
        let continues_round = match line.f.as_str() {
            "poll" => true,
            "dequeue" => follows_item(files, line),
            "txn" => {
                !first_values.contains(&(&line.node, &line.value))
                    && !round.iter().any(|earlier| reads_again(line, earlier))
            }
            _ => false,
        };
        round.push(line);
        if is_retry || continues_round {
            continue;
        }
        if starts.is_empty() || asked.get(&line.node).is_some_and(|&time| time < line.time) {
            starts.insert(line.time);
            asked.clear();
            round.retain(|other| other.time == line.time);
        }
        asked.insert(&line.node, line.time);
    }
    starts
}

/// Returns `true` if a transaction reads a key of an `earlier` one, unless it is the same step of a
/// round on another node.
fn reads_again(line: &HistoryEntry, earlier: &HistoryEntry) -> bool {
    let is_same_step = line.node != earlier.node && line.value == earlier.value;
    let (Some(steps), Some(others)) = (line.value.as_array(), earlier.value.as_array()) else {
        return false;
    };
    !is_same_step && steps.iter().any(|step| others.contains(step))
}

/// Returns `true` if the previous dequeue of the drain on the node of `line` returned an item.
fn follows_item(files: &RunFiles, line: &HistoryEntry) -> bool {
    let previous = files
        .history
        .iter()
        .rfind(|other| other.recovery && other.node == line.node && other.op < line.op);
    previous.is_some_and(|previous| previous.kind == "ok" && !previous.value.is_null())
}

fn operation_metrics_match(files: &RunFiles) -> Result<(), String> {
    let checked = checked_operations(files);
    for (kind, metric) in [
        ("invoke", "ops.count"),
        ("ok", "ops.ok"),
        ("fail", "ops.fail"),
        ("info", "ops.info"),
    ] {
        let counted = files
            .history
            .iter()
            .filter(|line| line.kind == kind && line.op.is_some_and(|op| checked.contains(&op)))
            .count();
        let reported = files.metric(metric);
        ensure!(
            counted as f64 == reported,
            "{metric} is {reported}, the history has {counted}"
        );
    }

    let rounds = rounds(files).len();
    let reported = files.metric("recovery.rounds");
    ensure!(
        rounds as f64 <= reported,
        "recovery.rounds is {reported}, the history has {rounds}"
    );
    Ok(())
}

fn operations_complete(files: &RunFiles) -> Result<(), String> {
    let mut open: BTreeMap<usize, &HistoryEntry> = BTreeMap::new();
    let mut next = 0;
    for line in files.client_history() {
        let op = line.op.expect("missing operation index");
        if line.is_invocation() {
            ensure!(op == next, "expected operation {next}, found {op}");
            open.insert(op, line);
            next += 1;
        } else if let Some(invocation) = open.remove(&op) {
            completion_matches(invocation, line)?;
        } else {
            return Err(format!("{line:?} was not invoked, or already completed"));
        }
    }

    let pending = open.len();
    let reported = files.metric("ops.pending");
    ensure!(
        pending as f64 == reported,
        "{pending} never completed, ops.pending is {reported}"
    );
    Ok(())
}

fn completion_matches(invocation: &HistoryEntry, completion: &HistoryEntry) -> Result<(), String> {
    let is_same_operation = invocation.process == completion.process
        && invocation.f == completion.f
        && invocation.node == completion.node
        && invocation.client == completion.client;
    ensure!(
        is_same_operation,
        "{invocation:?} does not match {completion:?}"
    );

    // Exactly the unsuccessful operations have an error, but a poll is ok even if its commit fails.
    let is_ok = completion.kind == "ok";
    ensure!(
        is_ok == completion.error.is_none() || completion.f == "poll",
        "{completion:?}"
    );

    // Only an operation that returns a result may complete with another value.
    let is_only_acknowledged =
        ["broadcast", "add", "write", "cas"].contains(&completion.f.as_str());
    let has_result = is_ok && !is_only_acknowledged;
    ensure!(
        has_result || completion.value == invocation.value,
        "{invocation:?} does not match {completion:?}"
    );
    Ok(())
}

fn processes_are_sequential(files: &RunFiles) -> Result<(), String> {
    let mut busy = BTreeSet::new();
    let mut ended = BTreeSet::new();
    for line in files.client_history() {
        let process = line.process.as_u64().ok_or_else(|| format!("{line:?}"))?;
        if line.is_invocation() {
            ensure!(
                !ended.contains(&process),
                "process {process} had ended with info: {line:?}"
            );
            let was_idle = busy.insert(process);
            ensure!(
                was_idle,
                "process {process} already had an operation in flight: {line:?}"
            );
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
    let mut process_and_node_of: BTreeMap<&str, (u64, &str)> = BTreeMap::new();
    let mut client_of: BTreeMap<u64, &str> = BTreeMap::new();
    for line in files.client_history() {
        let process = line.process.as_u64().unwrap_or_default();
        let client = line.client.as_deref().unwrap_or("?");
        let node = line.node.as_deref().unwrap_or("?");
        ensure!(is_client(client) && client != CONTROL, "{line:?}");

        let owner = *process_and_node_of.entry(client).or_insert((process, node));
        ensure!(
            owner == (process, node),
            "{client} belonged to process {owner:?}: {line:?}"
        );

        let first_client = *client_of.entry(process).or_insert(client);
        ensure!(
            first_client == client,
            "process {process} used client {first_client}: {line:?}"
        );
    }
    requests_are_numbered(files)
}

/// Checks that the `msg_id`s that a client sends to a node increase. Only the control client may send to
/// several nodes.
fn requests_are_numbered(files: &RunFiles) -> Result<(), String> {
    let mut last_msg_ids: BTreeMap<(&str, &str), u64> = BTreeMap::new();
    let mut destinations: BTreeMap<&str, &str> = BTreeMap::new();
    for message in files.messages.values() {
        let client = message.src.as_str();
        if !is_client(client) {
            continue;
        }

        let msg_id = message.msg_id.unwrap_or(0);
        let previous = last_msg_ids.insert((client, &message.dest), msg_id);
        ensure!(
            msg_id > previous.unwrap_or(0),
            "expected a msg_id above {previous:?} from {client}: {message:?}"
        );

        let first_dest = *destinations.entry(client).or_insert(&message.dest);
        ensure!(
            client == CONTROL || first_dest == message.dest,
            "{client} previously sent to {first_dest}: {message:?}"
        );
    }
    Ok(())
}

/// The messages of clients, by client and time.
#[derive(Default)]
struct ClientMessages<'a> {
    /// The `msg_id` of the last request that was sent.
    requests: BTreeMap<(&'a str, u64), u64>,
    /// The `in_reply_to` of each reply that was delivered.
    replies: BTreeMap<(&'a str, u64), Vec<u64>>,
}

impl<'a> ClientMessages<'a> {
    fn new(files: &'a RunFiles) -> ClientMessages<'a> {
        let mut index = ClientMessages::default();
        for message in files.messages.values() {
            if is_client(&message.src)
                && let Some(msg_id) = message.msg_id
            {
                index
                    .requests
                    .insert((&message.src, message.sent_at), msg_id);
            }
            if is_client(&message.dest)
                && let Some(in_reply_to) = message.in_reply_to
            {
                for time in message.deliveries() {
                    index
                        .replies
                        .entry((&message.dest, time))
                        .or_default()
                        .push(in_reply_to);
                }
            }
        }
        index
    }
}

fn completions_match_replies(files: &RunFiles) -> Result<(), String> {
    let messages = ClientMessages::new(files);
    let mut invoked_at: BTreeMap<usize, u64> = BTreeMap::new();
    for line in files.client_history() {
        let op = line.op.unwrap_or_default();
        if line.is_invocation() {
            invoked_at.insert(op, line.time);
        }
        if line.kind != "ok" || line.error.is_some() {
            continue;
        }

        // Client-local operations take no time and send nothing.
        let start = invoked_at[&op];
        if ["assign", "crash"].contains(&line.f.as_str()) && line.time == start {
            continue;
        }

        let client = line.client.as_deref().unwrap_or("?");
        let Some(msg_id) = messages.requests.get(&(client, start)) else {
            return Err(format!("nothing was sent for {line:?}"));
        };
        // A poll completes on the reply to its commit, and the next poll may start then.
        let has_reply = messages
            .replies
            .get(&(client, line.time))
            .is_some_and(|replies| line.f == "poll" || replies.contains(msg_id));
        ensure!(
            has_reply,
            "no reply to {msg_id} was delivered at that time: {line:?}"
        );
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

    for record in &files.records {
        let message = &files.messages[&record.id];
        if record.event == "send" && message.dest == CONTROL && message.kind == "init_ok" {
            states.insert(&message.src, InitState::Initialized);
        }
        if record.event != "deliver" || message.is_segment {
            continue;
        }
        let Some(state) = states.get_mut(message.dest.as_str()) else {
            continue;
        };
        if is_init(message) {
            *state = InitState::Initializing;
            continue;
        }

        let is_allowed = match state {
            InitState::Uninitialized => false,
            InitState::Initializing => !is_client(&message.src),
            InitState::Initialized => true,
        };
        ensure!(is_allowed, "at {}: {message:?}", record.time);
    }
    operations_wait_for_setup(files)
}

/// Checks that every node has answered the last setup request before the first operation starts.
fn operations_wait_for_setup(files: &RunFiles) -> Result<(), String> {
    let Some(first) = files.history.iter().find(|line| line.is_invocation()) else {
        return Ok(());
    };
    let has_topology = files
        .messages
        .values()
        .any(|message| message.kind == "topology" && message.src == CONTROL);
    let last_reply = if has_topology {
        "topology_ok"
    } else {
        "init_ok"
    };

    for node in &files.nodes {
        let ready_at = files
            .messages
            .values()
            .find(|message| {
                message.src == *node && message.dest == CONTROL && message.kind == last_reply
            })
            .map(|message| message.sent_at);
        ensure!(
            ready_at.is_some_and(|time| time <= first.time),
            "operations started at {}, {node} was ready at {ready_at:?}",
            first.time
        );
    }
    Ok(())
}

fn is_init(message: &Message) -> bool {
    message.src == CONTROL && message.kind == "init"
}

/// One activation of a process fault.
struct Activation<'a> {
    name: &'a str,
    kind: &'a ProcessFault,
    /// The names of the targeted nodes.
    nodes: Vec<&'a str>,
    start: u64,
    /// The end time, or `u64::MAX` if the fault never ended.
    end: u64,
}

impl<'a> Activation<'a> {
    /// Reads a fault record of `results.json`. Returns `None` unless a process fault started.
    fn from_record(record: &'a serde_json::Value, files: &'a RunFiles) -> Option<Activation<'a>> {
        let name = record["name"].as_str().expect("missing name");
        let fault = scheduled_fault(files, name).expect("fault is missing from faults.toml");
        let Action::Process {
            nodes, fault: kind, ..
        } = &fault.action
        else {
            return None;
        };

        // Dynamic targets are chosen during the run, so only the record has them.
        let nodes = if fault.reactive.targets.is_some() {
            let names = record["nodes"].as_array()?;
            names.iter().filter_map(serde_json::Value::as_str).collect()
        } else {
            nodes
                .iter()
                .map(|&node| files.nodes[node].as_str())
                .collect()
        };

        Some(Activation {
            name: &fault.name,
            kind,
            nodes,
            start: record["start_ns"].as_u64()?,
            end: record["end_ns"].as_u64().unwrap_or(u64::MAX),
        })
    }
}

/// Finds the fault of an activation, whose name may have a suffix such as `.2`.
fn scheduled_fault<'a>(files: &'a RunFiles, name: &str) -> Option<&'a Fault> {
    let faults = &files.schedule.faults;
    if let Some(fault) = faults.iter().find(|fault| fault.name == name) {
        return Some(fault);
    }
    let (base_name, _) = name.rsplit_once('.')?;
    faults.iter().find(|fault| fault.name == base_name)
}

fn process_faults(files: &RunFiles) -> impl Iterator<Item = Activation<'_>> {
    let records = files.results["faults"].as_array().expect("missing faults");
    records
        .iter()
        .filter_map(|record| Activation::from_record(record, files))
}

fn nothing_after_a_kill(files: &RunFiles) -> Result<(), String> {
    for fault in process_faults(files) {
        if matches!(
            fault.kind,
            ProcessFault::Pause | ProcessFault::Clock { .. } | ProcessFault::DiskError(_)
        ) {
            continue;
        }
        for node in &fault.nodes {
            // A delivery at the exact time of the kill may have preceded it.
            let next = files
                .delivered_to(node)
                .into_iter()
                .find(|&(time, message)| {
                    time > fault.start || (time == fault.start && is_init(message))
                });
            ensure!(
                next.is_none_or(|(_, message)| is_init(message)),
                "{} started at {}, but {node} then received {next:?}",
                fault.name,
                fault.start
            );
        }
    }
    Ok(())
}

fn stopped_nodes_are_inactive(files: &RunFiles) -> Result<(), String> {
    for fault in process_faults(files) {
        if matches!(
            fault.kind,
            ProcessFault::Restart | ProcessFault::Clock { .. } | ProcessFault::DiskError(_)
        ) {
            continue;
        }

        let Activation {
            name,
            nodes,
            start,
            end,
            ..
        } = fault;
        let during = files
            .records
            .iter()
            .filter(|record| start < record.time && record.time < end);
        for record in during {
            let message = &files.messages[&record.id];
            let sent = record.event == "send" && nodes.contains(&message.src.as_str());
            let received = record.event == "deliver" && nodes.contains(&message.dest.as_str());
            ensure!(
                message.is_segment || (!sent && !received),
                "{name} from {start} to {end}, but at {}: {message:?}",
                record.time
            );
        }
    }
    Ok(())
}
