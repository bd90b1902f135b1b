//! Checks that all views of a random comparison show the same decision.

use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use proptest::test_runner::TestRunner;
use swelkie_testing::test_size;

use crate::common::project::Project;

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
        assert_views_agree(&format!(
            "compare {nodes}{} --seed {seed} --node-count 3 --topology total --time-limit 1 \
             --rate 30 --recovery 2 --keep none",
            choices.join(" ")
        ));
        Ok(())
    });
    result.unwrap();
}

fn assert_views_agree(command: &str) {
    let project = Project::new();
    let json = project.run(&format!("{command} --json --no-report")).json();
    let run = project.run(&format!("{command} --csv table.csv --junit junit.xml"));
    let page = project.read(run.fact("report")).replace("<wbr>", "");
    assert_eq!(json["exit_status"], run.status, "{run}");

    let csv = project.read("table.csv");
    let mut csv = csv::Reader::from_reader(csv.as_bytes());
    let column = csv
        .headers()
        .unwrap()
        .iter()
        .position(|title| title == "result");
    let page_rows = page.split("<tbody>").nth(1).unwrap().split("<tr").skip(1);

    let mut winner = None;
    let nodes = json["nodes"].as_array().unwrap();
    for ((node, record), page_row) in nodes.iter().zip(csv.records()).zip(page_rows) {
        let [name, result] = ["node", "result"].map(|field| node[field].as_str().unwrap());
        assert_eq!(&record.unwrap()[column.unwrap()], result, "{run}");
        assert!(page_row.contains(name), "{page_row}");
        assert!(page_row.contains(&format!(">{result}")), "{page_row}");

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
        let marked = chart.split_once(">winner: ").map(|(_, rest)| rest);
        assert_eq!(
            marked.and_then(|rest| rest.split('<').next()),
            winner,
            "{run}"
        );
    }

    let junit = project.read("junit.xml");
    let has_problem = junit.contains("<failure") || junit.contains("<error");
    assert_eq!(has_problem, run.status != 0, "{run}");
    assert!(!junit.contains("not the choice: assertion"), "{run}");
}
