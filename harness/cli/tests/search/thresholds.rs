//! Command-line tests of `swelkie lab threshold`.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::common::project::Project;
use crate::common::{program, split_words, swelkie, text};

fn threshold(directory: &Path, arguments: &[&str]) -> Output {
    swelkie(directory, &[&["lab", "threshold"], arguments].concat())
}

const SAMPLE: [&str; 8] = [
    "--builtin",
    "sample",
    "--vary",
    "fanout",
    "--target",
    "0.9",
    "--node-count",
    "5,10",
];

#[test]
fn prints_and_caches_minimum_fanout() {
    let directory = tempfile::tempdir().unwrap();
    let first = threshold(directory.path(), &SAMPLE);
    let out = text(&first.stdout);
    let err = text(&first.stderr);
    assert_eq!(first.status.code(), Some(0), "{out}{err}");
    insta::assert_snapshot!(out);
    let results_dir = result_directories(directory.path()).remove(0);
    let saved = std::fs::read(results_dir.join("thresholds.jsonl")).expect("saved results");
    assert!(results_dir.join("thresholds.csv").exists());
    let second = threshold(directory.path(), &SAMPLE);
    assert_eq!(text(&second.stdout), out);
    let after = std::fs::read(results_dir.join("thresholds.jsonl")).expect("saved results");
    assert_eq!(after, saved, "no trial should be rerun");
}

