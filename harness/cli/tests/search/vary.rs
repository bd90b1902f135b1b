//! End-to-end tests of `swelkie compare --vary`.

use serde_json::json;

use crate::common::project::{Finished, Project};

const SHORT: &str = "--node-count 5 --topology total --time-limit 2 --recovery 2 --seed 1";

/// Returns the name of each contender of `compare OPTIONS`, in the order of the plan.
fn contenders(project: &Project, options: &str) -> Vec<String> {
    let plan = project.run(&format!("compare --dry-run {options}"));
    assert_eq!(plan.status, 0, "{plan}");
    let lines = plan.stdout.lines().skip_while(|line| !line.is_empty());
    let names = lines.filter_map(|line| Some(line.split_once(": --")?.0));
    names.map(str::to_owned).collect()
}

#[test]
fn each_contender_takes_the_parameters_that_it_has() {
    let project = Project::new();
    for (options, expected) in [
        (
            "--bin true --vary a=1,2 --vary 'b = x, y' --env B={b} -- {a}",
            "a=1,b=x a=1,b=y a=2,b=x a=2,b=y",
        ),
        (
            "--bin true --builtin flood --vary a=1,2 -- {a} '${HOME}' x{2} {}",
            "flood true:a=1 true:a=2",
        ),
        (
            "--contender 'mine=true {a}' --contender 'k{a}=true {a}' --contender old=true --vary a=1,2",
            "mine:a=1 mine:a=2 k1 k2 old",
        ),
        (
            "--builtin sample --builtin sample:fanout=1 --vary fanout=2,3 --topology total",
            "sample:fanout=2 sample:fanout=3 sample:fanout=1",
        ),
        // The default topology adds `among=neighbors` only where `--vary` has not decided.
        (
            "--builtin sample --vary among=others,neighbors",
            "sample:among=others sample:among=neighbors",
        ),
    ] {
        assert_eq!(contenders(&project, options).join(" "), expected);
    }
}

#[test]
fn program_receives_each_combination() {
    let project = Project::new();
    project.write_script("node", "exit $1$LOW");
    let comparison = project.run(
        "compare --bin ./node --vary high=1,2 --vary low=3,4 --env LOW={low} --node-count 1 \
         --json -- {high}",
    );

    let json = comparison.json();
    for (high, low) in [(1, 3), (1, 4), (2, 3), (2, 4)] {
        let name = format!("high={high},low={low}");
        let mut tests = json["tests"].as_array().unwrap().iter();
        let test = tests.find(|test| test["name"] == name).expect(&name);
        let directory = test["runs"][0]["run"]["directory"].as_str().unwrap();
        let results = project.read(&format!("{directory}/results.json"));
        assert!(results.contains(&format!("exited with status {high}{low}")));
    }
}

#[test]
fn answer_names_the_settings_that_no_other_beats() {
    let project = Project::new();
    let comparison = project.run(&format!(
        "compare --builtin hub --builtin flood-retry --builtin broken-never-gossip \
         --builtin flood --vary down=20ms,400ms --rate 50 --no-store {SHORT}"
    ));

    // `flood` is as fast as `flood-retry`, and cheaper. The cheapest of all delivers nothing.
    let (answer, _) = comparison.stdout.split_once("\n\n").unwrap();
    let expected = "hub:down=400ms, hub:down=20ms and flood are unbeaten on messages and median \
                    time to all nodes among the most reliable contenders.\n";
    assert!(answer.starts_with(expected), "{comparison}");
    assert!(comparison.stderr.contains(" 15 runs"), "{comparison}");

    let rows = comparison.stdout.lines();
    let marked = rows.filter_map(|row| Some(row.split_once("  unbeaten ")?.0.trim()));
    assert!(
        marked.eq(["hub:down=400ms", "hub:down=20ms", "flood"]),
        "{comparison}"
    );
    assert!(comparison.fact("flood-retry").starts_with("beaten"));
}

#[test]
fn topology_that_all_settings_ignore_is_mentioned_once() {
    let comparison = Project::new().run(
        "compare --builtin hub --vary down=20ms,400ms --node-count 5 --time-limit 1 --seed 1 \
         --test-count 1 --no-store",
    );
    assert!(!comparison.stdout.contains("ignores"), "{comparison}");
    let conditions = comparison.fact("conditions");
    assert!(conditions.contains("(ignored by 2 of"), "{comparison}");
}

