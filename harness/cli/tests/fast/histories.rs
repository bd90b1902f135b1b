//! `swelkie check`: checking externally recorded histories and rejecting malformed input.

use std::fs;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

use flate2::read::GzDecoder;
use itertools::iproduct;
use proptest::prelude::*;
use serde_json::Value;
use swelkie::FaultKind;
use swelkie_analysis::histories::{self, Error};
use swelkie_checkers::Validity::{Invalid, Unknown, Valid};
use swelkie_checkers::Verdict;
use swelkie_checkers::transactions::Model;
use swelkie_engine::Rate;
use swelkie_workloads::Workload;
use swelkie_workloads::registry::{self, Options};

use crate::common::project::Project;
use crate::common::{Run, program, swelkie, text};

/// Runs `swelkie check` with `history` on stdin.
fn check(workload: &str, extra_args: &[&str], history: &str) -> Output {
    let mut process = program()
        .args(["check", "-w", workload, "-"])
        .args(extra_args)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // The process may reject the first line and exit without reading the rest.
    let _ = process.stdin.take().unwrap().write_all(history.as_bytes());
    process.wait_with_output().unwrap()
}

#[test]
fn recorded_histories_match_maelstrom_verdicts() {
    let recorded = Path::new(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../analysis/tests/histories"
    ));
    let mut count = 0;
    for workload in ["kafka"] {
        let directory = recorded.join(workload);
        let verdicts = fs::read_to_string(directory.join("verdicts.jsonl")).unwrap();
        for line in verdicts.lines() {
            let mut expected: Value = serde_json::from_str(line).unwrap();
            // Maelstrom also reports a message that was stored twice as skipped and out of order.
            if expected["file"] == "kafka-duplicate.jsonl" {
                expected["anomalies"] = Value::from(["duplicate"]);
            }
            let name = expected["file"].as_str().unwrap();
            let file = fs::File::open(directory.join(format!("{name}.gz"))).unwrap();
            let mut history = String::new();
            GzDecoder::new(file).read_to_string(&mut history).unwrap();
            let output = check(workload, &["--json"], &history);
            let verdict: Value = serde_json::from_slice(&output.stdout).unwrap();
            let mut kinds: Vec<&str> = (verdict["anomalies"].as_array().unwrap().iter())
                .map(|anomaly| anomaly["kind"].as_str().unwrap())
                .collect();
            kinds.sort_unstable();
            kinds.dedup();
            assert_eq!(Value::from(kinds), expected["anomalies"], "{name}");
            let valid = output.status.code() == Some(0);
            assert_eq!(Value::from(valid), expected["valid"], "{name}");
            count += 1;
        }
    }
    assert!(count >= 5, "{count}");
}

#[test]
fn parses_multiline_jepsen_edn() {
    let history = r#"
; The first message of log 9.
{:type :invoke, :f :send, :value [[:send 9 1]], :time 5, :process 0, :index 0}
#jepsen.history.Op{:type :ok, :f :send,
  :value [[:send 9 [0 1]]], :time 6, :process 0, :index 1}
{:type :info, :f :start-partition, :value "a \"b\"", :process :nemesis}
{:type :invoke, :f :poll, :value [[:poll]], :time 7, :process 1}
{:type :ok, :f :poll, :value [[:poll {9 [[0 1] [1 2]]}]], :time 8, :process 1}
"#;
    let output = check("kafka", &[], history);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));
    insta::assert_snapshot!(text(&output.stdout));
}

#[test]
fn poll_without_a_result_is_indeterminate() {
    let sent = "send [[:send 9 1]] -> ok [[:send 9 [0 1]]]";
    let polled = "poll [[:poll]] -> ok [[:poll {9 [[0 1]]}]]";
    let history = |more: &str, result: &str| {
        let last = format!("; poll [[:poll]] -> ok {result}").repeat(20);
        edn(&format!("{sent}; {polled}{more}{last}"))
    };

    let complete = verdict("kafka", &history("", "[[:poll]]"));
    assert_eq!(complete.validity, Valid, "{complete:?}");
    assert_eq!(complete.metrics.count_of("ops.poll.info"), 20);
    assert!(try_verdict("kafka", &history("", "[[:pull]]")).is_err());

    // Only empty polls claim that a later message is not there.
    let later = "; send [[:send 9 2]] -> ok [[:send 9 [1 2]]]; assign {9 1} -> ok {9 1}";
    for (result, kind) in [("[[:poll]]", "not-polled"), ("[[:poll {}]]", "unseen")] {
        let verdict = verdict("kafka", &history(later, result));
        assert_eq!(verdict.anomalies[0].kind, kind);
    }
}

#[test]
fn skips_debugging_operations_of_jepsen() {
    let debug =
        "debug-topic-partitions (9) -> ok {:node n1}; debug-topic-partitions (9) -> info (9)";
    for (offset, expected) in [(0, Valid), (1, Invalid)] {
        let history = edn(&format!(
            "send [[:send 9 1]] -> ok [[:send 9 [0 1]]]; {debug}; \
             poll [[:poll]] -> ok [[:poll {{9 [[{offset} 1]]}}]]"
        ));
        let verdict = verdict("kafka", &history);
        assert_eq!(verdict.validity, expected);
        assert_eq!(verdict.metrics.count_of("ops.count"), 2);
    }
    assert!(try_verdict("lin-kv", &edn(debug)).is_err());
}

#[test]
fn table_of_events_points_to_the_edn_file() {
    for table in [
        "0\t:invoke\t:read\tnil\n0\t:ok\t:read\t[]\n",
        ":nemesis\t:info\t:start\tnil\n",
        "0   3   :invoke :read nil\n",
    ] {
        let output = check("broadcast", &[], table);
        assert_eq!(output.status.code(), Some(254));
        let error = text(&output.stderr);
        assert!(error.contains("check history.edn"), "{error}");
    }
}

