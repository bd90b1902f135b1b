//! Charts of threshold searches.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

use itertools::Itertools as _;
use swelkie_protocol::units::exact_fraction;

use super::chart::{Band, Chart, Kind, PALETTE, Point, Series};
use super::scaled_point;
use crate::curve::Curve;
use crate::effect::with_mark;
use crate::estimate::Estimate;
use crate::experiment::conclusion::describe_conditions;
use crate::interval::{Confidence, Proportion};
use crate::threshold::{Candidates, Search, Threshold, adjective};

/// The chart "Near the target" shows a setting if its loss is at most this multiple of the loss
/// that the target allows. The loss is the share of broadcasts that did not reach all nodes, so
/// with a target of 99%, the chart shows the settings that achieve 97% or more.
const CLOSE_UP_FACTOR: f64 = 3.0;

/// Returns a chart by cluster size for each parameter that was searched at several sizes, and then
/// a curve for each set of conditions. `thresholds[i]` is the result of `searches[i]`, and later
/// searches may have no result.
pub(super) fn charts(searches: &[Search], thresholds: &[Threshold]) -> Vec<Chart> {
    let mut charts = Vec::new();
    for parameter in thresholds.iter().map(|found| &found.parameter).unique() {
        let found: Vec<&Threshold> = thresholds
            .iter()
            .filter(|threshold| threshold.parameter == *parameter)
            .collect();
        if !found.iter().map(|threshold| threshold.nodes).all_equal() {
            charts.push(size_chart(&found));
        }
    }

    // Searches that differ only in their target measure the same curve.
    let results = searches.iter().zip(thresholds);
    for (search, _) in results.clone().unique_by(|(search, _)| search.cell.key()) {
        let targets: Vec<&Threshold> = results
            .clone()
            .filter(|(other, _)| other.cell.key() == search.cell.key())
            .map(|(_, threshold)| threshold)
            .collect();
        charts.push(curve(search, &targets));
    }
    charts
}

/// Returns the factor from a parameter's values to those on its axis, and the label of the axis.
fn axis_of(threshold: &Threshold) -> (f64, String) {
    if threshold.candidates.are_percentages() {
        (100.0, format!("{} (%)", threshold.parameter))
    } else {
        (1.0, threshold.parameter.clone())
    }
}

/// Returns the part of an axis that the candidates with these `indices` take up. It extends half a
/// step beyond them, so that a single candidate has a width.
fn extent(candidates: &Candidates, indices: &RangeInclusive<usize>, scale: f64) -> Range<f64> {
    let step = match *candidates {
        Candidates::Counts { .. } => 1.0,
        Candidates::Fractions { step, .. } => step,
    };
    let start = candidates.value(*indices.start()) - step / 2.0;
    let end = candidates.value(*indices.end()) + step / 2.0;
    start * scale..end * scale
}

/// Charts the reliability against the parameter, and marks the threshold for each of the `targets`.
fn curve(search: &Search, targets: &[&Threshold]) -> Chart {
    let (scale, x_label) = axis_of(targets[0]);

    // For each candidate, keep only the measurement with the most trials. Every search runs the
    // same sequence of trials for a candidate, so that measurement includes the others.
    let mut measured: Vec<(f64, Proportion)> = Vec::new();
    for threshold in targets {
        for (candidate, evidence) in threshold.observed.evidence() {
            let x = threshold.candidates.value(candidate) * scale;
            measured.push((x, evidence.reached_all));
        }
    }
    measured.sort_by(|(x, trials), (other_x, other)| {
        x.total_cmp(other_x).then(other.trials.cmp(&trials.trials))
    });
    measured.dedup_by_key(|(x, _)| *x);

    let points: Vec<Point> = measured
        .iter()
        .map(|&(x, trials)| scaled_point(x, &Estimate::proportion(trials, Confidence::P95), 100.0))
        .collect();
    let x_min = points.first().map_or(0.0, |point| point.x);
    let y_min = points.iter().map(|point| point.y).fold(100.0, f64::min);

    let mut series = vec![Series::new(Kind::Measured, "", points)];
    let mut bands = Vec::new();
    for threshold in targets {
        if let Some(undecided) = threshold.undecided() {
            let candidates = &threshold.candidates;
            let mut ends = [*undecided.start(), *undecided.end()]
                .into_iter()
                .dedup()
                .map(|end| candidates.label(end));
            bands.push(Band {
                name: format!(
                    "undecided for the target {}: {}",
                    exact_fraction(threshold.target),
                    ends.join(" to ")
                ),
                x: extent(candidates, &undecided, scale),
            });
        }

        let target = threshold.target * 100.0;
        let name = format!(
            "target {}: {} {} {threshold}",
            exact_fraction(threshold.target),
            adjective([*threshold]),
            threshold.parameter
        );
        series.push(match threshold.sufficient_value() {
            // The mark leads from the target across to the curve, and down to the threshold.
            Some(value) => {
                let x = value * scale;
                let corners = [(x_min, target), (x, target), (x, y_min.min(target))];
                Series::new(
                    Kind::Reference,
                    &name,
                    corners.map(|(x, y)| Point::new(x, y)).to_vec(),
                )
            }
            None => Series::baseline(&name, target),
        });
    }

    let setting = describe_conditions(&search.cell, &targets[0].ineffective);
    let placeholder = format!("{{{}}}", search.parameter);
    let strategy = search.cell.strategy.replace(&placeholder, "…");
    let title = format!("{setting}: {strategy}");
    Chart::new(title, &x_label, "reached all (%)", series)
        .with_tight_axes()
        .with_bands(bands)
}