fn result_directories(directory: &std::path::Path) -> Vec<std::path::PathBuf> {
    let entries = std::fs::read_dir(directory.join("store/lab")).unwrap();
    entries.map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn searches_with_other_conditions_keep_their_reports() {
    let directory = tempfile::tempdir().unwrap();
    for topology in ["total", "grid"] {
        let flags = "--builtin sample --vary fanout --target 0.5 --node-count 9 --topology";
        let flags: Vec<&str> = flags.split(' ').chain([topology]).collect();
        assert_eq!(threshold(directory.path(), &flags).status.code(), Some(0));
    }

    let reports: Vec<String> = result_directories(directory.path())
        .iter()
        .map(|results| std::fs::read_to_string(results.join("report.html")).unwrap())
        .collect();
    for topology in ["On a complete graph", "On a grid"] {
        let count = reports
            .iter()
            .filter(|page| page.contains(topology))
            .count();
        assert_eq!(count, 1, "{topology}");
    }
}

#[test]
fn sampling_follows_the_named_topology() {
    let directory = tempfile::tempdir().unwrap();
    let flags = "--builtin sample --vary probability --target 0.5 --node-count 5 --resolution 0.1 --topology line";
    let output = threshold(directory.path(), &Vec::from_iter(flags.split(' ')));

    // All four links must be used, and 0.8⁴ < 0.5 < 0.9⁴. On a complete graph, 0.5 is enough.
    let out = text(&output.stdout);
    let expected = "On a line of 5 nodes, a node that skips the sender must forward to each of its neighbors with a probability of 90%";
    assert!(
        out.replace('\n', " ").starts_with(expected) && !out.contains("theory"),
        "{out}"
    );
}

#[test]
#[ignore = "slow"]
fn too_few_trials_give_a_range() {
    let directory = tempfile::tempdir().unwrap();
    let with_trials = |trials: &str| {
        let flags = "--builtin sample --vary fanout --target 0.99 --node-count 10 --trials";
        let flags: Vec<&str> = flags.split(' ').chain([trials]).collect();
        let output = threshold(directory.path(), &flags);
        assert_eq!(output.status.code(), Some(0));
        text(&output.stdout)
    };
    let range = with_trials("1300");
    assert!(range.contains('–'), "{range}");
    assert!(!with_trials("60000").contains('–'));
}

#[test]
fn rejects_invalid_arguments_before_running() {
    let directory = tempfile::tempdir().unwrap();
    let sample = |vary: &str, extra: &[&str]| {
        let flags = [&["--builtin", "sample", "--vary", vary], extra].concat();
        threshold(directory.path(), &flags)
    };
    let outputs = [
        sample("fanot", &[]),
        sample("among", &[]),
        sample("fanout", &["--target", "1"]),
        sample("fanout", &["--node-count", "5,x"]),
        sample("fanout", &["--node-count", "1"]),
        sample("fanout", &["--trials", "0"]),
        sample("fanout", &["--resolution", "0.1"]),
        sample("share", &["--resolution", "2"]),
        sample("fanout", &["--topology", "blob"]),
        sample("fanout", &["--faults", "down.toml"]),
        threshold(
            directory.path(),
            &["--builtin", "sample:fanout=3", "--vary", "fanout"],
        ),
        threshold(
            directory.path(),
            &["--builtin", "sample:share=50%", "--vary", "fanout"],
        ),
        threshold(directory.path(), &["--builtin", "echo", "--vary", "fanout"]),
        threshold(directory.path(), &["--bin", "./node", "--vary", "p"]),
        threshold(directory.path(), &["--bin", "./node", "--vary", "p=0..1"]),
    ];
    let errors = outputs.map(|output| {
        assert_eq!(output.status.code(), Some(254), "{output:?}");
        text(&output.stderr)
    });
    insta::assert_snapshot!(errors.join("\n"));
    assert!(!directory.path().join("store").exists());
}

#[test]
#[ignore = "slow"]
fn program_has_a_threshold() {
    let project = Project::new();
    project.write("share.py", include_str!("../nodes/share.py"));
    let search = project.run(
        "lab threshold --bin python3 --vary p=0..1 --resolution 0.25 --node-count 3 --topology line \
         --target 40% --trials 600 -- share.py {p}",
    );

    // Both links must be used, and 0.5² < 0.4 < 0.75².
    let expected = "On a line of 3 nodes, p=0.75 is enough for 40%";
    assert!(answers(&search.stdout).starts_with(expected), "{search}");
    for setting in ["p=1.00", "flood"] {
        let cells = row(&search.stdout, setting);
        assert_eq!(cells[1..3], ["100%", "2"], "{search}");
        assert!(cells[3].starts_with("2.") && cells[4] == "ms", "{search}");
    }
    // On a line, one neighbor is enough for the 2 of 3 values that start at an end.
    let sampling = row(&search.stdout, "sample:");
    assert!(sampling[0].contains("fanout=1"), "{search}");
    let reached: f64 = sampling[1].trim_end_matches('%').parse().unwrap();
    assert!((55.0..78.0).contains(&reached), "{search}");

    assert_eq!(row(&search.stdout, "p=0.00")[1], "0%", "{search}");
    let results = result_directories(project.root()).remove(0);
    let page = std::fs::read_to_string(results.join("report.html")).unwrap();
    assert!(page.contains("p=0.00"));
}

#[test]
#[ignore = "slow"]
fn sampling_on_a_complete_graph_does_not_send_back() {
    let project = Project::new();
    project.write("share.py", include_str!("../nodes/share.py"));
    // Sending back would cost more than one message.
    let search = project.run(
        "lab threshold --bin python3 --vary p=1..2 --node-count 2 --target 0.1%,80% --trials 100 -- share.py {p}",
    );

    let results = result_directories(project.root()).remove(0);
    let csv = std::fs::read_to_string(results.join("settings.csv")).unwrap();
    let sampling = csv.lines().rfind(|line| line.contains("sample:"));
    // The column `messages-per-value` is the sixth from the end.
    let cost = sampling.expect(&csv).rsplit(',').nth(5).unwrap();
    assert!(cost.parse::<f64>().unwrap() <= 1.0, "{csv}");
    assert!(search.stderr.contains("2 nodes, target 80%:"), "{search}");

    // Each search has its own notes, and the answers of both come last.
    assert_eq!(
        search.stdout.matches("Each run broadcasts").count(),
        2,
        "{search}"
    );
    assert_eq!(
        answers(&search.stdout).matches("enough for").count(),
        2,
        "{search}"
    );
}

/// Returns `text` without its line breaks and indentation.
fn unwrapped(text: &str) -> String {
    text.split_whitespace().collect::<Vec<&str>>().join(" ")
}

/// Returns the last paragraph of a search's output, on one line.
fn answers(out: &str) -> String {
    unwrapped(out.rsplit("\n\n").next().unwrap())
}

#[test]
#[ignore = "slow"]
fn every_value_is_sent_to_a_node_that_is_slow_to_answer() {
    let project = Project::new();
    project.write("confirming.py", include_str!("../nodes/confirming.py"));
    // With the longer latency, no broadcast is answered before the last one is due. The runs then
    // wait for those answers, so the values have had more time than planned.
    for (latency, has_deadline) in [("1ms", true), ("600ms", false)] {
        let search = project.run(&format!(
            "lab threshold --bin python3 --vary k=1..2 --node-count 2 --target 80% --trials 100 \
             --latency {latency} -- confirming.py {{k}}"
        ));
        assert_eq!(row(&search.stdout, "k=2")[1], "100%", "{search}");
        assert_eq!(
            answers(&search.stdout).contains("within"),
            has_deadline,
            "{search}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn value_counts_if_it_arrives_although_its_client_gave_up() {
    let project = Project::new();
    project.write("confirming.py", include_str!("../nodes/confirming.py"));
    let search = project.run(
        "lab threshold --bin python3 --vary k=1..2 --node-count 2 --target 80% --trials 100 --loss 20% \
         -- confirming.py {k}",
    );

    // The nodes never resend. So 80% of the values arrive, but only 64% are also confirmed.
    let reached: f64 = row(&search.stdout, "k=2")[1]
        .trim_end_matches('%')
        .parse()
        .unwrap();
    assert!((73.0..88.0).contains(&reached), "{search}");
}

#[test]
#[ignore = "slow"]
fn slow_run_of_a_search_is_explained() {
    let project = Project::new();
    // However fast the machine is, this run is slow.
    project.write_node("node", "full-set:interval=1ms");
    let line = "lab threshold --bin ./node --vary k=1..2 --node-count 2 --recovery 10h -- {k}";
    let mut child = program()
        .args(split_words(line))
        .current_dir(project.path(""))
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();

    let mut progress = BufReader::new(child.stderr.take().unwrap()).lines();
    let has_note = progress.any(|line| line.unwrap().starts_with("note: in `k=1`, the nodes"));
    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    child.wait().unwrap();
    assert!(has_note);
}

#[test]
#[ignore = "slow"]
fn search_ends_with_a_comparison_under_the_same_conditions() {
    let project = Project::new();
    project.write_node("node", "flood");
    let search = project.run(
        "lab threshold --bin ./node --vary k=1..2 --node-count 3 --target 80% --trials 100 \
         --topology line --loss 5% --rate 50 -- {k} 'a b'",
    );

    let mut lines = search.stdout.lines();
    let command = lines.find(|line| line.contains("--contender")).unwrap();
    let comparison = project.run_printed(&format!("{command} --json --seed 1"));
    let json = comparison.json();
    let nodes = json["nodes"].as_array().unwrap();
    let baseline = row(&search.stdout, "sample:")[0];
    assert!(baseline.ends_with("among=neighbors"), "{search}");
    for (name, setting) in [("mine", "k=2"), (baseline, baseline)] {
        let node = nodes.iter().find(|node| node["node"] == name).expect(name);
        // Without the loss every value would arrive.
        let reached = node["reached_all"].as_f64().unwrap();
        let searched: f64 = row(&search.stdout, setting)[1]
            .trim_end_matches('%')
            .parse()
            .unwrap();
        assert!(reached < 1.0 && searched < 100.0, "{search}\n{comparison}");
        assert!(
            (100.0 * reached - searched).abs() < 15.0,
            "{search}\n{comparison}"
        );
        assert!(node["median"].is_f64(), "{comparison}");
    }
}

/// Returns the words of the table's row for `setting`.
fn row<'a>(out: &'a str, setting: &str) -> Vec<&'a str> {
    let line = out.lines().find(|line| line.starts_with(setting));
    line.expect(out).split_whitespace().collect()
}

#[test]
#[ignore = "slow"]
fn rate_and_wait_decide_about_a_program_with_a_timer() {
    let project = Project::new();
    project.write("ticker.py", include_str!("../nodes/ticker.py"));
    let search = |options: &str| {
        let line = format!(
            "lab threshold --bin python3 --vary ms=100..101 --node-count 2 --target 0.1% --trials 100 {options} -- ticker.py {{ms}}"
        );
        project.run(&line).stdout
    };

    // Each of the two nodes sends ten values per second, and never falls silent.
    let hurried = search("--recovery 2");
    assert!(unwrapped(&hurried).contains("within 2 s"), "{hurried}");
    assert!(
        hurried.contains("* Values were still spreading"),
        "{hurried}"
    );
    for options in ["--recovery 7", "--recovery 2 --rate 10"] {
        let out = search(options);
        assert_eq!(row(&out, "ms=100")[1..3], ["100%", "–"], "{out}");
    }
}

#[test]
#[ignore = "slow"]
fn interrupted_search_keeps_the_rows_that_it_has_announced() {
    let project = Project::new();
    project.write("share.py", include_str!("../nodes/share.py"));
    let line =
        "lab threshold --bin python3 --vary p=0..1 --node-count 2 --trials 1000000 -- share.py {p}";
    let mut child = program()
        .args(split_words(line))
        .current_dir(project.path(""))
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut progress = BufReader::new(child.stderr.take().unwrap()).lines();
    assert!(progress.any(|line| line.unwrap().starts_with("p=0.00")));

    let results = result_directories(&project.path("")).remove(0);
    let csv = std::fs::read_to_string(results.join("settings.csv")).unwrap();
    assert!(csv.contains("p=0.00"), "{csv}");

    kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    let output = child.wait_with_output().unwrap();
    let out = text(&output.stdout);
    assert_eq!(output.status.code(), Some(130), "{out}");
    assert!(
        answers(&out).starts_with("The search did not finish."),
        "{out}"
    );
    assert_eq!(row(&out, "p=0.00")[1], "0%");
    let page = std::fs::read_to_string(results.join("report.html")).unwrap();
    assert!(page.contains("The search did not finish."));
    assert!(
        !page.contains("enough for") && !out.contains("enough for"),
        "{out}"
    );
}

#[test]
#[ignore = "slow"]
fn second_search_keeps_the_first() {
    let project = Project::new();
    let line = "lab threshold --bin ./node --vary k=1..2 --node-count 2 --target 50% --trials 100 --env K={k}";
    let tables = [("flood", 1), ("broken-never-gossip", 2)].map(|(node, number)| {
        project.write_node("node", node);
        let search = project.run(line);
        let directory = format!("store/lab/threshold-node-k-{number}");
        assert!(search.stdout.contains(&directory), "{search}");
        project.read(&format!("{directory}/settings.csv"))
    });

    assert_ne!(tables[0], tables[1]);
    assert_eq!(
        project.read("store/lab/threshold-node-k-1/settings.csv"),
        tables[0]
    );
}

#[test]
#[ignore = "slow"]
fn values_that_a_program_refuses_do_not_reach_all_nodes() {
    let project = Project::new();
    project.write("picky.py", include_str!("../nodes/picky.py"));
    let search = project.run(
        "lab threshold --bin python3 --vary k=1..2 --node-count 2 --target 80% -- picky.py {k}",
    );

    assert!(search.stdout.contains("no tested setting of k"), "{search}");
}

#[test]
#[ignore = "slow"]
fn program_that_crashes_ends_the_search() {
    let project = Project::new();
    project.write_script("node", "echo \"fanout $FANOUT\" >&2; exit 3");
    let search =
        project.run("lab threshold --bin ./node --vary k=4..9 --node-count 2 --env FANOUT={k}");

    assert_ne!(search.status, 0, "{search}");
    assert!(search.stderr.contains("ended at k=4"), "{search}");
    assert!(search.stdout.contains("fanout 4"), "{search}");
    assert!(result_directories(project.root()).is_empty());
}

#[test]
#[ignore = "slow"]
fn strategy_for_which_more_is_worse_gets_an_upper_limit() {
    let search = Project::new()
        .run("lab threshold --builtin rumor --vary limit=1..6 --node-count 25 --target 96%");

    let out = search.stdout.replace('\n', " ");
    assert!(
        out.contains("limit=1 is enough") && out.contains("limit=2 is not"),
        "{search}"
    );
    assert!(
        out.contains("up to 1") && !out.contains("smallest"),
        "{search}"
    );
}

#[test]
#[ignore = "slow"]
fn unconfirmed_fall_is_not_reported_as_a_minimum() {
    let search = Project::new()
        .run("lab threshold --builtin rumor --vary limit=1..6 --node-count 25 --target 95% --trials 1000");

    assert!(search.stdout.contains("limit=1 is enough"), "{search}");
    assert!(!search.stdout.contains("smallest"), "{search}");
}

#[test]
#[ignore = "slow"]
fn each_listed_loss_has_its_own_threshold() {
    let project = Project::new();
    let line = "lab threshold --builtin sample --vary fanout --node-count 25 --target 99% --loss";
    let search = project.run(&format!("{line} 0%,30%"));
    assert_eq!(search.status, 0, "{search}");
    // These are the thresholds of the theory.
    for cells in [["0%", "7"], ["30%", "10"]] {
        let has_cells = |row: &str| {
            cells
                .iter()
                .all(|cell| row.split(' ').any(|word| word == *cell))
        };
        assert!(search.stdout.lines().any(has_cells), "{search}");
    }

    assert_eq!(project.run(&format!("{line} 0,5%")).status, 254);
}
