//! Checks that all views of a random comparison show the same decision.

use itertools::Itertools as _;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::TestRunner;
use swelkie_testing::test_size;

use crate::common::project::{Finished, Project};

const SMALL: &str = "--node-count 3 --topology total --time-limit 1 --rate 30 --keep none";

const NODES: [&str; 5] = [
    "flood",
    "flood-retry",
    "g-set",
    "broken-never-gossip",
    "broken-invents-value",
];

const CHOICES: [&[&str]; 4] = [
    &[
        "--builtin hub",
        "--builtin hub --vary down=20ms,280ms,900ms",
    ],
    &[
        "",
        "--assert broadcast.propagation.time-to-all.p99<480ms",
        "--assert broadcast.propagation.time-to-all.median<400ms --no-messages",
    ],
    &["", "--loss 10%"],
    &["", "--sort bytes", "--sort max"],
];

#[test]
fn all_views_of_a_comparison_agree() {
    let options = (subsequence(&NODES[..], 0..=2), CHOICES.map(select), 1..1000);
    let mut runner = TestRunner::new(ProptestConfig {
        max_shrink_iters: 0,
        ..ProptestConfig::with_cases(test_size(4, 40))
    });
    let result = runner.run(&options, |(nodes, choices, seed)| {
        let nodes: String = nodes
            .iter()
            .map(|node| format!("--builtin {node} "))
            .collect();
        let command = format!(
            "compare {nodes}{} --seed {seed} --recovery 2 {SMALL}",
            choices.join(" ")
        );
        assert_views_agree(&Project::new(), &command);
        Ok(())
    });
    result.unwrap();
}

#[test]
fn all_views_of_a_survey_agree() {
    let run = assert_views_agree(&Project::new(), &survey("--loss 30%"));
    assert_eq!(run.status, 0, "{run}");
    let mut rows = run.stdout.lines();
    assert!(
        rows.any(|row| row.starts_with("flood ") && row.contains("lost values")),
        "{run}"
    );
    assert!(!run.stdout.contains("swelkie show"), "{run}");
    assert!(!run.stdout.contains("has no effect"), "{run}");
}

#[test]
#[ignore = "slow"]
fn survey_excuses_only_the_losses_that_no_row_rules_out() {
    for (options, reason) in [
        ("--nemesis partition --nemesis-interval 300ms", None),
        ("--nemesis restart --nemesis-interval 300ms", None),
        (
            "--loss 30% --builtin hub:down=90ms",
            Some("hub:down=90ms lost values"),
        ),
        (
            "--builtin broken-invents-value",
            Some("broken-invents-value failed"),
        ),
        // Only `hub` is so cheap, and it also loses values.
        (
            "--loss 30% --assert net.servers.msgs-per-op>0.7",
            Some("hub missed a limit"),
        ),
        // The strategies that promise to survive loss cannot keep that promise here.
        ("--loss 100%", Some("lost values")),
    ] {
        let run = assert_views_agree(&Project::new(), &survey(options));
        assert_eq!(run.status, i32::from(reason.is_some()), "{run}");
        match reason {
            Some(reason) => assert!(run.fact("exit status").ends_with(reason), "{run}"),
            None => assert!(run.stdout.contains("lost values"), "{run}"),
        }
    }
}

#[test]
#[ignore = "slow"]
fn all_views_of_shards_and_of_their_merge_agree() {
    let pair =
        format!("compare --builtin flood --builtin g-set --loss 30% --seed 1 --recovery 2 {SMALL}");
    for command in [pair, survey("--loss 30%")] {
        let project = Project::new();
        for shard in ["1/2", "2/2"] {
            assert_views_agree(&project, &format!("{command} --shard {shard}"));
        }
        let merged = assert_views_agree(&project, "merge");
        assert_eq!(merged.status, project.run(&command).status, "{merged}");
    }
}

fn survey(options: &str) -> String {
    format!("compare --all {options} --seed 1 --stress-count 1 --recovery 10 {SMALL}")
}

fn assert_views_agree(project: &Project, command: &str) -> Finished {
    let run = project.run(&format!("{command} --junit junit.xml --ci github"));
    let directory = run.fact("report").trim_end_matches("/report.html");
    let json = project.run(&format!("show {directory} --json")).json();
    let page = project.read(run.fact("report")).replace("<wbr>", "");
    assert_eq!(json["exit_status"], run.status, "{run}");

    let csv = project.read(&format!("{directory}/table.csv"));
    let mut csv = csv::Reader::from_reader(csv.as_bytes());
    let column = csv
        .headers()
        .unwrap()
        .iter()
        .position(|title| title == "result");
    let (_, page_table) = page.split_once("<tbody>").unwrap();
    let (page_table, _) = page_table.split_once("</tbody>").unwrap();
    let page_rows = page_table.split("<tr").skip(1);

    let is_survey = run.stdout.contains(" good for ");
    let mut winner = None;
    let nodes = json["nodes"].as_array().unwrap();
    for ((node, record), page_row) in nodes.iter().zip_eq(csv.records()).zip_eq(page_rows) {
        let [name, result] = ["node", "result"].map(|field| node[field].as_str().unwrap());
        assert_eq!(&record.unwrap()[column.unwrap()], result, "{run}");
        assert!(page_row.contains(name), "{page_row}");
        assert!(page_row.contains(&format!(">{result}")), "{page_row}");

        if is_survey {
            // Its terminal table has no column of results, and may wrap a name before its parameters.
            let strategy = name.split(':').next().unwrap();
            assert!(run.stdout.contains(&format!("\n{strategy}")), "{run}");
            continue;
        }
        let mut rows = run.stdout.lines().filter_map(|row| row.strip_prefix(name));
        let row = rows.find(|rest| rest.starts_with("  ")).expect(name);
        assert!(row.trim_start().starts_with(result), "{run}");

        // A row ends with the figure of its limit, unless that has a table of its own.
        if let Some(worst) = node["broadcast.propagation.time-to-all.p99"].as_f64() {
            let figure = row.trim_end_matches(" ms").rsplit(' ').next().unwrap();
            let figure: f64 = figure.replace(',', "").parse().unwrap();
            assert!((figure - worst).abs() <= 0.5, "{worst}: {run}");
        }
        if result == "winner" {
            assert_eq!(winner.replace(name), None, "{run}");
        }
    }

    match winner {
        Some(name) => {
            assert!(
                run.stdout.starts_with(&format!("The choice is {name}")),
                "{run}"
            );
            assert!(page.contains(&format!("The choice is {name}")), "{run}");
            assert_eq!(
                run.stdout.contains("\nexit status"),
                run.status != 0,
                "{run}"
            );
        }
        None => assert!(!run.stdout.contains("The choice is"), "{run}"),
    }
    for chart in page.split("<figure>").skip(1) {
        let (chart, _) = chart.split_once("</figure>").unwrap();
        // The legend names the winner, unless the points have labels.
        assert_eq!(chart.contains(">winner"), winner.is_some(), "{run}");
        if let Some((_, rest)) = chart.split_once(">winner: ") {
            assert_eq!(rest.split('<').next(), winner, "{run}");
        }
    }

    let junit = project.read("junit.xml");
    let has_problem = junit.contains("<failure") || junit.contains("<error");
    assert_eq!(has_problem, run.status != 0, "{run}");
    assert_eq!(run.stdout.contains("\n::error"), run.status != 0, "{run}");
    assert!(!junit.contains("not the choice: assertion"), "{run}");
    run
}
