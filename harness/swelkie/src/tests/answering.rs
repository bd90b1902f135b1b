//! Tests of members that stop answering one kind of request, and of correct designs that look alike.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use swelkie_analysis::check::{CheckResult, JournalAnalysis, OwnChecks, check_run};
use swelkie_checkers::Validity;
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_engine::{Engine, FinishedRun};
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{Message, NodeId, Time};

use super::mutations::{Store, error};
use crate::plan::Plan;
use crate::{FaultKind, RunSpec, RunSpecBuilder};

/// A request of a client.
pub(super) struct Request<'a> {
    /// The index of the node that has received it.
    pub node: usize,
    pub kind: &'a str,
    pub body: &'a Value,
    /// The time since the node started, in seconds.
    pub time: f64,
    /// The number of earlier requests of this kind to this node.
    pub earlier: usize,
}

impl Request<'_> {
    /// Returns `true` for the requests of one `kind` that n1 receives after the first three.
    pub(super) fn is_fourth_or_later(&self, kind: &str) -> bool {
        self.node == 1 && self.kind == kind && self.earlier >= 3
    }

    pub(super) fn is_register_update(&self) -> bool {
        matches!(self.kind, "write" | "cas")
    }
}

/// What a node does with a request.
#[derive(Clone, Copy)]
pub(super) enum Reaction {
    Serve,
    Ignore,
    /// Replies with the error `temporarily-unavailable`.
    Refuse,
    /// Replies with the error `abort`.
    Abort,
    /// Serves the request, and sends the reply twice.
    ServeTwice,
    /// Serves the request after this many seconds.
    Delay(f64),
}

pub(super) fn ignore_if(condition: bool) -> Reaction {
    if condition {
        Reaction::Ignore
    } else {
        Reaction::Serve
    }
}

type Behavior = Arc<Mutex<dyn FnMut(&Request) -> Reaction + Send>>;

/// A node that shares its store with the others, and pings the first node once a second. The first
/// node pings the second.
struct Member {
    workload: String,
    store: Arc<Mutex<Store>>,
    behavior: Behavior,
    started: Time,
    counts: BTreeMap<String, usize>,
    delayed: Vec<(Timer, Message)>,
}

impl Member {
    fn execute(&self, message: &Message) -> Value {
        let mut store = self.store.lock().unwrap();
        store.execute(&self.workload, &message.body.parse().unwrap())
    }
}

impl Node for Member {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.started = cx.now();
        cx.set_timer(Duration::from_secs(1));
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        let kind = body["type"].as_str().unwrap();
        match kind {
            "ping" | "topology" => {
                return cx.reply(message, &json!({"type": format!("{kind}_ok")}));
            }
            "ping_ok" => return,
            _ => {}
        }

        let count = self.counts.entry(kind.to_owned()).or_default();
        let request = Request {
            node: cx.members().iter().position(|id| id == cx.id()).unwrap(),
            kind,
            body: &body,
            time: cx.now().since(self.started).as_secs_f64(),
            earlier: *count,
        };
        *count += 1;

        let reaction = self.behavior.lock().unwrap()(&request);
        match reaction {
            Reaction::Serve => cx.reply(message, &self.execute(message)),
            Reaction::Ignore => {}
            Reaction::Refuse => cx.reply(message, &error(11)),
            Reaction::Abort => cx.reply(message, &error(14)),
            Reaction::ServeTwice => {
                let reply = self.execute(message);
                cx.reply(message, &reply);
                cx.reply(message, &reply);
            }
            Reaction::Delay(seconds) => {
                let timer = cx.set_timer(Duration::from_secs_f64(seconds));
                self.delayed.push((timer, message.clone()));
            }
        }
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        if let Some(position) = self.delayed.iter().position(|(due, _)| *due == timer) {
            let (_, message) = self.delayed.remove(position);
            return cx.reply(&message, &self.execute(&message));
        }
        if let Some(peer) = cx.members().iter().find(|&id| id != cx.id()).cloned() {
            cx.request(&peer, &json!({"type": "ping"}));
            cx.set_timer(Duration::from_secs(1));
        }
    }
}

