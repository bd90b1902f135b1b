//! How far rumors came, as inline SVG: in how many trials of a cell so many percent of everybody
//! were reached. Gossip reaches almost everybody or almost nobody, which no mean shows.

use crate::result::CellResult;
use maud::{Markup, html};

/// The height of the field for bars, in units of the drawing, which is 100 wide.
const HIGH: f64 = 30.0;
/// Percent that share a bar.
const WIDE: u8 = 5;

/// The histogram of a cell.
pub fn histogram(cell: &CellResult) -> Markup {
    let name = labels(cell);
    let trials = cell.trials();
    let bars = (0..100 / WIDE).map(|bar| {
        let from = bar * WIDE;
        // The last one has those that reached everybody as well.
        let to = if from + WIDE == 100 {
            100
        } else {
            from + WIDE - 1
        };
        let seen: u64 = cell.measures.reached.range(from..=to).map(|of| of.1).sum();
        (from, to, seen)
    });
    html! {
        figure {
            figcaption { (name) }
            svg.s0 viewBox={ "0 0 100 " (HIGH + 8.0) } role="img" aria-label={ "How far rumors came: " (name) } {
                path.grid d={ "M0 " (HIGH) "H100" } {}
                @for (from, to, seen) in bars.filter(|bar| bar.2 > 0) {
                    // What happened at all is seen.
                    @let high = (HIGH * seen as f64 / trials as f64).max(0.7);
                    rect x=(from) y=(format!("{:.1}", HIGH - high)) width=(WIDE - 1) height=(format!("{high:.1}")) {
                        title { (from) "% to " (to) "% reached: " (seen) " of " (trials) " trials" }
                    }
                }
                @for (at, text) in [(3, "0"), (50, "50"), (93, "100%")] {
                    text.tick x=(at) y=(HIGH + 7.0) { (text) }
                }
            }
        }
    }
}

/// What tells a cell from others, on one line.
pub fn labels(cell: &CellResult) -> String {
    let labels = cell.labels.iter();
    let labels = labels.map(|(name, value)| format!("{name} {value}"));
    labels.collect::<Vec<_>>().join(", ")
}