#[test]
fn name_of_a_model_points_to_its_workload() {
    let project = Project::new();
    project.write("h.edn", "");
    project.write("set", "");
    project.write_script("counter", "exit 1");
    for (arguments, expected) in [
        ("list-append", "`-w txn-list-append`"),
        (
            "rw-register --consistency-models serializable",
            "`-w txn-rw-register`",
        ),
        ("kafka", "`-w kafka`"),
        // These are the user's own files.
        ("set", "is not executable"),
        (
            "counter --consistency-models serializable",
            "cannot be used with --model",
        ),
    ] {
        let output = project.run(&format!("check h.edn --model {arguments}"));
        assert_eq!(output.status, 254, "{output}");
        assert!(output.stderr.contains(expected), "{output}");
    }
}

#[test]
fn hint_for_a_model_of_elle_cli_rejects_what_that_model_rejects() {
    let project = Project::new();
    for (model, function, stale) in [("counter", "add", "0"), ("cas-register", "write", "nil")] {
        // The stale read begins first, and ends last.
        let history = format!(
            "{{:process 0 :type :invoke :f :{function} :value 1}}
             {{:process 0 :type :ok :f :{function} :value 1}}
             {{:process 1 :type :invoke :f :read :value nil}}
             {{:process 2 :type :invoke :f :read :value nil}}
             {{:process 2 :type :ok :f :read :value 1}}
             {{:process 1 :type :ok :f :read :value {stale}}}"
        );
        project.write("h.edn", &history);

        let help = project.run(&format!("check h.edn --model {model}")).stderr;
        let options = help.split('`').nth(1).unwrap();
        let output = project.run(&format!("check h.edn {options}"));
        assert_eq!(output.status, 1, "{model}: {output}");
    }
}

#[test]
fn hint_for_the_set_of_elle_cli_accepts_an_early_read_that_lags() {
    let project = Project::new();
    let history = "{:process 0 :type :invoke :f :add :value 1}
                   {:process 0 :type :ok :f :add :value 1}
                   {:process 1 :type :invoke :f :read :value nil}
                   {:process 1 :type :ok :f :read :value []}
                   {:process 1 :type :invoke :f :read :value nil}
                   {:process 1 :type :ok :f :read :value [1]}";
    project.write("h.edn", history);

    let help = project.run("check h.edn --model set").stderr;
    let options = help.split('`').nth(1).unwrap();
    let output = project.run(&format!("check h.edn {options}"));
    assert_eq!(output.status, 0, "{output}");
}

#[test]
fn joined_logs_on_stdin_are_ambiguous() {
    let history = r#"{"process": 1, "type": "invoke", "f": "read", "value": null, "time": 1700000003.25}
{"process": 1, "type": "ok", "f": "read", "value": null, "time": 1700000003.5}
{"process": 0, "type": "invoke", "f": "write", "value": 1, "time": 1700000001.25}
{"process": 0, "type": "ok", "f": "write", "value": 1, "time": 1700000001.5}"#;
    let output = check("lin-kv", &[], history);
    assert_eq!(output.status.code(), Some(2));
    insta::assert_snapshot!(text(&output.stdout));
}

