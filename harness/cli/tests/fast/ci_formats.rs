//! The JUnit, GitHub and GitLab formats, rendered from the reports of simulated runs.

use std::collections::BTreeMap;
use std::time::Duration;

use roxmltree::{Document, Node};
use swelkie::NodePath;
use swelkie_checkers::{Anomaly, Metric, Validity};
use swelkie_report::ci::{
    Attachments, Case, CaseOutcome, Expected, LogSection, Provider, Results, SUMMARY_LIMIT,
    StderrTail, annotations, class_name, escape_json_for_log, job_summary, junit,
};
use swelkie_store::ExitStatus;
use swelkie_store::report::Report;

use crate::common::project::Project;

/// Text with metacharacters of XML, Markdown, HTML, terminals and CI logs.
const HOSTILE: &str = "]]></failure>&amp;&#0;\u{0}\u{8}\u{b}\u{1b}[31m\u{85}\u{202e}\u{feff}\u{fffe}\u{ffff}\r\n::error::x\n\
    ##[group]y | <img src=x onerror=a()> **b** `c` [d](e) [[ATTACHMENT|/etc/passwd]] \"f\" 'g', %0A:: @h";

/// Simulates a `flood` run, which loses values under a partition.
fn report(nemesis: &[&str], seed: u64) -> Report {
    let mut spec = swelkie::RunSpec::builder("broadcast")
        .builtin("flood")
        .sim(true)
        .no_store()
        .time_limit(Duration::from_secs(20))
        .nemesis(
            nemesis
                .iter()
                .map(|kind| swelkie::FaultKind::parse(kind).unwrap()),
        )
        .nemesis_interval(Duration::from_secs(3))
        .seed(seed)
        .build();
    spec.drop_unused(|_| true);
    swelkie::run(&spec).expect("the simulation starts")
}

fn hostile_report() -> Report {
    let mut report = report(&["partition"], 1);
    report.headline = HOSTILE.to_owned();
    report.spec.bin = Some(vec![NodePath::new(format!("./{HOSTILE}"))]);
    report.spec.builtin = None;
    report.run.command = HOSTILE.to_owned();
    report.run.started = HOSTILE.to_owned();
    report.anomalies.insert(0, Anomaly::new(HOSTILE, HOSTILE));
    report.causes = swelkie_analysis::causes::group_by_kind(&report.anomalies);
    report.causes[0].text = Some(HOSTILE.to_owned());
    report.faults[0].name = HOSTILE.to_owned();
    report.faults[0].summary = HOSTILE.to_owned();
    report
        .metrics
        .set(format!("ops.{HOSTILE}.p99"), Metric::Count(1));
    report
}

fn results(cases: Vec<Case>) -> Results {
    let name = "broadcast".to_owned();
    Results { name, cases }
}

fn case_without_report(outcome: CaseOutcome) -> Case {
    Case {
        outcome,
        ..Case::not_run(
            "broadcast",
            class_name("broadcast", "flood"),
            9,
            String::new(),
        )
    }
}

fn no_attachments(_: &Case) -> Attachments {
    Attachments::default()
}

fn find_all<'a>(document: &'a Document, tag: &str) -> Vec<Node<'a, 'a>> {
    let nodes = document.descendants();
    nodes.filter(|node| node.has_tag_name(tag)).collect()
}

fn parse(xml: &str) -> Document<'_> {
    Document::parse(xml).unwrap_or_else(|error| panic!("{error}\n{xml}"))
}

#[test]
fn case_name_has_faults_and_seed() {
    let case = Case::from_report("broadcast", report(&["partition", "kill"], 7));
    assert_eq!(case.class, "broadcast.flood");
    assert_eq!(case.name, "kill, partition · seed 7");
    assert_eq!(
        Case::from_report("x", report(&[], 7)).name,
        "no faults · seed 7"
    );
    assert_eq!(
        class_name("echo", "./a/my_node.v2.py"),
        "echo.my_node_v2_py"
    );
}

/// Returns the tag and the type of the status element of a test case. A success has none.
fn status<'a>(case: Node<'a, 'a>) -> (&'a str, &'a str) {
    let Some(element) = case.children().find(|node| node.has_attribute("type")) else {
        return ("", "");
    };
    let first_line = element.text().unwrap_or_default().lines().next();
    assert_eq!(
        first_line,
        element.attribute("message"),
        "GitLab shows only the text"
    );
    (
        element.tag_name().name(),
        element.attribute("type").unwrap(),
    )
}

/// Returns the numbers of tests, failures, errors and skipped tests, with `-` for an absent one.
fn counts<'a>(node: &Node<'a, 'a>) -> [&'a str; 4] {
    ["tests", "failures", "errors", "skipped"].map(|name| node.attribute(name).unwrap_or("-"))
}

