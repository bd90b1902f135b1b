//! Tests of `--trace`, and of the `shared-file` node, whose file I/O makes a useful trace.

use std::time::Duration;

use swelkie::FaultKind;
use swelkie::TraceFormat;
use swelkie_checkers::Validity;
use swelkie_drivers::trace::LAYER;
use swelkie_engine::Rate;
use swelkie_protocol::Seed;
use swelkie_store::report::Report;

use crate::common::{Run, example, report_json, warning_text, with_enough_time};

fn live(workload: &str, spec: &str) -> Run {
    Run::builtin(workload, spec)
        .patient()
        .with(|options| options.rate = Some(Rate::PerSecond(40.0)))
}

/// Creates a live run of `count` operations. The seed ensures that they include a read and a
/// broadcast.
fn short_broadcast(spec: &str, count: usize) -> Run {
    live("broadcast", spec)
        .operations(count)
        .with(|options| options.seed = Some(Seed(3)))
}

/// Executes a live run under faults, for long enough to get a verdict.
fn run_with_faults(workload: &str, spec: &str) -> Report {
    let attempt = |time_limit| {
        let run = live(workload, spec).with(|options| {
            options.time_limit = Some(time_limit);
            options.nemesis = Some(vec![FaultKind::Kill, FaultKind::Partition]);
            options.nemesis_interval = Some(time_limit / 4);
        });
        run.report()
    };
    let report = with_enough_time(Duration::from_secs(1), attempt, |report| {
        report.validity != Validity::Unknown
    });
    assert!(report.metrics.count_of("nodes.restarts") > 0);
    report
}

/// Returns a schedule that restarts the first node that sends a message of type `kind`.
fn restart_after(kind: &str) -> String {
    format!(
        "[[fault]]\nkind = 'restart'\ntargets = 'sender'\non = {{ sent = {{ type = '{kind}' }} }}"
    )
}

fn text(run: &Run, name: &str) -> String {
    String::from_utf8(run.bytes(name)).expect("UTF-8")
}

/// Asserts that tags are properly nested and that the quotes in each tag are balanced.
fn assert_is_xml(text: &str) {
    let mut open = Vec::new();
    let mut rest = text;
    while let Some(start) = rest.find('<') {
        rest = &rest[start..];
        if let Some(data) = rest.strip_prefix("<![CDATA[") {
            rest = &data[data.find("]]>").expect("CDATA should be terminated") + 3..];
            continue;
        }
        let end = rest.find('>').expect("the tag should be terminated");
        let tag = &rest[1..end];
        rest = &rest[end + 1..];
        assert_eq!(tag.matches('"').count() % 2, 0, "<{tag}>");
        match tag.as_bytes()[0] {
            b'?' | b'!' => {}
            b'/' => assert_eq!(open.pop(), Some(&tag[1..]), "open tags: {open:?}"),
            _ if tag.ends_with('/') => {}
            _ => open.push(tag.split_whitespace().next().expect("a name")),
        }
    }
    assert!(open.is_empty(), "{open:?}");
}

#[test]
#[ignore = "slow"]
fn shared_file_is_valid_in_every_mode() {
    for spec in [
        "shared-file",
        "shared-file:sync=yes",
        "shared-file:access=new",
        "shared-file:access=new,sync=yes",
    ] {
        for workload in ["broadcast", "g-set"] {
            let report = run_with_faults(workload, spec);
            assert_eq!(
                report.validity,
                Validity::Valid,
                "{spec}: {}",
                report_json(&report)
            );
            let messages = report
                .metrics
                .get("net.servers.msgs")
                .expect("a message count");
            assert_eq!(
                messages.as_f64(),
                0.0,
                "the nodes should not exchange messages"
            );
        }
    }
}

#[test]
fn shared_file_starts_empty_in_each_run() {
    let run = short_broadcast("shared-file", 10);
    for _ in 0..2 {
        let report = run.report();
        assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));
        let lines = text(&run, "shared/shared.jsonl").lines().count();
        let broadcasts = report
            .metrics
            .get("ops.broadcast.ok")
            .expect("an operation count");
        // The progress phase adds one value.
        assert_eq!(lines, broadcasts.as_f64() as usize + 1);
    }
}

