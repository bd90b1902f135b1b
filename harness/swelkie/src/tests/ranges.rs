//! Seeded property tests of the rules by which times are measured, under random faults.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde_json::{Value, json};
use swelkie_checkers::{Metric, Metrics, Nanos, TimeRange, Validity};
use swelkie_nodes::{Context, Node, Timer};
use swelkie_protocol::{Message, NodeId, Seed};
use swelkie_store::archive::{Archive, Completion};
use swelkie_store::report::RangeCause;

use crate::plan::Plan;
use crate::{FaultKind, Harness, RunSpec};

const MILLISECOND: Nanos = 1_000_000;

/// Returns a random test of nodes that keep their values on disk, and that tolerate its faults.
fn random_test(seed: u64) -> RunSpec {
    let mut rng = Seed(seed).fork("test");
    let nodes = ["flood-retry", "flood-retry:retry=1500ms", "hub-acked"];
    let faults = [
        "partition",
        "kill",
        "pause",
        "partition,kill",
        "partition,pause,duplicate",
    ];
    let keys = format!(
        "workload = 'broadcast'\nsim = true\nno-report = true\nseed = {seed}\ntime-limit = 5\n\
         nemesis-interval = 1\nbuiltin = '{}'\nnemesis = '{}'\nrate = {}\nlatency = {}",
        nodes.choose(&mut rng).unwrap(),
        faults.choose(&mut rng).unwrap(),
        rng.random_range(5..40),
        rng.random_range(1..100),
    );
    toml::from_str(&keys).unwrap()
}

fn run(spec: RunSpec, harness: &Harness) -> (tempfile::TempDir, Archive) {
    let directory = tempfile::tempdir().unwrap();
    let spec = RunSpec {
        store: Some(directory.path().to_owned()),
        ..spec
    };
    let plan = Plan::with_harness(&spec, harness).unwrap();
    plan.run(&mut ()).unwrap();
    let archive = Archive::open(&directory.path().join("latest")).unwrap();
    (directory, archive)
}

#[test]
fn number_in_a_limit_does_not_change_the_history() {
    let metrics = [
        "time.recovery",
        "time.first-success",
        "broadcast.stable-latency.max",
    ];
    for seed in 0..12 {
        let metric = metrics[seed as usize % metrics.len()];
        let mut rng = Seed(seed).fork("limits");
        let histories = [1..500, 500..20_000].map(|millis| {
            let limit = format!("{metric} < {}ms", rng.random_range(millis));
            let spec = RunSpec {
                assert: Some(vec![limit.into()]),
                ..random_test(seed)
            };
            let (_store, archive) = run(spec, &Harness::default());
            fs::read(archive.directory.join("history.jsonl")).unwrap()
        });
        assert!(histories[0] == histories[1], "seed {seed}");
    }
}

/// The way in which [`Honest`] nodes pass values on.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Gossip {
    /// Lists of all values.
    Lists,
    /// The same lists in strings, which cannot be followed.
    Hidden,
    /// Lists from n0, and intervals from the other nodes.
    Mixed,
    /// Digests, which are answered with the missing values. A node also pushes its clients' values.
    Digests,
}

/// The behavior of the [`Honest`] nodes of a run.
#[derive(Clone, Copy, Debug)]
struct Design {
    gossip: Gossip,
    /// `true` if n1 applies gossip 400 ms late.
    is_late: bool,
    /// `true` if a node keeps only the values of its own clients when it restarts.
    forgets: bool,
    /// `true` if a node needs [`WRITE`] to store gossip, and is sometimes killed in that time.
    writes_slowly: bool,
}

const WRITE: Duration = Duration::from_millis(5);
const KILLS_BEFORE_WRITES: &str = "[[fault]]\nkind = 'kill'\ntargets = 'n1'\nfor = '1ms'\n\
    on = { delivered = { type = 'gossip' }, to = 'n1', skip = 9 }";

/// The current design, and what its nodes have recorded.
struct Diary {
    design: Design,
    /// The time at which each node answered its first read, which relates its clock to the run's.
    first_reads: BTreeMap<String, Nanos>,
    /// By node and value, the times on the node's clock at which the value became visible.
    shown: BTreeMap<(String, u64), Vec<Nanos>>,
}

/// A registered node takes no arguments, so it shares its diary through this variable.
static DIARY: Mutex<Option<Diary>> = Mutex::new(None);