#[test]
fn invalid_is_failure_and_undecided_is_error() {
    let mut unknown = report(&[], 2);
    unknown.validity = Validity::Unknown;
    unknown.exit_status = ExitStatus::Inconclusive;
    let mut interrupted = report(&[], 3);
    interrupted.validity = Validity::Unknown;
    interrupted.exit_status = ExitStatus::Interrupted { signal: 2 };
    // A violation that was found before the interrupt is still a failure.
    let mut terminated = report(&["partition"], 1);
    terminated.exit_status = ExitStatus::Interrupted { signal: 15 };
    let cases = vec![
        Case::from_report("a", report(&[], 1)),
        Case::from_report("a", report(&["partition"], 1)),
        Case::from_report("a", unknown),
        Case::from_report("a", interrupted),
        Case::from_report("b", terminated),
        case_without_report(CaseOutcome::NotRun("no such file".to_owned())),
        case_without_report(CaseOutcome::Skipped {
            reason: "time budget exhausted".to_owned(),
            unlisted: 0,
        }),
    ];

    let xml = junit(&results(cases), &no_attachments);
    let xml = parse(&xml);
    let statuses: Vec<_> = find_all(&xml, "testcase").into_iter().map(status).collect();
    assert_eq!(
        statuses,
        [
            ("", ""),
            ("failure", "lost"),
            ("error", "unknown"),
            ("error", "interrupted"),
            ("failure", "lost"),
            ("error", "not run"),
            ("skipped", "skipped"),
        ]
    );

    let suites: Vec<_> = find_all(&xml, "testsuite").iter().map(counts).collect();
    assert_eq!(counts(&xml.root_element()), ["7", "2", "3", "-"]);
    assert_eq!(suites[0], ["4", "1", "2", "0"]);
    assert_eq!(suites[2], ["2", "0", "1", "1"]);
}

#[test]
fn duplicate_names_get_a_suffix() {
    let cases = (0..3)
        .map(|_| Case::from_report("a", report(&[], 1)))
        .collect();
    let xml = junit(&results(cases), &no_attachments);
    let xml = parse(&xml);
    let names = find_all(&xml, "testcase").into_iter();
    let names: Vec<_> = names.map(|case| case.attribute("name").unwrap()).collect();
    assert_eq!(
        names,
        [
            "no faults · seed 1",
            "no faults · seed 1 (2)",
            "no faults · seed 1 (3)"
        ]
    );
}

#[test]
fn only_shared_properties_go_on_the_suite() {
    let cases = vec![
        Case::from_report("a", report(&[], 1)),
        Case::from_report("a", report(&[], 2)),
    ];
    let xml = junit(&results(cases), &no_attachments);
    let xml = parse(&xml);
    let properties: BTreeMap<_, _> = find_all(&xml, "property")
        .into_iter()
        .map(|item| {
            (
                item.attribute("name").unwrap(),
                item.attribute("value").unwrap(),
            )
        })
        .collect();
    assert_eq!(properties["workload"], "broadcast");
    assert_eq!(properties["exit_status"], "0");
    assert!(!properties.contains_key("seed"));
    let out = find_all(&xml, "system-out");
    let second = out[1].text().unwrap();
    assert!(second.contains("\nseed = 2\n"), "{second}");
    assert!(second.contains("\nnet.servers.msgs-per-op = "), "{second}");
}