#[test]
fn flame_graph_covers_all_nodes() {
    // By its first reply to a client, the node has flushed the spans of its start.
    let run = short_broadcast("shared-file:sync=yes", 20)
        .schedule(&restart_after("read_ok"))
        .with(|options| {
            options.trace = Some(TraceFormat::Flame);
            options.no_report = None;
        });
    let report = run.report();
    assert_eq!(report.metrics.count_of("nodes.restarts"), 1);
    let svg = text(&run, "flame.svg");
    assert_is_xml(&svg);
    for span in [
        "parse",
        "handle",
        "write",
        "wait for lock",
        "read file",
        "append to file",
        "sync",
        "unlock",
    ] {
        assert!(
            svg.contains(&format!("{span} (")),
            "{span}: {}",
            report_json(&report)
        );
    }
    assert!(!svg.contains("idle ("));
    let traced = report.run.trace.as_ref().expect("traced");
    assert!(
        traced.file.ends_with("flame.svg") && traced.description.contains("of work by 5 nodes")
    );
    assert!(swelkie_report::summary::summary(&report, false).contains("flame.svg"));
    let html = text(&run, "report.html");
    assert!(html.contains(r#"<a href="flame.svg">"#));
    assert!(html.contains(r#"<img src="data:image/svg+xml;base64,PD94bWw"#));
    for node in 0..5 {
        assert!(text(&run, &format!("trace/n{node}.1.folded")).contains("handle"));
    }
}

#[test]
fn flame_graph_of_a_program_includes_killed_incarnations() {
    let run = Run::program("unique-ids", example("file_lock"), [""; 0])
        .operations(20)
        .patient()
        .schedule(&restart_after("generate_ok"))
        .with(|options| {
            options.trace = Some(TraceFormat::Flame);
            options.rate = Some(Rate::PerSecond(1000.0));
        });
    let report = run.report();
    assert_eq!(report.validity, Validity::Valid, "{}", report_json(&report));

    let description = &report.run.trace.as_ref().expect("traced").description;
    assert!(description.contains("by 5 nodes"), "{description}");
    assert!(description.contains(" wait for lock "), "{description}");

    // The graph has the time of all five nodes, one of which has two recordings.
    let files = std::fs::read_dir(run.file("trace")).unwrap();
    let times: Vec<u64> = files
        .map(|file| nanos_in_spans(&std::fs::read_to_string(file.unwrap().path()).unwrap()))
        .collect();
    assert!(times.len() == 6 && !times.contains(&0), "{times:?}");
    let svg = text(&run, "flame.svg");
    assert_is_xml(&svg);
    let total = format!("all ({} ns", times.iter().sum::<u64>());
    assert!(svg.replace(',', "").contains(&total), "{total}: {svg}");
}

/// Returns the time in the complete lines of a recording that have a span after the thread's name.
fn nanos_in_spans(recording: &str) -> u64 {
    recording
        .split_inclusive('\n')
        .filter(|line| line.contains("; "))
        .filter_map(|line| line.strip_suffix('\n')?.rsplit_once(' '))
        .map(|(_, nanos)| nanos.parse::<u64>().unwrap())
        .sum()
}

#[test]
fn guide_and_example_have_the_recommended_setup() {
    let layer = LAYER.replace(char::is_whitespace, "");
    for file in [
        "../guide/gossip-in-rust.md",
        "../guide/profiling.md",
        "../../nodes/examples/file_lock.rs",
    ] {
        let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
        let source = std::fs::read_to_string(path).unwrap();
        // rustfmt adds a trailing comma.
        let code = source.replace(char::is_whitespace, "").replace(",)", ")");
        assert!(code.contains(&layer), "{file}");
    }
}

#[test]
fn program_without_spans_gets_advice() {
    let run = Run::script("echo", "bad.py", &["none"])
        .nodes(1)
        .operations(1)
        .with(|options| options.trace = Some(TraceFormat::Flame));
    let report = run.report();
    assert!(report.run.trace.is_none());
    let warning = warning_text(&report);
    assert!(warning.contains(LAYER), "{warning}");
    assert!(
        warning.contains(".finish().with(flame).init()"),
        "{warning}"
    );
}

#[test]
fn rejects_incompatible_options() {
    let error_message = |run: Run| {
        swelkie::run(&run.options)
            .expect_err("the options should be rejected")
            .to_string()
    };
    let flame = |run: Run| run.with(|options| options.trace = Some(TraceFormat::Flame));
    let errors = [
        flame(Run::sim("broadcast", "flood")),
        flame(live("echo", "echo")).with(|options| options.no_store = Some(true)),
        Run::sim("broadcast", "shared-file:sync=yes"),
    ]
    .map(error_message);
    insta::assert_snapshot!(errors.join("\n"));
}
