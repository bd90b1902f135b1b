//! Line charts of results from outside the lab, each of which shows one figure against the same
//! parameter.

use maud::Html;

use super::chart::{Chart, GRAY, Kind, Label, Point, Series};

/// The x axis that all panels share.
#[derive(Clone, Debug)]
pub struct Parameter {
    /// The label of the axis.
    pub label: String,
    /// The values at the positions 0, 1, 2 and so on. It is empty if the values are numbers.
    pub categories: Vec<String>,
}

/// The contents of one chart.
#[derive(Clone, Debug)]
pub struct Panel {
    /// The caption.
    pub title: String,
    /// The label of the y axis.
    pub y_label: String,
    /// The lines, which have the same order in all panels, and therefore the same colors.
    pub lines: Vec<Line>,
    /// The name and the height of a limit.
    pub limit: Option<(String, f64)>,
}

/// The measurements for which all other parameters are the same.
#[derive(Clone, Debug)]
pub struct Line {
    /// The name in the legend. It must have no control characters.
    pub name: String,
    /// The measurements, in any order.
    pub measurements: Vec<Measurement>,
}

/// A point of a [`Line`].
#[derive(Clone, Debug)]
pub struct Measurement {
    /// The value of the parameter, or `None` for a result that does not depend on it. Such a result
    /// is drawn across the whole chart.
    pub x: Option<f64>,
    /// The figure.
    pub y: f64,
    /// The ends of the error bar. An infinite upper end makes `y` a lower bound.
    pub bar: [f64; 2],
    /// The name in the tooltip. It must have no control characters.
    pub name: String,
    /// How the point is marked.
    pub marker: Marker,
}

/// What has become of the setting that a [`Measurement`] belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Marker {
    /// It is recommended, and gets a ring and its name.
    Winner,
    /// It cannot win, for example because it has missed a limit, and gets a cross.
    RuledOut,
    /// It gets no mark.
    Plain,
}

/// Renders each of `panels` that has a measurement.
#[must_use]
pub fn figures(parameter: &Parameter, panels: &[Panel]) -> Vec<Html> {
    panels
        .iter()
        .filter(|panel| panel.lines.iter().any(|line| !line.measurements.is_empty()))
        .map(|panel| panel.chart(parameter).render())
        .collect()
}

impl Measurement {
    fn point(&self) -> Option<Point> {
        let [low, high] = self.bar;
        Some(Point {
            x: self.x?,
            y: self.y,
            low,
            high: if high.is_finite() { high } else { self.y },
            is_lower_bound: [false, high.is_infinite()],
        })
    }
}

impl Panel {
    fn chart(&self, parameter: &Parameter) -> Chart {
        let mut series = Vec::new();
        let mut labels = Vec::new();
        let mut rings = Vec::new();
        let mut crosses = Vec::new();
        for (index, line) in self.lines.iter().enumerate() {
            // Gray is reserved for the limit.
            let color = index % GRAY;

            let mut points = Vec::new();
            for measurement in &line.measurements {
                // The legend names the winner even if its label finds no room.
                let winner = (measurement.marker == Marker::Winner)
                    .then(|| format!("winner: {}", measurement.name));
                let Some(point) = measurement.point() else {
                    let name = winner.as_ref().unwrap_or(&line.name);
                    series.push(Series::baseline(name, measurement.y).with_color(color));
                    continue;
                };
                points.push(point);

                let label = Label {
                    text: measurement.name.clone(),
                    point,
                    color,
                    is_drawn: measurement.marker == Marker::Winner,
                };
                rings.extend(winner.map(|name| Series::new(Kind::Rings, &name, vec![point])));
                crosses.extend((measurement.marker == Marker::RuledOut).then_some(point));
                labels.push(label);
            }
            points.sort_by(|a, b| a.x.total_cmp(&b.x));
            series.push(Series::new(Kind::Sweep, &line.name, points).with_color(color));
        }

        series.extend(rings);
        series.push(Series::new(Kind::Crosses, "ruled out", crosses));
        if let Some((name, height)) = &self.limit {
            series.push(Series::baseline(name, *height).with_color(GRAY));
        }

        let chart = Chart::new(self.title.clone(), &parameter.label, &self.y_label, series)
            .with_labels(labels);
        if parameter.categories.is_empty() {
            chart
        } else {
            chart.with_categories(parameter.categories.clone())
        }
    }
}
