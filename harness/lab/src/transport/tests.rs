//! Both transports agree, and faults do to nodes what they say.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use proptest::prelude::*;
use rand::RngExt;
use serde::{Deserialize, Serialize};
use swelkie_network::{Latency, faults};
use swelkie_nodes::registry::{ConfigError, Promises, Settings};
use swelkie_nodes::strategies::flood::Flood;
use swelkie_nodes::strategy::{About, Context, Rumor, Strategy, Tag, Wire, wire};
use swelkie_protocol::{NodeId, Peer, Seed, Time};

use super::*;
use crate::cluster::{AnyTransport, Cluster};
use crate::conditions::Conditions;
use crate::typed::Typed;
use crate::{Broadcast, End, Neighbourhoods, Origin, Trial, TrialTraffic};

const MS: Duration = Duration::from_millis(1);

/// Tells at random, sets timers, stores records, and writes down all that happens to it.
#[derive(Debug, Default)]
struct Chatter<const STORES: bool> {
    speeches: u32,
}

/// What happens to whom, when.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Heard(Peer, Rumor),
    Fired(Tag),
    Restored(Rumor),
}

type Log = Arc<Mutex<Vec<(Time, Peer, Event)>>>;

fn note<S: Strategy<Config = Log>>(cx: &Context<S>, event: Event) {
    let mut log = cx.config().lock().expect("nobody panics");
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
    fn carried(&self) -> usize {
        1
    }
}

impl<const STORES: bool> Strategy for Chatter<STORES> {
    const ABOUT: About = About {
        name: "chatter",
        family: "test",
        summary: "talks",
        parameters: &[],
        promises: Promises::CALM,
    };
    const STORES: bool = STORES;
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
        note(cx, Event::Restored(record.rumor));
    }

    fn start(&mut self, cx: &mut Context<Self>) {
        cx.set_timer(10 * MS, Tag(0));
    }

    fn on_broadcast(&mut self, rumor: Rumor, cx: &mut Context<Self>) {
        let again = false;
        cx.tell_some(cx.neighbours(), 3, None, Talk { rumor, again });
        if STORES {
            cx.store(Talk { rumor, again });
        }
    }

    fn on_receive(&mut self, from: Peer, talk: &Talk, cx: &mut Context<Self>) {
        note(cx, Event::Heard(from, talk.rumor));
        if cx.deliver(talk.rumor) {
            self.on_broadcast(talk.rumor, cx);
            // Due together with messages, if those take 10 ms.
            let wait = cx.rng().random_range(0..4);
            cx.set_timer(wait * 5 * MS, Tag(talk.rumor.0));
        }
    }

    fn on_timer(&mut self, tag: Tag, cx: &mut Context<Self>) {
        note(cx, Event::Fired(tag));
        self.speeches += 1;
        let known: Vec<Rumor> = cx.known().collect();
        if self.speeches < 6 {
            for rumor in known {
                let again = true;
                cx.tell_some(cx.others(), 1, None, Talk { rumor, again });
            }
            cx.set_timer(10 * MS, tag);
        }
    }
}

fn conditions(nodes: u32, latency: Latency, loss: f64) -> Conditions {
    let news = |at: u32, origin| Broadcast {
        at: at * 5 * MS,
        origin,
    };
    let origin = Origin::Node(Peer(nodes / 2));
    Conditions {
        loss,
        broadcasts: vec![
            news(0, Origin::Random),
            news(2, origin),
            news(2, Origin::Random),
            news(5, origin),
        ],
        closely: Some(20 * MS),
        ..Conditions::new(nodes, latency)
    }
}

const WAYS: [fn(&Conditions) -> AnyTransport; 2] = [
    |conditions| AnyTransport::Network(Box::new(NetworkTransport::new(conditions))),
    |conditions| AnyTransport::Rounds(Box::new(Rounds::new(conditions))),
];