fn with_diary<T>(action: impl FnOnce(&mut Diary) -> T) -> T {
    action(DIARY.lock().unwrap().as_mut().unwrap())
}

fn design() -> Design {
    with_diary(|diary| diary.design)
}

/// A node that sends all its values to all peers on a timer, and records when it first serves each.
#[derive(Default)]
struct Honest {
    visible: BTreeSet<u64>,
    /// The values that the node has yet to apply, by the timer that it waits for.
    held: Vec<(Timer, Vec<u64>)>,
}

impl Honest {
    const INTERVAL: Duration = Duration::from_millis(700);

    fn show(&mut self, value: u64, is_own: bool, cx: &mut Context) {
        if !self.visible.insert(value) {
            return;
        }
        if is_own || !design().forgets {
            cx.store(&value);
        }

        let key = (cx.id().to_string(), value);
        with_diary(|diary| diary.shown.entry(key).or_default().push(cx.now().nanos()));
    }
}

impl Node for Honest {
    fn init(&mut self, _: &[NodeId], cx: &mut Context) {
        let stored = cx.stored().map(serde_json::from_slice::<u64>);
        self.visible = stored.map(Result::unwrap).collect();
        cx.set_timer(Honest::INTERVAL);
    }

    fn receive(&mut self, message: &Message, cx: &mut Context) {
        let body: Value = message.body.parse().unwrap();
        match body["type"].as_str().unwrap() {
            "broadcast" => {
                self.show(body["message"].as_u64().unwrap(), true, cx);
                cx.reply(message, &json!({"type": "broadcast_ok"}));
                if design().gossip == Gossip::Digests {
                    send_to_all(&json!({"type": "push", "values": [body["message"]]}), cx);
                }
            }
            "read" => {
                let (node, now) = (cx.id().to_string(), cx.now().nanos());
                with_diary(|diary| _ = diary.first_reads.entry(node).or_insert(now));
                cx.reply(
                    message,
                    &json!({"type": "read_ok", "messages": self.visible}),
                );
            }
            "topology" => cx.reply(message, &json!({"type": "topology_ok"})),
            "digest" => {
                let ids = serde_json::from_value(body["ids"].clone()).unwrap();
                let values = &self.visible - &ids;
                cx.send(&message.src, &json!({"type": "gossip", "values": values}));
            }
            _ => {
                let mut values: Vec<u64> = match &body["values"] {
                    Value::String(text) => serde_json::from_str(text).unwrap(),
                    list => serde_json::from_value(list.clone()).unwrap(),
                };
                if body["type"] == "intervals" {
                    values = values
                        .chunks(2)
                        .flat_map(|ends| ends[0]..=ends[1])
                        .collect();
                }

                if design().is_late && cx.id().as_str() == "n1" {
                    let timer = cx.set_timer(Duration::from_millis(400));
                    self.held.push((timer, values));
                } else if design().writes_slowly {
                    self.held.push((cx.set_timer(WRITE), values));
                } else {
                    for value in values {
                        self.show(value, false, cx);
                    }
                }
            }
        }
    }

    fn timeout(&mut self, timer: Timer, cx: &mut Context) {
        if let Some(index) = self.held.iter().position(|(own, _)| *own == timer) {
            for value in self.held.remove(index).1 {
                self.show(value, false, cx);
            }
            return;
        }

        let values = Vec::from_iter(self.visible.iter().copied());
        let body = match design().gossip {
            Gossip::Hidden => json!({"type": "gossip", "values": json!(values).to_string()}),
            Gossip::Digests => json!({"type": "digest", "ids": values}),
            Gossip::Mixed if cx.id().as_str() != "n0" => {
                let runs = values.chunk_by(|a, b| a + 1 == *b);
                let ends = Vec::from_iter(runs.flat_map(|run| [run[0], run[run.len() - 1]]));
                json!({"type": "intervals", "values": ends})
            }
            Gossip::Lists | Gossip::Mixed => json!({"type": "gossip", "values": values}),
        };
        send_to_all(&body, cx);
        cx.set_timer(Honest::INTERVAL);
    }
}

fn send_to_all(body: &Value, cx: &mut Context) {
    for peer in cx.members().to_owned() {
        if peer != *cx.id() {
            cx.send(&peer, body);
        }
    }
}

