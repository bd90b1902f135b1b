//! Frames a drawing with its title and legend, so that the same SVG serves a page and a file.
//!
//! It is black on white, like a figure on paper. A page's style sheet replaces those two colors.

use maud::{Html, html};
use plotters::style::RGBColor;

use super::chart::FONT;
use super::without_control_characters;

// Lengths in pixels.
pub(super) const WIDTH: usize = 720;
pub(super) const MARGIN: usize = 12;
pub(super) const LINE_HEIGHT: usize = 18;
/// The width of a wide character. The viewer chooses the font, and SVG does not wrap text.
const CHARACTER_WIDTH: usize = 8;

/// A finished chart.
#[derive(Clone, Debug)]
pub struct Figure {
    /// The caption.
    pub title: String,
    /// An `<svg>` element, which is also a complete document.
    pub svg: Html,
}

/// A line of a legend.
pub(super) struct Entry {
    /// The character that stands for a series. A remark has a space.
    pub symbol: char,
    pub color: RGBColor,
    pub text: String,
}

impl Figure {
    /// Frames the SVG elements in `drawing`, which is [`WIDTH`] wide and `height` high.
    pub(super) fn new(title: &str, drawing: &Html, height: usize, legend: &[Entry]) -> Figure {
        // Bold characters are wider.
        let (heading, top) = text_block(title, (MARGIN, MARGIN), WIDTH * 7 / 8);

        let mut entries = Vec::new();
        let mut bottom = top + height;
        for row in legend.chunks(2) {
            let y = bottom;
            for (entry, x) in row.iter().zip([MARGIN, WIDTH / 2]) {
                let (text, end) = text_block(&entry.text, (x + 20, y), WIDTH / 2 - 40);
                let RGBColor(red, green, blue) = entry.color;
                entries.push(html! {
                    text.symbol x=(x) y=(y + LINE_HEIGHT) fill=(format!("#{red:02X}{green:02X}{blue:02X}")) { (entry.symbol) }
                    g.entry { (text) }
                });
                bottom = bottom.max(end);
            }
        }
        bottom += MARGIN;

        let svg = html! {
            svg xmlns="http://www.w3.org/2000/svg" class="swelkie-chart" width=(WIDTH) height=(bottom)
                viewBox={ "0 0 " (WIDTH) " " (bottom) } font-family=(FONT.0) font-size="13" {
                rect.background width="100%" height="100%" fill="#FFFFFF" {}
                g.heading font-size="15" font-weight="bold" { (heading) }
                g transform={ "translate(0 " (top) ")" } { (drawing) }
                @for entry in entries { (entry) }
            }
        };
        Figure {
            title: title.to_owned(),
            svg: without_control_characters(svg),
        }
    }
}

/// Renders `figures` side by side, for a page.
#[must_use]
pub fn gallery(figures: &[Figure]) -> Html {
    html! { div.figures { @for each in figures { figure { (each.svg) } } } }
}

/// Wraps `text` to `width`, and puts its top left corner at `(x, y)`. Also returns its bottom edge.
pub(super) fn text_block(text: &str, (x, y): (usize, usize), width: usize) -> (Html, usize) {
    let lines = textwrap::wrap(text, width / CHARACTER_WIDTH);
    let block = html! {
        @for (line, number) in lines.iter().zip(1..) {
            text x=(x) y=(y + number * LINE_HEIGHT) fill="#000000" { (line) }
        }
    };
    (block, y + lines.len() * LINE_HEIGHT)
}
