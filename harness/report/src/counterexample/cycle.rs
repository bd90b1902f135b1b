//! Draws a cycle of dependencies between transactions.
//!
//! ```text
//!   ┌─────────────────────────┐ rw key 6, value 1
//!   │  T4 [append 5 ← 3][append 6 ← 1]
//!   │           │ wr key 5, value 3
//!   │  T7 [r 5 → [3]][r 6 → []]
//!   └─────────────────────┘
//! ```
//!
//! A *step* is one read or write within a transaction. As in Elle, an edge connects the two steps
//! that cause it. The transactions are stacked in the order of the cycle, so edges and labels never
//! cross, however long the cycle is.

use std::collections::BTreeMap;

use maud::{Html, html};
use swelkie_checkers::counterexample::{Cycle, Dependency, Transaction};
use swelkie_protocol::text::counted;

use super::transactions::step_label;
use super::{describe_origin, name, text_width};
use crate::summary::safe;

/// Dimensions, in pixels.
const LEFT: usize = 24;
const ROW_HEIGHT: usize = 30;
const EDGE_HEIGHT: usize = 60;
/// The space for the edge that closes the cycle, above the first and below the last transaction.
const LOOP_HEIGHT: usize = 40;
const PADDING: usize = 9;
const ARROW_LENGTH: usize = 9;
/// The radius of the corners of the edge that closes the cycle.
const CORNER_RADIUS: usize = 8;
/// The distances from the corners of the closing edge to the last row and to the first row.
const LOOP_DESCENT: usize = 10;
const LOOP_ASCENT: usize = 26;
/// The horizontal position at which the left corners of the closing edge begin.
const LOOP_LEFT: usize = 12;
/// The width of an edge's line.
const STROKE_WIDTH: usize = 2;

/// A transaction with more steps than this shows only the steps that the cycle involves.
const MAX_STEPS: usize = 4;
/// The maximum length of a value in a step that the cycle involves, and in any other step.
const MAX_INVOLVED_CHARS: usize = 48;
const MAX_OTHER_CHARS: usize = 10;

/// One box in the row of a transaction: its name, a step, or an ellipsis.
struct Cell {
    step: Option<usize>,
    text: String,
    class: &'static str,
    left: usize,
    width: usize,
}

/// A transaction and its position.
struct Row<'a> {
    transaction: &'a Transaction,
    top: usize,
    /// The name, followed by the steps.
    cells: Vec<Cell>,
}

impl<'a> Row<'a> {
    /// Lays out a transaction. The steps in `ends` are highlighted, and never omitted.
    fn new(
        transaction: &'a Transaction,
        top: usize,
        ends: &BTreeMap<usize, &'static str>,
    ) -> Row<'a> {
        let mut row = Row {
            transaction,
            top,
            cells: Vec::new(),
        };
        row.push(None, format!("T{}", transaction.origin.index), "name");

        // A long transaction shows only the steps in `ends`, or its first steps if there are none.
        let is_short = transaction.steps.len() <= MAX_STEPS;
        let leading_steps = if is_short || ends.is_empty() {
            MAX_STEPS
        } else {
            0
        };

