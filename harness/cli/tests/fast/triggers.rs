//! Faults that react to the run: `match`, `on`, `until`, `after` and dynamic targets.

use std::collections::BTreeSet;
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_engine::{FaultRecord, Rate};
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::files::{Message, RunFiles};
use crate::common::project::Project;
use crate::common::{Run, report_json, split_words, swelkie, text, warning_text, with_enough_time};

const MILLISECOND: u64 = 1_000_000;

/// Creates a 4 s simulation of three built-in nodes with 10 ms of latency.
fn simulate(workload: &str, node: &str, schedule: &str) -> Run {
    let run = Run::sim(workload, node).nodes(3).schedule(schedule);
    run.with(|options| {
        options.seed = Some(Seed(1));
        options.time_limit = Some(Duration::from_secs(4));
        options.rate = Some(Rate::PerSecond(50.0));
        options.latency = Some(Duration::from_millis(10));
    })
}

fn raft(schedule: &str) -> Run {
    simulate("lin-kv", "raft", schedule).with(|options| {
        options.time_limit = Some(Duration::from_secs(12));
        options.rate = Some(Rate::PerSecond(15.0));
    })
}

fn fault<'a>(report: &'a Report, name: &str) -> &'a FaultRecord {
    let found = report.faults.iter().find(|fault| fault.name == name);
    found.unwrap_or_else(|| panic!("no fault {name}: {:?}", report.faults))
}

/// Returns the start and end of a fault, in nanoseconds.
fn span(fault: &FaultRecord) -> (u64, u64) {
    let (start, end) = fault
        .start
        .zip(fault.end)
        .expect("the fault should have run");
    (start.nanos(), end.nanos())
}

fn messages<'a>(files: &'a RunFiles, kind: &str) -> Vec<&'a Message> {
    let messages = files.messages.values();
    messages.filter(|message| message.kind == kind).collect()
}

fn assert_validity(report: &Report, expected: Validity) {
    assert_eq!(report.validity, expected, "{}", report_json(report));
}

#[test]
fn message_that_ends_a_fault_is_not_affected() {
    let run = raft(
        "[[fault]]\nname = 'drop'\nkind = 'loss'\nmatch = { type = 'append' }\n\
         until = { sent = { type = 'append' }, skip = 2 }",
    );
    assert_eq!(fault(&run.report(), "drop").affected, 2);
}

#[test]
#[ignore = "slow"]
fn match_skip_and_count_select_messages() {
    for kind in ["loss", "partition", "one-way"] {
        let run = raft(&format!(
            "[[fault]]\nkind = '{kind}'\nmatch = {{ type = 'append' }}\nskip = 2\ncount = 3"
        ));
        let report = run.report();
        let files = run.files();
        assert_validity(&report, Validity::Valid);
        let dropped = files.messages.values().filter(|message| {
            let mut outcomes = message.outcomes.iter();
            outcomes.any(|outcome| outcome.fault.is_some())
        });
        let dropped: Vec<u64> = dropped.map(|message| message.id).collect();
        let expected = &messages(&files, "append")[2..5];
        let ids: Vec<u64> = expected.iter().map(|message| message.id).collect();
        assert_eq!(dropped, ids, "{kind}");
        assert_eq!(span(&report.faults[0]).1, expected[2].outcomes[0].time);
    }
}

#[test]
fn counted_hold_releases_its_messages_when_it_ends() {
    let hold = "[[fault]]\nkind = 'hold'\nfrom = 'nodes'\nto = 'clients'\ncount = 2\n";
    let deliveries = |schedule: &str| {
        let run = simulate("echo", "echo", schedule);
        let report = run.report();
        let files = run.files();
        let replies = messages(&files, "echo_ok");
        let sent = [0, 1, 2].map(|index| replies[index].sent_at);
        let delivered = [0, 1, 2].map(|index| replies[index].outcomes[0].time);
        (sent, delivered, span(&report.faults[0]))
    };
    let (sent, delivered, (_, end)) = deliveries(hold);
    assert_eq!((delivered, end), ([sent[1], sent[1], sent[2]], sent[1]));

    let (sent, delivered, (start, end)) = deliveries(&format!("{hold}for = '500ms'"));
    assert_eq!(
        (delivered, end),
        ([end, end, sent[2]], start + 500 * MILLISECOND)
    );
}