/// Charts the whole curve of a program. Adds a close-up of the settings near the target, whose
/// differences are too small to see in the first chart.
///
/// The points have no error bars. Unlike the trials in `curve`, the broadcasts in one run of a
/// program are not independent: a rare failure can lose all of them at once. If no run happened to
/// have that failure, a confidence interval would be too narrow.
pub(super) fn program_charts(curve: &Curve) -> Vec<Chart> {
    let target = curve.target();
    let all: Vec<Point> = curve
        .points()
        .into_iter()
        .map(|(x, share)| Point::new(x, share * 100.0))
        .collect();
    let mut near = all.clone();
    near.retain(|point| 1.0 - point.y / 100.0 <= CLOSE_UP_FACTOR * (1.0 - target));

    let has_close_up = (2..all.len()).contains(&near.len());
    let mut views = vec![(curve.setting(), Series::new(Kind::Measured, "", all))];
    if has_close_up {
        // Draw the points without a line, which would pass over the settings that are left out.
        views.push((
            "Near the target".to_owned(),
            Series::new(Kind::Scattered, "", near),
        ));
    }

    let bands: Vec<Band> = curve
        .undecided()
        .iter()
        .map(|indices| Band {
            name: format!("undecided: {}", curve.format_range(indices)),
            x: extent(&curve.question.candidates, indices, 1.0),
        })
        .collect();

    let name = format!("target {}", exact_fraction(target));
    let charts = views.into_iter().map(|(title, measured)| {
        let series = vec![measured, Series::baseline(&name, target * 100.0)];
        Chart::new(title, &curve.question.parameter, "reached all (%)", series)
            .with_tight_axes()
            .with_bands(bands.clone())
    });
    charts.collect()
}

/// Returns the name of the series of a threshold, such as `topology grid, target 99%`.
/// It leaves out the labels that `all` thresholds share.
fn series_name(threshold: &Threshold, all: &[&Threshold]) -> String {
    let mut parts = Vec::new();
    for label @ (name, value) in &threshold.labels {
        if all.iter().any(|other| !other.labels.contains(label)) {
            let value = with_mark(&threshold.ineffective, name, value);
            parts.push(format!("{name} {value}"));
        }
    }
    parts.push(format!("target {}", exact_fraction(threshold.target)));
    parts.join(", ")
}

/// Charts the measured and theoretical `thresholds` of one parameter against the number of nodes.
fn size_chart(thresholds: &[&Threshold]) -> Chart {
    let (scale, y_label) = axis_of(thresholds[0]);
    let mut measured: BTreeMap<String, Vec<Point>> = BTreeMap::new();
    let mut theory: BTreeMap<String, Vec<Point>> = BTreeMap::new();
    for threshold in thresholds {
        let name = series_name(threshold, thresholds);
        let x = f64::from(threshold.nodes);

        // A search yields a range, which is drawn as an error bar around its midpoint.
        if let [Some(low), Some(high)] = threshold.values().map(|bound| Some(bound? * scale)) {
            let y = f64::midpoint(low, high);
            measured.entry(name.clone()).or_default().push(Point {
                low,
                high,
                ..Point::new(x, y)
            });
        }
        if let Some(value) = threshold.theory {
            theory
                .entry(name)
                .or_default()
                .push(Point::new(x, value * scale));
        }
    }

    let count = measured.len();
    let series = measured
        .into_iter()
        .take(PALETTE.len())
        .map(|(name, points)| Series::new(Kind::Measured, &name, points))
        .chain(
            theory
                .into_values()
                .map(|points| Series::new(Kind::Reference, "theory", points)),
        )
        .collect();
    let adjective = adjective(thresholds.iter().copied());
    let title = format!("The {adjective} {}", thresholds[0].parameter);
    let mut chart = Chart::new(title, "nodes", &y_label, series);
    chart.omission =
        (count > PALETTE.len()).then(|| format!("the first {} of {count} series", PALETTE.len()));
    chart
}
