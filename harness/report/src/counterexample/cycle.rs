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
//! As in Elle, an edge connects the two steps that cause it. The transactions are stacked in the
//! order of the cycle, so edges and labels never cross, however long the cycle is.

use maud::{Markup, html};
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

/// A longer transaction is reduced to the steps that the cycle involves.
const MAX_STEPS: usize = 4;
/// The maximum length of a value in a step that the cycle involves, and in any other step.
const MAX_INVOLVED_CHARS: usize = 24;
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
    /// Lays out a transaction. `ends` has the steps at which edges end or start, with the name of
    /// their kind.
    fn new(transaction: &'a Transaction, top: usize, ends: &[(usize, &'static str)]) -> Row<'a> {
        let mut row = Row {
            transaction,
            top,
            cells: Vec::new(),
        };
        row.push(None, format!("T{}", transaction.origin.index), "name");
        for (index, step) in transaction.steps.iter().enumerate() {
            if let Some(&(_, kind)) = ends.iter().find(|&&(end, _)| end == index) {
                row.push(Some(index), step_label(step, MAX_INVOLVED_CHARS), kind);
            } else if transaction.steps.len() <= MAX_STEPS || (ends.is_empty() && index < MAX_STEPS)
            {
                row.push(Some(index), step_label(step, MAX_OTHER_CHARS), "other");
            } else if index == 0 || row.cells.last().is_some_and(|cell| cell.step.is_some()) {
                row.push(None, "…".to_owned(), "other");
            }
        }
        row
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
        let cell = self.cells.iter().find(|cell| cell.step == step);
        let cell = cell.unwrap_or(&self.cells[0]);
        cell.left + cell.width / 2
    }

    fn draw(&self) -> Markup {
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
        let (start, end) = (from.anchor(edge.from_step), to.anchor(edge.to_step));
        let (top, bottom) = (from.top + ROW_HEIGHT, to.top - ARROW_LENGTH);
        let middle = top.midpoint(bottom);
        Arrow {
            class: edge.kind.name(),
            path: format!("M{start},{top} C{start},{bottom} {end},{top} {end},{bottom}"),
            tip: (end, to.top),
            label: edge_label(edge),
            label_position: (start.max(end) + PADDING, middle + ARROW_LENGTH / 2),
        }
    }

    /// Returns the arrow from the last row around the left side to the first. Without an `edge`,
    /// the arrow represents `omitted` edges.
    fn back(edge: Option<&Dependency>, omitted: usize, from: &Row, to: &Row) -> Arrow {
        let start = from.anchor(edge.and_then(|edge| edge.from_step));
        let end = to.anchor(edge.and_then(|edge| edge.to_step));
        let (bottom, tip) = (from.top + ROW_HEIGHT, to.top);
        let (below, above) = (bottom + 10, tip - LOOP_HEIGHT + 14);
        let path = format!(
            "M{start},{bottom} V{below} q0,8 -8,8 H12 q-8,0 -8,-8 V{above} q0,-8 8,-8 H{} \
             q8,0 8,8 V{}",
            end - 8,
            tip - ARROW_LENGTH
        );
        let more = || counted(omitted as u64, "more edge", "more edges");
        Arrow {
            class: edge.map_or("omitted", |edge| edge.kind.name()),
            path,
            tip: (end, tip),
            label: edge.map_or_else(more, edge_label),
            label_position: (end + PADDING, above + 2),
        }
    }

    fn draw(&self) -> Markup {
        let ((x, y), (label_x, label_y)) = (self.tip, self.label_position);
        html! {
            g class={ "edge " (self.class) } {
                path.line d=(self.path) {}
                path.tip d={ "M" (x) "," (y) " l-5,-" (ARROW_LENGTH) " h10 z" } {}
                text x=(label_x) y=(label_y) { (self.label) }
            }
        }
    }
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
pub(super) fn render(cycle: &Cycle, transactions: &[Transaction]) -> Markup {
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
fn graph(cycle: &Cycle, transactions: &[Transaction]) -> Option<Markup> {
    let last = cycle.edges.last()?;
    let is_closed = cycle.omitted == 0;
    let members = cycle.edges.iter().map(|edge| edge.from);
    let members = members.chain((!is_closed).then_some(last.to));
    let mut rows = Vec::new();
    for (position, index) in members.enumerate() {
        let transaction = transactions.iter().find(|it| it.origin.index == index)?;
        let ends = cycle.edges.iter().flat_map(|edge| {
            let ends = [(edge.from, edge.from_step), (edge.to, edge.to_step)].into_iter();
            ends.filter(|&(owner, _)| owner == index)
                .filter_map(|(_, step)| Some((step?, edge.kind.name())))
        });
        let top = LOOP_HEIGHT + position * (ROW_HEIGHT + EDGE_HEIGHT);
        rows.push(Row::new(transaction, top, &ends.collect::<Vec<_>>()));
    }

    let pairs = cycle.edges.iter().zip(rows.windows(2));
    let mut arrows: Vec<Arrow> = pairs
        .map(|(edge, pair)| Arrow::down(edge, &pair[0], &pair[1]))
        .collect();
    let bottom = &rows[rows.len() - 1];
    arrows.push(Arrow::back(
        is_closed.then_some(last),
        cycle.omitted,
        bottom,
        &rows[0],
    ));

    let row_ends = (rows.iter())
        .map(|row| row.right() + PADDING + text_width(&describe_origin(&row.transaction.origin)));
    let label_ends = (arrows.iter()).map(|arrow| arrow.label_position.0 + text_width(&arrow.label));
    let width = row_ends.chain(label_ends).max()?;
    let height = bottom.top + ROW_HEIGHT + LOOP_HEIGHT / 2 + 2;
    Some(html! {
        svg.dependencies role="img" aria-label="Dependency cycle" width=(width) height=(height)
            viewBox={ "0 0 " (width) " " (height) } {
            @for row in &rows { (row.draw()) }
            @for arrow in &arrows { (arrow.draw()) }
        }
    })
}