        for (index, step) in transaction.steps.iter().enumerate() {
            if let Some(class) = ends.get(&index) {
                row.push(Some(index), step_label(step, MAX_INVOLVED_CHARS), class);
            } else if index < leading_steps {
                row.push(Some(index), step_label(step, MAX_OTHER_CHARS), "other");
            } else if !row.ends_with_ellipsis() {
                // One ellipsis stands for a run of omitted steps.
                row.push(None, "…".to_owned(), "other");
            }
        }
        row
    }

    fn ends_with_ellipsis(&self) -> bool {
        let after_name = &self.cells[1..];
        after_name.last().is_some_and(|cell| cell.step.is_none())
    }

    fn push(&mut self, step: Option<usize>, text: String, class: &'static str) {
        self.cells.push(Cell {
            step,
            class,
            left: self.right(),
            width: text_width(&text) + 2 * PADDING,
            text,
        });
    }

    fn right(&self) -> usize {
        self.cells
            .last()
            .map_or(LEFT, |cell| cell.left + cell.width)
    }

    /// Returns the horizontal center of `step`, or of the name if there is no such step.
    fn anchor(&self, step: Option<usize>) -> usize {
        let cell = self
            .cells
            .iter()
            .find(|cell| cell.step == step)
            .unwrap_or(&self.cells[0]);
        cell.left + cell.width / 2
    }

    fn draw(&self) -> Html {
        html! {
            g.transaction data-index=(self.transaction.origin.index) {
                @for cell in &self.cells {
                    g class={ "cell " (cell.class) } {
                        @if let Some(step) = cell.step {
                            title { (step_label(&self.transaction.steps[step], usize::MAX)) }
                        }
                        rect x=(cell.left) y=(self.top) width=(cell.width) height=(ROW_HEIGHT) {}
                        text x=(cell.left + PADDING) y=(self.top + ROW_HEIGHT / 2) { (cell.text) }
                    }
                }
                text.origin x=(self.right() + PADDING) y=(self.top + ROW_HEIGHT / 2) {
                    (describe_origin(&self.transaction.origin))
                }
            }
        }
    }
}

/// An edge and its position.
struct Arrow {
    class: &'static str,
    path: String,
    /// The position of the tip, which always points down.
    tip: (usize, usize),
    label: String,
    label_position: (usize, usize),
}

impl Arrow {
    /// Returns the arrow for an edge from one row to the next.
    fn down(edge: &Dependency, from: &Row, to: &Row) -> Arrow {
        let start = from.anchor(edge.from_step);
        let end = to.anchor(edge.to_step);
        let top = from.top + ROW_HEIGHT;
        let bottom = to.top - ARROW_LENGTH;
        let middle = top.midpoint(bottom);

        Arrow {
            class: edge.kind.name(),
            path: format!("M{start},{top} C{start},{bottom} {end},{top} {end},{bottom}"),
            tip: (end, to.top),
            label: edge_label(edge),
            label_position: (start.max(end) + PADDING, middle + ARROW_LENGTH / 2),
        }
    }

    /// Returns the arrow from the last row around the left side to the first. If edges are omitted,
    /// no listed edge closes the `cycle`, so the arrow stands for the omitted ones.
    fn closing(cycle: &Cycle, from: &Row, to: &Row) -> Arrow {
        let edge = if cycle.omitted == 0 {
            cycle.edges.last()
        } else {
            None
        };
        let start = from.anchor(edge.and_then(|edge| edge.from_step));
        let end = to.anchor(edge.and_then(|edge| edge.to_step));
        let tip = (end, to.top);

        let label = match edge {
            Some(edge) => edge_label(edge),
            None => counted(cycle.omitted as u64, "more edge", "more edges"),
        };
        Arrow {
            class: edge.map_or("omitted", |edge| edge.kind.name()),
            path: loop_path((start, from.top + ROW_HEIGHT), tip),
            tip,
            label,
            label_position: (end + PADDING, to.top - LOOP_ASCENT + STROKE_WIDTH),
        }
    }

    fn draw(&self) -> Html {
        let (x, y) = self.tip;
        let (label_x, label_y) = self.label_position;
        html! {
            g class={ "edge " (self.class) } {
                path.line d=(self.path) {}
                path.tip d={ "M" (x) "," (y) " l-5,-" (ARROW_LENGTH) " h10 z" } {}
                text x=(label_x) y=(label_y) { (self.label) }
            }
        }
    }
}

/// Returns an SVG path with rounded corners from the point `start`, around the left side of all
/// rows, to the arrowhead that ends at `tip`.
fn loop_path((start_x, start_y): (usize, usize), (tip_x, tip_y): (usize, usize)) -> String {
    let r = CORNER_RADIUS;
    let down = format!("M{start_x},{start_y} V{}", start_y + LOOP_DESCENT);
    let left = format!("q0,{r} -{r},{r} H{LOOP_LEFT}");
    let up = format!("q-{r},0 -{r},-{r} V{}", tip_y - LOOP_ASCENT);
    let right = format!("q0,-{r} {r},-{r} H{}", tip_x - r);
    let down_to_tip = format!("q{r},0 {r},{r} V{}", tip_y - ARROW_LENGTH);
    [down, left, up, right, down_to_tip].join(" ")
}