/// What has really happened to one acknowledged value on one node.
struct Truth {
    value: u64,
    invoked: Nanos,
    acked: Nanos,
    /// The times at which the node began to serve the value.
    shown: Vec<Nanos>,
    /// The times at which the node was killed.
    kills: Vec<Nanos>,
    /// `true` if the node forgets the value when it is killed.
    is_volatile: bool,
    /// The invocation of the node's last read that lacked the value.
    lacked: Nanos,
}

impl Truth {
    /// Returns the first time at which the node had the value, or its return if a read saw it lost.
    fn arrival(&self) -> Nanos {
        let mut times = self.shown.iter().copied();
        times.find(|&time| time >= self.lacked).unwrap()
    }

    /// Returns the time after `end` in which the node lacked the value, and nothing was `blocked`.
    fn wait(&self, end: Nanos, blocked: &[Range<Nanos>]) -> Nanos {
        let last_shown = self.shown.iter().rfind(|&&time| time <= end);
        let last_kill = self.kills.iter().rfind(|&&time| time <= end);
        let has_value = last_shown.is_some() && (!self.is_volatile || last_kill < last_shown);
        if has_value || self.acked > end {
            return 0;
        }

        // A node that is killed starts over, and what follows counts toward that kill.
        let arrived = *self.shown.iter().find(|&&time| time > end).unwrap();
        let next_kill = self.kills.iter().find(|&&time| time > end);
        let until = next_kill.map_or(arrived, |&kill| kill.min(arrived));

        let mut free = 0;
        let mut position = end;
        for period in blocked.iter().filter(|period| period.end <= arrived) {
            free += period.start.min(until).saturating_sub(position);
            position = position.max(period.end);
        }
        free + until.saturating_sub(position)
    }
}

/// The time that a node takes to restart, which the truth ignores, with a margin.
const RESTART: Nanos = 15 * MILLISECOND;

fn truths(archive: &Archive, diary: &Diary) -> Vec<Truth> {
    let report = &archive.report;
    let operations = archive.operations().unwrap();
    let successes = || {
        let all = operations.all.iter();
        all.filter(|each| each.completion == Completion::Ok && !each.progress)
    };

    let mut truths = Vec::new();
    for node in report.nodes() {
        let mut reads: Vec<(Nanos, BTreeSet<u64>)> = Vec::new();
        let mut own_reads = successes()
            .filter(|each| each.f == "read" && each.node == *node)
            .peekable();
        let offset = diary.first_reads[node] - own_reads.peek().unwrap().completed.unwrap();
        for read in own_reads {
            let values = serde_json::from_str(&operations.output(read).unwrap()).unwrap();
            reads.push((read.invoked, values));
        }
        let kills = report
            .faults
            .iter()
            .filter_map(|fault| fault.took_down(node));
        let kills: BTreeSet<Nanos> = kills.map(|time| time.nanos()).collect();

        for add in successes().filter(|each| each.f == "broadcast") {
            let value = add.input.parse().unwrap();
            let shown = &diary.shown[&(node.clone(), value)];
            let lacking = reads.iter().rfind(|(_, values)| !values.contains(&value));
            truths.push(Truth {
                value,
                invoked: add.invoked,
                acked: add.completed.unwrap(),
                shown: shown.iter().map(|time| time - offset).collect(),
                kills: kills.iter().copied().collect(),
                is_volatile: diary.design.forgets && add.node != *node,
                lacked: lacking.map_or(0, |&(invoked, _)| invoked),
            });
        }
    }
    truths
}

#[track_caller]
fn assert_contains(range: TimeRange, truth: Nanos, tolerance: Nanos, context: &str) {
    let is_within =
        range.at_least <= truth + tolerance && truth <= range.upper().saturating_add(tolerance);
    let truth = TimeRange::exact(truth);
    assert!(is_within, "{context}: {range} lacks {truth}");
}

