//! Line charts of results from outside the lab, each of which shows one figure against the same
//! parameter.

use super::Figure;
use super::chart::{Chart, GRAY, Kind, Label, MARKERS, Point, Series};

/// The number of lines that differ in their color or their marker. The two counts have no common
/// factor, so cycling through both yields every combination.
pub const MAX_LINES: usize = GRAY * MARKERS.len();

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
    /// At most [`MAX_LINES`] lines, which have the same order in all panels, and therefore the same colors.
    pub lines: Vec<Line>,
    /// The name and the height of a limit.
    pub limit: Option<(String, f64)>,
    /// A remark that names what the chart leaves out.
    pub omission: Option<String>,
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
    pub y: Height,
    /// The name in the tooltip. It must have no control characters.
    pub name: String,
    /// How the point is marked.
    pub marker: Marker,
}

/// A figure of several runs. An infinite upper end makes it a lower bound.
#[derive(Clone, Copy, Debug)]
pub struct Height {
    /// The ends of the mean, which differ if it is a range.
    pub mean: [f64; 2],
    /// The lowest and the highest figure of a single run.
    pub extremes: [f64; 2],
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
pub fn figures(parameter: &Parameter, panels: &[Panel]) -> Vec<Figure> {
    panels
        .iter()
        .filter(|panel| panel.lines.iter().any(|line| !line.measurements.is_empty()))
        .map(|panel| panel.chart(parameter).render())
        .collect()
}

impl Height {
    pub(super) fn at(self, x: f64) -> Point {
        let ([least, most], [low, high]) = (self.mean, self.extremes);
        let is_bounded = high.is_finite();
        let doubt = if is_bounded {
            (most - least) / 2.0
        } else {
            0.0
        };
        Point {
            low,
            high: if is_bounded { high } else { least },
            doubt,
            is_lower_bound: [false, !is_bounded],
            ..Point::new(x, least + doubt)
        }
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
            // Center the lanes. More than a few would stray too far from their setting.
            let lanes = self.lines.len().min(MARKERS.len());
            let lane = 2 * (index % lanes) as i32 + 1 - lanes as i32;

            let mut add = |kind, name: &str, points, is_prominent| {
                let mut line = Series::new(kind, name, points).with_color(color);
                line.marker = Some(index);
                line.is_prominent = is_prominent;
                series.push(line);
            };

            let mut points = Vec::new();
            let mut has_winner = false;
            for measurement in &line.measurements {
                let is_winner = measurement.marker == Marker::Winner;
                let Some(x) = measurement.x else {
                    let name = if is_winner {
                        &format!("winner: {}", line.name)
                    } else {
                        &line.name
                    };
                    // An x of NaN does not affect the range of the x axis.
                    add(
                        Kind::Baseline,
                        name,
                        vec![measurement.y.at(f64::NAN)],
                        is_winner,
                    );
                    continue;
                };
                let point = Point {
                    lane,
                    ..measurement.y.at(x)
                };
                points.push(point);

                // The legend already names a winner that has a line to itself.
                let mut others = line.measurements.iter();
                let is_named = is_winner && others.any(|other| other.name != measurement.name);
                if is_winner {
                    let name = if is_named {
                        &format!("winner: {}", measurement.name)
                    } else {
                        "winner"
                    };
                    let mut ring = Series::new(Kind::Winners, name, vec![point]);
                    ring.is_prominent = true;
                    rings.push(ring);
                    has_winner = true;
                }
                crosses.extend((measurement.marker == Marker::RuledOut).then_some(point));
                labels.push(Label {
                    text: measurement.name.clone(),
                    point,
                    color,
                    is_drawn: is_named,
                });
            }
            points.sort_by(|a, b| a.x.total_cmp(&b.x));
            add(
                Kind::Sweep,
                &line.name,
                points,
                has_winner && self.lines.len() > 1,
            );
        }

        series.extend(rings);
        series.push(Series::new(Kind::Crosses, "ruled out", crosses));
        if let Some((name, height)) = &self.limit {
            series.push(Series::baseline(name, *height).with_color(GRAY));
        }

        let mut chart = Chart::new(self.title.clone(), &parameter.label, &self.y_label, series)
            .with_labels(labels);
        chart.omission.clone_from(&self.omission);
        if parameter.categories.is_empty() {
            chart
        } else {
            chart.with_categories(parameter.categories.clone())
        }
    }
}
