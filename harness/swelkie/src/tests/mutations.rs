//! Mutation tests: every workload runs against a correct store, and against each generic defect.
//!
//! An oracle shows that a checker matches its definition. These tests show that the definition
//! catches broken systems. The expected results are the table in the guide.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::time::Duration;

use rand::RngExt as _;
use serde_json::{Value, json};
use swelkie_analysis::check::{CheckResult, JournalAnalysis, OwnChecks, check_run};
use swelkie_checkers::transactions::Model;
use swelkie_checkers::{AnomalyKind, Validity, Verdict};
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Engine, FinishedRun};
use swelkie_nodes::{Context, Node};
use swelkie_protocol::{Message, NodeId, Time};
use swelkie_workloads::registry;

use crate::plan::Plan;
use crate::{Duplicates, ModelName, RunSpec};

/// The probability that a defect affects a write.
const DEFECT_CHANCE: f64 = 0.15;
/// The delay of a repeated write, and the age of the state that a stale read returns.
const LAG: Duration = Duration::from_millis(300);
/// The period in which a replica that gets stuck is out of service. It outlasts the time limit.
const OUTAGE: Range<Duration> = Duration::from_millis(1500)..Duration::from_millis(3100);

/// The defects, in the order of the columns of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Defect {
    DropsWrite,
    RepeatsWrite,
    AppliesFailedWrite,
    NeverReplicates,
    ForgetsInRestart,
    ServesStaleReads,
    /// The last node stops applying writes at the start of the [`OUTAGE`]. During it, that node
    /// refuses reads and all writes are indeterminate, so only the final state shows the defect.
    HasStuckReplica,
    /// Some transactions pause for the [`LAG`] after their first step, without isolation, and later
    /// abort without an undo. The table has no column for this.
    AbortsLate,
}

pub(super) const DEFECTS: [Defect; 7] = [
    Defect::DropsWrite,
    Defect::RepeatsWrite,
    Defect::AppliesFailedWrite,
    Defect::NeverReplicates,
    Defect::ForgetsInRestart,
    Defect::ServesStaleReads,
    Defect::HasStuckReplica,
];

/// The state of a sequential store, of which each workload uses one part.
#[derive(Clone, Default)]
pub(super) struct Store {
    number: i64,
    items: VecDeque<Value>,
    values: BTreeMap<String, Value>,
    lists: BTreeMap<String, Vec<Value>>,
}

impl Store {
    /// Executes a request of `workload`, and returns the reply.
    pub(super) fn execute(&mut self, workload: &str, request: &Value) -> Value {
        let kind = request["type"].as_str().unwrap();
        let result = match (workload, kind) {
            (_, "topology") => Ok(json!({})),
            ("echo", _) => Ok(json!({"echo": request["echo"]})),
            ("unique-ids", _) => {
                self.number += 1;
                Ok(json!({"id": self.number}))
            }
            ("broadcast", "read") => Ok(json!({"messages": self.items})),
            ("broadcast", _) => self.push(&request["message"]),
            ("g-set", "read") => Ok(json!({"value": self.items})),
            ("g-set", _) => self.push(&request["element"]),
            ("g-counter" | "pn-counter", "read") => Ok(json!({"value": self.number})),
            ("g-counter" | "pn-counter", _) => {
                self.number += request["delta"].as_i64().unwrap();
                Ok(json!({}))
            }
            ("lin-kv", _) => self.register(kind, request),
            ("kafka", _) => Ok(self.log(kind, request)),
            ("txn-list-append" | "txn-rw-register", _) => Ok(self.transaction(request)),
            ("bank", _) => self.bank(kind, request),
            ("queue", "dequeue") => Ok(json!({"item": self.items.pop_front()})),
            ("queue", _) => self.push(&request["item"]),
            _ => panic!("the store does not implement {workload}"),
        };
        match result {
            Ok(mut reply) => {
                reply["type"] = format!("{kind}_ok").into();
                reply
            }
            Err(code) => error(code),
        }
    }

    fn push(&mut self, item: &Value) -> Result<Value, u32> {
        self.items.push_back(item.clone());
        Ok(json!({}))
    }