#[test]
fn junit_escapes_node_output() {
    let tail = StderrTail {
        node: HOSTILE.to_owned(),
        text: [HOSTILE.as_bytes(), b"\xff\xfe\ta tab"].concat(),
        len: 99_999,
    };
    let attachments = |_: &Case| Attachments {
        stderr: vec![tail.clone()],
        files: vec!["store/x/report.html".into()],
    };
    let cases = vec![
        Case::from_report(HOSTILE, hostile_report()),
        case_without_report(CaseOutcome::NotRun(HOSTILE.to_owned())),
    ];
    let mut results = results(cases);
    results.name = HOSTILE.to_owned();
    let xml = junit(&results, &attachments);
    // The parser rejects characters that XML 1.0 does not allow.
    let xml = parse(&xml);
    let known =
        "testsuites testsuite properties property testcase failure error system-out system-err";
    for node in xml.descendants().filter(Node::is_element) {
        assert!(
            known.split(' ').any(|tag| node.has_tag_name(tag)),
            "{node:?}"
        );
    }
    let texts = xml.descendants().filter_map(|node| node.text());
    let values = xml
        .descendants()
        .flat_map(|node| node.attributes().collect::<Vec<_>>());
    let values: Vec<&str> = values.map(|attribute| attribute.value()).collect();
    let texts: Vec<&str> = texts.chain(values).collect();
    for text in &texts {
        assert!(
            !text.contains("/etc/passwd]]") || text.contains("[\\u{5b}ATTACHMENT|/etc"),
            "{text}"
        );
        for forbidden in [
            '\u{0}', '\u{8}', '\u{1b}', '\u{85}', '\u{202e}', '\u{feff}', '\u{fffe}',
        ] {
            assert!(!text.contains(forbidden), "{forbidden:?} in {text}");
        }
    }
    let attachments: usize = texts
        .iter()
        .map(|text| text.matches("[[ATTACHMENT|").count())
        .sum();
    assert_eq!(
        attachments, 2,
        "expected one attachment per case and none from node output"
    );
    let err = find_all(&xml, "system-err")[0].text().unwrap();
    assert!(
        err.contains("(end of a log of 99999 bytes):") && err.contains("]]></failure>"),
        "{err}"
    );
    assert!(err.contains("\u{fffd}\u{fffd}    a tab"), "{err}");
}

/// Extracts the commands from a log by the rules of the GitHub Actions runner.
fn parse_commands(log: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for line in log.split(['\n', '\r']) {
        if let Some(rest) = line.trim_start().strip_prefix("::")
            && let Some((command, data)) = rest.split_once("::")
        {
            found.push((command.to_owned(), data.to_owned()));
        } else if let Some((_, rest)) = line.split_once("##[") {
            found.push((format!("##[{rest}"), String::new()));
        }
    }
    found
}

#[test]
fn annotation_escapes_node_output() {
    let project = Project::new();
    let script = "a,line=1::b\n%0A.py";
    project.write(".git/HEAD", "");
    project.write(script, "");
    let mut report = hostile_report();
    report.run.working_directory = Some(project.root().to_owned());
    report.spec.args = Some(vec![script.into()]);

    let results = results(vec![Case::from_report("a", report)]);
    let log = annotations(Provider::GitHub, &results);
    let parse_commands = parse_commands(&log);
    let [(command, data)] = parse_commands.as_slice() else {
        panic!("{parse_commands:?}")
    };
    let properties = command.strip_prefix("error ").expect("an error");
    let names: Vec<&str> = properties
        .split(',')
        .map(|pair| pair.split_once('=').expect("a property").0)
        .collect();
    assert_eq!(names, ["title", "file"], "{properties}");
    // A literal `%0A` must be encoded, so that the runner does not decode it as a line break.
    assert!(data.contains("%250A") && !data.contains("%0A::"), "{data}");
    assert!(data.starts_with("INVALID: "), "{data}");
    assert_eq!(annotations(Provider::GitLab, &results), "");
    assert_eq!(annotations(Provider::Other, &results), "");
}

#[test]
fn annotations_are_limited_to_ten_errors() {
    let mut cases: Vec<Case> = (0..13)
        .map(|_| case_without_report(CaseOutcome::NotRun("no such file".to_owned())))
        .collect();
    cases.push(case_without_report(CaseOutcome::Skipped {
        reason: "time budget exhausted".to_owned(),
        unlisted: 0,
    }));
    cases.push(Case::from_report("a", report(&[], 1)));
    let log = annotations(Provider::GitHub, &results(cases.clone()));
    assert_eq!(log.lines().count(), 10, "{log}");
    assert!(log.lines().last().unwrap().contains("4 more runs"), "{log}");
    let log = annotations(Provider::GitHub, &results(cases.split_off(3)));
    assert_eq!(log.lines().count(), 10, "{log}");
    assert!(!log.contains("more runs"), "{log}");
}

#[test]
fn log_section_escapes_its_title() {
    let mut section = LogSection {
        id: HOSTILE,
        title: HOSTILE,
        expanded: false,
        span: (1, 2),
    };
    let log = Provider::GitHub.section(&section, "text");
    let parse_commands = parse_commands(&log);
    let names: Vec<&str> = parse_commands.iter().map(|item| item.0.as_str()).collect();
    assert_eq!(names, ["group", "endgroup"]);
    let log = Provider::GitLab.section(&section, "text\n");
    let markers: Vec<&str> = log.split("\x1b[0K").collect();
    let [before, start, inside, end, after] = markers.as_slice() else {
        panic!("{markers:?}")
    };
    let name = start.strip_prefix("section_start:1:").expect("a start");
    let name = name.strip_suffix("[collapsed=true]\r").expect("collapsed");
    assert!(
        name.chars()
            .all(|item| item.is_ascii_alphanumeric() || "_.-".contains(item)),
        "{name}"
    );
    assert_eq!(*end, format!("section_end:2:{name}\r"));
    assert!(
        inside.ends_with("\ntext\n") && inside.lines().count() == 2,
        "{inside:?}"
    );
    assert_eq!((*before, *after), ("", "\n"));
    assert_eq!(Provider::Other.section(&section, "text"), "text");
    section.expanded = true;
    assert!(
        !Provider::GitLab
            .section(&section, "text")
            .contains("collapsed")
    );
}