/// How long the engine waits. The time is virtual either way.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Mode {
    Simulated,
    Live,
}

pub(super) const MODES: [Mode; 2] = [Mode::Simulated, Mode::Live];

pub(super) struct Checked {
    pub run: FinishedRun,
    pub result: CheckResult,
}

impl Checked {
    /// Returns the validity, and each anomaly as its kind and its node.
    fn summary(&self) -> (Validity, Vec<String>) {
        let anomalies =
            self.result
                .verdict
                .anomalies
                .iter()
                .map(|anomaly| match &anomaly.node_name {
                    Some(node) => format!("{} {node}", anomaly.kind),
                    None => anomaly.kind.to_string(),
                });
        (self.result.verdict.validity, anomalies.collect())
    }

    #[track_caller]
    pub(super) fn assert_finds(&self, validity: Validity, anomaly: &str) {
        let expected = (validity, vec![anomaly.to_owned()]);
        assert_eq!(self.summary(), expected, "{}", self.text());
    }

    #[track_caller]
    pub(super) fn assert_valid(&self) {
        assert_eq!(self.summary(), (Validity::Valid, vec![]), "{}", self.text());
    }

    pub(super) fn text(&self) -> &str {
        let first = self.result.verdict.anomalies.first();
        first.map_or("", |anomaly| &anomaly.text)
    }

    fn progress_time(&self) -> Duration {
        self.run.milestones.end - self.run.milestones.probed.unwrap()
    }
}

/// Returns six seconds of a workload on three nodes.
pub(super) fn spec(workload: &str) -> RunSpecBuilder {
    RunSpec::builder(workload)
        .builtin("echo")
        .sim(true)
        .no_store()
        .seed(1)
        .node_count(3)
        .rate(30.0)
        .time_limit(Duration::from_secs(6))
}

pub(super) fn with_fault(spec: RunSpecBuilder, fault: &str) -> RunSpecBuilder {
    spec.faults(swelkie_faults::parse("faults", &format!("fault = [{{ {fault} }}]")).unwrap())
}

fn run_nodes(spec: &RunSpec, mode: Mode, make_node: impl Fn() -> Box<dyn Node>) -> Checked {
    let mut plan = Plan::new(spec).unwrap();
    plan.config.simulated = mode == Mode::Simulated;
    let names = plan.config.node_names();
    let mut engine = Engine::new(plan.config);
    let mut make_node = |_| make_node();
    let limits = Limits::default();
    Simulation::new(&mut engine, &mut make_node, spec.seed(), &names, limits).run(&mut |_, _| {});

    let run = engine.into_outcome();
    let requirements = &plan.resolved.requirements;
    let result = check_run(&run, requirements, &OwnChecks::default(), |_| {
        JournalAnalysis::default()
    });
    Checked { run, result }
}

pub(super) fn run(
    spec: RunSpecBuilder,
    mode: Mode,
    behavior: impl FnMut(&Request) -> Reaction + Send + 'static,
) -> Checked {
    run_members(&spec.build(), mode, behavior)
}

pub(super) fn run_members(
    spec: &RunSpec,
    mode: Mode,
    behavior: impl FnMut(&Request) -> Reaction + Send + 'static,
) -> Checked {
    let store = Arc::<Mutex<Store>>::default();
    let behavior: Behavior = Arc::new(Mutex::new(behavior));
    run_nodes(spec, mode, || {
        Box::new(Member {
            workload: spec.workload().to_owned(),
            store: store.clone(),
            behavior: behavior.clone(),
            started: Time::ZERO,
            counts: BTreeMap::new(),
            delayed: Vec::new(),
        })
    })
}

