//! Tests that both transports agree, and that faults affect nodes as documented.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use proptest::prelude::*;
use rand::RngExt;
use serde::{Deserialize, Serialize};
use swelkie_faults as faults;
use swelkie_network::Latency;
use swelkie_nodes::Registry;
use swelkie_nodes::lab::TypedNodes;
use swelkie_nodes::registry::{ConfigError, Settings};
use swelkie_nodes::strategies::flood::Flood;
use swelkie_nodes::strategy::{Context, Rumor, Strategy, Tag, Wire, wire};
use swelkie_protocol::{NodeId, Peer, Seed, Time};

use super::*;
use crate::cluster::{AnyTransport, Cluster};
use crate::conditions::Conditions;
use crate::{Adjacency, Broadcast, EndReason, Milestone, Origin, Trial, TrialTraffic};

const MS: Duration = Duration::from_millis(1);

/// A strategy that gossips at random, sets timers, stores records, and logs every input.
#[derive(Debug, Default)]
struct Chatter<const STORES: bool> {
    timers_fired: u32,
}

/// An input that a [`Chatter`] node logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Received(Peer, Rumor),
    Fired(Tag),
    Restored(Rumor),
}

type Log = Arc<Mutex<Vec<(Time, Peer, Event)>>>;

fn log_event<S: Strategy<Config = Log>>(cx: &Context<S>, event: Event) {
    let mut log = cx.config().lock().expect("the lock is not poisoned");
    log.push((cx.now(), cx.id(), event));
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename = "talk")]
struct Talk {
    #[serde(with = "wire::rumor")]
    rumor: Rumor,
    again: bool,
}

impl Wire for Talk {
    fn rumor_count(&self) -> usize {
        1
    }
}

impl<const STORES: bool> Strategy for Chatter<STORES> {
    const DURABLE: bool = STORES;
    type Config = Log;
    type Message = Talk;
    type Record = Talk;

    fn configure(_settings: &Settings) -> Result<Log, ConfigError> {
        Ok(Log::default())
    }

    fn new(_config: &Log) -> Self {
        Chatter::default()
    }

    fn on_record(&mut self, record: Talk, cx: &mut Context<Self>) {
        log_event(cx, Event::Restored(record.rumor));
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        cx.set_timer(10 * MS, Tag(0));
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        let again = false;
        cx.send_to_sample(cx.neighbors(), 3, None, Talk { rumor, again });
        if STORES {
            cx.store(Talk { rumor, again });
        }
    }

    fn on_receive(&mut self, from: Peer, talk: &Talk, cx: &mut Context<Self>) {
        log_event(cx, Event::Received(from, talk.rumor));
        if cx.deliver(talk.rumor) {
            self.on_broadcast(talk.rumor, cx);
            // With 10 ms latency, some of these timers coincide with messages.
            let wait = cx.rng().random_range(0..4);
            cx.set_timer(wait * 5 * MS, Tag(talk.rumor.0));
        }
    }

    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        log_event(cx, Event::Fired(tag));
        self.timers_fired += 1;
        let known: Vec<Rumor> = cx.known().collect();
        if self.timers_fired < 6 {
            for rumor in known {
                let again = true;
                cx.send_to_sample(cx.others(), 1, None, Talk { rumor, again });
            }
            cx.set_timer(10 * MS, tag);
        }
    }
}

fn conditions(nodes: u32, latency: Latency, loss: f64) -> Conditions {
    let broadcast = |step: u32, origin| Broadcast {
        at: step * 5 * MS,
        origin,
    };
    let origin = Origin::Node(Peer(nodes / 2));
    Conditions {
        loss,
        broadcasts: vec![
            broadcast(0, Origin::Random),
            broadcast(2, origin),
            broadcast(2, Origin::Random),
            broadcast(5, origin),
        ],
        load_window: Some(20 * MS),
        ..Conditions::new(nodes, latency)
    }
}

const TRANSPORTS: [fn(&Conditions) -> AnyTransport; 2] = [
    |conditions| AnyTransport::Network(Box::new(NetworkTransport::new(conditions))),
    |conditions| AnyTransport::Rounds(Box::new(Rounds::new(conditions))),
];

