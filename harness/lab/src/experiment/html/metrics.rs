//! Draws each metric of an experiment's table: as lines if the rows sweep a number, or else as bars.

use itertools::Itertools as _;
use maud::html;

use super::axis::Axis;
use super::chart::{Chart, Kind, Mark, PALETTE, Point, Series};
use super::figure::{Figure, LINE_HEIGHT, MARGIN, WIDTH, text_block};
use super::rows::{self, Group};
use super::scaled_point;
use crate::experiment::Experiment;
use crate::experiment::table::{self, format_brief, format_cell};
use crate::interval::Confidence;
use crate::measure::Metric;
use crate::result::CellResult;
use crate::sweep::{Unit, XAxis};

/// Renders a figure for each of the `metrics` that was measured, apart from one on the x axis.
pub(super) fn figures(
    experiment: &Experiment,
    cells: &[CellResult],
    metrics: &[Metric],
) -> Vec<Figure> {
    let x = experiment.x.as_ref();
    let swept = match x {
        Some(XAxis::Setting(name)) => Some(name.as_str()),
        _ => rows::swept_name(cells),
    };
    let groups = rows::group(cells, swept);
    let marks = match x {
        Some(XAxis::Metric(_)) => Vec::new(),
        _ => percentages_in_title(&experiment.title, &groups),
    };

    metrics
        .iter()
        .filter(|&&metric| x != Some(&XAxis::Metric(metric)))
        .filter(|&&metric| table::measured_values(cells, metric).next().is_some())
        .map(|&metric| match lines(&groups, metric, x) {
            Some(chart) => chart.with_marks(marks.clone()).render(),
            None => bars(&groups, metric),
        })
        .collect()
}

/// Returns a mark for each swept percentage that the `title` of the experiment asks about.
fn percentages_in_title(title: &str, groups: &[Group]) -> Vec<Mark> {
    let title = title.replace(" %", "%");
    let words: Vec<&str> = title
        .split(|c: char| !c.is_ascii_digit() && !matches!(c, '.' | '%'))
        .map(|word| word.trim_end_matches('.'))
        .collect();

    groups
        .iter()
        .flat_map(|group| &group.rows)
        .filter_map(|(number, _)| *number)
        .filter(|number| number.unit == Unit::Percent)
        .unique_by(|number| number.millionths)
        .map(|number| Mark {
            text: format!("{}%", number.value()),
            x: number.value(),
        })
        .filter(|mark| words.contains(&mark.text.as_str()))
        .collect()
}

/// Returns a cell of the table as a point without an x. A share becomes a percentage.
fn measured(cell: &CellResult, metric: Metric) -> Option<Point> {
    let scale = if metric.is_fraction() { 100.0 } else { 1.0 };
    let estimate = cell.estimate(metric, Confidence::P95)?;
    Some(scaled_point(f64::NAN, &estimate, scale))
}

/// Returns the axis of `metric`, which covers all error bars, and the label of that axis.
fn metric_axis(groups: &[Group], metric: Metric) -> (Axis, String) {
    let values = groups
        .iter()
        .flat_map(|group| &group.rows)
        .filter_map(|(_, cell)| measured(cell, metric))
        .flat_map(|point| [point.low, point.y, point.high]);
    let heading = metric.heading();
    match metric {
        Metric::Residue => (Axis::logarithmic(values), heading + " (%)"),
        _ if metric.is_fraction() => (Axis::linear(0.0..100.0), heading + " (%)"),
        _ => (Axis::from_zero(values), heading),
    }
}

/// Returns the axis of the swept number and its label, or `None` if no row has that number.
fn swept_axis(groups: &[Group], x: Option<&XAxis>) -> Option<(Axis, String)> {
    let rows = groups.iter().flat_map(|group| &group.rows);
    let numbers = rows.filter_map(|(number, _)| *number);
    let values = numbers.clone().map(|number| number.value());
    let name = match x {
        Some(XAxis::Setting(name)) => name.clone(),
        _ => numbers.clone().map(|each| &each.name).unique().join(" or "),
    };
    let unit = match numbers.clone().next()?.unit {
        Unit::Nodes => return Some((Axis::logarithmic(values), name)),
        Unit::Count => "",
        Unit::Percent => " (%)",
        Unit::Milliseconds => " (ms)",
        Unit::Bytes => " (bytes)",
        Unit::MegabytesPerSecond => " (MB/s)",
    };
    Some((Axis::from_zero(values), name + unit))
}