    fn register(&mut self, kind: &str, request: &Value) -> Result<Value, u32> {
        let key = request["key"].to_string();
        let new = match (kind, self.values.get(&key)) {
            ("write", _) => &request["value"],
            (_, None) => return Err(20),
            ("read", Some(value)) => return Ok(json!({"value": value})),
            (_, Some(value)) if *value != request["from"] => return Err(22),
            _ => &request["to"],
        };
        self.values.insert(key, new.clone());
        Ok(json!({}))
    }

    fn log(&mut self, kind: &str, request: &Value) -> Value {
        let offsets = request["offsets"].as_object().into_iter().flatten();
        match kind {
            "send" => {
                let key = request["key"].as_str().unwrap();
                let log = self.lists.entry(key.to_owned()).or_default();
                log.push(json!([log.len(), request["msg"]]));
                json!({"offset": log.len() - 1})
            }
            "poll" => {
                let mut reply = json!({"msgs": {}});
                for (key, start) in offsets {
                    let start = start.as_u64().unwrap() as usize;
                    reply["msgs"][key] =
                        json!(self.lists.get(key).and_then(|log| log.get(start..)));
                }
                reply
            }
            "commit_offsets" => {
                self.values
                    .extend(offsets.map(|(key, offset)| (key.clone(), offset.clone())));
                json!({})
            }
            _ => json!({"offsets": self.values}),
        }
    }

    fn transaction(&mut self, request: &Value) -> Value {
        let mut steps = request["txn"].clone();
        for step in steps.as_array_mut().unwrap() {
            let stored = self.values.entry(step[1].to_string()).or_default();
            match (step[0].as_str().unwrap(), stored) {
                ("r", stored) => step[2] = stored.clone(),
                ("w", stored) => *stored = step[2].clone(),
                (_, Value::Array(list)) => list.push(step[2].clone()),
                (_, stored) => *stored = json!([step[2]]),
            }
        }
        json!({"txn": steps})
    }

    fn bank(&mut self, kind: &str, request: &Value) -> Result<Value, u32> {
        for account in 0..5 {
            self.values.entry(account.to_string()).or_insert(20.into());
        }
        if kind == "read" {
            return Ok(json!({"balances": self.values}));
        }

        let amount = request["amount"].as_i64().unwrap();
        for (account, change) in [("from", -amount), ("to", amount)] {
            let stored = self.values.get_mut(&request[account].to_string()).unwrap();
            match stored.as_i64().unwrap() + change {
                ..0 => return Err(22),
                balance => *stored = balance.into(),
            }
        }
        Ok(json!({}))
    }
}

pub(super) fn error(code: u32) -> Value {
    json!({"type": "error", "code": code})
}

fn is_write(request: &Value) -> bool {
    match request["type"].as_str().unwrap() {
        "txn" => {
            let mut steps = request["txn"].as_array().unwrap().iter();
            steps.any(|step| step[0] != "r")
        }
        "read" | "poll" | "list_committed_offsets" | "dequeue" => false,
        _ => true,
    }
}

/// A node that forwards every request to the first node, which keeps a durable [`Store`].
struct Mutant {
    workload: String,
    defect: Option<Defect>,
    /// The time of `init` on the node's clock, from which the [`OUTAGE`] is measured.
    started: Time,
    store: Store,
    /// The client's request for each forwarded one.
    forwarded: BTreeMap<u64, Message>,
    /// The writes to apply again, with the times at which they are due.
    repeats: VecDeque<(Time, Value)>,
    /// The transactions that will abort, with the times at which they do.
    doomed: Vec<(Time, Message)>,
    /// An old state, and the later requests with the times at which they reach it.
    replica: Store,
    backlog: VecDeque<(Time, Value)>,
}

impl Mutant {
    fn new(workload: &str, defect: Option<Defect>) -> Mutant {
        Mutant {
            workload: workload.to_owned(),
            defect,
            started: Time::ZERO,
            store: Store::default(),
            forwarded: BTreeMap::new(),
            repeats: VecDeque::new(),
            doomed: Vec::new(),
            replica: Store::default(),
            backlog: VecDeque::new(),
        }
    }

    fn commit(&mut self, request: &Value, cx: &mut Context) -> Value {
        cx.store(request);
        cx.sync();
        if self.defect != Some(Defect::HasStuckReplica) || cx.now() < self.started + OUTAGE.start {
            self.backlog.push_back((cx.now() + LAG, request.clone()));
        }
        self.store.execute(&self.workload, request)
    }

