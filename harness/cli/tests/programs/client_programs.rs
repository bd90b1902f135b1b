//! Tests of `--client`: the client protocol, the history, and the handling of broken clients.

use std::time::Duration;

use serde_json::{Value, json};
use swelkie::Concurrency;
use swelkie::FaultKind;
use swelkie::Seed;
use swelkie_checkers::Validity;
use swelkie_engine::Rate;
use swelkie_store::report::Report;

use crate::common::{Run, nodes_directory, report_json, split_words, swelkie, text, warning_text};

/// Creates a simulation in which one client runs the Python statements in `script` against a node
/// that replies as each request tells it to. The checker accepts every history.
fn scripted(script: &str) -> Run {
    Run::script("none", "obedient.py", &[])
        .nodes(1)
        .with(|options| {
            options.sim = Some(true);
            options.rate = Some(Rate::PerSecond(50.0));
            options.rpc_timeout = Some(Duration::from_millis(200));
            options.client = Some(nodes_directory().join("scripted_client.py"));
            options.checker = Some("true".into());
            options.env = Some(vec![swelkie::Variable::new("SCRIPT", script)]);
        })
}

/// Creates a simulation of three clients that never sleep, against three built-in nodes.
fn registers() -> Run {
    Run::sim("none", "lin-kv-proxy").nodes(3).with(|options| {
        options.time_limit = Some(Duration::from_secs(4));
        options.rate = Some(Rate::PerSecond(50.0));
        options.rpc_timeout = Some(Duration::from_millis(200));
        options.client = Some(nodes_directory().join("register_client.py"));
        options.checker = Some("true".into());
    })
}

fn json_lines(run: &Run, file: &str) -> Vec<Value> {
    let parse = |line| serde_json::from_str(line).expect("invalid JSON line");
    text(&run.bytes(file)).lines().map(parse).collect()
}

/// Returns the history's invocations and completions, in separate lists.
fn operations(run: &Run) -> (Vec<Value>, Vec<Value>) {
    let lines = json_lines(run, "history.jsonl").into_iter();
    let lines = lines.filter(|line| line["process"] != "nemesis");
    lines.partition(|line| line["type"] == "invoke")
}

/// Returns the messages that the scripted client `c1` read.
fn received(run: &Run) -> Vec<Value> {
    json_lines(run, "nodes/c1.stderr.log")
}

/// Returns the value at `pointer` in each line, or null where there is none.
fn column(lines: &[Value], pointer: &str) -> Value {
    let cell = |line: &Value| line.pointer(pointer).cloned().unwrap_or_default();
    lines.iter().map(cell).collect()
}

