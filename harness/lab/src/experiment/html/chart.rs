//! Line charts with error bars, as SVG.

use std::io;
use std::ops::Range;

use itertools::Itertools as _;
use maud::{Html, html};
use plotters::coord::Shift;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};
use swelkie_protocol::text::three_digits;

use super::axis::{Axis, tick_label};
use super::figure::{Entry, Figure, WIDTH};
use super::labels::{self, Pixel};

/// The colors of measured series, which are legible on both light and dark backgrounds.
///
/// Everything else is drawn in black, which the page's style sheet replaces with the text color.
pub(crate) const PALETTE: [RGBColor; 12] = [
    RGBColor(0x1f, 0x83, 0xc4),
    RGBColor(0xd5, 0x5e, 0x00),
    RGBColor(0x00, 0x9e, 0x73),
    RGBColor(0xcc, 0x79, 0xa7),
    RGBColor(0xe6, 0x9f, 0x00),
    RGBColor(0x56, 0xb4, 0xe9),
    RGBColor(0x82, 0x6a, 0xd6),
    RGBColor(0x99, 0x99, 0x33),
    RGBColor(0xe0, 0x30, 0x5a),
    RGBColor(0xa0, 0x6a, 0x50),
    RGBColor(0x66, 0xc2, 0x4a),
    RGBColor(0x88, 0x88, 0x88),
];

/// The index of the gray in the [`PALETTE`].
pub(super) const GRAY: usize = PALETTE.len() - 1;

/// The font of all labels. The browser renders it.
pub(crate) const FONT: (&str, u32) = ("sans-serif", 15);

/// The maximum number of ticks on an axis. With more, their labels would overlap.
const MAX_TICKS: usize = 9;

/// The width and height of a chart in pixels.
const SIZE: (u32, u32) = (WIDTH as u32, 360);

// Lengths in pixels.
const ERROR_BAR_WIDTH: u32 = 6;
const DASH_LENGTH: i32 = 3;
const DASH_GAP: i32 = 4;
const LINE_WIDTH: u32 = 2;
/// The distance of a mark's text from its line, which leaves room for the marker of a point.
const MARK_GAP: i32 = 8;
const DOT_RADIUS: i32 = 3;
/// A ring is larger than a dot, so that both are visible where they coincide.
const RING_RADIUS: i32 = 5;
/// The ring of a winner surrounds any of the [`MARKERS`].
const WINNER_RADIUS: i32 = 15;
/// Half the width of the bar of a range.
const BAR_RADIUS: i32 = 5;
/// A cross reaches beyond the marker that it crosses out.
const CROSS_RADIUS: i32 = 9;

/// The distance from a labeled point within which the pointer shows its tooltip.
const TOOLTIP_RADIUS: i32 = 7;

/// The markers of an experiment's series: a character for the legend, and the corners in pixels.
/// They are hollow and differ in shape, so that a series stays visible where it equals another.
pub(super) const MARKERS: [(char, &[(i32, i32)]); 5] = [
    ('□', &[(-6, -6), (6, -6), (6, 6), (-6, 6)]),
    ('◇', &[(0, -9), (9, 0), (0, 9), (-9, 0)]),
    ('△', &[(0, -7), (6, 4), (-6, 4)]),
    ('▽', &[(0, 7), (6, -4), (-6, -4)]),
    ('▷', &[(7, 0), (-4, 6), (-4, -6)]),
];

/// The path of an arrow that points to the right, in pixels.
const ARROW: [(i32, i32); 5] = [(0, 0), (20, 0), (14, -4), (20, 0), (14, 4)];

pub(crate) type Canvas<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type Plot<'a, 'b> = ChartContext<'a, SVGBackend<'b>, Cartesian2d<Axis, Axis>>;
pub(crate) type DrawResult = Result<(), DrawingAreaErrorKind<io::Error>>;

