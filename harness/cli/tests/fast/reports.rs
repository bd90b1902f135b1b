//! Tests of `report.html` generation.
//!
//! Every run gets a report even if its files are damaged, node output cannot inject markup, and a
//! failure to write the report never changes the verdict. `tests/browser` covers appearance and
//! interaction.

use std::fs;
use std::path::Path;
use std::time::Duration;

use swelkie::FaultKind;
use swelkie_report::html::{HtmlOptions, HtmlReport, render};
use swelkie_store::archive::{Archive, Window};
use swelkie_store::report::{Report, Warning, WarningKind};

use crate::common::project::Project;
use crate::common::{OPENER, Run, eventually, program, quote, redact, swelkie, text, write_script};

/// JSON strings with which a node could try to inject markup or control characters.
const HOSTILE: [&str; 5] = [
    r#""</script><img src=x onerror=alert(1)><!--""#,
    "\"\u{202e}gpj.exe\u{2066}\u{feff}\"",
    r#""\u0000\u001b[31m\u0085""#,
    r#""]]><style>*{display:none}</style><svg onload=alert(1)>""#,
    r#""' onclick='alert(1)' \" autofocus onfocus=alert(1) x=\"""#,
];

fn flood() -> Run {
    Run::sim("broadcast", "flood").with(|options| {
        options.no_report = Some(false);
        options.time_limit = Some(Duration::from_secs(5));
        options.latency = Some(Duration::from_millis(50));
        options.nemesis_interval = Some(Duration::from_secs(1));
    })
}

fn archive(run: &Run) -> Archive {
    Archive::open(&run.options.store().join("latest")).expect("a run")
}

fn render_report(run: &Run) -> HtmlReport {
    render(&archive(run), &HtmlOptions::default())
}

/// Returns the HTML without its embedded data, and asserts that the data is pure base64.
fn without_data(html: &str) -> String {
    let mut out = String::new();
    let mut rest = html;
    let marker = "<script id=\"data-";
    while let Some((before, after)) = rest.split_once(marker) {
        out.push_str(before);
        let (_, after) = after.split_once('>').expect("an opening tag");
        let (data, after) = after.split_once("</script>").expect("a closing tag");
        let base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
        assert!(data.bytes().all(base64) && !data.is_empty());
        rest = after;
    }
    out.push_str(rest);
    out
}

#[test]
fn report_shows_each_verdict() {
    let runs = [
        ("Valid", flood()),
        (
            "Invalid",
            flood().with(|options| options.nemesis = Some(vec![FaultKind::Partition])),
        ),
        (
            "Unknown",
            flood().with(|options| {
                options.rate = Some(swelkie_engine::Rate::PerSecond(0.001));
                options.time_limit = Some(Duration::from_secs(1));
                options.seed = Some(swelkie_protocol::Seed(1));
            }),
        ),
    ];
    for (label, run) in runs {
        let report = run.report();
        let html = fs::read_to_string(run.file("report.html")).expect("an HTML report");
        assert!(html.contains(&format!("</span> {label}</span>")), "{label}");
        assert_eq!(
            html.matches("<li class=\"anomaly\"").count(),
            report.anomalies.len()
        );
        assert!(html.contains(&format!("<dt>seed</dt><dd>{}</dd>", report.spec.seed().0)));
        assert!(html.starts_with("<!DOCTYPE html>") && html.ends_with("</html>"));
        assert_eq!(report.run.render_errors, [""; 0]);
        let rendered = report.run.report.expect("the report's path");
        assert!(rendered.is_file(), "{}", rendered.display());
    }
}

#[test]
fn causes_link_to_their_anomalies() {
    let run = flood().with(|options| options.nemesis = Some(vec![FaultKind::Partition]));
    let report = run.report();
    let html = render_report(&run).html;
    assert!(report.anomalies.len() > 1, "the run should lose values");
    for index in 0..report.anomalies.len() {
        assert!(html.contains(&format!("href=\"#anomaly-{index}\"")));
        assert!(html.contains(&format!("id=\"anomaly-{index}\"")));
    }
}

