//! End-to-end tests of `swelkie compare` with lists of conditions.

use serde_json::json;

use crate::common::project::Project;

/// A value takes two hops through the hub, and waits there for up to `down`.
const SWEEP: &str = "compare --builtin hub --vary down=50ms,300ms,900ms --topology total \
                     --node-count 3 --time-limit 2 --recovery 2 --rate 40 --seed 1 \
                     --assert broadcast.propagation.time-to-all.max<600ms";

const PAIR: &str = "compare --builtin flood-retry --builtin flood --time-limit 2 --recovery 3 \
                    --rate 20 --seed 1";

#[test]
fn each_network_has_its_own_choice() {
    let project = Project::new();
    let run = project.run(&format!("{SWEEP} --latency 10ms,200ms --csv both.csv"));
    assert_eq!(run.status, 0, "{run}");
    let expected = "latency 10ms: The choice is hub:down=300ms.\n\
                    latency 200ms: The choice is hub:down=50ms.\n\n";
    assert!(run.stdout.starts_with(expected), "{run}");
    assert!(!run.fact("conditions").contains("latency"), "{run}");

    let csv = project.read("both.csv");
    let rows: Vec<&str> = csv.lines().collect();
    assert_eq!(rows.len(), 7, "{csv}");
    assert!(rows[0].starts_with("node,latency,down,mode,"), "{csv}");
    assert!(
        rows[4].starts_with("hub:down=50ms,200ms,50ms,sim,valid,"),
        "{csv}"
    );

    let page = project.read(run.fact("report"));
    let cost = page.split("<figure>").nth(1).unwrap();
    for text in [
        "\nlatency in ms\n",
        ">hub:down=900ms</text>",
        ">ruled out</text>",
    ] {
        assert!(cost.contains(text), "{text}: {cost}");
    }
}

#[test]
fn network_without_a_choice_gives_its_reason_and_fails_the_sweep() {
    let run = Project::new().run(&format!("{SWEEP} --latency 10ms,400ms --no-store"));
    assert_eq!(run.status, 1, "{run}");
    let reason = run.stdout.lines().nth(1);
    assert_eq!(
        reason,
        Some("latency 400ms: None of the contenders met the limits.")
    );
}

#[test]
fn network_on_which_values_are_lost_says_so() {
    let run = Project::new().run(
        "compare --builtin hub --vary down=50ms,200ms --node-count 5 --loss 20%,30% --time-limit 2 \
         --recovery 2 --rate 20 --seed 1 --no-store",
    );
    let expected = "loss 20%: No setting is recommended, because the best of them lost values.";
    assert!(run.stdout.starts_with(expected), "{run}");
    assert!(!run.stdout.contains("  unbeaten  "), "{run}");
}

#[test]
fn only_contender_is_no_choice() {
    let run =
        Project::new().run("compare --builtin flood --node-count 3,5 --time-limit 1 --no-store");
    let expected = "node-count 3: flood reached all nodes with every value";
    assert!(run.stdout.starts_with(expected), "{run}");
}

#[test]
fn table_says_if_its_share_leaves_out_values() {
    let line = format!("{PAIR} --node-count 3,5 --no-store");
    for (faults, has_note) in [
        ("", false),
        ("--nemesis kill --nemesis-interval 500ms", true),
    ] {
        let run = Project::new().run(&format!("{line} {faults}"));
        assert_eq!(
            run.stdout.contains("leaves out unanswered"),
            has_note,
            "{run}"
        );
    }
}

#[test]
fn contender_that_wins_everywhere_is_named_once() {
    let run = Project::new().run(&format!("{PAIR} --node-count 3,5 --no-store"));
    let expected = "The choice is flood on every network.\n\n";
    assert!(run.stdout.starts_with(expected), "{run}");
}

#[test]
fn results_are_those_of_separate_comparisons_and_of_merged_shards() {
    let project = Project::new();
    let line = format!("{PAIR} --node-count 3,5 --loss 0%,30%");
    let together = project.run(&format!("{line} --json --no-store")).json();
    let rows = together["nodes"].as_array().unwrap();
    assert_eq!(rows.len(), 8);

    let alone = project.run(&format!(
        "{PAIR} --node-count 5 --loss 30% --json --no-store"
    ));
    for (row, expected) in rows[6..]
        .iter()
        .zip(alone.json()["nodes"].as_array().unwrap())
    {
        let mut row = row.as_object().unwrap().clone();
        let network = row.remove("network");
        assert_eq!(network, Some(json!({"node-count": "5", "loss": "30%"})));
        assert_eq!(&json!(row), expected);
    }

    for shard in 1..=2 {
        project.run(&format!("{line} --shard {shard}/2"));
    }
    let merged = project.run("merge --json").json();
    assert_eq!(merged["nodes"], together["nodes"]);
    let page = project.read(merged["run"]["report"].as_str().unwrap());
    assert!(page.contains(">Cost (loss 30%)<"), "{page}");
}

#[test]
#[cfg_attr(not(has_tracer), ignore = "needs the tracer")]
fn plan_names_each_network_and_each_contender_once() {
    let plan = Project::new().run(
        "compare --bin true --vary a=1,2 --topology 'total,small-world(4,0.1)' --sim --seed 1 --dry-run -- {a}",
    );
    insta::assert_snapshot!(plan.stdout, @r"
    conditions    -w broadcast --node-count 25 --time-limit 20s --rate 100 --latency 100ms --recovery-fixed
    network       topology total
    network       topology small-world(4,0.1)
    runs          12 runs, with seeds 1…3
    to confirm    12 fresh seeds

    a=1: --bin true --sim -- 1
    a=2: --bin true --sim -- 2
    ");
}

#[test]
fn mistakes_are_reported_before_running() {
    let project = Project::new();
    project.write("net.toml", "[network]\nloss = '5%'");
    let sizes: Vec<String> = (1..=100).map(|size| size.to_string()).collect();
    let huge = format!("--node-count {0} --rate {0}", sizes.join(","));
    for (options, expected) in [
        ("--latency 1,5s", "each latency needs a unit"),
        ("--loss 0,5%", "each loss needs a `%`"),
        ("--node-count 1,000", "no number may start with 0"),
        ("--rate 0,5", "write one half as 0.5"),
        ("--node-count 3,3", "`3` is listed twice"),
        (
            "--builtin sample --builtin sample:among=neighbors --loss 0%,1%",
            "the same contender",
        ),
        ("--topology grid,gird", "gird"),
        ("--rate 10,", "--rate"),
        (
            "glomers/3d --loss 0%,5%",
            "a suite or a challenge are fixed",
        ),
        ("--loss 0%,20% --faults net.toml", "--loss has no effect"),
        (&huge, "would need 30,000 runs"),
    ] {
        let refusal = project.run(&format!("compare --builtin flood {options}"));
        assert_eq!(refusal.status, 254, "{refusal}");
        assert!(refusal.stderr.contains(expected), "{refusal}");
    }
    assert!(!project.path("store").exists());
}
