use std::sync::atomic::AtomicBool;

use crate::runner::{self, Control};
use roxmltree::{Document, ParsingOptions};

use super::*;
use proptest::prelude::*;

/// Samples of two sizes, told by fan-outs 1 to 3 at two losses, and flooding beside them.
const MIXED: &str = r#"
    title = "Mixed"
    trials = 16
    [all]
    nodes = [8, 16]
    loss = ["0%", "10%"]
    [[cells]]
    strategy = "sample:fanout={f}"
    vary = { f = [1, 2, 3] }
    expect = { coverage = ".5" }
    [[cells]]
    strategy = "flood"
"#;

fn played() -> (Experiment, Vec<CellResult>) {
    let experiment = Experiment::parse("test", MIXED).expect("an experiment");
    let control = Control {
        jobs: 2,
        stop: &AtomicBool::new(false),
        progress: &|_| {},
    };
    let play =
        |cell| runner::play(cell, experiment.seed, experiment.trials, control).expect("played");
    let results = experiment.cells.iter().filter_map(play).collect();
    (experiment, results)
}

/// The page's body as XML, which it is but for the head's unclosed elements.
fn body(html: &str) -> Document<'_> {
    let start = html.find("<main>").expect("a main part");
    let end = html.find("</main>").expect("its end") + "</main>".len();
    let body = &html[start..end];
    Document::parse_with_options(body, ParsingOptions::default())
        .unwrap_or_else(|error| panic!("{error} in {body}"))
}

#[test]
fn a_page_has_charts_of_what_was_varied_and_the_numbers_of_the_tables() {
    let (experiment, results) = played();
    let html = page(&experiment, &results, &[]);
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
            "everybody",
            "rounds-100",
            "messages-per-node",
            "coverage",
            "Over time"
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
        let estimate = result.estimate(Figure::MessagesPerNode, Confidence::P95);
        let text = table::shown(Figure::MessagesPerNode, &estimate.expect("an estimate"));
        assert!(cells.contains(&text.as_str()), "{text} is not in the table");
    }
    assert!(texts("li").contains(&"target"));
    // The browser does not fetch a namespace.
    let html = html.replace(r#"xmlns="http://www.w3.org/2000/svg""#, "");
    for outside in [
        "http:", "https:", "src=", "url(", "@import", "<script", "<link",
    ] {
        assert!(!html.contains(outside), "{outside}");
    }
}

#[test]
fn what_users_write_is_text_wherever_it_appears() {
    const EVIL: &str = "<script>alert(1)</script>\"'&\u{7}";
    let (mut experiment, mut results) = played();
    for result in &mut results {
        result.strategy = EVIL.to_owned();
        let label = (EVIL.to_owned(), format!("{EVIL}{}", result.scale.nodes));
        result.labels.push(label);
    }
    for text in [
        &mut experiment.title,
        &mut experiment.about,
        &mut experiment.source,
    ] {
        EVIL.clone_into(text);
    }
    let html = page(&experiment, &results, &[]);
    assert!(!html.contains("<script"), "a label became markup");
    assert!(html.contains("&lt;script&gt;alert(1)"));
    body(&html);
}

proptest! {
    #[test]
    fn any_numbers_make_a_well_formed_chart(
        points in prop::collection::vec((any::<f64>(), -1e3..1e3, any::<f64>()), 0..8),
    ) {
        for turned in [false, true] {
            let point = |&(a, b, high): &(f64, f64, f64)| {
                let (x, y) = if turned { (b, a) } else { (a, b) };
                Point { high, ..Point::new(x, y) }
            };
            let series = vec![Series::measured("", points.iter().map(point).collect())];
            let chart = Chart::new(String::new(), ["x", "y"], series).render().into_string();
            let document = Document::parse(&chart).expect("XML");
            let markers = document.descendants().filter(|node| node.has_tag_name("circle"));
            prop_assert!(markers.clone().count() >= points.len());
            for marker in markers {
                let coordinate = |name| marker.attribute(name).unwrap().parse::<i32>().unwrap();
                prop_assert!((0..720).contains(&coordinate("cx")) && (0..360).contains(&coordinate("cy")));
            }
        }
    }
}