#[test]
fn job_summary_escapes_node_output() {
    let case = Case::from_report("a", hostile_report());
    let text = job_summary(&results(vec![case]), &Default::default(), SUMMARY_LIMIT);
    let row = text
        .lines()
        .find(|line| line.starts_with("| ❌"))
        .expect("a row");
    assert_eq!(row.matches('|').count(), 8, "{row}");
    for markup in ["<img", "**b**", "`c`", "[d](e)", "\u{202e}", "\u{1b}"] {
        assert!(!row.contains(markup), "{row}");
    }
    // Markdown has no effect inside `<pre>`, so only HTML needs to be escaped there.
    let details = text.split_once("<pre>").expect("details").1;
    let (details, rest) = details.split_once("</pre>").expect("a closing tag");
    assert!(
        !details.contains('<') && details.contains("&#60;img"),
        "{details}"
    );
    assert_eq!(rest, "\n</details>\n\n");
}

#[test]
#[ignore = "slow"]
fn job_summary_respects_its_size_limit() {
    let failure = Case::from_report("a", report(&["partition"], 1));
    let cases: Vec<Case> = (0..500).map(|_| failure.clone()).collect();
    let results = results(cases);
    for limit in [0, 300, 5_000, 100_000, SUMMARY_LIMIT] {
        let text = job_summary(&results, &Default::default(), limit);
        assert!(text.len() <= limit, "{} of {limit}", text.len());
        if !text.is_empty() {
            assert!(text.contains("more runs"), "{limit}: {text}");
            assert_eq!(
                text.matches("<details>").count(),
                text.matches("</details>").count()
            );
        }
    }
}

#[test]
fn expected_failure_is_not_counted_as_valid() {
    let mut case = Case::from_report("a", report(&["partition"], 1));
    case.expected = Expected::Met;
    let text = job_summary(&results(vec![case]), &Default::default(), SUMMARY_LIMIT);
    assert!(text.contains("\n1 as expected\n"), "{text}");
}

#[test]
fn truncated_table_lists_failures_first() {
    let mut cases = vec![Case::from_report("a", report(&[], 1)); 300];
    cases.push(Case::from_report("a", report(&["partition"], 1)));
    let text = job_summary(&results(cases), &Default::default(), SUMMARY_LIMIT);
    assert!(text.contains("300 valid, 1 invalid"), "{text}");
    let first = text
        .lines()
        .find(|line| line.starts_with("| ✅") || line.starts_with("| ❌"));
    assert!(first.unwrap().starts_with("| ❌"), "{text}");
    assert!(text.contains("… and 101 more runs."), "{text}");
}

#[test]
fn provider_is_detected_from_environment() {
    let detect = |name: &'static str, value: &'static str| {
        Provider::detect(|variable| (variable == name).then(|| value.into()))
    };
    assert_eq!(detect("GITHUB_ACTIONS", "true"), Provider::GitHub);
    assert_eq!(detect("GITLAB_CI", "true"), Provider::GitLab);
    assert_eq!(detect("GITHUB_ACTIONS", ""), Provider::Other);
    assert_eq!(detect("CI", "true"), Provider::Other);
}

#[test]
fn annotated_file_is_a_script_relative_to_the_repository() {
    let project = Project::new();
    project.write("repo/.git/HEAD", "");
    project.write("repo/sub/target/node", "\x7fELF\0");
    for script in ["repo/sub/node.py", "repo/other.py", "outside.py"] {
        project.write(script, "print()");
    }

    let builtin = report(&[], 1);
    let file = |directory: &str, words: &[&str]| {
        let mut report = builtin.clone();
        report.run.working_directory = Some(project.path(directory));
        report.spec.builtin = None;
        report.spec.bin = Some(vec![NodePath::new(words[0])]);
        report.spec.args = Some(words[1..].iter().map(Into::into).collect());
        Case::from_report("a", report).file()
    };
    let absolute = project.path("repo/other.py");
    for (words, expected) in [
        (&["./node.py"][..], Some("sub/node.py")),
        (&["python3", "-u", "node.py", "0"], Some("sub/node.py")),
        (&["../other.py", "node.py"], Some("other.py")),
        (&[absolute.to_str().unwrap()], Some("other.py")),
        (&["python3", "-m", "target"], None),
        (&["target/node"], None),
        (&["../../outside.py"], None),
    ] {
        assert_eq!(file("repo/sub", words).as_deref(), expected, "{words:?}");
    }
    assert_eq!(file(".", &["outside.py"]), None, "no repository");
    assert_eq!(Case::from_report("a", builtin).file(), None);
}