/// Returns a label such as `wr key 5, value 3` or `realtime`.
fn edge_label(edge: &Dependency) -> String {
    let kind = edge.kind.name();
    match (&edge.key, &edge.value) {
        (Some(key), Some(value)) => format!("{kind} key {}, value {}", name(key), name(value)),
        (Some(key), None) => format!("{kind} key {}", name(key)),
        (None, _) => kind.to_owned(),
    }
}

/// Renders the graph of `cycle`, and a sentence for each edge.
pub(super) fn render(cycle: &Cycle, transactions: &[Transaction]) -> Html {
    html! {
        div.cycle {
            @if let Some(graph) = graph(cycle, transactions) {
                div.pan tabindex="0" role="region" aria-label="Dependency graph" { (graph) }
            }
            ol.reasons {
                @for edge in &cycle.edges {
                    li {
                        code class=(edge.kind.name()) {
                            "T" (edge.from) " ─" (edge.kind.name()) "→ T" (edge.to)
                        }
                        " " (safe(&edge.text))
                    }
                }
            }
        }
    }
}

/// Draws the graph. Returns `None` if the cycle is empty or one of its transactions is not listed.
fn graph(cycle: &Cycle, transactions: &[Transaction]) -> Option<Html> {
    let rows = lay_out_rows(cycle, transactions)?;
    let bottom = rows.last()?;

    let mut arrows: Vec<Arrow> = cycle
        .edges
        .iter()
        .zip(rows.windows(2))
        .map(|(edge, pair)| Arrow::down(edge, &pair[0], &pair[1]))
        .collect();
    arrows.push(Arrow::closing(cycle, bottom, &rows[0]));

    let row_ends = rows
        .iter()
        .map(|row| row.right() + PADDING + text_width(&describe_origin(&row.transaction.origin)));
    let label_ends = arrows
        .iter()
        .map(|arrow| arrow.label_position.0 + text_width(&arrow.label));
    let width = row_ends.chain(label_ends).max()?;
    let height = bottom.top + ROW_HEIGHT + LOOP_HEIGHT / 2 + STROKE_WIDTH;

    Some(html! {
        svg.dependencies role="img" aria-label="Dependency cycle" width=(width) height=(height)
            viewBox={ "0 0 " (width) " " (height) } {
            @for row in &rows { (row.draw()) }
            @for arrow in &arrows { (arrow.draw()) }
        }
    })
}

/// Stacks the transactions of `cycle` in its order. Returns `None` if one is not listed.
fn lay_out_rows<'a>(cycle: &Cycle, transactions: &'a [Transaction]) -> Option<Vec<Row<'a>>> {
    let mut members: Vec<usize> = cycle.edges.iter().map(|edge| edge.from).collect();
    // If edges are omitted, the last one does not lead back to the first transaction.
    if cycle.omitted > 0 {
        members.push(cycle.edges.last()?.to);
    }

    let mut rows = Vec::new();
    for (position, index) in members.into_iter().enumerate() {
        let transaction = transactions
            .iter()
            .find(|transaction| transaction.origin.index == index)?;
        let top = LOOP_HEIGHT + position * (ROW_HEIGHT + EDGE_HEIGHT);
        rows.push(Row::new(transaction, top, &edge_ends(cycle, index)));
    }
    Some(rows)
}

/// Returns the steps of the transaction with history index `index` at which edges start or end,
/// each with the CSS class of its first edge.
fn edge_ends(cycle: &Cycle, index: usize) -> BTreeMap<usize, &'static str> {
    let mut ends = BTreeMap::new();
    for edge in &cycle.edges {
        for (transaction, step) in [(edge.from, edge.from_step), (edge.to, edge.to_step)] {
            if transaction == index
                && let Some(step) = step
            {
                ends.entry(step).or_insert(edge.kind.name());
            }
        }
    }
    ends
}
