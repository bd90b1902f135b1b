//! A figure against a number, as inline SVG.

use maud::{Markup, html};

use super::axis::Axis;

/// The size of a chart, in units of its drawing, and the field within.
const SIZE: [f64; 2] = [720.0, 360.0];
const ACROSS: [f64; 2] = [66.0, 702.0];
const UP: [f64; 2] = [312.0, 12.0];

/// As many colours and dashes as there are in `style.css`.
const KINDS: usize = 8;

/// A chart.
#[derive(Clone, Debug)]
pub struct Chart {
    title: String,
    pub x: Axis,
    pub y: Axis,
    series: Vec<Series>,
}

/// Points that belong together.
#[derive(Clone, Debug)]
pub struct Series {
    name: String,
    points: Vec<Point>,
    style: Style,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Style {
    /// In a colour, with error bars.
    Measured,
    /// A thin line in the colour of text.
    Theory,
    /// Marks that no line joins.
    Targets,
}

/// A point, and the ends of its interval.
#[derive(Clone, Debug)]
pub struct Point {
    pub x: f64,
    pub y: f64,
    pub low: f64,
    pub high: f64,
    /// What is said when it is pointed at.
    pub text: String,
}

impl Point {
    /// One without an interval.
    pub fn new(x: f64, y: f64, text: String) -> Point {
        let (low, high) = (y, y);
        Point {
            x,
            y,
            low,
            high,
            text,
        }
    }
}

impl Series {
    pub fn measured(name: &str, points: Vec<Point>) -> Series {
        let name = if name.is_empty() { "measured" } else { name };
        Series {
            name: name.to_owned(),
            points,
            style: Style::Measured,
        }
    }

    pub fn theory(points: Vec<Point>) -> Series {
        Series {
            style: Style::Theory,
            ..Series::measured("theory", points)
        }
    }

    pub fn targets(points: Vec<Point>) -> Series {
        Series {
            style: Style::Targets,
            ..Series::measured("target", points)
        }
    }

    fn class(&self, number: usize) -> String {
        match self.style {
            Style::Measured => format!("s{}", number % KINDS),
            Style::Theory | Style::Targets => "reference".to_owned(),
        }
    }
}

impl Chart {
    pub fn new(title: String, [x, y]: [&str; 2], mut series: Vec<Series>) -> Chart {
        series.retain(|series| !series.points.is_empty());
        let points = || series.iter().flat_map(|series| &series.points);
        Chart {
            title,
            x: Axis::new(x, ACROSS, points().map(|point| point.x)),
            y: Axis::new(y, UP, points().map(|point| point.y)),
            series,
        }
    }

    pub fn draw(&self) -> Markup {
        let ([left, right], [bottom, top]) = (ACROSS, UP);
        let middle = format!("translate(14 {})rotate(-90)", (top + bottom) / 2.0);
        html! {
            figure {
                figcaption { (self.title) }
                svg viewBox={ "0 0 " (SIZE[0]) " " (SIZE[1]) } role="img" aria-label=(self.title) {
                    @for (at, text) in self.y.ticks() {
                        path.grid d={ "M" (left) " " (place(at)) "H" (right) } {}
                        text.tick.left x=(left - 7.0) y=(place(at + 4.0)) { (text) }
                    }
                    @for (at, text) in self.x.ticks() {
                        path.grid d={ "M" (place(at)) " " (top) "V" (bottom) } {}
                        text.tick x=(place(at)) y=(bottom + 17.0) { (text) }
                    }
                    text x=((left + right) / 2.0) y=(SIZE[1] - 8.0) { (self.x.label) }
                    text transform=(middle) { (self.y.label) }
                    @for (number, series) in self.series.iter().enumerate() {
                        g class=(series.class(number)) { (self.series(series)) }
                    }
                }
                ul {
                    @for (number, series) in self.series.iter().enumerate() {
                        li class=(series.class(number)) { (series.name) }
                    }
                }
            }
        }
    }

    fn series(&self, series: &Series) -> Markup {
        let place_of = |point: &Point| Some((self.x.at(point.x)?, self.y.at(point.y)?));
        let points = series.points.iter();
        let points: Vec<(&Point, (f64, f64))> = points
            .filter_map(|point| Some((point, place_of(point)?)))
            .collect();
        let line = points
            .iter()
            .map(|(_, (x, y))| format!("{} {}", place(*x), place(*y)));
        let line: Vec<String> = line.collect();
        html! {
            @if series.style != Style::Targets && line.len() > 1 {
                path.line d={ "M" (line.join("L")) } {}
            }
            @for (point, (x, y)) in &points {
                g {
                    title { (series.name) "\n" (self.x.label) " " (point.x) "\n" (point.text) }
                    @if let (Some(low), Some(high)) = (self.y.at(point.low), self.y.at(point.high)) {
                        path.bar d={ "M" (place(*x)) " " (place(low)) "V" (place(high)) } {}
                    }
                    circle cx=(place(*x)) cy=(place(*y)) r="4" {}
                }
            }
        }
    }
}

/// A place in a drawing: a tenth of a unit is finer than a screen.
fn place(value: f64) -> String {
    format!("{value:.1}")
}
