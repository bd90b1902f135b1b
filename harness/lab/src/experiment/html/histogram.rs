//! Histograms of the percentage of nodes that a trial reached, as inline SVG.
//!
//! Gossip tends to reach either almost all nodes or almost none, which a mean does not show.

use maud::{Html, html};
use plotters::prelude::*;

use super::chart::{Canvas, DrawResult, FONT, PALETTE, svg};
use crate::result::CellResult;

/// The width and height of a histogram in pixels.
const SIZE: (u32, u32) = (260, 130);

/// The width of a bin, in percent of the nodes.
const BIN_WIDTH: u8 = 5;
const BINS: usize = (100 / BIN_WIDTH) as usize;

/// The minimum height of a bar, in percent of the trials, which keeps rare outcomes visible.
const MIN_HEIGHT: f64 = 2.0;

/// Renders the histogram of a cell as a `<figure>`.
pub(super) fn histogram(cell: &CellResult) -> Html {
    let name = cell.format_labels();
    html! {
        figure {
            figcaption { (name) }
            div role="img" aria-label={ "Trials by nodes reached: " (name) } {
                (svg(SIZE, |canvas| draw(canvas, cell)))
            }
        }
    }
}

/// Counts the trials in each bin. The last bin includes 100%.
pub(super) fn bins(cell: &CellResult) -> [u64; BINS] {
    let mut bins = [0; BINS];
    for (&percent, &trials) in &cell.measurements.reached {
        bins[usize::from(percent / BIN_WIDTH).min(BINS - 1)] += trials;
    }
    bins
}

/// Draws one bar per non-empty bin: the percentage of trials against the percentage of nodes.
fn draw(canvas: &Canvas, cell: &CellResult) -> DrawResult {
    let mut chart = ChartBuilder::on(canvas)
        .margin_top(8)
        .margin_right(20)
        .x_label_area_size(24)
        .y_label_area_size(46)
        .build_cartesian_2d(0.0..100.0, 0.0..100.0)?;
    chart
        .configure_mesh()
        .disable_mesh()
        .x_labels(3)
        .y_labels(3)
        .x_label_formatter(&percent_label)
        .y_label_formatter(&percent_label)
        .label_style(FONT)
        .draw()?;

    let width = f64::from(BIN_WIDTH);
    let bars = (0u8..)
        .zip(bins(cell))
        .filter(|&(_, trials)| trials > 0)
        .map(|(bin, trials)| {
            let left = f64::from(bin) * width;
            let height = (100.0 * trials as f64 / cell.trials() as f64).max(MIN_HEIGHT);
            Rectangle::new([(left, 0.0), (left + width, height)], PALETTE[0].filled())
        });
    chart.draw_series(bars)?;
    Ok(())
}

fn percent_label(value: &f64) -> String {
    format!("{value:.0}%")
}