/// Returns an `<svg>` element of `size` pixels with the contents that `draw` adds.
pub(super) fn svg(size: (u32, u32), draw: impl FnOnce(&Canvas) -> DrawResult) -> Html {
    let mut svg = String::new();
    {
        let canvas = SVGBackend::with_string(&mut svg, size).into_drawing_area();
        draw(&canvas)
            .and_then(|()| canvas.present())
            .expect("drawing into a string cannot fail");
    }
    // The SVG backend escapes all text.
    Html::from_already_escaped(svg)
}

/// A line chart.
#[derive(Clone, Debug)]
pub(crate) struct Chart {
    title: String,
    x_label: String,
    y_label: String,
    pub(super) x: Axis,
    pub(super) y: Axis,
    pub(super) series: Vec<Series>,
    /// The texts beside points, the most important first.
    labels: Vec<Label>,
    bands: Vec<Band>,
    marks: Vec<Mark>,
    /// The names of the positions 0, 1, 2 and so on of the x axis, unless it shows numbers.
    categories: Vec<String>,
    /// A remark at the end of the legend, which says what the chart leaves out.
    pub(super) omission: Option<String>,
}

/// The text beside a point.
#[derive(Clone, Debug)]
pub(super) struct Label {
    pub text: String,
    pub point: Point,
    /// The index of the point's color in the [`PALETTE`].
    pub color: usize,
    /// `false` if the text appears only in the tooltip.
    pub is_drawn: bool,
}

/// A shaded part of the x axis.
#[derive(Clone, Debug)]
pub(super) struct Band {
    /// The text in the legend.
    pub name: String,
    pub x: Range<f64>,
}

/// A dashed vertical line, with a text above it.
#[derive(Clone, Debug)]
pub(super) struct Mark {
    pub text: String,
    pub x: f64,
}

/// A named sequence of points.
#[derive(Clone, Debug)]
pub(crate) struct Series {
    pub(super) name: String,
    pub(super) points: Vec<Point>,
    kind: Kind,
    /// An index in the [`PALETTE`]. By default, it is the position of the series in its chart.
    color: Option<usize>,
    /// An index in the [`MARKERS`]. By default, it goes by the color.
    pub(super) marker: Option<usize>,
    /// `true` to draw a thicker line, on top of the others.
    pub(super) is_prominent: bool,
}

/// The way in which a series is drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A colored line with dots and error bars.
    Measured,
    /// A colored line with error bars, and with one of the [`MARKERS`].
    Sweep,
    /// Colored dots and error bars without a line.
    Scattered,
    /// A colored, dashed line across the chart, at the height of the only point.
    Baseline,
    /// A dashed line with rings.
    Reference,
    /// Rings without a line.
    Rings,
    /// Large, thick rings without a line.
    Winners,
    /// Crosses without a line.
    Crosses,
}

/// A point with a confidence interval for `y`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Point {
    pub x: f64,
    pub y: f64,
    pub low: f64,
    pub high: f64,
    /// The distance to each end of the range in which `y` lies, or 0 if `y` is exact.
    pub doubt: f64,
    /// The half widths by which the bar of a range is moved right, so that it covers no other.
    pub lane: i32,
    /// Whether `x` and `y`, in this order, are only lower bounds.
    pub is_lower_bound: [bool; 2],
}

impl Point {
    /// Creates a point without an interval.
    pub(super) fn new(x: f64, y: f64) -> Point {
        Point {
            x,
            y,
            low: y,
            high: y,
            doubt: 0.0,
            lane: 0,
            is_lower_bound: [false; 2],
        }
    }
}

impl Series {
    pub(super) fn new(kind: Kind, name: &str, points: Vec<Point>) -> Series {
        let name = if name.is_empty() { "measured" } else { name };
        Series {
            name: name.to_owned(),
            points,
            kind,
            color: None,
            marker: None,
            is_prominent: false,
        }
    }

    pub(super) fn with_color(mut self, color: usize) -> Series {
        self.color = Some(color);
        self
    }