    /// Serves a request that a client or another node has sent.
    fn serve(&mut self, sender: &NodeId, request: &Value, cx: &mut Context) -> Value {
        let now = cx.now();
        while let Some((_, write)) = pop_due(&mut self.repeats, now) {
            self.commit(&write, cx);
        }
        while let Some((_, old)) = pop_due(&mut self.backlog, now) {
            self.replica.execute(&self.workload, &old);
        }

        if self.defect == Some(Defect::ServesStaleReads) && !is_write(request) {
            return self.replica.execute(&self.workload, request);
        }

        let elapsed = now.since(self.started);
        if self.defect == Some(Defect::HasStuckReplica) && elapsed >= OUTAGE.start {
            let is_stuck = cx.members().last() == Some(sender);
            match (is_write(request), OUTAGE.contains(&elapsed)) {
                (true, true) => {
                    self.commit(request, cx);
                    return error(13);
                }
                (false, true) if is_stuck => return error(11),
                (false, false) if is_stuck => return self.replica.execute(&self.workload, request),
                _ => {}
            }
        }

        let is_affected = request["type"] != "topology" && cx.rng().random_bool(DEFECT_CHANCE);
        match self.defect.filter(|_| is_affected && is_write(request)) {
            Some(Defect::DropsWrite) => self.store.clone().execute(&self.workload, request),
            Some(Defect::RepeatsWrite) => {
                self.repeats.push_back((now + LAG, request.clone()));
                self.commit(request, cx)
            }
            Some(Defect::AppliesFailedWrite) => {
                self.commit(request, cx);
                error(11)
            }
            _ => self.commit(request, cx),
        }
    }
}

fn pop_due(queue: &mut VecDeque<(Time, Value)>, now: Time) -> Option<(Time, Value)> {
    let &(due, _) = queue.front()?;
    if due <= now { queue.pop_front() } else { None }
}

impl Node for Mutant {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.started = cx.now();
        if self.defect == Some(Defect::ForgetsInRestart) {
            return;
        }
        for record in cx.stored() {
            let request = serde_json::from_slice(record).unwrap();
            self.store.execute(&self.workload, &request);
        }
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let mut body: Value = message.body.parse().unwrap();
        let fields = body.as_object_mut().unwrap();
        fields.remove("msg_id");
        let primary = cx.members()[0].clone();

        let now = cx.now();
        for (_, request) in self.doomed.extract_if(.., |(due, _)| *due <= now) {
            cx.reply(&request, &error(30));
        }

        if let Some(id) = fields.remove("in_reply_to") {
            // A node that was killed has forgotten its requests.
            if let Some(request) = self.forwarded.remove(&id.as_u64().unwrap()) {
                cx.reply(&request, &body);
            }
        } else if *cx.id() == primary
            && self.defect == Some(Defect::AbortsLate)
            && cx.rng().random_bool(DEFECT_CHANCE)
        {
            let (first, rest) = body["txn"].as_array().unwrap().split_at(1);
            self.commit(&json!({"type": "txn", "txn": first}), cx);
            self.repeats
                .push_back((now + LAG, json!({"type": "txn", "txn": rest})));
            self.doomed.push((now + 2 * LAG, message.clone()));
        } else if *cx.id() == primary || self.defect == Some(Defect::NeverReplicates) {
            let reply = self.serve(&message.src, &body, cx);
            cx.reply(message, &reply);
        } else {
            let id = cx.request(&primary, &body);
            self.forwarded.insert(id, message.clone());
        }
    }
}

/// A row of the table in the guide.
pub(super) struct Row {
    pub workload: String,
    /// The option that follows the name of the workload, or an empty string.
    pub option: String,
    /// For each of [`DEFECTS`], `true` if the workload must catch it.
    catches: Vec<bool>,
}

pub(super) fn guide_rows() -> Vec<Row> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../guide/verdicts.md");
    let guide = std::fs::read_to_string(path).unwrap();
    let lines = guide
        .lines()
        .skip_while(|line| !line.starts_with("| Workload | Dropped"))
        .skip(2)
        .take_while(|line| line.starts_with('|'));

    let mut rows = Vec::new();
    for line in lines {
        let mut cells = line.trim_matches('|').split('|').map(str::trim);
        let command = cells.next().unwrap().trim_matches('`');
        let (workload, option) = command.split_once(' ').unwrap_or((command, ""));
        let catches = cells.map(|cell| match cell {
            "caught" => true,
            "allowed" => false,
            _ => panic!("unexpected cell in {line}"),
        });
        rows.push(Row {
            workload: workload.to_owned(),
            option: option.to_owned(),
            catches: catches.collect(),
        });
    }
    rows
}