/// Workloads, each with a kind of request that does not keep a node from its final reads.
pub(super) const REQUESTS: [(&str, &str); 9] = [
    ("broadcast", "broadcast"),
    ("g-counter", "add"),
    ("lin-kv", "write"),
    ("lin-kv", "cas"),
    ("kafka", "send"),
    ("kafka", "commit_offsets"),
    ("kafka", "list_committed_offsets"),
    ("bank", "transfer"),
    ("queue", "enqueue"),
];

/// Like [`spec`], but with enough operations that every node gets several of each kind.
pub(super) fn busy_spec(workload: &str) -> RunSpecBuilder {
    spec(workload).rate(if workload == "kafka" { 150.0 } else { 30.0 })
}

#[test]
fn member_that_ignores_one_kind_of_request_is_invalid() {
    let reads = [("broadcast", "read"), ("kafka", "poll")];
    for (workload, kind) in REQUESTS.into_iter().chain(reads) {
        for mode in MODES {
            let checked = run(busy_spec(workload), mode, move |request| {
                ignore_if(request.is_fourth_or_later(kind))
            });
            checked.assert_finds(Validity::Invalid, "stopped-answering n1");
            let start = format!("n1 stopped answering `{kind}` requests. ");
            assert!(checked.text().starts_with(&start), "{}", checked.text());
        }
    }
}

/// A node that sends nothing to its peers, so only its replies to clients show that it is alive.
/// After two seconds, n1 ignores reads.
struct Loner {
    store: Arc<Mutex<Store>>,
    started: Time,
}

impl Node for Loner {
    fn init(&mut self, _members: &[NodeId], cx: &mut Context) {
        self.started = cx.now();
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        let is_late = cx.now().since(self.started) > Duration::from_secs(2);
        if is_late && cx.id() == &cx.members()[1] && body["type"] == "read" {
            return;
        }
        let reply = self.store.lock().unwrap().execute("lin-kv", &body);
        cx.reply(message, &reply);
    }

    fn timeout(&mut self, _timer: Timer, _cx: &mut Context) {}
}

#[test]
fn silence_during_the_last_reads_is_traced_to_the_first_ignored_read() {
    let spec = spec("lin-kv").time_limit(Duration::from_secs(8)).build();
    let store = Arc::<Mutex<Store>>::default();
    let checked = run_nodes(&spec, Mode::Simulated, || {
        Box::new(Loner {
            store: store.clone(),
            started: Time::ZERO,
        })
    });
    checked.assert_finds(Validity::Invalid, "unresponsive n1");

    let text = checked.text();
    assert!(
        text.contains("Its `read` requests had already been timing out since 2."),
        "{text}"
    );
}

#[test]
fn faults_are_no_suspects_for_a_request_that_never_succeeded() {
    let spec = spec("g-counter").time_limit(Duration::from_secs(30));
    let fault = r#"kind = "partition", targets = ["n1"], at = "1s", for = "1s""#;
    let checked = run(with_fault(spec, fault), Mode::Simulated, |request| {
        ignore_if(request.kind == "read")
    });

    let text = checked.text();
    assert!(
        text.ends_with(" answered `add`, but `read` never succeeded"),
        "{text}"
    );
}

/// Hides the number of attempts and the times from 100 s on, which depend on the retry policy.
fn without_wait(text: &str) -> String {
    let mut words: Vec<&str> = Vec::new();
    for word in text.split(' ') {
        let is_count = words.last() == Some(&"the");
        let is_hidden = word
            .parse::<f64>()
            .is_ok_and(|number| is_count || number >= 100.0);
        words.push(if is_hidden { "[n]" } else { word });
    }
    words.join(" ")
}

