//! Command-line tests of `--baseline`, and of limits that refer to a baseline.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use serde_json::Value;
use tempfile::TempDir;

use crate::common::{self, split_words, text};

/// `flood-retry` acknowledges each message, and so sends twice as many as `flood`.
const SUITE: &str = r#"
[defaults]
workload = "broadcast"
builtin = "flood"
sim = true
time-limit = "3s"
rate = 50
latency = "50ms"

[[test]]
name = "cost"
seeds = 3
assert = ["net.servers.msgs-per-op <= baseline + 10%", "ops.ok >= baseline"]

[[test]]
name = "later"
needs = "cost"
node-count = 3
"#;

const TEST: &str = "test -w broadcast --sim --time-limit 3 --rate 50 --latency 50";

struct Project(TempDir);

impl Project {
    fn new() -> Project {
        let project = Project(tempfile::tempdir().unwrap());
        project.write("ci.toml", SUITE);
        project
    }

    /// Creates a project in which `base.json` is the baseline of `ci.toml`.
    fn with_baseline() -> Project {
        let project = Project::new();
        project.run(0, "suite ci.toml --seed 7 --save-baseline base.json");
        project
    }

    fn path(&self) -> &Path {
        self.0.path()
    }

    fn write(&self, name: &str, contents: &str) {
        fs::write(self.path().join(name), contents).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path().join(name)).unwrap()
    }

    /// Runs a command that must exit with `status`. Returns its stdout, followed by its stderr.
    #[track_caller]
    fn run(&self, status: i32, line: &str) -> String {
        let output = common::swelkie(self.path(), &split_words(line));
        let all = text(&output.stdout) + &text(&output.stderr);
        assert_eq!(output.status.code(), Some(status), "{line}\n{all}");
        all
    }

    #[track_caller]
    fn json(&self, line: &str) -> Value {
        let output = common::swelkie(self.path(), &split_words(&format!("{line} --json")));
        serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|_| panic!("{}", text(&output.stderr)))
    }

    /// Saves the JSON of a command as `base.json`.
    #[track_caller]
    fn save(&self, line: &str) {
        self.write("base.json", &self.json(line).to_string());
    }
}

/// Asserts that `text` contains `expected`, however its lines are wrapped and its columns padded.
#[track_caller]
fn assert_says(text: &str, expected: &str) {
    let words: Vec<&str> = text.split_whitespace().collect();
    assert!(
        words.join(" ").contains(expected),
        "expected `{expected}` in:\n{text}"
    );
}

fn seeds(results: &Value) -> Vec<u64> {
    let runs = results["tests"][0]["runs"].as_array().unwrap();
    runs.iter()
        .map(|run| run["seed"].as_u64().unwrap())
        .collect()
}

#[test]
fn unchanged_node_repeats_the_seeds_and_the_figures_of_the_baseline() {
    let project = Project::with_baseline();
    fs::remove_dir_all(project.path().join("store")).unwrap();

    let summary = project.run(0, "suite ci.toml --baseline base.json");
    assert_says(&summary, "The figures are the same as in the baseline.");
    assert_eq!(
        seeds(&project.json("suite ci.toml --baseline base.json")),
        [7, 8, 9]
    );
}