#[test]
fn each_activation_has_its_own_record() {
    let run = simulate(
        "echo",
        "echo",
        r#"
        [network]
        loss = "1%"
        client-latency = "5ms"
        [[fault]]
        name = "crash"
        kind = "kill"
        at = "1s"
        on = { sent = { type = "echo_ok" }, from = ["n1", "n2"], skip = 1, times = 3 }
        targets = "sender"
        for = "100ms"
        "#,
    );
    let report = run.report();
    let files = run.files();
    let mut replies = messages(&files, "echo_ok");
    replies.retain(|reply| reply.sent_at >= files.zero + 1000 * MILLISECOND && reply.src != "n0");
    assert_eq!(report.faults.len(), 3);
    for (number, reply) in replies.iter().enumerate().skip(1).take(3) {
        let record = fault(&report, &format!("crash.{number}"));
        assert_eq!(record.scope.nodes, [reply.src.as_str()]);
        assert_eq!(
            span(record),
            (reply.sent_at, reply.sent_at + 100 * MILLISECOND)
        );
        let completion = files
            .history
            .iter()
            .find(|line| line.client.as_ref() == Some(&reply.dest) && line.time >= reply.sent_at);
        assert_eq!(completion.unwrap().kind, "ok");
    }
}

const CHAIN: &str = r#"
    [groups]
    leader = { last-sent = { type = "append" } }

    [[fault]]
    name = "pair"
    kind = "partition"
    at = "4s"
    on = { sent = { type = "append" }, from = "leader" }
    sides = [["sender", "receiver"], ["nodes"]]
    until = { delivered = { type = "append" }, to = "receiver", skip = 3 }

    [[fault]]
    name = "crash"
    kind = "kill"
    after = "pair"
    at = "200ms"
    targets = "pair"
    for = "1s"

    [[fault]]
    name = "slow"
    kind = "slow"
    delay = "5ms exponential"
    on = { sent = { type = "candidacy" }, times = 2 }
    from = "sender"
    for = "2s"
    "#;

#[test]
fn faults_chain_and_share_targets() {
    let run = raft(CHAIN);
    let report = run.report();
    let files = run.files();
    assert_validity(&report, Validity::Valid);
    let pair = fault(&report, "pair");
    let crash = fault(&report, "crash");
    let mut appends = messages(&files, "append");
    appends.retain(|message| message.sent_at >= files.zero + 4000 * MILLISECOND);
    let first = appends[0];
    let mut nodes = [first.src.as_str(), first.dest.as_str()];
    nodes.sort_unstable();
    assert_eq!(pair.scope.sides[0], nodes);
    assert_eq!(crash.scope.nodes, nodes);

    let mut received = files.delivered_to(&first.dest);
    received.retain(|(time, message)| *time >= first.sent_at && message.kind == "append");
    assert_eq!(span(pair), (first.sent_at, received[3].0));
    assert_eq!(span(crash).0, span(pair).1 + 200 * MILLISECOND);
}

#[test]
fn recorded_schedule_replays_exactly() {
    let run = raft(&format!(
        "{CHAIN}\n[random]\nkinds = ['duplicate']\ninterval = '1s'"
    ));
    run.report();
    let replay = raft(&text(&run.bytes("faults.toml")));
    replay.report();
    for file in ["history.jsonl", "messages.jsonl", "faults.toml"] {
        assert!(run.bytes(file) == replay.bytes(file), "{file} differs");
    }
}

#[test]
fn triggering_message_passes_its_partition() {
    let run = raft(
        "[[fault]]\nkind = 'partition'\nat = '4s'\nfor = '1s'\ntargets = 'sender'\n\
         on = { sent = { type = 'append' } }",
    );
    run.report();
    let files = run.files();
    let mut appends = messages(&files, "append");
    appends.retain(|message| message.sent_at >= files.zero + 4000 * MILLISECOND);
    assert_eq!(
        [0, 1].map(|index| appends[index].drops("partition")),
        [0, 1]
    );
}