/// Asserts that the run only reports a failed client, and returns the description.
#[track_caller]
fn client_failure(report: &Report) -> &str {
    let kinds: Vec<&str> = report.anomalies.iter().map(|a| a.kind.as_str()).collect();
    assert_eq!(kinds, ["client-failed"], "{}", report_json(report));
    assert_eq!(report.exit_status.code(), 2);
    assert!(report.anomalies[0].node.is_none() && report.violations.is_empty());
    &report.anomalies[0].text
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn replies_decide_completions() {
    let run = scripted(
        r#"
start()
rpc("put", key=1, reply={"type": "stored", "version": 7})
rpc("put", reply={"type": "error", "code": 22, "holder": "c9"})
rpc("put", reply={"type": "error", "code": 1000})
rpc("get", delay=0.3)
rpc("get", reply={"type": "error"})
rpc("get", reply={"value": 1})
rpc("get")
"#,
    )
    .with(|options| options.time_limit = Some(Duration::from_secs(2)));
    run.report_unchecked().assert_valid();
    let (invocations, completions) = operations(&run);
    let outcomes = json!(["ok", "fail", "info", "info", "info", "info", "ok"]);
    assert_eq!(column(&completions, "/type"), outcomes);
    assert_eq!(
        column(&invocations, "/process"),
        json!([0, 0, 0, 1, 2, 3, 4])
    );
    assert!(invocations.iter().all(|line| line["client"] == "c1"));
    assert_eq!(invocations[0]["f"], "put");
    assert_eq!(invocations[0]["value"]["key"], 1);
    assert_eq!(completions[0]["value"]["version"], 7);
    assert_eq!(completions[1]["value"], invocations[1]["value"]);
    assert_eq!(completions[1]["reply"]["holder"], "c9");

    // The late reply to request 4 does not reach the client.
    let replies = &received(&run)[1..];
    let ids = json!([1, 2, 3, 4, 5, 6, 7]);
    assert_eq!(column(replies, "/body/in_reply_to"), ids);
    let codes = json!([null, 22, 1000, 0, 13, 13, null]);
    assert_eq!(column(replies, "/body/code"), codes);
    assert!(replies.iter().all(|reply| reply["src"] == "n0"));
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn killed_node_yields_errors() {
    let run = scripted("start(); rpc('a'); rpc('b', delay=9); rpc('c')")
        .with(|options| options.rpc_timeout = None)
        .schedule("[[fault]]\nkind = 'kill'\nat = '500ms'\nfor = '400ms'\ntargets = 'n0'");
    run.report_unchecked().assert_valid();
    let outcomes = column(&operations(&run).1, "/type");
    assert_eq!(outcomes, json!(["ok", "info", "fail"]));
    let codes = column(&received(&run)[1..], "/body/code");
    assert_eq!(codes, json!([null, 13, 11]));
}

#[test]
#[ignore = "slow"]
fn final_replaces_the_reply_to_an_unsent_request() {
    // The first client's request is held when `final` is sent. The second client is asleep.
    for before in [
        "while rpc('early')['type'] != 'final': pass",
        "rpc('early'); time.sleep(2); assert rpc('unsent')['type'] == 'final'",
    ] {
        let run = scripted(&format!(
            "start()\n{before}\nstart_final_phase(); rpc('last')"
        ));
        let report = run.report_unchecked();
        report.assert_valid();
        let (mut invocations, _) = operations(&run);
        let last = invocations.pop().unwrap();
        assert_eq!(last["f"], "last");
        assert_eq!(last["recovery"], true);
        let limit = report.milestones.healed.unwrap().nanos();
        for line in invocations {
            assert_eq!(line["f"], "early");
            assert!(line["time"].as_u64().unwrap() < limit && line["recovery"].is_null());
        }
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn fixed_recovery_delays_final() {
    let run = scripted("start(); rpc('a'); receive(); start_final_phase(); rpc('b')")
        .with(|options| options.recovery_fixed = Some(true));
    let report = run.report_unchecked();
    report.assert_valid();
    let earliest = report.milestones.healed.unwrap() + run.options.recovery().timeout;
    assert!(operations(&run).0[1]["time"].as_u64().unwrap() >= earliest.nanos());
}

#[test]
#[ignore = "slow"]
fn rate_paces_clients() {
    let run = registers().with(|options| {
        options.concurrency = Some(Concurrency::Clients(4));
        options.spawn_limit = Some(1);
    });
    run.report_unchecked().assert_valid();
    let (last, main): (Vec<_>, Vec<_>) =
        (operations(&run).0.into_iter()).partition(|line| line["recovery"] == true);
    assert!((100..250).contains(&main.len()), "{}", main.len());
    assert_eq!(last.len(), 4 * 3);
}

#[test]
#[ignore = "slow"]
fn simulation_is_deterministic() {
    let history = |seed| {
        let run = registers().with(|options| {
            options.seed = Some(Seed(seed));
            options.nemesis = Some(vec![
                FaultKind::Partition,
                FaultKind::Kill,
                FaultKind::Pause,
            ]);
            options.nemesis_interval = Some(Duration::from_millis(500));
        });
        run.report_unchecked().assert_valid();
        [run.bytes("history.jsonl"), run.bytes("messages.jsonl")]
    };
    let first = history(1);
    assert!(first == history(1));
    assert!(first != history(2));
}

#[test]
fn live_run_completes() {
    let script = "start(); rpc('a'); receive(); start_final_phase(); rpc('b')";
    let run = scripted(script).operations(1).patient().with(|options| {
        options.sim = Some(false);
        options.recovery = Some(Duration::from_secs(60));
    });
    run.report_unchecked().assert_valid();
    assert_eq!(column(&operations(&run).1, "/f"), json!(["a", "b"]));
}

#[test]
#[ignore = "slow"]
fn run_that_tests_nothing_is_unknown() {
    for run in [
        scripted("start()"),
        scripted("start(); rpc('a', reply={'type': 'error', 'code': 10})"),
        scripted("start(); rpc('a')").with(|options| options.checker = None),
    ] {
        let report = run.report_unchecked();
        assert_eq!(report.validity, Validity::Unknown, "{}", report.headline);
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn client_assertions_decide_the_verdict() {
    for (ok, validity) in [("True", Validity::Valid), ("False", Validity::Invalid)] {
        let assertion = format!("{{'assert': 'always', 'name': 'fresh', 'ok': {ok}}}");
        let script = format!("start(); rpc('a'); print(json.dumps({assertion}), file=sys.stderr)");
        let run = scripted(&script).with(|options| options.checker = None);
        let report = run.report_unchecked();
        assert_eq!(report.validity, validity, "{}", report_json(&report));
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn crash_is_unknown_with_stderr() {
    for sim in [true, false] {
        let run = scripted("start(); rpc('a'); raise KeyError('lease')").with(|options| {
            options.sim = Some(sim);
            options.rpc_timeout = None;
            options.time_limit = Some(Duration::from_secs(60));
            // The checker, which would add an anomaly, must not see the incomplete history.
            options.checker = Some("false".into());
        });
        let report = run.report_unchecked();
        let description = client_failure(&report);
        assert!(description.starts_with("client c1 exited with status 1"));
        assert!(description.contains("KeyError: 'lease'"), "{description}");
    }
}

#[test]
#[ignore = "slow"]
fn protocol_errors_are_explained() {
    let scripts = [
        "pass",
        "time.sleep(99)",
        "rpc('a')",
        "start(); print('hello\\x1b', flush=True); receive()",
        "start(); print('{', end='')",
        "start(); rpc('a', dest='lin-kv')",
        "start(); me = 'n0'; rpc('a')",
        "start(); rpc('a\"b')",
        "start(); send('n0', type='a'); receive()",
        "start(); rpc('a'); send('n0', type='a', msg_id=1); receive()",
        "start(); send('n0', type='a', msg_id=0); rpc('a', delay=1)",
        "start()\nwhile True: rpc('a')",
        "start(); receive(); receive()",
        "start(); receive(); start_final_phase()\nwhile True: rpc('a')",
    ];
    let describe = |script: &str| {
        let report = scripted(script)
            .with(|options| options.recovery = Some(Duration::from_millis(100)))
            .report_unchecked();
        let description = client_failure(&report).lines().next().unwrap();
        format!("{script:?}\n  {description}\n")
    };
    insta::assert_snapshot!(scripts.map(describe).concat());
}

#[test]
fn usage_errors() {
    let directory = tempfile::tempdir().unwrap();
    let errors = [
        "-w echo --client cat",
        "--client ./missing",
        "--client cat --concurrency 1001",
    ]
    .map(|flags| {
        let arguments = format!("test --builtin echo {flags}");
        let output = swelkie(directory.path(), &split_words(&arguments));
        assert_eq!(output.status.code(), Some(254));
        crate::common::redact(&text(&output.stderr))
    });
    insta::assert_snapshot!(errors.concat());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn request_of_a_client_program_that_is_never_answered_gets_a_warning() {
    // The node ignores the types of request that it does not know.
    let run = Run::script("none", "maelstrom_habits.py", &["none"])
        .nodes(1)
        .with(|options| {
            options.sim = Some(true);
            options.rpc_timeout = Some(Duration::from_millis(200));
            options.client = Some(nodes_directory().join("register_client.py"));
            options.checker = Some("true".into());
        });
    let warnings = warning_text(&run.report_unchecked());
    assert!(warnings.contains("n0 never answered"), "{warnings}");
}