/// Charts `metric` against the metric that `x` names, or else against the swept number if there is one.
pub(super) fn lines(groups: &[Group], metric: Metric, x: Option<&XAxis>) -> Option<Chart> {
    let (y_axis, y_label) = metric_axis(groups, metric);
    let (x_axis, x_label) = match x {
        Some(&XAxis::Metric(x_metric)) => metric_axis(groups, x_metric),
        _ => swept_axis(groups, x)?,
    };

    let mut series = Vec::new();
    for (color, group) in groups.iter().enumerate().take(PALETTE.len()) {
        let name = group.name(groups);
        let mut points = Vec::new();
        for &(number, cell) in &group.rows {
            let Some(mut point) = measured(cell, metric) else {
                continue;
            };
            point.is_lower_bound[1] = cell.is_lower_bound(metric);
            if let Some(&XAxis::Metric(x_metric)) = x {
                point.is_lower_bound[0] = cell.is_lower_bound(x_metric);
                points.extend(measured(cell, x_metric).map(|x| Point { x: x.y, ..point }));
            } else if let Some(number) = number {
                point.x = number.value();
                points.push(point);
            } else {
                let name = format!("{name}: {}", format_cell(cell, metric, format_brief));
                series.push(Series::new(Kind::Baseline, &name, vec![point]).with_color(color));
            }
        }
        series.push(Series::new(Kind::Sweep, &name, points).with_color(color));
    }

    let mut title = metric.description().to_owned();
    if groups.len() > PALETTE.len() {
        title += &format!(" (the first {} of {} series)", PALETTE.len(), groups.len());
    }
    Some(Chart::new(title, &x_label, &y_label, series).with_axes(x_axis, y_axis))
}

/// Renders a name, a bar with its margin of error, and a value for each row.
fn bars(groups: &[Group], metric: Metric) -> Figure {
    // The start of the bars and their greatest length, in pixels.
    const LEFT: usize = 290;
    const LENGTH: f64 = 320.0;

    // The length of a bar means nothing on a logarithmic axis, so even the residue is linear here.
    let end = if metric.is_fraction() {
        100.0
    } else {
        metric_axis(groups, metric).0.range.end
    };

    let mut rows = Vec::new();
    let mut top = MARGIN;
    for group in groups {
        let (_, cell) = group.rows[0];
        let mut name = group.name(groups);
        if name.is_empty() {
            name = cell.format_labels();
        }
        let (name, bottom) = text_block(&name, (MARGIN, top), LEFT - 2 * MARGIN);
        rows.push(html! {
            g.name { (name) }
            g transform={ "translate(" (LEFT) " " (top) ")" } fill="none" {
                @let frame = if metric.is_fraction() { LENGTH } else { 0.0 };
                path d={ "M0 0v26h" (frame) "v-26z" } stroke="#888888" {}
                @if let Some(Point { y, low, high, .. }) = measured(cell, metric) {
                    @let [y, low, high] = [y, low, high].map(|value| (LENGTH * value / end).clamp(0.0, LENGTH));
                    // The bar of a lower bound ends in a point.
                    @let shoulder = if cell.is_lower_bound(metric) { (y - 12.0).max(0.0) } else { y };
                    path d=(format!("M0 0H{shoulder:.1}L{y:.1} 13L{shoulder:.1} 26H0z")) fill="#1F83C4" {}
                    path d=(format!("M{low:.1} 9v8m0 -4H{high:.1}m0 -4v8")) stroke="#000000" {}
                }
            }
            text.value x=(WIDTH - MARGIN) y=(top + LINE_HEIGHT) text-anchor="end" font-weight="bold" fill="#000000" {
                (format_cell(cell, metric, format_brief))
            }
        });
        top = bottom + LINE_HEIGHT;
    }
    Figure::new(
        metric.description(),
        &html! { @for row in rows { (row) } },
        top,
        &[],
    )
}