#[test]
fn rejects_malformed_histories() {
    let event =
        |kind: &str| format!(r#"{{"process":0,"type":"{kind}","f":"poll","value":[["poll"]]}}"#);
    let invoke = event("invoke");
    let histories = [
        "[1, 2]".to_owned(),
        "\nhello".to_owned(),
        event("ok"),
        format!("{invoke}\n{invoke}"),
        invoke.replace("poll\",\"v", "pull\",\"v"),
        event("done"),
        "{:process 0".to_owned(),
    ];
    let errors = histories.map(|history| {
        let output = check("kafka", &[], &history);
        assert_eq!(output.status.code(), Some(254), "{history}");
        format!("input: {history:?}\n{}", text(&output.stderr))
    });
    insta::assert_snapshot!(errors.join("\n"));
}

#[test]
#[ignore = "slow"]
fn transactions_need_invocations_only_for_models_of_real_time() {
    let ok =
        |process: u32, steps: &str| format!("{{:process {process} :type :ok :value [{steps}]}}\n");
    let status = |model: &str, history: &str| {
        let output = check("txn-list-append", &["--consistency-models", model], history);
        (output.status.code().unwrap(), text(&output.stderr))
    };

    let cycle = ok(0, "[:append :a 1] [:r :b [2]]") + &ok(1, "[:append :b 2] [:r :a [1]]");
    assert_eq!(status("serializable", &cycle).0, 1);

    // The order of the lines is not an order in real time, so the read is not from the future.
    let read_first = ok(0, "[:r :a [1]]") + &ok(1, "[:append :a 1]");
    for model in Model::all().map(Model::name) {
        let is_real_time = model.starts_with("str") && !model.contains("session");
        let (status, error) = status(model, &read_first);
        assert_eq!(
            status,
            if is_real_time { 254 } else { 0 },
            "{model}: {error}"
        );
        assert_eq!(
            error.contains("depends on real time"),
            is_real_time,
            "{error}"
        );
    }

    // Each process still has its own order.
    let stale = ok(0, "[:append :a 1]") + &ok(0, "[:r :a nil]") + &ok(1, "[:r :a [1]]");
    assert_eq!(status("serializable", &stale).0, 0);
    assert_eq!(status("strong-session-serializable", &stale).0, 1);

    // Without processes, the order of the lines is not the order of a session.
    let anonymous = "{:type :ok :value [[:r :a [1]]]}\n{:type :ok :value [[:append :a 1]]}\n";
    assert_eq!(status("serializable", anonymous).0, 0);
    let (code, error) = status("strong-session-serializable", anonymous);
    assert_eq!(code, 254);
    assert!(error.contains("has no `process`"), "{error}");

    // A history that has lost its first lines must not pass for one without invocations.
    let truncated = cycle + "{:process 0 :type :invoke :value [[:r :a nil]]}";
    let (status, error) = status("serializable", &truncated);
    assert_eq!(status, 254);
    assert!(error.contains("line 3: process 0 invokes"), "{error}");
}

#[test]
fn rejects_non_numeric_process() {
    let history = r#"{"process":"c1","type":"invoke","f":"read","value":[1,null]}"#;
    let output = check("lin-kv", &[], history);
    assert_eq!(output.status.code(), Some(254));
    insta::assert_snapshot!(text(&output.stderr));
}

/// Workloads and built-in nodes: a correct node for every workload, and some buggy nodes.
pub(crate) const BUILTINS: [(&str, &str); 20] = [
    ("echo", "echo"),
    ("echo", "broken-echo-garbles"),
    ("unique-ids", "unique-ids"),
    ("unique-ids", "broken-id-reuse"),
    ("broadcast", "full-set"),
    ("broadcast", "broken-skips-n0"),
    ("broadcast", "broken-forgets-in-reads"),
    ("broadcast", "broken-forgets-on-kill"),
    ("g-set", "g-set"),
    ("g-counter", "g-counter"),
    ("g-counter", "broken-counter-loses-add"),
    ("pn-counter", "pn-counter"),
    ("lin-kv", "lin-kv-proxy"),
    ("kafka", "kafka"),
    ("kafka", "broken-kafka-reuses-offsets"),
    ("txn-list-append", "txn"),
    ("txn-list-append", "broken-lost-update"),
    ("txn-rw-register", "txn"),
    ("bank", "bank"),
    ("queue", "queue"),
];

/// Returns a short simulated run with kills.
pub(crate) fn recorded_run(workload: &str, builtin: &str) -> Run {
    Run::sim(workload, builtin).nodes(3).with(|options| {
        options.time_limit = Some(Duration::from_secs(5));
        options.rate = Some(Rate::PerSecond(40.0));
        options.nemesis = Some(vec![FaultKind::Kill]);
        options.nemesis_interval = Some(Duration::from_secs(1));
    })
}

fn try_verdict(workload: &str, history: &str) -> Result<Verdict, Error> {
    let workload = registry::build(workload, &Options::default()).unwrap();
    histories::check(&mut history.as_bytes(), &*workload)
}

pub(crate) fn verdict(workload: &str, history: &str) -> Verdict {
    try_verdict(workload, history).unwrap_or_else(|error| panic!("{error}\n{history}"))
}

/// Expands `f argument -> type result; …` into sequential EDN events, one per line. Further
/// fields may follow a value. `fault` is a nemesis event.
fn edn(operations: &str) -> String {
    let expand = |operation: &str| {
        if operation == "fault" {
            return "{:process :nemesis :type :info :f :kill}\n".to_owned();
        }
        let (invocation, completion) = operation.split_once(" -> ").unwrap();
        let (f, argument) = invocation.split_once(' ').unwrap();
        let (kind, result) = completion.split_once(' ').unwrap();
        format!(
            "{{:process 0 :type :invoke :f :{f} :value {argument}}}\n\
             {{:process 0 :type :{kind} :f :{f} :value {result}}}\n"
        )
    };
    operations.split("; ").map(expand).collect()
}

#[test]
fn check_agrees_with_run() {
    assert!(registry::checked_names().all(|name| BUILTINS.iter().any(|case| case.0 == name)));
    for (workload, builtin) in BUILTINS {
        let run = recorded_run(workload, builtin);
        let report = run.report_unchecked();
        let checked = verdict(workload, &text(&run.bytes("history.jsonl")));
        assert_eq!(checked.validity, report.validity, "{builtin}: {checked:?}");

        // Compare the counts, because a run divides its unlisted anomalies among their causes.
        let [found, expected] = [checked.anomalies, report.anomalies].map(|anomalies| {
            let mut counts = std::collections::BTreeMap::new();
            for anomaly in anomalies {
                *counts.entry(anomaly.kind.clone()).or_insert(0) += anomaly.count();
            }
            counts
        });
        assert_eq!(found, expected, "{builtin}");
    }
}

#[test]
fn check_inherits_options_of_stored_run() {
    for (workload, options, stricter) in [
        (
            "broadcast",
            "broken-duplicate-reads --duplicates allow",
            "--duplicates forbid",
        ),
        (
            "txn-list-append",
            "txn:isolation=read-committed --consistency-models read-committed",
            "--consistency-models serializable",
        ),
    ] {
        let directory = tempfile::tempdir().unwrap();
        let status = |line: String| {
            let arguments: Vec<_> = line.split(' ').collect();
            swelkie(directory.path(), &arguments).status.code()
        };
        let run = "test --sim --seed 1 --time-limit 2 --rate 100 --latency 10";
        assert_eq!(
            status(format!("{run} -w {workload} --builtin {options}")),
            Some(0)
        );
        let check = format!("check -w {workload} store/latest/history.jsonl");
        assert_eq!(status(format!("{check} {stricter}")), Some(1));
        assert_eq!(status(check), Some(0));
    }
}

#[test]
fn parses_histories_wrapped_in_collections() {
    for (read, expected) in [(1, Valid), (2, Invalid)] {
        let noise = r#":note été :c \) :x ##NaN :o #object[a.B 0x1f "}"] #_ :skipped"#;
        let events = edn(&format!(
            "write 1N {noise} -> ok 1; fault; read nil -> ok {read}"
        ));
        let array = serde_json::json!([
            {"process": 0, "type": "invoke", "f": "write", "value": 1},
            {"process": 0, "type": "ok", "f": "write"},
            {"process": 0, "type": "invoke", "f": "read", "time": -1},
            {"process": 0, "type": "ok", "f": "read", "value": read},
        ]);
        for history in [
            format!("\u{feff}[{events}]"),
            format!("; header\n({})", events.replace(":f", "; a } comment\n:f")),
            events.replace('\n', " "),
            format!("{array}"),
            format!("{array:#}"),
        ] {
            assert_eq!(verdict("lin-kv", &history).validity, expected, "{history}");
        }
    }
}

#[test]
fn encoding_does_not_change_the_verdict() {
    let workload = registry::build("lin-kv", &Options::default()).unwrap();
    let check = |bytes: &[u8]| histories::check(&mut &*bytes, &*workload);
    let history = edn("write \"é\" -> ok nil; read nil -> ok nil");
    let expected = check(history.as_bytes()).unwrap();
    assert_eq!(expected.validity, Invalid);

    let marked = format!("\u{feff}{}", history.replace('\n', "\r\n"));
    for bytes in [
        marked.as_bytes().to_vec(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ] {
        assert_eq!(check(&bytes).unwrap(), expected);
    }

    let error = check(b"\n{:value \"\xe9\"}").unwrap_err().to_string();
    assert!(error.starts_with("line 2: invalid UTF-8"), "{error}");
}

#[test]
fn transactions_need_no_f() {
    let history = edn("txn [[:w x 1]] -> ok [[:w x 1]]; txn [[:r x]] -> ok [[:r x nil]]")
        .replace(":f :txn", "");
    for history in [history.replace(":process 0", ""), history] {
        assert_eq!(verdict("txn-rw-register", &history).validity, Invalid);
    }
}

#[test]
fn checks_external_history_formats() {
    let big = u128::MAX - 1;
    let next = u128::MAX;
    let sent = "send [[:send 9 1]] -> ok [[:send 9 [0 1]]]";
    let poll = "poll [[:poll]] -> ok [[:poll {8 nil 9 [[0 1]]}]]";
    let powers: Vec<_> = (1..40)
        .map(|n| format!("add {} -> info nil", 3_i64.pow(n)))
        .collect();
    let powers = powers.join("; ");
    #[rustfmt::skip]
    let cases = [
        (Valid, "lin-kv", "write 1 :key :a -> ok 1; write 2 :key :b -> ok 2; read nil :key :a -> ok 1"),
        (Invalid, "lin-kv", "write [1 2] :key :a -> ok nil; read nil :key :b -> ok [1 2]"),
        (Valid, "lin-kv", "write #{1 2 3} -> ok nil; read nil -> ok #{3 1 2}"),
        (Invalid, "lin-kv", &format!("write {big} -> ok nil; read nil -> ok {next}")),
        (Valid, "unique-ids", &format!("generate nil -> ok {big}; generate nil -> ok {next}")),
        (Valid, "echo", r#"echo "a" -> ok {:type "echo_ok" :echo "a"}"#),
        (Invalid, "echo", r#"echo "a" -> ok {:type "echo_ok" :echo "b"}"#),
        (Invalid, "kafka", &format!("{sent}; {poll}; assign [9] -> ok [9]; {poll}")),
        (Valid, "kafka", &format!("{sent}; {poll}; assign [9] :seek-to-beginning? true -> ok [9]; {poll}")),
        (Valid, "kafka", &format!("{sent}; {poll}; crash nil -> info nil; {poll}")),
        (Valid, "g-counter", "add 2 -> ok 2; read nil -> ok 0; read nil -> ok 2"),
        (Invalid, "g-counter", "add 2 -> ok 2; read nil :final? true -> ok 0; read nil :final? true -> ok 2"),
        (Invalid, "g-counter", "add 2 -> ok 2; read nil -> ok 3"),
        (Unknown, "g-counter", "read nil -> ok 0; add 2 -> ok 2"),
        (Unknown, "g-counter", &format!("{powers}; add 1 -> ok 1; read nil -> ok 2")),
        (Unknown, "g-set", "add 1 -> ok 1; read nil -> ok nil :value_omitted true"),
    ];
    for (expected, workload, operations) in cases {
        assert_eq!(
            verdict(workload, &edn(operations)).validity,
            expected,
            "{operations}"
        );
    }
}

/// Returns the kinds of the anomalies in a history that is given in the notation of [`edn`].
fn anomaly_kinds(workload: &str, operations: &str) -> String {
    let anomalies = verdict(workload, &edn(operations)).anomalies;
    let kinds: Vec<_> = anomalies
        .iter()
        .map(|anomaly| anomaly.kind.as_str())
        .collect();
    kinds.join(" ")
}

fn bank_operations(first_read: &str, last_read: &str) -> String {
    format!(
        "read nil -> ok {first_read}; transfer {{:from 1 :to 0 :amount 2}} -> fail [:negative 1 -2]; \
         transfer {{:from 0 :to 7 :amount 3}} -> ok nil; read nil -> ok {last_read}"
    )
}

#[test]
fn checks_jepsen_banks() {
    for (first, last, expected) in [
        ("{0 100, 7 0}", "{0 97, 7 3N}", ""),
        ("{0 100, 7 0}", "{0 100, 7 3}", "wrong-total"),
        ("{0 100, 7 0}", "{0 103, 7 -3}", "negative-balance"),
        ("{0 100, 7 nil}", "{0 97, 7 3}", "unexpected"),
        ("{0 100, 7 0}", "{0 97, nil 3}", "unexpected"),
        ("{0 100, 7 0}", "{0 97, 8 3}", "unexpected"),
        ("{0 100, 7 0}", "{0 97, 7 3} :final? true", ""),
        ("{0 100, 7 0}", "{0 94, 7 6} :final? true", "wrong-balances"),
        ("{0 100, 7 0}", "{0 94, 7 6}", ""),
        ("{0 80, 7 0}", "{0 77, 7 3}", "undecided"),
        ("{0 80, 7 0}", "{0 80, 7 3}", "wrong-total undecided"),
    ] {
        let operations = bank_operations(first, last);
        assert_eq!(anomaly_kinds("bank", &operations), expected, "{operations}");
    }

    let history = edn(&bank_operations("{0 80, 7 0}", "{0 77, 7 3}"));
    for (initial, status) in [
        ("{0 80, 7 0}", 0),
        ("{0 81, 7 0}", 1),
        ("{0 80}", 1),
        ("80", 254),
    ] {
        let output = check("bank", &["--initial-value", initial], &history);
        assert_eq!(output.status.code(), Some(status), "{initial}");
    }

    let overdrawn = edn(&bank_operations("{0 0, 7 100}", "{0 -3, 7 103}"));
    for (rule, status) in [("allow", 0), ("forbid", 1)] {
        let output = check("bank", &["--negative-balances", rule], &overdrawn);
        assert_eq!(output.status.code(), Some(status), "{rule}");
    }
}

#[test]
fn each_independent_key_is_checked_alone() {
    // The operations of one key, in which `$` is a correct or a wrong result.
    #[rustfmt::skip]
    let cases = [
        ("unique-ids", "generate nil -> ok 1; generate nil -> ok $", "2", "1"),
        ("broadcast", "broadcast 1 -> ok 1; read nil -> ok $", "[1]", "[]"),
        ("g-set", "add 1 -> ok 1; add 2 -> info nil; read nil -> ok $", "#{1}", "#{2}"),
        ("g-counter", "read nil -> ok nil; add 2 -> ok 2; read nil -> ok $", "2", "nil"),
        ("kafka", "send [[:send 9 1]] -> ok [[:send 9 [0 1]]]; poll [[:poll]] -> ok [[:poll {9 [[0 $]]}]]", "1", "2"),
        ("txn-list-append", "txn [[:append 1 1]] -> ok [[:append 1 1]]; txn [[:r 1 nil]] -> ok [[:r 1 $]]", "[1]", "[]"),
        ("bank", &bank_operations("{0 100}", "{0 $, 7 3}"), "97", "98"),
        ("queue", "enqueue 1 -> ok 1; drain nil -> ok $", "[1]", "[]"),
    ];
    let layouts: [fn(&str, &str) -> String; 2] = [
        |key, value| format!("[{key} {value}]"),
        |key, value| format!("{value} :key {key}"),
    ];
    for ((workload, operations, correct, wrong), with_key) in iproduct!(cases, layouts) {
        let events_of = |key: &str, result: &str| -> String {
            let events = edn(&operations.replace('$', result));
            let events = events.lines().map(|event| {
                let (start, value) = event.split_once(":value ").unwrap();
                let value = with_key(key, value.strip_suffix('}').unwrap());
                format!("{start}:value {value}}}\n")
            });
            events.collect()
        };

        let valid = events_of("3", correct) + &edn("fault") + &events_of(":a", correct);
        assert_eq!(verdict(workload, &valid).validity, Valid, "{valid}");

        let invalid = valid + &events_of("5", wrong);
        let verdict = verdict(workload, &invalid);
        assert_eq!(verdict.validity, Invalid, "{invalid}");
        assert_eq!(
            verdict.remark.unwrap(),
            "of 3 independent keys, key 5 failed"
        );
        assert!(verdict.anomalies[0].text.starts_with("key 5: "));
    }
}

#[test]
fn key_without_reads_is_named_but_proves_nothing() {
    let unread = "add [1 1] -> ok nil; read [1 nil] -> fail nil";
    assert_eq!(verdict("g-set", &edn(unread)).validity, Unknown);

    let history = format!("add [0 1] -> ok nil; read [0 nil] -> ok [0 [1]]; {unread}");
    let verdict = verdict("g-set", &edn(&history));
    assert_eq!(verdict.validity, Valid);
    assert!(verdict.warnings[0].text.contains("key 1"), "{verdict:?}");
}

#[test]
fn linearizable_counters_and_sets_have_no_stale_reads() {
    #[rustfmt::skip]
    let cases = [
        (1, "g-counter", "add 1 -> ok 1; read nil -> ok 0; read nil -> ok 1"),
        (0, "g-counter", "read nil -> ok nil; add 1 -> ok 1; read nil -> ok 1; add 1 -> ok 1"),
        (2, "g-counter", "read nil -> ok 0; add 1 -> ok 1"),
        (1, "g-counter", "add 1 -> ok 1; add 5 -> info 5; read nil -> ok 3"),
        (1, "pn-counter", "add -1 -> ok -1; read nil -> ok 0; read nil -> ok -1"),
        (1, "g-set", "add 1 -> ok 1; read nil -> ok []; read nil -> ok [1]"),
        (0, "g-set", "add 1 -> ok 1; add 2 -> info 2; read nil -> ok [1]; read nil -> ok [1 2]"),
    ];
    for (status, workload, operations) in cases {
        let arguments = ["--consistency-models", "linearizable"];
        let output = check(workload, &arguments, &edn(operations));
        assert_eq!(output.status.code(), Some(status), "{operations}");
    }
}

/// Returns the kinds of the warnings about a valid history.
fn warning_kinds(workload: &dyn Workload, operations: &str) -> Vec<String> {
    let verdict = histories::check(&mut edn(operations).as_bytes(), workload).unwrap();
    assert_eq!(verdict.validity, Valid, "{verdict:?}");
    verdict
        .warnings
        .iter()
        .map(|each| each.kind.to_string())
        .collect()
}

#[test]
fn warns_about_items_that_timeouts_excuse() {
    let queue = registry::build("queue", &Options::default()).unwrap();
    for (drained, expected) in [("[1]", &["missing-items"][..]), ("[1 2]", &[])] {
        let operations = format!(
            "enqueue 1 -> ok 1; enqueue 2 -> ok 2; dequeue nil -> info nil; \
             drain nil -> ok {drained}"
        );
        assert_eq!(warning_kinds(&*queue, &operations), expected);
    }
}

#[test]
fn warns_if_commits_are_never_reported() {
    let kafka = registry::build("kafka", &Options::default()).unwrap();
    for (listed, expected) in [(0, true), (4, true), (5, false), (6, false)] {
        let operations = format!(
            "send [[:send 9 1]] -> ok [[:send 9 [5 1]]]; poll [[:poll]] -> ok [[:poll {{9 [[5 1]]}}]]; \
             assign [\"9\"] -> ok {{9 0}}; assign [\"9\"] -> ok {{9 {listed}}}"
        );
        let kinds = warning_kinds(&*kafka, &operations);
        assert_eq!(kinds == ["forgotten-commits"], expected, "{listed}");
    }
}

#[test]
fn warns_if_nodes_never_see_each_others_writes() {
    let mut options = Options::default();
    options.transactions.models = vec![Model::from_name("read-committed").unwrap()];
    let workload = registry::build("txn-rw-register", &options).unwrap();

    let write = "txn [[:w 1 1]] -> ok [[:w 1 1]] :node a";
    let read = |node, value| format!("; txn [[:r 1 nil]] -> ok [[:r 1 {value}]] :node {node}");
    for (last, expected) in [("nil", &["no-replication"][..]), ("1", &[])] {
        let misses = read("b", "nil").repeat(5);
        let operations = [write, &read("a", "1"), &misses, &read("b", last)].concat();
        assert_eq!(warning_kinds(&*workload, &operations), expected);
    }
}

#[test]
fn checks_jepsen_queues() {
    #[rustfmt::skip]
    let cases = [
        ("drain nil -> ok [:b 1]", ""),
        ("drain nil -> ok [:b] :node a; drain nil -> fail nil :node b", ""),
        ("dequeue nil -> info nil; drain nil -> ok []", ""),
        ("dequeue nil -> fail :exhausted; drain nil -> ok []", "lost"),
        ("dequeue nil :final? true -> ok nil", "lost"),
        ("drain nil -> ok [:b {:c 3}]", "unexpected"),
        ("dequeue nil -> ok :b", "incomplete-drain"),
        ("drain nil -> info nil; drain nil -> ok []", "incomplete-drain"),
        ("drain nil -> ok [:b]; enqueue 3 -> ok 3", "incomplete-drain"),
        ("enqueue 1 -> ok 1; drain nil -> ok [:b]", "ambiguous-write"),
    ];
    for (end, expected) in cases {
        let operations =
            format!("enqueue 1 -> ok 1; enqueue :b -> ok :b; dequeue nil -> ok 1; {end}");
        assert_eq!(anomaly_kinds("queue", &operations), expected, "{end}");
    }
}

#[test]
fn register_history_needs_a_write_and_a_read() {
    for (expected, operations) in [
        (Unknown, "fault"),
        (Unknown, "read nil -> fail nil"),
        (Unknown, "write 1 -> info 1; read nil -> ok nil"),
        (Invalid, "write 1 -> fail 1; read nil -> ok 1"),
        (Unknown, "read nil -> ok nil"),
        (Unknown, "write 1 -> ok 1; cas [2 3] -> fail nil"),
        (
            Valid,
            "write 1 -> ok 1; cas [2 3] -> fail nil :error :precondition-failed",
        ),
        (
            Valid,
            "write 1 -> ok 1; cas [2 3] -> fail nil; read nil -> ok 1",
        ),
        (Valid, "cas [nil 1] -> ok nil"),
    ] {
        assert_eq!(
            verdict("lin-kv", &edn(operations)).validity,
            expected,
            "{operations}"
        );
    }
}

#[test]
fn history_that_exercises_nothing_is_unknown() {
    #[rustfmt::skip]
    let cases = [
        ("echo", "echo 1 -> info nil"),
        ("unique-ids", "generate nil -> fail nil"),
        ("broadcast", "read nil :final true -> ok []"),
        ("broadcast", "broadcast 1 -> ok 1"),
        ("g-set", "read nil -> ok []"),
        ("g-counter", "read nil :final true -> ok 0"),
        ("pn-counter", "read nil -> ok 0"),
        ("lin-kv", "write 1 -> ok 1"),
        ("kafka", "poll [[:poll]] -> ok [[:poll {}]]"),
        ("kafka", "assign [9] -> ok [9]"),
        ("kafka", "send [[:send 9 1]] -> ok [[:send 9 [0 1]]]"),
        ("txn-list-append", "txn [[:r 1 nil]] -> ok [[:r 1 []]]"),
        ("txn-list-append", "txn [[:append 1 1]] -> ok [[:append 1 1]]; txn [] -> ok []"),
        ("txn-rw-register", "txn [[:r 1 nil]] -> ok [[:r 1 nil]]"),
        ("txn-rw-register", "txn [[:w 1 1]] -> ok [[:w 1 1]]"),
        ("bank", "read nil -> ok {0 100}"),
        ("bank", "transfer {:from 0 :to 1 :amount 1} -> ok nil"),
        ("queue", "drain nil -> ok []"),
        ("queue", "enqueue 1 -> ok 1; dequeue nil -> info nil; drain nil -> ok []"),
    ];
    assert!(registry::checked_names().all(|name| cases.iter().any(|case| case.0 == name)));
    for (workload, operations) in cases {
        let validity = verdict(workload, &edn(operations)).validity;
        assert_eq!(validity, Unknown, "{workload}: {operations}");
    }
}

#[test]
fn node_with_a_long_name_needs_a_final_read() {
    let name = "a".repeat(100);
    let operations = format!(
        "add 1 -> ok 1; read nil -> ok [] :node {name}; read nil -> ok [1] :node b :final true"
    );

    let verdict = verdict("g-set", &edn(&operations));

    assert_eq!(verdict.anomalies[0].kind.as_str(), "no-final-read");
}

#[test]
fn sets_use_nodes_and_markers_where_present() {
    // Each case: the reads that follow one acknowledged add, then the expected anomalies and
    // warnings.
    #[rustfmt::skip]
    let cases = [
        ("[1] | nil | #{1}", "", "pooled-reads"),
        ("[1] | []", "lost", "pooled-reads"),
        ("[1 2]", "unexpected", "pooled-reads"),
        ("[1] :node a | [] :node a | [1] :node a", "vanished", "pooled-reads"),
        ("[1] :node a; fault | [] :node a | [1] :node a", "", "pooled-reads"),
        ("[] :final? true | [1] :final? true", "lost", "no-nodes"),
        ("[] :node a :recovery true | [1] :node b :recovery true", "lost", ""),
        ("[] :node a :recovery true | [1] :node a :recovery true", "", ""),
        ("[] :node a | [1] :node b :final true", "no-final-read", ""),
        ("[] :node a; fault | [1] :node b :final true", "", "unread-nodes"),
        ("[1] :final? true; add 2 -> ok 2", "", "early-final-read pooled-reads"),
    ];
    for (reads, anomalies, warnings) in cases {
        let operations = format!("add 1 -> ok 1 | {reads}").replace(" | ", "; read nil -> ok ");
        let verdict = verdict("g-set", &edn(&operations));
        let found: Vec<_> = verdict
            .anomalies
            .iter()
            .map(|anomaly| anomaly.kind.as_str())
            .collect();
        let warned: Vec<_> = verdict
            .warnings
            .iter()
            .map(|warning| warning.kind.as_str())
            .collect();
        assert_eq!(
            [found.join(" "), warned.join(" ")],
            [anomalies, warnings],
            "{reads}"
        );
    }
}

#[test]
fn sets_respect_audiences() {
    let value = "{:id 0 :sensitivity :team :audience [a]}";
    for (outsider, expected) in [("", Valid), (value, Invalid)] {
        let history = edn(&format!(
            "add {value} -> ok nil; read nil -> ok [{value}] :node a :final true; \
             read nil -> ok [{outsider}] :node b :final true"
        ));
        assert_eq!(verdict("g-set", &history).validity, expected);
    }
}

#[test]
fn malformed_input_names_its_line() {
    let write = edn("write 1 -> ok 1");
    #[rustfmt::skip]
    let cases = [
        (2, "lin-kv", format!("[{write}")),
        (4, "lin-kv", format!("[{write}]\n{write}")),
        (3, "lin-kv", write + &"{".repeat(100_000)),
        (1, "lin-kv", edn("cas 3 -> ok 3")),
        (2, "lin-kv", edn(r#"write 1 -> ok 1 :time "12:00""#)),
        (1, "bank", edn("transfer {:from 0 :to 1} -> ok nil")),
        (2, "bank", edn("read nil -> ok 100")),
        (1, "queue", edn("enqueue nil -> ok nil")),
        (2, "queue", edn("drain nil -> ok :exhausted")),
        (1, "lin-kv", edn("cas [7 [1 2 3]] -> fail nil")),
        (2, "lin-kv", edn("read [7 nil] -> ok [8 1]")),
        (2, "lin-kv", edn("read [7 nil] -> ok 1")),
        (2, "lin-kv", edn("write 1 -> ok 2")),
        (3, "lin-kv", edn("write [7 1] -> ok nil; read nil -> ok [7 1]")),
        (3, "lin-kv", edn("write 1 :key 7 -> ok 1; read nil -> ok 1")),
        (1, "txn-list-append", edn("txn [[:w 1 1]] -> fail nil")),
        (2, "txn-list-append", edn("txn [[:r 1 nil]] -> ok [[:r 1 5]]")),
        (1, "txn-rw-register", edn("txn [[:w 1 nil]] -> info nil")),
        (2, "txn-rw-register", edn("txn [[:w 1 1]] -> ok []")),
        (1, "kafka", edn("send [[:send 9 1] [:send 9 2]] -> info nil")),
        (2, "kafka", edn("send [[:send 9 1]] -> ok [[:send 9 1]]")),
        (3, "kafka", edn("send [[:send 9 1]] -> info nil; send [[:send 9 1]] -> info nil")),
        (2, "kafka", edn("poll [[:poll]] -> ok [[:poll {9 [1]}]]")),
        (1, "kafka", edn("assign 9 -> ok 9")),
        (2, "broadcast", edn("read nil -> ok 1")),
        (3, "g-set", edn("add 1 -> ok 1; read [0 nil] -> ok [0 #{}]")),
        (3, "g-set", edn("add 1 :key 0 -> ok 1; read nil -> ok [1]")),
        (2, "g-counter", edn("read [0 nil] -> ok [1 0]")),
        (4, "g-counter", edn("add [0 1] -> ok nil; read [0 nil] -> ok [0 :one]")),
        (1, "pn-counter", edn("add 1.5 -> ok 1.5")),
    ];
    for (expected, workload, history) in cases {
        let result = try_verdict(workload, &history);
        assert!(
            matches!(result, Err(Error::Malformed { line, .. }) if line == expected),
            "{history}: {result:?}"
        );
    }
}

proptest! {
    #[test]
    fn corrupt_input_never_reaches_a_checker(
        position: prop::sample::Index,
        removed in 0..3_usize,
        inserted in r#"[\[\]{}()#_"\\;: 0-9é-]{0,3}"#,
    ) {
        for (workload, operations) in [
            ("lin-kv", "cas [7 [nil 2]] -> ok [7 [nil 2]]; read [7 nil] -> ok [7 2]"),
            ("txn-list-append", "txn [[:append 1 2] [:r 1]] -> ok [[:append 1 2] [:r 1 [2]]]"),
            ("kafka", "assign [9] -> ok {9 0}; poll [[:poll]] -> ok [[:poll {9 [[0 1]]}]]"),
            ("kafka", "send [[:send 9 1]] -> ok [[:send 9 [0 1]]]"),
            ("g-set", "add 1 -> ok 1; read nil -> ok #{1}"),
        ] {
            let mut history = edn(operations);
            let start = position.index(history.len() - removed);
            history.replace_range(start..start + removed, &inserted);
            if let Ok(verdict) = try_verdict(workload, &history) {
                prop_assert!(verdict.anomalies.iter().all(|anomaly| anomaly.kind != "unreadable"));
            }
        }
    }
}

#[test]
fn warns_without_read_dependencies() {
    let registers = "txn-rw-register";
    let lists = "txn-list-append";
    #[rustfmt::skip]
    let cases = [
        (true, registers, "[[:w 1 1] [:r 1 1]] | [[:r 1 nil]]"),
        (true, registers, "[[:w 1 1]] | [[:r 1 0]]"),
        (false, registers, "[[:w 1 0]] | [[:r 1 0]]"),
        (false, registers, "[[:r 1 1]] | [[:w 1 1]]"),
        (true, lists, "[[:append 1 1] [:r 1 [1]]] | [[:r 1 []]]"),
        (false, lists, "[[:append 1 1]] | [[:append 1 2] [:r 1 [1 2]]]"),
    ];
    let mut options = Options::default();
    options.transactions.models = vec![Model::from_name("read-committed").unwrap()];
    for (warns, workload, transactions) in cases {
        let history: String = (transactions.split(" | "))
            .map(|steps| edn(&format!("txn {steps} -> ok {steps}")))
            .collect();
        let workload = registry::build(workload, &options).unwrap();
        let verdict = histories::check(&mut history.as_bytes(), &*workload).unwrap();
        assert_eq!(verdict.validity, Valid, "{transactions}");
        let kinds: Vec<_> = verdict
            .warnings
            .iter()
            .map(|warning| warning.kind.as_str())
            .collect();
        let has_warning = kinds.contains(&"no-read-dependencies");
        assert_eq!(has_warning, warns, "{transactions}");
    }
}

#[test]
fn node_that_stores_nothing_is_not_valid() {
    let mut options = Options::default();
    options.transactions.models = vec![Model::from_name("read-committed").unwrap()];
    for (workload, write, missed, seen) in [
        ("txn-rw-register", "[[:w 1 1]]", "nil", "1"),
        ("txn-list-append", "[[:append 1 1]]", "[]", "[1]"),
    ] {
        let workload = registry::build(workload, &options).unwrap();
        let check = |reads: &[&str]| {
            let mut history = edn(&format!("txn {write} -> ok {write}"));
            for value in reads {
                history += &edn(&format!("txn [[:r 1 nil]] -> ok [[:r 1 {value}]]"));
            }
            histories::check(&mut history.as_bytes(), &*workload).unwrap()
        };

        let verdict = check(&[missed; 5]);
        assert_eq!(verdict.validity, Unknown);
        assert_eq!(verdict.anomalies[0].kind, "no-operations");

        let late = [missed, missed, missed, missed, missed, seen];
        assert_eq!(check(&late).validity, Valid);
    }
}

#[test]
fn warns_if_no_read_returned_a_value() {
    let history = edn("txn [[:r 1 nil] [:w 1 1]] -> ok [[:r 1 nil] [:w 1 1]]");
    let warning = &verdict("txn-rw-register", &history).warnings[0].text;
    assert!(
        warning.starts_with("no read ever returned a value"),
        "{warning}"
    );
}

#[test]
fn linearizable_is_rejected_for_transactions() {
    let directory = tempfile::tempdir().unwrap();
    let stale = edn("write 1 -> ok 1; read nil -> ok nil");
    std::fs::write(directory.path().join("h"), stale).unwrap();
    for (expected, command) in [
        (1, "check -w lin-kv h"),
        (0, "test -w lin-kv --builtin lin-kv-proxy --sim --seed 1"),
        (254, "test -w txn-rw-register --builtin txn --sim"),
    ] {
        let line = format!("{command} --consistency-models linearizable");
        let output = swelkie(directory.path(), &Vec::from_iter(line.split(' ')));
        assert_eq!(output.status.code(), Some(expected), "{line}");
    }
}

#[test]
fn registers_start_with_the_initial_value() {
    let kv = "lin-kv";
    let txn = "txn-rw-register";
    let write = "txn [[:w 1 1]] -> ok [[:w 1 1]]";
    let read = "txn [[:r 1 nil]] -> ok [[:r 1 -1]]";
    #[rustfmt::skip]
    let cases = [
        (0, kv, "0", "read nil -> ok 0; write 1 -> ok 1; write 0 -> ok 0; read nil -> ok 0"),
        (0, kv, "0", "cas [7 [0 1]] -> ok nil; read [8 nil] -> ok [8 0]"),
        (0, kv, r#""""#, r#"read nil :key :a -> ok ""; write 1 :key :a -> ok 1"#),
        (0, kv, r#"{"a": [1]}"#, "read nil -> ok {:a [1]}; write 1 -> ok 1"),
        (0, kv, ":empty", "read nil -> ok :empty; write 1 -> ok 1"),
        (0, kv, "nil", "read nil -> ok nil; write 1 -> ok 1"),
        (1, kv, "0", "read nil -> ok nil"),
        (1, kv, "0", "write 1 -> ok 1; read nil -> ok 0"),
        (1, kv, "0", "cas [0 1] -> fail nil :error :precondition-failed"),
        (2, kv, "0", "write 1 -> fail 1; read nil -> ok 0"),
        (0, txn, "-1", &format!("{read}; {write}")),
        (1, txn, "-1", &format!("{write}; {read}")),
        (254, txn, "1", write),
        (254, kv, "1 2", "read nil -> ok 1"),
        (254, "g-counter", "1", "read nil -> ok 1"),
    ];
    let directory = tempfile::tempdir().unwrap();
    for (expected, workload, initial, operations) in cases {
        std::fs::write(directory.path().join("h"), edn(operations)).unwrap();
        let arguments = ["check", "-w", workload, "--initial-value", initial, "h"];
        let output = swelkie(directory.path(), &arguments);
        assert_eq!(output.status.code(), Some(expected), "{operations}");
    }
}

#[test]
fn initial_value_is_not_an_operation() {
    let history = edn("write 1 -> ok 1; read nil -> ok 0");
    let workload = registry::build("lin-kv", &Options::default()).unwrap();
    let initial = "0".parse().unwrap();
    let verdict =
        histories::check_from(&mut history.as_bytes(), &*workload, Some(&initial)).unwrap();
    let mut cited = verdict.anomalies[0].operations.clone();
    cited.sort_unstable();
    assert_eq!(cited, [2, 4]);
    assert_eq!(verdict.metrics.get("ops.count").unwrap().as_f64(), 2.0);
}

#[test]
fn initial_value_precedes_every_session() {
    let other = edn("read nil -> ok 0").replace(":process 0", ":process 1");
    let history = other + &edn("write 1 -> ok 1; read nil -> ok 0");
    let workload = registry::build("lin-kv", &Options::default()).unwrap();
    let initial = "0".parse().unwrap();
    let verdict =
        histories::check_from(&mut history.as_bytes(), &*workload, Some(&initial)).unwrap();
    // The explanation must not claim that the history is sequentially consistent.
    insta::assert_snapshot!(verdict.anomalies[0].text);
}

#[test]
fn violated_model_implies_nothing_about_weaker_ones() {
    let project = Project::new();
    // The read sees half of a transaction, which violates read-atomic too.
    project.write(
        "history.jsonl",
        r#"{"process":0,"type":"invoke","f":"txn","value":[["append",1,1],["append",2,1]]}
{"process":0,"type":"ok","f":"txn","value":[["append",1,1],["append",2,1]]}
{"process":1,"type":"invoke","f":"txn","value":[["r",1,null],["r",2,null]]}
{"process":1,"type":"ok","f":"txn","value":[["r",1,[1]],["r",2,[]]]}
"#,
    );
    let run = project
        .run("check -w txn-list-append --consistency-models snapshot-isolation history.jsonl");

    let (headline, _) = run.stdout.split_once("\n\n").unwrap();
    let expected = "violates parallel-snapshot-isolation, so it also violates snapshot-isolation";
    assert!(headline.replace("\n  ", " ").ends_with(expected), "{run}");
}
