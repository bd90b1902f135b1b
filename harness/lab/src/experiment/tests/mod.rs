mod answers;
mod thresholds;

use insta::assert_snapshot;

use swelkie_nodes::Registry;

use super::*;

fn parse(text: &str) -> Result<Experiment, Diagnostic> {
    Experiment::parse("test.toml", text, &Registry::new())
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
    let experiment = parse(text).expect("the experiment is valid");
    experiment.cells.iter().map(Cell::key).collect()
}

#[test]
fn each_combination_becomes_labeled_cell() {
    let experiment = parse(
        r#"
        title = "Fan-out"
        [defaults]
        strategy = "sample:fanout={fanout}"
        nodes = [25, 100]
        loss = [0, "5%"]
        vary = { fanout = [7, 9] }
        "#,
    )
    .expect("the experiment is valid");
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
    let mut keys =
        keys("defaults = { strategy = \"sample:fanout={f}\", vary = { f = [1, 2, 3] } }");
    keys.dedup();
    assert_eq!(keys.len(), 3);
}

#[test]
fn block_overrides_defaults() {
    let experiment = parse(
        r#"
        defaults = { strategy = "flood", nodes = 25, latency = "5ms" }

        [[cells]]
        nodes = [5, 7]
        expect = { reached-all = ["1.0", "-"], hops = "1" }

        [[cells]]
        topology = "line"
        "#,
    )
    .expect("the experiment is valid");
    let cells = &experiment.cells;
    let nodes: Vec<u32> = cells.iter().map(|cell| cell.nodes).collect();
    assert_eq!(nodes, [5, 7, 25]);
    let expected: Vec<usize> = cells.iter().map(|cell| cell.expect.len()).collect();
    assert_eq!(expected, [2, 1, 0]);
}

#[test]
fn cell_key_is_independent_of_other_cells() {
    let original = keys("defaults = { strategy = \"flood\", nodes = [5, 9] }");
    let extended = keys("defaults = { strategy = [\"sample\", \"flood\"], nodes = [3, 9] }");
    assert!(extended.contains(&original[1]) && !extended.contains(&original[0]));
}

#[test]
fn syntax_and_type_errors() {
    assert_snapshot!(errors(&[
        "trails = 5",
        "trials = 0",
        "[defaults]\nlatency = 5ms",
        "[defaults]\nnode = 5",
        "[defaults]\nstrategy = []",
        "[defaults]\nnodes = [5, { n = 7 }]",
        "[defaults]\nexpect = { residu = '.1' }",
        "[cells]\nnodes = 5",
    ]));
}

#[test]
fn invalid_values() {
    let flood = |lines: &str| format!("[defaults]\nstrategy = 'flood'\n{lines}");
    assert_snapshot!(errors(&[
        String::new(),
        "defaults.strategy = 'sample:fanout={f}'".to_owned(),
        "defaults.strategy = 'sample:fanout={f'".to_owned(),
        flood("nodes = 0"),
        flood("origin = 'n25'"),
        flood("loss = [0, 2]"),
        flood("clocks = 'synchronised'"),
        flood("horizon = '100h'"),
        flood("topology = 'random-regular(3)'\nnodes = 5"),
        flood("expect = { residue = 'abc' }"),
        flood("nodes = [3, 4, 5]\nexpect = { residue = ['1', '2'] }"),
        flood("faults = 'nowhere.toml'"),
    ]));
}

#[test]
fn unused_variable_does_not_duplicate_cells() {
    let text =
        r#"defaults = { strategy = ["sample:fanout={f}", "flood"], vary = { f = [4, 6, 8] } }"#;
    let keys = keys(text);
    assert_eq!(keys.len(), 4, "{keys:#?}");
}

#[test]
fn error_in_inherited_value_names_the_block() {
    let text = "[defaults]\nstrategy = 'flood'\norigin = 'n9'\n[[cells]]\n[[cells]]\nnodes = 5";
    let error = parse(text).expect_err("n9 is not one of 5 nodes");
    assert_eq!(&text[error.span().expect("the error has a span")], "'n9'");
    assert_eq!(
        error.help(),
        Some("the block at line 5 inherits this value")
    );
}

#[test]
fn unknown_strategy_points_at_its_value() {
    let search = "[[threshold]]\nparameter = 'k'\ntarget = 0.9\nconditions.strategy = ";
    for (prefix, value, message) in [
        ("defaults.strategy = ", "'flod'", "did you mean `flood`?"),
        (
            "defaults.strategy = ",
            "'echo'",
            "`echo` is not a gossip strategy",
        ),
        (search, "'smple:k={k}'", "did you mean `sample`?"),
    ] {
        let text = format!("{prefix}{value}");
        let error = parse(&text).expect_err("the strategy is invalid");
        assert_eq!(error.span(), Some(prefix.len()..text.len()));
        // The rest of the message lists every built-in node.
        assert!(error.message().contains(message), "{error}");
    }
}

#[test]
fn nested_arrays_are_flattened() {
    let keys = keys("defaults = { strategy = 'flood', nodes = [[3, 4], [5]] }");
    assert_eq!(keys.len(), 3);
}