/// What happened to the nodes, and what was counted, for each of these ways.
fn histories(
    ways: &[fn(&Conditions) -> AnyTransport],
    conditions: &Conditions,
    seed: Seed,
) -> Vec<String> {
    let history = |way: &fn(&Conditions) -> AnyTransport| {
        let log = Log::default();
        let nodes = Typed::<Chatter<false>>::new(Arc::clone(&log), conditions);
        let mut cluster = Cluster::of(Box::new(nodes), way(conditions), conditions);
        // What an earlier trial leaves behind is of no importance.
        cluster.run(Seed(99));
        log.lock().expect("nobody panics").clear();
        let trial = cluster.run(seed).clone();
        format!("{trial:?} {log:?}")
    };
    ways.iter().map(history).collect()
}

fn all_equal(histories: &[String]) -> bool {
    histories.windows(2).all(|pair| pair[0] == pair[1])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]

    #[test]
    fn the_same_messages_arrive_in_the_same_order_whichever_way_they_are_carried(
        seed in any::<u64>(),
        nodes in 2u32..30,
        loss in prop_oneof![Just(0.0), Just(0.2)],
        mean in prop_oneof![Just(0u64), Just(10), Just(7)],
    ) {
        let mean = u32::try_from(mean).unwrap() * MS;
        let seed = Seed(seed);
        let constant = conditions(nodes, Latency::constant(mean), loss);
        prop_assert!(all_equal(&histories(&WAYS, &constant, seed)));
    }
}

#[test]
fn a_trial_that_ends_early_ends_at_the_same_message_whichever_way_they_are_carried() {
    for events in [1, 10, 100, 300] {
        for until_everybody in [false, true] {
            let mut conditions = conditions(25, Latency::constant(10 * MS), 0.0);
            conditions.events = events;
            conditions.until_everybody = until_everybody;
            assert!(all_equal(&histories(&WAYS, &conditions, Seed(1))));
        }
    }
}

/// A line of nodes.
fn line(nodes: u32) -> Arc<Neighbourhoods> {
    let beside = |node: u32| {
        let (left, right) = (
            node.checked_sub(1),
            Some(node + 1).filter(|&next| next < nodes),
        );
        left.into_iter().chain(right).map(Peer)
    };
    Arc::new(Neighbourhoods::new((0..nodes).map(beside)))
}

/// Five nodes in a line, 10 ms apart, rumors at n0 at 0 ms and at 100 ms, and this schedule.
fn under(schedule: &str) -> Conditions {
    let file = faults::parse("faults.toml", schedule).unwrap_or_else(|error| panic!("{error}"));
    let members = faults::Participants {
        nodes: (0..5)
            .map(|node| NodeId::from(format!("n{node}")))
            .collect(),
        services: Vec::new(),
        time_limit: Duration::from_secs(10),
    };
    let plan = faults::resolve(&file, &members, Seed(1)).unwrap_or_else(|error| panic!("{error}"));
    let mut conditions = Conditions::new(5, Latency::constant(10 * MS));
    let (at, origin) = (100 * MS, Origin::default());
    conditions.broadcasts.push(Broadcast { at, origin });
    conditions.neighbours = Some(line(5));
    conditions.faults = Some(Arc::new(plan));
    // Nodes write down what their clocks show.
    conditions.in_step = true;
    conditions
}

/// What happens there.
fn on_a_line<S: Strategy + 'static>(config: S::Config, schedule: &str) -> Trial {
    let conditions = under(schedule);
    let nodes = Typed::<S>::new(config, &conditions);
    let mut cluster = Cluster::of(Box::new(nodes), WAYS[0](&conditions), &conditions);
    let trial = cluster.run(Seed(7)).clone();
    // What waits for a node that is paused for good is never settled.
    let waits = schedule.contains("pause") && trial.audience < 5;
    assert!(waits || cluster.underway() == 0, "a message is still kept");
    trial
}

fn flood(schedule: &str) -> Trial {
    on_a_line::<Flood>((), schedule)
}