fn verdict(row: &Row, defect: Option<Defect>, seed: u64) -> Verdict {
    run(&row.workload, &row.option, defect, seed).verdict
}

/// Simulates three nodes. A restart would excuse a few losses, so only two cases have one.
pub(super) fn spec(workload: &str, option: &str, defect: Option<Defect>, seed: u64) -> RunSpec {
    let mut spec = RunSpec::builder(workload)
        .builtin("echo")
        .sim(true)
        .no_store()
        .seed(seed)
        .node_count(3)
        .rate(60.0)
        .time_limit(Duration::from_secs(3))
        .build();
    spec.no_messages = Some(true);
    spec.run_to_end = Some(true);
    spec.latency = Some(Duration::from_millis(2));
    spec.rpc_timeout = Some(Duration::from_millis(100));
    spec.recovery = Some(Duration::from_secs(1));
    if matches!(defect, None | Some(Defect::ForgetsInRestart)) {
        let restart = "fault = [{ kind = 'restart', targets = 'n0', at = '1.5s' }]";
        spec.faults = Some(swelkie_faults::parse("faults", restart).unwrap().into());
    }
    if defect == Some(Defect::HasStuckReplica) {
        let pause = "fault = [{ kind = 'pause', targets = 'n2', at = '1.5s', for = '10ms' }]";
        spec.faults = Some(swelkie_faults::parse("faults", pause).unwrap().into());
    }
    match option {
        "" => {}
        "--strict" => spec.strict = Some(true),
        "--recovery-fixed" => spec.recovery_fixed = Some(true),
        "--consistency-models linearizable" => {
            spec.consistency_models = Some(vec![ModelName::Linearizable]);
        }
        "n1 stays down" => {
            let kill = "fault = [{ kind = 'kill', targets = 'n1', at = '1s', forever = true }]";
            spec.faults = Some(swelkie_faults::parse("faults", kill).unwrap().into());
        }
        "--duplicates forbid" => spec.duplicates = Some(Duplicates::Forbid),
        other => {
            let name = other.strip_prefix("--consistency-models ").expect(other);
            let model = Model::from_name(name).unwrap();
            spec.consistency_models = Some(vec![ModelName::Transactional(model)]);
        }
    }
    spec
}

fn run(workload: &str, option: &str, defect: Option<Defect>, seed: u64) -> CheckResult {
    simulate(&spec(workload, option, defect, seed), defect).1
}

pub(super) fn simulate(spec: &RunSpec, defect: Option<Defect>) -> (FinishedRun, CheckResult) {
    let workload = spec.workload();
    let plan = Plan::new(spec).unwrap();
    let names = plan.config.node_names();
    let mut engine = Engine::new(plan.config);
    let mut make_node = |_| Box::new(Mutant::new(workload, defect)) as Box<dyn Node>;
    let limits = Limits::default();
    Simulation::new(&mut engine, &mut make_node, spec.seed(), &names, limits).run(&mut |_, _| {});

    let outcome = engine.into_outcome();
    let result = check_run(
        &outcome,
        &plan.resolved.requirements,
        &OwnChecks::default(),
        |_| JournalAnalysis::default(),
    );
    (outcome, result)
}

/// Returns the kinds of the anomalies, of the non-fatal violations and of the warnings.
fn findings(result: &CheckResult) -> [Vec<&str>; 3] {
    let verdict = &result.verdict;
    let anomalies = verdict.anomalies.iter().map(|each| each.kind.as_str());
    let violations = result.violations.iter().map(|each| each.kind.as_str());
    let warnings = verdict.warnings.iter().map(|each| each.kind.as_str());
    [
        anomalies.collect(),
        violations.collect(),
        warnings.collect(),
    ]
}