/// Checks the times that values took to spread.
fn check_spread(archive: &Archive, truths: &[Truth], design: Design, context: &str) {
    let tolerance = if design.writes_slowly {
        WRITE.as_nanos() as Nanos
    } else {
        0
    };
    let mut slowest: BTreeMap<u64, [Nanos; 2]> = BTreeMap::new();
    let mut to_node = Vec::new();
    for truth in truths {
        let times = [truth.invoked, truth.acked].map(|start| truth.arrival().saturating_sub(start));
        to_node.push(times[0]);
        let known = slowest.entry(truth.value).or_default();
        *known = times.max(*known);
    }

    let mut expected = Metrics::default();
    expected.quantiles("propagation.time-to-node", to_node);
    let to_all = slowest.values().map(|&[time, _]| time).collect();
    expected.quantiles("propagation.time-to-all", to_all);
    let longest = slowest.values().map(|&[_, time]| time).max().unwrap();
    expected.set("stable-latency.max", Metric::Duration(longest));

    let causes = &archive.report.range_causes;
    for (name, truth) in expected.0 {
        let found = archive.report.metrics.get(&format!("broadcast.{name}"));
        let range = found.and_then(Metric::range).unwrap();
        let context = format!("{context}, {name}");
        assert_contains(range, truth.range().unwrap().at_least, tolerance, &context);
        if name.starts_with("propagation") {
            assert!(range.is_exact() || !causes.is_empty(), "{context}: {range}");
        }
    }

    let mut possible = BTreeSet::new();
    if archive
        .report
        .faults
        .iter()
        .any(|fault| fault.scope.action == FaultKind::Kill)
    {
        possible.insert(RangeCause::Restart);
    }
    match design.gossip {
        _ if design.is_late || archive.report.spec.no_messages() => return,
        Gossip::Hidden | Gossip::Mixed => return,
        Gossip::Digests => _ = possible.insert(RangeCause::Digest),
        Gossip::Lists => {}
    }
    assert!(causes.is_subset(&possible), "{context}: {causes:?}");
}

/// Checks the time to catch up after each fault.
fn check_recovery(archive: &Archive, truths: &[Truth], context: &str) {
    let report = &archive.report;
    let mut blocked = Vec::new();
    for fault in &report.faults {
        if fault.scope.action != FaultKind::Duplicate {
            blocked.push(fault.start.unwrap().nanos()..fault.end.unwrap().nanos());
        }
    }
    blocked.sort_by_key(|period| period.start);
    let catch_up = |end| truths.iter().map(|truth| truth.wait(end, &blocked)).max();

    let mut longest = catch_up(report.milestones.healed.unwrap().nanos());
    for fault in &report.faults {
        let truth = catch_up(fault.end.unwrap().nanos());
        let context = format!("{context}, {}", fault.name);
        assert_contains(fault.catch_up.unwrap(), truth.unwrap(), RESTART, &context);
        longest = longest.max(truth);
    }
    let recovery = report.metrics.get("time.recovery").and_then(Metric::range);
    assert_contains(recovery.unwrap(), longest.unwrap(), RESTART, context);
}

#[test]
fn every_range_contains_the_time_that_the_nodes_have_recorded() {
    let registry = Harness::default().registry.node::<Honest>("honest");
    let harness = Harness::new(registry.unwrap());

    let mut causes = BTreeSet::new();
    for seed in 0..84 {
        let design = Design {
            gossip: match seed % 7 {
                3 => Gossip::Hidden,
                4 => Gossip::Mixed,
                5 => Gossip::Digests,
                _ => Gossip::Lists,
            },
            is_late: seed % 7 == 2,
            forgets: seed % 2 == 1,
            writes_slowly: seed % 7 == 6,
        };
        let mut spec = RunSpec {
            builtin: Some("honest".into()),
            recovery_frequent: Some(seed % 3 == 1),
            recovery_fixed: Some(seed % 3 == 2),
            no_messages: Some(seed % 16 == 1),
            ..random_test(seed)
        };
        // Swelkie cannot know about a lateness that no read has caught.
        if design.is_late {
            spec.rate = Some(swelkie_engine::Rate::PerSecond(60.0));
        }
        if design.writes_slowly {
            spec.nemesis = None;
            spec.nemesis_interval = None;
            spec.faults = Some(
                swelkie_faults::parse("faults", KILLS_BEFORE_WRITES)
                    .unwrap()
                    .into(),
            );
        }

        *DIARY.lock().unwrap() = Some(Diary {
            design,
            first_reads: BTreeMap::new(),
            shown: BTreeMap::new(),
        });
        let (_store, archive) = run(spec, &harness);
        let diary = DIARY.lock().unwrap().take().unwrap();

        let context = format!("seed {seed}, {design:?}");
        assert_eq!(archive.report.validity, Validity::Valid, "{context}");
        let truths = truths(&archive, &diary);
        check_spread(&archive, &truths, design, &context);
        check_recovery(&archive, &truths, &context);
        causes.extend(archive.report.range_causes);
    }
    assert!(causes.len() >= 4, "the designs had only {causes:?}");
}
