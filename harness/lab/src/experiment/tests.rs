mod thresholds;

use insta::assert_snapshot;

use super::*;

fn parse(text: &str) -> Result<Experiment, Diagnostic> {
    Experiment::parse("test.toml", text)
}

/// Renders the error of each file.
fn errors(files: &[impl AsRef<str>]) -> String {
    let errors = files.iter().map(|text| {
        parse(text.as_ref())
            .expect_err("the file is invalid")
            .to_string()
    });
    errors.collect::<Vec<_>>().join("\n\n")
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
fn syntax_and_type_errors() {
    assert_snapshot!(errors(&[
        "trails = 5",
        "trials = 0",
        "[all]\nlatency = 5ms",
        "[all]\nnode = 5",
        "[all]\nstrategy = []",
        "[all]\nnodes = [5, { n = 7 }]",
        "[all]\nexpect = { residu = '.1' }",
        "[cells]\nnodes = 5",
    ]));
}

#[test]
fn invalid_values() {
    let flood = |lines: &str| format!("[all]\nstrategy = 'flood'\n{lines}");
    assert_snapshot!(errors(&[
        String::new(),
        "all.strategy = 'sample:fanout={f}'".to_owned(),
        "all.strategy = 'sample:fanout={f'".to_owned(),
        flood("nodes = 0"),
        flood("origin = 'n25'"),
        flood("loss = [0, 2]"),
        flood("clocks = 'instep'"),
        flood("horizon = '100h'"),
        flood("topology = 'random-regular(3)'\nnodes = 5"),
        flood("expect = { residue = 'abc' }"),
        flood("nodes = [3, 4, 5]\nexpect = { residue = ['1', '2'] }"),
        flood("faults = 'nowhere.toml'"),
    ]));
}

#[test]
fn a_strategy_without_the_varied_parameter_is_one_cell_and_not_one_for_each_value() {
    let text = r#"all = { strategy = ["sample:fanout={f}", "flood"], vary = { f = [4, 6, 8] } }"#;
    let keys = keys(text);
    assert_eq!(keys.len(), 4, "{keys:#?}");
}

#[test]
fn error_in_inherited_value_names_the_block() {
    let text = "[all]\nstrategy = 'flood'\norigin = 'n9'\n[[cells]]\n[[cells]]\nnodes = 5";
    let error = parse(text).expect_err("n9 is not one of 5 nodes");
    assert_eq!(&text[error.span().expect("a span")], "'n9'");
    assert_eq!(
        error.help(),
        Some("the block at line 5 inherits this value")
    );
}

#[test]
fn unknown_strategy_points_at_its_value() {
    let search = "[[threshold]]\nseek = 'k'\ntarget = 0.9\nof.strategy = ";
    for (prefix, value, message) in [
        ("all.strategy = ", "'flod'", "did you mean `flood`?"),
        (
            "all.strategy = ",
            "'echo'",
            "`echo` is no dissemination strategy",
        ),
        (search, "'smple:k={k}'", "did you mean `sample`?"),
    ] {
        let text = format!("{prefix}{value}");
        let error = parse(&text).expect_err("there is no such strategy");
        assert_eq!(error.span(), Some(prefix.len()..text.len()));
        // The rest of the message lists every built-in node.
        assert!(error.message().contains(message), "{error}");
    }
}

#[test]
fn nested_arrays_are_flattened() {
    let keys = keys("all = { strategy = 'flood', nodes = [[3, 4], [5]] }");
    assert_eq!(keys.len(), 3);
}
