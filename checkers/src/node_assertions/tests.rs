use swelkie_protocol::Time;

use super::*;

/// Records `lines`. Line `i` is from node `n{i % 2}`, at `i` seconds.
fn record<S: AsRef<str>>(assertions: &mut NodeAssertions, lines: impl IntoIterator<Item = S>) {
    for (index, line) in (0..).zip(lines) {
        let origin = Origin {
            node: format!("n{}", index % 2).as_str().into(),
            incarnation: 0,
            is_at_shutdown: false,
            time: Time(index * 1_000_000_000),
        };
        assertions.record(&origin, line.as_ref().as_bytes());
    }
}

fn recorded<S: AsRef<str>>(lines: impl IntoIterator<Item = S>) -> NodeAssertions {
    let mut assertions = NodeAssertions::default();
    record(&mut assertions, lines);
    assertions
}

fn always(name: &str, ok: bool) -> String {
    format!(r#"{{"assert": "always", "name": "{name}", "ok": {ok}}}"#)
}

fn agree(key: &str, value: &str) -> String {
    format!(r#"{{"assert": "agree", "name": "a", "key": {key}, "value": {value}}}"#)
}

fn antithesis(kind: &str, must_hit: bool, hit: bool, condition: bool) -> String {
    let record = serde_json::json!({
        "assert_type": kind, "must_hit": must_hit, "hit": hit, "condition": condition,
        "message": "m", "id": "m", "location": {}, "details": null,
    });
    format!(r#"{{"antithesis_assert": {record}}}"#)
}

#[test]
fn false_always_is_invalid() {
    let detailed = r#"{"details": {"was": 7}, "ok": false, "name": "b", "assert": "always"}"#;
    let passing = always("a", true);
    let failing = always("a", false);
    let verdict = recorded([&passing, detailed, &failing, &failing, &failing]).check();
    assert_eq!(verdict.validity, Validity::Invalid);
    assert_eq!(verdict.metrics.get(EVALUATED), Some(Metric::Count(5)));
    let texts: Vec<&str> = verdict.anomalies.iter().map(|found| &*found.text).collect();
    assert_eq!(
        texts,
        [
            "`b` was false 1 time\nn1 at 1.000 s: {\"was\": 7}",
            "`a` was false 3 times\nn0 at 2.000 s\nn1 at 3.000 s"
        ]
    );
}

#[test]
fn agree_compares_canonical_json() {
    let validity = |first, second| recorded([first, second]).check().validity;
    let object = r#"{"a":[1,2],"b":"é"}"#;
    let reordered = r#"{"b": "\u00e9", "a": [1, 2]}"#;
    let same = validity(agree("1", object), agree("1", reordered));
    assert_eq!(same, Validity::Valid);
    assert_eq!(validity(agree("1", "1"), agree("2", "2")), Validity::Valid);
    for (first, second) in [
        (agree(object, "1"), agree(reordered, "2")),
        (agree("null", "null"), agree("null", "0")),
        (agree("1", "1"), agree("1", "\"1\"")),
        (
            agree("1", "18446744073709551616"),
            agree("1", "18446744073709551617"),
        ),
    ] {
        assert_eq!(
            validity(first.clone(), second),
            Validity::Invalid,
            "{first}"
        );
    }
}

#[test]
fn conflict_shows_where_long_values_differ() {
    let value = |last| format!("\"{}{last}\"", "é".repeat(5_000));
    let assertions = recorded([agree("1", &value('a')), agree("1", &value('b'))]);
    let evidence = &assertions.outcomes().next().unwrap().evidence;
    for (evidence, (node, end)) in evidence.iter().zip([("n0", "éa\""), ("n1", "éb\"")]) {
        assert_eq!(evidence.node, node);
        assert!(evidence.value.as_ref().unwrap().ends_with(end));
    }
    assert_eq!(assertions.check().anomalies[0].time, Some(1_000_000_000));
}

#[test]
fn full_key_table_is_unknown() {
    let small = || NodeAssertions {
        free_bytes: 3 * ENTRY_BYTES,
        ..NodeAssertions::default()
    };
    let mut assertions = small();
    record(&mut assertions, [agree("1", "1"), agree("1", "1")]);
    assert_eq!(assertions.check().validity, Validity::Valid);
    record(&mut assertions, [agree("2", "1"), agree("2", "2")]);
    assert_eq!(assertions.check().validity, Validity::Unknown);
    // Keys that were stored are still compared.
    record(&mut assertions, [agree("1", "2")]);
    assert_eq!(assertions.check().validity, Validity::Invalid);
}

#[test]
fn full_name_table_hides_no_failure() {
    let names = |ok| (0..MAX_ASSERTIONS + 50).map(move |name| always(&format!("{ok}{name}"), ok));
    let mut assertions = recorded(names(true));
    let verdict = assertions.check();
    assert_eq!(verdict.validity, Validity::Valid);
    assert_eq!(verdict.warnings[0].kind, "unlisted-assertions");
    record(&mut assertions, [agree("1", "1")]);
    assert_eq!(assertions.check().validity, Validity::Unknown);
    record(&mut assertions, names(false));
    assert_eq!(assertions.check().validity, Validity::Invalid);
    assert_eq!(assertions.outcomes().count(), MAX_ASSERTIONS + MAX_EXAMPLES);
}

/// Returns the ways in which loggers present `json` without making it ambiguous.
fn logged(json: &str) -> Vec<String> {
    let string = |text: &str| serde_json::to_string(text).unwrap();
    let record = |field: &str| format!(r#"{{"level":"info","msg":{field},"line":7}}"#);
    let with_details = |details: &str| format!(r#"{{"details": {details}, {}"#, &json[1..]);
    vec![
        format!("\x1b[31m{json}\x1b[0m"),
        format!("\x1b[38:5:1m\x1b[K{json}\x1b(B\x1b[m\r"),
        json.replace(": ", "\x1b[0m: \x1b[1;32m"),
        format!("12:00 [n1] {{main}} \"INFO {json} (node.go:12)"),
        format!("{} {json}", "{".repeat(1_000)),
        with_details("NaN"),
        with_details(r#"{"a":[-Infinity,inf],"b":"x, NaN, y"}"#),
        record(json),
        record(&format!("[1, [{json}]]")),
        record(&string(json)),
        record(&string(&format!("checked: \x1b[31m{json}\x1b[0m\n"))),
        record(&string(&record(&string(&with_details("NaN"))))),
        format!("\x1b[2mINFO\x1b[0m {}", record(json)),
        format!(r#"{{"assert": {json}}}"#),
        format!(r#"{{"load": NaN, "fields": {json}, "line": 7}}"#),
        format!("level=info msg={} line=7", string(json)),
        string(json),
    ]
}

#[test]
fn loggers_do_not_hide_assertions() {
    for (json, expected) in [
        (always("a", false), Validity::Invalid),
        (always("a", true), Validity::Valid),
        (agree("1", "1"), Validity::Valid),
        (antithesis("always", true, true, false), Validity::Invalid),
        (antithesis("always", true, true, true), Validity::Valid),
    ] {
        for line in logged(&json) {
            let verdict = recorded([&line]).check();
            assert_eq!(verdict.validity, expected, "{line}");
            assert_eq!(verdict.warnings, [], "{line}");
            let evaluated = verdict.metrics.get(EVALUATED);
            assert_eq!(evaluated, Some(Metric::Count(1)), "{line}");
        }
    }
}

#[test]
fn unreadable_failures_are_unknown() {
    let deep = r#"{"a":"#.repeat(100) + &always("a", false) + &"}".repeat(100);
    for line in [
        r#"{"assert": "always", "name": "a"}"#,
        r#"{"assert": "always", "ok": false}"#,
        r#"{"assert": "always", "name": "a", "ok": 0}"#,
        r#"{"assert": "always", "name": "a", "ok": "false"}"#,
        r#"{"assert": "always", "name": "a", "ok": null}"#,
        r#"{"assert": "always", "name": "a", "ok": flase}"#,
        r#"{"assert": "always", "name": "a "b"", "ok": false}"#,
        r#"{"assert": "always", "name": "a", "ok": false,}"#,
        r#"{"assert": "always", "details": {"ok": true}, "name": "a", "ok": false,}"#,
        r#"{"assert": "always", "details": {'ok': True}, "name": "a", "ok": false}"#,
        r#"{"assert": "allways", "name": "a", "ok": false}"#,
        r#"{"assert": "agree", "name": "a", "key": 1}"#,
        r#"{"fields": {"assert": "always", "name": "a", "ok": "false"}}"#,
        r#"{"msg": "{\"assert\": \"always\", \"name\": \"a\", \"ok\": fal"#,
        r#"{"msg": "{'assert': 'always', 'name': 'a', 'ok': False}"}"#,
        r#"  "assert": "always","#,
        "{'assert': 'always', 'ok': False}",
        "{ assert: 'always', name: 'a', ok: false }",
        r#"{:assert "always", :name "a", :ok false}"#,
        r#"{"assert"=>"always", "name"=>"a", "ok"=>false}"#,
        "level=ERROR assert=always name=a ok=false",
        r#"log('{"assert": "always", "name": "a", "ok": false}')"#,
        r#"puts("{\"assert\": \"always\", \"name\": \"a\", \"ok\": false}");"#,
        r#"{"antithesis_assert": {"assert_type": "always", "condition": false}}"#,
        r#"{"Assert":"always","Name":"x","Ok":false}"#,
        r#"{"ASSERT":"AGREE","NAME":"x","KEY":1,"VALUE":2}"#,
        r#"{"fields":{"assert":"always","Name":"x","Ok":false}}"#,
        "{Assert:always Name:x Ok:false}",
        r#"{"ok":true,"fields.assert":"always","fields.name":"x","fields.ok":false}"#,
        r#"{"log":{"fields_assert":"always","fields_name":"x","fields_ok":false}}"#,
        r#"{"assert":"always","name":"x","details":{"ok":true,"v":1"#,
        r#"{"assert":"always","name":"x","details":"got ok=true"#,
        r#"{"ok":true,"fields":{"assert":"always","name":"x""#,
        "assert=always name=x details.ok=true",
        &deep,
    ] {
        let verdict = recorded([line]).check();
        assert_eq!(verdict.validity, Validity::Unknown, "{line}");
        assert_eq!(
            verdict.anomalies[0].kind,
            AnomalyKind::UncheckedNodeAssertions,
            "{line}"
        );
    }
}

#[test]
fn truncated_failures_are_never_valid() {
    for json in [
        always("a", false),
        agree("1", "1"),
        antithesis("always", true, true, false),
    ] {
        let after_key = json.find("assert").unwrap() + "assert".len();
        for end in after_key..json.len() {
            let line = &json[..end];
            let validity = recorded([line]).check().validity;
            assert_eq!(validity, Validity::Unknown, "{line}");
        }
    }
}

#[test]
fn malformed_assertions_that_did_not_fail_warn() {
    for (line, problem) in [
        (
            r#"{"assert": "always", "ok": true}"#,
            "missing field `name`",
        ),
        (r#"{"assert": "always", "name": "a", "ok": 1}"#, "found `1`"),
        (
            r#"{"assert": "sometimes", "name": "a", "ok": 0}"#,
            "found `0`",
        ),
        (r#"{"assert": "never", "name": "a"}"#, "found `never`"),
        (
            r#"{"assert": "always", "name": "a", "ok": tr"#,
            "invalid JSON",
        ),
        ("{'assert': 'always', 'ok': True}", "invalid JSON"),
        (
            "{'assert': 'always', 'details': {'a': [1]}, 'ok': True}",
            "invalid JSON",
        ),
        (r#"{"Assert":"always","Name":"x","Ok":true}"#, "lowercase"),
        (
            r#"{"f.assert":"always","f.name":"x","f.ok":true}"#,
            "prefix",
        ),
        (
            r#"    log({"assert": "always", "name": name, "ok": a < b})"#,
            "end of the line",
        ),
        (
            r#"    log({"assert": "agree", "name": "a", "key": term,"#,
            "end of the line",
        ),
        (r#"{"antithesis_assert": 1}"#, "expected an object"),
        (
            r#"{"antithesis_assert": {"condition": true, "hit"#,
            "invalid JSON",
        ),
    ] {
        let verdict = recorded([line]).check();
        assert_eq!(verdict.validity, Validity::Valid, "{line}");
        let warning = &verdict.warnings[0].text;
        assert!(warning.contains(problem), "{warning}");
    }
}

#[test]
fn log_lines_are_ignored() {
    for line in [
        "assertion failed: x > 0",
        "    assert x, 'assert'",
        "    assert ok == False",
        "assert: always check the term",
        "debug_assert=always name=a ok=false",
        "started with assert=off ok=false",
        "node:assert:399",
        "AssertionError: ok=false",
        "Assert: always check the term",
        r#"{"debug_assert": "always", "name": "a", "ok": false}"#,
        r#"{"level": "info", "message": "assert", "body": {"assert": "always"}}"#,
        r#"{"level": "info", "message": "assert failed", "name": "a", "ok": false}"#,
        r#"{"antithesis_sdk": {"language": {"name": "assert"}}}"#,
    ] {
        assert_eq!(recorded([line]).check(), Verdict::valid(), "{line}");
    }
}

#[test]
fn objects_can_share_a_line() {
    let line = always("a", true) + &always("b", false) + "text from another thread\r";
    let verdict = recorded([line]).check();
    assert_eq!(verdict.anomalies[0].assertion.as_deref(), Some("b"));
    assert_eq!(verdict.warnings, []);
}

#[test]
fn go_sdk_cgo_check_is_ignored() {
    let name = r#""Go application under test compiled with CGO enabled""#;
    let line = antithesis("always", true, true, false).replace(r#""m""#, name);
    assert_eq!(recorded([line]).check(), Verdict::valid());
}

#[test]
fn antithesis_kinds() {
    use Validity::{Invalid, Valid};
    for (kind, must_hit, hit, condition, expected) in [
        ("always", true, false, false, (Valid, Some(false))),
        ("always", true, true, true, (Valid, Some(true))),
        ("always", true, true, false, (Invalid, Some(true))),
        ("always", false, false, false, (Valid, None)),
        ("always", false, true, false, (Invalid, None)),
        ("sometimes", true, false, true, (Valid, Some(false))),
        ("sometimes", true, true, false, (Valid, Some(false))),
        ("sometimes", true, true, true, (Valid, Some(true))),
        ("reachability", true, false, true, (Valid, Some(false))),
        ("reachability", true, true, true, (Valid, Some(true))),
        ("reachability", false, false, false, (Valid, None)),
        ("reachability", false, true, true, (Invalid, None)),
    ] {
        let line = antithesis(kind, must_hit, hit, condition);
        let assertions = recorded([&line]);
        let covered = assertions.outcomes().next().unwrap().is_covered();
        let verdict = assertions.check();
        assert_eq!((verdict.validity, covered), expected, "{line}");
        let evaluated = hit && (kind == "always" || !must_hit);
        let evaluated = Metric::Count(evaluated.into());
        assert_eq!(verdict.metrics.get(EVALUATED), Some(evaluated), "{line}");
    }
}

#[test]
fn assertion_after_other_text_counts() {
    for prefix in ["got message", "12:00 INFO ", r#"state {"term": 1} {"torn"#] {
        let line = format!(r#"{prefix}{{"assert": "always", "name": "a", "ok": false}}"#);
        assert_eq!(
            recorded([&*line]).check().validity,
            Validity::Invalid,
            "{line}"
        );
    }
}
