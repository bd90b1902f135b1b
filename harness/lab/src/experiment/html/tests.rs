use std::sync::atomic::AtomicBool;

use swelkie_nodes::Registry;

use crate::runner::{self, Control};
use roxmltree::Document;

use super::*;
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
    html! { main { (render(experiment, results, &[])) } }.into_string()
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
    let charts = texts("figcaption");
    let (charts, histograms) = charts.split_at(charts.len() - results.len());
    assert_eq!(
        charts,
        [
            "fraction of trials that reached all nodes",
            "fraction of nodes reached",
            "messages per node and broadcast",
            "Reliability against cost, nodes 8, loss 0",
            "Reliability against cost, nodes 8, loss 0.1",
            "Reliability against cost, nodes 16, loss 0",
            "Reliability against cost, nodes 16, loss 0.1",
            "Coverage over time (the first 12 of 16 series)"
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
    assert!(texts("li").contains(&"expected"));
    // The browser does not fetch a namespace.
    let html = html.replace(r#"xmlns="http://www.w3.org/2000/svg""#, "");
    for external in [
        "http:", "https:", "src=", "url(", "@import", "<script", "<link",
    ] {
        assert!(!html.contains(external), "{external}");
    }
}

#[test]
fn comparison_shows_baselines_and_the_pareto_front() {
    // A fanout of 1 is cheap and unreliable. Acknowledgments only add to the cost of flooding.
    let (experiment, results) = run_experiment(
        r#"
        title = "Comparison"
        trials = 16
        [defaults]
        nodes = 16
        strategy = ["sample:fanout=1", "sample:fanout=15", "flood", "flood-retry"]
        "#,
    );
    let html = render_main(&experiment, &results);
    let first_chart = html.split("</figure>").next().unwrap();
    assert_eq!(first_chart.matches(r#"class="baseline""#).count(), 2);
    assert!(first_chart.contains(">strategy flood: 1"));
    assert!(
        html.contains("from the left: sample:fanout=1; flood<"),
        "{html}"
    );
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
            let series = vec![Series::measured("", points.iter().map(point).collect())];
            let chart = Chart::new(String::new(), "x", "y", series).render().into_string();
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
            axes: ["x", "y"],
            contenders: (first..count)
                .map(|index| Contender {
                    name: format!("node {index}"),
                    suffix: String::new(),
                    is_beaten: index > 3,
                    cost: index.into(),
                    value: index.min(3).into(),
                    low: 0.0,
                    high: 3.0,
                })
                .collect(),
        };
        // The first contender has no latency, because none of its values arrived.
        let figures = tradeoff::figures(&[chart(0), chart(1)]);

        let [first, second] = [0, 1].map(|index| {
            let html = figures[index].clone().into_string();
            let document = body(&html);
            let legend = document.descendants().filter_map(|node| {
                Some((node.text()?.to_owned(), node.attribute("style")?.to_owned()))
            });
            legend.collect::<Vec<(String, String)>>()
        });
        assert!(second.len() >= 3, "{second:?}");
        assert_eq!(first[1..], second);
    }
}
