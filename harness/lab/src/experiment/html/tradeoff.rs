//! Charts of a benefit, such as the probability of reaching all nodes, against its cost in messages.

use itertools::Itertools as _;

use super::Figure;
use super::chart::{Chart, GRAY, Kind, Label, Point, Series};
use super::panels::Height;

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
    pub value: Height,
}

/// The contents of a chart of results from outside the lab.
#[derive(Clone, Debug)]
pub struct Tradeoff {
    /// The caption.
    pub title: &'static str,
    /// The labels of the x axis and the y axis.
    pub axes: [String; 2],
    /// The meaning of a ring, for the legend.
    pub ring: String,
    /// The points.
    pub contenders: Vec<Contender>,
    /// A remark that names what the chart leaves out.
    pub omission: Option<String>,
}

/// Renders each of `tradeoffs` that has contenders. A name has the same color in all the charts.
#[must_use]
pub fn figures(tradeoffs: &[Tradeoff]) -> Vec<Figure> {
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
        self.value.at(self.cost)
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
        for contender in self.contenders.iter().sorted_by_key(|c| color(c).is_none()) {
            let point = contender.point();
            let (name, color) = match color(contender) {
                Some(color) => (contender.name.as_str(), color),
                None => ("others", GRAY),
            };
            series.push(Series::new(Kind::Scattered, name, vec![point]).with_color(color));
        }

        let front: Vec<Point> = self.front().map(Contender::point).collect();
        let kind = if front.len() == 1 {
            Kind::Winners
        } else {
            Kind::Rings
        };
        series.push(Series::new(kind, &self.ring, front));

        // Place the labels of unbeaten contenders first, in case there is no room for all.
        let by_merit = self.contenders.iter().sorted_by_key(|each| each.is_beaten);
        let labels = by_merit.map(|contender| Label {
            text: format!("{}{}", contender.name, contender.suffix),
            point: contender.point(),
            color: color(contender).unwrap_or(GRAY),
            is_drawn: true,
        });

        let [x_label, y_label] = &self.axes;
        let mut chart = Chart::new(self.title.to_owned(), x_label, y_label, series);
        chart.omission.clone_from(&self.omission);
        chart.with_labels(labels.collect())
    }
}