    pub(super) fn baseline(name: &str, y: f64) -> Series {
        // The point's x is NaN, so that it does not affect the range of the x axis.
        Series::new(Kind::Baseline, name, vec![Point::new(f64::NAN, y)])
    }
}

impl Chart {
    pub(super) fn new(
        title: String,
        x_label: &str,
        y_label: &str,
        mut series: Vec<Series>,
    ) -> Chart {
        series.retain(|series| !series.points.is_empty());
        let points = series.iter().flat_map(|series| &series.points);
        Chart {
            title,
            x_label: x_label.to_owned(),
            y_label: y_label.to_owned(),
            x: Axis::fit(points.clone().map(|point| point.x)),
            y: Axis::fit(points.flat_map(|point| [point.low, point.high])),
            series,
            labels: Vec::new(),
            bands: Vec::new(),
            marks: Vec::new(),
            categories: Vec::new(),
            omission: None,
        }
    }

    /// Writes a text beside each point. Where there is no room for all, the first ones are kept.
    /// Every text also appears in a tooltip.
    pub(super) fn with_labels(mut self, labels: Vec<Label>) -> Chart {
        self.labels = labels;
        self
    }

    /// Shades those of the `bands` that overlap the x axis. Call this after the axes are final.
    pub(super) fn with_bands(mut self, mut bands: Vec<Band>) -> Chart {
        bands.retain(|band| band.x.start < self.x.range.end && self.x.range.start < band.x.end);
        self.bands = bands;
        self
    }

    /// Marks some values on the x axis.
    pub(super) fn with_marks(mut self, marks: Vec<Mark>) -> Chart {
        self.marks = marks;
        self
    }

    /// Labels the positions 0, 1, 2 and so on of the x axis with `names`.
    pub(super) fn with_categories(mut self, names: Vec<String>) -> Chart {
        self.x = Axis::linear(-0.5..names.len() as f64 - 0.5);
        self.categories = names;
        self
    }

    fn x_tick_label(&self, x: f64) -> String {
        if self.categories.is_empty() {
            return tick_label(&x);
        }
        let is_position = x >= 0.0 && x.fract() == 0.0;
        match self.categories.get(x as usize) {
            Some(name) if is_position => name.clone(),
            _ => String::new(),
        }
    }

    /// Makes both axes linear, and no longer than the points need. There must be a measured point.
    pub(super) fn with_tight_axes(mut self) -> Chart {
        let points = self.series.iter().flat_map(|series| &series.points);
        self.x = Axis::tight(points.clone().map(|point| point.x));
        self.y = Axis::tight(points.flat_map(|point| [point.low, point.high]));
        self
    }

    /// Replaces the axes. Whatever lies beyond them is drawn at their edge.
    pub(super) fn with_axes(mut self, x: Axis, y: Axis) -> Chart {
        self.x = x;
        self.y = y;
        self
    }

    /// Renders the chart.
    pub(super) fn render(&self) -> Figure {
        let mut anchors = Vec::new();
        let document = svg(SIZE, |canvas| self.draw(canvas, &mut anchors)).into_string();

        // Unwrap the elements, and give each text an outline, which keeps it legible where a curve
        // crosses it. Plotters can do neither, and cannot draw tooltips.
        let (_, elements) = document
            .split_once('>')
            .expect("a document starts with a tag");
        let elements = elements.replace("</svg>", "").replace(
            "<text ",
            r##"<text paint-order="stroke" stroke="#FFFFFF" stroke-width="4" "##,
        );
        let drawing = html! {
            g role="img" aria-label=(self.title) { (Html::from_already_escaped(elements)) (self.tooltips(&anchors)) }
        };
        Figure::new(&self.title, &drawing, SIZE.1 as usize, &self.legend())
    }

