use std::sync::atomic::AtomicBool;

use swelkie_nodes::Registry;

use crate::runner::{self, Control};
use roxmltree::Document;

use super::chart::{Kind, Series};
use super::*;
use crate::interval::Confidence;
use itertools::Itertools as _;
use proptest::prelude::*;

/// Sampling with fanouts 1 to 3, and flooding, each at two cluster sizes and two loss rates.
const MIXED: &str = r#"
    title = "Mixed"
    metrics = ["reached-all", "coverage", "messages-per-node"]
    trials = 16
    [defaults]
    nodes = [8, 16]
    loss = ["0%", "10%"]
    [[cells]]
    strategy = "sample:fanout={f}"
    vary = { f = [1, 2, 3] }
    expect = { coverage = ".5" }
    [[cells]]
    strategy = "flood"
"#;

fn run_experiment(text: &str) -> (Experiment, Vec<CellResult>) {
    let experiment =
        Experiment::parse("test", text, &Registry::new()).expect("the experiment is valid");
    let control = Control {
        jobs: 2,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let run_cell = |cell| {
        runner::run_cell(cell, experiment.seed, experiment.trials, control).expect("the cell runs")
    };
    let results = experiment.cells.iter().filter_map(run_cell).collect();
    (experiment, results)
}

/// Renders the content of a report, inside a root element.
fn render_main(experiment: &Experiment, results: &[CellResult]) -> String {
    html! { main { (render(experiment, results, &[]).0) } }.into_string()
}

fn body(html: &str) -> Document<'_> {
    Document::parse(html).unwrap_or_else(|error| panic!("{error} in {html}"))
}