#[test]
fn busiest_and_last_sent_find_the_leader() {
    for targets in ["busiest", "leader"] {
        let run = raft(&format!(
            "groups.leader.last-sent.type = 'append'\n\
             [[fault]]\nkind = 'pause'\nat = '5s'\nfor = '3s'\nevery = '6s'\ntargets = '{targets}'"
        ));
        let report = run.report();
        let files = run.files();
        let leaders = report.faults.iter().map(|record| {
            let mut appends = messages(&files, "append").into_iter();
            let last = appends.rfind(|message| message.sent_at < span(record).0);
            assert_eq!(record.scope.nodes, [last.unwrap().src.as_str()]);
            &record.scope.nodes
        });
        let leaders: Vec<_> = leaders.collect();
        assert_ne!(leaders[0], leaders[1]);
    }
}

const NEVER_FIRES: &str = r#"
    [groups]
    leader = { last-sent = { type = "heartbeat" } }
    [[fault]]
    name = "typo"
    kind = "loss"
    match = { type = "brodcast" }
    count = 1
    [[fault]]
    kind = "restart"
    after = "typo"
    targets = "n0"
    [[fault]]
    kind = "restart"
    on = { sent = { type = "read_ok" }, skip = 1000 }
    targets = "sender"
    [[fault]]
    kind = "restart"
    at = "1s"
    targets = "leader"
    [[fault]]
    kind = "slow"
    delay = "1ms"
    until = { log = "done" }
    "#;

#[test]
fn unfired_faults_make_a_run_unknown() {
    let report = simulate("broadcast", "flood", NEVER_FIRES).report();
    assert_validity(&report, Validity::Unknown);
    let anomalies = report.anomalies.iter().map(|anomaly| &*anomaly.text);
    let warnings = report.warnings.iter().map(|warning| warning.text.as_str());
    insta::assert_snapshot!(anomalies.chain(warnings).collect::<Vec<_>>().join("\n"));

    let optional = NEVER_FIRES.replace("[[fault]]", "[[fault]]\noptional = true");
    assert_validity(
        &simulate("broadcast", "flood", &optional).report(),
        Validity::Valid,
    );
}

#[test]
fn fault_at_or_after_the_time_limit_never_fires() {
    for (keys, validity) in [
        ("at = '2s'", Validity::Unknown),
        ("at = '1h', every = '1s'", Validity::Unknown),
        ("at = '2s', optional = true", Validity::Valid),
        ("at = '1s', every = '1s'", Validity::Valid),
    ] {
        let schedule =
            format!("fault = [{{ kind = 'pause', targets = 'n0', for = '1ms', {keys} }}]");
        let run = simulate("broadcast", "flood", &schedule)
            .with(|options| options.time_limit = Some(Duration::from_secs(2)));
        assert_validity(&run.report(), validity);
    }
}

/// Returns the report of a run with `schedule`, and asserts that the schedule which the run saves
/// gives the same verdict for the same reasons.
fn report_and_reproduce(node: &str, schedule: &str, seed: u64) -> Report {
    let create = |schedule: &str| {
        simulate("broadcast", node, schedule).with(|options| {
            options.seed = Some(Seed(seed));
            options.rate = Some(Rate::PerSecond(5.0));
        })
    };
    let run = create(schedule);
    let report = run.report_unchecked();
    let copy = create(&text(&run.bytes("faults.toml"))).report_unchecked();
    assert_eq!(
        (report.validity, &report.headline),
        (copy.validity, &copy.headline),
        "{schedule}"
    );
    report
}

#[test]
fn one_start_that_finds_its_targets_is_enough() {
    for keys in [
        "kind = 'pause', targets = 'busiest', for = '10ms', every = '1s'",
        // The first sender is a client, and the second a node.
        "kind = 'pause', targets = 'sender', for = '10ms', on = { sent = {}, times = 2 }",
        "kind = 'partition', targets = 'n0', for = '1s', until = { log = 'never' }",
        "kind = 'loss', count = 1, until = { log = 'never' }",
        "kind = 'partition', between = ['n0', 'lin-kv']",
    ] {
        let report = report_and_reproduce("flood-retry", &format!("fault = [{{ {keys} }}]"), 1);
        assert_validity(&report, Validity::Valid);
        assert!(!warning_text(&report).contains("never started"), "{keys}");
    }
}