    /// Returns the legend. Series with the same name share an entry, unless they were given different
    /// colors.
    fn legend(&self) -> Vec<Entry> {
        let mut entries = Vec::new();
        let mut add = |symbol, color, text: &str| {
            entries.push(Entry {
                symbol,
                color,
                text: text.to_owned(),
            });
        };
        for (series, index) in self
            .colored_series()
            .unique_by(|(series, _)| (&series.name, series.color))
        {
            let (symbol, color) = match series.kind {
                Kind::Measured | Kind::Scattered => ('●', PALETTE[index]),
                Kind::Sweep => (
                    MARKERS[series.marker.unwrap_or(index) % MARKERS.len()].0,
                    PALETTE[index],
                ),
                Kind::Baseline => ('╍', PALETTE[index]),
                Kind::Reference | Kind::Rings | Kind::Winners => ('○', BLACK),
                Kind::Crosses => ('×', BLACK),
            };
            add(symbol, color, &series.name);
        }
        for band in &self.bands {
            add('░', BLACK, &band.name);
        }

        let mut points = self.series.iter().flat_map(|series| &series.points);
        if points.clone().any(|point| self.is_range(point)) {
            add('▮', PALETTE[GRAY], "the time lies somewhere on the bar");
        }
        if points.any(|point| point.is_lower_bound.contains(&true)) {
            add('↑', BLACK, "an arrow marks a lower bound");
        }
        if let Some(text) = &self.omission {
            add(' ', BLACK, text);
        }
        entries
    }

    /// Returns `true` if `point` is a range that a marker would not cover.
    fn is_range(&self, point: &Point) -> bool {
        let [low, high] = [-point.doubt, point.doubt]
            .map(|offset| self.y.map(&(point.y + offset), (0, SIZE.1 as i32)));
        high - low > 2 * RING_RADIUS
    }

    /// Renders an invisible circle with a tooltip at each of the `anchors` of the labels.
    fn tooltips(&self, anchors: &[(&str, Pixel)]) -> Html {
        // A circle may cover those of its neighbors, so its tooltip describes them too.
        let describe_points_near = |(x, y): Pixel| {
            let points = self.labels.iter().zip(anchors);
            let near = points.filter(|(_, (_, (other_x, other_y)))| {
                (other_x - x).abs().max((other_y - y).abs()) <= TOOLTIP_RADIUS
            });
            let mut lines = near.map(|(Label { text, point, .. }, _)| {
                let x = three_digits(point.x);
                let ends = [point.y - point.doubt, point.y + point.doubt];
                let y = ends.map(three_digits).iter().dedup().join(" to ");
                format!("{text}: {} = {x}, {} = {y}", self.x_label, self.y_label)
            });
            lines.join("\n")
        };
        html! {
            @for &(_, (x, y)) in anchors {
                circle cx=(x) cy=(y) r=(TOOLTIP_RADIUS) fill="transparent" {
                    title { (describe_points_near((x, y))) }
                }
            }
        }
    }

    /// Returns each series with the index of its color in the [`PALETTE`].
    fn colored_series(&self) -> impl Iterator<Item = (&Series, usize)> {
        self.series.iter().enumerate().map(|(position, series)| {
            let index = series.color.unwrap_or(position % PALETTE.len());
            (series, index)
        })
    }