#[test]
fn evidence_names_the_request_and_what_still_works() {
    let mut texts = String::new();
    for (workload, kind) in [("broadcast", "broadcast"), ("kafka", "commit_offsets")] {
        let spec = with_fault(
            busy_spec(workload),
            "kind = 'partition', targets = 'n2', at = '1s', for = '2s'",
        );
        let checked = run(spec, Mode::Simulated, move |request| {
            ignore_if(request.node == 1 && request.kind == kind && request.time > 2.0)
        });
        // The warning that the member is not serving would only repeat the anomaly.
        assert_eq!(checked.result.violations.len(), 0);
        texts += &format!("{}\n\n", checked.text());
    }

    let checked = run(spec("txn-list-append"), Mode::Simulated, |request| {
        let mut steps = request.body["txn"].as_array().unwrap().iter();
        ignore_if(request.node == 1 && request.time > 2.0 && steps.any(|step| step[0] != "r"))
    });
    texts += &format!("{}\n\n", checked.text());

    let checked = run(busy_spec("kafka"), Mode::Simulated, |request| {
        ignore_if(request.kind == "commit_offsets" && request.earlier >= 3)
    });
    let texts = without_wait(&texts);
    insta::assert_snapshot!(texts + checked.text());
}

#[test]
fn one_answer_is_enough_among_many_members() {
    for seed in 0..3 {
        let spec = spec("broadcast").node_count(12).rate(50.0).seed(seed);
        let checked = run(spec, Mode::Simulated, |request| {
            ignore_if(request.node == 1 && request.kind == "broadcast" && request.earlier > 0)
        });
        checked.assert_finds(Validity::Invalid, "stopped-answering n1");
    }
}

#[test]
fn timeout_while_a_peer_is_paused_hides_nothing() {
    let spec = with_fault(
        spec("broadcast").time_limit(Duration::from_secs(12)),
        "kind = 'pause', targets = 'n2', at = '2s', for = '2s'",
    );
    let checked = run(spec, Mode::Simulated, |request| {
        let is_forwarded = request.node == 0 && (2.1..3.9).contains(&request.time);
        let is_stuck = request.node == 1 && request.earlier > 0;
        ignore_if(request.kind == "broadcast" && (is_forwarded || is_stuck))
    });
    checked.assert_finds(Validity::Invalid, "stopped-answering n1");
}

#[test]
fn period_need_not_be_at_the_start() {
    let spec = spec("lin-kv").time_limit(Duration::from_secs(10));
    let checked = run(spec, Mode::Simulated, |request| {
        let is_stuck = request.node == 1 && request.kind == "cas" && request.time > 7.0;
        ignore_if(request.time < 1.0 || is_stuck)
    });
    checked.assert_finds(Validity::Invalid, "stopped-answering n1");
}

#[test]
fn member_that_has_only_aborted_must_still_answer() {
    let checked = run(
        spec("g-counter"),
        Mode::Simulated,
        |request| match request.kind {
            "add" if request.node == 1 && request.time > 2.0 => Reaction::Ignore,
            "add" if request.node == 1 => Reaction::Abort,
            _ => Reaction::Serve,
        },
    );
    checked.assert_finds(Validity::Invalid, "stopped-answering n1");
}

#[test]
fn member_is_asked_again_after_a_last_fault() {
    // The refusal keeps the rule for `not-serving` from asking.
    let spec = with_fault(
        spec("g-counter"),
        "kind = 'pause', targets = 'n2', at = '5.9s'",
    );
    let checked = run(spec, Mode::Simulated, |request| match request.kind {
        "add" if request.node == 1 && request.time > 6.0 => Reaction::Ignore,
        "add" if request.earlier == 0 => Reaction::Refuse,
        _ => Reaction::Serve,
    });
    checked.assert_finds(Validity::Invalid, "stopped-answering n1");
}

#[test]
fn duplicate_replies_to_other_requests_hide_nothing() {
    let checked = run(spec("broadcast"), Mode::Simulated, |request| {
        if request.is_fourth_or_later("broadcast") {
            Reaction::Ignore
        } else {
            Reaction::ServeTwice
        }
    });
    checked.assert_finds(Validity::Invalid, "stopped-answering n1");
}