#[test]
fn repeat_is_skipped_while_an_earlier_one_waits() {
    let operations = "operation = [
        { at = '2500ms', node = 'n0', f = 'broadcast', value = '1' },
        { at = '3500ms', node = 'n0', f = 'broadcast', value = '2' },
    ]";
    for keys in [
        "kind = 'pause', targets = 'sender', for = '10ms', on = { sent = { type = 'broadcast_ok' } }",
        "kind = 'loss', from = 'n0', to = 'n1', match = { type = 'gossip' }, count = 1",
    ] {
        let schedule = format!("{operations}\nfault = [{{ name = 'a', every = '1s', {keys} }}]");
        let run = simulate("broadcast", "flood-retry", &schedule);
        let report = run.report();
        assert_validity(&report, Validity::Valid);
        let affected = ["a.1", "a.2", "a.3", "a.4"].map(|name| fault(&report, name).affected);
        assert_eq!(affected, [1, 0, 0, 1], "{keys}");
        assert_eq!(
            fault(&report, "a.2").notes[0].to_string(),
            "skipped, because an earlier repeat was still waiting"
        );

        let copy = simulate("broadcast", "flood-retry", &text(&run.bytes("faults.toml")));
        copy.report();
        for file in ["faults.toml", "history.jsonl"] {
            assert!(run.bytes(file) == copy.bytes(file), "{keys}: {file}");
        }
    }
}

#[test]
fn repeats_with_random_targets_do_not_strike_on_one_event() {
    let schedule = "
        operation = [{ at = '7500ms', node = 'n0', f = 'broadcast', value = '1' }]

        [[fault]]
        name = 'a'
        kind = 'pause'
        targets = 'one'
        on.sent = { type = 'broadcast_ok' }
        every = '1s'
        for = '10ms'
    ";
    let run = simulate("broadcast", "flood", schedule);
    let report = run
        .with(|options| options.time_limit = Some(Duration::from_secs(8)))
        .report();
    let started = report.faults.iter().filter(|fault| fault.start.is_some());
    assert_eq!(started.count(), 1);
}

#[test]
fn repeat_is_not_skipped_if_the_earlier_one_stops_waiting_sooner() {
    // The first repeat ends at 1.5 s, so only the second one can drop the value.
    let schedule = "
        operation = [{ at = '1700ms', node = 'n0', f = 'broadcast', value = '1' }]

        [[fault]]
        name = 'a'
        kind = 'loss'
        from = 'n0'
        to = 'n1'
        match = { type = 'broadcast' }
        every = '1s'
        for = '1500ms'
    ";
    let report = simulate("broadcast", "flood", schedule).report();
    assert_eq!(fault(&report, "a.2").affected, 1);
}

#[test]
fn repeats_that_wait_for_different_things_are_not_skipped() {
    let pause = "kind = 'pause', targets = 'n0', for = '1ms'";
    for [first, second] in [
        ["n1", "n2"].map(|node| format!("kind = 'loss', count = 1, from = 'n0', to = '{node}'")),
        [0, 1].map(|skip| format!("{pause}, on = {{ sent = {{}}, skip = {skip} }}")),
        ["n1", "n2"].map(|node| format!("kind = 'restart', targets = '{node}', on.sent = {{}}")),
        ["sender", "receiver"].map(|node| {
            format!("kind = 'restart', targets = '{node}', on.sent = {{ type = 'gossip' }}")
        }),
    ] {
        let schedule =
            format!("fault = [{{ name = 'a.1', {first} }}, {{ name = 'a.2', {second} }}]");
        let report = simulate("broadcast", "flood-retry", &schedule).report();
        assert!(fault(&report, "a.2").start.is_some(), "{schedule}");
    }
}

#[test]
fn successor_of_a_fault_that_never_started_says_so() {
    let schedule = "fault = [
        { name = 'a', kind = 'restart', targets = 'n0', on = { log = 'never' }, optional = true },
        { name = 'b', kind = 'restart', targets = 'n1', after = 'a' },
    ]";
    let report = report_and_reproduce("flood-retry", schedule, 1);
    let reason = report.anomalies[0].text.lines().next();
    assert_eq!(reason, Some("b: it comes after `a`, which never started"));
}

#[test]
fn random_fault_fills_a_very_short_window() {
    let schedule = "random = { kinds = 'partition', at = '1s', until = '1001ms' }";
    let report = report_and_reproduce("flood-retry", schedule, 1);
    let (start, end) = span(&report.faults[0]);
    assert_eq!(end - start, MILLISECOND);
    assert_validity(&report, Validity::Valid);
}

