//! Charts of a benefit, such as the probability of reaching all nodes, against its cost in messages.

use std::collections::BTreeMap;

use itertools::Itertools as _;
use maud::Markup;

use super::chart::{Chart, GRAY, Label, Point, Series};
use super::dimensions::differing_conditions;
use crate::Milestone;
use crate::cell::STRATEGY;
use crate::interval::Confidence;
use crate::measure::Metric;
use crate::result::CellResult;

const COST: Metric = Metric::MessagesPerNode;
const RELIABILITY: Metric = Metric::Reached(Milestone::P100);

/// The conditions that make up the *environment* of a strategy. Cells are compared in one chart
/// only if they agree in all of these conditions.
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
    // Any other condition, such as the topology, may have been chosen to suit a strategy. Count it
    // as part of the environment only if one strategy, with the same parameters, was measured with
    // several values of the condition.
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

/// Charts the cells of one environment. `names` are the conditions that distinguish this
/// environment from the others.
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
        // If trials were cut off, the cost is only a lower bound, so leave the cell out of the
        // Pareto front.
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

/// A named point of a [`Tradeoff`].
#[derive(Clone, Debug)]
pub struct Contender {
    /// The name beside the point and in the legend. It must have no control characters.
    pub name: String,
    /// What follows the name beside the point, such as ` (90%)`. It may be empty.
    pub suffix: String,
    /// `true` if another contender is better. Contenders that are not beaten are marked with a
    /// ring.
    pub is_beaten: bool,
    /// The position on the x axis. Lower is better.
    pub cost: f64,
    /// The position on the y axis.
    pub value: f64,
    /// The lower end of the error bar.
    pub low: f64,
    /// The upper end of the error bar.
    pub high: f64,
}

/// The contents of a chart of results from outside the lab.
#[derive(Clone, Debug)]
pub struct Tradeoff {
    /// The caption.
    pub title: &'static str,
    /// The labels of the x axis and the y axis.
    pub axes: [&'static str; 2],
    /// The points.
    pub contenders: Vec<Contender>,
}

/// Renders each of `tradeoffs` that has contenders. A name has the same color in all the charts.
#[must_use]
pub fn figures(tradeoffs: &[Tradeoff]) -> Vec<Markup> {
    let all = tradeoffs.iter().flat_map(|tradeoff| &tradeoff.contenders);
    let mut colored: Vec<&str> = all.map(|each| each.name.as_str()).unique().collect();
    // With more contenders than colors, only the best ones get a color, and the others are gray.
    if colored.len() > GRAY {
        colored.retain(|&name| {
            let mut fronts = tradeoffs.iter().flat_map(Tradeoff::front);
            fronts.any(|contender| contender.name == name)
        });
        colored.truncate(GRAY);
    }

    tradeoffs
        .iter()
        .filter(|tradeoff| !tradeoff.contenders.is_empty())
        .map(|tradeoff| tradeoff.chart(&colored).render())
        .collect()
}

impl Contender {
    fn point(&self) -> Point {
        Point {
            x: self.cost,
            y: self.value,
            low: self.low,
            high: self.high,
        }
    }
}

impl Tradeoff {
    /// Returns the contenders that are not beaten.
    fn front(&self) -> impl Iterator<Item = &Contender> {
        self.contenders.iter().filter(|each| !each.is_beaten)
    }

    /// Returns the chart, in which each of the `colored` names has the color with the same index.
    fn chart(&self, colored: &[&str]) -> Chart {
        let color = |contender: &Contender| colored.iter().position(|&name| name == contender.name);

        let mut series = Vec::new();
        let mut others = Vec::new();
        for contender in &self.contenders {
            let point = contender.point();
            match color(contender) {
                Some(color) => {
                    series.push(Series::scattered(&contender.name, vec![point]).with_color(color));
                }
                None => others.push(point),
            }
        }
        series.push(Series::scattered("others", others).with_color(GRAY));

        let front = self.front().map(Contender::point).collect();
        series.push(Series::rings(
            "not beaten by a contender that is as reliable",
            front,
        ));

        // Place the labels of unbeaten contenders first, in case there is no room for all.
        let by_merit = self.contenders.iter().sorted_by_key(|each| each.is_beaten);
        let labels = by_merit.map(|contender| Label {
            text: format!("{}{}", contender.name, contender.suffix),
            point: contender.point(),
            color: color(contender).unwrap_or(GRAY),
        });

        let [x_label, y_label] = self.axes;
        Chart::new(self.title.to_owned(), x_label, y_label, series)
            .with_whole_error_bars()
            .with_labels(labels.collect())
    }
}