#[test]
fn responding_to_peers_excuses_only_a_possible_follower() {
    for mode in MODES {
        let stuck = run(spec("echo"), mode, |request| {
            ignore_if(request.node == 0 && request.earlier >= 3)
        });
        stuck.assert_finds(Validity::Invalid, "unresponsive n0");

        let follower = run(spec("echo"), mode, |request| ignore_if(request.node == 0));
        follower.assert_finds(Validity::Unknown, "unresponsive n0");
    }
}

#[test]
fn request_that_no_member_serves_is_a_lack_of_progress() {
    for kind in ["send", "commit_offsets", "list_committed_offsets"] {
        for reaction in [Reaction::Ignore, Reaction::Refuse] {
            for (mode, validity) in [
                (Mode::Simulated, Validity::Invalid),
                (Mode::Live, Validity::Unknown),
            ] {
                let checked = run(spec("kafka"), mode, move |request| {
                    if request.kind == kind && request.time > 3.0 {
                        reaction
                    } else {
                        Reaction::Serve
                    }
                });
                checked.assert_finds(validity, "no-progress");
                let start = format!("a {kind} never succeeded");
                assert!(checked.text().starts_with(&start), "{}", checked.text());
            }
        }
    }
}

#[test]
fn member_is_not_blamed_if_the_others_fail_too() {
    // The other members serve the first add of the progress phase, and no later one.
    let mut late_adds = 0;
    let checked = run(spec("g-counter"), Mode::Simulated, move |request| {
        late_adds += usize::from(request.kind == "add" && request.time > 6.5);
        ignore_if(request.is_fourth_or_later("add") || (request.kind == "add" && late_adds > 1))
    });
    checked.assert_finds(Validity::Invalid, "no-progress");
}

#[test]
fn member_is_not_blamed_for_an_outage_of_the_whole_cluster() {
    // No add succeeds for longer than n1 is waited for, apart from the first of the progress phase.
    let mut late_adds = 0;
    let checked = run(spec("g-counter"), Mode::Simulated, move |request| {
        late_adds += usize::from(request.kind == "add" && request.time > 6.5);
        let is_out = request.is_fourth_or_later("add") || (request.kind == "add" && late_adds > 1);
        ignore_if(is_out && request.time < 180.0)
    });
    checked.assert_valid();
    assert!(checked.progress_time() > Duration::from_secs(150));
}

#[test]
fn errors_and_late_replies_are_answers() {
    for (workload, kind) in REQUESTS {
        for reaction in [Reaction::Refuse, Reaction::Delay(7.0)] {
            for mode in MODES {
                let checked = run(busy_spec(workload), mode, move |request| {
                    if request.is_fourth_or_later(kind) {
                        reaction
                    } else {
                        Reaction::Serve
                    }
                });
                checked.assert_valid();
            }
        }
    }
}

#[test]
fn member_may_work_through_a_backlog() {
    // One update takes n1 three seconds. The only `write` in its queue waits for longer than a live
    // run does.
    let mut busy_until: f64 = 0.0;
    let spec = spec("lin-kv").time_limit(Duration::from_secs(40));
    let checked = run(spec, Mode::Live, move |request| match request.kind {
        _ if request.node != 1 || request.time < 2.0 => Reaction::Serve,
        "write" if request.time < 38.0 => Reaction::Serve,
        "write" | "cas" => {
            busy_until = busy_until.max(request.time) + 3.0;
            Reaction::Delay(busy_until - request.time)
        }
        _ => Reaction::Serve,
    });
    checked.assert_valid();
}

#[test]
fn one_blocked_key_is_not_a_blocked_kind_of_request() {
    let cases = [("lin-kv", "write"), ("lin-kv", "cas"), ("kafka", "send")];
    for (workload, kind) in cases {
        for mode in MODES {
            // With one key at a time, the blocked key is the only one that the member has seen.
            let mut spec = spec(workload).build();
            if workload == "kafka" {
                spec.key_count = Some(1);
            }
            let checked = run_members(&spec, mode, move |request| {
                let key = &request.body["key"];
                ignore_if(request.is_fourth_or_later(kind) && (key == 0 || key == "0"))
            });
            checked.assert_valid();
            assert!(
                checked.progress_time() < Duration::from_secs(1),
                "{workload} {kind}"
            );
        }
    }
}