#[test]
fn costlier_node_fails_the_suite_in_every_output() {
    let project = Project::with_baseline();
    let line = "suite ci.toml --baseline base.json --builtin flood-retry";
    let arguments = split_words(&format!("{line} --junit junit.xml --ci github"));
    let mut command = common::command(project.path(), &arguments);
    let output = command
        .env("GITHUB_STEP_SUMMARY", "summary.md")
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1));

    let sentence = "Limit not met in cost: messages per operation +100%";
    let summary = text(&output.stdout);
    assert_says(&summary, sentence);
    assert_says(
        &summary,
        "FAILED: ci: cost missed the limit on messages per operation",
    );
    assert_says(&summary, "dependency `cost` did not meet its limits");
    assert_says(&summary, "The baseline is base.json.");
    assert!(!summary.contains("Chance"), "{summary}");
    assert_says(&summary, "+100% limit not met");

    // The row of the limit is highlighted, and leads to the section of its test.
    let page = project.read("store/suite/ci-2/report.html");
    let (before, table) = page.split_once(r#"id="baseline""#).unwrap();
    let (_, row) = table.split_once(r#"<tr class="failed">"#).unwrap();
    assert!(
        row.contains(r##"<a href="#about-cost">limit not met</a>"##),
        "{row}"
    );
    assert!(page.contains(r#"id="about-cost""#), "{page}");
    assert_says(&project.read("junit.xml"), "failures=\"1\"");
    assert_says(&project.read("junit.xml"), "messages per operation +100%");

    // Of the two limits, the page marks only the one that was missed.
    assert_says(&page, sentence);
    let marked = before
        .split("<tr")
        .filter(|row| row.starts_with(" class=\"failed"));
    let [row] = marked.collect::<Vec<_>>()[..] else {
        panic!("{page}");
    };
    assert!(
        row.contains("&lt;= baseline + 10%") && row.contains("not met"),
        "{row}"
    );
    assert_says(&page, "&gt;= baseline<");
    assert_says(&project.read("summary.md"), "| limit not met |");

    let messages = &project.json(line)["baseline"]["tests"][0]["figures"][0];
    assert_eq!(messages["trend"], "worse");
    assert_eq!(
        messages["current"],
        2.0 * messages["baseline"].as_f64().unwrap()
    );
}

#[test]
fn limit_applies_to_the_mean_and_not_to_each_run() {
    let project = Project::with_baseline();
    let saved: Value = serde_json::from_str(&project.read("base.json")).unwrap();
    let check = |factors: [f64; 3], status| {
        let mut baseline = saved.clone();
        for (index, factor) in factors.into_iter().enumerate() {
            let cost =
                &mut baseline["tests"][0]["runs"][index]["figures"]["net.servers.msgs-per-op"];
            *cost = (cost.as_f64().unwrap() * factor).into();
        }
        project.write("edited.json", &baseline.to_string());
        project.run(status, "suite ci.toml --only cost --baseline edited.json")
    };

    // Seed 8 costs 25% more than in the baseline.
    check([1.0, 0.8, 1.0], 0);

    let summary = check([1.0, 0.5, 1.0], 1);
    assert_says(
        &summary,
        "FAILED: ci: cost missed the limit on messages per operation",
    );
    assert_says(
        &summary,
        "save a baseline of your earlier node with --stress-count 20",
    );
    assert_says(&summary, "worst run cost, seed 8");
}

#[test]
fn missed_limit_keeps_the_records_of_the_worst_seed_only() {
    let project = Project::with_baseline();
    let line = "suite ci.toml --only cost --baseline base.json";
    let with_records = |store: &str| {
        let runs = fs::read_dir(project.path().join(store).join("broadcast")).unwrap();
        let runs = runs.map(|entry| entry.unwrap().path());
        runs.filter(|run| !run.is_symlink() && run.join("history.jsonl").exists())
            .count()
    };

    project.run(0, &format!("{line} --store met"));
    assert_eq!(with_records("met"), 0);
    project.run(
        1,
        &format!("{line} --builtin flood-retry --store none --keep none"),
    );
    assert_eq!(with_records("none"), 0);

    project.run(1, &format!("{line} --builtin flood-retry --store missed"));
    assert_eq!(with_records("missed"), 1);
    assert_says(&project.read("missed/latest/report.html"), "Limit not met");
    let report: Value = serde_json::from_str(&project.read("missed/latest/results.json")).unwrap();
    assert!(report["spec"]["assert"].is_null(), "{report}");
}

#[test]
fn only_run_fails_with_its_limit() {
    let project = Project::new();
    project.save(&format!("{TEST} --builtin flood --seed 1"));
    let line = format!(
        "{TEST} --builtin flood-retry --baseline base.json --keep failed --junit junit.xml \
         --assert 'net.servers.msgs <= baseline + 10%'"
    );

    assert_says(
        &project.run(1, &line),
        "INVALID: a limit that refers to the baseline",
    );
    assert_says(&project.read("junit.xml"), "failures=\"1\"");
    assert!(project.path().join("store/latest/history.jsonl").exists());
    let report: Value = serde_json::from_str(&project.read("store/latest/results.json")).unwrap();
    assert_eq!(report["validity"], "invalid");

    assert_says(
        &project.run(254, "shrink"),
        "repeats the run without that limit",
    );
    let arguments = common::printed_arguments(report["run"]["command"].as_str().unwrap());
    assert_eq!(
        common::swelkie(project.path(), &arguments).status.code(),
        Some(1)
    );
}

#[test]
fn forgotten_baseline_is_an_error() {
    let project = Project::new();
    let limit = "--builtin flood --assert 'ops.ok >= baseline'";
    for line in [
        "suite ci.toml".to_owned(),
        format!("{TEST} {limit}"),
        format!("{TEST} {limit} --test-count 2"),
        format!("compare {limit}"),
        format!("hunt -w broadcast {limit}"),
    ] {
        assert_says(&project.run(254, &line), "this limit needs a baseline");
    }
}

#[test]
fn first_baseline_still_checks_fixed_limits_and_names_of_metrics() {
    let project = Project::new();
    let output = project.run(
        1,
        "suite ci.toml --baseline none --assert 'net.servers.msgs-per-op < 1'",
    );
    assert_says(&output, "limits that refer to a baseline are not checked");
    let error = project.run(
        254,
        "suite ci.toml --baseline none --assert 'ops.okk >= baseline'",
    );
    assert_says(&error, "did you mean `ops.ok`?");
}

#[test]
fn limit_on_the_command_line_keeps_the_other_limits() {
    let project = Project::with_baseline();
    let line = "suite ci.toml --baseline base.json --builtin flood-retry --only cost";
    project.run(1, &format!("{line} --assert 'ops.fail <= baseline'"));
    project.run(
        1,
        &format!("{line} --assert 'net.servers.msgs-per-op < 100'"),
    );
    project.run(
        0,
        &format!("{line} --assert 'net.servers.msgs-per-op < baseline + 150%'"),
    );
}

#[test]
fn other_conditions_are_refused_before_the_first_run() {
    let project = Project::with_baseline();
    project.write(
        "faults.toml",
        "fault = [{kind = 'partition', at = '1s', for = '1s'}]",
    );
    for (flags, expected) in [
        (
            "--node-count 9",
            "--node-count is 9, but was 5 in the baseline",
        ),
        ("--rate 60", "--rate is 60, but was 50"),
        (
            "--nemesis partition",
            "--nemesis is partition, but was not set",
        ),
        ("--faults faults.toml", "--faults is set, but was not set"),
        ("--fifo", "--fifo is set"),
        ("--availability majority", "--availability is majority"),
        ("--seed 100", "no result for seed 100, only for 7…9"),
        ("--seed 8", "no result for seed 10"),
    ] {
        let line = format!("suite ci.toml --baseline base.json --store other {flags}");
        assert_says(&project.run(254, &line), expected);
    }
    assert!(!project.path().join("other").exists());

    let same = "--topology grid --concurrency 1n --recovery 10 --keep all --availability 50%";
    project.run(0, &format!("suite ci.toml --baseline base.json {same}"));
}

#[test]
fn other_kind_of_recovery_refuses_only_limits_on_the_figures_that_it_changes() {
    let project = Project::new();
    project.write(
        "late.toml",
        "fault = [{ kind = 'partition', targets = 'n4', at = '2700ms' }]",
    );
    let test = format!("{TEST} --builtin flood-retry:retry=4s --faults late.toml --seed 1");
    project.save(&test);

    let line = format!("{test} --baseline base.json");
    let unaffected = format!("{line} --recovery-frequent --assert 'ops.ok >= baseline'");
    assert_says(&project.run(0, &unaffected), "are not judged");

    let affected = format!("{line} --assert 'time.recovery <= baseline'");
    assert_says(&project.run(254, &affected), "another kind of recovery");
}

#[test]
fn limit_on_what_the_baseline_lacks_is_incomplete() {
    const REASON: &str = "because the baseline lacks the test or the figure";

    let project = Project::with_baseline();
    let line = "suite ci.toml --baseline base.json";
    let summary = project.run(2, &format!("{line} --assert 'net.dropped <= baseline'"));
    assert_says(summary.lines().next().unwrap(), REASON);

    project.write("ci.toml", &format!("{SUITE}[[test]]\nname = 'extra'\n"));
    assert_says(&project.run(0, line), "the baseline has no result: extra.");

    let limited = project.read("ci.toml") + "assert = ['ops.ok > baseline']";
    project.write("ci.toml", &limited);
    for flags in ["", "-q", "--only extra"] {
        assert_says(&project.run(2, &format!("{line} {flags}")), REASON);
    }

    let arguments = split_words(&format!("{line} --junit junit.xml --ci github"));
    let mut command = common::command(project.path(), &arguments);
    command.env("GITHUB_STEP_SUMMARY", "summary.md");
    assert_eq!(command.output().unwrap().status.code(), Some(2));
    assert_says(&project.read("junit.xml"), REASON);
    assert_says(&project.read("summary.md"), REASON);
}

#[test]
fn node_that_serves_less_meets_no_limit_on_its_cost() {
    let project = Project::new();
    let line = format!(
        "{TEST} --builtin flood --seed 1 --stress-count 3 \
         --assert 'net.servers.msgs-per-op <= baseline + 10%'"
    );
    project.run(0, &format!("{line} --save-baseline base.json"));

    let saved: Value = serde_json::from_str(&project.read("base.json")).unwrap();
    let check = |factor: f64, status| {
        let mut baseline = saved.clone();
        for run in baseline["tests"][0]["runs"].as_array_mut().unwrap() {
            for (name, figure) in run["figures"].as_object_mut().unwrap() {
                if name.starts_with("ops.") && name.ends_with(".ok") {
                    *figure = ((figure.as_f64().unwrap() * factor) as u64).into();
                }
            }
        }
        project.write("edited.json", &baseline.to_string());
        project.run(status, &format!("{line} --baseline edited.json"))
    };

    let summary = check(9.0, 2);
    assert_says(summary.lines().next().unwrap(), "the nodes served less");
    check(0.5, 0);
}

#[test]
fn limits_hold_however_the_files_are_given() {
    let project = Project::new();
    // The other files have tests with the same names, but with other conditions and no limits.
    let other = SUITE
        .replace("rate = 50", "rate = 20")
        .replace("assert", "# assert");
    fs::create_dir(project.path().join("sub")).unwrap();
    project.write("other.toml", &other);
    project.write("sub/ci.toml", &other);

    let check = |status, files: &str| {
        let line = format!("suite {files} --baseline base.json --builtin flood-retry --only cost");
        project.run(status, &line)
    };
    for before in ["ci.toml", "ci.toml other.toml"] {
        project.save(&format!("suite {before} --baseline none --seed 7"));
        for after in ["ci.toml", "ci.toml other.toml", "other.toml sub/../ci.toml"] {
            assert_says(&check(1, after), "+100% limit not met");
        }
    }

    project.save("suite ci.toml sub/ci.toml --baseline none --seed 7");
    assert_says(&check(1, "sub/ci.toml ci.toml"), "+100% limit not met");
    check(254, "sub/../ci.toml sub/ci.toml");
}

#[test]
fn challenge_is_recognized_in_the_baseline_of_several() {
    let project = Project::new();
    let flags = "--builtin hub --sim --time-limit 2 --only '3e burst'";
    project.save(&format!(
        "suite glomers/3d glomers/3e {flags} --only '3d burst'"
    ));
    let results = project.json(&format!("suite glomers/3e {flags} --baseline base.json"));
    assert_eq!(results["baseline"]["tests"][0]["is_new"], false);
}

#[test]
fn renamed_or_omitted_test_does_not_escape_its_limits() {
    let project = Project::with_baseline();
    let line = "suite ci.toml --baseline base.json";
    let renamed = SUITE.replace("\"cost\"", "\"price\"");
    project.write("ci.toml", &renamed);
    project.run(2, line);
    project.run(2, &format!("{line} --only price"));

    project.write("ci.toml", &renamed.replace("later", "last"));
    assert_says(&project.run(254, line), "none of the suite's tests");

    project.write("ci.toml", SUITE);
    project.save("suite ci.toml --baseline none --only later --store part");
    for baseline in ["base.json", "part/suite/ci-1"] {
        project.run(2, &format!("suite ci.toml --baseline {baseline}"));
    }
}

#[test]
fn test_that_was_skipped_before_a_bug_fix_runs_without_a_comparison() {
    let project = Project::new();
    project.save("suite ci.toml --builtin broken-never-gossip --baseline none");

    let line = "suite ci.toml --baseline base.json --only later";
    assert_says(&project.run(0, line), "the baseline has no result: later.");
    project.run(2, &format!("{line} --assert 'ops.ok >= baseline'"));
}

#[test]
fn saved_baseline_is_reproducible_and_has_nothing_private() {
    let project = Project::new();
    project.write(
        "node",
        &format!(
            "#!/bin/sh\nexec '{}' node flood",
            env!("CARGO_BIN_EXE_swelkie")
        ),
    );
    let node = project.path().join("node");
    fs::set_permissions(&node, fs::Permissions::from_mode(0o755)).unwrap();
    project.run(
        0,
        &format!(
            "test -w broadcast --bin '{}' --node-count 1 --time-limit 0.5 --rate 50 \
             --env TOKEN=hunter2 --save-baseline live.json -- --password=swordfish",
            node.display()
        ),
    );
    let saved = project.read("live.json");
    for private in ["hunter2", "swordfish", "/", "wall"] {
        assert!(!saved.contains(private), "{saved}");
    }

    // A check that passes, and the merge of its shards, write the same file again.
    let line = "suite ci.toml --seed 7";
    project.run(0, &format!("{line} --save-baseline first.json"));
    project.run(
        0,
        &format!("{line} --baseline first.json --save-baseline second.json"),
    );
    for shard in ["1/2", "2/2"] {
        let flags = format!("--shard {shard} --store parts --save-baseline third.json");
        project.run(0, &format!("{line} {flags}"));
        assert!(!project.path().join("third.json").exists());
    }
    project.run(0, "merge parts --save-baseline third.json");
    assert_eq!(project.read("first.json"), project.read("second.json"));
    assert_eq!(project.read("first.json"), project.read("third.json"));
}

#[test]
fn baseline_is_replaced_only_by_a_complete_pass() {
    let project = Project::with_baseline();
    let before = project.read("base.json");
    let line = "suite ci.toml --seed 7 --builtin flood-retry --save-baseline base.json";

    let output = project.run(1, &format!("{line} --baseline base.json"));
    assert_says(&output, "base.json was not written");
    project.run(0, &format!("{line} --shard 1/2 --store parts"));
    project.run(2, "merge parts --save-baseline base.json");
    let output = project.run(0, &format!("{line} --only cost"));
    assert_says(&output, "only a part ran now");
    for failure in [
        "suite ci.toml --builtin broken-never-gossip",
        "suite ci.toml --assert 'net.servers.msgs < 1'",
        "test -w broadcast --sim --seed 1 --builtin broken-never-gossip",
    ] {
        let output = project.run(1, &format!("{failure} -q --save-baseline base.json"));
        assert_says(&output, "not written, because the result is not a pass");
    }
    assert_eq!(project.read("base.json"), before);

    // Without `--baseline`, the user accepts the regression.
    project.run(0, line);
    project.run(
        0,
        "suite ci.toml --builtin flood-retry --baseline base.json",
    );

    let error = project.run(254, "suite ci.toml --save-baseline ci.toml");
    assert_says(&error, "is not a baseline that Swelkie wrote");
    for command in [
        "suite ci.toml".to_owned(),
        format!("{TEST} --builtin flood"),
    ] {
        project.save(&format!("{command} --baseline none"));
        project.run(0, &format!("{command} --save-baseline base.json"));
    }
}

#[test]
fn result_that_missed_its_limits_is_no_baseline() {
    let project = Project::with_baseline();
    project.save("suite ci.toml --only cost --builtin flood-retry --baseline base.json");
    let test = format!("{TEST} --assert 'net.servers.msgs <= baseline + 10%'");
    project.run(
        0,
        &format!("{test} --builtin flood --baseline none --store one"),
    );
    let retry = format!("{test} --builtin flood-retry --store one");
    let summary = project.run(1, &format!("{retry} --baseline one/latest"));
    assert_says(&summary, "The baseline is one/broadcast/");

    for baseline in [
        "base.json",
        "store/suite/ci-2",
        "store/latest",
        "one/latest",
    ] {
        let error = project.run(254, &format!("{retry} --baseline {baseline}"));
        assert_says(
            &error,
            "did not meet the limits that refer to its own baseline",
        );
    }
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn node_that_refuses_values_is_neither_better_nor_within_a_limit_on_its_cost() {
    let project = Project::new();
    project.write("picky.py", include_str!("../nodes/picky.py"));
    let line = "test -w broadcast --sim --node-count 2 --time-limit 2 --rate 50 --seed 1 \
                --stress-count 2 --assert 'net.servers.msgs-per-op <= baseline'";
    project.run(
        0,
        &format!("{line} --builtin flood --save-baseline base.json"),
    );

    let summary = project.run(
        2,
        &format!("{line} --baseline base.json --bin python3 -- picky.py"),
    );
    assert_says(&summary, "The nodes served fewer operations");
    assert_says(&summary, "Limit undecided");
    assert!(!summary.contains("Better"), "{summary}");
}

#[test]
fn anomaly_comes_before_any_figure() {
    let project = Project::with_baseline();
    let line = "suite ci.toml --only cost --baseline base.json --builtin broken-never-gossip";
    let summary = project.run(1, line);
    assert_eq!(summary.lines().nth(1), Some("  Anomalies: lost."));
}

#[test]
fn initial_data_may_be_spelled_differently() {
    let project = Project::new();
    for name in ["data", "other"] {
        fs::create_dir(project.path().join(name)).unwrap();
    }
    let line = format!(
        "test -w echo --bin '{}' --node-count 1 --time-limit 0.3 --rate 50",
        env!("CARGO_BIN_EXE_swelkie")
    );
    let run = |status, flags: &str| project.run(status, &format!("{line} {flags} -- node echo"));

    run(0, "--initial-data data --save-baseline base.json");
    let summary = run(0, "--initial-data ./other/../data/ --baseline base.json");
    assert_says(&summary, "live times are not comparable");
    assert!(
        !summary.contains("Worse") && !summary.contains("Better"),
        "{summary}"
    );
    assert_says(
        &run(254, "--initial-data other --baseline base.json"),
        "--initial-data is",
    );
}

#[test]
fn failed_run_yields_neither_a_limit_nor_a_claim_about_latency() {
    let project = Project::new();
    project.save(&format!(
        "{TEST} --builtin sample:probability=0.7,among=neighbors --seed 1 --test-count 3"
    ));

    let line = format!("{TEST} --builtin flood --baseline base.json");
    let limit = "--assert 'broadcast.stable-latency.max <= baseline + 10%'";
    assert_says(
        &project.run(254, &format!("{line} {limit}")),
        "run with seed 1 failed",
    );

    let results = project.json(&line);
    let latency = &results["baseline"]["tests"][0]["figures"][3];
    assert_eq!(latency["metric"], "broadcast.propagation.time-to-all.max");
    assert!(latency["baseline"].as_f64() > latency["current"].as_f64());
    assert_eq!(latency["trend"], "not-comparable");
}

/// Returns the trend of `metric` in the `--json` output of a test with a baseline.
fn trend<'a>(results: &'a Value, metric: &str) -> Option<&'a str> {
    let figures = results["baseline"]["tests"][0]["figures"].as_array()?;
    let figure = figures.iter().find(|figure| figure["metric"] == metric)?;
    figure["trend"].as_str()
}

#[test]
fn stable_latency_is_shown_on_request_and_is_never_better() {
    const STABLE: &str = "broadcast.stable-latency.p50";
    const TO_ALL: &str = "broadcast.propagation.time-to-all.p50";

    let project = Project::new();
    for (options, expected) in [
        ("", None),
        ("--maelstrom-timing", Some("changed")),
        (
            "--assert 'broadcast.stable-latency.p50 < 1m'",
            Some("changed"),
        ),
    ] {
        let test = format!("{TEST} --seed 1 --test-count 3 {options}");
        project.save(&format!("{test} --builtin hub:down=900ms"));
        let results = project.json(&format!(
            "{test} --builtin hub:down=20ms --baseline base.json"
        ));
        assert_eq!(trend(&results, STABLE), expected, "{options}");
        assert_eq!(trend(&results, TO_ALL), Some("better"), "{options}");
    }
}

#[test]
fn reads_that_are_too_rare_meet_no_limit_on_the_baseline() {
    let project = Project::new();
    let test = "test -w broadcast --sim --seed 1 --test-count 3 --node-count 3 --time-limit 10 \
                --rate 2 --no-messages --builtin";
    project.save(&format!("{test} hub:down=10ms"));

    let gate = format!(
        "{test} hub:down=30ms --baseline base.json \
         --assert 'broadcast.propagation.time-to-all.median <= baseline"
    );
    assert_says(
        &project.run(2, &format!("{gate} + 10%'")),
        "the reads were too rare to time the values",
    );
    // This limit holds even if the baseline took no time at all.
    project.run(0, &format!("{gate} + 10s'"));
}

#[test]
fn time_to_all_nodes_can_be_limited_after_the_baseline_was_saved() {
    let project = Project::with_baseline();
    let line = "suite ci.toml --baseline base.json \
                --assert 'broadcast.propagation.time-to-all.median <= baseline'";
    project.run(0, line);
    assert_says(
        &project.run(2, &format!("{line} --no-messages")),
        "messages timed the values on only one side",
    );

    // Even the lower end of this range is far beyond the baseline.
    let slow = format!("{line} --no-messages --builtin hub:down=2s");
    assert_says(
        &project.run(1, &slow),
        "Limit not met in cost: median time to all nodes",
    );
}

#[test]
fn ranges_are_compared_end_by_end() {
    const TO_ALL: &str = "broadcast.propagation.time-to-all.p50";

    let project = Project::new();
    let test = format!("{TEST} --seed 1 --test-count 5 --no-messages");
    project.save(&format!("{test} --builtin hub:down=200ms"));
    let line = format!("{test} --baseline base.json");
    project.run(
        0,
        &format!("{line} --builtin hub:down=200ms --assert '{TO_ALL} <= baseline'"),
    );

    let results = project.json(&format!("{line} --builtin hub:down=400ms"));
    assert_eq!(trend(&results, TO_ALL), Some("worse"));
    let figure = &results["baseline"]["tests"][0]["figures"][2];
    let end = |side: &str, end: &str| figure[side][end].as_u64().unwrap();
    assert!(end("current_range", "at_least_ns") < end("baseline_range", "at_most_ns"));
}

#[test]
fn results_of_the_first_release_are_refused() {
    let project = Project::new();
    let store = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/releases/0.1.0/store");
    for old in [
        "broadcast/2027-01-05T10-44-14-1",
        "broadcast/2027-01-05T10-44-14-1/results.json",
        "suite/ci-1",
    ] {
        let line = format!(
            "{TEST} --builtin flood --baseline '{}'",
            store.join(old).display()
        );
        let error = project.run(254, &line);
        assert_says(&error, "an older Swelkie");
        assert_says(&error, "make a new baseline");
    }
}

#[test]
fn every_kind_of_result_serves_a_test_but_a_suite_needs_a_suite() {
    let project = Project::with_baseline();
    let test = format!("{TEST} --builtin flood");
    project.write(
        "run.json",
        &project.json(&format!("{test} --store one")).to_string(),
    );
    project.write(
        "sweep.json",
        &project.json(&format!("{test} --test-count 2")).to_string(),
    );
    project.write("ci.toml", &SUITE.replace("seeds = 3", ""));

    for baseline in [
        "base.json",
        "store/suite/ci-1",
        "run.json",
        "one/latest",
        "sweep.json",
    ] {
        let flags = format!("--baseline {baseline} --assert 'net.servers.bytes == baseline'");
        let summary = project.run(0, &format!("{test} {flags}"));
        assert_says(&summary, "The figures are the same");

        let suite = format!("suite ci.toml --only cost {flags}");
        if ["base.json", "store/suite/ci-1"].contains(&baseline) {
            assert_says(&project.run(0, &suite), "The figures are the same");
        } else {
            assert_says(&project.run(254, &suite), "not from a whole suite");
        }
    }

    assert_eq!(
        seeds(&project.json(&format!("{test} --baseline base.json"))),
        [7, 8, 9]
    );
    assert_eq!(
        seeds(&project.json(&format!("{test} --baseline base.json --test-count 2"))),
        [7, 8]
    );
}

#[test]
fn json_of_a_run_contains_its_fault_schedule() {
    let project = Project::new();
    let schedule =
        "network = {latency = '10ms'}\nfault = [{kind = 'partition', at = '1s', for = '1s'}]";
    project.write("faults.toml", schedule);
    let test = "test -w broadcast --builtin flood-retry --sim --time-limit 3 --seed 1 --faults faults.toml";
    project.save(test);
    fs::remove_dir_all(project.path().join("store")).unwrap();

    let line = format!("{test} --baseline base.json");
    project.write(
        "faults.toml",
        &format!("# A comment changes nothing.\n{schedule}"),
    );
    assert_says(&project.run(0, &line), "The figures are the same");
    assert_says(&project.run(0, "show"), "The figures are the same");
    assert_says(
        &project.read("store/latest/report.html"),
        "The figures are the same",
    );

    project.write("faults.toml", &schedule.replace("for = '1s'", "for = '2s'"));
    assert_says(&project.run(254, &line), "--faults has other contents");
}

#[test]
fn one_seed_shows_a_change_without_a_claim() {
    let project = Project::new();
    project.save(&format!("{TEST} --builtin flood --seed 1"));
    let summary = project.run(
        0,
        &format!("{TEST} --builtin flood-retry --baseline base.json"),
    );
    assert_says(&summary, "+100% unclear");
    assert_says(
        &summary,
        "too few seeds to rule out chance: messages per operation +100%",
    );
    assert!(!summary.contains("Worse: messages"), "{summary}");
}

#[test]
fn cheaper_node_is_better_only_if_it_works() {
    let project = Project::new();
    project.save(&format!(
        "{TEST} --builtin flood-retry --seed 1 --test-count 3"
    ));

    let summary = project.run(0, &format!("{TEST} --builtin flood --baseline base.json"));
    assert_says(&summary, "Better: messages per operation -50%");

    let summary = project.run(
        1,
        &format!("{TEST} --builtin broken-never-gossip --baseline base.json"),
    );
    assert_says(&summary, "The verdict changed from Valid to INVALID");
    assert_says(&summary, "-100% not comparable");
    assert!(!summary.contains("Better"), "{summary}");
}

#[test]
fn shards_give_the_verdict_of_one_machine() {
    let project = Project::with_baseline();
    let line = "suite ci.toml --only cost --builtin flood-retry --baseline base.json";
    let whole = project.json(line);

    // The first shard gets the whole test, and the second nothing.
    project.run(1, &format!("{line} --shard 1/2 --store parts"));
    project.run(0, &format!("{line} --shard 2/2 --store parts"));
    project.run(1, "merge parts");
    assert_eq!(project.json("merge parts")["baseline"], whole["baseline"]);

    project.run(1, &format!("{line} --shard 1/2 --store mixed"));
    project.save("suite ci.toml --baseline none --seed 7 --builtin flood-retry");
    project.run(0, &format!("{line} --shard 2/2 --store mixed"));
    assert_says(
        &project.json("merge mixed")["shard_problems"].to_string(),
        "baseline",
    );
}

#[test]
fn unusable_baseline_gets_one_error() {
    let project = Project::with_baseline();
    let valid = project.json("suite ci.toml --baseline none").to_string();
    for (contents, expected) in [
        (String::new(), "the file is empty"),
        ("Passed: ci".to_owned(), "expected value at line 1 column 1"),
        ("{}".to_owned(), "it has no results of tests"),
        (valid[..100].to_owned(), "EOF while parsing"),
        (
            valid.replace("\"version\":2", "\"version\":3"),
            "format version 3",
        ),
        (valid.replace("\"spec\"", "\"other\""), "an older Swelkie"),
        (
            valid.replace("\"ops.fail\":0", "\"ops.fail\":1e300"),
            "no run can have measured",
        ),
        (
            valid.replace("\"ops.fail\":0", "\"ops.fail\":\"0\""),
            "expected a number",
        ),
    ] {
        project.write("bad.json", &contents);
        let error = project.run(254, "suite ci.toml --baseline bad.json");
        assert_says(&error, "cannot use bad.json as a baseline");
        assert_says(&error, expected);
    }
    assert_says(
        &project.run(254, "suite ci.toml --baseline missing.json"),
        "--save-baseline",
    );
    assert_says(
        &project.run(254, "suite ci.toml --baseline store"),
        "neither the results.json",
    );
}

#[test]
fn saved_baseline_has_no_absolute_path() {
    let project = Project::new();
    let [here, elsewhere] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let test = |parent: &TempDir, flags: &str| {
        let data = parent.path().join("data");
        fs::create_dir(&data).unwrap();
        format!(
            "test -w echo --bin '{}' --node-count 1 --time-limit 200ms --rate 50 --seed 1 \
             --no-store --initial-data '{}' {flags} -- node echo",
            env!("CARGO_BIN_EXE_swelkie"),
            data.display()
        )
    };

    project.run(0, &test(&here, "--save-baseline base.json"));
    assert!(!project.read("base.json").contains('/'));
    project.run(0, &test(&elsewhere, "--baseline base.json"));
}