/// What happens there to nodes that talk, and what they wrote down.
fn talk<const STORES: bool>(schedule: &str) -> (Trial, Vec<(Time, Peer, Event)>) {
    let log = Log::default();
    let trial = on_a_line::<Chatter<STORES>>(Arc::clone(&log), schedule);
    let log = log.lock().expect("nobody panics").clone();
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
        ..under(&schedule.map(fault).concat())
    };
    let new_cluster = || Cluster::new("flood", &conditions).expect("flood exists");
    let mut reused = new_cluster();
    for seed in (0..50).map(Seed) {
        let expected = format!("{:?}", new_cluster().run(seed));
        assert_eq!(format!("{:?}", reused.run(seed)), expected);
    }
}

#[test]
fn a_cut_drops_what_would_be_delivered_while_it_lasts() {
    let trial = flood(&fault(
        "kind = \"partition\"\nsides = [[\"n0\", \"n1\"], [\"n2\", \"n3\", \"n4\"]]\nat = \"0s\"\nfor = \"50ms\"",
    ));
    assert_eq!(reached(&trial), [2, 5]);
    assert_eq!((trial.traffic.sent, trial.traffic.dropped), (2 + 4, 1));
}

#[test]
fn a_hold_delays_and_a_copy_is_delivered_again() {
    let trial = flood(&fault(
        "kind = \"hold\"\nbetween = [\"n2\", \"n3\"]\nat = \"0s\"\nfor = \"50ms\"",
    ));
    assert_eq!(reached(&trial), [5, 5]);
    assert_eq!(trial.rumors[0].times[3], Some(60 * MS));
    let trial = flood(&fault(
        "kind = \"duplicate\"\nprobability = \"100%\"\nat = \"0s\"\nfor = \"50ms\"",
    ));
    let TrialTraffic { sent, received, .. } = trial.traffic;
    assert_eq!((sent, received), (8, 12));
}

#[test]
fn a_kill_takes_what_a_node_knows_and_what_is_sent_to_it_until_it_starts_again() {
    let kill = fault("kind = \"kill\"\ntargets = \"n2\"\nat = \"15ms\"\nfor = \"50ms\"");
    let trial = flood(&kill);
    assert_eq!((reached(&trial), trial.audience), (vec![2, 5], 5));
    assert_eq!(trial.traffic.dropped, 1);
    // It heard the first and passed it on, but does not know it any more.
    let kill = fault("kind = \"kill\"\ntargets = \"n2\"\nat = \"50ms\"\nfor = \"10ms\"");
    let trial = flood(&kill);
    assert_eq!(reached(&trial), [4, 5]);
    let times = [20 * MS, 40 * MS].map(Some);
    assert_eq!(
        trial.rumors[0].times[..2],
        [times[0], None],
        "all knew it only once"
    );
    assert_eq!(trial.rumors[1].times[3], Some(40 * MS));
    assert!(!trial.everybody());
}

#[test]
fn what_a_strategy_stores_survives_a_restart() {
    let restart = fault("kind = \"restart\"\ntargets = \"n0\"\nat = \"900ms\"");
    let restored = |log: &[(Time, Peer, Event)]| -> Vec<Event> {
        let own = log.iter().filter(|entry| entry.1 == Peer(0));
        let after = own.filter(|entry| entry.0 >= Time::ZERO + 900 * MS);
        after.map(|entry| entry.2).take(2).collect()
    };
    let (trial, log) = talk::<true>(&restart);
    assert_eq!(reached(&trial), [5, 5]);
    let both = [Event::Restored(Rumor(0)), Event::Restored(Rumor(1))];
    assert_eq!(restored(&log), both);
    let (trial, log) = talk::<false>(&restart);
    assert_eq!(reached(&trial), [4, 4]);
    assert!(!restored(&log).contains(&both[0]));
}