#[test]
fn commits_of_one_blocked_key_are_not_all_commits() {
    for nodes in [1..2, 0..3] {
        let checked = run(busy_spec("kafka"), Mode::Live, move |request| {
            let is_blocked =
                request.kind == "commit_offsets" && request.body["offsets"].get("0").is_some();
            ignore_if(is_blocked && nodes.contains(&request.node) && request.time > 2.0)
        });
        checked.assert_valid();
    }
}

#[test]
fn commits_of_the_only_key_are_not_all_commits() {
    let mut spec = busy_spec("kafka").build();
    spec.key_count = Some(1);
    spec.max_writes_per_key = Some(10_000);
    let checked = run_members(&spec, Mode::Live, |request| {
        ignore_if(request.is_fourth_or_later("commit_offsets"))
    });
    checked.assert_valid();
}

#[test]
fn commit_that_does_not_advance_the_offset_may_be_refused() {
    let mut committed = BTreeMap::new();
    let checked = run(spec("kafka"), Mode::Simulated, move |request| {
        if request.kind != "commit_offsets" {
            return Reaction::Serve;
        }
        let mut has_advanced = false;
        for (key, offset) in request.body["offsets"].as_object().unwrap() {
            let highest = committed.entry(key.clone()).or_insert(None);
            has_advanced |= offset.as_u64() > *highest;
            *highest = offset.as_u64().max(*highest);
        }
        if has_advanced {
            Reaction::Serve
        } else {
            Reaction::Refuse
        }
    });
    checked.assert_valid();
}

#[test]
fn followers_may_ignore_writes_however_the_leader_changes() {
    for (node_count, rate) in [(2, 5.0), (2, 60.0), (3, 5.0), (3, 30.0)] {
        // If the leader changes more often than the clients write, every write can reach a leader by
        // chance. The history is then the same as if all nodes had been answering.
        for term in [0.3, 1.0, 2.5]
            .into_iter()
            .filter(|term| term * rate >= 5.0)
        {
            for seed in 0..4 {
                // The leader changes after each term, until shortly before the time limit.
                let spec = spec("lin-kv").node_count(node_count).rate(rate).seed(seed);
                let checked = run(spec, Mode::Simulated, move |request| {
                    let leader = (request.time.min(5.0) / term) as usize % node_count;
                    ignore_if(request.is_register_update() && request.node != leader)
                });
                let (validity, anomalies) = checked.summary();
                assert_ne!(
                    validity,
                    Validity::Invalid,
                    "{node_count} {rate} {term} {seed}: {anomalies:?}"
                );
                assert!(checked.progress_time() < Duration::from_secs(10));
            }
        }
    }
}

#[test]
fn new_leader_may_serve_the_writes_that_it_has_held_back() {
    for seed in 0..4 {
        let spec = spec("lin-kv").node_count(2).rate(100.0).seed(seed);
        let checked = run(spec, Mode::Simulated, |request| match request.node {
            _ if !request.is_register_update() => Reaction::Serve,
            0 => ignore_if(request.time > 0.5),
            _ => Reaction::Delay((0.5 - request.time).max(0.0)),
        });
        checked.assert_valid();
    }
}

#[test]
fn followers_may_answer_only_while_there_is_no_leader() {
    let checked = run(spec("lin-kv"), Mode::Simulated, |request| {
        if request.time < 3.0 {
            Reaction::Refuse
        } else {
            ignore_if(request.is_register_update() && request.node != 0)
        }
    });
    checked.assert_valid();
}

#[test]
fn followers_may_refuse_while_they_know_no_leader() {
    // The leader works throughout, but the followers do not hear from it at first.
    for (workload, kind) in REQUESTS {
        let checked = run(busy_spec(workload), Mode::Simulated, move |request| {
            if request.node == 0 || request.kind != kind {
                Reaction::Serve
            } else if request.time < 3.0 {
                Reaction::Refuse
            } else {
                Reaction::Ignore
            }
        });
        checked.assert_valid();
    }
}