#[test]
fn stuck_replica_is_reported_only_after_repeated_reads() {
    let cases: [(&str, &str, [&[&str]; 3]); 8] = [
        ("g-counter", "", [&["partial"], &[], &[]]),
        (
            "g-counter",
            "--recovery-fixed",
            [&[], &[], &["different-sums"]],
        ),
        ("kafka", "", [&[], &["not-serving"], &[]]),
        ("kafka", "--recovery-fixed", [&[], &[], &["stale-polls"]]),
        ("kafka", "n1 stays down", [&[], &[], &["stale-polls"]]),
        ("lin-kv", "", [&["wrongly-rejected"], &[], &[]]),
        (
            "txn-rw-register",
            "",
            [&["G-single-item-realtime"], &[], &[]],
        ),
        // The other nodes have every append, and the model allows stale reads.
        (
            "txn-list-append",
            "--consistency-models serializable",
            [&[], &[], &[]],
        ),
    ];
    for (workload, option, expected) in cases {
        let result = run(workload, option, Some(Defect::HasStuckReplica), 1);
        let mut found = findings(&result);
        found[0].truncate(1);
        assert_eq!(found, expected, "{workload} {option}");
    }
}

#[test]
fn replicas_that_catch_up_are_not_reported() {
    for (workload, option) in [
        ("g-counter", ""),
        ("kafka", "--strict"),
        ("txn-list-append", "--consistency-models serializable"),
    ] {
        let result = run(workload, option, Some(Defect::ServesStaleReads), 1);
        assert_eq!(findings(&result), [[""; 0]; 3], "{workload}");
        assert!(result.verdict.metrics.count_of("recovery.rounds") > 1);
    }
}

#[test]
fn final_reads_tell_lost_appends_from_stale_reads() {
    let is_lost = |defect| {
        let anomalies = run("txn-list-append", "", Some(defect), 1)
            .verdict
            .anomalies;
        assert_ne!(anomalies, []);
        anomalies
            .iter()
            .any(|each| each.kind == AnomalyKind::LostAppend)
    };
    assert!(!is_lost(Defect::ServesStaleReads));
    assert!(is_lost(Defect::DropsWrite));

    // These appends are gone although they have been read, and no later append replaces them.
    let option = "--consistency-models serializable";
    let result = run("txn-list-append", option, Some(Defect::ForgetsInRestart), 1);
    assert!(findings(&result)[2].contains(&"lost-append"));
}

#[test]
fn every_workload_has_a_row_and_accepts_the_correct_store() {
    let rows = guide_rows();
    for name in registry::checked_names() {
        let has_row = |row: &Row| row.workload == name && row.option.is_empty();
        assert!(rows.iter().any(has_row), "the guide has no row for {name}");
    }

    for row in &rows {
        assert_eq!(row.catches.len(), DEFECTS.len(), "{}", row.workload);
        let verdict = verdict(row, None, 1);
        assert_eq!(verdict.validity, Validity::Valid, "{verdict:?}");
        assert_eq!(verdict.warnings, [], "{}", row.workload);
    }
}

/// Describes each defect for which the runs with the first `seeds` seeds contradict `row`.
fn contradictions(row: &Row, seeds: u64) -> Vec<String> {
    let mut failures = Vec::new();
    let defects = DEFECTS.into_iter().map(Some).zip(row.catches.clone());
    for (defect, must_catch) in defects.chain([(None, false)]) {
        // A defect may escape with one seed, so it needs at least two.
        let (expected, tried, required) = if must_catch {
            let tried = seeds.max(2);
            (Validity::Invalid, tried, tried - 1)
        } else {
            (Validity::Valid, seeds, seeds)
        };
        let count = (1..=tried)
            .filter(|&seed| verdict(row, defect, seed).validity == expected)
            .take(required as usize)
            .count() as u64;
        if count < required {
            failures.push(format!(
                "{} {} with {defect:?}: {count} of {tried} seeds are {expected:?}",
                row.workload, row.option
            ));
        }
    }
    failures
}

fn assert_table_holds(seeds: u64) {
    // Few other tests of this crate are slow, so one thread would leave the other cores idle.
    let rows = guide_rows();
    let failures: Vec<String> = std::thread::scope(|scope| {
        let threads: Vec<_> = rows
            .iter()
            .map(|row| scope.spawn(move || contradictions(row, seeds)))
            .collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .collect()
    });
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
#[ignore = "slow"]
fn each_workload_catches_the_defects_that_the_guide_says() {
    assert_table_holds(1);
}

#[test]
#[ignore = "nightly"]
fn nightly_each_workload_catches_the_defects_that_the_guide_says_with_more_seeds() {
    // The guide promises nine out of ten seeds.
    assert_table_holds(10);
}