    /// Draws the axes, the bands, the series and the labels. Adds the text of each label and the
    /// position of its point to `anchors`.
    fn draw<'a>(&'a self, canvas: &Canvas, anchors: &mut Vec<(&'a str, Pixel)>) -> DrawResult {
        let mut chart = ChartBuilder::on(canvas)
            .margin(10)
            .margin_top(if self.marks.is_empty() { 10 } else { 30 })
            .margin_right(20)
            .x_label_area_size(40)
            .y_label_area_size(70)
            .build_cartesian_2d(self.x.clone(), self.y.clone())?;
        chart
            .configure_mesh()
            .x_desc(self.x.title(&self.x_label))
            .y_desc(self.y.title(&self.y_label))
            .x_labels(MAX_TICKS)
            .y_labels(MAX_TICKS)
            .x_label_formatter(&|&x| self.x_tick_label(x))
            .y_label_formatter(&tick_label)
            .label_style(FONT)
            .bold_line_style(BLACK.mix(0.15))
            .light_line_style(TRANSPARENT)
            .draw()?;

        chart.draw_series(self.bands.iter().map(|band| {
            let corners = [
                (self.x.clamp(band.x.start), self.y.range.end),
                (self.x.clamp(band.x.end), self.y.range.start),
            ];
            Rectangle::new(corners, BLACK.mix(0.12).filled())
        }))?;
        for mark in &self.marks {
            let ends = [self.y.range.start, self.y.range.end].map(|y| (mark.x, y));
            chart.draw_series(DashedLineSeries::new(
                ends,
                DASH_LENGTH,
                DASH_GAP,
                BLACK.into(),
            ))?;

            let (x, y) = chart.backend_coord(&ends[1]);
            let font = TextStyle::from(FONT).pos(Pos::new(HPos::Center, VPos::Bottom));
            canvas.draw(&Text::new(mark.text.as_str(), (x, y - MARK_GAP), font))?;
        }
        // Draw the baselines last, because a solid line at the same height would hide them.
        let layers = self
            .colored_series()
            .sorted_by_key(|(series, _)| (series.kind == Kind::Baseline, series.is_prominent));
        for (series, color) in layers {
            self.draw_series(&mut chart, series, color)?;
        }

        for label in &self.labels {
            let Point { x, y, .. } = self.clamp(&label.point);
            let text = if label.is_drawn {
                label.text.as_str()
            } else {
                ""
            };
            anchors.push((text, chart.backend_coord(&(x, y))));
        }
        let bounds = chart.plotting_area().get_pixel_range();
        let mut taken = Vec::new();
        let mut gap = MARK_GAP;
        for series in &self.series {
            if series.kind == Kind::Baseline {
                let (_, y) = chart.backend_coord(&(self.x.range.start, series.points[0].y));
                taken.push((bounds.0.clone(), y - 2..y + 2));
            } else if series.kind == Kind::Winners {
                gap = WINNER_RADIUS + 3;
            }
        }
        let places = labels::place(anchors, &bounds, gap, taken);
        for (label, place) in self.labels.iter().zip(places) {
            let Some(place) = place else { continue };
            let color = PALETTE[label.color];
            if let Some(line) = place.line {
                canvas.draw(&PathElement::new(line, color))?;
            }
            let font = FONT.into_font().color(&color);
            canvas.draw(&Text::new(label.text.as_str(), place.corner, font))?;
        }
        Ok(())
    }