#[test]
fn csv_has_a_column_for_each_parameter() {
    let project = Project::new();
    project.write_script("node", "exit 1");
    // The second run replaces the file of the first. `mode` is also the title of another column.
    for _ in 0..2 {
        project.run(&format!(
            "compare --builtin hub --builtin flood --contender '@mine=./node {{mode}}' \
             --vary down=20ms,400ms --vary mode==a --csv sweep.csv --no-store {SHORT}"
        ));
    }

    let csv = project.read("sweep.csv");
    assert_eq!(csv.lines().count(), 5, "{csv}");
    for start in [
        "node,down,vary:mode,mode,validity,",
        "hub:down=20ms,20ms,,sim,valid,",
        "hub:down=400ms,400ms,,sim,valid,",
        "flood,,,sim,valid,",
        "'@mine:mode==a,,'=a,live,",
    ] {
        assert!(csv.lines().any(|line| line.starts_with(start)), "{csv}");
    }
}

#[test]
fn merged_shards_keep_the_settings() {
    let project = Project::new();
    for shard in 1..=2 {
        project.run(&format!(
            "compare --builtin hub --vary down=20ms,400ms --rate 20 --shard {shard}/2 {SHORT}"
        ));
    }

    let json = project.run("merge --json").json();
    assert_eq!(json["nodes"][0]["settings"], json!({"down": "400ms"}));
    assert_eq!(json["nodes"][1]["settings"], json!({"down": "20ms"}));
}

#[test]
fn mistakes_are_reported_before_running() {
    let project = Project::new();
    let huge: Vec<String> = (0..30)
        .map(|index| format!("--vary p{index}=0,1,2,3,4,5,6,7,8,9 --env P{index}={{p{index}}}"))
        .collect();
    let huge = format!("--bin true {}", huge.join(" "));
    for (options, expected) in [
        ("--builtin sample --vary fanout", "such as fanout=2,4,8"),
        ("--builtin sample --vary =2", "expected a name"),
        ("--builtin sample --vary fanout=2,,4", "a value is empty"),
        ("--builtin sample --vary fanout=2,2", "`2` is listed twice"),
        (
            "--bin true --vary k=1..9 -- {k}",
            "use `swelkie lab threshold`",
        ),
        (
            "--bin true --vary k=1 --vary k=2 -- {k}",
            "--vary k is given twice",
        ),
        (
            "--bin true --vary k=1,2 -- {j}",
            "end the command with `-- {k}`",
        ),
        (
            "--builtin flood --vary k=1,2",
            "no contender has a parameter `k`",
        ),
        (
            "--builtin sample:fanout=1 --vary fanout=2",
            "already sets `fanout`",
        ),
        ("--builtin sample --vary fanout=2,many", "`many`"),
        (
            "--bin true --vary k=1 -- {k} {wait}",
            "no --vary defines `wait`",
        ),
        (
            "--bin true --vary k=1 --env W=a{w} -- {k}",
            "no --vary defines `w`",
        ),
        ("--builtin hub --only speed", "<SUITE>"),
        ("glomers/3d --builtin hub --only speed", "unknown test"),
        ("--bin python3 node.py", "belongs to no option"),
        ("--all --vary fanout=2,3", "cannot be used with"),
        (&huge, "more than 500 contenders"),
        (
            "--builtin sample --vary fanout=2,3 --stress-count 5001",
            "would need 10,002 runs",
        ),
    ] {
        let refusal = project.run(&format!("compare {options}"));
        assert_eq!(refusal.status, 254, "{refusal}");
        assert!(refusal.stderr.contains(expected), "{refusal}");
    }
    assert!(!project.path("store").exists());
}

/// A suite in which `hub:down=…` is cheaper the longer it waits, and must stay below 600 ms.
const SUITE: &str = r#"
[defaults]
workload = "broadcast"
node-count = 3
topology = "total"
latency = "100ms"
time-limit = "1s"
rate = 50

[[test]]
name = "basics"

[[test]]
name = "speed"
assert = ["broadcast.stable-latency.max < 600ms", "ops.ok >= baseline"]

[[test]]
name = "catches the bug"
expect = "invalid"

[[test]]
name = "other program"
builtin = "broken-never-gossip"
"#;