/// Runs a trial on each transport, and returns its measurements and event log as text.
fn histories(
    transports: &[fn(&Conditions) -> AnyTransport],
    conditions: &Conditions,
    seed: Seed,
) -> Vec<String> {
    let history = |transport: &fn(&Conditions) -> AnyTransport| {
        let log = Log::default();
        let nodes =
            TypedNodes::<Chatter<false>>::new(Arc::clone(&log), conditions.neighbors.clone());
        let mut cluster = Cluster::from_parts(Box::new(nodes), transport(conditions), conditions);
        // An earlier trial must not affect the result.
        cluster.run(Seed(99));
        log.lock().expect("the lock is not poisoned").clear();
        let trial = cluster.run(seed).clone();
        format!("{trial:?} {log:?}")
    };
    transports.iter().map(history).collect()
}

fn all_equal(histories: &[String]) -> bool {
    histories.windows(2).all(|pair| pair[0] == pair[1])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn transports_produce_identical_histories(
        seed in any::<u64>(),
        nodes in 2u32..30,
        loss in prop_oneof![Just(0.0), Just(0.2)],
        mean in prop_oneof![Just(0u64), Just(10), Just(7)],
    ) {
        let mean = u32::try_from(mean).unwrap() * MS;
        let seed = Seed(seed);
        let constant = conditions(nodes, Latency::constant(mean), loss);
        prop_assert!(all_equal(&histories(&TRANSPORTS, &constant, seed)));
    }
}

#[test]
fn transports_agree_on_early_termination() {
    for events in [1, 10, 100, 300] {
        for until_reached_all in [false, true] {
            let mut conditions = conditions(25, Latency::constant(10 * MS), 0.0);
            conditions.max_events = events;
            conditions.until_reached_all = until_reached_all;
            assert!(all_equal(&histories(&TRANSPORTS, &conditions, Seed(1))));
        }
    }
}

/// Returns a line topology.
fn line(nodes: u32) -> Arc<Adjacency> {
    let neighbors = |node: u32| {
        let left = node.checked_sub(1);
        let right = Some(node + 1).filter(|&next| next < nodes);
        left.into_iter().chain(right).map(Peer)
    };
    Arc::new(Adjacency::new((0..nodes).map(neighbors)))
}

/// Returns five nodes in a line with 10 ms latency, broadcasts at n0 at 0 and 100 ms, and
/// `schedule`.
fn line_conditions(schedule: &str) -> Conditions {
    let file = faults::parse("faults.toml", schedule).unwrap_or_else(|error| panic!("{error}"));
    let participants = faults::Participants {
        nodes: (0..5)
            .map(|node| NodeId::from(format!("n{node}")))
            .collect(),
        services: Vec::new(),
        time_limit: Duration::from_secs(10),
    };
    let plan =
        faults::resolve(&file, &participants, Seed(1)).unwrap_or_else(|error| panic!("{error}"));
    let mut conditions = Conditions::new(5, Latency::constant(10 * MS));
    let at = 100 * MS;
    let origin = Origin::default();
    conditions.broadcasts.push(Broadcast { at, origin });
    conditions.neighbors = Some(line(5));
    conditions.faults = Some(Arc::new(plan));
    // Nodes log their own clock readings, so the clocks must agree.
    conditions.synchronized = true;
    conditions
}

/// Runs one trial of strategy `S` under [`line_conditions`].
fn run_on_line<S: Strategy + 'static>(config: S::Config, schedule: &str) -> Trial {
    let conditions = line_conditions(schedule);
    let nodes = TypedNodes::<S>::new(config, conditions.neighbors.clone());
    let mut cluster = Cluster::from_parts(Box::new(nodes), TRANSPORTS[0](&conditions), &conditions);
    let trial = cluster.run(Seed(7)).clone();
    // Messages for a permanently paused node are never freed.
    let waits = schedule.contains("pause") && trial.audience < 5;
    assert!(waits || cluster.in_flight() == 0, "a message was leaked");
    trial
}

fn flood(schedule: &str) -> Trial {
    run_on_line::<Flood>((), schedule)
}

/// Runs one trial of [`Chatter`] under [`line_conditions`], and returns it with the event log.
fn chatter<const STORES: bool>(schedule: &str) -> (Trial, Vec<(Time, Peer, Event)>) {
    let log = Log::default();
    let trial = run_on_line::<Chatter<STORES>>(Arc::clone(&log), schedule);
    let log = log.lock().expect("the lock is not poisoned").clone();
    (trial, log)
}

fn reached(trial: &Trial) -> Vec<u32> {
    trial.rumors.iter().map(|rumor| rumor.reached).collect()
}

fn fault(lines: &str) -> String {
    format!("[[fault]]\n{lines}\n")
}