#[test]
fn lossy_network_is_not_described_as_free_of_faults() {
    let run = simulate("broadcast", "flood", "network.loss = '50%'");
    let report = run
        .with(|options| options.no_messages = Some(true))
        .report_unchecked();
    let json = report_json(&report);
    assert!(
        json.contains("could lose messages") && !json.contains("No fault"),
        "{json}"
    );
}

#[test]
#[ignore = "slow"]
fn replay_and_shrink_keep_the_verdict_of_a_repeating_fault() {
    let mut statuses = BTreeSet::new();
    for seed in 0..16 {
        let project = Project::new();
        let period = 300 + Seed(seed).child("every").0 % 700;
        project.write(
            "faults.toml",
            &format!(
                "[[fault]]\nkind = 'loss'\ntargets = 'one'\nmatch = {{}}\n\
                 for = '100ms'\nevery = '{period}ms'"
            ),
        );
        let node = ["flood", "flood-retry"][seed as usize % 2];
        let original = project.run(&format!(
            "test -w broadcast --builtin {node} --sim --node-count 4 --time-limit 3 --rate 5 \
             --faults faults.toml --no-report --seed {seed}"
        ));
        statuses.insert(original.status);

        let replayed = project.run("replay");
        let verdict = ["Valid", "INVALID", "UNKNOWN"][original.status as usize];
        assert!(
            replayed.fact("verdict").starts_with(verdict),
            "{seed}: {replayed}"
        );
        if original.status == 1 {
            let shrunk = project.run_printed(project.run("shrink").fact("reproduce"));
            assert_eq!(shrunk.status, 1, "{seed}: {shrunk}");
        }
    }
    assert_eq!(statuses, BTreeSet::from([0, 1, 2]));
}