const SWEEP: &str = "compare ci.toml --builtin hub --seed 1 --vary down=20ms,200ms,900ms";

/// Returns the lines above the table of a comparison.
fn answer(comparison: &Finished) -> Vec<&str> {
    let lines = comparison.stdout.lines();
    lines.take_while(|line| !line.is_empty()).collect()
}

/// Returns a project whose suite has one more test, with these `options`.
fn with_test(options: &str) -> Project {
    let project = Project::new();
    project.write(
        "ci.toml",
        &format!("{SUITE}[[test]]\nname = 'extra'\n{options}"),
    );
    project
}

#[test]
fn suite_supplies_the_limits_and_confirms_the_winner() {
    let project = with_test("seeds = 2");
    let comparison = project.run(SWEEP);
    let answer = answer(&comparison);
    assert_eq!(
        answer[0],
        "The choice is hub:down=200ms, which passed all 16 runs: 1 in the comparison, 3 in the \
         suite's other tests, and 12 with fresh seeds."
    );
    for seed in [2, 13] {
        assert!(
            comparison
                .stderr
                .contains(&format!("fresh seeds, seed {seed}\n")),
            "{comparison}"
        );
    }
    assert!(comparison.stdout.contains("  winner  "), "{comparison}");

    // The page has a panel for the cost and one for the limit, and can be made again.
    let page = project.read(comparison.fact("report"));
    let charts: Vec<&str> = page.split("<figure>").skip(1).collect();
    assert_eq!(charts.len(), 2, "{page}");
    for chart in &charts {
        assert!(
            chart.contains("\ndown in ms\n") && chart.contains("\nhub:down=200ms\n"),
            "{chart}"
        );
    }
    assert!(charts[0].contains(">winner: hub:down=200ms<"), "{page}");
    assert!(
        charts[0].contains("<title>hub:down=900ms: down in ms = 900"),
        "{page}"
    );
    assert!(charts[1].contains(">limit &lt; 600 ms<"), "{page}");
    assert!(
        page.contains(">max stable latency &lt; 600 ms</th>"),
        "{page}"
    );
    assert!(
        page.contains("compare ci.toml --builtin hub --seed 1 --vary"),
        "{page}"
    );

    let without_limits = project.run(&format!("{SWEEP} --only basics --no-store"));
    assert!(
        without_limits.stdout.contains("are unbeaten"),
        "{without_limits}"
    );
    assert!(
        !without_limits.stderr.contains("confirming"),
        "{without_limits}"
    );
}