#[test]
fn trial_is_independent_of_the_previous_trial() {
    // The horizon ends each trial with faults active and messages in flight.
    let schedule = [
        "kind = \"hold\"\nbetween = [\"n2\", \"n3\"]\nat = \"25ms\"",
        "kind = \"duplicate\"\nprobability = \"50%\"\nat = \"5ms\"",
        "kind = \"pause\"\ntargets = \"n1\"\nat = \"90ms\"",
    ];
    let conditions = Conditions {
        latency: Latency::exponential(10 * MS),
        loss: 0.1,
        uplink: Some(1e5),
        horizon: 105 * MS,
        ..line_conditions(&schedule.map(fault).concat())
    };
    let new_cluster =
        || Cluster::new(&Registry::new(), "flood", &conditions).expect("flood exists");
    let mut reused = new_cluster();
    for seed in (0..50).map(Seed) {
        let expected = format!("{:?}", new_cluster().run(seed));
        assert_eq!(format!("{:?}", reused.run(seed)), expected);
    }
}

#[test]
fn partition_drops_messages_while_active() {
    let trial = flood(&fault(
        "kind = \"partition\"\nsides = [[\"n0\", \"n1\"], [\"n2\", \"n3\", \"n4\"]]\nat = \"0s\"\nfor = \"50ms\"",
    ));
    assert_eq!(reached(&trial), [2, 5]);
    assert_eq!((trial.traffic.sent, trial.traffic.dropped), (2 + 4, 1));
}

#[test]
fn hold_delays_and_duplicate_redelivers() {
    let trial = flood(&fault(
        "kind = \"hold\"\nbetween = [\"n2\", \"n3\"]\nat = \"0s\"\nfor = \"50ms\"",
    ));
    assert_eq!(reached(&trial), [5, 5]);
    assert_eq!(trial.rumors[0].time_to(Milestone::P100), Some(60 * MS));
    let trial = flood(&fault(
        "kind = \"duplicate\"\nprobability = \"100%\"\nat = \"0s\"\nfor = \"50ms\"",
    ));
    let TrialTraffic { sent, received, .. } = trial.traffic;
    assert_eq!((sent, received), (8, 12));
}

#[test]
fn kill_loses_state_and_incoming_messages() {
    let kill = fault("kind = \"kill\"\ntargets = \"n2\"\nat = \"15ms\"\nfor = \"50ms\"");
    let trial = flood(&kill);
    assert_eq!((reached(&trial), trial.audience), (vec![2, 5], 5));
    assert_eq!(trial.traffic.dropped, 1);
    // n2 receives and forwards the first rumor, then loses it when it is killed.
    let kill = fault("kind = \"kill\"\ntargets = \"n2\"\nat = \"50ms\"\nfor = \"10ms\"");
    let trial = flood(&kill);
    assert_eq!(reached(&trial), [4, 5]);
    let times = [20 * MS, 40 * MS].map(Some);
    assert_eq!(
        trial.rumors[0].times[..2],
        [times[0], None],
        "coverage that was lost again must not be reported"
    );
    assert_eq!(trial.rumors[1].time_to(Milestone::P100), Some(40 * MS));
    assert!(!trial.reached_all());
}

#[test]
fn stored_records_survive_restart() {
    let restart = fault("kind = \"restart\"\ntargets = \"n0\"\nat = \"900ms\"");
    let restored = |log: &[(Time, Peer, Event)]| -> Vec<Event> {
        let node_events = log.iter().filter(|entry| entry.1 == Peer(0));
        let after = node_events.filter(|entry| entry.0 >= Time::ZERO + 900 * MS);
        after.map(|entry| entry.2).take(2).collect()
    };
    let (trial, log) = chatter::<true>(&restart);
    assert_eq!(reached(&trial), [5, 5]);
    let both = [Event::Restored(Rumor(0)), Event::Restored(Rumor(1))];
    assert_eq!(restored(&log), both);
    let (trial, log) = chatter::<false>(&restart);
    assert_eq!(reached(&trial), [4, 4]);
    assert!(!restored(&log).contains(&both[0]));
}