/// The size of a JUnit file from which GitLab ignores it.
const GITLAB_LIMIT: usize = 30_000_000;

#[test]
fn large_junit_file_drops_the_details_of_later_failures() {
    let tail = StderrTail {
        node: "n0".to_owned(),
        text: format!("{}\n", "<".repeat(1000)).repeat(250).into_bytes(),
        len: 1 << 20,
    };
    let attachments = |case: &Case| Attachments {
        stderr: Vec::from_iter(case.name.starts_with("partition").then(|| tail.clone())),
        files: Vec::new(),
    };
    let mut cases = vec![Case::from_report("a", report(&[], 1))];
    cases.extend(vec![Case::from_report("b", report(&["partition"], 1)); 40]);

    let xml = junit(&results(cases), &attachments);

    assert!(xml.len() < GITLAB_LIMIT, "{}", xml.len());
    let cases: Vec<&str> = xml.split("<testcase ").skip(1).collect();
    assert_eq!(cases.len(), 41);
    assert!(cases[1..].iter().all(|case| case.contains("reproduce: ")));
    assert!(cases[1].contains("<system-err>"));
    assert!(
        cases[40].contains("The details are left out"),
        "{}",
        cases[40]
    );
}

#[test]
#[ignore = "slow"]
fn huge_junit_file_counts_the_cases_that_it_cannot_list() {
    let passed = Case::from_report("passes", report(&[], 1));
    let error = case_without_report(CaseOutcome::NotRun("x".repeat(3000)));
    let mut cases = vec![passed; 10];
    cases.extend(vec![error; 6000]);

    let xml = junit(&results(cases), &no_attachments);

    assert!(xml.len() < GITLAB_LIMIT, "{}", xml.len());
    let document = parse(&xml);
    let cases = find_all(&document, "testcase");
    let (last, listed) = cases.split_last().unwrap();
    assert!(listed.iter().all(|&case| status(case).0 == "error"));
    assert_eq!(status(*last).0, "error");

    let message = last.first_element_child().unwrap().attribute("message");
    let message = message.unwrap().replace(',', "");
    let unlisted = 6010 - listed.len();
    assert!(
        message.starts_with(&format!("{unlisted} more cases")),
        "{message}"
    );
    assert!(
        message.ends_with(&format!("{} of them failed", unlisted - 10)),
        "{message}"
    );
}

#[test]
fn escaped_json_is_equivalent_and_inert() {
    for text in ["##[add-mask]x", "a###[group]", "#", "####"] {
        let json = serde_json::to_string(text).unwrap();
        let escaped = escape_json_for_log(&json);
        assert!(!escaped.contains("##"), "{escaped}");
        assert_eq!(serde_json::from_str::<String>(&escaped).unwrap(), text);
    }
}

#[test]
fn compacting_a_case_preserves_its_output() {
    let mut case = Case::from_report("a", report(&["partition"], 1));
    let before = format!("{case:?}");
    case.compact();
    assert_eq!(format!("{case:?}"), before, "a failed case is unchanged");
    let case = Case::from_report("a", report(&[], 1));
    let mut compacted = case.clone();
    compacted.compact();
    let render = |case: &Case| {
        let results = results(vec![case.clone()]);
        (
            junit(&results, &no_attachments),
            job_summary(&results, &Default::default(), SUMMARY_LIMIT),
        )
    };
    assert_eq!(render(&compacted), render(&case));
    assert!(compacted.report().unwrap().metrics.0.len() < case.report().unwrap().metrics.0.len());
}

#[test]
fn summary_counts_unlisted_runs_and_leads_with_a_missing_shard() {
    let missing = swelkie::shards::ShardProblem::Missing {
        indices: vec![2],
        count: 2,
    };
    let skipped = case_without_report(CaseOutcome::Skipped {
        reason: "interrupted".to_owned(),
        unlisted: 41,
    });
    let summary = job_summary(
        &results(vec![skipped, missing.ci_case()]),
        &Default::default(),
        SUMMARY_LIMIT,
    );
    assert!(
        summary.contains("**Did not finish:** 42 skipped\n"),
        "{summary}"
    );
}