#[test]
fn setting_that_fails_its_confirmation_gives_way_to_the_next() {
    let project = with_test("assert = ['broadcast.propagation.time-to-all.max < 300ms']");
    let comparison = project.run(&format!("{SWEEP} --junit junit.xml"));
    let answer = answer(&comparison).join("\n");
    assert!(
        answer.starts_with("The choice is hub:down=20ms,"),
        "{answer}"
    );
    assert!(
        comparison
            .fact("hub:down=200ms")
            .starts_with("missed limit (test extra)"),
        "{comparison}"
    );
    let reason = "not the choice: missed the limit on max time to all nodes";
    assert!(project.read("junit.xml").contains(reason));
    let junit = project.read("junit.xml");
    assert!(junit.contains("extra · "), "{junit}");
    assert!(!junit.contains(r#"<testsuite name="extra""#), "{junit}");

    let json = project.run(&format!("{SWEEP} --json")).json();
    let confirmed = [0, 1, 2].map(|row| json["nodes"][row]["confirmed"].clone());
    assert_eq!(confirmed, [json!(true), json!(false), json!(null)]);
}

#[test]
fn suite_confirms_a_winner_without_a_sweep_too() {
    let comparison = with_test("loss = '50%'")
        .run("compare ci.toml --builtin flood --builtin flood-retry --seed 1 --no-store");
    let answer = answer(&comparison).join("\n");
    assert!(
        answer.starts_with("The choice is flood-retry,"),
        "{comparison}"
    );
    assert!(
        comparison
            .fact("flood ")
            .starts_with("lost values (test extra)"),
        "{comparison}"
    );
}

#[test]
fn chart_has_the_longest_parameter_on_its_axis_and_a_line_for_each_other_setting() {
    let project = Project::new();
    let comparison = project.run(
        "compare --builtin sample --builtin flood --vary back=yes,no --vary fanout=1,2,3 \
         --node-count 4 --topology total --time-limit 1 --test-count 1 --seed 1",
    );
    let page = project.read(comparison.fact("report"));
    let cost = page.split("<figure>").nth(1).unwrap();
    for text in [
        "\nfanout\n",
        ">sample, back=yes<",
        ">sample, back=no<",
        ">flood<",
    ] {
        assert!(cost.contains(text), "{text}: {cost}");
    }
    assert!(page.contains(">Reliability<"), "{page}");
}

#[test]
fn three_failures_leave_no_winner() {
    let comparison = with_test("loss = '100%'\nrecovery = '1s'")
        .run("compare ci.toml --builtin hub --seed 1 --vary down=20ms,50ms,100ms,200ms --no-store");
    assert_eq!(comparison.status, 1, "{comparison}");
    let answer = answer(&comparison);
    assert_eq!(
        answer[0],
        "No setting is recommended, because in further runs, hub:down=200ms, hub:down=100ms and \
         hub:down=50ms lost values."
    );
    let failures = comparison.stdout.matches("lost values (test extra)");
    assert_eq!(failures.count(), 3, "{comparison}");
}

/// Runs a sweep over the `flaws` of `tiring.py`, which only the suite's longer test reveals.
fn sweep_of_flaws(flaws: &str) -> (Project, Finished) {
    let project = Project::new();
    project.write(
        "ci.toml",
        "defaults = { workload = 'broadcast', node-count = 2, rate = 50, recovery = '1s' }
         test = [
             { name = 'short', time-limit = '1s', assert = ['net.servers.msgs-per-op < 5'] },
             { name = 'long', time-limit = '4s' },
         ]",
    );
    project.write("tiring.py", include_str!("../nodes/tiring.py"));
    let comparison = project.run(&format!(
        "compare ci.toml --sim --bin python3 --vary flaw={flaws} --seed 1 -- tiring.py {{flaw}}"
    ));
    (project, comparison)
}

#[test]
#[ignore = "slow"]
fn setting_that_loses_values_later_rules_out_no_other() {
    // The slow setting serves fewer requests than the one that loses values.
    let (_, comparison) = sweep_of_flaws("lose,slow");
    assert!(
        comparison.stdout.starts_with("The choice is flaw=slow,"),
        "{comparison}"
    );
    assert!(
        comparison
            .fact("flaw=lose")
            .starts_with("lost values (test long)")
    );
}

#[test]
#[ignore = "slow"]
fn setting_that_ignores_values_does_not_win_once_its_rival_has_failed() {
    let (_, comparison) = sweep_of_flaws("crash,mute");
    assert!(
        comparison.stdout.starts_with("No setting is recommended"),
        "{comparison}"
    );
}

#[test]
#[ignore = "slow"]
fn crash_in_a_confirmation_fails_the_page_too() {
    let (project, comparison) = sweep_of_flaws("crash,slow");
    assert!(comparison.stdout.contains("  winner  "), "{comparison}");
    assert_eq!(comparison.status, 1, "{comparison}");
    let page = project.read(comparison.fact("report"));
    assert!(page.contains("<title>Failed: "), "{page}");
}

#[test]
fn merge_confirms_nothing() {
    let project = with_test("");
    for shard in 1..=2 {
        project.run(&format!("{SWEEP} --shard {shard}/2"));
    }
    let merged = project.run("merge --junit junit.xml");
    let expected = [
        "INCOMPLETE: The shards have left out the suite's other tests.",
        "No setting is recommended, because a merge confirms none.",
        "To get a choice, repeat hub:down=200ms and hub:down=20ms without --shard.",
    ];
    assert_eq!(answer(&merged), expected);
    assert!(project.read("junit.xml").contains("other tests"));
}

#[test]
fn challenge_supplies_its_timing_and_its_limits() {
    let line = "compare glomers/3 --builtin hub --time-limit 1 --test-count 1 --no-store --json";
    let json = Project::new().run(line).json();
    let spec = &json["tests"][0]["spec"];
    assert_eq!(spec["maelstrom-timing"], true);
    assert_eq!(spec["assert"][0], "net.servers.msgs-per-op < 30");
}

/// A sweep in which the slower settings meet the limit with the first seed, but not with all others.
const MARGINAL: &str = "compare --builtin hub --topology total --node-count 2 --time-limit 1 \
                        --recovery 2 --rate 10 --seed 2 --vary down=100ms,310ms,320ms,330ms,340ms \
                        --assert broadcast.propagation.time-to-all.median<300ms";

#[test]
fn sweep_with_a_confirmed_setting_succeeds() {
    let project = with_test("");
    let comparison = project.run(&format!(
        "{SWEEP} --builtin broken-never-gossip --junit junit.xml"
    ));
    assert_eq!(comparison.status, 0, "{comparison}");
    let junit = project.read("junit.xml");
    assert!(junit.contains(r#"failures="0" errors="0""#), "{junit}");
    assert!(!junit.contains("<failure"), "{junit}");

    // Neither a crash nor a winner that is not one of the settings is excused.
    let crashed = project.run(&format!("{SWEEP} --contender dead=false --no-store"));
    assert!(crashed.stdout.contains("  winner  "), "{crashed}");
    let unvaried = project.run(
        "compare ci.toml --builtin hub --builtin flood --seed 1 --vary down=900ms,950ms --no-store",
    );
    assert!(
        unvaried.stdout.starts_with("The choice is flood,"),
        "{unvaried}"
    );
    assert_eq!([crashed.status, unvaried.status], [1, 1]);
    assert_eq!(crashed.fact("exit status"), "1, because dead failed");
    assert!(
        unvaried
            .fact("exit status")
            .ends_with("is not one of your settings")
    );
}

#[test]
fn settings_that_were_lucky_give_way_however_many_they_are() {
    let project = Project::new();
    let [serial, parallel] =
        [1, 4].map(|jobs| project.run(&format!("{MARGINAL} --no-store --jobs {jobs}")));
    assert_eq!(serial.stdout, parallel.stdout);
    assert_eq!(serial.status, 0, "{serial}");

    let expected = "The choice is hub:down=100ms, which passed all 17 runs: 1 in the comparison and \
                    16 with fresh seeds.";
    assert_eq!(answer(&serial)[0], expected, "{serial}");

    // The last column has the worst run, which for these settings had a fresh seed.
    let rows = serial
        .stdout
        .lines()
        .filter(|row| row.contains("  missed limit (seed "));
    assert_eq!(rows.clone().count(), 4, "{serial}");
    for row in rows {
        let worst = row.trim_end_matches(" ms").rsplit(' ').next().unwrap();
        assert!(
            worst.replace(',', "").parse::<f64>().unwrap() >= 300.0,
            "{serial}"
        );
    }
}

#[test]
fn runs_of_a_confirmation_count_in_the_table_and_in_the_json() {
    let project = Project::new();
    let sweep = "compare --builtin sample --vary fanout=3,5 --node-count 6 --topology total --time-limit 1 \
                 --rate 10 --seed 1 --no-store --assert net.servers.msgs-per-op<100";
    let table = project.run(sweep);
    let mut rows = table.stdout.lines();
    let row = rows.find(|row| row.contains("  lost values (seed "));
    assert!(row.is_some_and(|row| !row.contains("100%")), "{table}");

    let json = project.run(&format!("{sweep} --json")).json();
    assert_eq!(json["nodes"][0]["validity"], "valid");
    assert_eq!(json["nodes"][1]["validity"], "invalid");
    assert!(json["nodes"][1]["reached_all"].as_f64() < Some(1.0));
    assert_ne!(
        json["tests"][0]["worst"]["net.servers.msgs-per-op"]["seed"],
        1
    );
}

#[test]
fn setting_without_a_verdict_is_named_and_has_not_failed() {
    // Only the reads time the values, which leaves the limit undecided for the slower setting.
    let run = Project::new().run(
        "compare --builtin hub --vary down=20ms,300ms --no-messages --topology total --node-count 3 \
         --rate 200 --time-limit 1 --seed 1 --no-store \
         --assert broadcast.propagation.time-to-all.median<400ms",
    );
    assert_eq!(run.status, 0, "{run}");
    let answer = answer(&run);
    assert!(
        answer[0].starts_with("The choice is hub:down=20ms"),
        "{run}"
    );
    assert_eq!(answer[1], "hub:down=300ms cost less, but had no verdict.");
    assert_eq!(run.stdout.matches("raise --rate").count(), 1, "{run}");
    assert!(!run.to_string().to_lowercase().contains("fail"), "{run}");
}