#[test]
fn report_contains_charts_and_tables() {
    let (experiment, results) = run_experiment(MIXED);
    let html = render_main(&experiment, &results);
    let body = body(&html);
    let texts = |tag: &str| -> Vec<&str> {
        let nodes = body.descendants().filter(|node| node.has_tag_name(tag));
        nodes
            .filter_map(|node| node.text())
            .map(str::trim)
            .collect()
    };
    let charts = texts_of_class(body.root(), "heading");
    let histograms = texts("figcaption");
    assert_eq!(
        charts,
        [
            "fraction of trials that reached all nodes",
            "fraction of nodes reached",
            "messages per node and broadcast",
        ]
    );
    assert!(texts("text").contains(&"fanout"));
    assert!(histograms[0].contains("loss 0%") && histograms[0].contains("nodes 8"));
    for result in &results {
        assert_eq!(histogram::bins(result).iter().sum::<u64>(), 16);
    }
    let svgs = body.descendants().filter(|node| node.has_tag_name("svg"));
    assert_eq!(svgs.count(), charts.len() + histograms.len());
    let cells = texts("td");
    for result in results.iter().filter(|result| result.strategy != "flood") {
        let estimate = result.estimate(Metric::MessagesPerNode, Confidence::P95);
        let text = table::format_estimate(
            Metric::MessagesPerNode,
            &estimate.expect("the metric was measured"),
        );
        assert!(cells.contains(&text.as_str()), "{text} is not in the table");
    }
    // The browser does not fetch a namespace.
    let html = html.replace(r#"xmlns="http://www.w3.org/2000/svg""#, "");
    for external in [
        "http:", "https:", "src=", "url(", "@import", "<script", "<link",
    ] {
        assert!(!html.contains(external), "{external}");
    }
}

/// Runs two trials of each cell of an experiment, and returns the report.
fn report(text: &str) -> String {
    let (experiment, results) = run_experiment(&format!("trials = 2\n{text}"));
    render_main(&experiment, &results)
}

fn texts_of_class(parent: roxmltree::Node, class: &str) -> Vec<String> {
    let elements = parent
        .descendants()
        .filter(|node| node.attribute("class") == Some(class));
    let lines = |node: roxmltree::Node| {
        let texts = node.descendants().filter(roxmltree::Node::is_text);
        Vec::from_iter(texts.filter_map(|each| each.text())).join(" ")
    };
    elements.map(lines).collect()
}

/// Returns the texts of the elements with the class or name `tag` in the first figure of a report.
fn first_figure(html: &str, tag: &str) -> Vec<String> {
    let document = body(html);
    let figure = document
        .descendants()
        .find(|node| node.has_tag_name("figure"))
        .unwrap();
    if tag != "text" {
        return texts_of_class(figure, tag);
    }
    let elements = figure.descendants().filter(|node| node.has_tag_name(tag));
    elements
        .filter_map(|node| Some(node.text()?.trim().to_owned()))
        .collect()
}

#[test]
fn legend_names_the_settings_in_which_series_differ() {
    for (text, x_label, legend) in [
        (
            "cells = [{ strategy = 'sample:fanout={f}', vary.f = [3, 4] }, \
             { strategy = 'flood', topology = 'star' }]",
            "fanout",
            [
                "topology total, strategy sample:fanout=…",
                "topology star, strategy flood: 100%",
            ],
        ),
        (
            "[defaults]\nstrategy = 'views:redraw={r}'\nvary.r = ['1s', '5s', 'never']\n\
             nodes = 3\nidle = '1s'\nstart = '100ms'",
            "redraw (ms)",
            ["redraw …", "redraw never: 100%"],
        ),
        (
            "defaults = { strategy = 'flood', latency = ['1ms', '1s', '5ms exponential'] }",
            "latency (ms)",
            ["latency …", "latency … exponential"],
        ),
        (
            "[defaults]\nstrategy = ['sample:share={p}', 'sample:probability={p}']\n\
             vary.p = [0.1, '20%']",
            "share or probability (%)",
            ["share …", "probability …"],
        ),
        (
            "defaults = { strategy = 'flood', nodes = [3, 4] }\n\
             cells = [{}, { uplink = '1MB/s' }]",
            "nodes, log scale",
            ["uplink not set", "uplink 1MB/s"],
        ),
        // A default is a point. Only a limit that is not set has no place on the axis.
        (
            "cells = [{ label = 'a', strategy = 'flood', loss = ['1%', '2%'] }, \
             { label = 'b', strategy = 'flood' }]",
            "loss (%)",
            ["a", "b"],
        ),
        (
            "cells = [{ label = 'a', strategy = 'flood', uplink = ['1MB/s', '2MB/s'] }, \
             { label = 'b', strategy = 'flood' }]",
            "uplink (MB/s)",
            ["a", "b, uplink unlimited: 100%"],
        ),
        (
            "cells = [{ label = 'a', strategy = 'sample:fanout={f}', vary.f = [1, 2] }, \
             { label = 'b', strategy = 'sample' }]",
            "fanout",
            ["a", "b"],
        ),
        (
            "cells = [{ label = 'a', strategy = 'sample:fanout={f}', vary.f = [1, 2] }, \
             { label = 'b', strategy = 'sample:share=100%' }]",
            "fanout",
            ["a", "b: 100%"],
        ),
        (
            "x = 'peers told'\n[defaults]\nstrategy = 'sample:fanout={peers told}'\n\
             vary.'peers told' = [1, 2]\nnodes = [3, 4]",
            "peers told",
            ["nodes 3", "nodes 4"],
        ),
        (
            "x = 'loss'\n\
             cells = [{ label = 'mine', strategy = 'flood', nodes = [3, 4], loss = '1%' }]",
            "loss (%)",
            ["mine, nodes 3", "mine, nodes 4"],
        ),
        (
            "x = 'messages-per-broadcast'\n\
             defaults = { label = 'mine', strategy = 'flood', until = 'reached-all' }",
            "messages per broadcast",
            ["mine", "an arrow marks a lower bound"],
        ),
    ] {
        let html = report(text);
        assert_eq!(first_figure(&html, "entry"), legend);
        assert!(
            first_figure(&html, "text").contains(&x_label.to_owned()),
            "{text}"
        );
    }
}

#[test]
fn legend_of_thresholds_repeats_nothing() {
    let (experiment, _) = run_experiment(
        "[[threshold]]\nparameter = 'fanout'\ntarget = [0.5, 0.8]\ntrials = 100\n\
         conditions = { strategy = 'sample:fanout={fanout}', nodes = [3, 4] }",
    );
    let control = Control {
        jobs: 1,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let mut thresholds = Vec::new();
    for search in &experiment.searches {
        let outcome = search.run(experiment.seed, control, &|_| {});
        thresholds.extend(outcome.unwrap().finished());
    }

    let html = html! { main { (render(&experiment, &[], &thresholds).0) } }.into_string();
    assert_eq!(
        first_figure(&html, "entry"),
        ["target 50%", "target 80%", "theory"]
    );
}

#[test]
fn rows_that_sweep_no_number_are_bars() {
    let html = report("defaults.strategy = ['sample:fanout=1', 'sample:share=100%']");
    assert_eq!(first_figure(&html, "name"), ["fanout 1", "share 100%"]);
    assert_eq!(first_figure(&html, "value"), ["0%", "100%"]);
}

#[test]
fn series_keeps_its_color_if_another_has_no_data() {
    // No value gets around the ring, so the ring is missing from the chart of the time.
    let html = report(
        "[defaults]\nstrategy = 'hop-limit:hops={h}'\nvary.h = [2, 3]\ntopology = ['ring', 'star']",
    );
    let document = body(&html);
    let entries = document
        .descendants()
        .filter(|node| node.text() == Some("topology star"));
    let colors: Vec<&str> = entries
        .filter(roxmltree::Node::is_element)
        .filter_map(|node| node.parent()?.prev_sibling()?.attribute("fill"))
        .collect();
    assert_eq!(colors, [colors[0]; 3]);
}

#[test]
fn residue_of_zero_has_a_tick_on_its_logarithmic_axis() {
    let html = report("metrics = ['residue']\ndefaults = { strategy = 'flood', nodes = [3, 4] }");
    let texts = first_figure(&html, "text");
    assert!(texts.contains(&"nodes missed (%), log scale".to_owned()));
    assert!(texts.contains(&"0".to_owned()));
}

#[test]
fn table_leaves_out_settings_of_labels_and_of_skipped_blocks() {
    let (mut experiment, results) = run_experiment(
        "trials = 1\ndefaults = { strategy = 'flood', nodes = [3, 4] }\n\
         cells = [{ label = 'a' }, { label = 'b', topology = 'line', full = true }]",
    );
    assert_eq!(table::brief(&results, &[]).headers, ["series", "nodes"]);
    assert_eq!(
        table::detailed(&results, &[]).headers,
        ["series", "nodes", "topology"]
    );

    experiment.prepare(false);
    assert_eq!(
        experiment.cells[0].labels,
        [("nodes".to_owned(), "3".to_owned())]
    );
}

#[test]
fn chart_keys_that_cannot_apply_are_errors() {
    let search = "[[threshold]]\nparameter = 'fanout'\ntarget = 0.9\n\
        conditions.strategy = 'sample:fanout={fanout}'";
    for (text, message) in [
        (
            "x = 'topology'\ndefaults.strategy = 'flood'".to_owned(),
            "invalid value `topology`",
        ),
        (
            "x = 'loss'\ndefaults.strategy = 'flood'".to_owned(),
            "invalid value `loss`",
        ),
        (format!("x = 'nodes'\n{search}"), "`x` does not apply"),
        (
            format!("{search}\nconditions.label = 'a'"),
            "`label` does not apply",
        ),
    ] {
        let error = Experiment::parse("test", &text, &Registry::new()).unwrap_err();
        assert!(error.message().starts_with(message), "{error}");
        assert!(!error.to_string().contains("did you mean"), "{error}");
    }
}

/// Generates a `[[cells]]` block, each of whose conditions is missing, fixed or varied.
fn block() -> impl Strategy<Value = String> {
    let choices = [
        vec![
            "strategy = 'flood'",
            "strategy = ['sample:fanout=2', 'sample:fanout=1', 'sample:share=50%']",
            "strategy = ['sample:probability=0.3', 'sample:probability=60%']",
            "strategy = ['hop-limit:hops=1,fanout=1', 'hop-limit:hops=2,fanout=2']",
        ],
        vec!["nodes = 4", "nodes = [5, 4]"],
        vec!["", "", "loss = '10%'", "loss = [0, '50%']"],
        vec!["", "", "latency = ['1s', '2ms', '3ms uniform']"],
        vec!["", "topology = 'ring'"],
        vec!["", "label = 'same'"],
    ];
    choices
        .map(prop::sample::select)
        .prop_map(|lines| format!("[[cells]]\n{}\n", lines.join("\n")))
}

/// Asserts that the chart of `metric` shows the rows of `results`, as their CSV file has them.
fn assert_chart_matches_table(results: &[CellResult], swept: &str, metric: Metric) {
    let (column, x_scale) = match swept {
        "latency" => ("latency-ms", 1.0),
        "loss" | "share" | "probability" => (swept, 100.0),
        _ => (swept, 1.0),
    };
    let y_scale = if metric.is_fraction() { 100.0 } else { 1.0 };

    let groups = rows::group(results, Some(swept));
    let chart = metrics::lines(&groups, metric, None).unwrap();
    assert_eq!(
        groups.iter().flat_map(|group| &group.rows).count(),
        results.len()
    );
    assert_eq!(chart.series.len(), groups.len().min(chart::PALETTE.len()));
    assert!(chart.series.iter().map(|series| &series.name).all_unique());

    for (series, group) in chart.series.iter().zip(&groups) {
        let mut other_conditions = Vec::new();
        for (point, (number, row)) in series.points.iter().zip_eq(&group.rows) {
            let estimate = row.estimate(metric, Confidence::P95).unwrap();
            assert_eq!(point.y, estimate.value * y_scale);
            assert!(point.high <= chart.y.range.end);
            // The CSV file leaves out the defaults of parameters.
            if let Some(text) = row.condition(column) {
                assert!(number.is_some());
                let x: f64 = text.parse().unwrap();
                assert!((point.x - x * x_scale).abs() < 1e-9);
                assert!(chart.x.range.contains(&point.x));
            }

            // The length of a round follows the latency.
            let mut conditions = row.conditions.clone();
            conditions.retain(|(name, _)| name != column && name != "round-ms");
            other_conditions.push(conditions);
        }
        assert!(other_conditions.iter().all_equal(), "{}", series.name);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn points_are_cells_and_lines_vary_one_setting(blocks in prop::collection::vec(block(), 1..4)) {
        let (_, results) = run_experiment(&format!("trials = 2\n{}", blocks.concat()));
        let numbers = results.iter().flat_map(|result| &result.numbers);
        let given = numbers.filter(|number| !number.is_default);
        for swept in given.map(|number| &number.name).unique() {
            assert_chart_matches_table(&results, swept, Metric::Coverage);
            assert_chart_matches_table(&results, swept, Metric::MessagesPerNode);
        }
    }
}

#[test]
fn user_text_is_escaped() {
    const INJECTION: &str = "<script>alert(1)</script>\"'&\u{7}";
    let (mut experiment, mut results) = run_experiment(MIXED);
    for result in &mut results {
        result.strategy = INJECTION.to_owned();
        let label = (
            INJECTION.to_owned(),
            format!("{INJECTION}{}", result.scale.nodes),
        );
        result.labels.push(label);
        result.series = Some(INJECTION.to_owned());
    }
    for text in [
        &mut experiment.title,
        &mut experiment.description,
        &mut experiment.source,
    ] {
        INJECTION.clone_into(text);
    }
    let html = render_main(&experiment, &results);
    assert!(!html.contains("<script"), "a label was not escaped");
    assert!(html.contains("&lt;script&gt;alert(1)"));
    body(&html);
}

proptest! {
    #[test]
    fn chart_is_well_formed_for_any_values(
        points in prop::collection::vec((any::<f64>(), -1e3..1e3, any::<f64>()), 0..8),
    ) {
        for transposed in [false, true] {
            let point = |&(a, b, high): &(f64, f64, f64)| {
                let (x, y) = if transposed { (b, a) } else { (a, b) };
                Point { high, ..Point::new(x, y) }
            };
            let series = vec![Series::new(Kind::Measured, "", points.iter().map(point).collect())];
            let chart = Chart::new(String::new(), "x", "y", series).render().svg.into_string();
            let document = Document::parse(&chart).expect("the chart is valid XML");
            let markers = document.descendants().filter(|node| node.has_tag_name("circle"));
            prop_assert!(markers.clone().count() >= points.len());
            for marker in markers {
                let coordinate = |name| marker.attribute(name).unwrap().parse::<i32>().unwrap();
                prop_assert!((0..720).contains(&coordinate("cx")) && (0..360).contains(&coordinate("cy")));
            }
        }
    }
}

#[test]
fn tight_axis_spreads_out_high_percentages() {
    let range = axis::Axis::tight([98.4, f64::NAN, 100.0].into_iter()).range;
    assert!((98.3..98.4).contains(&range.start) && (100.0..100.1).contains(&range.end));
    assert!(!axis::Axis::tight([0.0].into_iter()).range.is_empty());
}

#[test]
fn axis_of_percentages_has_no_room_for_a_tick_above_100() {
    for lowest in [90.0, 99.5, 100.0] {
        let range = axis::Axis::fit([lowest, 100.0].into_iter()).range;
        let room = (range.end - 100.0) / (range.end - range.start);
        assert!(0.0 < room && room < 0.05, "{range:?}");
    }
}

#[test]
fn logarithmic_axis_has_several_ticks() {
    use plotters::coord::ranged1d::Ranged as _;

    let ticks = |values: [f64; 2]| axis::Axis::fit(values.into_iter()).key_points(9);
    assert_eq!(
        ticks([12.0, 1200.0]),
        [20.0, 50.0, 100.0, 200.0, 500.0, 1000.0]
    );
    for largest in [1e2, 1e3, 1e4, 1e5, 1e9, 1e10, 1e50] {
        let count = ticks([1.5, largest]).len();
        assert!((4..=9).contains(&count), "{largest}: {count}");
    }
}

#[test]
fn contender_has_the_same_color_in_every_chart() {
    use tradeoff::{Contender, Tradeoff};

    // A survey has more contenders than there are colors.
    for count in [4, 20] {
        let chart = |first: u32| Tradeoff {
            title: "",
            axes: ["x", "y"].map(str::to_owned),
            ring: "best".to_owned(),
            omission: None,
            contenders: (first..count)
                .map(|index| Contender {
                    name: format!("node {index}"),
                    suffix: String::new(),
                    is_beaten: index > 3,
                    cost: index.into(),
                    value: panels::Height {
                        mean: [index.min(3).into(); 2],
                        extremes: [0.0, 3.0],
                    },
                })
                .collect(),
        };
        // The first contender has no latency, because none of its values arrived.
        let figures = tradeoff::figures(&[chart(0), chart(1)]);

        let [first, second] = [0, 1].map(|index| {
            let html = figures[index].svg.clone().into_string();
            let document = body(&html);
            let legend = document.descendants().filter_map(|node| {
                let color = node
                    .attribute("fill")
                    .filter(|_| node.text() == Some("●"))?;
                Some((
                    texts_of_class(node.next_sibling()?, "entry").concat(),
                    color.to_owned(),
                ))
            });
            legend.collect::<Vec<(String, String)>>()
        });
        assert!(second.len() >= 3, "{second:?}");
        assert_eq!(first[1..], second);
    }
}

/// Returns the chart of `count` lines, each with one measurement that has this `mean`.
fn panel(count: usize, mean: [f64; 2]) -> String {
    use panels::{Height, Line, Marker, Measurement, Panel, Parameter};

    let line = |index| Line {
        name: format!("line {index}"),
        measurements: vec![Measurement {
            x: Some(1.0),
            y: Height {
                mean,
                extremes: mean,
            },
            name: format!("line {index}"),
            marker: if index == 0 {
                Marker::Winner
            } else {
                Marker::Plain
            },
        }],
    };
    let panel = Panel {
        title: "Latency".to_owned(),
        y_label: "ms".to_owned(),
        lines: (0..count).map(line).collect(),
        limit: None,
        omission: None,
    };
    let parameter = Parameter {
        label: "x".to_owned(),
        categories: Vec::new(),
    };
    panels::figures(&parameter, &[panel])
        .remove(0)
        .svg
        .into_string()
}

#[test]
fn no_two_lines_look_alike_and_the_winner_is_named_once() {
    let svg = panel(panels::MAX_LINES, [1.0, 1.0]);
    let document = body(&svg);
    let symbols = document
        .descendants()
        .filter(|node| node.attribute("class") == Some("symbol"));
    let looks = std::collections::BTreeSet::from_iter(
        symbols.map(|node| (node.text(), node.attribute("fill"))),
    );
    assert_eq!(looks.len(), panels::MAX_LINES + 1);

    let legend = texts_of_class(document.root(), "entry");
    assert_eq!(
        legend.iter().filter(|text| text.contains("line 0")).count(),
        1
    );
}

#[test]
fn range_is_a_bar_and_zero_has_a_plain_axis() {
    let bars = |mean| panel(1, mean).matches(r#"opacity="0.6""#).count();
    assert_eq!([bars([0.0, 900.0]), bars([900.0, 900.0])], [1, 0]);
    assert!(!panel(1, [0.0, 0.0]).contains("e-9") && !panel(1, [0.0, 0.0]).contains("e-10"));
}