#[test]
fn report_is_self_contained_with_strict_csp() {
    let run = flood();
    run.report();
    let html = without_data(&render_report(&run).html);
    let policy = "default-src 'none'; script-src 'sha256-";
    assert!(html.contains(policy), "{}", &html[..500]);
    assert_eq!(html.matches("<script").count(), 1);
    // The icon is empty, and keeps the browser from fetching one.
    let html = html.replace(r#"<link rel="icon" href="data:,">"#, "");
    for forbidden in [
        " src=",
        "<link",
        "@import",
        "url(http",
        "<iframe",
        "fetch(",
        "XMLHttpRequest",
        "WebSocket",
        "sendBeacon",
        "import(",
        "eval(",
    ] {
        assert!(!html.contains(forbidden), "{forbidden}");
    }
}

/// Injects `payload` into every field of a run's files that a node or a user controls.
fn inject(directory: &Path, payload: &str) {
    let path = directory.join("results.json");
    let text: String = serde_json::from_str(payload).expect("a JSON string");
    let mut report = Report::from_json(&fs::read(&path).unwrap()).expect("a report");
    report.headline = text.clone();
    report.spec.builtin = Some(text.clone());
    report.run.command = text.clone();
    report
        .warnings
        .push(Warning::new(WarningKind::Storage, &text));
    for anomaly in &mut report.anomalies {
        anomaly.text = format!("{text}\n{text}");
        anomaly.value = Some(payload.to_owned());
    }
    for fault in &mut report.faults {
        fault.name = text.clone();
        fault.summary = text.clone();
        fault.notes = vec![swelkie_engine::FaultNote::Unfired {
            reason: text.clone(),
        }];
    }
    report.violations = vec![swelkie_store::report::ViolationReport {
        kind: swelkie_engine::ViolationKind::NotJson,
        node: text.clone(),
        count: 2,
        first_ns: 7,
        description: format!("{text}\n{text}"),
        stderr_tail: text.clone(),
        context: Some(text.clone()),
        quoted: false,
        fails_in_maelstrom: false,
    }];
    let injected = serde_json::to_vec(&report).expect("the report should serialize");
    fs::write(&path, injected).unwrap();
    for name in ["history.jsonl", "messages.jsonl"] {
        let path = directory.join(name);
        let text = fs::read_to_string(&path).unwrap();
        let injected = text
            .replace("\"value\":3,", &format!("\"value\":{payload},"))
            .replace("\"message\":3,", &format!("\"message\":{payload},"))
            .replace("\"message\":3}", &format!("\"message\":{payload}}}"));
        assert!(
            injected.contains(payload),
            "{name} should contain the payload"
        );
        fs::write(&path, injected).unwrap();
    }
}

#[test]
#[ignore = "slow"]
fn untrusted_text_is_escaped() {
    let run = flood().with(|options| options.nemesis = Some(vec![FaultKind::Partition]));
    run.report();
    let clean = without_data(&render_report(&run).html);
    let long = format!("\"{}\"", "<b>x</b>".repeat(5 << 14));
    for payload in HOSTILE.into_iter().chain([&*long]) {
        let copy = tempfile::tempdir().unwrap();
        for name in ["results.json", "history.jsonl", "messages.jsonl"] {
            fs::copy(run.file(name), copy.path().join(name)).unwrap();
        }
        inject(copy.path(), payload);
        let archive = Archive::open(copy.path()).expect("a run");
        let rendered = render(&archive, &HtmlOptions::default());
        let html = without_data(&rendered.html);
        let excerpt = payload.chars().take(40).collect::<String>();
        // The markup must match the clean report, except for three additional sections:
        // violations, warnings and omissions.
        for tag in [
            "<script",
            "<img",
            "<svg",
            "<style",
            "<b>",
            "<tr",
            "</section>",
            "<!--",
        ] {
            let extra = if tag == "</section>" { 3 } else { 0 };
            let found = html.matches(tag).count();
            let expected = clean.matches(tag).count();
            assert!(
                found <= expected + extra,
                "{excerpt}: {found} × {tag}, expected {expected}"
            );
        }
        let is_unsafe = |c: char| {
            c.is_control() && c != '\n'
                || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
        };
        let unsafe_char = html.char_indices().find(|&(_, c)| is_unsafe(c));
        assert!(unsafe_char.is_none(), "{excerpt}: {unsafe_char:?}");
        assert!(
            html.len() < clean.len() + (1 << 20),
            "{excerpt}: {} bytes",
            html.len()
        );
    }
}

#[test]
fn write_failure_does_not_change_verdict() {
    let node = crate::common::nodes_directory().join("gossip.py");
    let script = format!("mkdir -p ../../../report.html; exec {}", quote(node));
    let run = Run::program("broadcast", "/bin/sh", ["-c", &script])
        .nodes(2)
        .operations(10)
        .patient()
        .with(|options| {
            options.no_report = Some(false);
            options.rate = Some(swelkie_engine::Rate::Max);
        });
    let report = run.report();
    assert_eq!(
        report.exit_status.code(),
        0,
        "{}",
        crate::common::report_json(&report)
    );
    assert!(run.file("report.html").is_dir() && report.run.report.is_none());
    let errors = report.run.render_errors.join(" ");
    assert!(
        errors.contains("failed to generate report.html"),
        "{errors}"
    );
    // The error is saved in `results.json` and shown in the summary.
    let saved = archive(&run).report;
    assert_eq!(
        (saved.exit_status.code(), saved.run.render_errors),
        (0, report.run.render_errors.clone())
    );
    assert!(swelkie_report::summary::summary(&report, false).contains(&errors));
}

#[test]
fn failed_rewrite_leaves_no_temporary_file() {
    let run = flood().with(|options| options.nemesis = Some(vec![FaultKind::Partition]));
    let original = run.report();
    let directory = run
        .options
        .store()
        .join("latest")
        .canonicalize()
        .expect("the run directory should exist");
    fs::remove_file(directory.join("report.html")).expect("the report should exist");
    fs::create_dir(directory.join("report.html")).unwrap();
    let archive = Archive::open(&directory).expect("a run");
    let rendered = render(&archive, &HtmlOptions::default());
    let error = swelkie_store::regular_file::replace(&directory.join("report.html"), rendered.html);
    error.expect_err("the path is a directory");
    let leftovers: Vec<_> = fs::read_dir(&directory)
        .unwrap()
        .map(|entry| entry.unwrap().file_name())
        .filter(|name| name.to_string_lossy().starts_with('.'))
        .collect();
    assert!(leftovers.is_empty(), "{leftovers:?}");
    let saved = Archive::open(&directory).expect("a run").report;
    assert_eq!(
        (saved.exit_status.code(), saved.validity),
        (original.exit_status.code(), original.validity)
    );
}

#[test]
fn report_can_be_disabled() {
    let run = flood().with(|options| options.no_report = Some(true));
    let report = run.report();
    assert!(!run.file("report.html").exists() && report.run.report.is_none());
    let report = flood().with(|options| options.no_store = Some(true));
    let report = swelkie::run(&report.options).expect("the run should succeed");
    assert!(report.run.report.is_none());
}

#[test]
fn killed_run_gets_partial_report() {
    let run = flood();
    let finished = run.report();
    let mut in_progress = Report::in_progress(finished.spec.clone(), finished.run.clone());
    in_progress.run.report = None;
    let directory = tempfile::tempdir().unwrap();
    let json = serde_json::to_vec(&in_progress).expect("the report should serialize");
    fs::write(directory.path().join("results.json"), json).unwrap();
    for name in ["history.jsonl", "messages.jsonl"] {
        let bytes = run.bytes(name);
        // Truncate in the middle of a line.
        let length = bytes.len() / 2;
        let length = length + usize::from(bytes[length - 1] == b'\n');
        fs::write(directory.path().join(name), &bytes[..length]).unwrap();
    }
    let archive = Archive::open(directory.path()).expect("a run");
    let rendered = render(&archive, &HtmlOptions::default());
    assert!(rendered.html.contains("Swelkie was killed"));
    let recorded = archive.messages(&Window::ALL).unwrap().rows.len();
    assert!(
        rendered.messages > 50 && rendered.messages == recorded,
        "{}",
        rendered.messages
    );
}

#[test]
fn damaged_files_are_listed_as_omissions() {
    let run = flood();
    run.report();
    /// A description of the damage, and a function that applies it to a run directory.
    type Damage = (&'static str, fn(&Path));
    let cases: [Damage; 5] = [
        ("no messages", |dir| {
            fs::remove_file(dir.join("messages.jsonl")).unwrap();
        }),
        ("messages is a directory", |dir| {
            fs::remove_file(dir.join("messages.jsonl")).unwrap();
            fs::create_dir(dir.join("messages.jsonl")).unwrap();
        }),
        ("history is a directory", |dir| {
            fs::remove_file(dir.join("history.jsonl")).unwrap();
            fs::create_dir(dir.join("history.jsonl")).unwrap();
        }),
        ("noise", |dir| {
            let mut bytes = fs::read(dir.join("messages.jsonl")).unwrap();
            bytes.splice(0..0, *b"\xff\xfe\x00 noise\n{}\n");
            fs::write(dir.join("messages.jsonl"), bytes).unwrap();
        }),
        ("without bodies", |dir| {
            let text = fs::read_to_string(dir.join("messages.jsonl")).unwrap();
            let bare = |line: &str| match line.split_once(",\"body\":") {
                Some((head, body)) => format!("{head},\"bytes\":{}}}\n", body.len() - 1),
                None => format!("{line}\n"),
            };
            let bare: String = text.lines().map(bare).collect();
            fs::write(dir.join("messages.jsonl"), bare).unwrap();
        }),
    ];
    let mut omissions = Vec::new();
    for (name, damage) in cases {
        let copy = tempfile::tempdir().unwrap();
        for name in ["results.json", "history.jsonl", "messages.jsonl"] {
            fs::copy(run.file(name), copy.path().join(name)).unwrap();
        }
        damage(copy.path());
        let archive = Archive::open(copy.path()).expect("a run");
        let rendered = render(&archive, &HtmlOptions::default());
        omissions.push(format!("{name}:\n{}\n", rendered.omissions.join("\n")));
        let html = without_data(&rendered.html);
        assert!(
            html.contains("id=\"omissions\"") && html.contains("Valid"),
            "{name}"
        );
    }
    insta::assert_snapshot!(redact(&omissions.join("\n")));
}

#[test]
fn size_limits_are_listed_as_omissions() {
    let run = flood();
    run.report();
    let archive = archive(&run);
    let default = HtmlOptions::default();
    let omissions = |options: HtmlOptions| render(&archive, &options).omissions.join(" ");
    assert_eq!(omissions(default), "");
    let second = 1_000_000_000;
    let part = Window {
        from: second,
        to: 2 * second,
        limit: usize::MAX,
    };
    let limited = [
        HtmlOptions {
            window: part,
            ..default
        },
        HtmlOptions {
            window: Window::first(10),
            ..default
        },
        HtmlOptions {
            body_bytes: 10,
            ..default
        },
        HtmlOptions {
            journal_bytes: 10,
            ..default
        },
    ];
    insta::assert_snapshot!(redact(&limited.map(omissions).join("\n\n")));
}

#[test]
fn report_command_finds_the_report_that_was_printed_last() {
    let project = Project::new();
    let path_of = |command: &str| {
        let found = project.run(command);
        let path = found.stdout.split_whitespace().next();
        fs::canonicalize(project.path(path.expect(&found.stderr))).unwrap()
    };

    let short = "--node-count 2 --time-limit 1 --rate 5 --seed 1";
    for command in [
        "lab threshold --builtin sample --vary fanout --node-count 3 --target 50%".to_owned(),
        format!("compare --builtin flood --builtin hub {short}"),
        format!("test -w echo --builtin echo --sim {short}"),
        format!("hunt -w echo --builtin echo --stress-count 1 {short}"),
        format!("test -w echo --builtin echo --sim --test-count 2 {short}"),
    ] {
        let finished = project.run(&command);
        let mut words = finished.stdout.split_whitespace();
        let printed = words.rfind(|word| word.ends_with(".html")).expect(&command);
        let expected = project.path(printed);
        assert_eq!(path_of("report"), expected, "{command}");

        let directory = Path::new(printed).parent().unwrap();
        assert_eq!(path_of(&format!("report {}", quote(directory))), expected);
    }

    // A range of time exists only in a run.
    let run = fs::canonicalize(project.path("store/latest")).unwrap();
    assert_eq!(path_of("report --to 1s"), run.join("report.html"));
}

#[test]
fn report_command_says_if_no_browser_starts() {
    let project = Project::new();
    project.run("test -w echo --builtin echo --sim --time-limit 1");
    project.write_script(OPENER, "exit 3");

    let mut open = program();
    open.args(["report", "--open"])
        .current_dir(project.root())
        .env("PATH", project.root());
    let stderr = text(&open.output().unwrap().stderr);
    assert!(stderr.contains("could not open a browser"), "{stderr}");
}

#[test]
fn report_command_writes_file_and_validates_arguments() {
    let run = flood().with(|options| options.no_report = Some(true));
    run.report();
    let directory = run.directory();
    let output = swelkie(directory, &["report"]);
    let out = String::from_utf8_lossy(&output.stdout).into_owned();
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    assert!(out.starts_with("store/latest/report.html  ("), "{out}");
    assert!(run.file("report.html").exists());

    let part = [
        "report",
        "store/latest",
        "--from",
        "1s",
        "--to",
        "2",
        "--out",
        "part.html",
    ];
    let output = swelkie(directory, &part);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let mut messages = vec![text(&output.stderr)];
    assert!(directory.join("part.html").exists());

    // This browser empties the file, which shows that the file was opened.
    write_script(&directory.join(OPENER), r#": > "$1""#);
    let mut open = program();
    open.args(["report", "--out", "part.html", "--open"])
        .current_dir(directory)
        .env("PATH", directory);
    assert!(open.status().unwrap().success());
    eventually("the browser has opened the report", || {
        fs::read(directory.join("part.html")).unwrap().is_empty()
    });

    for arguments in [
        &["report", "nowhere"][..],
        &["report", "--from", "3s", "--to", "2s"],
        &["report", "--out", "no/such/place.html"],
        &["report", "--limit", "0"],
    ] {
        let output = swelkie(directory, arguments);
        assert_eq!(output.status.code(), Some(254), "{output:?}");
        messages.push(text(&output.stderr));
    }
    insta::assert_snapshot!(redact(&messages.join("\n")));
}

#[test]
fn run_without_a_main_phase_is_finished() {
    let run = Run::sim("echo", "echo").with(|options| options.time_limit = Some(Duration::ZERO));
    let report = run.report();
    assert_eq!(Some(report.milestones.end), report.milestones.zero);

    let archive = Archive::open(report.run.directory.as_ref().unwrap()).unwrap();
    assert_eq!(archive.state, swelkie_store::archive::RunState::Unknown);
    assert_eq!(archive.report.headline, report.headline);
}