#[test]
fn everybody_is_who_is_not_stopped_for_good_and_reach_and_time_agree_on_it() {
    let stops = [
        "kind = \"kill\"\nforever = true",
        "kind = \"kill\"",
        "kind = \"stop\"\nfor = \"2h\"",
        "kind = \"pause\"",
    ];
    for stop in stops {
        let trial = flood(&fault(&format!("{stop}\ntargets = \"n4\"\nat = \"50ms\"")));
        // The first rumor was with all five at 40 ms; of the second one the fourth is the last.
        assert_eq!((reached(&trial), trial.audience), (vec![4, 4], 4), "{stop}");
        assert!(trial.everybody(), "{stop}");
        let times = trial.rumors.iter().map(|rumor| rumor.times[3]);
        assert!(times.eq([40 * MS, 30 * MS].map(Some)), "{stop}: {trial:?}");
    }
    // Whoever left without having heard was the last that was missing.
    let early = fault("kind = \"kill\"\ntargets = \"n4\"\nat = \"35ms\"");
    let trial = flood(&early);
    assert_eq!(trial.rumors[0].times[3], Some(30 * MS));
    let all = fault("kind = \"kill\"\ntargets = \"all\"\nat = \"50ms\"");
    let trial = flood(&all);
    assert_eq!(trial.audience, 0);
    assert!(!trial.everybody(), "nobody is left to know");
    // What would happen later is of no importance.
    let mut late = under(&all.replace("50ms", "9s"));
    late.until_everybody = true;
    let mut cluster = Cluster::new("flood", &late).expect("a strategy");
    let trial = cluster.run(Seed(1));
    assert_eq!((trial.end, trial.audience), (End::Everybody, 5));
    assert!(trial.everybody());
}

#[test]
fn a_broadcast_that_no_node_takes_reaches_nobody_and_is_counted_by_itself() {
    for stop in [
        "kind = \"kill\"\nfor = \"50ms\"",
        "kind = \"kill\"\nforever = true",
        "kind = \"pause\"",
    ] {
        let down = fault(&format!("{stop}\ntargets = \"n0\"\nat = \"90ms\""));
        let (trial, _) = talk::<true>(&down);
        assert_eq!(trial.rumors[0].origin, Some(Peer(0)), "{stop}");
        assert_eq!(
            (trial.rumors[1].origin, reached(&trial)[1]),
            (None, 0),
            "{stop}"
        );
        assert!(!trial.everybody(), "{stop}");
        assert!((trial.not_taken() - 0.5).abs() < 1e-12, "{stop}");
        assert!((trial.coverage() - 0.5).abs() < 1e-12, "{stop}");
    }
}

#[test]
fn messages_timers_and_clients_wait_while_a_node_is_paused() {
    let pause =
        fault("kind = \"pause\"\ntargets = [\"n0\", \"n2\"]\nat = \"15ms\"\nfor = \"200ms\"");
    let trial = flood(&pause);
    assert_eq!(reached(&trial), [5, 5]);
    assert_eq!(trial.rumors[0].times[3], Some((215 + 20) * MS));
    // The client asked at 100 ms; n0 took it at 215 ms.
    assert_eq!(trial.rumors[1].times[3], Some((115 + 40) * MS));
    let (_, log) = talk::<false>(&pause);
    let own: Vec<_> = log.iter().filter(|entry| entry.1 == Peer(2)).collect();
    let resumed = Time::ZERO + 215 * MS;
    let paused = |at: Time| at > Time::ZERO + 15 * MS && at < resumed;
    assert!(own.iter().all(|entry| !paused(entry.0)));
    let then = own.iter().filter(|entry| entry.0 == resumed);
    let then: Vec<bool> = then
        .map(|entry| matches!(entry.2, Event::Heard(..)))
        .collect();
    // What it was going to do when it was paused, then what came meanwhile.
    assert!(!then[0] && then[1], "{then:?}");
}

#[test]
fn as_many_messages_are_lost_as_the_probability_says() {
    let mut conditions = Conditions::new(1000, Latency::constant(MS));
    conditions.neighbours = None;
    conditions.loss = 0.1;
    let mut cluster = Cluster::new("flood", &conditions).expect("a strategy");
    let TrialTraffic {
        sent,
        dropped,
        received,
        ..
    } = cluster.run(Seed(5)).traffic;
    assert_eq!(sent, received + dropped);
    let (mean, sd) = (sent as f64 * 0.1, (sent as f64 * 0.09).sqrt());
    assert!(
        (dropped as f64 - mean).abs() < 5.0 * sd,
        "{dropped} of {sent}"
    );
}