#[test]
fn fault_that_selects_nothing_never_fires() {
    let mut lines = Vec::new();
    for schedule in [
        "fault = [{ kind = 'partition', targets = 'nodes', for = '1s', every = '1s' }]",
        "fault = [{ kind = 'loss', from = 'nodes', probability = '50%' }]",
        "fault = [{ kind = 'one-way', to = 'nodes' }]",
        "fault = [{ kind = 'kill', targets = 'minority-third' }]",
        "fault = [{ kind = 'operator', targets = 'minority-third', request = { type = 'read' } }]",
        "fault = [{ kind = 'hold', count = 1, until = { log = 'never' } }]",
        "fault = [{ kind = 'loss', targets = 'busiest', match = { type = 'x' }, for = '1s', every = '1s' }]",
        "fault = [{ name = 'step.1', kind = 'loss', count = 1 }, \
                  { name = 'step.2', kind = 'loss', count = 1, match = { type = 'x' } }]",
        "network.link = [{ from = 'nodes', loss = '50%', latency = '1s' }]",
        "random = { kinds = 'partition', at = '10s' }",
        "random = { kinds = 'kill', targets = 'minority-third', interval = '500ms' }",
    ] {
        let report = report_and_reproduce("flood-retry", schedule, 1);
        assert_eq!(report.headline, "fault-never-fired", "{schedule}");
        assert!(!warning_text(&report).contains("--rate"), "{schedule}");
        lines.extend(report.anomalies[0].text.lines().next().map(str::to_owned));
    }
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
#[ignore = "slow"]
fn saved_repeats_give_the_verdict_of_the_original() {
    const FAULTS: [&str; 4] = [
        "kind = 'loss', match = { type = 'gossip' }, targets = 'one'",
        "kind = 'loss', count = 1, between = ['busiest', 'n0']",
        "kind = 'loss', match = {}, between = ['busiest', 'one']",
        "kind = 'loss', match = {}, on = { sent = { type = 'read_ok' }, from = 'one' }",
    ];

    let mut verdicts = Vec::new();
    for seed in 0..60 {
        let choose = |name: &str, count: u64| Seed(seed).child(name).0 % count;
        let schedule = format!(
            "fault = [{{ {}, at = '{}ms', for = '{}ms', every = '{}ms' }}]",
            FAULTS[choose("fault", 4) as usize],
            choose("at", 1000),
            1 + choose("for", 300),
            300 + choose("every", 1000)
        );
        let node = ["flood", "flood-retry"][choose("node", 2) as usize];
        let report = report_and_reproduce(node, &schedule, seed);

        let has_fired = report.faults.iter().any(|fault| fault.affected > 0);
        assert_eq!(
            report.validity != Validity::Unknown,
            has_fired,
            "{seed}: {schedule}"
        );
        verdicts.push(report.validity);
    }
    for validity in [Validity::Valid, Validity::Invalid, Validity::Unknown] {
        assert!(verdicts.contains(&validity), "{validity:?}");
    }
}

#[test]
fn unfired_faults_do_not_affect_an_invalid_run() {
    let schedule = format!("{NEVER_FIRES}\n[[fault]]\nkind = 'partition'\ntargets = 'n0'");
    let report = simulate("broadcast", "flood", &schedule).report();
    assert_validity(&report, Validity::Invalid);
    assert!(
        report
            .anomalies
            .iter()
            .all(|anomaly| anomaly.kind == "lost")
    );
}

/// Creates a live run of `acknowledge.py` that kills it on `event`.
fn kill_on(event: &str, argument: &str) -> Run {
    let kill = format!("[[fault]]\nkind = 'kill'\ntargets = 'sender'\nfor = '50ms'\non = {event}");
    let run = Run::script("g-set", "acknowledge.py", &[argument]).nodes(1);
    run.schedule(&kill).with(|options| {
        options.rate = Some(Rate::PerSecond(50.0));
        options.recovery = Some(Duration::from_millis(200));
    })
}

#[test]
#[ignore = "slow"]
fn kill_lands_before_the_next_system_call() {
    let acknowledged = "{ sent = { type = 'add_ok' } }";
    for (event, argument, validity) in [
        (acknowledged, "early", Validity::Invalid),
        (acknowledged, "late", Validity::Valid),
        (r"{ log = '^storing \d+$' }", "early", Validity::Invalid),
    ] {
        let run = kill_on(event, argument).with(|options| options.sim = Some(true));
        assert_validity(&run.report(), validity);
    }
}

#[test]
fn log_trigger_fires_live() {
    let attempt = |time_limit| {
        let run = kill_on(r"{ log = '^storing \d+$' }", "late").patient();
        run.with(|options| options.time_limit = Some(time_limit))
            .report()
    };
    let report = with_enough_time(Duration::from_millis(300), attempt, |report| {
        report.faults[0].affected > 0
    });
    assert_eq!(report.faults[0].affected, 1, "{}", report_json(&report));
}

#[test]
#[ignore = "slow"]
fn shrink_keeps_and_simplifies_reactive_faults() {
    let temp = tempfile::tempdir().unwrap();
    let schedule = r#"fault = [
        { name = "first", kind = "hold", targets = "busiest", at = "1s", for = "1s" },
        { kind = "pause", after = "first", targets = "first", for = "10ms" },
        { kind = "loss", after = "first", match = { type = "broadcast" }, count = 9 },
    ]"#;
    std::fs::write(temp.path().join("faults.toml"), schedule).unwrap();
    let flags = "test -w broadcast --builtin flood --sim --node-count 3 --time-limit 4 --rate 20 \
                 --seed 1 --faults faults.toml --shrink";
    let run = swelkie(temp.path(), &split_words(flags));
    assert_eq!(run.status.code(), Some(1), "{}", text(&run.stdout));
    let shrunk = RunFiles::read(&temp.path().join("store/latest"));
    let [fault] = &shrunk.schedule.faults[..] else {
        panic!("expected one fault: {:?}", shrunk.schedule);
    };
    let filter = fault.reactive.filter.as_ref().unwrap();
    assert_eq!((filter.pattern.fields().len(), filter.count), (1, Some(1)));
    assert_eq!(shrunk.results["validity"], "invalid");
}

#[test]
fn lab_rejects_reactive_faults() {
    let temp = tempfile::tempdir().unwrap();
    let schedule = "[[fault]]\nkind = 'kill'\ntargets = 'busiest'";
    std::fs::write(temp.path().join("faults.toml"), schedule).unwrap();
    let experiment = "[defaults]\nstrategy = 'flood'\nfaults = 'faults.toml'";
    std::fs::write(temp.path().join("lab.toml"), experiment).unwrap();
    let run = swelkie(temp.path(), &["lab", "lab.toml"]);
    assert_eq!(run.status.code(), Some(254));
    insta::assert_snapshot!(text(&run.stderr));
}
