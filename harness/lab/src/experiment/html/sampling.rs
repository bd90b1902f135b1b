//! The chart that compares a user's program with the built-in sampling strategy. It plots
//! reliability (the percentage of values that reached all nodes) against messages per value. The
//! *loss* is 100% minus the reliability.

use itertools::Itertools as _;
use swelkie_protocol::units::exact_fraction;

use super::axis::Axis;
use super::chart::{Chart, GRAY, Kind, Label, Point, Series};
use super::scaled_point;
use crate::curve::{CostCurves, Curve, Performance, SAMPLING};
use crate::threshold::FLOODING;

// Indices in the palette.
const PROGRAM_COLOR: usize = 0;
const SAMPLING_COLOR: usize = 1;
const FLOODING_COLOR: usize = 2;

/// The number of straight segments with which a curved line is drawn, for each factor of e by which
/// the loss changes.
const PIECES: f64 = 3.0;

/// An offset, in percent, that is added to a loss before its logarithm is taken. It keeps the
/// logarithm finite at a reliability of 100%.
const LOSS_OFFSET: f64 = 0.05;

/// Returns the chart, or `None` if the program has no baselines or no known cost.
pub(super) fn chart(curve: &Curve) -> Option<Chart> {
    let CostCurves {
        program,
        compared,
        sampling,
        fanouts,
        flooding,
        lowest,
    } = curve.cost_curves()?;
    let bottom = lowest * 100.0;

    let mut labels = Vec::new();
    for (name, performance) in &program {
        labels.push(Label {
            text: name.clone(),
            point: point(performance)?,
            color: PROGRAM_COLOR,
            is_drawn: true,
        });
    }
    let own: Vec<Point> = labels.iter().map(|label| label.point).collect();
    let other: Vec<Point> = sampling.iter().filter_map(point).collect();
    let flooding = flooding.map(|(cost, share)| Point::new(cost, share * 100.0));

    // Move the label of the compared setting to the front, so that it is kept if not all labels
    // fit.
    labels.swap(0, compared);
    if let Some(point) = flooding {
        let label = Label {
            text: FLOODING.to_owned(),
            point,
            color: FLOODING_COLOR,
            is_drawn: true,
        };
        labels.insert(1, label);
    }
    labels.retain(|label| label.point.y >= bottom);

    let dots: Vec<Point> = own
        .iter()
        .copied()
        .filter(|point| point.y >= bottom)
        .collect();
    let rings: Vec<Point> = fanouts
        .iter()
        .filter_map(point)
        .filter(|point| point.y >= bottom)
        .collect();
    let other_line = line(&other, bottom);
    let visible = dots
        .iter()
        .chain(&rings)
        .chain(&other_line)
        .chain(&flooding);
    let x = Axis::compact(visible.map(|point| point.x).chain([own[compared].x]));
    let y = Axis::tight([bottom, 100.0].into_iter());

    let target = curve.target();
    let target_name = format!("target {}", exact_fraction(target));
    let line_name = format!("{SAMPLING}, from low to high probability");
    let rings_name = format!("{SAMPLING} with a fixed fanout");
    let dots_name = "your node; a bar shows the margin of error";
    let series = vec![
        Series::new(Kind::Line, &line_name, other_line).with_color(SAMPLING_COLOR),
        Series::new(Kind::Rings, &rings_name, rings),
        Series::new(Kind::Scattered, dots_name, dots).with_color(PROGRAM_COLOR),
        Series::new(Kind::Scattered, FLOODING, Vec::from_iter(flooding)).with_color(FLOODING_COLOR),
        Series::baseline(&target_name, target * 100.0).with_color(GRAY),
    ];

    let title = "Reliability against cost. At the same height, further left is cheaper.";
    let chart = Chart::new(
        title.to_owned(),
        "messages per value",
        "% of values that reached all nodes",
        series,
    );
    Some(chart.with_axes(x, y).with_labels(labels))
}

fn point(performance: &Performance) -> Option<Point> {
    Some(scaled_point(
        performance.cost?.value,
        &performance.reliability,
        100.0,
    ))
}

/// Returns the corners of a line through `points`, as far as it is above `bottom`.
///
/// The line is interpolated in the logarithm of the loss, because each further message removes
/// about the same share of the remaining losses. Straight segments would lie below the true curve.
fn line(points: &[Point], bottom: f64) -> Vec<Point> {
    let log_loss = |y: f64| libm::log(100.0 - y + LOSS_OFFSET);

    let mut corners = Vec::new();
    for (from, to) in points.iter().tuple_windows() {
        if from.y < bottom && to.y < bottom {
            continue;
        }

        // The part of the way from `from` to `to` that is visible.
        let rise = log_loss(to.y) - log_loss(from.y);
        let crossing = (log_loss(bottom) - log_loss(from.y)) / rise;
        let start = if from.y < bottom { crossing } else { 0.0 };
        let end = if to.y < bottom { crossing } else { 1.0 };

        let pieces = (PIECES * rise.abs() * (end - start)).ceil().max(1.0);
        for piece in 0..=pieces as u32 {
            let part = start + (end - start) * f64::from(piece) / pieces;
            let loss = libm::exp(log_loss(from.y) + part * rise) - LOSS_OFFSET;
            corners.push(Point::new(from.x + part * (to.x - from.x), 100.0 - loss));
        }
    }
    corners
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_starts_at_the_bottom_and_follows_an_exponential_loss() {
        // The loss falls by a factor of ten with each message.
        let points = [(0.0, 0.0), (2.0, 99.0)].map(|(x, y)| Point::new(x, y));
        let corners = line(&points, 90.0);
        let (first, last) = (corners[0], corners[corners.len() - 1]);
        assert!((first.x - 1.0).abs() < 0.02 && (first.y - 90.0).abs() < 1e-9);
        assert!((last.x - 2.0).abs() < 1e-9 && (last.y - 99.0).abs() < 1e-9);
        assert!(line(&points, 99.5).is_empty());
    }
}
