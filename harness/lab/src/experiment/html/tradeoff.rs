//! Charts of a benefit, such as the probability of reaching all nodes, against its cost in messages.

use std::collections::BTreeMap;

use maud::Markup;

use super::chart::{Chart, PALETTE, Point, Series};
use super::dimensions::differing_conditions;
use crate::Milestone;
use crate::cell::STRATEGY;
use crate::interval::Confidence;
use crate::measure::Metric;
use crate::result::CellResult;

const COST: Metric = Metric::MessagesPerNode;
const RELIABILITY: Metric = Metric::Reached(Milestone::P100);

/// The conditions that a strategy has to cope with. Cells compete only if they share all of them.
pub(crate) const ENVIRONMENT: [&str; 12] = [
    "nodes",
    "latency-ms",
    "latency-shape",
    "loss",
    "immune",
    "immune-hubs",
    "uplink",
    "payload",
    "faults",
    "origin",
    "broadcasts",
    "every-ms",
];

/// Returns one chart for each environment in which several strategies or parameters were measured.
pub(super) fn charts(cells: &[CellResult]) -> Vec<Chart> {
    // Any other condition, such as a topology, may be part of an approach. It is part of the
    // environment if the same strategy, with the same parameters, was measured under several.
    let mut names = ENVIRONMENT.to_vec();
    for name in differing_conditions(cells).into_keys() {
        let mut first_values = BTreeMap::new();
        let is_varied = cells.iter().any(|cell| {
            let value = cell.condition(name);
            *first_values.entry(&cell.strategy).or_insert(value) != value
        });
        if is_varied && !names.contains(&name) {
            names.push(name);
        }
    }
    names.retain(|name| {
        cells
            .iter()
            .any(|cell| cell.condition(name) != cells[0].condition(name))
    });

    let mut environments: Vec<Vec<&CellResult>> = Vec::new();
    for cell in cells {
        let same = environments.iter_mut().find(|rivals| {
            names
                .iter()
                .all(|name| rivals[0].condition(name) == cell.condition(name))
        });
        match same {
            Some(rivals) => rivals.push(cell),
            None => environments.push(vec![cell]),
        }
    }

    environments
        .iter()
        .filter(|rivals| rivals.len() > 1)
        .map(|rivals| chart(rivals, &names))
        .collect()
}

/// Charts the cells of one environment, which the conditions called `names` tell from the others.
fn chart(cells: &[&CellResult], names: &[&str]) -> Chart {
    let mut measured: Vec<(&CellResult, Point)> = cells
        .iter()
        .filter_map(|&cell| Some((cell, point(cell)?)))
        .collect();
    measured.sort_by(|(_, left), (_, right)| left.x.total_cmp(&right.x));

    let mut by_strategy: BTreeMap<String, Vec<Point>> = BTreeMap::new();
    let mut front = Vec::new();
    let mut front_names = Vec::new();
    for (cell, point) in &measured {
        // The title names the conditions, so the legend must say where one had no effect.
        let mut strategy = cell.condition(STRATEGY).unwrap_or_default().to_owned();
        for condition in &cell.ineffective {
            strategy += &format!(", {} {}", condition.name, condition.mark());
        }
        // The cost of trials that were cut off is not a total, so it does not compete.
        let has_total = !cell.is_lower_bound(COST);
        if !has_total {
            strategy += ", cost until cut off";
        }
        by_strategy.entry(strategy).or_default().push(*point);

        let is_beaten = measured
            .iter()
            .any(|(rival, other)| !rival.is_lower_bound(COST) && dominates(other, point));
        if has_total && !is_beaten {
            front.push(*point);
            front_names.push(cell.strategy.as_str());
        }
    }

    let mut series: Vec<Series> = by_strategy
        .into_iter()
        .map(|(name, points)| Series::scattered(&name, points))
        .collect();
    let legend = format!("Pareto front, from the left: {}", front_names.join("; "));
    series.push(Series::reference(&legend, front));

    let mut title = vec!["Reliability against cost".to_owned()];
    for name in names {
        title.extend(
            cells[0]
                .condition(name)
                .map(|value| format!("{name} {value}")),
        );
    }
    Chart::new(
        title.join(", "),
        COST.description(),
        RELIABILITY.description(),
        series,
    )
}

fn point(cell: &CellResult) -> Option<Point> {
    let reliability = cell.estimate(RELIABILITY, Confidence::P95)?;
    Some(Point {
        x: cell.estimate(COST, Confidence::P95)?.value,
        y: reliability.value,
        low: reliability.interval.low,
        high: reliability.interval.high,
    })
}

/// Returns `true` if `better` is cheaper or more reliable than `worse`, and no worse in the other.
fn dominates(better: &Point, worse: &Point) -> bool {
    (better.x <= worse.x && better.y > worse.y) || (better.x < worse.x && better.y >= worse.y)
}

/// The direction in which the values of a [`figure`] improve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Better {
    /// Higher is better, as for reliability.
    Higher,
    /// Lower is better, as for latency.
    Lower,
}

/// A named point of a [`figure`].
#[derive(Clone, Debug)]
pub struct Contender {
    /// The name beside the point and in the legend. It must have no control characters.
    pub name: String,
    /// The position on the x axis. Lower is better.
    pub cost: f64,
    /// The position on the y axis.
    pub value: f64,
    /// The lower end of the error bar.
    pub low: f64,
    /// The upper end of the error bar.
    pub high: f64,
}

/// Renders the trade-off chart of results from outside the lab, with the labels of the x and y axes
/// in `axes`. Colors follow the order of `contenders`, so charts of the same ones agree.
///
/// Returns `None` if there are no `contenders`.
#[must_use]
pub fn figure(
    title: &str,
    axes: [&str; 2],
    better: Better,
    contenders: &[Contender],
) -> Option<Markup> {
    if contenders.is_empty() {
        return None;
    }

    let merit = |contender: &Contender| match better {
        Better::Higher => Point::new(contender.cost, contender.value),
        Better::Lower => Point::new(contender.cost, -contender.value),
    };
    // With more contenders than colors, the legend could not tell them apart.
    let names_all = contenders.len() <= PALETTE.len();

    let mut series = Vec::new();
    let mut front = Vec::new();
    let mut others = Vec::new();
    let mut labels = Vec::new();
    for contender in contenders {
        let point = Point {
            x: contender.cost,
            y: contender.value,
            low: contender.low,
            high: contender.high,
        };
        let is_beaten = contenders
            .iter()
            .any(|other| dominates(&merit(other), &merit(contender)));
        // The labels of the front are placed first, in case there is no room for all.
        let label_index = if is_beaten { labels.len() } else { front.len() };
        labels.insert(label_index, (contender.name.clone(), point));
        if !is_beaten {
            front.push(point);
        }
        if names_all || !is_beaten {
            series.push(Series::scattered(&contender.name, vec![point]));
        } else {
            others.push(point);
        }
    }
    front.sort_by(|left, right| left.x.total_cmp(&right.x));
    series.push(Series::scattered("others", others));
    series.push(Series::reference("not beaten on both axes", front));

    let [x_label, y_label] = axes;
    let chart = Chart::new(title.to_owned(), x_label, y_label, series);
    Some(chart.with_labels(labels).render())
}
