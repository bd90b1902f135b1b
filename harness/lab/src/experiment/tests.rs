use super::*;

fn parse(text: &str) -> Result<Experiment, String> {
    Experiment::parse("test", text)
}

fn message(text: &str) -> String {
    parse(text).expect_err("no experiment")
}

fn keys(text: &str) -> Vec<String> {
    let experiment = parse(text).expect("an experiment");
    experiment.cells.iter().map(Cell::key).collect()
}

#[test]
fn every_combination_of_values_is_a_cell_that_is_labelled_by_what_differs() {
    let experiment = parse(
        r#"
        title = "Fan-out"
        [all]
        strategy = "sample:fanout={fanout}"
        nodes = [25, 100]
        loss = [0, "5%"]
        vary = { fanout = [7, 9] }
        "#,
    )
    .expect("an experiment");
    assert_eq!(experiment.cells.len(), 8);
    let labels: Vec<String> = experiment
        .cells
        .iter()
        .map(|cell| format!("{:?}", cell.labels))
        .collect();
    assert!(
        labels.iter().all(|label| label.contains("nodes")
            && label.contains("loss")
            && label.contains("fanout")),
        "{labels:?}"
    );
    let mut keys = keys("all = { strategy = \"sample:fanout={f}\", vary = { f = [1, 2, 3] } }");
    keys.dedup();
    assert_eq!(keys.len(), 3);
}

#[test]
fn a_block_replaces_what_stands_above_and_brings_its_own_expectations() {
    let experiment = parse(
        r#"
        all = { strategy = "flood", nodes = 25, latency = "5ms" }

        [[cells]]
        nodes = [5, 7]
        expect = { everybody = ["1.0", "-"], hops = "1" }

        [[cells]]
        topology = "line"
        "#,
    )
    .expect("an experiment");
    let cells = &experiment.cells;
    let nodes: Vec<u32> = cells.iter().map(|cell| cell.nodes).collect();
    assert_eq!(nodes, [5, 7, 25]);
    let expected: Vec<usize> = cells.iter().map(|cell| cell.expect.len()).collect();
    assert_eq!(expected, [2, 1, 0]);
}

#[test]
fn a_cells_trials_depend_on_its_own_conditions_alone() {
    let one = keys("all = { strategy = \"flood\", nodes = [5, 9] }");
    let more = keys("all = { strategy = [\"sample\", \"flood\"], nodes = [3, 9] }");
    assert!(more.contains(&one[1]) && !more.contains(&one[0]));
}

#[test]
fn a_mistake_is_answered_with_where_it_is_and_what_was_expected() {
    let unknown = message("all = { strategy = \"flood\", node = 5 }");
    assert!(unknown.contains("did you mean `nodes`?"), "{unknown}");
    for (text, expected) in [
        ("", "test:1:1: error: there is no `strategy`"),
        ("all = { strategy = \"flod\" }", "did you mean `flood`?"),
        (
            "all = { strategy = \"echo\" }",
            "`echo` is no dissemination strategy",
        ),
        (
            "all = { strategy = \"flood\", nodes = 0 }",
            "test:1:37: error: nodes is `0`\n  1 | all = { strategy = \"flood\", nodes = 0 }\n    |                                     ^ expected a whole number from 1",
        ),
        (
            "all = { strategy = \"flood\", origin = \"n25\" }",
            "expected `random`, or a node from n0 to n24",
        ),
        (
            "all = { strategy = \"sample:fanout={f}\" }",
            "there is no `f` under `vary`",
        ),
        ("all = { strategy = \"flood\", loss = 2 }", "loss"),
        (
            "all = { strategy = \"flood\", topology = \"random-regular(3)\", nodes = 5 }",
            "random-regular",
        ),
        (
            "all = { strategy = \"flood\", expect = { residu = \".1\" } }",
            "did you mean `residue`?",
        ),
        (
            "all = { strategy = \"flood\", expect = { residue = \"abc\" } }",
            "expect.residue",
        ),
        (
            "all = { strategy = \"flood\", nodes = [3, 4, 5], expect = { residue = [\"1\", \"2\"] } }",
            "2 values for 3 combinations",
        ),
        (
            "trials = 0\nall = { strategy = \"flood\" }",
            "expected a whole number from 1",
        ),
        (
            "all = { strategy = \"flood\", faults = \"nowhere.toml\" }",
            "nowhere.toml cannot be read",
        ),
    ] {
        let message = message(text);
        assert!(message.contains(expected), "{text}\n{message}");
    }
}

#[test]
fn a_strategy_without_the_varied_parameter_is_one_cell_and_not_one_for_each_value() {
    let text = r#"all = { strategy = ["sample:fanout={f}", "flood"], vary = { f = [4, 6, 8] } }"#;
    let keys = keys(text);
    assert_eq!(keys.len(), 4, "{keys:#?}");
}

#[test]
fn mistakes_of_all_blocks_are_told_together_each_once_and_at_its_value() {
    let told = message(
        "[all]\nstrategy = \"flood\"\nloss = [0, \"much\"]\n[[cells]]\n[[cells]]\n[[cells]]\nclocks = \"near\"",
    );
    let places: Vec<_> = told
        .lines()
        .filter_map(|line| Some(line.split_once(": error")?.0))
        .collect();
    assert_eq!(places, ["test:3:12", "test:7:10"], "{told}");
    assert_eq!(told.matches("of the block at line 4").count(), 1, "{told}");
    assert_eq!(
        keys("all = { strategy = 'flood', nodes = [[3, 4], [5]] }").len(),
        3
    );
    assert!(message("all = { strategy = [] }").contains("`strategy` is empty"));
}