    /// Draws the lines of a series, if it has any, and then its markers.
    fn draw_series(&self, chart: &mut Plot, series: &Series, index: usize) -> DrawResult {
        let color = PALETTE[index];
        let marker = series.marker.unwrap_or(index) % MARKERS.len();
        let stroke = color.stroke_width(LINE_WIDTH);
        let line = color.stroke_width(LINE_WIDTH + 2 * u32::from(series.is_prominent));
        let points: Vec<Point> = series
            .points
            .iter()
            .map(|point| self.clamp(point))
            .collect();
        let positions = points.iter().map(|point| (point.x, point.y));

        match series.kind {
            Kind::Measured | Kind::Sweep => {
                // A line through a range would suggest that its middle was measured.
                for exact in points.split(|point| self.is_range(point)) {
                    let positions = exact.iter().map(|point| (point.x, point.y));
                    chart.draw_series(LineSeries::new(positions, line))?;
                }
            }
            Kind::Baseline if self.is_range(&points[0]) => {
                let Point { y, doubt, .. } = points[0];
                let corners = [
                    (self.x.range.start, y + doubt),
                    (self.x.range.end, y - doubt),
                ];
                chart.draw_series([Rectangle::new(corners, color.mix(0.2).filled())])?;
            }
            Kind::Baseline => {
                let ends = [self.x.range.start, self.x.range.end].map(|x| (x, points[0].y));
                // Vary the gaps, so that baselines at the same height do not hide each other.
                let gap = DASH_GAP + 2 * marker as i32;
                chart.draw_series(DashedLineSeries::new(ends, 3 * DASH_LENGTH, gap, line))?;
            }
            Kind::Reference => {
                let line =
                    DashedLineSeries::new(positions.clone(), DASH_LENGTH, DASH_GAP, BLACK.into());
                chart.draw_series(line)?;
            }
            Kind::Scattered | Kind::Rings | Kind::Winners | Kind::Crosses => {}
        }

        for point in &points {
            let Point { x, y, .. } = *point;
            let area = chart.plotting_area();
            if self.is_range(point) {
                self.draw_range(chart, series.kind, point, color)?;
                continue;
            }
            if matches!(series.kind, Kind::Measured | Kind::Sweep | Kind::Scattered) {
                let bar =
                    ErrorBar::new_vertical(x, point.low, y, point.high, color, ERROR_BAR_WIDTH);
                area.draw(&bar)?;
            }

            match series.kind {
                Kind::Measured | Kind::Scattered => {
                    area.draw(&Circle::new((x, y), DOT_RADIUS, color.filled()))?;
                }
                Kind::Reference | Kind::Rings => {
                    area.draw(&Circle::new((x, y), RING_RADIUS, BLACK))?;
                }
                Kind::Winners => {
                    area.draw(&Circle::new(
                        (x, y),
                        WINNER_RADIUS,
                        BLACK.stroke_width(LINE_WIDTH),
                    ))?;
                }
                Kind::Crosses => area.draw(&Cross::new((x, y), CROSS_RADIUS, BLACK))?,
                Kind::Sweep => {
                    // Each time that the shapes repeat, they grow by half of their size.
                    let halves = 2 + (index / MARKERS.len()) as i32;
                    let (_, corners) = MARKERS[marker];
                    let outline: Vec<_> = corners
                        .iter()
                        .chain(&corners[..2])
                        .map(|(x, y)| (x * halves / 2, y * halves / 2))
                        .collect();
                    area.draw(&(EmptyElement::at((x, y)) + PathElement::new(outline, stroke)))?;
                }
                Kind::Baseline => {}
            }

            let arrows = [ARROW, ARROW.map(|(x, y)| (y, -x))];
            for (arrow, is_shown) in arrows.into_iter().zip(point.is_lower_bound) {
                if is_shown {
                    area.draw(&(EmptyElement::at((x, y)) + PathElement::new(arrow, stroke)))?;
                }
            }
        }
        Ok(())
    }

    /// Draws a `point` that is a range. A ring would suggest a measurement, so it becomes a frame.
    fn draw_range(&self, chart: &Plot, kind: Kind, point: &Point, color: RGBColor) -> DrawResult {
        let Point {
            x, y, doubt, lane, ..
        } = *point;
        let [top, bottom] = [y + doubt, y - doubt].map(|y| chart.backend_coord(&(x, y)).1);
        let (middle, height) = (lane * (BAR_RADIUS + 1), bottom - top);
        let bar = |margin: i32, style| {
            let radius = BAR_RADIUS + margin;
            Rectangle::new(
                [
                    (middle - radius, -margin),
                    (middle + radius, height + margin),
                ],
                style,
            )
        };

        let origin = EmptyElement::at((x, y + doubt));
        let area = chart.plotting_area();
        match kind {
            Kind::Baseline => Ok(()),
            Kind::Crosses => {
                area.draw(&(origin + Cross::new((middle, height / 2), CROSS_RADIUS, BLACK)))
            }
            Kind::Rings | Kind::Winners => {
                area.draw(&(origin + bar(3, BLACK.stroke_width(LINE_WIDTH))))
            }
            _ => area.draw(&(origin + bar(0, color.mix(0.6).filled()))),
        }
    }

    /// Moves a point and its interval into the ranges of the axes.
    fn clamp(&self, point: &Point) -> Point {
        Point {
            x: self.x.clamp(point.x),
            y: self.y.clamp(point.y),
            low: self.y.clamp(point.low),
            high: self.y.clamp(point.high),
            ..*point
        }
    }
}
