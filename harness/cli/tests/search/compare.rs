//! End-to-end tests of `swelkie compare`.

use std::path::Path;
use std::process::Output;

use serde_json::Value;

use crate::common::project::Project;
use crate::common::{nodes_directory, program, quote, quoted_node, redact, split_words, text};

fn compare(directory: &Path, line: &str) -> Output {
    let mut command = program();
    command
        .arg("compare")
        .args(shlex::split(line).expect("unbalanced quotes"));
    command.current_dir(directory);
    command.output().expect("failed to start swelkie")
}

const SHORT: &str = "--node-count 5 --time-limit 2 --recovery 2 --rate 20 --seed 7 --test-count 1";

#[test]
fn builtins_and_programs_are_ranked_together() {
    let directory = tempfile::tempdir().unwrap();
    let program = nodes_directory().join("gossip.py");
    let line = format!(
        "--builtin flood --builtin flood-retry --bin {} --json --sort median --csv board.csv {SHORT}",
        quote(&program)
    );
    let output = compare(directory.path(), &line);
    let out = text(&output.stdout);
    let err = text(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{out}{err}");
    let json: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(json["seed"], 7);
    let rows = json["nodes"].as_array().unwrap();
    let number = |row: &Value, name: &str| row[name].as_f64().expect(name);
    for row in rows {
        let live = row["node"].as_str().unwrap().ends_with("/gossip.py");
        assert_eq!(row["mode"], if live { "live" } else { "sim" }, "{row}");
        assert_eq!(row["validity"], "valid");
        assert!(
            number(row, "msgs") > 1.0 && number(row, "max") > 0.0,
            "{row}"
        );
    }
    let medians = rows.iter().map(|row| number(row, "median"));
    assert!(rows.len() == 3 && medians.is_sorted(), "{out}");
    let csv = std::fs::read_to_string(directory.path().join("board.csv")).unwrap();
    assert_eq!(csv.lines().count(), 4);
    assert!(csv.starts_with("node,mode,validity,runs,failed,msgs,msgs_low,msgs_high,median,"));
}

#[test]
fn lossy_strategy_ranks_last_and_is_reproducible() {
    let directory = tempfile::tempdir().unwrap();
    let line = format!(
        "--builtin broken-never-gossip --builtin flood {}",
        SHORT.replace("--test-count 1", "")
    );
    let output = compare(directory.path(), &line);
    let out = text(&output.stdout);
    assert_eq!(
        output.status.code(),
        Some(1),
        "{out}{}",
        text(&output.stderr)
    );
    insta::assert_snapshot!(redact(&out));

    let show = out.lines().find_map(|line| line.strip_prefix("details"));
    let words = shlex::split(show.expect(&out)).unwrap();
    let shown = program()
        .args(&words[1..])
        .current_dir(directory.path())
        .output();
    let shown = text(&shown.unwrap().stdout);
    assert!(shown.starts_with("INVALID: lost"), "{shown}");
}

#[test]
#[ignore = "slow"]
fn conclusion_states_what_each_contender_achieved() {
    let directory = tempfile::tempdir().unwrap();
    let mut conclusions = String::new();
    for nodes in [
        "--builtin flood",
        "--builtin broken-never-gossip",
        "--builtin flood --builtin hub",
        "--builtin flood --builtin hub --builtin broken-never-gossip --sort bytes",
        "--builtin flood --builtin flood-retry --node-count 1",
        "--builtin flood --builtin hub --stress-count 3",
        "--builtin hop-limit:hops=1 --builtin broken-never-gossip",
        "--builtin hop-limit:hops=6 --builtin broken-never-gossip --stress-count 5",
        "--builtin flood --builtin hub --topology total --node-count 5",
        "--builtin hop-limit:hops=7 --builtin flood",
        "--builtin unique-ids -w unique-ids",
    ] {
        let runs = if nodes.contains("--stress-count") {
            "--keep none --no-report"
        } else {
            "--test-count 1 --no-store"
        };
        let line = format!("{nodes} {runs} --time-limit 1 --rate 20 --seed 7");
        let out = text(&compare(directory.path(), &line).stdout);
        let (conclusion, _) = out.split_once("\n\n").expect(&out);
        conclusions += &format!("$ compare {nodes}\n{conclusion}\n\n");
    }
    insta::assert_snapshot!(conclusions);
}

#[test]
#[ignore = "slow"]
fn tolerance_is_claimed_only_for_default_parameters() {
    let directory = tempfile::tempdir().unwrap();
    let line = "--all --builtin shared-with:on=send --builtin shared-with:on=ack --node-count 3 \
                --time-limit 1 --stress-count 1 --no-store --seed 1";
    let out = text(&compare(directory.path(), line).stdout);
    for (name, label) in [
        ("shared-with:on=send ", " ? "),
        ("shared-with:on=ack ", "loss and kills"),
    ] {
        assert!(
            out.lines()
                .any(|row| row.starts_with(name) && row.contains(label)),
            "{out}"
        );
    }
}

/// Returns the answer of a comparison on a complete graph of 5 nodes, and the number of rings in each chart.
fn answer_and_rings(options: &str) -> (String, Vec<usize>) {
    let project = Project::new();
    let comparison = project.run(&format!(
        "compare {options} --node-count 5 --topology total --time-limit 2 --recovery 1 --seed 1 --keep none"
    ));
    let (answer, _) = comparison.stdout.split_once("\n\n").unwrap();
    let page = project.read(comparison.fact("report"));
    let charts = page.split("<figure>").skip(1);
    let rings = charts.map(|chart| chart.matches(r#" r="15""#).count());
    (answer.replace("\n  ", " "), rings.collect())
}

#[test]
#[ignore = "slow"]
fn tie_of_some_contenders_is_told_apart_from_a_tie_of_all() {
    let (answer, _) = answer_and_rings(
        "--builtin flood --builtin hop-limit:hops=9 --builtin sample:probability=1,back=yes",
    );
    let expected = "The runs do not show which of flood and hop-limit:hops=9 is best by messages. \
                    The runs do not show which of flood, hop-limit:hops=9 and sample";
    assert!(answer.starts_with(expected), "{answer}");
}

#[test]
fn contenders_that_lose_equally_many_values_are_ranked() {
    // Both lose about a fifth of the values, because of messages that the network drops.
    let (answer, _) = answer_and_rings(
        "--builtin flood --builtin sample:probability=1,back=yes --loss 50% --rate 30",
    );
    assert!(
        answer.contains("flood sent the fewest messages"),
        "{answer}"
    );
}

#[test]
fn less_reliable_contender_beats_nobody_in_the_text_or_in_the_charts() {
    // `flood` beats `flood-retry`, which also sends acknowledgments. The cheapest loses most values.
    let (answer, rings) = answer_and_rings(
        "--builtin flood --builtin flood-retry --builtin sample:probability=0.3 --rate 30",
    );
    assert!(answer.starts_with("The choice is flood."), "{answer}");
    assert!(
        answer.contains(" per value), but lost more values (")
            && answer.ends_with("% reached all nodes)."),
        "{answer}"
    );
    assert_eq!(rings, [1, 1]);
}

#[test]
fn pages_show_the_network_that_the_runs_had() {
    let project = Project::new();
    project.write("net.toml", "[network]\nloss = '5%'\nlatency = '7ms'");
    for command in [
        "test -w broadcast --sim",
        "compare --builtin hub --test-count 1",
    ] {
        for (schedule, expected) in [
            ("", "loss 20% between"),
            ("--faults net.toml", "loss 5% between"),
        ] {
            let finished = project.run(&format!(
                "{command} --builtin flood --node-count 3 --time-limit 1 --seed 1 --loss 20% {schedule}"
            ));
            let page = project.read(finished.fact("report"));
            assert!(page.contains(expected), "{finished}");
            let has_latency = page.contains("7ms latency") || page.contains("latency 7ms");
            assert_eq!(has_latency, !schedule.is_empty(), "{finished}");
        }
    }
}

#[test]
fn loss_option_drops_messages_and_is_reproduced() {
    let project = Project::new();
    let line = "test -w broadcast --sim --time-limit 3 --rate 20 --seed 1 --loss 50% --builtin";
    assert_eq!(project.run(&format!("{line} flood-retry")).status, 0);

    let lossy = project.run(&format!("{line} flood"));
    assert_eq!(lossy.status, 1, "{lossy}");
    assert!(lossy.fact("reproduce").contains("--loss 50%"), "{lossy}");

    // The stored schedule has the loss too, and the two must not add up.
    let again = project.run(&format!("{line} flood --faults store/latest/faults.toml"));
    assert_eq!(again.stdout.lines().next(), lossy.stdout.lines().next());
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn crashed_contender_is_shown_with_its_signal_or_status() {
    let project = Project::new();
    project.write_script("segfault", "kill -SEGV $$");
    project.write_script("quitter", "exit 3");
    let comparison = project.run(&format!(
        "compare --sim --bin ./segfault --bin ./quitter {SHORT}"
    ));

    for text in [
        comparison.to_string(),
        project.read(comparison.fact("report")),
    ] {
        assert!(
            text.contains("SIGSEGV") && text.contains("status 3"),
            "{text}"
        );
        assert!(!text.contains("--env"), "{text}");
    }
}

#[test]
#[ignore = "slow"]
fn program_that_leaves_the_topology_is_marked_like_a_builtin() {
    let project = Project::new();
    project.write_node("central", "hub");
    project.write_node("local", "flood");
    let line = "compare --sim --bin ./central --bin ./local --node-count 4 --time-limit 1 --rate 10 \
                --recovery 1 --seed 1 --stress-count 1 --no-store";

    let on_grid = project.run(line);
    let is_marked = |name: &str| {
        on_grid
            .stdout
            .contains(&format!("{name} (ignores topology)"))
    };
    assert!(is_marked("./central") && !is_marked("./local"), "{on_grid}");
    assert!(on_grid.stdout.contains("--topology total"), "{on_grid}");

    let on_equal_terms = project.run(&format!("{line} --topology total"));
    for text in ["ignores topology", "--topology total"] {
        assert!(!on_equal_terms.stdout.contains(text), "{on_equal_terms}");
    }
}

#[test]
fn crash_is_a_failure_but_a_lost_value_is_not() {
    let project = Project::new();
    let line = format!("compare --builtin broken-never-gossip {SHORT}");
    let lossy = project.run(&line);
    assert_eq!(lossy.status, 1, "{lossy}");
    assert!(
        !lossy.to_string().to_lowercase().contains("fail"),
        "{lossy}"
    );

    let crashed = project.run(&format!("{line} --contender 'dead=sh -c \"exit 3\"'"));
    assert!(
        crashed.fact("FAILED").starts_with("dead, seed 7: crashed"),
        "{crashed}"
    );
    let page = project.read(crashed.fact("report"));
    assert!(page.contains("<title>Failed: "), "{page}");
}

#[test]
fn node_that_refuses_values_is_not_the_cheapest() {
    let project = Project::new();
    project.write("picky.py", include_str!("../nodes/picky.py"));
    let comparison = project.run(
        "compare --contender 'picky=python3 picky.py' --builtin flood --node-count 2 --latency 0 \
         --time-limit 1 --recovery 1 --rate 50 --seed 1 --no-store",
    );

    assert!(
        comparison.stdout.contains("picky (live)  refused values"),
        "{comparison}"
    );
    assert!(!comparison.stdout.contains("fewest"), "{comparison}");
}

#[test]
#[ignore = "slow"]
fn store_that_refuses_requests_or_serves_few_does_not_win() {
    let project = Project::new();
    project.write_script("node", "exec python3 \"${0%/*}/grudging.py\" \"$@\"");
    project.write("grudging.py", include_str!("../nodes/grudging.py"));
    for (name, arguments) in [("refusing", "5 0"), ("slow", "1 0.2")] {
        let comparison = project.run(&format!(
            "compare --sim -w lin-kv --contender 'good=./node 1 0' \
             --contender '{name}=./node {arguments}' --node-count 2 --concurrency 4 --latency 5 \
             --time-limit 3 --seed 1 --test-count 1"
        ));

        assert!(
            comparison.stdout.starts_with("The choice is good."),
            "{comparison}"
        );
        assert!(
            comparison.fact(name).starts_with("served less"),
            "{comparison}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn saving_that_comes_from_a_few_refusals_names_no_winner() {
    let project = Project::new();
    project.write_script("node", "exec python3 \"${0%/*}/grudging.py\" \"$@\"");
    project.write("grudging.py", include_str!("../nodes/grudging.py"));
    let comparison = project.run(
        "compare --sim -w lin-kv --contender 'good=./node 1 0' --contender 'picky=./node -25 0' \
         --node-count 2 --latency 5 --time-limit 5 --rate 60 --seed 1 --no-store",
    );
    assert_eq!(comparison.status, 0, "{comparison}");
    for claim in ["fewest", "The choice is"] {
        assert!(!comparison.stdout.contains(claim), "{comparison}");
    }
}

#[test]
fn contender_that_may_only_have_been_lucky_is_not_the_choice() {
    // The cheaper contender loses 3% of the values, which is too few to be less reliable.
    let line = "compare --builtin sample:fanout=3 --builtin flood --topology total --node-count 6 \
                --time-limit 1 --rate 40 --seed 3 --no-store";
    for limit in ["", "--assert net.servers.msgs-per-op<100"] {
        let run = Project::new().run(&format!("{line} {limit}"));
        let expected = "No contender is recommended, because sample:fanout=3 lost so few values \
                        that it may be chance.\nflood reached all nodes";
        assert!(run.stdout.starts_with(expected), "{run}");
        assert!(run.stdout.contains("pass --stress-count 12"), "{run}");
        assert!(run.stdout.contains("but lost more values (97"), "{run}");
    }
}

#[test]
fn shard_leaves_the_answer_to_the_merge() {
    let project = Project::new();
    let line = "compare --builtin flood --builtin flood-retry --node-count 3 --time-limit 1 \
                --test-count 4 --seed 1";
    let shard = project.run(&format!("{line} --shard 1/2"));
    assert!(
        shard.stdout.starts_with("This is only one shard"),
        "{shard}"
    );
    assert!(!shard.stdout.contains("beaten"), "{shard}");
    for partial in [shard, project.run("merge")] {
        for claim in ["The choice is", "winner"] {
            assert!(!partial.stdout.contains(claim), "{partial}");
        }
    }

    project.run(&format!("{line} --shard 2/2"));
    let merged = project.run("merge");
    assert!(
        merged.stdout.starts_with("The choice is flood."),
        "{merged}"
    );
}

#[test]
fn cheapest_contender_within_the_limits_wins() {
    let project = Project::new();
    let run = |limit: &str| {
        project.run(&format!(
            "compare --builtin hub:down=20ms --builtin hub:down=200ms --builtin hub:down=900ms \
             --builtin broken-never-gossip --node-count 5 --topology total --time-limit 2 \
             --recovery 2 --seed 1 --keep none --assert '{limit}'"
        ))
    };

    let comparison = run("broadcast.propagation.time-to-all.max < 600ms");
    assert_eq!(comparison.status, 1, "{comparison}");
    assert!(!comparison.to_string().contains("FAILED"), "{comparison}");
    let (answer, rest) = comparison.stdout.split_once("\n\n").unwrap();
    let (table, _) = rest.split_once("\n\n").unwrap();
    insta::assert_snapshot!(format!("{answer}\n\n{table}"));
    let page = project.read(comparison.fact("report"));
    assert!(page.contains("hub:down=900ms (missed limit)"), "{page}");
    assert!(!page.contains("Failed"), "{page}");

    // Only the contender that delivers nothing is this cheap.
    let comparison = run("net.servers.msgs-per-op < 0.01");
    let expected = "None of the most reliable contenders met the limits.";
    assert!(comparison.stdout.starts_with(expected), "{comparison}");
    assert!(
        project
            .read(comparison.fact("report"))
            .contains("<title>Failed: ")
    );
    // The figure of the limit has no second column.
    assert!(!comparison.stdout.contains("per op "), "{comparison}");
}

#[test]
fn job_summary_has_the_conclusion_and_the_table() {
    let project = Project::new();
    let line = format!("compare --builtin flood --builtin hub --ci github --no-store {SHORT}");
    let output = program()
        .args(split_words(&line))
        .args(["--contender", "a|<b>=false"])
        .env("GITHUB_STEP_SUMMARY", project.path("summary.md"))
        .current_dir(project.root())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", text(&output.stderr));

    let summary = project.read("summary.md");
    let mut rest = summary.as_str();
    for part in [
        "reached all nodes with every value",
        "\n| contender | result | ok ops | median time to reply | values that reached all |",
        "\n| flood | passed | ",
        "\n| a&#124;&#60;b&#62; &#40;live&#41; | failed |",
        "| test | run | verdict |",
    ] {
        (_, rest) = rest.split_once(part).expect(&summary);
    }
}

#[test]
fn every_workload_shows_successful_operations_and_their_latency() {
    let project = Project::new();
    for nodes in [
        "-w lin-kv --builtin lin-kv-proxy",
        "-w broadcast --builtin flood",
    ] {
        let options = format!(
            "{nodes} --sim --node-count 3 --time-limit 2 --rate 100 --latency 5 \
             --client-latency 2 --recovery-fixed --run-to-end --seed 1"
        );
        let test = project.run(&format!("test {options} --json")).json();
        // These nodes serve every request, although many a `cas` is rightly answered with an error.
        let ok = test["metrics"]["ops.count"].as_f64().unwrap();
        let latency = test["metrics"]["ops.latency.p50"].as_f64().unwrap();
        assert!(ok > 0.0 && latency >= 4.0, "{test}");

        let line = format!("compare {options} --test-count 1");
        let row = &project.run(&format!("{line} --json")).json()["nodes"][0];
        assert_eq!([&row["ok_ops"], &row["op_latency"]], [ok, latency]);

        let comparison = project.run(&line);
        let table = comparison.stdout.split("\n\n").nth(1).unwrap();
        let lines: Vec<Vec<&str>> = table
            .lines()
            .map(|line| line.split_whitespace().collect())
            .collect();
        assert!(lines[0][0] == "ok" && table.contains("reply"), "{table}");
        assert_eq!(lines[2][2], ok.to_string(), "{table}");
        assert!(table.contains(&format!(" {latency} ms")), "{table}");
    }
}

#[test]
fn frequent_recovery_replaces_the_fixed_one() {
    let run = Project::new().run(
        "compare --builtin flood --node-count 3 --time-limit 1 --no-store --recovery-frequent \
         --assert time.first-success<1s",
    );
    assert_eq!(run.status, 0, "{run}");
    assert!(!run.stderr.contains("no effect"), "{run}");
}

#[test]
fn page_begins_with_the_conclusion_and_charts_that_name_the_nodes() {
    let directory = tempfile::tempdir().unwrap();
    let line = format!("--builtin sample:fanout=1,among=others --builtin flood {SHORT}");
    let out = text(&compare(directory.path(), &line).stdout);
    let path = out.lines().find_map(|line| line.strip_prefix("report"));
    let page = std::fs::read_to_string(directory.path().join(path.expect(&out).trim())).unwrap();

    let (_, mut rest) = page.split_once("<h1>").unwrap();
    assert!(
        !rest.contains("Failed") && !rest.contains("FAILED"),
        "{rest}"
    );
    for part in [
        out.lines().next().unwrap(),
        "5 nodes, grid topology, 100ms latency",
        "% of values that reached all nodes",
        "\nflood\n</text>",
        ">flood</text>",
        ">sample:fanout=1,among=others (ignores</text>",
        "median time to all nodes in ms",
        "<table ",
        "report.html\">sample:<wbr>fanout=1,<wbr>among=others</a>",
    ] {
        (_, rest) = rest.split_once(part).expect(part);
    }
}

#[test]
fn long_name_is_wrapped_and_displaces_no_column_that_the_table_is_sorted_by() {
    let directory = tempfile::tempdir().unwrap();
    let long = "sample:back=no,probability=0.2930000000001,among=others";
    for (sort, has_bytes) in [("msgs", false), ("bytes", true)] {
        let line = format!("--builtin {long} --builtin flood --sort {sort} {SHORT}");
        let out = text(&compare(directory.path(), &line).stdout);
        let table = out.split("\n\n").nth(1).expect(&out);
        assert!(
            table.lines().all(|line| line.chars().count() <= 100),
            "{out}"
        );
        let titles: String = table.lines().take(2).collect();
        assert_eq!(titles.contains("bytes"), has_bytes, "{out}");
        assert!(
            titles.contains("per value") && titles.contains("median"),
            "{out}"
        );
    }
}

#[test]
fn latency_of_a_lossy_node_is_that_of_the_values_that_arrived() {
    let directory = tempfile::tempdir().unwrap();
    // Only the values of the middle three nodes reach both ends.
    let line = "--builtin hop-limit:hops=3 --topology line --node-count 5 --time-limit 2 \
                --recovery 2 --seed 1 --stress-count 1 --no-store --json";
    let output = compare(directory.path(), line);
    let json: Value = serde_json::from_slice(&output.stdout).unwrap();
    let number = |name: &str| json["nodes"][0][name].as_f64().expect(name);
    assert_eq!(output.status.code(), Some(1));
    assert!(number("median") > 0.0 && number("max") <= 300.0, "{json}");
}

#[test]
fn sample_follows_the_default_topology() {
    let directory = tempfile::tempdir().unwrap();
    let line = format!("--builtin sample:fanout=4 --no-store {SHORT}");
    let [default, named] = ["", "--topology grid"]
        .map(|flag| text(&compare(directory.path(), &format!("{line} {flag}")).stdout));
    assert!(default.contains("grid topology"), "{default}");
    assert!(
        default.starts_with("sample:fanout=4,among=neighbors "),
        "{default}"
    );
    assert!(default.contains("`fanout` has no effect"), "{default}");
    assert_eq!(default, named);
}

#[test]
fn each_priority_has_a_latency_with_a_unit() {
    let directory = tempfile::tempdir().unwrap();
    let run = |line: &str| {
        let mut command = program();
        command
            .args(split_words(line))
            .current_dir(directory.path());
        text(&command.output().unwrap().stdout)
    };

    let options = format!("--builtin leader --priorities urgent,bulk {SHORT}");
    let test = run(&format!("test -w broadcast --sim --latency 100 {options}"));
    for out in [test, run("show")] {
        let bulk = out.lines().find(|line| line.starts_with("bulk"));
        assert!(bulk.expect(&out).contains("s (max)"), "{out}");
    }

    // Reads measure a latency only if they are frequent, and if the load lasts much longer.
    let out = run(
        "compare --builtin leader --priorities urgent,bulk --node-count 5 --time-limit 3 --recovery 1 --seed 7 --test-count 1 --no-store",
    );
    let row = out.lines().rfind(|line| line.starts_with("leader"));
    assert!(out.contains("urgent") && !out.contains("normal"), "{out}");
    assert_eq!(row.expect(&out).matches(" ms").count(), 3, "{out}");
}

#[test]
fn latency_of_a_priority_is_no_shorter_than_a_link() {
    let project = Project::new();
    for seed in 1..=3 {
        let test = project.run(&format!(
            "test -w broadcast --builtin leader --sim --node-count 6 --latency 50 --time-limit 3 \
             --rate 30 --priorities urgent,bulk --sensitivities team,everyone --seed {seed}"
        ));
        assert!(!test.stdout.contains("stable after"), "{test}");
        assert!(test.fact("propagation").contains("(median)"), "{test}");
        let (median, _) = test.fact("urgent").split_once(" ms (median)").unwrap();
        assert!(median.parse::<f64>().unwrap() >= 50.0, "{test}");
    }
}

#[test]
#[ignore = "slow"]
fn quiet_output_includes_the_seed() {
    let directory = tempfile::tempdir().unwrap();
    let line =
        "--builtin flood --builtin flood-retry --time-limit 2 --stress-count 1 --no-store -q";
    let output = compare(directory.path(), line);
    let out = text(&output.stdout);
    assert_eq!(text(&output.stderr), "");
    let seed = out.lines().find_map(|line| line.strip_prefix("seed"));
    let seed = seed.expect(&out).trim();
    let rerun = compare(directory.path(), &format!("{line} --seed {seed}"));
    assert_eq!(text(&rerun.stdout), out);
}

#[test]
fn name_with_a_space_is_told_apart_from_a_missing_program() {
    let project = Project::new();
    for (contender, is_about_name) in [("my node=./node", true), ("./missing k=1", false)] {
        let refusal = project.run(&format!("compare --contender '{contender}'"));
        assert_eq!(refusal.status, 254, "{refusal}");
        let names_spaces = refusal.stderr.contains("a name cannot contain spaces");
        assert_eq!(names_spaces, is_about_name, "{refusal}");
    }
}

#[test]
fn all_strategies_run_the_scoreboard_workload() {
    let directory = tempfile::tempdir().unwrap();
    let output = compare(directory.path(), "--all --dry-run --seed 1");
    let out = text(&output.stdout);
    assert_eq!(
        output.status.code(),
        Some(0),
        "{out}{}",
        text(&output.stderr)
    );
    let strategies = program().args(["list", "strategies"]).output().unwrap();
    let strategies = text(&strategies.stdout);
    let names = strategies.lines().filter_map(|line| line.split_once("  ["));
    let mut names: Vec<&str> = names.map(|(name, _)| name).collect();
    assert!(names.len() > 20, "{strategies}");
    assert!(!out.contains("flood-forever"), "{out}");
    names.retain(|&name| name != "flood-forever");
    for name in &names {
        assert!(
            out.contains(&format!(": --builtin {name}")),
            "{name}\n{out}"
        );
    }
    assert_eq!(
        out.matches("--time-limit 20s --rate 100").count(),
        1,
        "{out}"
    );
    let runs = format!("{} runs, with seeds 1…3\n", 3 * names.len());
    assert!(out.contains(&runs), "{out}");
}

#[test]
fn survey_lowers_only_a_fanout_that_would_pick_all_peers() {
    for (options, nodes) in [
        (
            "",
            [
                "sample:fanout=2,among=neighbors",
                "sample-rounds:fanout=2,among=neighbors",
            ],
        ),
        ("--topology total", ["sample", "sample-rounds"]),
        (
            "--topology total --node-count 3",
            ["sample:fanout=1", "shared-with"],
        ),
        (
            "--builtin sample:fanout=2",
            ["sample:among=neighbors", "sample:fanout=2,among=neighbors"],
        ),
    ] {
        let plan = Project::new().run(&format!("compare --all --dry-run {options}"));
        for node in nodes {
            let line = format!(": --builtin {node} ");
            assert!(
                plan.stdout.replace('\n', " ").contains(&line),
                "{node}: {plan}"
            );
        }
    }
}

#[test]
#[ignore = "slow"]
fn all_strategies_are_sorted_by_fault_tolerance() {
    let directory = tempfile::tempdir().unwrap();
    let line =
        "--all -q --node-count 5 --time-limit 3 --recovery 2 --rate 50 --seed 7 --stress-count 1";
    let output = compare(directory.path(), line);
    let out = text(&output.stdout);
    let rows: Vec<&str> = out
        .lines()
        .skip_while(|line| !line.starts_with("contender "))
        .take_while(|line| !line.starts_with('('))
        // An indented line continues a long name.
        .filter(|line| !line.starts_with(' '))
        .collect();
    assert!(rows[0].contains("good for"), "{out}");

    // The advice is that of the guide, and each alternative tolerates the same faults.
    let (answer, _) = out.split_once("\n\n").expect(&out);
    assert!(
        answer.starts_with("Start with flood-retry, because"),
        "{out}"
    );
    assert!(answer.contains(", try "), "{out}");
    for advice in answer.split(", try ").skip(1) {
        let name = advice.split(',').next();
        let row = rows.iter().find(|row| row.split(' ').next() == name);
        assert!(row.expect(&out).contains("  loss and kills"), "{out}");
    }
    assert!(rows.iter().all(|row| row.chars().count() <= 100), "{out}");
    let tolerance_rank = |row: &&str| {
        let labels = [
            "loss and kills",
            "kills",
            "loss",
            "no faults",
            "may miss nodes",
        ];
        labels
            .iter()
            .position(|label| row.contains(&format!("  {label}  ")))
    };

    let order: Vec<Option<usize>> = rows[1..].iter().map(tolerance_rank).collect();
    assert!(
        order.len() > 20 && order.iter().all(Option::is_some),
        "{out}"
    );
    assert!(order.is_sorted(), "not sorted by fault tolerance: {out}");
    assert_eq!(output.status.code(), Some(0), "{out}");
}

#[test]
fn usage_errors_are_reported_before_running() {
    let directory = tempfile::tempdir().unwrap();
    let mut errors = String::new();
    for line in [
        "--builtin leader --builtin leader:team=5 --sensitivities team",
        "",
        "--builtin flod",
        "--contender 'a=./x 1' --contender 'a=./x 2'",
        "--builtin flood --builtin flood",
        "--builtin sample --builtin sample:among=neighbors --topology grid",
        "--contender a=",
        "--contender 'a=/missing/node 1'",
        "--bin ./x",
        "--bin true --bin n2,n3=true",
        "--bin mine=true",
        "--builtin flood --env A=b",
        "--builtin flood --sort speed",
        "--builtin shared-file --sim",
        "--builtin flood --csv /nowhere/x",
        "--builtin flood --rate max",
    ] {
        let output = compare(directory.path(), line);
        let err = text(&output.stderr);
        assert_eq!(output.status.code(), Some(254), "{line}: {err}");
        errors += &format!("$ compare {line}\n{err}\n");
    }
    insta::assert_snapshot!(redact(&errors));
    let entries = std::fs::read_dir(directory.path()).unwrap();
    assert_eq!(entries.count(), 0, "files were left behind");
}

#[test]
fn contenders_have_their_own_names_and_arguments() {
    let directory = tempfile::tempdir().unwrap();
    let line = r#"--contender 'own=sh -c "exit $0" 3' --contender 'sh -c "x=$0; exit $x"' --node-count 1 -- 4"#;
    let output = compare(directory.path(), &format!("--json {line}"));
    let json: Value = serde_json::from_slice(&output.stdout).unwrap();
    for (name, status) in [("own", 3), (r#"sh -c "x=$0; exit $x""#, 4)] {
        let mut tests = json["tests"].as_array().unwrap().iter();
        let test = tests.find(|test| test["name"] == name).expect(name);
        let run = test["runs"][0]["run"]["directory"].as_str().unwrap();
        let results = std::fs::read_to_string(directory.path().join(run).join("results.json"));
        assert!(
            results
                .unwrap()
                .contains(&format!("exited with status {status}"))
        );
    }
}

#[test]
#[ignore = "slow"]
fn script_agrees_with_the_strategy_that_it_imitates_in_simulation() {
    let directory = tempfile::tempdir().unwrap();
    let script = include_str!("../nodes/share.py");
    std::fs::write(directory.path().join("share.py"), script).unwrap();

    let line = "--contender 'python3 share.py 0.63' --builtin sample:probability=0.63,among=neighbors \
                --sim --node-count 4 --time-limit 6 --stress-count 3 --seed 1 --no-report --json";
    let json: Value = serde_json::from_slice(&compare(directory.path(), line).stdout).unwrap();
    let [first, second] = [0, 1].map(|row| json["nodes"][row]["reached_all"].as_f64().unwrap());
    assert!(first < 0.9 && (first - second).abs() < 0.1, "{json}");
}

#[test]
#[ignore = "slow"]
fn fraction_that_reached_all_nodes_agrees_with_theory() {
    let directory = tempfile::tempdir().unwrap();
    let line = "--builtin sample:fanout=3 --builtin flood --node-count 5 --topology total \
                --time-limit 10 --stress-count 3 --seed 1 --json";
    let json: Value = serde_json::from_slice(&compare(directory.path(), line).stdout).unwrap();
    let share = |row: usize| json["nodes"][row]["reached_all"].as_f64().unwrap();

    assert_eq!(share(0), 1.0, "{json}");
    // A node is missed only if each of the four others leaves it out.
    assert!((share(1) - 63.0 / 64.0).abs() < 0.01, "{json}");
}

#[test]
fn latency_that_reads_cannot_measure_is_that_of_the_messages() {
    let directory = tempfile::tempdir().unwrap();
    let median = |options: &str| {
        let line = format!(
            "--builtin flood --node-count 2 --seed 1 --stress-count 1 --no-report --json {options}"
        );
        let json: Value = serde_json::from_slice(&compare(directory.path(), &line).stdout).unwrap();
        json["nodes"][0]["median"].as_f64()
    };
    for (options, latency) in [
        ("--rate 1", 100.0),
        ("--time-limit 3 --rate 40", 100.0),
        ("--time-limit 1 --rate 40 --latency 3000", 3000.0),
    ] {
        assert_eq!(median(options), Some(latency), "{options}");
        assert_eq!(
            median(&format!("{options} --no-messages")),
            None,
            "{options}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn latency_that_neither_messages_nor_reads_show_needs_a_higher_rate() {
    let project = Project::new();
    project.write_node("files", "shared-file");
    let output = project.run(
        "compare --sim --builtin flood --bin ./files --node-count 3 --rate 1 --seed 1 \
         --stress-count 1 --no-report",
    );
    assert!(
        output.stdout.contains("no exact latencies for ./files")
            && output.stdout.contains("raise --rate"),
        "{output}"
    );
}

#[test]
fn live_contenders_run_once() {
    let directory = tempfile::tempdir().unwrap();
    let out = text(
        &compare(
            directory.path(),
            "--builtin flood --live --dry-run --seed 1",
        )
        .stdout,
    );
    assert!(out.contains("seeds 1\n"), "{out}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn refused_value_is_lost_unless_the_network_excuses_it() {
    let project = Project::new();
    let node = quoted_node("picky.py");
    project.write_script("picky", &format!("exec python3 {node}"));
    let line = "compare --sim --bin ./picky --node-count 2 --rate 40 --time-limit 2 --seed 1 \
                --test-count 1 --no-store";

    let run = project.run(&format!("{line} --junit junit.xml"));
    assert_eq!(run.status, 1, "{run}");
    assert!(!run.stdout.contains("100%"), "{run}");
    assert!(run.stdout.contains("  refused values  "), "{run}");
    assert!(project.read("junit.xml").contains(r#"failures="1""#));

    project.write(
        "slow.toml",
        "fault = [{ kind = 'slow', delay = '5ms', at = '1s', for = '1s' }]",
    );
    let run = project.run(&format!("{line} --faults slow.toml"));
    assert_eq!(run.status, 0, "{run}");
}

#[test]
#[ignore = "slow"]
fn setting_that_refuses_a_value_fails_its_confirmation() {
    // The first seed has only 16 values, so the comparison itself sees no refusal.
    let run = Project::new().run(&format!(
        "compare --sim --bin python3 --node-count 2 --rate 40 --time-limit 1 --seed 1 \
         --test-count 1 --no-store --assert 'ops.ok > 0' --vary n=19,20 -- {} only {{n}}",
        quoted_node("picky.py")
    ));
    assert_eq!(run.status, 1, "{run}");
    assert!(run.stdout.contains("  refused values (seed "), "{run}");
}

#[test]
fn contender_is_not_the_choice_if_it_loses_values_or_its_rival_has_no_verdict() {
    let project = Project::new();
    for (options, reason) in [
        (
            "--builtin broken-skips-n0 --builtin broken-invents-value",
            "the best of them lost values",
        ),
        // Only the reads time the values, which leaves the limit undecided for the slower one.
        (
            "--builtin flood --builtin hub:down=300ms --no-messages --topology total \
         --node-count 3 --rate 200 --assert broadcast.propagation.time-to-all.median<340ms",
            "hub:down=300ms had no verdict",
        ),
    ] {
        let run = project.run(&format!(
            "compare --time-limit 1 --seed 1 {options} --no-store"
        ));
        assert_ne!(run.status, 0, "{run}");
        let expected = format!("No contender is recommended, because {reason}.");
        assert!(run.stdout.starts_with(&expected), "{run}");
    }
}