#[test]
fn audience_excludes_permanently_stopped_nodes() {
    let stops = [
        "kind = \"kill\"\nforever = true",
        "kind = \"kill\"",
        "kind = \"stop\"\nfor = \"2h\"",
        "kind = \"pause\"",
    ];
    for stop in stops {
        let trial = flood(&fault(&format!("{stop}\ntargets = \"n4\"\nat = \"50ms\"")));
        // The first rumor reached all five nodes at 40 ms. The second needs to reach only four.
        assert_eq!((reached(&trial), trial.audience), (vec![4, 4], 4), "{stop}");
        assert!(trial.reached_all(), "{stop}");
        let times = trial
            .rumors
            .iter()
            .map(|rumor| rumor.time_to(Milestone::P100));
        assert!(times.eq([40 * MS, 30 * MS].map(Some)), "{stop}: {trial:?}");
    }
    // Coverage becomes complete when the only node without the rumor leaves the audience.
    let early = fault("kind = \"kill\"\ntargets = \"n4\"\nat = \"35ms\"");
    let trial = flood(&early);
    assert_eq!(trial.rumors[0].time_to(Milestone::P100), Some(30 * MS));
    let all = fault("kind = \"kill\"\ntargets = \"all\"\nat = \"50ms\"");
    let trial = flood(&all);
    assert_eq!(trial.audience, 0);
    assert!(!trial.reached_all(), "an empty audience is never reached");
    // A fault after the end of the trial does not change the audience.
    let mut late = line_conditions(&all.replace("50ms", "9s"));
    late.until_reached_all = true;
    let mut cluster = Cluster::new(&Registry::new(), "flood", &late).expect("the strategy exists");
    let trial = cluster.run(Seed(1));
    assert_eq!(
        (trial.end_reason, trial.audience),
        (EndReason::ReachedAll, 5)
    );
    assert!(trial.reached_all());
}

#[test]
fn rejected_broadcast_need_not_reach_any_node() {
    for stop in [
        "kind = \"kill\"\nfor = \"50ms\"",
        "kind = \"kill\"\nforever = true",
        "kind = \"pause\"",
    ] {
        let down = fault(&format!("{stop}\ntargets = \"n0\"\nat = \"90ms\""));
        let (trial, _) = chatter::<true>(&down);
        assert_eq!(trial.rumors[0].origin, Some(Peer(0)), "{stop}");
        assert_eq!(
            (trial.rumors[1].origin, reached(&trial)[1]),
            (None, 0),
            "{stop}"
        );
        assert!(trial.reached_all(), "{stop}");
        assert!((trial.rejected_fraction() - 0.5).abs() < 1e-12, "{stop}");
        assert!((trial.coverage() - 1.0).abs() < 1e-12, "{stop}");
    }
}

#[test]
fn pause_defers_messages_timers_and_broadcasts() {
    let pause =
        fault("kind = \"pause\"\ntargets = [\"n0\", \"n2\"]\nat = \"15ms\"\nfor = \"200ms\"");
    let trial = flood(&pause);
    assert_eq!(reached(&trial), [5, 5]);
    assert_eq!(
        trial.rumors[0].time_to(Milestone::P100),
        Some((215 + 20) * MS)
    );
    // The client broadcast at 100 ms, and n0 accepted the rumor at 215 ms.
    assert_eq!(
        trial.rumors[1].time_to(Milestone::P100),
        Some((115 + 40) * MS)
    );
    let (_, log) = chatter::<false>(&pause);
    let node_events: Vec<_> = log.iter().filter(|entry| entry.1 == Peer(2)).collect();
    let resumed = Time::ZERO + 215 * MS;
    let paused = |time: Time| time > Time::ZERO + 15 * MS && time < resumed;
    assert!(node_events.iter().all(|entry| !paused(entry.0)));
    let on_resume = node_events.iter().filter(|entry| entry.0 == resumed);
    let on_resume: Vec<bool> = on_resume
        .map(|entry| matches!(entry.2, Event::Received(..)))
        .collect();
    // Overdue timers fire before deferred messages are delivered.
    assert!(!on_resume[0] && on_resume[1], "{on_resume:?}");
}

#[test]
fn loss_rate_matches_probability() {
    let mut conditions = Conditions::new(1000, Latency::constant(MS));
    conditions.neighbors = None;
    conditions.loss = 0.1;
    let mut cluster =
        Cluster::new(&Registry::new(), "flood", &conditions).expect("the strategy exists");
    let TrialTraffic {
        sent,
        dropped,
        received,
        ..
    } = cluster.run(Seed(5)).traffic;
    assert_eq!(sent, received + dropped);
    let mean = sent as f64 * 0.1;
    let sd = (sent as f64 * 0.09).sqrt();
    assert!(
        (dropped as f64 - mean).abs() < 5.0 * sd,
        "{dropped} of {sent}"
    );
}