#[test]
fn live_run_cannot_tell_a_hang_during_a_fault_from_a_backoff() {
    let run_with_partition = |start: &str, mode, recovery_time: f64| {
        let fault = format!("kind = 'partition', targets = 'n2', at = '{start}'");
        let spec = with_fault(spec("lin-kv").time_limit(Duration::from_secs(20)), &fault);
        run(spec, mode, move |request| {
            let is_blocked = (4.0..recovery_time).contains(&request.time);
            ignore_if(request.node == 1 && request.is_register_update() && is_blocked)
        })
    };

    run_with_partition("3s", Mode::Simulated, 80.0).assert_valid();
    let backing_off = run_with_partition("3s", Mode::Live, 80.0);
    backing_off.assert_finds(Validity::Unknown, "stopped-answering n1");
    assert!(
        backing_off.text().contains("pass --sim"),
        "{}",
        backing_off.text()
    );

    for (start, mode) in [("3s", Mode::Simulated), ("12s", Mode::Live)] {
        let stuck = run_with_partition(start, mode, f64::MAX);
        stuck.assert_finds(Validity::Invalid, "stopped-answering n1");
    }
}

#[test]
fn faults_are_no_suspects_for_a_hang_that_began_before_them() {
    // n1 hangs after a second, and the other nodes after four.
    let text_with_partition = |timing: &str, reaction| {
        let fault = format!("kind = 'partition', targets = 'n2', {timing}");
        let spec = with_fault(spec("g-counter"), &fault);
        let checked = run(spec, Mode::Simulated, move |request| {
            let hang = if request.node == 1 { 1.0 } else { 4.0 };
            if request.kind == "add" && request.time > hang {
                reaction
            } else {
                Reaction::Serve
            }
        });
        checked.assert_finds(Validity::Invalid, "no-progress");
        checked.text().to_owned()
    };

    let before = text_with_partition("at = '3s', for = '2s'", Reaction::Ignore);
    assert!(
        before.contains("n1 has answered no such request since 1."),
        "{before}"
    );
    assert!(before.contains("before the first fault"), "{before}");
    assert!(
        !before.contains("partition") && !before.contains("--recovery"),
        "{before}"
    );

    let between = text_with_partition("for = '100ms', every = '3s'", Reaction::Ignore);
    assert!(between.contains("before the next fault"), "{between}");

    for (start, reaction) in [("1s", Reaction::Ignore), ("3s", Reaction::Refuse)] {
        let text = text_with_partition(&format!("at = '{start}', for = '2s'"), reaction);
        assert!(text.contains("faults since then"), "{text}");
        assert!(!text.contains("before the first fault"), "{text}");
    }
}

#[test]
fn member_may_wait_for_a_lost_peer_or_lack_its_data() {
    for fault in [
        "targets = 'n2', forever = true",
        "targets = 'n1', for = '10ms', wipe = true",
    ] {
        let spec = with_fault(
            spec("g-counter"),
            &format!("kind = 'kill', at = '3s', {fault}"),
        );
        let checked = run(spec, Mode::Simulated, |request| {
            ignore_if(request.is_fourth_or_later("add"))
        });
        checked.assert_valid();
    }
}

#[test]
fn member_that_may_have_been_removed_need_not_answer() {
    let fault = "kind = 'operator', targets = 'n0', at = '1s', request = { type = 'remove-node', node = 'n1' }";
    let checked = run(
        with_fault(spec("g-counter"), fault),
        Mode::Simulated,
        |request| ignore_if(request.kind == "remove-node" || request.is_fourth_or_later("add")),
    );
    assert_eq!(checked.run.membership.uncertain().count(), 1);
    assert_ne!(checked.summary().0, Validity::Invalid, "{}", checked.text());
}

#[test]
fn healthy_members_are_asked_nothing_more() {
    for (workload, probes) in [("broadcast", 2), ("kafka", 3)] {
        let checked = run(busy_spec(workload), Mode::Live, |_| Reaction::Serve);
        checked.assert_valid();
        assert_eq!(checked.run.history.probes.len(), probes, "{workload}");
    }
}

/// A broadcast node that acknowledges a value only after all of its neighbors have. It sends the
/// value again, with exponential backoff, until they do.
#[derive(Default)]
struct Synchronous {
    neighbors: Vec<NodeId>,
    values: BTreeSet<u64>,
    /// The requests that wait for neighbors, by value.
    waiting: BTreeMap<u64, (Message, BTreeSet<NodeId>)>,
    /// The value and the delay of each timer.
    retries: Vec<(Timer, u64, Duration)>,
}

impl Synchronous {
    /// Sends `value` to the neighbors that have not acknowledged it, and again after `delay`.
    fn spread(&mut self, value: u64, delay: Duration, cx: &mut Context) {
        let Some((_, missing)) = self.waiting.get(&value) else {
            return;
        };
        for neighbor in missing {
            cx.request(neighbor, &json!({"type": "gossip", "message": value}));
        }
        self.retries.push((cx.set_timer(delay), value, delay));
    }

    fn acknowledge(request: &Message, value: u64, cx: &mut Context) {
        if cx.members().contains(&request.src) {
            cx.reply(request, &json!({"type": "gossip_ok", "message": value}));
        } else {
            cx.reply(request, &json!({"type": "broadcast_ok"}));
        }
    }
}

impl Node for Synchronous {
    fn init(&mut self, _members: &[NodeId], _cx: &mut Context) {}

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        let value = body["message"].as_u64().unwrap_or_default();
        match body["type"].as_str().unwrap() {
            "topology" => {
                let neighbors = body["topology"][cx.id().as_str()].clone();
                self.neighbors = serde_json::from_value(neighbors).unwrap();
                return cx.reply(message, &json!({"type": "topology_ok"}));
            }
            "read" => {
                return cx.reply(
                    message,
                    &json!({"type": "read_ok", "messages": self.values}),
                );
            }
            "gossip_ok" => {
                if let Some((_, missing)) = self.waiting.get_mut(&value) {
                    missing.remove(&message.src);
                }
            }
            _ if !self.values.insert(value) => return Self::acknowledge(message, value, cx),
            _ => {
                let others = self.neighbors.iter().filter(|&id| *id != message.src);
                self.waiting
                    .insert(value, (message.clone(), others.cloned().collect()));
                self.spread(value, Duration::from_millis(300), cx);
            }
        }

        if self
            .waiting
            .get(&value)
            .is_some_and(|(_, missing)| missing.is_empty())
        {
            let (request, _) = self.waiting.remove(&value).unwrap();
            Self::acknowledge(&request, value, cx);
        }
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        let position = self.retries.iter().position(|retry| retry.0 == timer);
        let (_, value, delay) = self.retries.swap_remove(position.unwrap());
        self.spread(value, delay * 3 / 2, cx);
    }
}

#[test]
fn broadcast_may_wait_for_all_neighbors() {
    let check = |spec: RunSpecBuilder, mode| {
        let spec = spec.node_count(5).rate(10.0).build();
        run_nodes(&spec, mode, || Box::new(Synchronous::default())).assert_valid();
    };
    for mode in MODES {
        for fault in [
            "kind = 'partition', targets = 'n1', at = '3s'",
            "kind = 'pause', targets = 'n1', at = '3s'",
            "kind = 'kill', targets = 'n4', at = '3s', forever = true",
        ] {
            check(with_fault(spec("broadcast"), fault), mode);
        }
        for seed in 0..4 {
            let faults = [FaultKind::Partition, FaultKind::Loss, FaultKind::Pause];
            let spec = spec("broadcast").seed(seed).nemesis(faults);
            check(spec.nemesis_interval(Duration::from_secs(2)), mode);
        }
    }
}
